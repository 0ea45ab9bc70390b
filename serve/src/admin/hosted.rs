//! Checks for plans in the home of a hosted tenant. They do nothing in other homes.

use std::path::Path;

use operations::{Error, Session};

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
