//! Keeps programs that use the library from giving a hosted tenant a database that others can use too.
//!
//! Only the server knows which databases its tenants share, so here each one needs a row filter or consent.

use std::{ffi::OsStr, path::Path};

use delivery::homes;

use crate::Error;

/// Fails if a home is that of a hosted tenant, and one of the sources is a database.
pub fn refuse_in_hosted_home(home: &Path, sources: &[impl AsRef<OsStr>]) -> Result<(), Error> {
    let mut sources = sources.iter();
    if !sources.any(|source| connectors::has_prefix(source.as_ref())) {
        return Ok(());
    }
    let Ok(home) = home.canonicalize() else {
        return Ok(());
    };
    let server = home.parent().and_then(homes::server_of);
    if !tlog::hosted::is_hosted(&home) && server.is_none_or(|server| server == home) {
        return Ok(());
    }

    Err(
        Error::usage("cannot give a hosted tenant a whole database, which others can use too")
            .with_hint("select its rows with `tenant`; if it may have all, set `whole_database`"),
    )
}
