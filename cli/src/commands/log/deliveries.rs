//! `souverain log deliveries`: prints each period of a promise.

use jiff::Timestamp;
use operations::{
    Error,
    log::deliveries::{self, Options, Period, describe_state, describe_time},
    text::Printable,
};

use crate::context::Context;

pub(super) fn run(context: &Context, options: &Options) -> Result<(), Error> {
    for report in deliveries::run(context, options)? {
        for period in &report.periods {
            context.ui.print_result("period", period, line(period))?;
        }
        let name = report.tenant.iter().map(|name| format!("{name}: "));
        let text = format!("{}{}", name.collect::<String>(), report.counts());
        context.ui.print_result("deliveries", &report, text)?;
        for remark in report.remarks() {
            context.note(Printable(&remark));
        }
    }
    Ok(())
}

fn line(period: &Period) -> String {
    let minute = |time: Timestamp| time.strftime("%FT%RZ").to_string();
    let due = period.due.map_or("no promise".to_owned(), |due| {
        format!("due {}", minute(due))
    });
    let mut parts = vec![
        Printable(&period.plan).to_string(),
        due,
        describe_state(period),
    ];
    let delivered = |time| format!("at {}, {}", minute(time), describe_time(period));
    parts.extend(period.delivered.map(delivered));
    parts.join("  ")
}
