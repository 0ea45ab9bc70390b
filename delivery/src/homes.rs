//! Finds the homes of the tenants that get deliveries, for commands in the home of the server.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use snapshot::{home, name::Name};
use toml_edit::{DocumentMut, Item};

use crate::{DeliveryError, account::State, files};

/// Home of a tenant with an id.
#[derive(Debug)]
pub struct Hosted {
    pub name: String,
    pub path: PathBuf,
    /// State with an `id`, or an error that concerns only this tenant.
    pub state: Result<State, DeliveryError>,
    pub has_key: bool,
    pub is_suspended: bool,
}

/// Returns the directory of the tenants: the given one, or that of `SOUVERAIN_TENANTS`, of `serve.toml`, or of the last server.
pub fn directory(home: &Path, given: Option<&Path>) -> Result<Option<PathBuf>, DeliveryError> {
    let variable = |name| env::var_os(name).filter(|path| !path.is_empty());
    let named = variable("SOUVERAIN_TENANTS").map(PathBuf::from);
    if let Some(path) = given.map(Path::to_owned).or(named) {
        return Ok(Some(path));
    }
    let config = variable("SOUVERAIN_CONFIG").map_or(home.join("serve.toml"), PathBuf::from);
    for file in [config, home.join("serve/last-start.toml")] {
        if let Some(path) = settings(&file)?.get("tenants").and_then(Item::as_str) {
            return Ok(Some(file.with_file_name("").join(path)));
        }
    }
    Ok(None)
}

/// Returns the tenants that have an id or a damaged state, in the order of their names.
pub fn list(directory: &Path) -> Result<Vec<Hosted>, DeliveryError> {
    let mut homes = Vec::new();
    for entry in fs::read_dir(directory).map_err(DeliveryError::io("read", directory))? {
        let entry = entry.map_err(DeliveryError::io("read", directory))?;
        let (name, path) = (entry.file_name().display().to_string(), entry.path());
        if name.parse::<Name>().is_err() || !path.is_dir() {
            continue;
        }
        let state = State::read(&path);
        if !state.as_ref().is_ok_and(|state| state.id.is_none()) {
            homes.push(Hosted {
                has_key: !home::lacks_recipients(&path),
                is_suspended: setting(&path, &["suspended"]).as_bool() == Some(true),
                name,
                path,
                state,
            });
        }
    }
    homes.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(homes)
}

/// Returns true if two ids are equal in any database, like `42`, `042` and `42.0`.
#[must_use]
pub fn is_same_id(a: &str, b: &str) -> bool {
    let number = |id: &str| {
        let (whole, fraction) = id.trim().split_once('.').unwrap_or((id.trim(), ""));
        let is_whole = fraction.bytes().all(|digit| digit == b'0');
        whole.parse::<i128>().ok().filter(|_| is_whole)
    };
    let is_uuid = |id: &str| id.len() == 36 && id.matches('-').count() == 4;
    a == b
        || number(a).is_some_and(|a| Some(a) == number(b))
        || (is_uuid(a) && a.eq_ignore_ascii_case(b))
}

/// Returns the limit of a tenant in bytes per second.
pub(crate) fn bandwidth(home: &Path) -> Option<u64> {
    let rate = setting(home, &["quota", "bandwidth"]).as_integer()?;
    rate.try_into().ok().filter(|rate| *rate > 0)
}

/// Returns a value of `tenant.toml`. The server reports a file that is invalid.
fn setting(home: &Path, keys: &[&str]) -> Item {
    let settings = settings(&home.join("tenant.toml")).unwrap_or_default();
    let found = (keys.iter()).try_fold(settings.as_item(), |item, key| item.get(key));
    found.cloned().unwrap_or_default()
}

fn settings(file: &Path) -> Result<DocumentMut, DeliveryError> {
    let text = protocol::text::decode(&files::read(file)?.unwrap_or_default()).ok();
    let document = text.and_then(|text| text.parse().ok());
    document.ok_or_else(|| DeliveryError::Damaged(file.to_owned()))
}
