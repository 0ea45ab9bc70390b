//! `souverain tenant`: manages the homes that a server hosts.

use std::{
    path::{self, PathBuf},
    sync::Arc,
};

use operations::{Error, text::Printable};
use protocol::size::{self, SizeError};
use serde_json::json;
use serve::{
    Program, Service, hosting,
    tenants::{Tenant, TenantSettings, databases::Databases},
};
use snapshot::home::Home;
use tlog::{OwnLog, now_ms};

use super::options::Location;
use crate::{context::Context, output::is_confirmed};

/// Manage the tenants of `souverain serve`, with or without a running server
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Add(AddArgs),
    /// List the tenants; each line begins with the name
    List(Location),
    Set(SetArgs),
    /// Stop the jobs, schedules and agent of a tenant; it can still read and download
    Suspend(Named),
    /// Let a suspended tenant run jobs again
    Resume(Named),
    Remove(RemoveArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Named {
    /// Name of the tenant
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    location: Location,
}

/// Create a home for a tenant
///
/// The home is write-only: it encrypts to the keys of the tenant, and cannot decrypt.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Example:\n  souverain tenant add acme --to age1… --root /srv/acme --tenants /srv/tenants"
)]
pub(crate) struct AddArgs {
    #[command(flatten)]
    named: Named,
    /// Encrypt to this recipient: age1…, an SSH public key, or a file with recipients; can be repeated
    #[arg(
        long,
        value_name = "RECIPIENT",
        required_unless_present = "with_identity"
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

#[derive(Debug, clap::Args)]
struct Changes {
    /// Let the tenant name sources below this directory; can be repeated
    #[arg(long, value_name = "DIR")]
    root: Vec<PathBuf>,
    /// Let the tenant use this whole database, or this gateway, Kubo node or peer address; can be repeated
    #[arg(long, value_name = "URL")]
    url: Vec<String>,
    /// Limit the encrypted data in the home, such as 500GiB or `unlimited`
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| parse_limit(text, size::parse))]
    max_bytes: Option<Limit>,
    /// Limit the number of waiting and running jobs [default: 16]
    #[arg(long, value_name = "N")]
    max_jobs: Option<u32>,
    /// Stop jobs after this time [default: 12h]
    #[arg(long, value_name = "TIME")]
    max_time: Option<operations::input::TimeLimit>,
    /// Limit downloads, pulls and the agent, in bytes per second, such as 10MiB or `unlimited`
    #[arg(long, value_name = "RATE", value_parser = |text: &str| parse_limit(text, size::parse_rate))]
    max_bandwidth: Option<Limit>,
}

type Limit = Option<u64>;

fn parse_limit(text: &str, parse: fn(&str) -> Result<u64, SizeError>) -> Result<Limit, SizeError> {
    let is_limited = !text.eq_ignore_ascii_case("unlimited");
    is_limited.then(|| parse(text)).transpose()
}

impl Changes {
    fn apply(self, mut settings: TenantSettings) -> Result<TenantSettings, Error> {
        for root in self.root {
            settings.roots.push(
                path::absolute(root)?
                    .components()
                    .as_path()
                    .display()
                    .to_string(),
            );
        }
        settings.urls.extend(self.url);
        for list in [&mut settings.roots, &mut settings.urls] {
            list.sort();
            list.dedup();
        }
        let quota = &mut settings.quota;
        quota.bytes = self.max_bytes.unwrap_or(quota.bytes);
        quota.jobs = self.max_jobs.or(quota.jobs);
        quota.job_seconds = self
            .max_time
            .map(|limit| limit.0.as_secs().try_into().unwrap_or(u32::MAX))
            .or(quota.job_seconds);
        quota.bandwidth = self.max_bandwidth.unwrap_or(quota.bandwidth);
        Ok(settings)
    }
}

