//! Lists and removes holders.

use holders::copies::{CopyError, CopyState, Records, Settings};
use serde::Serialize;
use snapshot::{home::Home, name::Name};

use super::{Event, OnEvent};
use crate::{Error, Session};

/// Holder, with the number of its copies.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Holder {
    pub name: String,
    pub address: String,
    pub endpoint: Option<String>,
    /// Folder of this node in a directory or bucket.
    pub folder: Option<String>,
    /// `all` or `named`.
    pub exports: &'static str,
    pub keep_at_least: Option<String>,
    pub limit: Option<String>,
    pub copies: usize,
    /// Number of copies that are pending, failed or unconfirmed.
    pub incomplete: usize,
}

/// Reports each holder of the home.
pub fn list(session: &Session, on_event: OnEvent<'_>) -> Result<(), Error> {
    let home = session.open_home()?;
    let holders = Settings::list(home.path())?;
    if holders.is_empty() {
        session.note("this home has no holders; `souverain copy add` adds one");
    }
    holders
        .iter()
        .try_for_each(|settings| on_event(Event::Holder(&Holder::of(&home, settings)?)))
}

/// Removes a holder from the home, and from the hosted tenants that share it. Its copies stay where they are.
pub fn remove(session: &Session, name: &Name) -> Result<(), Error> {
    let home = session.open_home()?;
    match Settings::find(home.path(), name) {
        Err(CopyError::Damaged(_)) => Settings::remove(home.path(), name)?,
        found => super::open(session, &home, &found?)?.remove()?,
    }
    super::shared::pass_on(session, &home, name)
}

impl Holder {
    pub(super) fn of(home: &Home, settings: &Settings) -> Result<Self, Error> {
        let records = Records::read(home.path(), &settings.name)?;
        let is_copied = |copy| records.state(copy) == CopyState::Copied;
        let options = &settings.options;
        Ok(Self {
            name: settings.name.to_string(),
            address: settings.address.to_string(),
            endpoint: options.endpoint.clone(),
            folder: options.folder.clone(),
            exports: if options.gets_every_export {
                "all"
            } else {
                "named"
            },
            keep_at_least: options.keep_at_least.map(|span| format!("{span:#}")),
            limit: options.limit.clone(),
            copies: records.copies().filter(|(_, copy)| is_copied(copy)).count(),
            incomplete: records
                .copies()
                .filter(|(_, copy)| !is_copied(copy) && !copy.is_forgotten)
                .count(),
        })
    }
}
