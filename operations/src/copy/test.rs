//! Checks the copies at holders, and sends again what is missing or damaged.

use holders::copies::{Copier, Depth, Settings};
use serde::Serialize;
use snapshot::name::Name;

use super::{Event, OnEvent, for_each_holder, open, send_wanted};
use crate::{Error, Session};

/// Holders to check.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Holders to check [default: all]
    #[arg(value_name = "NAME")]
    pub names: Vec<Name>,
    /// Check every block instead of a sample
    #[arg(long)]
    pub all: bool,
}

/// Result of the check of one holder.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Checked {
    pub holder: String,
    pub intact: usize,
    pub failed: Vec<Failed>,
}

/// Copy that failed a check.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Failed {
    pub cid: String,
    pub reason: String,
}

/// Checks holders. Fails if a copy failed the check, also if it is complete again.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    let home = session.open_home()?;
    let holders = match options.names.as_slice() {
        [] => Settings::list(home.path())?,
        names => names
            .iter()
            .map(|name| Settings::find(home.path(), name))
            .collect::<Result<_, _>>()?,
    };
    if holders.is_empty() {
        return Err(
            Error::failed("this home has no holders").with_hint("`souverain copy add` adds one")
        );
    }
    let depth = if options.all {
        Depth::All
    } else {
        Depth::Sample
    };
    for_each_holder(session, &holders, |settings| {
        let name = &settings.name;
        let mut copier = open(session, &home, settings)?;
        let is_intact = check(session, &mut copier, settings, depth, on_event)?;
        let warnings = copier
            .test()
            .map_err(|error| Error::from(error).within(format!("cannot use {name}")))?;
        for warning in warnings {
            session.warn("holder-setup", format!("{name}: {warning}"))?;
        }
        send_wanted(session, &mut copier, settings, on_event)?;
        match is_intact {
            true => Ok(()),
            false => Err(Error::unverified(format!(
                "{name} had lost or damaged copies; they are complete again"
            ))
            .with_hint(format!(
                "find out why; `souverain copy test {name} --all` checks every block"
            ))),
        }
    })
}

/// Checks the copies at a holder, and reports the result. Returns true if all are intact.
pub(super) fn check(
    session: &Session,
    copier: &mut Copier<'_>,
    settings: &Settings,
    depth: Depth,
    on_event: OnEvent<'_>,
) -> Result<bool, Error> {
    let name = &settings.name;
    session.progress.reset();
    let step = session.step("checking");
    let checked = copier.check(depth);
    drop(step);
    let checked = checked
        .map_err(|error| Error::from(error).within(format!("cannot check the copies at {name}")))?;
    let is_intact = checked.failed.is_empty();
    let failed = checked.failed.into_iter().map(|(root, reason)| Failed {
        cid: root.to_string(),
        reason,
    });
    on_event(Event::Checked(&Checked {
        holder: name.to_string(),
        intact: checked.intact,
        failed: failed.collect(),
    }))?;
    Ok(is_intact)
}
