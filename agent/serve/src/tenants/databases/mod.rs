//! Keeps a hosted tenant from getting a whole database that others use too, unless the operator says so.

mod hosted;
pub(crate) mod recent;
mod source;

use std::{path::PathBuf, sync::Arc};

use connectors::database::{DatabasePattern, schema_name};

pub(crate) use self::hosted::HostedHome;
use self::source::Source;
use super::{OWN_TENANT, REMOVED, Tenant, Tenants};
use crate::{
    Failure,
    error::{Refusal, Result},
    options::{RowFilter, groups::ExportOptions},
    plans::PlanSettings,
};

const PLAN_HINT: &str = "select the rows of the tenant with a row filter (`--tenant COLUMN=VALUE`, `export.tenant`); \
    if it may have all rows, set `whole-database = true` in the plan (`--whole-database`, `whole_database` in the API)";
const JOB_HINT: &str = "select the rows of the tenant with the option `tenant`; if it may have all rows, add \
    `\"whole_database\": true` beside `command`, like `whole-database = true` in a plan";
const TENANT_HINT: &str = "ask the operator for a plan that selects the rows of the tenant, or that has `whole-database = true`";

/// Part of a plan or a job that decides which rows its tenant gets.
pub(crate) struct Export<'a> {
    pub(crate) sources: &'a [String],
    pub(crate) filter: Option<RowFilter<'a>>,
    pub(crate) options: Option<&'a ExportOptions>,
    pub(crate) whole_database: bool,
    pub(crate) is_plan: bool,
}

impl<'a> Export<'a> {
    pub(crate) fn of_plan(plan: &'a PlanSettings) -> Self {
        Self {
            sources: &plan.sources,
            filter: plan.export.row_filter(),
            options: Some(&plan.export),
            whole_database: plan.whole_database,
            is_plan: true,
        }
    }

    /// Returns false without a filter, and for one that only names a schema which is the whole database.
    fn leaves_rows_out(&self) -> bool {
        let is_schema = |source: &String| schema_name(source.as_ref()).is_some();
        match self.filter {
            Some([None, Some(_), None]) => !self.sources.iter().any(is_schema),
            filter => filter.is_some(),
        }
    }

    fn has_shared_tables(&self) -> bool {
        self.options.is_some_and(|options| options.is_set("shared"))
    }

    fn require_filter_for_shared_tables(&self) -> Result<()> {
        match self.filter.is_none() && self.has_shared_tables() {
            true => Err(Refusal::Invalid.with(
                "shared tables need a row filter",
                "add the filter, or remove the shared tables",
            )),
            false => Ok(()),
        }
    }

    /// Returns true if both take the same rows from a database, with the same consent.
    fn selects_like(&self, other: &Self) -> bool {
        let tables = |export: &Self| {
            let options = export.options?;
            Some(["table", "exclude_table", "shared"].map(|name| options.texts(name)))
        };
        (self.filter, self.whole_database, tables(self))
            == (other.filter, other.whole_database, tables(other))
    }
}

/// Author of a plan or a job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Asker {
    Operator,
    /// Token that is valid for all tenants, and may know their names.
    OfAllTenants,
    OfOneTenant,
}

/// Databases that the tenants of a server use, at one time.
#[derive(Default)]
pub(crate) struct Databases(Vec<User>);

struct User {
    tenant: Arc<Tenant>,
    roots: Vec<PathBuf>,
    uses: Vec<(Source, Use)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    /// A plan or a recent job has a row filter.
    SomeRows,
    AllRows,
    /// The database is one of the URLs of the tenant.
    Allowed,
}

impl Databases {
    pub(crate) fn of(tenants: &Tenants) -> Result<Self> {
        if tenants.directory.is_none() {
            return Ok(Self::default());
        }
        let mut users = Vec::new();
        for tenant in tenants.all()? {
            users.push(User {
                roots: tenants.roots(&tenant),
                uses: uses(&tenant)?,
                tenant,
            });
        }
        add_delivered(&mut users);
        // The rows of a removed tenant can still be in a shared database.
        for tenant in tenants.removed()? {
            let mut uses = uses(&tenant)?;
            uses.retain(|(_, kind)| *kind == Use::SomeRows);
            let roots = Vec::new();
            users.push(User {
                tenant,
                roots,
                uses,
            });
        }
        Ok(Self(users))
    }

