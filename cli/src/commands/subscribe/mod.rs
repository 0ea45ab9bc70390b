//! `souverain subscribe`: subscribes to the deliveries of a tenant.

mod timer;

use std::{
    fs::File,
    io::{self, IsTerminal},
    path::{Path, PathBuf},
};

use operations::{
    Error, ErrorCode,
    subscribe::{self, Fingerprint, Report, Ticket},
    text::Printable,
};
use system::terminal;

use crate::context::Context;

/// Subscribe to the deliveries of your data, with a ticket of the operator
///
/// Creates a home if there is none, and sends its recipients to the server. Prints a fingerprint: the operator sees the same one.
/// Then a timer (`--install`), `souverain agent run` or `souverain sync` gets the deliveries. With rules, old deliveries are forgotten after each new one.
///
/// With `--into`, your own database or folder follows the deliveries. See docs/live-copy.md.
///
/// With `--from` and a key of the tenant, a new home needs no ticket and no server. See docs/mirrors.md.
///
/// Without a ticket, changes the addresses, the mirrors, the live copies or the rules of a subscription, or confirms new recipients with `--identity`.
/// See docs/deliveries.md.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subscribe ticket.txt --install\n  \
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
    /// End the subscription in this home, and with the last one its timer; its deliveries stay. With --install, remove only the timer
    #[arg(long, conflicts_with_all = ["ticket", "confirm", "address", "from", "not_from", "RuleOptions", "LiveOptions"])]
    cancel: bool,
    /// Let a timer of the system get the deliveries each hour, and show a notice if one is overdue
    #[arg(long, conflicts_with = "confirm")]
    install: bool,
    /// With --install or --cancel, print what would be done, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    options: subscribe::Options,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        if self.cancel {
            self.cancel(context)?;
        } else if self.install && self.dry_run {
            self.ticket
                .iter()
                .try_for_each(|path| read(context, path).map(drop))?;
            timer::describe(context)?;
        } else if self.dry_run {
            return Err(Error::usage("`--dry-run` needs `--install` or `--cancel`"));
        } else {
            if !self.install || self.ticket.is_some() || !self.options.is_empty() {
                self.set_up(context)?;
            }
            if self.install {
                timer::install(context)?;
            }
        }
        if self.dry_run {
            context.note("nothing was changed");
        }
        Ok(())
    }

    fn cancel(&self, context: &Context) -> Result<(), Error> {
        if self.install {
            if timer::remove(context, self.dry_run)? {
                return Ok(());
            }
            return Err(Error::failed("this home has no timer").with_code(ErrorCode::NotFound));
        }
        let name = self.name.as_deref();
        let (report, others) = subscribe::describe(context, name)?;
        let (report, verb) = if self.dry_run {
            (report, "would end")
        } else {
            (subscribe::cancel(context, name)?, "ended")
        };
        let text = format!("{verb} the subscription to {}", report.tenant);
        context.ui.print_result("unsubscribed", &report, text)?;
        if others == 0 {
            let hint = "`souverain subscribe --install --cancel` tries again to remove the timer";
            timer::remove(context, self.dry_run).map_err(|error| error.with_hint(hint))?;
        }
        Ok(())
    }

    /// Makes or changes a subscription.
    fn set_up(&self, context: &Context) -> Result<(), Error> {
        let name = self.name.as_deref();
        let print = |kind, report: &Report, text| context.ui.print_result(kind, report, text);
        if let Some(path) = &self.ticket {
            self.subscribe(context, &read(context, path)?)
        } else if let Some(other) = self.confirm {
            let report = subscribe::confirm(context, name, other)?;
            let text = format!("{other} now gets the deliveries for {}", report.tenant);
            print("confirmed", &report, text)
        } else if !self.options.mirrors.from.is_empty() {
            let report = subscribe::from_mirror(context, name, &self.options, &mut |_| Ok(()))?;
            let text = format!(
                "{} to {} with the mirror {}",
                state(&report),
                report.tenant,
                Printable(&report.mirrors.join(" and "))
            );
            print("subscription", &report, text)?;
            note_rules(context, &report);
            if !report.pending {
                context.note("`souverain sync` gets the deliveries");
            }
            Ok(())
        } else if !self.options.is_empty() {
            let report = subscribe::change(context, name, &self.options)?;
            let text = format!("changed the subscription to {}", report.tenant);
            print("subscription", &report, text)
        } else {
            Err(Error::usage("the ticket is missing")
                .with_hint("pass its file, or `-` to paste it"))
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
        let state = state(&report);
        let text = format!("{state} to {tenant} with the fingerprint {fingerprint}");
        context.ui.print_result("subscription", &report, text)?;
        note_rules(context, &report);
        if report.pending {
            let advice = if self.options.identities.is_empty() {
                "if you have that key, subscribe again with this ticket and `--identity FILE`"
            } else {
                "`--identity` does not have that key; if you find it, subscribe again with this ticket and it"
            };
            return context.caution("subscription-pending", format!(
                "{tenant} has a key already, so this home gets nothing until the operator runs `souverain tenant confirm {tenant} {fingerprint}`, \
                 or a subscribed node runs `souverain subscribe --confirm {fingerprint}`; {advice}"
            ));
        }
        if !self.install {
            context.note("`souverain agent run` gets each delivery at once; `souverain sync` gets those that are ready, and `souverain subscribe --install` runs it each hour");
        }
        Ok(())
    }
}

fn state(report: &Report) -> &'static str {
    if report.pending {
        "asked to subscribe"
    } else {
        "subscribed"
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
        context.note(format!(
            "Paste the ticket, and press {}:",
            terminal::END_OF_INPUT
        ));
    }
    subscribe::read_ticket(io::stdin())
}
