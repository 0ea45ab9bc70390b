//! Turns the tenant of a request into a home, databases and a filter for their rows.

use std::{collections::BTreeSet, sync::Arc};

use connectors::database::{DatabasePattern, schema_name};
use delivery::account::Binding;
use operations::subject::{
    Tenant as RowFilter, TenantName,
    map::{self, Mapped},
};
use snapshot::home::Home;

use super::holder;
use crate::{
    ServeError, Service,
    error::{Missing, Refusal, Result, not_found},
    jobs::person::Coverage,
    plans::Plan,
    tenants::{
        OWN_TENANT, Tenant,
        databases::{Asker, Databases, Export},
    },
    tokens::Token,
};

/// Value of `each_tenant` if each tenant has a schema or a database.
const SCHEMA: &str = "schema";
const ID_LEN_MAX: usize = 256;

/// Place in which a request is answered.
pub(crate) struct Target {
    /// The home with the maps and the register.
    pub(crate) home: Arc<Tenant>,
    /// URLs of the databases to search. Without any, these are all that have a map.
    pub(crate) databases: Vec<String>,
    pub(crate) filter: Option<TenantName>,
    /// Names under which the command line can have registered requests of the same tenant.
    pub(crate) synonyms: Vec<TenantName>,
    pub(crate) all_tenants: bool,
}

/// Rows of one database that a tenant has.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Share {
    All,
    Some(TenantName),
    None,
}

/// The tenant of a request, which need not be hosted.
struct Customer {
    hosted: Option<Arc<Tenant>>,
    id: Option<String>,
}

/// Returns true for the token of a hosted tenant.
pub(crate) fn is_of_tenant(token: &Token) -> bool {
    token.tenant.as_ref().is_some_and(|name| name != OWN_TENANT)
}

/// Returns the tenants that a request of this token covers. Fails if it names others than the token's.
pub(crate) fn limit(service: &Service, token: &Token, mut wanted: Coverage) -> Result<Coverage> {
    let given = [
        wanted.tenant.is_some(),
        wanted.tenant_id.is_some(),
        wanted.all_tenants,
    ];
    if given.into_iter().filter(|is_given| *is_given).count() > 1 {
        return Err(Refusal::Invalid.with(
            "the request names its tenants in several ways",
            "keep one of `tenant`, `tenant_id` and `all_tenants`",
        ));
    }
    let is_invalid =
        |id: &String| id.is_empty() || id.len() > ID_LEN_MAX || id.contains(char::is_control);
    if wanted.tenant_id.as_ref().is_some_and(is_invalid) {
        return Err(Refusal::Invalid.with(
            "`tenant_id` is empty, too long, or has a control character",
            "send the value that names the tenant in the database, such as \"42\"",
        ));
    }
    if wanted.tenant.as_ref().is_some_and(|name| !token.sees(name)) {
        return Err(not_found(Missing::Tenant));
    }
    wanted.tenant.take_if(|name| name == OWN_TENANT);
    let own = match token.tenant.as_deref() {
        None => return Ok(wanted),
        Some(OWN_TENANT) if service.tenants_directory().is_none() => return Ok(wanted),
        Some(name) if name != OWN_TENANT && !wanted.all_tenants => service.tenants.find(name)?,
        Some(_) => {
            return Err(Refusal::Forbidden.with(
                "the token of one tenant cannot reach the rows of others",
                "use a token without a tenant",
            ));
        }
    };
    match wanted.tenant_id.is_none() || wanted.tenant_id == own.account.id {
        true => Ok(Coverage {
            tenant: Some(own.name.clone()),
            ..Coverage::default()
        }),
        false => Err(not_found(Missing::Tenant)),
    }
}

/// Logs an error that can name databases and paths, and gives a tenant another one.
pub(crate) fn conceal(token: &Token, error: ServeError) -> ServeError {
    // The answer in an outage never has its cause.
    if !is_of_tenant(token)
        || error.is_outage()
        || matches!(error, ServeError::Refused(Refusal::NotFound, _))
    {
        return error;
    }
    let cause = error.failure().error;
    tracing::warn!(
        tenant = token.tenant,
        error = cause,
        "cannot take the request of a person"
    );
    Refusal::Conflict.with(
        "the server cannot answer the requests of persons for this tenant",
        "ask the operator, who finds the cause in the output of the server",
    )
}

