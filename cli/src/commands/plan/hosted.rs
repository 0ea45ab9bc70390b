//! Checks for plans in the home of a tenant of `souverain serve`.

use std::path::Path;

use operations::Error;
use serve::tenants::databases::HostedHome;

use crate::{
    commands::serve::{failure, warn_of},
    context::Context,
};

/// Fails if the plan in `text` would give a hosted tenant a whole shared database, and does not say so.
pub(super) fn admit(home: &Path, text: &str) -> Result<(), Error> {
    find(home)?.map_or(Ok(()), |hosted| Ok(hosted.admit(text)?))
}

/// Warns of each shared database of these plans that a tenant gets whole.
pub(super) fn warn<'a>(
    context: &Context,
    home: &Path,
    plans: impl IntoIterator<Item = &'a String>,
) -> Result<(), Error> {
    let Some(hosted) = find(home)? else {
        return Ok(());
    };
    warn_of(
        context,
        plans.into_iter().flat_map(|plan| hosted.warnings(plan)),
    )
}

fn find(home: &Path) -> Result<Option<HostedHome>, Error> {
    Ok(HostedHome::find(home, |error| failure(error.into()))?)
}
