//! Erasures whose entry has come back after a restore, but not their list. A node that lacks them gets no delivery.
//!
//! Each erasure is encrypted to the tenant, so the server cannot tell a repeated one from a new one. Only the lost list itself, or
//! the operator, ends the alarm.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use cid::Cid;
use persons::ErasureList;
use snapshot::home::Home;
use store::backing;
use tlog::{hosted, statement::stored::digest};

use crate::{DeliveryError, TenantLog, account_state::State, files, pause::own_log};

/// File with the digests of the lost lists, one in each line.
const MARK: &str = "lacked-erasures";

/// Returns true if a restored home does not offer all erasures that its log has named.
pub fn lacks_erasures(home: &Path) -> Result<bool, DeliveryError> {
    if pointer(home).is_some_and(|path| matches!(path.try_exists(), Ok(false))) {
        return Ok(false);
    }
    let _visit = files::visit(home)?;
    let path = files::path(home, MARK);
    if !path.exists() {
        return Ok(false);
    }
    if missing_list(home)?.is_some() || !still_lost(home)?.is_empty() {
        return Ok(true);
    }
    // This only saves the next search.
    let _ = files::remove(&path);
    Ok(false)
}

/// Returns true if the list of a home lacks erasures that its log has named.
pub fn is_incomplete(home: &Path) -> Result<bool, DeliveryError> {
    let _visit = files::visit(home)?;
    if hosted::is_paused(home)? && missing_list(home)?.is_some() {
        return Ok(true);
    }
    Ok(files::path(home, MARK).exists() && !still_lost(home)?.is_empty())
}

/// Fails for an incomplete list. Whoever got it would restore erased persons, without a warning.
pub fn require_complete(home: &Path) -> Result<(), DeliveryError> {
    if is_incomplete(home)? {
        return Err(DeliveryError::not_allowed(
            "a restore of the server has lost erasures, so it offers no list until the operator adds them, or confirms `--erasures-repeated`",
            "add the tenant's list in its hosted home with `souverain subject erasures --add FILE`; or repeat each lost erasure, and run `souverain tenant confirm-restore NAME --erasures-repeated`",
        ));
    }
    Ok(())
}

/// Returns true if the log names this list as its newest, and a restore has lost it.
pub(crate) fn is_lost(home: &Path, list: &Cid) -> Result<bool, DeliveryError> {
    let is_restored = hosted::is_paused(home)? || files::path(home, MARK).exists();
    Ok(is_restored && missing_list(home)? == Some(list.to_string()))
}

/// Counts the present list as complete. The alarm ends when the log names it.
pub(crate) fn confirm(home: &Home) -> Result<(), DeliveryError> {
    let present =
        ErasureList::of_home(home)?.map(|list| digest(list.encode().as_bytes()).to_string());
    let home = home.path();
    if missing_list(home)?.is_some() && present == State::read(home)?.erasures {
        return Err(DeliveryError::not_allowed(
            "the tenant has got no erasure since the restore",
            "repeat each one with `souverain subject erase` and `--tenant`",
        ));
    }
    point_at(home)?;
    files::write(&files::path(home, MARK), b"")
}

/// Adds a list that a later copy of the home has written.
pub(crate) fn take_back(home: &Home, bytes: &[u8]) -> Result<(), DeliveryError> {
    let present = ErasureList::of_home(home)?.unwrap_or_default();
    let mut all =
        ErasureList::parse(bytes).ok_or(DeliveryError::Invalid("a malformed list of erasures"))?;
    all.merge(present.clone());
    if all != present {
        // A kept file counts as not lost, so it comes last.
        all.add_to(home)?;
        files::keep(home.path(), bytes)?;
        files::commit(home.path())?;
    }
    Ok(())
}

/// Records a lost list, beside those of earlier restores.
pub(crate) fn mark(home: &Path) -> Result<(), DeliveryError> {
    let Some(missing) = missing_list(home)? else {
        return Ok(());
    };
    let mut lost = marked(home)?;
    lost.insert(missing);
    point_at(home)?;
    files::write(
        &files::path(home, MARK),
        Vec::from_iter(lost).join("\n").as_bytes(),
    )
}

/// Keeps the alarm of a home that has moved into a shared state.
pub fn carry_alarm(home: &Path) -> Result<(), DeliveryError> {
    if files::path(home, MARK).exists() {
        point_at(home)?;
    }
    Ok(())
}

/// Returns the file that says that a home of a shared state may have a mark. Without it, each round would load all homes.
fn pointer(home: &Path) -> Option<PathBuf> {
    let server = backing::of(home)?.root().join(backing::SERVER);
    Some(
        files::path(&server, "lacking-erasures")
            .join(format!("{}.tenant", home.file_name()?.display())),
    )
}

fn point_at(home: &Path) -> Result<(), DeliveryError> {
    pointer(home).map_or(Ok(()), |path| files::write(&path, b""))
}

/// Returns the digest of the newest list in the log, unless the home has that list.
fn missing_list(home: &Path) -> Result<Option<String>, DeliveryError> {
    let Some((_, newest)) = TenantLog::abridged(home, &own_log(home)?)?.erasures else {
        return Ok(None);
    };
    Ok(files::kept(home, &newest)?
        .is_none()
        .then(|| newest.to_string()))
}

fn marked(home: &Path) -> Result<BTreeSet<String>, DeliveryError> {
    let bytes = files::read(&files::path(home, MARK))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes)
        .split_whitespace()
        .map(str::to_owned)
        .collect())
}

/// Returns the lost lists that the present one does not continue. A list is sorted by time, so an earlier one is a start of it.
fn still_lost(home: &Path) -> Result<BTreeSet<String>, DeliveryError> {
    let mut lost = marked(home)?;
    let present = ErasureList::of_home(&Home::open(home)?)?
        .unwrap_or_default()
        .encode();
    for (end, _) in present.rmatch_indices('\n').skip(1) {
        if lost.is_empty() {
            break;
        }
        let start = &present[..=end];
        let earlier = format!("{start}end {}\n", blake3::hash(start.as_bytes()));
        lost.remove(&digest(earlier.as_bytes()).to_string());
    }
    Ok(lost)
}