impl Command {
    pub(in crate::commands) fn run(self, context: &Context, program: Program) -> Result<(), Error> {
        match self {
            Self::Add(args) => args.run(context, program),
            Self::List(location) => location
                .open(context, program)?
                .tenants
                .all()?
                .iter()
                .try_for_each(|tenant| print(context, tenant)),
            Self::Set(args) => args.named.change(context, program, |settings| {
                args.changes.apply(withdraw(settings, &args.without)?)
            }),
            Self::Suspend(named) => named.change(context, program, |settings| {
                Ok(TenantSettings {
                    suspended: true,
                    ..settings
                })
            }),
            Self::Resume(named) => named.change(context, program, |settings| {
                Ok(TenantSettings {
                    suspended: false,
                    ..settings
                })
            }),
            Self::Remove(args) => args.run(context, &args.named.location.open(context, program)?),
        }
    }
}

impl Named {
    fn change(
        &self,
        context: &Context,
        program: Program,
        change: impl FnOnce(TenantSettings) -> Result<TenantSettings, Error>,
    ) -> Result<(), Error> {
        let service = self.location.open(context, program)?;
        let tenant = service.tenants.find(&self.name)?;
        hosting::set_tenant(&service, None, &tenant, |old| change(old?))?;
        let tenant = service.tenants.find(&self.name)?;
        warn(context, &service, &tenant)?;
        print(context, &tenant)
    }
}

impl AddArgs {
    fn run(self, context: &Context, program: Program) -> Result<(), Error> {
        let Named { name, location } = self.named;
        location.create_home_for_tenants(context)?;
        let service = location.open(context, program)?;
        hosting::add_tenant(
            &service,
            None,
            &name,
            self.to,
            self.changes.apply(TenantSettings::default())?,
        )?;
        let tenant = service.tenants.find(&name)?;
        warn(context, &service, &tenant)?;
        print(context, &tenant)?;
        let vkey =
            OwnLog::new(&Home::open(&tenant.home)?, context.id.into_bytes()).vkey(now_ms())?;
        context.note(format!("Give the tenant the key of its log: {vkey}"));
        Ok(())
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

/// Warns of the new settings of a tenant.
fn warn(context: &Context, service: &Service, tenant: &Tenant) -> Result<(), Error> {
    warn_of_doubts(context, &service.tenants.all()?, tenant)?;
    let databases = Databases::of(&service.tenants)?;
    super::warn_of(
        context,
        databases.warnings_of_others(tenant, &tenant.settings.urls),
    )
}

pub(super) fn warn_of_doubts(
    context: &Context,
    all: &[Arc<Tenant>],
    tenant: &Tenant,
) -> Result<(), Error> {
    tenant.doubts(all).iter().try_for_each(|doubt| {
        context
            .ui
            .warn(format!("{}: {}", tenant.name, Printable(doubt)))
    })
}

fn withdraw(mut settings: TenantSettings, rights: &[String]) -> Result<TenantSettings, Error> {
    for right in rights {
        let path = path::absolute(right)?;
        if settings
            .roots
            .extract_if(.., |root| path == path::Path::new(root))
            .count()
            + settings.urls.extract_if(.., |url| url == right).count()
            == 0
        {
            return Err(
                Error::usage(format!("the tenant has no root or URL {right}"))
                    .with_hint("`souverain tenant list` prints them"),
            );
        }
    }
    Ok(settings)
}

fn print(
    context: &Context,
    Tenant {
        name,
        home,
        settings,
        plans,
        has_identity,
        problem,
        ..
    }: &Tenant,
) -> Result<(), Error> {
    let object = json!({ "name": name, "home": home.display().to_string(), "write_only": !has_identity, "plans": plans.len(), "settings": settings, "problem": problem });
    let (state, keys) = (
        if settings.suspended {
            "suspended"
        } else {
            "active"
        },
        if *has_identity {
            "has an identity"
        } else {
            "write-only"
        },
    );
    let mut parts = vec![format!("{name}  {state}  {keys}  plans: {}", plans.len())];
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
