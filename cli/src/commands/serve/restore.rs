//! `souverain tenant confirm-restore`.

use std::{path::PathBuf, sync::Arc};

use operations::{Error, ErrorCode, status::undone_by_restore};
use serde_json::json;
use serve::{
    Service,
    admin::Location,
    deliveries::{
        Fingerprint,
        restore::{self, Decision, RestoreStatus},
    },
    tenants::Tenant,
    tokens::restored,
};

use crate::{context::Context, output::is_confirmed};

const EFFECT: &str = "lets the listed subscribers and keys have all later deliveries, and the tokens of the backup work again";
const LOST_ROUNDS: &str = "The log of rounds lacks entries that it has signed, until a node returns them. `--force` begins a new log, of which each tenant is warned.";
const LATER_CHANGES: &str = "Let nodes that subscribed after the backup sync before you confirm, or the log forks. If the list still has a subscriber that you have revoked, add `--revoke FINGERPRINT`. Before the next run, remove each tenant whose id has gone to another customer since the backup.";

/// List the subscribers of restored or copied homes, and let deliveries go on
///
/// Check that the list has no key that you revoked after the backup. A tenant continues as soon as its nodes and its bucket
/// have returned the entries that its log lacks. Its open tickets end. See docs/recover.md.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  souverain tenant confirm-restore --dry-run\n  souverain tenant confirm-restore acme --bundle acme.car"
)]
pub(crate) struct ConfirmRestoreArgs {
    /// Names of the tenants [default: all that need it]
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    #[command(flatten)]
    location: Location,
    /// Take missing log entries from this bundle; can be repeated
    #[arg(long, value_name = "FILE")]
    bundle: Vec<PathBuf>,
    /// Revoke this subscriber first; can be repeated
    #[arg(long, value_name = "FINGERPRINT")]
    revoke: Vec<Fingerprint>,
    /// Do not wait for nodes and holders; if one has further entries, this forks the log for good
    #[arg(long)]
    force: bool,
    /// Only end the alarm about lost erasures; a person whom you have not erased again can return
    #[arg(long, requires = "names", conflicts_with_all = ["bundle", "revoke", "force", "dry_run"])]
    erasures_repeated: bool,

    /// Ask the buckets and mirrors, print the list, and confirm nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask; required without a terminal
    #[arg(long, short = 'y')]
    yes: bool,
}

impl ConfirmRestoreArgs {
    pub(super) fn run(&self, context: &Context) -> Result<(), Error> {
        let service = self.location.open(context)?;
        if self.erasures_repeated {
            for name in &self.names {
                restore::confirm_erasures(&service, name)
                    .map_err(|error| Error::from(error).within(format!("cannot confirm {name}")))?;
                context.note(format!("the erasures of {name} count as complete"));
            }
            return Ok(());
        }
        self.collect_entries(context, &service)?;
        let mut listed = Vec::new();
        let mut failure = None;
        for tenant in self.tenants(&service)? {
            match restore::describe(&tenant) {
                Ok(status) => {
                    print(context, &status)?;
                    listed.push((tenant, status));
                }
                Err(error) => failure = Some(Error::from(error).within(tenant.name.clone())),
            }
        }
        let is_listed = |one: &&Fingerprint| listed.iter().any(|(_, status)| has(status, **one));
        if let Some(unknown) = self.revoke.iter().find(|one| !is_listed(one)) {
            return Err(Error::usage(format!("{unknown} is not in the list"))
                .with_hint("`souverain tenant revoke NAME FINGERPRINT` works for other tenants"));
        }
        let lacks_rounds = self.names.is_empty() && restore::lacks_rounds(&service)?;
        let has_tokens = restored::count(&service)? > 0;
        if lacks_rounds {
            context.note(LOST_ROUNDS);
        } else if listed.is_empty() && failure.is_none() && !has_tokens {
            context.note("no restore needs a confirmation");
        }
        if listed
            .iter()
            .any(|(_, status)| !status.subscribers.is_empty())
        {
            context.note(LATER_CHANGES);
        }
        let decided = self.decide(context, &service, &listed, lacks_rounds && self.force);
        // This comes last, so that the lines of many tenants do not hide it.
        if lacks_rounds || has_tokens || !listed.is_empty() {
            context.note(undone_by_restore());
        }
        decided.and(failure.map_or(Ok(()), Err))
    }

