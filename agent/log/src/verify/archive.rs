//! Verifies archives: folders with old entries of a log.

use std::collections::HashSet;

use cid::Cid;
use protocol::{
    log::{
        chain::{Chain, read_ahead},
        checkpoint::UnverifiedCheckpoint,
        entry::UnverifiedEntry,
        tile::{TileKind, TilePath, parse_bundle},
        tree::leaf_hash,
    },
    unixfs::Entry,
};
use store::log::LogReader;

use super::{
    folder::{CHECKPOINT, LogFolder},
    log::VerifyError,
    source::SourceError,
};

/// Folder of an archive that holds sealed details.
const DETAILS: &str = "details";

/// Contents of an archive that was checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedArchive {
    /// Origin of the log, as the checkpoint in the archive says.
    pub origin: String,
    /// Number of the first entry.
    pub first: u64,
    /// Number of the last entry.
    pub last: u64,
    /// True if the entries were compared with a log that is known to be the right one.
    pub vouched: bool,
}

impl LogFolder<'_> {
    /// Checks an archive: each entry, its link to the one before, and the sealed details. If `log_of` returns the log
    /// of the archive's origin, the entries are compared with its tree. Otherwise only an archive that begins with the
    /// first entry has the keys that its signatures are checked with.
    ///
    /// # Errors
    /// The archive is invalid or cannot be read. Returns the first problem.
    pub fn verify_archive<E: From<VerifyError>>(
        &self,
        log_of: impl FnOnce(&str) -> Result<Option<LogReader>, E>,
    ) -> Result<VerifiedArchive, E> {
        let note = self.file(CHECKPOINT).map_err(VerifyError::from)?;
        let note = note.ok_or(VerifyError::NoCheckpoint)?;
        let checkpoint = UnverifiedCheckpoint::parse(&note).map_err(VerifyError::Checkpoint)?;
        let checkpoint = checkpoint.checkpoint_unverified();
        let origin = checkpoint.origin().as_str().to_owned();
        // A copy of the log that is still being fetched may lack the entries.
        let log = log_of(&origin)?.filter(|log| log.head().size >= checkpoint.size());
        let (first, end) = self.entries(checkpoint.size(), log.as_ref())?;
        Ok(VerifiedArchive {
            origin,
            first,
            last: end - 1,
            vouched: log.is_some(),
        })
    }

    /// Checks the entries of an archive, and returns the numbers of the first one and of the one behind the last.
    fn entries(&self, size: u64, log: Option<&LogReader>) -> Result<(u64, u64), VerifyError> {
        let mut bundles = self.bundles()?;
        bundles.sort_unstable_by_key(TilePath::index);
        let first = bundles.first().ok_or(VerifyError::Empty)?.index() * 256;
        let mut verification = ArchiveVerification {
            next: first,
            last: None,
            chain: None,
            sealed: HashSet::new(),
        };
        for path in bundles {
            let missing = VerifyError::Missing { path };
            if !path.is_full() || !path.is_in(size) || path.index() * 256 != verification.next {
                return Err(missing);
            }
            let bytes = self.file(&path.to_string())?.ok_or(missing)?;
            verification.bundle(path, &bytes, log)?;
        }
        for entry in self.undamaged_entries(DETAILS)? {
            if !verification.sealed.contains(&entry.name) || self.read(&entry.cid)?.is_none() {
                let path = format!("{DETAILS}/{}", entry.name);
                return Err(VerifyError::Archive { path });
            }
        }
        Ok((first, verification.next))
    }

    fn undamaged_entries(&self, directory: &str) -> Result<Vec<Entry>, VerifyError> {
        self.entries_of(directory)?
            .ok_or_else(|| VerifyError::Archive {
                path: directory.to_owned(),
            })
    }

    /// Returns the paths of all bundles.
    fn bundles(&self) -> Result<Vec<TilePath>, VerifyError> {
        let mut found = Vec::new();
        let mut folders = vec!["tile/entries".to_owned()];
        while let Some(folder) = folders.pop() {
            for Entry { name, .. } in self.undamaged_entries(&folder)? {
                let path = format!("{folder}/{name}");
                match path.parse::<TilePath>() {
                    Ok(bundle) if bundle.kind() == TileKind::Entries => found.push(bundle),
                    // Bundles from number 1000 on are in nested folders named `x000`.
                    _ if name.starts_with('x') && folder.matches('/').count() < 6 => {
                        folders.push(path);
                    }
                    _ => return Err(VerifyError::Archive { path }),
                }
            }
        }
        Ok(found)
    }
}

/// Entries of an archive as far as they were checked.
struct ArchiveVerification {
    next: u64,
    /// The last entry, which the next one links to.
    last: Option<Cid>,
    /// The keys, if the archive begins with the first entry of the log.
    chain: Option<Chain>,
    /// CIDs of the sealed details that the entries name.
    sealed: HashSet<String>,
}

impl ArchiveVerification {
    fn bundle(
        &mut self,
        path: TilePath,
        bytes: &[u8],
        log: Option<&LogReader>,
    ) -> Result<(), VerifyError> {
        let entries =
            parse_bundle(path, bytes).map_err(|reason| VerifyError::Tile { path, reason })?;
        let key = self
            .chain
            .as_ref()
            .map(|chain| *chain.keys().key().public());
        for (bytes, entry) in entries.iter().zip(read_ahead(entries.iter().copied(), key)) {
            let index = self.next;
            let entry = entry.map_err(|reason| VerifyError::Entry { index, reason })?;
            if let Some(log) = log {
                let hash = log.node(0, index).map_err(SourceError::from)?;
                if hash != leaf_hash(bytes) {
                    return Err(VerifyError::OtherEntry { index });
                }
            }
            self.entry(entry)?;
        }
        Ok(())
    }

    fn entry(&mut self, entry: UnverifiedEntry) -> Result<(), VerifyError> {
        let (index, cid) = (self.next, entry.cid());
        let fields = entry.fields_unverified();
        let is_next = fields.seq == index && (self.last.is_none() || fields.prev == self.last);
        if !is_next {
            return Err(VerifyError::OtherEntry { index });
        }
        self.sealed.extend(fields.sealed.map(|cid| cid.to_string()));
        match &mut self.chain {
            Some(chain) => drop(chain.push(entry)?),
            None if index == 0 => self.chain = Some(Chain::begin(entry)?.0),
            None => {}
        }
        self.last = Some(cid);
        self.next += 1;
        Ok(())
    }
}