impl Target {
    /// Fails if it is unknown which rows of a database the tenant has.
    pub(crate) fn find(service: &Service, coverage: &Coverage) -> Result<Self> {
        let server = service.tenants.find_or_own(OWN_TENANT)?;
        let Some(customer) = Customer::find(service, coverage)? else {
            return Ok(Self {
                home: server,
                databases: Vec::new(),
                filter: None,
                synonyms: Vec::new(),
                all_tenants: coverage.all_tenants,
            });
        };
        let (home, maps) = customer.home(&server)?;
        let (mut shares, mut databases) = (BTreeSet::new(), Vec::new());
        let mut synonyms = Vec::new();
        for mapped in maps {
            let share = customer.share(service, &server, &home, &mapped)?;
            if share != Share::None {
                shares.insert(share);
                synonyms.extend(customer.by_column(mapped.tenant.as_deref()));
                databases.push(mapped.database);
            }
        }
        let filter = match (shares.pop_first(), shares.is_empty()) {
            (Some(Share::All), true) => None,
            (Some(Share::Some(filter)), true) => Some(filter),
            (None, _) => return Err(no_tenants()),
            _ => return Err(Refusal::Conflict.with(
                "the databases name their tenants in different ways",
                "answer the request for each database with `souverain subject`, `--database` and `--tenant`",
            )),
        };
        Ok(Self {
            home,
            databases,
            all_tenants: filter.is_none(),
            filter,
            synonyms,
        })
    }

    /// Fails if the home has no map.
    pub(crate) fn require_maps(self) -> Result<Self> {
        match self.databases.is_empty() && maps_of(&self.home)?.is_empty() {
            true => Err(no_map()),
            false => Ok(self),
        }
    }

    /// Returns true if a request in the home, with its tenant, is one of this target.
    pub(crate) fn has(&self, tenant: Option<&TenantName>) -> bool {
        self.filter.as_ref().is_none_or(|filter| {
            tenant.is_some_and(|tenant| tenant == filter || self.synonyms.contains(tenant))
        })
    }
}

impl Customer {
    fn find(service: &Service, coverage: &Coverage) -> Result<Option<Self>> {
        let hosted = match (&coverage.tenant, &coverage.tenant_id) {
            (Some(name), _) => Some(holder::named(service, name)?),
            (None, Some(id)) => holder::with_id(service, id)?,
            (None, None) => return Ok(None),
        };
        if let Some(problem) = hosted.as_ref().and_then(|tenant| tenant.problem.clone()) {
            return Err(ServeError::Refused(Refusal::Conflict, problem));
        }
        let id = hosted.as_ref().and_then(|tenant| tenant.account.id.clone());
        Ok(Some(Self {
            hosted,
            id: id.or(coverage.tenant_id.clone()),
        }))
    }

    /// Returns the tenant's own home if that has maps, and otherwise that of the server.
    fn home(&self, server: &Arc<Tenant>) -> Result<(Arc<Tenant>, Vec<Mapped>)> {
        let common = maps_of(server)?;
        let own = self.hosted.as_deref().map(maps_of).transpose()?;
        match self.hosted.clone().zip(own.filter(|maps| !maps.is_empty())) {
            // An answer from one of the homes would seem complete.
            Some((tenant, _)) if self.id.is_some() && !common.is_empty() => Err(Refusal::Conflict.with(
                format!("the tenant {} has an id, and both its home and that of the server have maps", tenant.name),
                "keep its maps in one home, or answer the request with `souverain subject` in each",
            )),
            Some(own) => Ok(own),
            None if common.is_empty() => Err(no_map()),
            None => Ok((server.clone(), common)),
        }
    }

