//! Access to the holders that a hosted home has got from its server.

use std::{env, path::Path};

use holders::copies::{Environment, Settings};

pub(super) fn list(server: &Path, home: &Path) -> Vec<Settings> {
    let names = Settings::names(server).unwrap_or_default();
    names
        .iter()
        .filter(|name| !Settings::is_of_tenant(home, name))
        .filter_map(|name| Settings::find(home, name).ok())
        .collect()
}

/// Returns the credentials in the variables of this process.
#[must_use]
pub fn environment() -> Environment {
    Environment::new(env::vars_os().filter_map(|(name, value)| {
        Some((name.into_string().ok()?, value.into_string().ok()?.into()))
    }))
}
