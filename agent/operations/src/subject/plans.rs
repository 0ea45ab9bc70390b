//! Finds the map with which a plan exports tenants from a database.

use common::{Error, Session, export};
use connectors::database::locate;
use operator::{plan, plan::Plan};
use owners::map::Map;
use persons::TenantName;
use snapshot::home::Home;

/// Returns the map of a plan for the database at `url`, with the options of that plan. Prefers a plan that has the column of
/// `tenant`, and then one that delivers.
pub(super) fn map_for(
    session: &Session,
    home: &Home,
    url: &str,
    tenant: Option<&TenantName>,
) -> Result<Option<Map>, Error> {
    let identity = |url: &str| locate(url).ok().map(|own| own.identity);
    let Some(wanted) = identity(url) else {
        return Ok(None);
    };

    let reads = |plan: &Plan| {
        let mut sources = plan.sources.iter();
        sources.any(|source| identity(source).as_ref() == Some(&wanted))
    };
    let has_column = |plan: &Plan| {
        let own = plan.export.tenant.each_tenant.as_ref();
        matches!(tenant, Some(TenantName::Key { column, .. }) if own.is_some_and(|own| own.to_string() == *column))
    };
    let plans = plan::read(home.path())?;
    let chosen = (plans.iter())
        .filter(|plan| {
            plan.has_tenants()
                && (plan.export.tenant.rows.map.is_some() || plan.stored_map(home.path()).is_some())
                && reads(plan)
        })
        .min_by_key(|plan| (!has_column(plan), !plan.delivers()));
    let Some(plan) = chosen else {
        return Ok(None);
    };

    let options = &plan.export;
    let mut map = options.tenant.rows.request(Map::default())?.map;
    if let Some(path) = plan.stored_map(home.path()).filter(|_| !map.has_owners()) {
        map.extend(Map::read(&path)?);
    }
    let excluded = options.selection.exclude_tables.iter();
    map.exclude
        .extend(excluded.map(|pattern| pattern.text().to_owned()));
    map.references.extend_from_slice(&options.tenant.references);

    let uploads = export::uploads(&map, options.tenant.rows.map_file().as_deref())?;
    if map.has_owners() && is_outdated(&map, plan, url)? {
        // A request cannot wait for `plan accept`. If the plan no longer fits at all, only the references show the tenants.
        let mut proposed = Map::default();
        if let Ok(proposal) = options.propose_map(session) {
            proposed = Map::parse(&proposal.text, &proposal.path)?;
            proposed.shared.append(&mut map.shared);
            proposed.exclude.append(&mut map.exclude);
        }
        map = proposed;
    }
    let patterns = uploads.iter().chain(&options.tenant.files);
    map.uploads = patterns.map(|one| one.as_str().to_owned()).collect();
    Ok(Some(map))
}

/// Returns true if the schema has changed since the map was written. The tables in a tenant's own schema need no lines.
fn is_outdated(map: &Map, plan: &Plan, url: &str) -> Result<bool, Error> {
    let tenant = &plan.export.tenant;
    let has_schemas = tenant
        .each_tenant
        .as_ref()
        .is_some_and(|each| each.is_schema());
    if has_schemas || tenant.rows.tenant_schema.is_some() {
        return Ok(false);
    }
    // The request itself reports a database that does not open.
    match connectors::open_database(url.as_ref()) {
        Ok(database) => Ok(!map.fits(database.description())?),
        Err(_) => Ok(false),
    }
}
