//! `souverain tenant invite`, `confirm`, `revoke`, `register` and `leave`.

use operations::{Error, input::TimeLimit, register};
use secrecy::ExposeSecret;
use serde_json::json;
use serve::{
    Time,
    admin::deliveries::{self, NewTicket, Terms},
    deliveries::{Fingerprint, confirm, remove_subscriber, revoke_tickets},
};

use super::tenant::Named;
use crate::context::Context;

/// Print a ticket with which the tenant subscribes to its deliveries
///
/// Adds the tenant if it is new. The ticket works once, and is a secret until then. See docs/tickets.md.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  souverain tenant invite acme --id 42 > ticket")]
pub(crate) struct InviteArgs {
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    ticket: NewTicket,
}

/// Let another node or key of a tenant have deliveries
///
/// It can then read all later deliveries. First ask the tenant which fingerprint `souverain subscribe` has shown.
#[derive(Debug, clap::Args)]
pub(crate) struct ConfirmArgs {
    #[command(flatten)]
    named: Named,
    /// Fingerprint of the request
    #[arg(value_name = "FINGERPRINT")]
    fingerprint: Fingerprint,
}

/// Revoke the open tickets and pending requests of a tenant, or one subscriber
///
/// Later deliveries are not encrypted to the keys that only this subscriber brought. It keeps what it has fetched.
#[derive(Debug, clap::Args)]
pub(crate) struct RevokeArgs {
    #[command(flatten)]
    named: Named,
    /// Revoke only the subscriber or request with this fingerprint
    #[arg(value_name = "FINGERPRINT")]
    fingerprint: Option<Fingerprint>,
    /// Print what would be revoked, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// Write the public description of the tables, files and formats that tenants get
///
/// Reads the structure of the database of each plan with --each-tenant, and records the register in the log, where `souverain audit`
/// checks it. It names no tenant. See docs/register.md.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  souverain tenant register register.html")]
pub(crate) struct RegisterArgs {
    #[command(flatten)]
    options: register::Options,
}

/// End the deliveries of a tenant with a last one, and print a signed statement
///
/// Runs each plan with --each-tenant for this tenant, and waits for its receipt, or for the copy in its bucket. Run it again to
/// continue. It cannot be undone, but deletes nothing: neither in the database, nor in the home.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  souverain tenant leave acme --keep 60d > acme.statement")]
pub(crate) struct LeaveArgs {
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    terms: Terms,
    /// Wait at most this long for the receipt, and for other commands that write to this home [default: 10m for the receipt]
    #[arg(long, value_name = "TIME")]
    wait: Option<TimeLimit>,
    /// Print the plans that would run, and change nothing
    #[arg(long)]
    dry_run: bool,
}

impl InviteArgs {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        let Named { name, location } = &self.named;
        let ticket = deliveries::invite(context, location, name, &self.ticket)?;
        let (text, expires) = (ticket.encode(), Time::from_ms(ticket.expires_ms));
        let text = text.expose_secret();
        let object = json!({ "tenant": name, "ticket": text, "expires": expires, "addresses": ticket.addresses });
        context.ui.print_result("ticket", &object, text)
    }
}

impl ConfirmArgs {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        let (service, name) = (self.named.location.open(context)?, &self.named.name);
        let subscriber = confirm(
            &service,
            None,
            &*service.tenants.find(name)?,
            self.fingerprint,
        )?;
        let text = format!("confirmed {} as a subscriber of {name}", self.fingerprint);
        let object = json!({ "tenant": name, "subscriber": subscriber });
        context.ui.print_result("confirmed", &object, text)
    }
}

impl RevokeArgs {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        let (service, name) = (self.named.location.open(context)?, &self.named.name);
        let tenant = service.tenants.find(name)?;
        let (kind, verb) = match self.dry_run {
            true => ("would_revoke", "would revoke"),
            false => ("revoked", "revoked"),
        };
        let Some(fingerprint) = self.fingerprint else {
            let ended = match self.dry_run {
                true => tenant.account.revocable(),
                false => revoke_tickets(&service, None, &tenant)?,
            };
            let (tickets, requests) = (ended.tickets, ended.requests);
            let object = json!({ "tenant": name, "tickets": tickets, "requests": requests });
            let text =
                format!("{verb} for {name}: open tickets: {tickets}, pending requests: {requests}");
            return context.ui.print_result(kind, &object, text);
        };
        let object = json!({ "tenant": name, "subscriber": tenant.subscriber(fingerprint)? });
        if !self.dry_run {
            remove_subscriber(&service, None, &tenant, fingerprint)?;
        }
        let text = format!("{verb} {fingerprint} of {name}, and the keys that only it has brought");
        context.ui.print_result(kind, &object, text)?;
        if !service.tenants.find(name)?.has_key {
            context.note(format!(
                "{name} has no key now, and gets no deliveries; `souverain tenant invite {name}` prints a new ticket"
            ));
        }
        Ok(())
    }
}

impl RegisterArgs {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        let report = register::run(context, &self.options)?;
        match &report.path {
            Some(path) => context.ui.print_result("register", &report, path.display()),
            None if context.ui.is_json() => {
                let mut object = json!(report);
                object["text"] = json!(report.text);
                context.ui.print_object("register", &object)
            }
            None => context.ui.print_raw(report.text.as_bytes()),
        }
    }
}

impl LeaveArgs {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        let (service, name) = (self.named.location.open(context)?, &self.named.name);
        if self.dry_run {
            let plans = deliveries::last_plans(&service, name, &self.terms)?;
            let text = match plans.is_empty() {
                true => format!("{name} has its last deliveries; would print the statement"),
                false => format!(
                    "would end the deliveries of {name} with a last one of: {}",
                    plans.join(", ")
                ),
            };
            let object = json!({ "tenant": name, "plans": plans });
            return context.ui.print_result("would_leave", &object, text);
        }
        let left = deliveries::leave(context, &service, name, &self.terms, self.wait)?;
        let mut object = json!(left);
        object["tenant"] = json!(name);
        let statement = left.statement.unwrap_or_default();
        context
            .ui
            .print_result("left", &object, statement.trim_end())?;
        if let Some(time) = left.keep_until {
            context.note(format!(
                "{name} has left; after {time}, `souverain tenant remove {name}` stops serving it"
            ));
        }
        Ok(())
    }
}
