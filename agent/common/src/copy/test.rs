//! Checks the copies at holders, and sends again what is missing or damaged.

use holders::copies::{Copier, Depth, Settings};
use serde::Serialize;
use snapshot::{home::Home, name::Name};

use super::{Event, OnEvent, erasures, for_each_holder, mirrors, open, send_wanted, test_tenants};
use crate::{Error, ErrorCode, Session, hosted::Hosted};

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
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Checked {
    pub holder: String,
    pub intact: usize,
    pub failed: Vec<Failed>,
    /// Number of hosted tenants whose copies are included. `None` in a home without tenants.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenants: Option<usize>,
    /// Number of hosted tenants whose copies could not be checked.
    pub unchecked: usize,
}

/// Copy that failed a check.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Failed {
    pub cid: String,
    pub reason: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenant: Option<String>,
}

/// Checks holders. Fails if a copy failed the check, also if it is complete again.
pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<(), Error> {
    let home = session.open_home()?;
    if let Some(hosted) = Hosted::find(home.path())? {
        return test_tenants::run(session, &home, &hosted, options, on_event);
    }
    let holders = match options.names.as_slice() {
        [] => Settings::list(home.path())?,
        names => names
            .iter()
            .map(|name| Settings::find(home.path(), name))
            .collect::<Result<_, _>>()?,
    };
    if holders.is_empty() {
        return Err(no_holders());
    }
    for_each_holder(session, &holders, |settings| {
        test_holder(session, &home, settings, options.depth(), on_event)
    })
}

impl Options {
    pub(super) fn depth(&self) -> Depth {
        if self.all { Depth::All } else { Depth::Sample }
    }
}

pub(super) fn no_holders() -> Error {
    Error::failed("this home has no holders")
        .with_code(ErrorCode::NoSuchHolder)
        .with_hint("`souverain copy add` adds one")
}

pub(super) fn test_holder(
    session: &Session,
    home: &Home,
    settings: &Settings,
    depth: Depth,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    let name = &settings.name;
    let mut copier = open(session, home, settings)?;
    let is_intact = check(session, &mut copier, settings, depth, on_event)?;
    let warnings = copier
        .test()
        .map_err(|error| Error::from(error).within(format!("cannot use {name}")))?;
    for warning in warnings {
        session.warn("holder-setup", format!("{name}: {warning}"))?;
    }
    send_wanted(session, &mut copier, settings, on_event)?;
    erasures::exchange(session, &copier, settings)?;
    drop(copier);
    mirrors::test_if_hosted(session, home, settings)?;
    verdict(name, is_intact)
}

/// Returns the result for a holder that has got its missing copies.
pub(super) fn verdict(name: &Name, is_intact: bool) -> Result<(), Error> {
    if is_intact {
        return Ok(());
    }
    Err(Error::unverified(format!(
        "{name} had lost or damaged copies; they are complete again"
    ))
    .with_code(ErrorCode::Damaged)
    .with_hint(format!(
        "find out why; `souverain copy test {name} --all` checks every block"
    )))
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
        tenant: None,
    });
    on_event(Event::Checked(&Checked {
        holder: name.to_string(),
        intact: checked.intact,
        failed: failed.collect(),
        ..Checked::default()
    }))?;
    Ok(is_intact)
}
