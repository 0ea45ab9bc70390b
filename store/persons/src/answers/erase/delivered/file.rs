//! The file of notes: [`HEADER`], and then records.
//!
//! ```text
//! number of facts (1) | id (16) | encrypted note
//! ```
//!
//! The id is the tag of AES-SIV. Equal notes have equal ids, so a delivery recognises known notes without decrypting any.

use std::{
    fs::File,
    io::{self, Read},
    iter,
    path::PathBuf,
};

use aes_siv::{KeyInit, siv::Aes256Siv};
use snapshot::{disk::durable_file, home::Home};
use store::{Disk, backing::Lease, private_file};
use system::{
    Status,
    files::FileExt,
    locks::{self, Access},
};
use zeroize::Zeroizing;

use super::{DeliveredPersons, FACT_LEN, ID_LEN, NoteId, TAG_LEN, Tag, format1};

pub(super) const HEADER: &[u8] = b"souverain notes 2\n";

/// Key of the notes in one home.
pub(super) struct Cipher(Aes256Siv);

/// File of a home, with its content. The end of the lease commits the changes.
pub(super) struct LockedFile {
    file: File,
    _lease: Lease,
    path: PathBuf,
    bytes: Vec<u8>,
}

impl Cipher {
    pub(super) fn of(home: &Home) -> Self {
        let mut key = Zeroizing::new([0; 64]);
        key[..32].copy_from_slice(&*secret(home, "souverain 2 ids of delivered persons"));
        key[32..].copy_from_slice(&*secret(home, "souverain 2 notes of delivered persons"));
        Self(Aes256Siv::new((&*key).into()))
    }

    /// Returns the record of a note.
    pub(super) fn seal(&mut self, plain: &[u8]) -> Vec<u8> {
        let count = [(plain.len() / FACT_LEN) as u8];
        let sealed = self.0.encrypt([count], plain).expect("there is one header");
        [&count[..], &sealed].concat()
    }

    /// Returns `None` for a damaged record.
    pub(super) fn open(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        self.0.decrypt([&record[..1]], &record[1..]).ok()
    }

    /// Returns the note and the delivery of a departure, or `None` for another record.
    pub(super) fn departure(&mut self, record: &[u8]) -> Option<(NoteId, Tag)> {
        let plain = (record[0] == 1).then(|| self.open(record))??;
        let (delivery, note) = plain[TAG_LEN..].split_first_chunk()?;
        Some((*note.first_chunk()?, *delivery))
    }
}

impl LockedFile {
    /// Creates the file if necessary, and converts one of format 1.
    pub(super) fn open(home: &Home) -> io::Result<Self> {
        let path = DeliveredPersons::path(home.path());
        let lease = Lease::wait(&path.with_extension("lock"))?;
        loop {
            let mut file = private_file()
                .read(true)
                .create(true)
                .truncate(false)
                .open(&path)?;
            locks::lock(&file, Access::Exclusive)?;
            // An erasure can have replaced the file meanwhile.
            if Status::of_file(&file)?.inode != Status::of(&path)?.inode {
                continue;
            }
            let mut bytes = Vec::new();
            file.read_to_end(&mut bytes)?;
            if bytes.is_empty() || bytes.starts_with(HEADER) {
                return Ok(Self {
                    file,
                    _lease: lease,
                    path,
                    bytes,
                });
            }
            durable_file::replace(&path, &[HEADER, &format1::convert(home, &bytes)].concat())?;
        }
    }

    pub(super) fn records(&self) -> &[u8] {
        self.bytes.strip_prefix(HEADER).unwrap_or_default()
    }

    /// Adds records in place of a torn one. Durable on return.
    pub(super) fn append(&self, new: &[u8]) -> io::Result<()> {
        let directory = self.path.parent().expect("the file is in a home");
        if !new.is_empty() {
            let end = HEADER.len() + DeliveredPersons::whole_len(self.records());
            if end < self.bytes.len() {
                self.file.set_len(end as u64)?;
            }
            match self.bytes.is_empty() {
                true => self.file.write_all_at(&[HEADER, new].concat(), 0)?,
                false => self.file.write_all_at(new, end as u64)?,
            }
            let home = directory
                .parent()
                .expect("the file is in a folder of a home");
            Disk::default().sync_data_before(&self.file, home)?;
        }
        if self.bytes.is_empty() {
            Disk::default().sync_dir_before(directory)?;
        }
        Ok(())
    }

    pub(super) fn replace(&self, records: &[u8]) -> io::Result<()> {
        durable_file::replace(&self.path, &[HEADER, records].concat())
    }
}

pub(super) fn secret(home: &Home, purpose: &str) -> Zeroizing<[u8; 32]> {
    let key = home.node_key().derive_secret(purpose.as_bytes());
    Zeroizing::new(key.expect("the key of a node is an Ed25519 key"))
}

pub(super) fn records(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    split(bytes, ID_LEN)
}

/// Splits bytes into records. A crash can leave a part of one at the end, or zeros.
pub(super) fn split(mut bytes: &[u8], id_len: usize) -> impl Iterator<Item = &[u8]> {
    iter::from_fn(move || {
        let facts = usize::from(*bytes.first()?);
        let (record, rest) = bytes.split_at_checked(1 + id_len + TAG_LEN + facts * FACT_LEN)?;
        if facts == 0 && bytes.iter().all(|byte| *byte == 0) {
            return None;
        }
        bytes = rest;
        Some(record)
    })
}

pub(super) fn id_of(record: &[u8]) -> NoteId {
    record[1..].as_chunks().0[0]
}
