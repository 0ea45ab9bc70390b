//! Sends the files of a mirror, and finds those that have changed since. The server cannot decrypt them, so it keeps checksums.

use std::{
    collections::BTreeMap,
    io::Write,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use holders::{
    attachments::Writer,
    copies::{Address, Depth, Settings},
};
use protocol::block::sha256;
use serde::{Deserialize, Serialize};
use store::private_file;

use crate::{DeliveryError, TenantLog, files, format::mirror::FILE_SIZE_MAX};

/// Number of tiles from which on an update reads back only a sample of them.
const SAMPLED_TILES_MIN: usize = 16;
/// Number of files in a sample. The next update takes the following ones.
const SAMPLE_LEN: usize = 4;

/// Importance of a file for a new node that wants the newest deliveries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// Their lists of tables, and the erasures.
    Newest,
    /// Full tiles of entries.
    Tile,
    None,
}

/// Names of the files of a mirror that were not in order.
#[derive(Debug, Default)]
pub struct Faults {
    /// Files that the holder had lost or changed, and has got again.
    pub replaced: Vec<String>,
    /// Files that a new node needs, and that the hosted home lacks too.
    pub lost: Vec<String>,
}

/// Returns true unless a holder is known to have got the newest erasures.
#[must_use]
pub fn lacks_erasures(home: &Path, holder: &Settings, history: &TenantLog) -> bool {
    history.erasures.is_some()
        && Sent::read(&path(home, holder)).erasures != newest_erasures(history)
}

pub(super) struct Upload {
    writer: Writer,
    depth: Depth,
    is_sampled: bool,
    /// Number of files so far.
    provided: usize,
    path: PathBuf,
    before: Sent,
    after: Sent,
    faults: Faults,
}

/// Record of the last upload to a holder. Its loss only makes the server send files again.
#[derive(Default, Serialize, Deserialize)]
struct Sent {
    /// Checksum of the place and the salt for which the rest holds.
    scope: String,
    erasures: Option<String>,
    checksums: BTreeMap<String, String>,
    /// Position of the first file of the next sample.
    #[serde(default)]
    sample: usize,
    /// True after a failure. Kubo refuses a directory with lost blocks, so the next update must find them all.
    #[serde(default)]
    is_unfinished: bool,
}

impl Upload {
    /// With [`Depth::Sample`], only the needed files are read back, and of many `tiles` only a few.
    pub(super) fn new(
        writer: Writer,
        home: &Path,
        holder: &Settings,
        salt: &[u8],
        depth: Depth,
        tiles: usize,
    ) -> Self {
        let endpoint = holder.options.endpoint.as_deref().unwrap_or_default();
        let folder = holder.options.folder.as_deref().unwrap_or_default();
        let place = format!("{}\n{endpoint}\n{folder}\n", holder.address);
        let scope = checksum(&[place.as_bytes(), salt].concat());
        let path = path(home, holder);
        let mut before = Sent::read(&path);
        if before.scope != scope {
            before = Sent::default();
        }
        Self {
            writer,
            depth,
            is_sampled: !matches!(depth, Depth::All)
                && tiles >= SAMPLED_TILES_MIN
                && !(before.is_unfinished && matches!(holder.address, Address::Kubo(_))),
            provided: 0,
            path,
            before,
            after: Sent {
                scope,
                ..Sent::default()
            },
            faults: Faults::default(),
        }
    }

    /// Makes sure that the holder has a file that never changes. `content` returns `None` if the home lacks it.
    pub(super) fn provide(
        &mut self,
        name: &str,
        need: Need,
        content: impl FnOnce() -> Result<Option<Vec<u8>>, DeliveryError>,
    ) -> Result<(), DeliveryError> {
        let known = self.before.checksums.get(name);
        let was_sent = known.is_some();
        self.after
            .checksums
            .extend(known.map(|sum| (name.to_owned(), sum.clone())));
        let is_essential = need != Need::None;
        let is_in_sample = self.provided.wrapping_sub(self.before.sample) < SAMPLE_LEN;
        self.provided += 1;
        let is_intact = if self.is_sampled && was_sent && need != Need::Newest && !is_in_sample {
            !self.writer.is_unlisted(name)
        } else if is_essential || matches!(self.depth, Depth::All) {
            known.is_some_and(|sum| self.holder_has(name, sum))
        } else {
            self.writer.has(name)
        };
        if is_intact {
            return Ok(());
        }
        if let Some(bytes) = content()? {
            self.put(name, bytes)?;
            self.faults
                .replaced
                .extend(was_sent.then(|| name.to_owned()));
        } else if is_essential && (was_sent || !self.writer.has(name)) {
            self.faults.lost.push(name.to_owned());
        }
        Ok(())
    }

    /// Writes the files that change with each upload, in their order, and deletes obsolete ones.
    pub(super) fn finish(
        mut self,
        changing: [(&str, Vec<u8>); 2],
        history: &TenantLog,
        is_obsolete: impl Fn(&str) -> bool,
    ) -> Result<Faults, DeliveryError> {
        for (name, _) in &changing {
            if let Some(sum) = self.before.checksums.remove(*name)
                && matches!(self.depth, Depth::All)
                && !self.holder_has(name, &sum)
            {
                self.faults.replaced.push((*name).to_owned());
            }
        }
        // After a kill, the holder can have either version of these files, and neither is damaged.
        self.before.is_unfinished = true;
        self.before.save(&self.path);
        files::commit(&self.path)?;
        for (name, bytes) in changing {
            self.put(name, bytes)?;
        }
        self.writer.finish(is_obsolete)?;
        let next = self.before.sample.saturating_add(SAMPLE_LEN);
        self.after.sample = if next < self.provided { next } else { 0 };
        self.after.erasures = newest_erasures(history);
        self.after.save(&self.path);
        Ok(self.faults)
    }

    /// Iterates over the files of the last upload that this one has not provided so far.
    pub(super) fn former(&self) -> impl Iterator<Item = &String> {
        self.before
            .checksums
            .keys()
            .filter(|name| !self.after.checksums.contains_key(*name))
    }

    pub(super) fn writer(&self) -> &Writer {
        &self.writer
    }

    fn holder_has(&self, name: &str, sum: &str) -> bool {
        self.writer
            .read(name, FILE_SIZE_MAX)
            .is_some_and(|bytes| checksum(&bytes) == sum)
    }

    fn put(&mut self, name: &str, bytes: Vec<u8>) -> Result<(), DeliveryError> {
        self.after
            .checksums
            .insert(name.to_owned(), checksum(&bytes));
        Ok(self.writer.put(name, bytes)?)
    }
}

impl Sent {
    fn read(path: &Path) -> Self {
        serde_json::from_slice(&files::read(path).ok().flatten().unwrap_or_default())
            .unwrap_or_default()
    }

    /// Does not wait for the disk: a torn file counts as a lost one.
    fn save(&self, path: &Path) {
        let write = || {
            files::make_parents(path)?;
            private_file()
                .create(true)
                .truncate(true)
                .open(path)?
                .write_all(&serde_json::to_vec(self)?)
        };
        if let Err(error) = write() {
            tracing::info!(%error, "cannot store the checksums of a mirror");
        }
    }
}

fn path(home: &Path, holder: &Settings) -> PathBuf {
    home.join("mirrors").join(holder.name.as_str())
}

fn newest_erasures(history: &TenantLog) -> Option<String> {
    history.erasures.map(|(_, digest)| digest.to_string())
}

fn checksum(bytes: &[u8]) -> String {
    HEXLOWER.encode(&sha256(bytes)[..16])
}
