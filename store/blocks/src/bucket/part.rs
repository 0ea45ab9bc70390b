//! Consecutive entries of the index: an object if they are derived, and otherwise a file of the home.
//!
//! It has pages of entries, and then a directory with the first key and the range of each page. Each of them is encrypted
//! with AES-256-GCM, under a random key for this object and with its offset as the nonce. `index/` has copies of the objects.

use std::{
    collections::BTreeSet,
    fmt, fs, io, mem,
    ops::Range,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use super::{
    entries::{self, Sorted, is_derived, malformed, or_error, take_array, take_u32},
    objects::{Objects, damaged, ids_in, random, write_whole},
    packs::read_file,
};
use crate::{backing::ObjectId, damage_note, limits::VALUE_SIZE_MAX, load::index_dir};

/// Size in bytes from which a page is full. A lookup decrypts one page.
const PAGE_SIZE: usize = 8 << 10;
/// Size in bytes from which a part is full. The first lookup downloads the whole part.
const PART_SIZE: usize = 4 << 20;
const PART_SIZE_MAX: usize = 2 * PART_SIZE + VALUE_SIZE_MAX;

type Key = [u8; 32];
/// First key of a page, and its range in the object.
type PagePlace = (Vec<u8>, Range<u32>);

pub(super) struct Part {
    pub(super) id: ObjectId,
    /// Key of the first entry.
    pub(super) first: Vec<u8>,
    key: Key,
    directory: Range<u32>,
    pages: OnceLock<Vec<PagePlace>>,
}

impl fmt::Debug for Part {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.id.fmt(formatter)
    }
}

impl Part {
    /// Stores the next entries. Returns `None` if there are none.
    pub(super) fn write(objects: &Objects, source: &mut Sorted<'_>) -> io::Result<Option<Self>> {
        let key: Key = random()?;
        let mut object = Vec::new();
        let mut directory = Vec::new();
        let mut page = Vec::new();
        while object.len() < PART_SIZE {
            while page.len() < PAGE_SIZE
                && let Some((key, value)) = source.next().transpose()?
            {
                entries::push(&mut page, &key, value.as_deref());
            }
            if page.is_empty() {
                break;
            }
            let first = first_key(&page)?;
            let range = seal(&key, mem::take(&mut page), &mut object);
            entries::push(&mut directory, &first, Some(&encode_range(&range)));
        }
        if object.is_empty() {
            return Ok(None);
        }
        let first = first_key(&directory)?;
        let is_object = is_derived(&first);
        let part = Self {
            first,
            key,
            directory: seal(&key, directory, &mut object),
            pages: OnceLock::new(),
            id: if is_object {
                objects.put(object.clone())?
            } else {
                objects.put_file(&object)?
            },
        };
        if is_object {
            part.keep_copy(objects, &object);
        }
        Ok(Some(part))
    }

    /// Appends the description of the part, with its secret key.
    pub(super) fn encode(&self, bytes: &mut Vec<u8>) {
        let fields = [&self.id.0[..], &self.key, &encode_range(&self.directory)].concat();
        entries::push(bytes, &self.first, Some(&fields));
    }

    pub(super) fn decode(bytes: &mut &[u8]) -> io::Result<Self> {
        let (first, fields) = entries::take(bytes)?;
        let mut fields = fields.unwrap_or_default();
        Ok(Self {
            first: first.to_vec(),
            id: ObjectId(take_array(&mut fields)?),
            key: take_array(&mut fields)?,
            directory: decode_range(fields)?,
            pages: OnceLock::new(),
        })
    }

    /// Returns the size of the object in bytes.
    pub(super) fn size(&self) -> u64 {
        self.directory.end.into()
    }

    /// Returns the value of a key; `Some(None)` if this part removes it.
    pub(super) fn find(
        &self,
        objects: &Objects,
        key: &[u8],
    ) -> io::Result<Option<Option<Vec<u8>>>> {
        let (_, range) = self
            .pages_from(objects, key)?
            .first()
            .ok_or_else(malformed)?;
        let page = self.read(objects, range)?;
        let mut rest = page.as_slice();
        while !rest.is_empty() {
            let (found, value) = entries::take(&mut rest)?;
            if found >= key {
                return Ok((found == key).then(|| value.map(<[u8]>::to_vec)));
            }
        }
        Ok(None)
    }

