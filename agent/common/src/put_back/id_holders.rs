//! Lists the hosted tenants that have or had an id, also those that were removed.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use delivery::{
    account::{Binding, State},
    homes::{self, is_same_id},
    roster::{Roster, StopKind},
};

use crate::Error;

pub(super) struct IdHolder {
    pub(super) home: PathBuf,
    /// Last id of the tenant, even if it has released it.
    pub(super) id: String,
    pub(super) binding: Binding,
    /// True if it has left or was removed, so that no run watches its row.
    pub(super) is_gone: bool,
    /// Time at which it was stopped or removed.
    pub(super) ended_ms: Option<u64>,
}

/// Fails for a damaged home only if its tenant has `wanted_id`.
pub(super) fn read(
    home: &Path,
    directory: Option<&Path>,
    wanted_id: &str,
) -> Result<Vec<IdHolder>, Error> {
    let mut all = Vec::new();
    let mut directories = BTreeSet::from_iter(homes::directory(home, directory).ok().flatten());
    if let Some(roster) = Roster::current(home)? {
        directories.extend(roster.directories()?);
        for tenant in roster.tenants()? {
            let Some(id) = tenant.released_id().or(tenant.id.as_deref()) else {
                continue;
            };
            let binding = match Binding::of(&tenant) {
                Err(_) if !is_same_id(id, wanted_id) => continue,
                read => read?,
            };
            all.push(IdHolder {
                home: tenant.path.clone(),
                id: id.to_owned(),
                binding,
                is_gone: tenant.has_left,
                ended_ms: tenant.stop(StopKind::Row).map(|stop| stop.since_ms),
            });
        }
    } else if let Ok(empty) = Roster::open_read_only(home) {
        directories.extend(empty.directories().unwrap_or_default());
    }
    for directory in directories {
        let entries = fs::read_dir(directory.join(homes::REMOVED))
            .into_iter()
            .flatten();
        for entry in entries.flatten() {
            let _visit = store::backing::visit(&entry.path())?;
            all.extend(removed(entry.path()));
        }
    }
    Ok(all)
}

/// Reads a home whose name ends with the second of its removal.
fn removed(home: PathBuf) -> Option<IdHolder> {
    let id = State::read(&home).ok()?.id?;
    let second = home
        .file_name()?
        .to_str()?
        .rsplit('-')
        .next()?
        .parse::<u64>()
        .ok();
    Some(IdHolder {
        id: Binding::released_id(&id).unwrap_or(&id).to_owned(),
        binding: Binding::read_copy(&home).ok()?,
        is_gone: true,
        ended_ms: second.map(|second| second.saturating_add(1).saturating_mul(1000)),
        home,
    })
}
