//! Answers questions about the files of a store without opening it. In a shared state, the caller visits the home.

use std::{fs, path::Path};

use crate::{
    Store,
    backing::{self, ObjectId},
    bucket,
    links::IN_USE,
    load::packs_dir,
    uses::SHARED_USES,
};

/// Returns true for a name at the top of a home that only [`crate::copy_store`] can move to or from a shared state.
#[must_use]
pub fn is_store_file(name: &str) -> bool {
    let on_disk = [
        "head",
        "index",
        "index.new",
        "lock",
        "packs",
        "store.sock",
        IN_USE,
    ];
    let shared = [
        bucket::HEAD,
        bucket::FILES,
        bucket::LOCK,
        bucket::QUEUE_LOCK,
        ObjectId::DIRECTORY,
        SHARED_USES,
    ];
    on_disk.contains(&name) || shared.contains(&name)
}

impl Store {
    #[must_use]
    pub fn exists(home: &Path) -> bool {
        backing::of(home)
            .map_or_else(|| packs_dir(home), |_| home.join(bucket::HEAD))
            .exists()
    }

    /// Returns the name of the file that each commit writes.
    #[must_use]
    pub fn head_name(home: &Path) -> &'static str {
        backing::of(home).map_or("head", |_| bucket::HEAD)
    }

    /// Returns a text that changes with the content of the store. It is empty if the store cannot be read.
    #[must_use]
    pub fn version(home: &Path) -> String {
        let path = home.join(Self::head_name(home));
        if backing::of(home).is_none() {
            return fs::read_to_string(path).unwrap_or_default();
        }
        let checksum = bucket::checksum(&path).ok().flatten();
        checksum
            .map(|sum| format!("{sum:032x}"))
            .unwrap_or_default()
    }

    /// Returns true if the blocks are in the bucket of a shared state.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        self.catalog.bucket.is_some()
    }
}
