//! `souverain tenant`: manages the homes that a server hosts.

use std::path::{Path, PathBuf};

use operations::{Error, ErrorCode, text::Printable};
use serde_json::{Value, json};
use serve::{
    Service,
    admin::{
        Location, removed,
        tenants::{self, Changes},
    },
    deliveries::{SubscriberState, Via},
    hosting,
    tenants::Tenant,
};

use super::deliveries::{ConfirmArgs, InviteArgs, LeaveArgs, RegisterArgs, RevokeArgs};
use crate::{context::Context, output::is_confirmed};

/// Manage the tenants of `souverain serve`, with or without a running server
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Add(super::add::AddArgs),
    Invite(InviteArgs),
    Confirm(ConfirmArgs),
    Revoke(RevokeArgs),
    /// List the tenants with their states; each line begins with the name
    List(Location),
    Set(SetArgs),
    /// Stop the jobs, schedules and agent of a tenant; it can still read and download
    Suspend(Named),
    Resume(super::resume::ResumeArgs),
    ConfirmRestore(super::restore::ConfirmRestoreArgs),
    Register(RegisterArgs),
    Leave(LeaveArgs),
    Remove(RemoveArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Named {
    /// Name of the tenant
    #[arg(value_name = "NAME")]
    pub(super) name: String,
    #[command(flatten)]
    pub(super) location: Location,
}

/// Change the rights and limits of a tenant, and print them
#[derive(Debug, clap::Args)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    changes: Changes,
    /// Withdraw this root or URL; can be repeated
    #[arg(long, value_name = "DIR|URL")]
    without: Vec<String>,
}

/// Stop serving a tenant, and revoke its tokens
///
/// Moves the home to `.removed` in the directory of the tenants. Deletes the history of its jobs, but without --purge no snapshot and no key.
#[derive(Debug, clap::Args)]
pub(crate) struct RemoveArgs {
    #[command(flatten)]
    named: Named,
    /// Delete the home of an already removed tenant from --state, with its keys, log and snapshots
    #[arg(long)]
    purge: bool,
    /// Print what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask; required without a terminal
    #[arg(long, short = 'y')]
    yes: bool,
}

impl Command {
    pub(in crate::commands) fn run(self, context: &Context) -> Result<(), Error> {
        let open = |location: &Location| location.open(context);
        let changed = match &self {
            Self::Add(args) => return args.run(context),
            Self::Invite(args) => return args.run(context),
            Self::Confirm(args) => return args.run(context),
            Self::Revoke(args) => return args.run(context),
            Self::ConfirmRestore(args) => return args.run(context),
            Self::Register(args) => return args.run(context),
            Self::Leave(args) => return args.run(context),
            Self::List(location) => return list(context, location),
            Self::Set(SetArgs {
                named,
                changes,
                without,
            }) => tenants::set(
                context,
                &open(&named.location)?,
                &named.name,
                changes,
                without,
            )?,
            Self::Resume(args) => return args.run(context, |_, tenant| print(context, tenant)),
            Self::Suspend(named) => {
                tenants::set_suspended(context, &open(&named.location)?, &named.name, true)?
            }
            Self::Remove(args) => return args.run(context, &open(&args.named.location)?),
        };
        print(context, &changed)
    }
}

impl RemoveArgs {
    fn run(&self, context: &Context, service: &Service) -> Result<(), Error> {
        if self.purge {
            return self.purge(context, service);
        }
        let tenant = service.tenant_to_remove(&self.named.name)?;
        let print = |kind, verb, path: PathBuf| {
            let place = if path == tenant.home {
                "it is a tenant again if its home comes back"
            } else {
                "new place of its home"
            };
            let (name, path) = (&tenant.name, path.display().to_string());
            context.ui.print_result(
                kind,
                &json!({ "tenant": name, "moved_to": path }),
                format!("{verb} {name} with its tokens and jobs; {place}: {path}"),
            )
        };
        let target = hosting::path_after_removal(&tenant)?;
        if self.dry_run {
            return print("would_remove", "would remove", target);
        }
        let effect = format!(
            "revokes the tokens of {}, ends its schedules, and moves its home",
            tenant.name
        );
        self.confirm(context, &effect)?;
        print(
            "removed",
            "removed",
            hosting::remove_tenant(service, None, &tenant)?,
        )
    }

    fn purge(&self, context: &Context, service: &Service) -> Result<(), Error> {
        let what = |home: &Path| format!("{} with its keys, log and snapshots", home.display());
        let home = removed::purge(service, &self.named.name, |home| {
            if !self.dry_run {
                self.confirm(context, &format!("deletes {} for good", what(home)))?;
            }
            Ok(!self.dry_run)
        })?;
        let (kind, verb) = if self.dry_run {
            ("would_purge", "would delete")
        } else {
            ("purged", "deleted")
        };
        context.ui.print_result(
            kind,
            &json!({ "home": home.display().to_string() }),
            format!("{verb} {}", what(&home)),
        )?;
        context.note("its blocks stay in the bucket for a week (SOUVERAIN_BLOCKS_GRACE_HOURS); holders and backups of the database keep what they have");
        Ok(())
    }

