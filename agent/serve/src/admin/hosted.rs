//! Checks for plans and exports in the home of a hosted tenant. They do nothing in other homes.

use std::{ffi::OsString, path::Path};

use operations::{Error, Session, export::RowOptions, plan::Plan};

use super::warn_of_databases;
use crate::{plan_changes, plans, tenants::databases::HostedHome};

/// Fails if the plan in `text` belongs to the server, or would give a hosted tenant a whole shared database and does not say so.
pub fn admit(home: &Path, text: &str) -> Result<(), Error> {
    let Some(hosted) = HostedHome::find(home)? else {
        return Ok(());
    };
    for plan in plans::parse(text)?.values() {
        plan_changes::refuse_deliveries_of_hosted(&plan.settings)?;
    }
    Ok(hosted.admit(text)?)
}

/// Fails if a snapshot of these sources would give a hosted tenant a whole shared database.
pub fn admit_export(
    session: &Session,
    sources: &[OsString],
    rows: &RowOptions,
) -> Result<(), Error> {
    let hosted = match session.home() {
        Ok(home) if rows.tenant.is_none() => HostedHome::find(&home)?,
        _ => None,
    };
    let Some(hosted) = hosted else {
        return Ok(());
    };

    let sources: Vec<String> = sources
        .iter()
        .map(|source| Plan::absolute_source(&source.to_string_lossy()))
        .collect();
    hosted
        .admit_sources(&sources, rows.tenant_schema.as_deref())
        .map_err(|error| {
            Error::from(error).with_hint(
                "select the rows of the tenant with `--tenant COLUMN=VALUE`; if it may have all rows, pass `--whole-database`",
            )
        })
}

/// Warns of each shared database of these plans that a tenant gets whole.
pub fn warn<'a>(
    session: &Session,
    home: &Path,
    plans: impl IntoIterator<Item = &'a String>,
) -> Result<(), Error> {
    let Some(hosted) = HostedHome::find(home)? else {
        return Ok(());
    };
    let warnings = plans.into_iter().flat_map(|plan| hosted.warnings(plan));
    warn_of_databases(session, warnings)
}
