//! Deletes the record of a snapshot, and then the packs that no record names.

use std::collections::{BTreeSet, HashMap};

use cid::Cid;
use snapshot::clock;

use super::{
    Packs,
    format::{Record, pack_file, parse_record_file, record_file},
    parallel::{SMALL_REQUESTS, parallel},
};
use crate::copies::{
    CopyError, Records,
    storage::{Stamp, StorageError},
};

pub(super) fn release(holder: &Packs<'_>, root: &Cid) -> Result<(), CopyError> {
    if let Some(mut snapshot) = holder.written.snapshot(root)? {
        let locks = snapshot
            .stamps
            .iter()
            .filter_map(|stamp| stamp.locked_until);
        if let Some(until) = locks.max().filter(|until| *until > clock::now()) {
            return Err(CopyError::Kept(until));
        }
        let file = record_file(&holder.folder, root);
        if snapshot.is_damaged {
            // An upload can have succeeded without an answer.
            snapshot.stamps.push(Stamp::default());
        }
        for stamp in &snapshot.stamps {
            holder.storage.delete(&file, stamp)?;
        }
        holder.written.remove_snapshot(root)?;
    }
    delete_unused_packs(holder, root)
}

fn delete_unused_packs(holder: &Packs<'_>, released: &Cid) -> Result<(), CopyError> {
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
    if packs.is_empty() {
        return Ok(());
    }
    // A recovered home and the original can share the folder. The records of the other one keep their packs.
    for (file, stamp) in holder.present(Vec::new())? {
        let is_other = |(_, root): (&str, Cid)| {
            !known
                .get(&root)
                .and_then(Option::as_ref)
                .is_some_and(|own| own.matches(&stamp))
        };
        if parse_record_file(&file).is_some_and(is_other) {
            let bytes = holder.storage.get(&file, &stamp, 0..stamp.size)?;
            for (name, _) in bytes
                .and_then(|bytes| Record::parse(&bytes))
                .into_iter()
                .flat_map(|record| record.packs)
            {
                packs.remove(&name);
            }
        }
    }
    parallel(SMALL_REQUESTS, packs.into_iter(), |(name, pack)| {
        holder.caller.stop_if_interrupted()?;
        match holder.storage.delete(
            &pack_file(&holder.folder, &name),
            &pack.stamp.unwrap_or_default(),
        ) {
            Ok(()) => holder.written.remove_pack(&name),
            Err(StorageError::Locked(_)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    })
    .map(drop)
}
