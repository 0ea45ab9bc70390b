//! Lists and deletes the homes of removed tenants in a shared state, which no file manager reaches.

use std::path::{Path, PathBuf};

use operations::{Error, ErrorCode, text::Printable};
use protocol::log::entry::Action;
use store::backing::{self, Backing};

use crate::{
    Service,
    service::event,
    tenants::{REMOVED, lock_file},
};

/// Returns the names of these homes, each of the form `TENANT-SECOND`. Without a shared state, there are none.
pub fn list() -> Result<Vec<String>, Error> {
    let Some(state) = backing::installed() else {
        return Ok(Vec::new());
    };
    Ok(state.revisions(&directory(state))?.into_keys().collect())
}

/// Deletes one home, if `is_confirmed` agrees, and returns its path. `name` is that of the home, or of its tenant.
pub fn purge(
    service: &Service,
    name: &str,
    is_confirmed: impl FnOnce(&Path) -> Result<bool, Error>,
) -> Result<PathBuf, Error> {
    let state = backing::installed().ok_or_else(|| {
        Error::usage("`--purge` needs `--state` or SOUVERAIN_STATE")
            .with_hint("on a disk, delete the home from `.removed` in the directory of the tenants")
    })?;
    let found = find(name)?;
    let home = directory(state).join(&found);
    let shown = backing::portable_path(&home);
    if is_confirmed(&shown)? {
        let _lock = lock_file(&service.path("tenants.lock"))?;
        service.record(
            &service.tenants.own_home,
            &[event(Action::TENANT_REMOVE, None, "purged", &found)],
        )?;
        state.move_home(&home, None).map_err(|cause| {
            Error::failed(format!("cannot delete {}", shown.display())).with_cause(&cause)
        })?;
    }
    Ok(shown)
}

fn find(name: &str) -> Result<String, Error> {
    let mut homes = list()?;
    homes.retain(|home| {
        home == name
            || home
                .rsplit_once('-')
                .is_some_and(|(tenant, _)| tenant == name)
    });
    match &homes[..] {
        [home] => Ok(home.clone()),
        [] => Err(Error::failed(format!("there is no removed tenant {}", Printable(name)))
            .with_code(ErrorCode::NoSuchTenant)
            .with_hint("remove it without `--purge` first; `souverain tenant list` names the removed homes")),
        _ => Err(Error::usage(format!("several removed tenants had the name {name}"))
            .with_hint(format!("name one of their homes: {}", homes.join(", ")))),
    }
}

fn directory(state: &dyn Backing) -> PathBuf {
    state.root().join(backing::TENANTS).join(REMOVED)
}