    /// Fails if a plan or a job would newly give its tenant a whole shared database without the operator's consent.
    ///
    /// Check the access of the asker to the sources first: the answer tells it that others use them.
    pub(crate) fn admit(
        &self,
        asker: Asker,
        tenant: &Tenant,
        new: &Export<'_>,
        old: Option<&Export<'_>>,
    ) -> Result<()> {
        if new.whole_database && new.filter.is_some() {
            return Err(Refusal::Invalid.with(
                "a row filter and `whole-database` contradict each other",
                "remove one of them",
            ));
        }
        // Shared tables are exported with all their rows.
        let shares = new.has_shared_tables();
        let is_operator = asker == Asker::Operator;
        let kept = old.filter(|old| old.selects_like(new));
        let mut added = (new.sources.iter())
            .filter(|source| !kept.is_some_and(|old| old.sources.contains(source)))
            .peekable();
        if new.whole_database && !is_operator && added.peek().is_some() {
            return Err(Refusal::Forbidden.with(
                "only the operator may set `whole-database`, or change what such a plan reads",
                "leave this out, or ask the operator",
            ));
        }
        if new.whole_database || new.leaves_rows_out() && (is_operator || !shares) {
            return new.require_filter_for_shared_tables();
        }
        let found = added.find_map(|text| {
            let source = Source::new(tenant, text);
            Some((self.sharer(tenant, &source)?, source))
        });
        let Some((sharer, source)) = found else {
            return new.require_filter_for_shared_tables();
        };
        let (kind, hint) = match new.is_plan {
            true => ("plan", PLAN_HINT),
            false => ("job", JOB_HINT),
        };
        let sharer = Some(sharer).filter(|_| asker != Asker::OfOneTenant);
        let error = format!(
            "the {kind} would give {}",
            describe(tenant, &source, sharer)
        );
        Err(match is_operator {
            true => Refusal::Invalid.with(error, hint),
            false => Refusal::Forbidden.with(error, TENANT_HINT),
        })
    }

    /// Returns a warning for each shared database that a plan exports whole without saying so. It names other tenants.
    #[must_use]
    pub(crate) fn warnings(&self, tenant: &Tenant, plan: &str) -> Vec<Failure> {
        unfiltered_sources(tenant, plan)
            .filter_map(|source| self.warning(tenant, plan, &source))
            .collect()
    }

    /// Returns the warnings about the plans of other tenants that export all of a database in `sources`.
    #[must_use]
    pub(crate) fn warnings_of_others(&self, tenant: &Tenant, sources: &[String]) -> Vec<Failure> {
        let own = sources.iter().map(|text| Source::new(tenant, text));
        let own: Vec<_> = own.filter(Source::is_database).collect();
        let others = self.0.iter().map(|user| &user.tenant);
        let others = others.filter(|other| !other.name.starts_with(REMOVED));
        let mut warnings = Vec::new();
        for other in others.filter(|other| other.name != tenant.name && !own.is_empty()) {
            for plan in other.plans.keys() {
                let shared = unfiltered_sources(other, plan)
                    .filter(|source| own.iter().any(|database| source.covers(database)));
                warnings.extend(shared.filter_map(|source| self.warning(other, plan, &source)));
            }
        }
        warnings
    }

    /// Returns a warning if [`Self::warnings`] can miss one, because only the server has a variable that a tenant names.
    #[must_use]
    pub(crate) fn unknown_variable(&self, tenant: &Tenant, plan: &str) -> Option<Failure> {
        let is_open = |own: &Source| own.is_database() && self.sharer(tenant, own).is_none();
        let others = self.0.iter().filter(|user| user.tenant.name != tenant.name);
        let others = others.flat_map(|user| &user.uses).map(|(source, _)| source);
        unfiltered_sources(tenant, plan)
            .filter(is_open)
            .find_map(|own| {
                let mut others = others.clone();
                let name = others.find_map(|other| own.unknown_variable().or(other.unknown_variable()))?;
                Some(Failure::new(
                    format!(
                        "cannot tell if other tenants use {}, which the plan {plan} of {} exports whole: the variable {name} names no database here",
                        own.text, tenant.name
                    ),
                    "set the variable as for the server, and run `souverain serve check`",
                ))
            })
    }

    fn warning(&self, tenant: &Tenant, plan: &str, source: &Source) -> Option<Failure> {
        let what = describe(tenant, source, Some(self.sharer(tenant, source)?));
        Some(Failure::new(
            format!("the plan {plan} gives {what}"),
            PLAN_HINT,
        ))
    }

    /// Returns a tenant that shows that a source has data of others. It is `tenant` itself only if no other does.
    fn sharer(&self, tenant: &Tenant, source: &Source) -> Option<&User> {
        let own = self.0.iter().find(|user| user.tenant.name == tenant.name);
        let own = own.filter(|_| tenant.name != OWN_TENANT)?;
        // The operator's backup of it, a common root or a row filter do not make a tenant's own database a shared one.
        let is_given = own.has_in_root(source) || own.has(source, |kind| kind == Use::Allowed);
        let shares = |other: &&User| {
            let is_hosted = other.tenant.name != OWN_TENANT;
            other.tenant.name != tenant.name
                && (other.has(source, |kind| {
                    is_hosted || !is_given || kind == Use::SomeRows
                }) || !is_given && source.is_database() && other.has_in_root(source))
        };
        let is_filtered = || !is_given && own.has(source, |kind| kind == Use::SomeRows);
        let found = self.0.iter().find(shares);
        let found = found.or_else(|| is_filtered().then_some(own));
        let may_share = |other: &&User| {
            is_unreadable(&other.tenant)
                && other.tenant.name != tenant.name
                && !is_given
                && source.is_database()
        };
        found.or_else(|| self.0.iter().find(may_share))
    }
}

