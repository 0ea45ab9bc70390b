//! Remembers the state from which each tenant got its newest delivery, in `plans/NAME.stamps`.
//!
//! The file has one JSON record in each line, and later lines replace earlier ones. A stamp counts only for the delivery
//! that it names. So a lost, torn or outdated line costs an export, and no line needs to be synced.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{self, BufRead, BufReader, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use common::export::{Content, Digest, Version};
use owners::tenant::FileWatch;
use serde::{Deserialize, Serialize};
use snapshot::{disk::durable_file, export::FileHash};
use system::{Status, access};

/// Size in bytes up to which the file keeps its replaced lines.
const SLACK: u64 = 64 << 10;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Stamp {
    /// CID of the delivery.
    pub(super) root: String,
    /// Digest of the tenant's keys, erasures and account.
    pub(super) terms: Digest,
    /// Digest of the plan and the version of the program.
    pub(super) settings: Digest,
    /// State of the server's erasures before the rows were read.
    pub(super) erasures: Digest,
    /// True if the segments of the delivery can hold deleted rows.
    pub(super) has_leftovers: bool,
    pub(super) version: Version,
    /// Places of its files, with their sum. Without them, each round examines the tenant.
    pub(super) watch: Option<(FileWatch, u64)>,
    /// Digest of the delivered rows and `seed`.
    pub(super) content: Digest,
    /// Sum of the delivered files.
    pub(super) files: Option<u64>,
    /// See [`Content::claims`].
    pub(super) claims: u64,
    /// Hash of the delivered files, with the sum of [`Content::directories`].
    pub(super) file_hash: Option<(FileHash, u64)>,
    /// Secret from which the placeholders derive.
    pub(super) seed: [u8; 32],
    /// Start of the [`Day`] of the delivery.
    pub(super) day_ms: u64,
    /// Time of the last work for the tenant.
    pub(super) served_ms: u64,
    pub(super) rows: u64,
    /// True after a warning that the plan does not accept, or a large loss of files.
    pub(super) is_incomplete: bool,
    pub(super) lacks_copy: bool,
    /// True after a failure that only a new delivery ends.
    pub(super) has_failed: bool,
}

/// Period in which each tenant gets at least one delivery. New settings begin a new one.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Day {
    pub(super) began_ms: u64,
    pub(super) settings: Digest,
    /// End of its last full pass.
    pub(super) passed_ms: Option<u64>,
    /// True if the last full pass had a warning about the whole database that the plan does not accept.
    pub(super) has_warnings: bool,
    /// Tables in which that pass has found rows without an owner.
    pub(super) ownerless: Vec<String>,
    /// Start of the last day whose first pass had no such warning.
    pub(super) clean_ms: u64,
}

#[derive(Default)]
pub(super) struct Stamps {
    path: PathBuf,
    /// Identity of the file as this process has left it.
    seen: Option<[u64; 3]>,
    day: Day,
    /// Stamps with the lengths of their lines, by the names of the tenants.
    tenants: BTreeMap<String, (Arc<Stamp>, usize)>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Line {
    Day(Day),
    Tenant(String, Box<Stamp>),
}

impl Stamp {
    pub(super) fn has_rows(&self, content: &Content) -> bool {
        self.content == Digest::of(&(self.seed, content.rows))
    }

    pub(super) fn has_files(&self, content: &Content) -> bool {
        self.files.is_some() && self.files == content.files
    }
}

impl Stamps {
    /// Reads the file, unless only this value has written to it since the last call.
    pub(super) fn refresh(&mut self, path: &Path) {
        let seen = file_identity(path);
        if self.path == path && self.seen == seen {
            return;
        }
        *self = Self {
            path: path.to_owned(),
            seen,
            ..Self::default()
        };
        let Ok(file) = File::open(path) else {
            return;
        };
        for bytes in BufReader::new(file).split(b'\n').map_while(Result::ok) {
            if let Ok(line) = serde_json::from_slice(&bytes) {
                self.apply(line, bytes.len());
            }
        }
    }

    pub(super) fn day(&self) -> &Day {
        &self.day
    }

    pub(super) fn of(&self, tenant: &str) -> Option<&Arc<Stamp>> {
        self.tenants.get(tenant).map(|(stamp, _)| stamp)
    }

    pub(super) fn change_day(&mut self, change: impl FnOnce(&mut Day)) {
        let mut day = self.day.clone();
        change(&mut day);
        self.append(Line::Day(day));
        // Unlike a stamp, this line has no copy from which another server could recover it.
        self.wrote(store::backing::commit(&self.path));
    }

    pub(super) fn set(&mut self, tenant: &str, stamp: Stamp) {
        self.append(Line::Tenant(tenant.to_owned(), Box::new(stamp)));
    }

    /// Forgets all other tenants.
    pub(super) fn retain(&mut self, tenants: &BTreeSet<&str>) {
        self.tenants
            .retain(|name, _| tenants.contains(name.as_str()));
    }

    /// Writes the file again if most of its lines are replaced.
    pub(super) fn tidy(&mut self) {
        let needed: usize = self.tenants.values().map(|(_, len)| len).sum();
        if self
            .seen
            .is_some_and(|[_, len, _]| len > 2 * needed as u64 + SLACK)
        {
            self.rewrite();
        }
    }

    /// Removes the replaced lines, and so the earlier seeds.
    pub(super) fn rewrite(&mut self) {
        let mut bytes = Line::Day(self.day.clone()).encode();
        for (name, (stamp, _)) in &self.tenants {
            bytes.extend(Line::Tenant(name.clone(), Box::new(Stamp::clone(stamp))).encode());
        }
        self.wrote(durable_file::replace(&self.path, &bytes));
    }

    fn append(&mut self, line: Line) {
        let bytes = line.encode();
        let file = access::file_options(0o600)
            .append(true)
            .create(true)
            .open(&self.path);
        self.wrote(file.and_then(|mut file| file.write_all(&bytes)));
        self.apply(line, bytes.len());
    }

    fn wrote(&mut self, result: io::Result<()>) {
        if let Err(error) = result {
            tracing::warn!(%error, "cannot keep the stamps, so the next run exports more tenants");
        }
        self.seen = file_identity(&self.path);
    }

    fn apply(&mut self, line: Line, len: usize) {
        match line {
            Line::Day(day) => self.day = day,
            Line::Tenant(name, stamp) => drop(self.tenants.insert(name, (stamp.into(), len))),
        }
    }
}

impl Line {
    /// The line break comes first, so that a torn line does not damage the next one.
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![b'\n'];
        serde_json::to_writer(&mut bytes, self).expect("plain structures serialize");
        bytes
    }
}

/// Returns the inode of a file, its length, and the time of its last change.
pub(super) fn file_identity(path: &Path) -> Option<[u64; 3]> {
    let found = Status::of(path).ok()?;
    Some([found.inode, found.size, found.changed.packed()])
}
