//! The list of erasures. `docs/format.md` describes its format.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    path::{Path, PathBuf},
};

use data_encoding::BASE64;
use jiff::Timestamp;
use protocol::manifest::SourceMeta;
use serde::{Deserialize, Serialize};
use snapshot::{
    clock,
    home::Home,
    keys::{Identities, RecipientSet},
};
use tables::database::Description;
use zeroize::Zeroizing;

use super::{erased_files::ErasedFiles, origin::Exports};
use crate::{TenantName, failure, finding::person::Person, folder};
use owners::PrivacyError;

const FILE: &str = "erasures.txt";
const HEADER: &str = "souverain erasures 1\n";
const CLOCK_SKEW_MAX_MS: i64 = 60_000;

/// Erasures, each encrypted to the recipients of the home that made it. Adding one needs no identity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErasureList {
    /// Time of each entry, in milliseconds since 1970.
    pub(super) entries: BTreeMap<Entry, i64>,
}

/// Erasure of one person from one database.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    /// Hash of the engine and the name of the database, which is all that a snapshot says about it.
    pub(super) source: u64,
    /// Hash of the address of the database.
    pub(super) address: u64,
    encrypted: Vec<u8>,
}

/// Content of an entry.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Erasure {
    /// Text of the map, which a new home does not have.
    pub(super) map: String,
    /// Tables that the database had.
    pub(super) tables: Vec<String>,
    pub(super) person: Person,
    pub(super) exports: Exports,
    /// The only tenant from which the person was erased. Releases that do not know this field refuse the entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) tenant: Option<TenantName>,
    #[serde(default, skip_serializing_if = "ErasedFiles::is_empty")]
    pub(super) files: ErasedFiles,
}

impl Entry {
    pub(super) fn new(
        database: &Description,
        erasure: &Erasure,
        recipients: &RecipientSet,
    ) -> Result<Self, PrivacyError> {
        let json = Zeroizing::new(serde_json::to_vec(erasure).expect("plain structures serialize"));
        Ok(Self {
            source: source_tag(&database.source),
            address: tag(&database.identity),
            encrypted: recipients.encrypt(&json)?,
        })
    }

    /// Returns a hash by which a request refers to the entry.
    pub(super) fn id(&self) -> String {
        format!("{:016x}", tag(&self.encrypted))
    }

    pub(super) fn is_for(&self, identities: &Identities) -> bool {
        identities.decrypt(&self.encrypted).is_ok()
    }

    pub(super) fn decrypt(&self, identities: &Identities) -> Result<Erasure, PrivacyError> {
        let json = identities.decrypt(&self.encrypted).map_err(|cause| {
            failure(
                format!("cannot decrypt an erasure that applies to this snapshot: {cause}"),
                "pass an identity of the home that made the erasure with `--identity FILE`",
            )
        })?;
        serde_json::from_slice(&json).map_err(|_| {
            failure(
                "an erasure is malformed",
                "use a later version of souverain",
            )
        })
    }
}

impl ErasureList {
    /// Maximum size in bytes of a list from elsewhere.
    pub const SIZE_MAX: u64 = 1 << 30;

    /// Returns the list of a home, or `None` if it has none.
    pub fn of_home(home: &Home) -> Result<Option<Self>, PrivacyError> {
        let path = folder::path(home, FILE);
        let damaged = || {
            failure(
                format!("{} is damaged", path.display()),
                "replace it with a copy from `souverain subject erasures`",
            )
        };
        folder::read(&path)?
            .map(|bytes| Self::parse_file(&bytes).ok_or_else(damaged))
            .transpose()
    }

    /// Returns the file of the list of a home, which need not exist.
    #[must_use]
    pub fn path(home: &Path) -> PathBuf {
        folder::path_in(home, FILE)
    }

    /// Parses a list that can have passed through an editor or a mail program.
    #[must_use]
    pub fn parse_file(bytes: &[u8]) -> Option<Self> {
        Self::parse(bytes).or_else(|| Self::parse(&protocol::text::as_written(bytes)))
    }

