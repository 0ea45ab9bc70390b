//! The list of the files that a live copy has made in a folder. It is in that folder, so it is untrusted until its MAC is checked.
//!
//! Each record ends with a zero byte. The first is the [`Header`] as JSON, and the others are
//! `file|unsure INPUT HASH SIZE PATH`, with hexadecimal numbers.

use std::{
    collections::BTreeMap,
    fmt,
    io::{self, BufRead, Read, Write},
};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;
use zeroize::Zeroizing;

pub const FILES_MAX: usize = 10_000_000;
/// Maximum length of a name in bytes, as in most file systems.
pub const NAME_LEN_MAX: usize = 255;
const PATH_LEN_MAX: usize = 4096;
const RECORD_LEN_MAX: u64 = 8192;

/// Files by their paths below the folder.
pub type Files = BTreeMap<Box<[u8]>, Entry>;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    pub header: Header,
    pub files: Files,
    /// Files that an unfinished update was about to put in place or to delete. Only the content shows whether such a file is ours.
    pub unsure: Files,
}

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Header {
    /// Origin of the operator's log.
    pub subscription: String,
    pub delivery: String,
    /// `None` while the files are not those of one delivery.
    pub as_of: Option<Timestamp>,
    pub erasures: String,
    /// MAC of all the rest of the inventory, in hexadecimal.
    #[serde(default)]
    mac: String,
}

/// Secret by which a home recognises its own inventories of one plan.
pub struct InventoryKey(Zeroizing<[u8; 32]>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Digest of the data from which the file was made.
    pub input: u128,
    /// Digest of the file.
    pub hash: u128,
    pub size: u64,
}

/// Returns true for a path that stays below the folder, and that file systems can store. Hidden names at the top are reserved.
#[must_use]
pub fn is_path(path: &[u8]) -> bool {
    let is_name = |name: &[u8]| !matches!(name, b"" | b"." | b"..") && name.len() <= NAME_LEN_MAX;
    path.len() <= PATH_LEN_MAX
        && !path.starts_with(b".")
        && !path.contains(&0)
        && path.split(|byte| *byte == b'/').all(is_name)
}

impl InventoryKey {
    #[must_use]
    pub fn new(home: &Home, plan: &str) -> Self {
        let domain = format!("souverain live copy inventory 1 {plan}");
        let secret = home.node_key().derive_secret(domain.as_bytes());
        Self(Zeroizing::new(secret.expect("node keys are Ed25519")))
    }

    /// Sets the MAC of an inventory.
    pub fn authenticate(&self, inventory: &mut Inventory) {
        inventory.header.mac.clear();
        inventory.header.mac = self.mac(inventory).to_string();
    }

    /// Returns the inventory if it is unchanged since this key has authenticated it.
    #[must_use]
    pub fn verify(&self, mut inventory: Inventory) -> Option<Inventory> {
        let claimed = blake3::Hash::from_hex(&inventory.header.mac).ok()?;
        inventory.header.mac.clear();
        (claimed == self.mac(&inventory)).then_some(inventory)
    }

    fn mac(&self, inventory: &Inventory) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(&self.0);
        inventory.write(&mut hasher).expect("hashing cannot fail");
        hasher.finalize()
    }
}

impl fmt::Debug for InventoryKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InventoryKey").finish_non_exhaustive()
    }
}

impl Header {
    pub fn read(input: &mut impl BufRead) -> io::Result<Self> {
        let record = next_record(input)?.ok_or_else(malformed)?;
        serde_json::from_slice(&record).map_err(|_| malformed())
    }
}

impl Inventory {
    pub fn read(input: &mut impl BufRead) -> io::Result<Self> {
        let mut inventory = Self {
            header: Header::read(input)?,
            ..Self::default()
        };
        while let Some(record) = next_record(input)? {
            inventory.add(&record).ok_or_else(malformed)?;
        }
        Ok(inventory)
    }

    pub fn write(&self, out: &mut impl Write) -> io::Result<()> {
        serde_json::to_writer(&mut *out, &self.header)?;
        for (kind, files) in [("file", &self.files), ("unsure", &self.unsure)] {
            for (path, Entry { input, hash, size }) in files {
                write!(out, "\0{kind} {input:x} {hash:x} {size:x} ")?;
                out.write_all(path)?;
            }
        }
        out.write_all(b"\0")
    }

    fn add(&mut self, record: &[u8]) -> Option<()> {
        let mut fields = record.splitn(5, |byte| *byte == b' ');
        let files = match fields.next()? {
            b"file" => &mut self.files,
            b"unsure" => &mut self.unsure,
            _ => return None,
        };
        let mut number = || u128::from_str_radix(str::from_utf8(fields.next()?).ok()?, 16).ok();
        let entry = Entry {
            input: number()?,
            hash: number()?,
            size: number()?.try_into().ok()?,
        };
        files.insert(fields.next().filter(|path| is_path(path))?.into(), entry);
        // An update can replace all files by others.
        (files.len() <= 2 * FILES_MAX).then_some(())
    }
}

fn next_record(input: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut record = Vec::new();
    input
        .by_ref()
        .take(RECORD_LEN_MAX)
        .read_until(0, &mut record)?;
    match record.pop() {
        None => Ok(None),
        Some(0) => Ok(Some(record)),
        Some(_) => Err(malformed()),
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the list of files is malformed")
}
