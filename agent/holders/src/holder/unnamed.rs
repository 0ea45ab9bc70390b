//! Records of the copies at places that are no holders of the home: pins that were made by hand, and CAR files.
//!
//! A holder without settings keeps these [`Records`]. No copier finds that holder, so these copies are never checked or
//! released. Each snapshot has a record of its last such copy; the log has all of them.

use std::{
    fs,
    path::{Path, PathBuf},
};

use cid::Cid;
use snapshot::{
    catalog::{
        self,
        history::{self, Copy},
    },
    clock,
};
use store::Store;

use super::{
    CopyError, Records,
    settings::{DIRECTORY, create_directory},
};

/// Last copy of each snapshot at a place that is no holder.
#[derive(Debug)]
pub struct UnnamedCopies(Records);

impl UnnamedCopies {
    /// Reads the records. Damaged ones count as none: they only inform, and no decision depends on them.
    pub fn read(home: &Path) -> Result<Self, CopyError> {
        match Records::read_in(&directory(home)) {
            Err(CopyError::Damaged(_)) => Ok(Self(Records::default())),
            records => records.map(Self),
        }
    }

    /// Records a complete copy at a path or a service, and drops the records of snapshots that are not listed. Durable on return.
    pub fn add(home: &Path, root: &Cid, place: &str) -> Result<(), CopyError> {
        let (directory, store) = (directory(home), Store::open_read(home, "copy")?);
        create_directory(&directory)?;
        if let Err(CopyError::Damaged(path)) = Records::read_in(&directory) {
            fs::remove_file(&path).map_err(CopyError::io("replace", &path))?;
        }
        Records::update_in(&directory, |records| {
            let copy = records.want(root);
            (copy.since, copy.place) = (Some(clock::now()), Some(place.to_owned()));
            for root in Vec::from_iter(records.copies().map(|(root, _)| root)) {
                if catalog::snapshot(&store, &root)?.is_none() {
                    records.remove(&root);
                }
            }
            Ok(())
        })?
    }

    /// Returns the last copy of a snapshot.
    pub fn last(&self, store: &Store, root: &Cid) -> Result<Option<Copy>, CopyError> {
        let copy = self.0.get(root);
        Ok(
            match copy.and_then(|copy| copy.since.zip(copy.place.clone())) {
                Some((time, place)) => Some(Copy {
                    time: format!("{time:.0}"),
                    place,
                }),
                // Releases up to 0.2.0 kept this record in the store.
                None => history::history(store, root)?.copied,
            },
        )
    }
}

/// No holder can have this directory, because names do not begin with a dot.
fn directory(home: &Path) -> PathBuf {
    home.join(DIRECTORY).join(".unnamed")
}
