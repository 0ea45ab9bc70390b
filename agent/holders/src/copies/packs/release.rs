//! Deletes the record of a snapshot, and then the packs that no record names.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use cid::Cid;
use snapshot::clock;

use super::{
    Packs,
    format::{Record, pack_file, parse_record_file, record_file},
    parallel::{SMALL_REQUESTS, parallel},
    written::{Pack, Snapshot},
};
use crate::copies::{
    CopyError, Records,
    storage::{Deleted, Stamp, StorageError},
};

pub(super) const VERSIONS_STAY: &str = "the bucket keeps versions, and the credentials cannot delete them (that needs s3:DeleteObjectVersion): \
    the copies of forgotten snapshots use space and can be recovered until a lifecycle rule deletes them";

/// Versions of each file at the holder, the oldest first.
type Versions = HashMap<String, Vec<Stamp>>;

/// Returns warnings about what stays at the holder.
pub(super) fn release(holder: &Packs<'_>, root: &Cid) -> Result<Vec<String>, CopyError> {
    let snapshot = holder.written.snapshot(root)?;
    let stamps = snapshot.iter().flat_map(|snapshot| &snapshot.stamps);
    let locks = stamps.filter_map(|stamp| stamp.locked_until);
    if let Some(until) = locks.max().filter(|until| *until > clock::now()) {
        return Err(CopyError::Kept(until));
    }
    let mut versions = list_versions(holder)?;
    let (mut deleted, mut warnings) = (Vec::new(), Vec::new());
    if let Some(snapshot) = snapshot {
        let file = record_file(&holder.folder, root);
        let listed = versions.remove(&file).unwrap_or_default();
        for stamp in own_records(holder, &file, &snapshot, listed)? {
            deleted.push(holder.storage.delete(&file, &stamp)?);
        }
        holder.written.remove_snapshot(root)?;
    }
    let packs = unused_packs(holder, root, &versions, &mut warnings)?;
    let of_packs = parallel(SMALL_REQUESTS, packs.into_iter(), |(name, pack)| {
        delete_pack(holder, &name, &pack, &versions)
    })?;
    deleted.extend(of_packs.concat());
    warnings.extend(
        deleted
            .contains(&Deleted::Hidden)
            .then(|| VERSIONS_STAY.to_owned()),
    );
    Ok(warnings)
}

fn list_versions(holder: &Packs<'_>) -> Result<Versions, CopyError> {
    let listing = match holder.storage.list_versions(&holder.folder) {
        Err(StorageError::Denied { .. }) => return Ok(Versions::new()),
        listing => listing?,
    };
    if let Some((_, error)) = listing.closed.into_iter().next() {
        return Err(error.into());
    }
    let mut versions = Versions::new();
    for (file, stamp) in listing.files {
        versions.entry(file).or_default().push(stamp);
    }
    Ok(versions)
}

/// Returns the versions of a record that this node has written. It does not know all: an upload can succeed without an answer,
/// and is then repeated.
fn own_records(
    holder: &Packs<'_>,
    file: &str,
    snapshot: &Snapshot,
    listed: Vec<Stamp>,
) -> Result<Vec<Stamp>, CopyError> {
    let mut own = snapshot.stamps.clone();
    own.retain(|stamp| stamp.version.is_some());
    for stamp in listed {
        if own.iter().any(|known| known.version == stamp.version) {
            continue;
        }
        // Where a file has no versions, the record goes whatever has become of it.
        let is_own =
            !stamp.has_version() || snapshot.stamps.iter().any(|known| known.matches(&stamp)) || {
                let bytes = holder
                    .read_or_give_up(file, &stamp, 0..stamp.size)
                    .ok()
                    .flatten();
                let record = bytes.and_then(|bytes| Record::parse(&bytes));
                record.is_some_and(|record| record.since == snapshot.record.since)
            };
        if is_own {
            own.insert(0, stamp);
        }
    }
    if own.is_empty() {
        own.push(Stamp::default());
    }
    Ok(own)
}

fn delete_pack(
    holder: &Packs<'_>,
    name: &str,
    pack: &Pack,
    versions: &Versions,
) -> Result<Vec<Deleted>, CopyError> {
    holder.caller.stop_if_interrupted()?;
    let file = pack_file(&holder.folder, name);
    let known = pack.stamp.clone().filter(|stamp| stamp.version.is_some());
    // Only this node can know the random name of a pack whose upload it has not seen end.
    let is_own = |listed: &&Stamp| {
        pack.stamp.as_ref().is_none_or(|stamp| {
            stamp.version != listed.version && (!listed.has_version() || stamp.matches(listed))
        })
    };
    let listed = versions.get(&file).into_iter().flatten();
    let mut own = Vec::from_iter(listed.filter(is_own).cloned().chain(known));
    if own.is_empty() {
        own.push(Stamp::default());
    }
    let deleted = own.iter().map(|stamp| holder.storage.delete(&file, stamp));
    match deleted.collect() {
        Ok(deleted) => holder.written.remove_pack(name).map(|()| deleted),
        Err(StorageError::Locked(_)) => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}

fn unused_packs(
    holder: &Packs<'_>,
    released: &Cid,
    versions: &Versions,
    warnings: &mut Vec<String>,
) -> Result<BTreeMap<String, Pack>, CopyError> {
    let mut packs = holder.written.packs()?;
    let mut known = HashMap::new();
    for root in holder.written.roots()? {
        let Some(snapshot) = holder.written.snapshot(&root)? else {
            continue;
        };
        for (name, _) in &snapshot.record.packs {
            packs.remove(name);
        }
        known.insert(root, snapshot.stamps.last().cloned());
    }
    let records = Records::read(holder.caller.home.path(), &holder.settings.name)?;
    let pending = records.copies().filter(|(root, copy)| {
        root != released && !copy.is_forgotten && (copy.since.is_none() || copy.problem.is_some())
    });
    let pending: BTreeSet<String> = pending.map(|(root, _)| root.to_string()).collect();
    let now = Some(clock::now());
    // An interrupted copy continues with its packs. A later release deletes those that are still locked.
    packs.retain(|_, pack| {
        pack.stamp
            .as_ref()
            .is_none_or(|stamp| stamp.locked_until <= now && !pending.contains(&pack.written_for))
    });
    // A recovered home and the original can share the folder. The records of the other one keep their packs.
    for (file, versions) in versions {
        let current = versions
            .last()
            .filter(|stamp| !stamp.is_hidden && !packs.is_empty());
        let Some((stamp, (_, root))) = current.zip(parse_record_file(file)) else {
            continue;
        };
        let own = known.get(&root);
        if own
            .and_then(Option::as_ref)
            .is_some_and(|own| own.matches(stamp))
        {
            continue;
        }
        let bytes = holder.read_or_give_up(file, stamp, 0..stamp.size)?;
        match bytes.and_then(|bytes| Record::parse(&bytes)) {
            Some(record) => record
                .packs
                .iter()
                .for_each(|(name, _)| drop(packs.remove(name))),
            None if own.is_some() => {}
            None => {
                warnings.push(format!(
                    "no pack is deleted while the record {file} cannot be read, because its snapshot may use them"
                ));
                packs.clear();
            }
        }
    }
    Ok(packs)
}
