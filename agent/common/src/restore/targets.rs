//! `--into`: names the targets of a restore.

use std::{ffi::OsString, path::Path};

use snapshot::import::Targets;

use crate::{Error, Session};

/// Parses the values of `--into`, and warns of passwords in them.
pub(crate) fn parse_targets(session: &Session, into: &[OsString]) -> Result<Targets, Error> {
    let targets = Targets::parse(into)?;
    for given in targets.locations() {
        session.warn_of_password(&given.to_string_lossy())?;
    }
    // Some shells do not expand a tilde after `=`.
    if targets
        .locations()
        .iter()
        .any(|target| Path::new(target).starts_with("~"))
    {
        return Err(Error::usage("the shell has not expanded `~` in a target")
            .with_hint("write $HOME instead of `~`"));
    }
    Ok(targets)
}