    fn share(
        &self,
        service: &Service,
        server: &Tenant,
        home: &Tenant,
        mapped: &Mapped,
    ) -> Result<Share> {
        // A central database can have a name that fits the pattern too. Its map or a plan then names a column.
        let has_column = mapped.tenant.as_ref().is_some_and(|name| !name.is_empty())
            || plans_of(server, mapped).any(|plan| plan.settings.export.row_filter().is_some());
        if let Some((id, name)) = owner_of(server, mapped)
            && (self.id.as_ref() == Some(&id) || !has_column)
        {
            return Ok(match self.id == Some(id) {
                true => Share::Some(TenantName::Schema(name)),
                false => Share::None,
            });
        }
        let own_plans = || {
            self.hosted
                .iter()
                .flat_map(|tenant| plans_of(tenant, mapped))
        };
        // The tenant can change the filter of a restricted plan.
        let mut filters: BTreeSet<_> = own_plans()
            .filter(|plan| !plan.is_restricted)
            .filter_map(filter_of)
            .collect();
        if let Some(tenant) = &self.hosted {
            let former = Binding::of_home(&tenant.home)?.former_ids;
            filters.retain(|filter| former.iter().all(|id| id != filter.value()));
        }
        let delivering =
            plans_of(server, mapped).find_map(|plan| plan.settings.export.row_filter()?[2]);
        let by_id = match delivering {
            Some(SCHEMA) => self.id.clone().map(TenantName::Schema),
            column => self.by_column(column.or(mapped.tenant.as_deref())),
        };
        let is_own = home.name != OWN_TENANT;
        let share = match (filters.pop_first(), filters.is_empty()) {
            (Some(filter), true) => Some(Share::Some(filter)),
            (Some(_), false) => None,
            _ if is_own && own_plans().any(|plan| plan.settings.whole_database) => Some(Share::All),
            _ if by_id.is_some() => by_id.map(Share::Some),
            _ if delivering.is_some() => None,
            _ => match mapped.tenant.as_deref() {
                Some("") | None if is_own => {
                    is_unshared(service, home, mapped)?.then_some(Share::All)
                }
                Some("") => Some(Share::None),
                _ => None,
            },
        };
        share.ok_or_else(|| {
            Refusal::Conflict.with(
                format!("cannot tell which rows of {} the tenant has", mapped.database),
                "give the tenant an id, and write the column of the tenants as `tenant` in the map, or add a plan with `--each-tenant`; \
                 `tenant = \"\"` says that a database has no tenants",
            )
        })
    }

    fn by_column(&self, column: Option<&str>) -> Option<TenantName> {
        Some(TenantName::Key {
            column: column.filter(|column| !column.is_empty())?.to_owned(),
            value: self.id.clone()?,
        })
    }
}

fn plans_of<'a>(tenant: &'a Tenant, mapped: &'a Mapped) -> impl Iterator<Item = &'a Plan> {
    let reads = |plan: &&Plan| {
        plan.settings
            .sources
            .iter()
            .any(|source| mapped.is_source(source))
    };
    tenant.plans.values().filter(reads)
}

/// Returns the id of the tenant to which a plan delivers a whole database, and the name of that database.
fn owner_of(server: &Tenant, mapped: &Mapped) -> Option<(String, String)> {
    let name = schema_name(mapped.database.as_ref())?;
    let mut sources = server
        .plans
        .values()
        .flat_map(|plan| &plan.settings.sources);
    let id = sources.find_map(|source| {
        let pattern = DatabasePattern::parse(source.as_ref())?;
        let id = pattern.id_in(&name)?;
        mapped.is_source(&pattern.address(id).ok()?).then_some(id)
    })?;
    Some((id.to_owned(), name))
}

fn filter_of(plan: &Plan) -> Option<TenantName> {
    match plan.settings.export.row_filter()? {
        [Some(text), ..] => text.parse::<RowFilter>().ok().map(TenantName::from),
        [_, schema, _] => schema.map(|name| TenantName::Schema(name.to_owned())),
    }
}

/// Returns true if no other tenant is known to use a database.
fn is_unshared(service: &Service, tenant: &Tenant, mapped: &Mapped) -> Result<bool> {
    let whole = Export {
        sources: std::slice::from_ref(&mapped.database),
        filter: None,
        options: None,
        whole_database: false,
        is_plan: false,
    };
    let admitted = Databases::of(&service.tenants)?.admit(Asker::OfOneTenant, tenant, &whole, None);
    Ok(admitted.is_ok())
}

fn maps_of(tenant: &Tenant) -> Result<Vec<Mapped>> {
    map::list(&Home::open(&tenant.home)?)
        .map_err(|error| ServeError::Refused(Refusal::Conflict, error.into()))
}

fn no_map() -> ServeError {
    Refusal::Conflict.with(
        "the server has no map of personal data",
        "run `souverain subject map DATABASE` in the home of the server, and check the map",
    )
}

fn no_tenants() -> ServeError {
    Refusal::Conflict.with(
        "the maps say that the databases have no tenants",
        "leave the tenant out of the request, or write the column of the tenants as `tenant` in the map",
    )
}
