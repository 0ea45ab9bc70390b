//! Keeps a few details in clear text as well, so that an audit can read them in a home without an identity.
//!
//! `HOME/clear-details.jsonl` has one line for each, with its salt. A reader finds a line by the hash in a signed entry, so a
//! changed line counts as a missing one.

use std::{
    collections::HashMap,
    fs::File,
    io::{self, BufRead, BufReader, Seek, SeekFrom, Write},
    path::Path,
};

use data_encoding::HEXLOWER;
use protocol::log::{
    detail::{Detail, Details},
    entry::EntryFields,
};
use serde::{Deserialize, Serialize};
use snapshot::{catalog::SourceId, export::Coverage};
use store::Disk;
use system::access;

/// Name of the detail with the holders that an operation reached, one per line.
pub const HOLDER: &str = "holder";
/// Name of the detail with the [`ExportFacts`] of an export, as JSON.
pub const COVERAGE: &str = "coverage";
/// Name of the detail with the [`abbreviated`] recipients of a snapshot that the home does not list, or of a copy of an identity.
pub const READERS: &str = "readers";
const NAMES: [&str; 3] = [HOLDER, COVERAGE, READERS];

/// Number of characters that tell recipients apart. A post-quantum recipient has nearly 2,000.
const RECIPIENT_LEN_MAX: usize = 100;

pub const FILE: &str = "clear-details.jsonl";

#[derive(Serialize, Deserialize)]
struct Line {
    name: String,
    value: String,
    salt: String,
}

/// Facts about an export that outlive its snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ExportFacts {
    #[serde(flatten)]
    pub coverage: Coverage,
    pub sources: Vec<SourceId>,
    pub tags: Vec<String>,
}

/// Values of details by their salted hashes.
#[derive(Debug, Default)]
pub struct ClearDetails {
    /// Sorted hashes with positions in `values`. Frequent copies name the same holder a million times.
    hashes: Vec<([u8; 32], usize)>,
    values: Vec<String>,
}

impl ClearDetails {
    pub fn read(home: &Path) -> io::Result<Self> {
        Self::read_from(home, 0)
    }

    /// Reads the lines after an offset in the file.
    pub fn read_from(home: &Path, offset: u64) -> io::Result<Self> {
        let mut file = match File::open(home.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            opened => opened?,
        };
        file.seek(SeekFrom::Start(offset))?;
        Self::parse(BufReader::new(file))
    }

    /// Skips damaged lines.
    pub fn parse(input: impl BufRead) -> io::Result<Self> {
        let mut details = Self::default();
        let mut positions = HashMap::new();
        for line in input.split(b'\n') {
            if let Some((hash, value)) = parse_line(&line?) {
                let position = positions.entry(value).or_insert_with_key(|value| {
                    details.values.push(value.clone());
                    details.values.len() - 1
                });
                details.hashes.push((hash, *position));
            }
        }
        details.hashes.sort_unstable();
        Ok(details)
    }

    /// Returns the value of a detail, or `None` if the entry has no such detail or its line is lost.
    #[must_use]
    pub fn value(&self, entry: &EntryFields, name: &str) -> Option<&str> {
        let wanted = entry.commit.get(name)?;
        let found = self
            .hashes
            .binary_search_by(|(hash, _)| hash.cmp(wanted))
            .ok()?;
        Some(&self.values[self.hashes[found].1])
    }

    /// Returns true if the line of any detail of an entry is missing.
    #[must_use]
    pub fn lacks_any(&self, entry: &EntryFields) -> bool {
        NAMES
            .iter()
            .any(|name| entry.commit.contains_key(*name) && self.value(entry, name).is_none())
    }
}

/// Returns the start of a recipient, for one line of [`READERS`].
#[must_use]
pub fn abbreviated(recipient: &str) -> &str {
    recipient.get(..RECIPIENT_LEN_MAX).unwrap_or(recipient)
}

/// Appends the details that an audit needs. Durable no later than their entry.
pub(crate) fn append(home: &Path, details: &Details) -> io::Result<()> {
    let mut text = Vec::new();
    for name in NAMES {
        let Some(detail) = details.by_name().get(name) else {
            continue;
        };
        let line = Line {
            name: name.to_owned(),
            value: String::from_utf8_lossy(&detail.value).into_owned(),
            salt: HEXLOWER.encode(&detail.salt),
        };
        // Begin with the newline: a crash may have left half a line.
        text.push(b'\n');
        serde_json::to_writer(&mut text, &line)?;
    }
    if text.is_empty() {
        return Ok(());
    }
    let (path, mut options) = (home.join(FILE), access::file_options(0o600));
    let is_new = !path.exists();
    let mut file = options.append(true).create(true).open(&path)?;
    file.write_all(&text)?;
    Disk::default().sync_data_before(&file, &path)?;
    match is_new {
        true => Disk::default().sync_dir_before(home),
        false => Ok(()),
    }
}

fn parse_line(line: &[u8]) -> Option<([u8; 32], String)> {
    let Line { name, value, salt } = serde_json::from_slice(line).ok()?;
    let detail = Detail {
        value: value.clone().into_bytes(),
        salt: HEXLOWER.decode(salt.as_bytes()).ok()?.try_into().ok()?,
    };
    Some((detail.commitment(&name), value))
}