impl User {
    fn has(&self, source: &Source, counts: impl Fn(Use) -> bool) -> bool {
        let mut uses = self.uses.iter();
        uses.any(|(database, kind)| counts(*kind) && source.covers(database))
    }

    fn has_in_root(&self, source: &Source) -> bool {
        let path = source.path();
        path.is_some_and(|path| self.roots.iter().any(|root| path.starts_with(root)))
    }
}

/// Adds to each hosted tenant the databases that the plans of the server name after its id.
fn add_delivered(users: &mut [User]) {
    let Some(server) = users.iter().find(|user| user.tenant.name == OWN_TENANT) else {
        return;
    };
    let server = server.tenant.clone();
    let sources = server
        .plans
        .values()
        .flat_map(|plan| &plan.settings.sources);
    for pattern in sources.filter_map(|source| DatabasePattern::parse(source.as_ref())) {
        for user in &mut *users {
            let id = user.tenant.account.id.as_ref();
            if let Some(Ok(address)) = id.map(|id| pattern.address(id)) {
                user.uses
                    .push((Source::new(&server, &address), Use::AllRows));
            }
        }
    }
}

/// Returns the databases in the plans, the recent jobs and the URLs of a tenant.
fn uses(tenant: &Tenant) -> Result<Vec<(Source, Use)>> {
    let kind = |selects_rows| match selects_rows {
        true => Use::SomeRows,
        false => Use::AllRows,
    };
    let (mut named, jobs) = (Vec::new(), recent::read(tenant));
    for plan in tenant.plans.values().map(|plan| &plan.settings) {
        let kind = kind(plan.export.row_filter().is_some());
        named.extend(plan.sources.iter().map(|source| (source, kind)));
    }
    named.extend(jobs.iter().map(|job| (&job.source, kind(job.selects_rows))));
    named.extend(tenant.settings.urls.iter().map(|url| (url, Use::Allowed)));
    named.retain(|(text, _)| connectors::has_prefix(text.as_ref()));
    named.sort();
    named.dedup();
    let located = |(text, kind): (&String, Use)| (Source::new(tenant, text), kind);
    // An outage must not hide that a database is shared.
    let _visit = tenant.visit_client_settings()?;
    Ok(named.into_iter().map(located).collect())
}

/// Returns the sources of a hosted tenant's plan that has neither a row filter nor `whole-database`.
fn unfiltered_sources<'a>(
    tenant: &'a Tenant,
    plan: &str,
) -> impl Iterator<Item = Source> + use<'a> {
    let plan = tenant.plans.get(plan).filter(|_| tenant.name != OWN_TENANT);
    plan.map(|plan| &plan.settings)
        .filter(|plan| !Export::of_plan(plan).leaves_rows_out() && !plan.whole_database)
        .into_iter()
        .flat_map(|plan| &plan.sources)
        .map(|text| Source::new(tenant, text))
}

/// Returns true if the databases of a tenant are unknown. A plan without sources has a misspelt key.
fn is_unreadable(tenant: &Tenant) -> bool {
    tenant.problem.is_some()
        || tenant
            .plans
            .values()
            .any(|plan| plan.settings.sources.is_empty())
}

/// Returns true if a recent job of a tenant has read a source, but none of its plans does.
fn is_only_in_jobs(tenant: &Tenant, source: &Source) -> bool {
    let is_read = |text: &String| source.covers(&Source::new(tenant, text));
    let mut planned = tenant
        .plans
        .values()
        .flat_map(|plan| &plan.settings.sources);
    !planned.any(is_read) && recent::read(tenant).iter().any(|job| is_read(&job.source))
}

/// Describes what a tenant gets. `sharer` is `None` for readers who may not know other tenants.
fn describe(tenant: &Tenant, source: &Source, sharer: Option<&User>) -> String {
    let reason = match sharer.map(|user| (&user.tenant, &user.tenant.name)) {
        None => "others use too".to_owned(),
        Some((_, name)) if *name == tenant.name => {
            "it has so far read with a row filter".to_owned()
        }
        Some((other, name)) if is_unreadable(other) => {
            format!("the tenant {name} may use too (its plans or settings cannot be read)")
        }
        Some((_, name)) if name.starts_with(REMOVED) => {
            format!("the tenant in {name} has used too")
        }
        Some((other, name)) if is_only_in_jobs(other, source) => {
            format!(
                "the tenant {name} uses too (in a job that {} in its home lists)",
                recent::FILE
            )
        }
        Some((_, name)) => format!("the tenant {name} uses too"),
    };
    let (name, text) = (&tenant.name, snapshot::location::redact(&source.text));
    match source.is_database() {
        true => format!("{name} the whole database {text}, which {reason}"),
        false => format!("{name} all files in {text}, with a whole database that {reason}"),
    }
}
