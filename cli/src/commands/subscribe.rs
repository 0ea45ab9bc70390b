//! `souverain subscribe`: subscribes to the deliveries of a tenant.

use std::{
    fs::File,
    io::{self, IsTerminal},
    path::{Path, PathBuf},
};

use operations::{
    Error,
    subscribe::{self, Fingerprint, Report, Ticket},
    text::Printable,
};

use crate::context::Context;

/// Subscribe to the deliveries of your data, with a ticket of the operator
///
/// Creates a home if there is none, and sends its recipients to the server. Prints a fingerprint: the operator sees the same one.
/// Then `souverain agent run` or `souverain sync` gets the deliveries. With rules, old deliveries are forgotten after each new one.
///
/// With `--into`, your own database or folder follows the deliveries. See docs/live-copy.md.
///
/// With `--from` and a key of the tenant, a new home needs no ticket and no server. See docs/mirrors.md.
///
/// Without a ticket, changes the addresses, the mirrors, the live copies or the rules of a subscription, or confirms new recipients with `--identity`.
/// See docs/deliveries.md.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subscribe - < ticket\n  \
    souverain subscribe --into postgres://me@localhost/reports\n  \
    souverain subscribe --from s3://acme/data --identity key.txt\n  \
    souverain subscribe --keep-daily 7 --keep-monthly 12")]
pub(crate) struct Args {
    /// File with the ticket or the mail that has it, or - for standard input
    #[arg(value_name = "FILE", conflicts_with_all = ["vkey", "not_into"])]
    ticket: Option<PathBuf>,
    /// Choose the subscription to change by its name or fingerprint, if the home has several
    #[arg(long, value_name = "NAME", conflicts_with = "ticket")]
    name: Option<String>,
    /// Let another node of the tenant get deliveries, by the fingerprint that its `subscribe` has printed
    #[arg(long, value_name = "FINGERPRINT", conflicts_with_all = ["ticket", "address", "from", "not_from", "RuleOptions", "LiveOptions"])]
    confirm: Option<Fingerprint>,
    /// End the subscription in this home; its deliveries stay
    #[arg(long, conflicts_with_all = ["ticket", "confirm", "address", "from", "not_from", "RuleOptions", "LiveOptions"])]
    cancel: bool,
    #[command(flatten)]
    options: subscribe::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let name = self.name.as_deref();
        let print = |kind, report: &Report, text| context.ui.print_result(kind, report, text);
        if let Some(path) = &self.ticket {
            self.subscribe(context, &read(context, path)?)
        } else if let Some(other) = self.confirm {
            let report = subscribe::confirm(context, name, other)?;
            let text = format!("{other} now gets the deliveries for {}", report.tenant);
            print("confirmed", &report, text)
        } else if self.cancel {
            let report = subscribe::cancel(context, name)?;
            let text = format!("ended the subscription to {}", report.tenant);
            print("unsubscribed", &report, text)
        } else if !self.options.mirrors.from.is_empty() {
            let report = subscribe::from_mirror(context, name, &self.options, &mut |_| Ok(()))?;
            let text = format!(
                "subscribed to {} with the mirror {}",
                report.tenant,
                Printable(&report.mirrors.join(" and "))
            );
            print("subscription", &report, text)?;
            note_rules(context, &report);
            context.note("`souverain sync` gets the deliveries");
            Ok(())
        } else if !self.options.is_empty() {
            let report = subscribe::change(context, name, &self.options)?;
            let text = format!("changed the subscription to {}", report.tenant);
            print("subscription", &report, text)
        } else {
            Err(Error::usage("the ticket is missing")
                .with_hint("pass its file, or run `souverain subscribe - < ticket`"))
        }
    }

    fn subscribe(&self, context: &Context, ticket: &Ticket) -> Result<(), Error> {
        let report = subscribe::run(context, ticket, &self.options, &mut |new| {
            new.identity.iter().for_each(|path| {
                context.note(format!(
                    "Created a home. Nothing but {} decrypts your deliveries: keep a copy of it offline.",
                    path.display()
                ));
            });
            Ok(())
        })?;
        let (tenant, fingerprint) = (&report.tenant, report.fingerprint);
        let state = if report.pending {
            "asked to subscribe"
        } else {
            "subscribed"
        };
        let text = format!("{state} to {tenant} with the fingerprint {fingerprint}");
        context.ui.print_result("subscription", &report, text)?;
        note_rules(context, &report);
        if report.pending {
            return context.caution("subscription-pending", format!(
                "{tenant} has a key already, so this home gets nothing until the operator runs `souverain tenant confirm {tenant} {fingerprint}`, \
                 or a subscribed node runs `souverain subscribe --confirm {fingerprint}`; if you have that key, subscribe again with `--identity FILE`"
            ));
        }
        context.note("`souverain agent run` gets each delivery at once; `souverain sync` gets those that are ready");
        Ok(())
    }
}

fn note_rules(context: &Context, report: &Report) {
    if let Some(rules) = &report.default_rules {
        context.note(format!(
            "of a plan with `--every`, this home keeps {rules}; of other plans, all"
        ));
    }
}

fn read(context: &Context, path: &Path) -> Result<Ticket, Error> {
    if path != Path::new("-") {
        let file = File::open(path).map_err(|cause| Error::cannot_read(path, &cause))?;
        return subscribe::read_ticket(file);
    }
    if io::stdin().is_terminal() {
        context.note("Paste the ticket, and press Enter and Ctrl-D:");
    }
    subscribe::read_ticket(io::stdin())
}