    /// Returns the entries from a key on.
    pub(super) fn scan<'a>(&'a self, objects: &'a Objects, from: &'a [u8]) -> Sorted<'a> {
        let read = move |(_, range): &PagePlace| {
            let page = self
                .read(objects, range)
                .and_then(|page| entries::decode(&page));
            or_error(page.map(|page| {
                page.into_iter()
                    .skip_while(move |(key, _)| key.as_slice() < from)
                    .map(Ok)
            }))
        };
        or_error(
            self.pages_from(objects, from)
                .map(|pages| pages.iter().flat_map(read)),
        )
    }

    /// Returns the page that can contain a key, and all later ones.
    fn pages_from(&self, objects: &Objects, key: &[u8]) -> io::Result<&[PagePlace]> {
        let pages = if let Some(pages) = self.pages.get() {
            pages
        } else {
            let mut pages = Vec::new();
            for (first, range) in entries::decode(&self.read(objects, &self.directory)?)? {
                pages.push((first, decode_range(&range.unwrap_or_default())?));
            }
            self.pages.get_or_init(|| pages)
        };
        let after = pages.partition_point(|(first, _)| first.as_slice() <= key);
        Ok(&pages[after.saturating_sub(1)..])
    }

    /// Decrypts a range. Downloads the object if its copy is missing or damaged.
    fn read(&self, objects: &Objects, range: &Range<u32>) -> io::Result<Vec<u8>> {
        let read_local = |path: &Path| {
            let sealed = read_file(path, range.start.into()..range.end.into())?;
            open(&self.key, sealed, range.start).ok_or_else(malformed)
        };
        if !is_derived(&self.first) {
            let path = objects.file(self.id);
            // A refresh that is under way can bring the head before the file.
            return read_local(&path)
                .or_else(|_| objects.backing.refresh().and_then(|()| read_local(&path)));
        }
        read_local(&copy_path(&objects.home, self.id))
            .or_else(|_| self.download(objects, |object| self.decrypt(object, range)))
    }

    /// Downloads and decrypts the whole object.
    pub(super) fn check(&self, objects: &Objects) -> io::Result<()> {
        self.download(objects, |object| {
            for (_, range) in entries::decode(&self.decrypt(object, &self.directory)?)? {
                self.decrypt(object, &decode_range(&range.unwrap_or_default())?)?;
            }
            Ok(())
        })
    }

    /// Reads from the object in the bucket, and notes damage for the next export.
    fn download<T>(
        &self,
        objects: &Objects,
        read: impl FnOnce(&[u8]) -> io::Result<T>,
    ) -> io::Result<T> {
        let result = objects.read(self.id, 0..self.size()).and_then(|object| {
            self.keep_copy(objects, &object);
            read(&object)
        });
        if result
            .as_ref()
            .is_err_and(|error| error.kind() == io::ErrorKind::InvalidData)
        {
            // A copy would hide from this server what all others meet.
            let _ = fs::remove_file(copy_path(&objects.home, self.id));
            damage_note::leave(&objects.home);
        }
        result
    }

    fn decrypt(&self, object: &[u8], range: &Range<u32>) -> io::Result<Vec<u8>> {
        object
            .get(range.start as usize..range.end as usize)
            .and_then(|sealed| open(&self.key, sealed.to_vec(), range.start))
            .ok_or_else(|| damaged(self.id, "was changed"))
    }

    fn keep_copy(&self, objects: &Objects, object: &[u8]) {
        if let Err(error) = write_whole(&copy_path(&objects.home, self.id), object) {
            tracing::debug!(%error, "cannot cache a part of the index");
        }
    }
}

/// Deletes the copies of all other parts. A process that still needs one downloads it again.
pub(super) fn retain_copies(home: &Path, kept: &BTreeSet<ObjectId>) {
    for id in ids_in(&index_dir(home)).unwrap_or_default() {
        if !kept.contains(&id) {
            let _ = fs::remove_file(copy_path(home, id));
        }
    }
}

fn copy_path(home: &Path, id: ObjectId) -> PathBuf {
    index_dir(home).join(id.to_string())
}

fn first_key(mut page: &[u8]) -> io::Result<Vec<u8>> {
    Ok(entries::take(&mut page)?.0.to_vec())
}

fn encode_range(range: &Range<u32>) -> Vec<u8> {
    [range.start.to_be_bytes(), range.end.to_be_bytes()].concat()
}

fn decode_range(mut bytes: &[u8]) -> io::Result<Range<u32>> {
    let range = take_u32(&mut bytes)?..take_u32(&mut bytes)?;
    let is_valid = bytes.is_empty() && !range.is_empty() && range.end as usize <= PART_SIZE_MAX;
    is_valid.then_some(range).ok_or_else(malformed)
}

/// Appends an encrypted page, and returns its range.
fn seal(key: &Key, mut page: Vec<u8>, object: &mut Vec<u8>) -> Range<u32> {
    let end = |object: &[u8]| u32::try_from(object.len()).expect("a part has a few MiB");
    let start = end(object);
    cipher(key)
        .seal_in_place_append_tag(nonce(start), Aad::empty(), &mut page)
        .expect("a page has a few MiB");
    object.append(&mut page);
    start..end(object)
}

fn open(key: &Key, mut page: Vec<u8>, offset: u32) -> Option<Vec<u8>> {
    let len = cipher(key)
        .open_in_place(nonce(offset), Aad::empty(), &mut page)
        .ok()?
        .len();
    page.truncate(len);
    Some(page)
}

fn cipher(key: &Key) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("the key has 256 bits"))
}

fn nonce(offset: u32) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..4].copy_from_slice(&offset.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}