    /// Returns `None` for everything that [`ErasureList::encode`] would not write, such as a truncated list.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let mut list = Self::default();
        for line in std::str::from_utf8(bytes)
            .ok()?
            .lines()
            .filter_map(|line| line.strip_prefix("erasure "))
        {
            let mut fields = line.split(' ');
            let time = fields.next()?.parse().ok()?;
            let entry = Entry {
                source: u64::from_str_radix(fields.next()?, 16).ok()?,
                address: u64::from_str_radix(fields.next()?, 16).ok()?,
                encrypted: BASE64.decode(fields.next()?.as_bytes()).ok()?,
            };
            list.entries.insert(entry, time);
        }
        (list.encode().as_bytes() == bytes).then_some(list)
    }

    #[must_use]
    pub fn encode(&self) -> String {
        let mut entries: Vec<_> = self
            .entries
            .iter()
            .map(|(entry, time)| (time, entry))
            .collect();
        entries.sort();
        let mut text = HEADER.to_owned();
        for (
            time,
            Entry {
                source,
                address,
                encrypted,
            },
        ) in entries
        {
            let _ = writeln!(
                text,
                "erasure {time} {source:016x} {address:016x} {}",
                BASE64.encode(encrypted)
            );
        }
        format!("{text}end {}\n", blake3::hash(text.as_bytes()))
    }

    /// Returns the number of erasures, one for each person and database.
    #[must_use]
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns true if an erasure can be later than the start of an export that has this time.
    #[must_use]
    pub fn has_any_since(&self, created: Timestamp) -> bool {
        self.entries
            .values()
            .any(|time| *time >= created.as_millisecond())
    }

    pub fn merge(&mut self, other: Self) {
        for (entry, time) in other.entries {
            let known = self.entries.entry(entry).or_insert(time);
            *known = time.max(*known);
        }
    }

    /// Returns a twin of each erasure for other recipients. The entries themselves must stay, because requests name them.
    pub fn encrypted_again(
        &self,
        identities: &Identities,
        recipients: &RecipientSet,
    ) -> Result<Self, PrivacyError> {
        let mut twins = Self::default();
        let mut known = BTreeSet::new();
        for (entry, &time) in &self.entries {
            let Ok(json) = identities.decrypt(&entry.encrypted) else {
                continue;
            };
            if known.insert((time, entry.address, tag(&json))) {
                let twin = Entry {
                    encrypted: recipients.encrypt(&json)?,
                    ..*entry
                };
                twins.entries.insert(twin, time);
            }
        }
        Ok(twins)
    }

    /// Adds this list to that of a home, durably. Returns the result.
    pub fn add_to(self, home: &Home) -> Result<Self, PrivacyError> {
        let lock = folder::lock(home)?;
        let mut list = Self::of_home(home)?.unwrap_or_default();
        list.merge(self);
        lock.write(&folder::path(home, FILE), list.encode().as_bytes())?;
        Ok(list)
    }

    /// Returns the time in milliseconds of the last erasure from a source, given by its [identity](snapshot::source::Source::identity).
    #[must_use]
    pub fn last_erasure(&self, identity: &[u8]) -> Option<i64> {
        let address = tag(identity);
        self.entries
            .iter()
            .filter(|(entry, _)| entry.address == address)
            .map(|(_, time)| *time)
            .max()
    }

    pub(crate) fn ids(&self) -> BTreeSet<String> {
        self.entries.keys().map(Entry::id).collect()
    }

    /// Adds entries to the list of a home, or gives them a later time, which it returns. `newest_ms` is the end of the second in
    /// which the newest snapshot began: the entries must apply to it, even if the clock has gone back.
    pub(super) fn record(
        home: &Home,
        entries: &[Entry],
        newest_ms: i64,
    ) -> Result<i64, PrivacyError> {
        let now = clock::now().as_millisecond();
        let time = if newest_ms / 1000 > now / 1000 {
            newest_ms
        } else {
            now
        };
        // Exports reuse segments as long as the time of the last erasure stays the same.
        let known = Self::of_home(home)?.unwrap_or_default().entries;
        let earlier = known
            .iter()
            .filter(|(old, _)| entries.iter().any(|new| new.address == old.address));
        let time = earlier.fold(time, |time, (_, old)| time.max(old.saturating_add(1)));
        let entries = entries.iter().map(|entry| (entry.clone(), time)).collect();
        Self { entries }.add_to(home).map(|_| time)
    }
}

/// Returns a warning if an erasure has a time in the future.
pub(super) fn future_warning(time_ms: i64) -> Option<String> {
    let time = Timestamp::from_millisecond(time_ms).unwrap_or(Timestamp::MAX);
    (time_ms > clock::now().as_millisecond() + CLOCK_SKEW_MAX_MS).then(|| {
        format!(
            "an erasure is dated in the future, {time:.0}: it applies to all snapshots until then, even if the person registers \
             again; check the clocks"
        )
    })
}

pub(super) fn source_tag(source: &SourceMeta) -> u64 {
    tag(format!("{}\0{}", source.engine, source.name).as_bytes())
}

/// Returns the name that [`super::Addressee::database`] has for a database.
pub(super) fn database_name(database: &Description) -> String {
    format!("{}\0{}", database.source.engine, database.source.name)
}

pub(super) fn tag(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(blake3::hash(bytes).as_bytes().as_chunks().0[0])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_every_truncated_or_changed_list() {
        let entry = |source| {
            (
                Entry {
                    source,
                    address: 7,
                    encrypted: vec![1, 2, 3],
                },
                1000,
            )
        };
        let list = ErasureList {
            entries: [entry(1), entry(2)].into(),
        };
        let bytes = list.encode().into_bytes();
        let mailed = format!("\u{feff}{}", list.encode().replace('\n', "\r\n"));
        assert_eq!(
            ErasureList::parse_file(mailed.as_bytes()).as_ref(),
            Some(&list)
        );
        assert_eq!(ErasureList::parse(&bytes), Some(list));
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(ErasureList::parse_file(&changed), None);
            assert_eq!(ErasureList::parse(&bytes[..at]), None);
        }
    }
}