    fn confirm(&self, context: &Context, effect: &str) -> Result<(), Error> {
        if self.yes || is_confirmed(&context.ui, effect, "remove") {
            return Ok(());
        }
        Err(Error::failed("not confirmed; nothing was changed")
            .with_code(ErrorCode::NotConfirmed)
            .with_hint(format!("`--yes` {effect}")))
    }
}

pub(super) fn print(context: &Context, tenant: &Tenant) -> Result<(), Error> {
    let (object, line) = describe(tenant);
    context.ui.print_result("tenant", &object, Printable(&line))
}

fn list(context: &Context, location: &Location) -> Result<(), Error> {
    let listing = location.list_tenants(context)?;
    for (tenant, status) in &listing.tenants {
        let (mut object, mut line) = describe(tenant);
        object["delivery"] = Value::Null;
        if let Some(status) = status {
            object["delivery"] = json!({
                "state": status.state, "severity": status.severity, "cause": status.cause, "text": status.text, "hint": status.hint,
            });
            if !status.is_healthy()
                && tenant
                    .problem
                    .as_ref()
                    .is_none_or(|one| one.error != status.text)
            {
                line += &format!("  {}: {}", status.state.name().to_uppercase(), status.text);
            } else if status.is_healthy()
                && tenant.has_key
                && !tenant.settings.suspended
                && !status.tenant.has_left
            {
                line += &format!("  {}", status.text);
            }
        }
        context
            .ui
            .print_result("tenant", &object, Printable(&line))?;
    }
    let hints = listing
        .groups
        .iter()
        .map(|group| format!("{}; {}", group.text, group.hint));
    for note in hints.chain(listing.notes) {
        context.note(Printable(&note));
    }
    let homes = removed::list()?.join(", ");
    if !homes.is_empty() {
        context.note(format!(
            "homes of removed tenants: {}; `souverain tenant remove NAME --purge` deletes one",
            Printable(&homes)
        ));
    }
    Ok(())
}

fn describe(tenant: &Tenant) -> (Value, String) {
    let Tenant {
        name,
        home,
        settings,
        plans,
        has_identity,
        has_key,
        account,
        problem,
        ..
    } = tenant;
    let object = json!({
        "name": name, "home": home.display().to_string(), "write_only": !has_identity, "plans": plans.len(), "settings": settings,
        "problem": problem, "id": account.id, "has_key": has_key, "subscribers": tenant.subscribers(),
        "open_tickets": account.revocable().tickets, "leaving": tenant.leaving(),
        "last_download": tenant.last_download(),
    });
    let (state, keys) = (
        if settings.suspended {
            "suspended"
        } else {
            "active"
        },
        if *has_identity {
            "has an identity"
        } else if *has_key {
            "write-only"
        } else {
            "no key yet"
        },
    );
    let mut parts = vec![format!("{name}  {state}  {keys}  plans: {}", plans.len())];
    parts.extend(describe_deliveries(tenant));
    parts.extend(
        settings
            .quota
            .bytes
            .map(|bytes| format!("quota: {}", operations::text::Size(bytes))),
    );
    parts.extend(settings.quota.jobs.map(|jobs| format!("jobs: {jobs}")));
    parts.extend(
        settings
            .quota
            .bandwidth
            .map(|rate| format!("bandwidth: {}/s", operations::text::Size(rate))),
    );
    parts.extend(settings.roots.iter().chain(&settings.urls).cloned());
    parts.extend(
        problem
            .iter()
            .map(|problem| format!("INVALID: {}", problem.error)),
    );
    (object, parts.join("  "))
}

fn describe_deliveries(tenant: &Tenant) -> Vec<String> {
    let mut parts = Vec::from_iter(tenant.account.id.iter().map(|id| format!("id: {id}")));
    parts.extend(tenant.subscribers().iter().map(|one| match one.state {
        SubscriberState::Active if one.via == Via::Portal => format!("key: {}", one.fingerprint),
        SubscriberState::Active => format!("subscriber: {}", one.fingerprint),
        SubscriberState::Pending => format!("pending: {}", one.fingerprint),
    }));
    parts.extend(
        tenant
            .last_download()
            .map(|time| format!("last download: {time}")),
    );
    let tickets = tenant.account.revocable().tickets;
    parts.extend((tickets > 0).then(|| format!("open tickets: {tickets}")));
    parts.extend(tenant.leaving().map(|leaving| match leaving.keep_until {
        Some(time) => format!("left, kept until {time}"),
        None => "leaving".to_owned(),
    }));
    parts
}
