//! Finds what an export lacks although nothing has failed: objects that the account cannot see, and folders that are gone.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use cid::Cid;
use owners::tenant::{FileDigests, TenantSource};
use protocol::manifest::{SourceWarning, WarningKind};
use serde::{Serialize, de::DeserializeOwned};
use snapshot::{
    catalog::{self, circumstances, delivered},
    clock,
    disk::durable_file,
    export::ExportReport,
    home::Home,
};
use store::Store;

use super::{one_time::AcceptedLosses, spared::LOST_BYTES_MIN, uploads::Folder};
use crate::{Error, Session, text::Printable};

/// Extension of the file with the losses that the operator has accepted.
const ACCEPTED: &str = "accepted";

/// Returns the warning that missing privileges hide objects of the database. It names no tenant.
pub(super) fn hidden_objects(source: &TenantSource<'_>) -> Option<SourceWarning> {
    let mut warnings = source.database_warnings().iter();
    warnings
        .find(|one| one.kind == WarningKind::HiddenObjects)
        .cloned()
}

/// Tells a tenant of hidden objects, unless the operator has accepted their absence.
pub(super) fn record_hidden(session: &Session, source: &mut TenantSource<'_>) {
    if let Some(hidden) = hidden_objects(source)
        && !session.reporter.would_accept(hidden.kind.code(), &hidden)
    {
        source.record_gap(hidden);
    }
}

/// Keeps a snapshot with hidden objects from replacing a complete one.
pub(super) fn mark_hidden(
    session: &Session,
    store: &Store,
    report: &ExportReport,
) -> Result<(), Error> {
    let is_incomplete = (report.warnings.iter()).any(|one| {
        one.kind == WarningKind::HiddenObjects
            && !session.reporter.would_accept(one.kind.code(), one)
    });
    if let Some(root) = report.root.filter(|_| is_incomplete) {
        circumstances::set_lacks_data(store, &root, true)?;
        store.commit()?;
    }
    Ok(())
}

/// Returns the sources of files that the delivery before this one had, and that are gone or have lost three quarters of their size.
pub(super) fn lost_sources(store: &Store, root: &Cid) -> Result<Vec<String>, Error> {
    let mut earlier = catalog::listed(store)?.into_iter().rev();
    let Some(new) = earlier.find(|one| one.root == *root) else {
        return Ok(Vec::new());
    };
    let own = &new.record;
    let Some(old) = earlier.find(|old| {
        old.record.tags == own.tags && old.record.sources.first() == own.sources.first()
    }) else {
        return Ok(Vec::new());
    };
    let sizes = BTreeMap::from_iter(delivered::sizes(&new));
    let shrunk = delivered::sizes(&old)
        .into_iter()
        .skip(1)
        .filter(|(name, before)| {
            *before >= LOST_BYTES_MIN && sizes.get(name).is_some_and(|now| *now < before / 4)
        });
    let gone = old
        .record
        .sources
        .iter()
        .filter(|name| !own.sources.contains(name));
    Ok(gone.cloned().chain(shrunk.map(|(name, _)| name)).collect())
}

/// Folders of a tenant in a plan. Other files can hide from a comparison of sizes that one is gone or empty.
pub(super) struct Folders {
    path: PathBuf,
    /// Folders in which the tenant has had files.
    known: BTreeMap<String, Folder>,
    /// Folders that were still there at the last call of [`Self::keep`].
    lost: Vec<String>,
    /// Sample of each folder at that call.
    pub(super) former_samples: BTreeMap<String, FileDigests>,
}

/// Files that a delivery lacks, and whose absence the operator has not accepted.
#[derive(Default)]
pub struct MissingFiles {
    pub has_any: bool,
    /// Describes the loss of more than a few files.
    pub large_loss: Option<String>,
    /// True if there are none only because the operator has accepted each loss.
    pub are_accepted: bool,
}

impl Folders {
    /// `home` is that of the tenant. `found` has the digests of the paths in each folder, by its tree and its path in that tree.
    pub(super) fn compare(
        home: &Home,
        plan: &str,
        found: &BTreeMap<(String, String), FileDigests>,
    ) -> Self {
        let path = home.path().join(format!("plans/{plan}.folders"));
        let mut earlier: BTreeMap<String, Folder> = read(&path);
        let mut folders = Self {
            path,
            known: BTreeMap::new(),
            lost: Vec::new(),
            former_samples: earlier
                .iter()
                .map(|(name, one)| (name.clone(), one.sample.clone()))
                .collect(),
        };
        let now = clock::now_text();
        let mut found = Vec::from_iter(
            found
                .iter()
                .map(|((tree, inner), paths)| (format!("{tree}/{inner}"), inner, paths)),
        );
        // Only a folder that has not kept its name can be the origin of a new one.
        found.sort_by_key(|(name, ..)| !earlier.contains_key(name));
        for (name, inner, paths) in found {
            let known = earlier
                .remove(&name)
                .or_else(|| take_moved(&mut earlier, inner, paths));
            let mut folder = known.unwrap_or_default();
            if folder.update(paths, &now) {
                folders.lost.push(name.clone());
            }
            if folder.has_had_files() {
                folders.known.insert(name, folder);
            }
        }
        folders
    }

