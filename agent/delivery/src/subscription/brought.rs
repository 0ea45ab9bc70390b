//! Record of the blocks and files that the server of a subscription has sent.
//!
//! A home has one store for all its data, and an operator can name any CID in its log or in a delivery. So a node
//! passes on to a caller without its key only what is in this record.

use std::{
    collections::HashSet,
    fs::{self, OpenOptions},
    io::Write,
    path::{Path, PathBuf},
};

use cid::Cid;
use snapshot::catalog;
use store::Store;

use super::Subscription;
use crate::{DeliveryError, files};

/// File with one CID in each line. A lost line only makes the node serve less.
#[derive(Debug, Default)]
pub(crate) struct Brought {
    path: PathBuf,
    /// Length of the file when `known` was complete.
    len: u64,
    known: HashSet<Cid>,
}

impl Brought {
    pub(crate) fn of(home: &Path, subscription: &Subscription) -> Self {
        Self {
            path: files::path(home, "brought").join(subscription.genesis()),
            ..Self::default()
        }
    }

    /// Returns the CIDs, and reads the file only if another process has changed it.
    pub(crate) fn all(&mut self) -> Result<&HashSet<Cid>, DeliveryError> {
        if fs::metadata(&self.path).map_or(0, |found| found.len()) != self.len {
            let bytes = files::read(&self.path)?.unwrap_or_default();
            self.len = bytes.len() as u64;
            self.known = String::from_utf8_lossy(&bytes)
                .lines()
                .filter_map(|line| line.parse().ok())
                .collect();
        }
        Ok(&self.known)
    }

    pub(crate) fn add(&mut self, cids: &[Cid]) -> Result<(), DeliveryError> {
        let text = lines(cids);
        files::make_parents(&self.path)
            .and_then(|()| {
                OpenOptions::new()
                    .create(true)
                    .append(true)
                    .open(&self.path)
            })
            .and_then(|mut file| file.write_all(text.as_bytes()))
            .map_err(DeliveryError::io("write", &self.path))?;
        self.len += text.len() as u64;
        self.known.extend(cids);
        Ok(())
    }
}

impl Subscription {
    /// Drops the blocks and files that the home no longer has from the record of what the server has sent.
    pub fn trim_brought(&self, home: &Path, store: &Store) -> Result<(), DeliveryError> {
        let mut brought = Brought::of(home, self);
        let mut present = Vec::new();
        for cid in brought.all()? {
            if catalog::contains_undamaged(store, cid)? || files::kept_path(home, cid).exists() {
                present.push(*cid);
            }
        }
        files::write(&brought.path, lines(&present).as_bytes())
    }
}

/// Begins each line with its line feed, so that a torn line spoils no later one.
fn lines(cids: &[Cid]) -> String {
    cids.iter()
        .flat_map(|cid| ["\n".to_owned(), cid.to_string()])
        .collect()
}
