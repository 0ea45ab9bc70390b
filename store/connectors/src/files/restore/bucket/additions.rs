//! Adds objects to a folder that has those of others.

use std::collections::BTreeSet;

use snapshot::{
    objects::{Failure, Headers, ObjectError, Version},
    target::TargetError,
};

use super::{
    KEY_SIZE_MAX,
    compare::{PART_SIZE, digest},
    failed,
    uploader::{self, Body, CONDITION, with_uploader},
};
use crate::files::{
    bucket::{Folder, attributes, pool},
    restore::reader::{DataSink, Entry},
};

/// Function that writes a file to a new path, unless that exists.
pub(in crate::files::restore) type Write<'a> =
    dyn FnMut(&str, &Entry, &mut Body<'_>) -> Result<(), TargetError> + 'a;

pub(in crate::files::restore) fn visit(
    folder: &Folder,
    visit: &mut dyn FnMut(&str),
) -> Result<(), TargetError> {
    for object in folder.list().map_err(|error| failed(folder, error))? {
        if !object.key.ends_with('/') || object.version.size > 0 {
            visit(&object.key);
        }
    }
    Ok(())
}

pub(in crate::files::restore) fn can_store(folder: &Folder, key: &str) -> bool {
    folder.prefix.len() + key.len() <= KEY_SIZE_MAX && !folder.is_of_holder(key)
}

pub(in crate::files::restore) fn with_writer(
    folder: &Folder,
    work: impl FnOnce(&mut Write<'_>) -> Result<(), TargetError>,
) -> Result<(), TargetError> {
    with_uploader(folder, &mut BTreeSet::new(), |uploader| {
        work(&mut |key, entry, body| {
            // Not every server knows conditional writes.
            if version(folder, key)
                .map_err(|error| failed(folder, error))?
                .is_none()
            {
                let (mut headers, _) = attributes::decode(&entry.attributes.xattrs);
                headers.insert(CONDITION.to_owned(), b"*".into());
                uploader.write(folder.full_key(key), headers, entry.size, body)?;
            }
            Ok(())
        })?;
        uploader.wait(&mut Vec::new())
    })
}

/// Returns true if the server refuses to replace an object with one of up to `size` bytes. Tries that with an object of its own.
pub(in crate::files::restore) fn keeps_existing(
    folder: &Folder,
    size: u64,
) -> Result<bool, TargetError> {
    let name = format!(".souverain-probe-{:016x}", fastrand::u64(..));
    let key = folder.full_key(&name);
    let failed = |error| failed(folder, error);
    let mut headers = Headers::default();
    folder
        .store
        .write(&key, &headers, "first".into())
        .map_err(failed)?;
    headers.insert(CONDITION.to_owned(), b"*".into());
    let found = with_uploader(folder, &mut BTreeSet::new(), |uploader| {
        let one_byte = &mut |sink: &mut DataSink<'_>| sink(0, b"2").map(|()| true);
        if size > uploader::PART_SIZE {
            uploader.write_large(&key, &headers, 1, one_byte)?;
        }
        uploader.write(key.clone(), headers, 1, one_byte)?;
        uploader.wait(&mut Vec::new())?;
        version(folder, &name).map_err(failed)
    });
    folder.store.delete(&key).map_err(failed)?;
    Ok(found?.is_some_and(|found| found.size > 1))
}

/// Returns the size and the hash of each object that exists.
pub(in crate::files::restore) fn read(
    folder: &Folder,
    keys: &[&str],
) -> Result<Vec<Option<(u64, blake3::Hash)>>, TargetError> {
    let read = |key: &str| -> Result<_, ObjectError> {
        let Some(version) = version(folder, key)? else {
            return Ok(None);
        };
        Ok(Some((
            version.size,
            digest(folder, key, Some(&version))?.hash,
        )))
    };
    let mut found = Vec::new();
    pool::for_each(keys.iter().map(|key| (*key, PART_SIZE)), read, |one| {
        one.map(|one| found.push(one))
    })
    .map_err(|error| failed(folder, error))?;
    Ok(found)
}

fn version(folder: &Folder, key: &str) -> Result<Option<Version>, ObjectError> {
    match folder.store.read(&folder.full_key(key), None, 0..0) {
        Err(error) if error.kind == Failure::Missing => Ok(None),
        read => Ok(Some(read?.version)),
    }
}