    pub(super) fn lost(&self) -> Vec<String> {
        self.lost.clone()
    }

    /// Tells the tenant of each loss until the folder is back, because its node can miss deliveries.
    pub(super) fn record(&self, source: &mut TenantSource<'_>) {
        let losses = self.known.values().flat_map(|folder| &folder.losses);
        for since in BTreeSet::from_iter(losses.map(|loss| &loss.since)) {
            // The time tells one loss from the next.
            source.record_gap(WarningKind::LostFolder.with(format!(
                "the earlier content of a folder of the tenant has been gone since {since}"
            )));
        }
    }

    /// Warns if the new delivery lacks files whose absence the operator has not accepted.
    pub(super) fn warn_of_unaccepted(
        &self,
        session: &Session,
        store: &Store,
        plan: &str,
        has_withheld: bool,
        consent: AcceptedLosses,
    ) -> Result<MissingFiles, Error> {
        let mut missing = BTreeMap::new();
        let mut unreported = BTreeSet::new();
        for (name, folder) in &self.known {
            for loss in &folder.losses {
                missing.insert(loss.describe(name), loss.is_large());
            }
            if self.lost.contains(name) {
                unreported.extend(folder.losses.last().map(|loss| loss.describe(name)));
            }
        }
        if has_withheld {
            missing.insert(
                "the files that seem to be those of others".to_owned(),
                false,
            );
        }
        let mut unaccepted = MissingFiles::default();
        let path = self.path.with_extension(ACCEPTED);
        let mut accepted: BTreeSet<String> = read(&path);
        if missing.is_empty() && accepted.is_empty() {
            return Ok(unaccepted);
        }
        accepted.retain(|one| missing.contains_key(one));
        missing.retain(|one, _| !accepted.contains(one));
        let snapshots = catalog::snapshots(store)?;
        let own = snapshots
            .iter()
            .filter(|(_, one)| one.tags.iter().any(|tag| tag == plan));
        let is_first = own.count() <= 1;
        let command = accepting_command(Some(&session.home()?), plan);
        for (what, is_large) in missing {
            let text = format!(
                "its old deliveries stay, because new ones lack {what}; if that is intended, run `{command}`"
            );
            let accepts = match consent {
                AcceptedLosses::None => false,
                // Each export without a plan can have other folders.
                AcceptedLosses::Reported => plan.is_empty() || !unreported.contains(&what),
                AcceptedLosses::All => true,
            };
            if accepts || is_first || session.reporter.would_accept("smaller", &text) {
                accepted.insert(what);
            } else {
                session.caution("smaller", Printable(&text))?;
                unaccepted.has_any = true;
                if is_large {
                    unaccepted.large_loss = Some(what);
                }
            }
        }
        unaccepted.are_accepted = !unaccepted.has_any && !accepted.is_empty();
        write_record(&path, &accepted)?;
        Ok(unaccepted)
    }

    pub(super) fn keep(&self) -> Result<(), Error> {
        if self.known.is_empty() && !self.path.exists() {
            return Ok(());
        }
        write_record(&self.path, &self.known)
    }
}

/// Returns the command that accepts the losses of the tenant with this home, or else those of all.
pub(super) fn accepting_command(home: Option<&Path>, plan: &str) -> String {
    if plan.is_empty() {
        return "souverain export … --accept-smaller".to_owned();
    }
    let Some(home) = home else {
        return format!("souverain run {plan} --accept-smaller");
    };
    let name = home.file_name().unwrap_or_default().display();
    format!("souverain run {plan} --only {name} --accept-smaller")
}

/// Replaces a file durably, unless it has this value already.
pub(super) fn write_record(path: &Path, value: &impl Serialize) -> Result<(), Error> {
    let json = serde_json::to_vec(value).expect("plain structures serialize");
    if fs::read(path).is_ok_and(|kept| kept == json) {
        return Ok(());
    }
    let created = path.parent().map_or(Ok(()), fs::create_dir_all);
    created
        .and_then(|()| durable_file::replace(path, &json))
        .map_err(|cause| {
            Error::failed(format!("cannot write {}", path.display())).with_cause(&cause)
        })
}

/// Takes the record of the folder that had the path `inner` in another tree, as before a move to a new disk.
fn take_moved(
    earlier: &mut BTreeMap<String, Folder>,
    inner: &str,
    paths: &FileDigests,
) -> Option<Folder> {
    let alike = earlier
        .iter()
        .filter(|(name, _)| Path::new(name).ends_with(inner));
    let name = alike.max_by_key(|(_, one)| one.overlap(paths))?.0.clone();
    let mut folder = earlier.remove(&name)?;
    for loss in &mut folder.losses {
        loss.former_name.get_or_insert_with(|| name.clone());
    }
    Some(folder)
}

pub(super) fn read<T: DeserializeOwned + Default>(path: &Path) -> T {
    serde_json::from_slice(&fs::read(path).unwrap_or_default()).unwrap_or_default()
}