    /// Asks the operator, and confirms.
    fn decide(
        &self,
        context: &Context,
        service: &Service,
        listed: &[(Arc<Tenant>, RestoreStatus)],
        replaces_rounds: bool,
    ) -> Result<(), Error> {
        if self.dry_run || (listed.is_empty() && !replaces_rounds && restored::count(service)? == 0)
        {
            return Ok(());
        }
        if !self.yes && !is_confirmed(&context.ui, EFFECT, "confirm") {
            return Err(Error::failed("not confirmed; the deliveries stay stopped")
                .with_code(ErrorCode::NotConfirmed)
                .with_hint(format!("`--yes` {EFFECT}")));
        }
        if replaces_rounds && let Some(key) = restore::replace_rounds(service)? {
            context.caution(
                "rounds-replaced",
                format!(
                    "a new log of rounds begins; give your auditors and witnesses its key {key}"
                ),
            )?;
        }
        restored::release(service)?;
        self.confirm_all(context, service, listed)
    }

    fn tenants(&self, service: &Service) -> Result<Vec<Arc<Tenant>>, Error> {
        let mut tenants = restore::stopped(service)?;
        tenants.retain(|tenant| self.names.is_empty() || self.names.contains(&tenant.name));
        Ok(tenants)
    }

    fn collect_entries(&self, context: &Context, service: &Service) -> Result<(), Error> {
        for name in &self.names {
            service.tenants.find(name)?;
        }
        for path in &self.bundle {
            let file = path.display();
            let (name, count) = restore::take_bundle(service, path, self.dry_run)
                .map_err(|error| Error::from(error).within(format!("cannot use {file}")))?;
            context.note(format!("new log entries for {name} in {file}: {count}"));
        }
        // Without their entries, the list would be that of the backup.
        let tenants = self.tenants(service)?;
        restore::ask_buckets(service, &tenants);
        restore::ask_mirrors(service, tenants)?;
        if !self.dry_run {
            operations::copy::erasures::exchange_with_all(context, &context.open_home()?)?;
        }
        Ok(())
    }

    /// Confirms the restore of each listed tenant, even if some of them fail.
    fn confirm_all(
        &self,
        context: &Context,
        service: &Service,
        listed: &[(Arc<Tenant>, RestoreStatus)],
    ) -> Result<(), Error> {
        let mut waiting = Vec::new();
        let mut failure = None;
        for (tenant, seen) in listed {
            let name = &tenant.name;
            match self.confirm(service, tenant, seen) {
                Ok(resumed) => {
                    let text = if resumed {
                        format!("confirmed {name}: the server signs for it again")
                    } else {
                        waiting.push(name.as_str());
                        format!("confirmed {name}: still waiting")
                    };
                    let object = json!({ "tenant": name, "resumed": resumed });
                    context
                        .ui
                        .print_result("restore_confirmed", &object, text)?;
                }
                Err(error) => failure = Some(error.within(format!("cannot confirm {name}"))),
            }
        }
        match failure {
            Some(error) => Err(error),
            None if waiting.is_empty() => Ok(()),
            None => Err(Error::failed(format!(
                "tenants that may have entries which the server lacks: {}, such as {}", waiting.len(), waiting[0]
            ))
            .with_hint(
                "keep the server running: each continues by itself when its nodes have synced, but a key that was not listed needs another confirmation. If a holder could not be read, mend it and confirm again. For a node of an earlier release, pass its log with `--bundle FILE`. If nobody has further entries, add the name of the tenant and `--force`; otherwise that forks the log for good",
            )),
        }
    }

    /// Returns true if the server signs for the tenant again.
    fn confirm(
        &self,
        service: &Service,
        tenant: &Tenant,
        seen: &RestoreStatus,
    ) -> Result<bool, Error> {
        if self.names.is_empty() || !self.force {
            restore::refuse_removed(service, &tenant.name)?;
        }
        let recipients = restore::describe(tenant)?.recipients;
        if recipients.iter().any(|key| !seen.recipients.contains(key)) {
            return Err(
                Error::failed("a key has come back since the list was printed")
                    .with_hint("run this command again"),
            );
        }
        let revoke = self.revoke.iter().copied();
        let decision = Decision {
            revoke: revoke.filter(|one| has(seen, *one)).collect(),
            force: self.force,
        };
        Ok(restore::confirm(service, None, tenant, &decision)?.resumed)
    }
}

fn has(status: &RestoreStatus, fingerprint: Fingerprint) -> bool {
    let wanted = fingerprint.to_string();
    let active = status.subscribers.iter().map(|one| &one.fingerprint);
    active.chain(&status.revoked).any(|one| *one == wanted)
}

fn print(context: &Context, status: &RestoreStatus) -> Result<(), Error> {
    let mut lines = vec![format!("{}: {}", status.tenant, status.reason)];
    for one in &status.subscribers {
        lines.push(format!("subscriber: {}  {}", one.fingerprint, one.node));
    }
    for (label, values) in [
        ("key", &status.recipients),
        ("stays revoked", &status.revoked),
        ("waiting", &status.waits_for),
    ] {
        lines.extend(values.iter().map(|value| format!("{label}: {value}")));
    }
    lines.extend_from_slice(&status.notes);
    (context.ui).print_result("restored_home", status, lines.join("\n  "))
}
