//! `souverain sync`: gets new deliveries.

use operations::{
    Error,
    sync::{self, Event, Received},
    text::Size,
};
use serde_json::json;

use super::forget;
use crate::context::Context;

/// Get the new deliveries of your subscriptions, and confirm them
///
/// Fetches the operator's log, the erasures, and the blocks that this home lacks. Prints a line for each delivery, which is then an
/// ordinary snapshot. `souverain subscribe --install` runs it each hour; or let `souverain agent run` do the same at once. `souverain status` fails if a delivery
/// is overdue.
///
/// Then updates the targets of `subscribe --into`, and runs the command of `subscribe --after`. Fails if one of them stays behind.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: sync::Options,
    /// Show a notice on the desktop if `souverain status` would warn of lost data afterwards, or fail; then fail too
    #[arg(long)]
    notify: bool,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        if !self.notify {
            return self.sync(context);
        }
        system::terminal::hide_own_window();
        let synced = self.sync(context);
        if context.stop_if_interrupted().is_err() {
            return synced;
        }
        match (synced, sync::notify_of_problem(context)) {
            (Err(cause), Err(problem)) if cause.message() != problem.message() => {
                context.warn("sync-failed", cause)?;
                Err(problem)
            }
            (synced, checked) => synced.and(checked),
        }
    }

    fn sync(&self, context: &Context) -> Result<(), Error> {
        let ui = &context.ui;
        sync::run(context, &self.options, &mut |event| match event {
            Event::Received(delivery) => print(context, delivery),
            Event::Erasures { tenant, count } if ui.is_json() => {
                ui.print_object("erasures", &json!({ "tenant": tenant, "count": count }))
            }
            Event::Erasures { tenant, count } => {
                ui.note(format!(
                    "new erasures for {tenant}, which restores apply: {count}"
                ));
                Ok(())
            }
            Event::Left { tenant, statement } => {
                let path = statement.display().to_string();
                let text = format!("{tenant} has left the service; the statement is {path}");
                ui.print_result(
                    "left",
                    &json!({ "tenant": tenant, "statement": path }),
                    text,
                )
            }
            Event::LiveCopy(report) if ui.is_json() || !ui.is_quiet() => {
                ui.print_result("live_copy", report, report)
            }
            Event::Forget(event) => forget::print(context, event),
            Event::Complete { tenant, deliveries } if ui.is_json() => ui.print_object(
                "synced",
                &json!({ "tenant": tenant, "deliveries": deliveries }),
            ),
            Event::Complete {
                tenant,
                deliveries: 0,
            } => {
                ui.note(format!("no new delivery for {tenant}"));
                Ok(())
            }
            _ => Ok(()),
        })
    }
}

fn print(context: &Context, delivery: &Received) -> Result<(), Error> {
    let rows = delivery.tables.iter().map(|table| table.rows);
    let text = match context.ui.is_quiet() {
        true => delivery.cid.to_string(),
        false => format!(
            "{}  {}  {}  tables: {}  rows: {}  withheld: {}  fetched {}",
            delivery.cid,
            delivery.delivered,
            delivery.tenant,
            delivery.tables.len(),
            rows.fold(0, u64::saturating_add),
            delivery.withheld.len(),
            Size(delivery.bytes)
        ),
    };
    context.ui.print_result("delivery", delivery, text)
}
