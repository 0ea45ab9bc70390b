//! `souverain tenant`: manages the homes that a server hosts.

use std::path::PathBuf;

use operations::{Error, text::Printable};
use serde_json::json;
use serve::{
    Service,
    admin::{
        Location,
        tenants::{self, Changes},
    },
    deliveries::{SubscriberState, Via},
    hosting::{self, Keys},
    tenants::Tenant,
};

use super::deliveries::{ConfirmArgs, InviteArgs, LeaveArgs, RegisterArgs, RevokeArgs};
use crate::{context::Context, output::is_confirmed};

/// Manage the tenants of `souverain serve`, with or without a running server
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Add(AddArgs),
    Invite(InviteArgs),
    Confirm(ConfirmArgs),
    Revoke(RevokeArgs),
    /// List the tenants; each line begins with the name
    List(Location),
    Set(SetArgs),
    /// Stop the jobs, schedules and agent of a tenant; it can still read and download
    Suspend(Named),
    /// Let a suspended tenant run jobs again
    Resume(Named),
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

/// Create a home for a tenant
///
/// The home is write-only: it encrypts to the keys of the tenant, and cannot decrypt. With --id alone, it has no key until the
/// tenant subscribes.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Examples:\n  souverain tenant add acme --id 42 --to age1…\n  souverain tenant add acme --to age1… --root /srv/acme --tenants /srv/tenants"
)]
pub(crate) struct AddArgs {
    #[command(flatten)]
    named: Named,
    /// Encrypt to this recipient: age1…, an SSH public key, the output of `init`, or a file with these; can be repeated
    #[arg(
        long,
        value_name = "RECIPIENT",
        required_unless_present_any = ["with_identity", "id"]
    )]
    to: Vec<String>,
    /// Create an identity in the home instead, with which the operator can decrypt everything
    #[arg(long, conflicts_with = "to")]
    with_identity: bool,
    #[command(flatten)]
    changes: Changes,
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
/// Moves the home to `.removed` in the directory of the tenants. Deletes the history of its jobs, but no snapshot and no key.
#[derive(Debug, clap::Args)]
pub(crate) struct RemoveArgs {
    #[command(flatten)]
    named: Named,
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
            Self::Add(AddArgs {
                named,
                to,
                with_identity,
                changes,
            }) => {
                let keys = match (with_identity, to.is_empty()) {
                    (true, _) => Keys::Identity,
                    (false, true) => Keys::Later,
                    (false, false) => Keys::Recipients(to.clone()),
                };
                let tenant = tenants::add(context, &named.location, &named.name, keys, changes)?;
                print(context, &tenant)?;
                context.note(match tenant.has_key {
                    true => format!("Give the tenant the key of its log: {}", tenants::log_key(context, &tenant)?),
                    false => format!("`souverain tenant invite {}` prints the ticket with which the tenant sends its key", tenant.name),
                });
                return Ok(());
            }
            Self::Invite(args) => return args.run(context),
            Self::Confirm(args) => return args.run(context),
            Self::Revoke(args) => return args.run(context),
            Self::Register(args) => return args.run(context),
            Self::Leave(args) => return args.run(context),
            Self::List(location) => {
                let all = open(location)?.tenants.all()?;
                return all.iter().try_for_each(|tenant| print(context, tenant));
            }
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
            Self::Suspend(named) | Self::Resume(named) => {
                let suspends = matches!(self, Self::Suspend(_));
                tenants::set_suspended(context, &open(&named.location)?, &named.name, suspends)?
            }
            Self::Remove(args) => return args.run(context, &open(&args.named.location)?),
        };
        print(context, &changed)
    }
}

impl RemoveArgs {
    fn run(&self, context: &Context, service: &Service) -> Result<(), Error> {
        let tenant = service.tenants.find(&self.named.name)?;
        let print = |kind, verb, path: PathBuf| {
            let (name, path) = (&tenant.name, path.display().to_string());
            context.ui.print_result(
                kind,
                &json!({ "tenant": name, "moved_to": path }),
                format!("{verb} {name} with its tokens and jobs; new place of its home: {path}"),
            )
        };
        let target = hosting::path_after_removal(service, &tenant)?;
        if self.dry_run {
            return print("would_remove", "would remove", target);
        }
        let effect = format!(
            "revokes the tokens of {}, ends its schedules, and moves its home",
            tenant.name
        );
        if !self.yes && !is_confirmed(&context.ui, &effect, "remove") {
            return Err(Error::failed("not confirmed; nothing was changed")
                .with_hint(format!("`--yes` {effect}")));
        }
        print(
            "removed",
            "removed",
            hosting::remove_tenant(service, None, &tenant)?,
        )
    }
}

fn print(context: &Context, tenant: &Tenant) -> Result<(), Error> {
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
    context
        .ui
        .print_result("tenant", &object, Printable(&parts.join("  ")))
}

fn describe_deliveries(tenant: &Tenant) -> Vec<String> {
    let mut parts = Vec::from_iter(tenant.account.id.iter().map(|id| format!("id: {id}")));
    parts.extend(tenant.subscribers().iter().map(|one| match one.state {
        SubscriberState::Active if one.via == Via::Portal => format!("key: {}", one.fingerprint),
        SubscriberState::Active => format!("subscriber: {}", one.fingerprint),
        SubscriberState::Pending => format!("pending: {}", one.fingerprint),
    }));
    let tickets = tenant.account.revocable().tickets;
    parts.extend((tickets > 0).then(|| format!("open tickets: {tickets}")));
    parts.extend(tenant.leaving().map(|leaving| match leaving.keep_until {
        Some(time) => format!("left, kept until {time}"),
        None => "leaving".to_owned(),
    }));
    parts
}
