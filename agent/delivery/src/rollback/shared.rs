//! Access to the holders that a hosted home has got from its server.

use std::path::Path;

use holders::copies::Settings;

pub(super) fn list(server: &Path, home: &Path) -> Vec<Settings> {
    let names = Settings::names(server).unwrap_or_default();
    names
        .iter()
        .filter(|name| !Settings::is_of_tenant(home, name))
        .filter_map(|name| Settings::find(home, name).ok())
        .collect()
}
