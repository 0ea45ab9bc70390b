//! Reads the entries of a tar, and resynchronises after damage.

use std::collections::HashMap;

use snapshot::target::{Content, TargetError};
use tar::{EntryType, GnuExtSparseHeader, Header};

use super::{
    header::{self, Extension, HeaderProblem, Kind, Layout},
    skipped::Skipped,
};
use crate::files::archive::{
    BLOCK_SIZE, EXTENTS_MAX, Extent, PATH_SIZE_MAX, Timestamp, padding, pax,
};

#[derive(Debug)]
pub(super) struct Entry {
    /// Path relative to the root. Empty for the root itself.
    pub(super) path: Vec<u8>,
    pub(super) kind: Kind,
    pub(super) attributes: Attributes,
    /// Size of the file, including holes.
    pub(super) size: u64,
    /// Positions of the data in the file, in order.
    pub(super) extents: Vec<Extent>,
}

/// Metadata of a file.
#[derive(Debug)]
pub(super) struct Attributes {
    pub(super) mode: u32,
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) owner_name: Vec<u8>,
    pub(super) group_name: Vec<u8>,
    pub(super) mtime: Timestamp,
    pub(super) xattrs: Vec<(Vec<u8>, Vec<u8>)>,
}

/// Reader for the tar in a stream.
pub(super) struct Reader<'a> {
    content: &'a mut dyn Content,
    stream: &'a str,
    at: u64,
    end: u64,
    skip_damaged: bool,
    /// Bytes of the previous entry that were not read yet, without its padding.
    left: u64,
    padding: u64,
    /// Start of the damage, while the reader searches for the next valid header.
    damage_start: Option<u64>,
    has_damage: bool,
    /// Paths of the hard links that get the content of erased files, by the paths of these files.
    heirs: HashMap<Vec<u8>, Vec<u8>>,
    pub(super) skipped: Skipped,
}

/// Function that receives the data of a file, with its offset.
pub(super) type DataSink<'a> = dyn FnMut(u64, &[u8]) -> Result<(), TargetError> + 'a;

/// Content at the position of a header.
enum BlockKind {
    Header(Box<[u8; BLOCK_SIZE]>),
    Zeros,
    Invalid,
    Damaged,
    End,
}

impl<'a> Reader<'a> {
    /// Returns a reader for `content`, which must have `len` bytes.
    pub(super) fn new(
        content: &'a mut dyn Content,
        stream: &'a str,
        len: u64,
        skip_damaged: bool,
    ) -> Self {
        let plain = |path: &[u8]| header::normalize_path(path).ok();
        let heirs = content.heirs().iter();
        let heirs = heirs.filter_map(|(file, link)| plain(file).zip(plain(link)));
        Self {
            heirs: heirs.collect(),
            content,
            stream,
            at: 0,
            end: len,
            skip_damaged,
            left: 0,
            padding: 0,
            damage_start: None,
            has_damage: false,
            skipped: Skipped::default(),
        }
    }

    /// Returns true if there was any damage, so that later entries can be wrong.
    pub(super) fn was_damaged(&self) -> bool {
        self.has_damage
    }

    pub(super) fn hostile(&self, what: impl Into<String>) -> TargetError {
        TargetError::hostile(self.stream, what)
    }

    /// Returns the next entry. Skips the rest of the previous one.
    pub(super) fn next(&mut self) -> Result<Option<Entry>, TargetError> {
        while let Some(mut entry) = self.next_stored()? {
            let file = match &mut entry.kind {
                Kind::HardLink(first) => first,
                _ => &mut entry.path,
            };
            let Some(heir) = self.heirs.get(file) else {
                return Ok(Some(entry));
            };

            file.clone_from(heir);
            // The heir has come already, in the place of the erased file.
            if !matches!(&entry.kind, Kind::HardLink(first) if *first == entry.path) {
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }

    fn next_stored(&mut self) -> Result<Option<Entry>, TargetError> {
        let left = std::mem::take(&mut self.left) + std::mem::take(&mut self.padding);
        self.skip(left)?;
        let mut extension = Extension::default();
        loop {
            let block = match self.next_block()? {
                BlockKind::Header(block) => block,
                BlockKind::Zeros if self.damage_start.is_none() => {
                    return self.finish().map(|()| None);
                }
                BlockKind::Zeros | BlockKind::Invalid if self.damage_start.is_some() => continue,
                BlockKind::Zeros | BlockKind::Invalid => {
                    return Err(self.hostile("a header is malformed"));
                }
                BlockKind::Damaged => {
                    extension = Extension::default();
                    continue;
                }
                BlockKind::End if self.damage_start.is_some() => {
                    self.end_damage(self.at);
                    return Ok(None);
                }
                BlockKind::End => return Err(self.hostile("it ends early")),
            };
            let header = Header::from_byte_slice(&*block);
            let start = self.at - BLOCK_SIZE as u64;
            let result = if is_special(header.entry_type()) {
                self.extend(&mut extension, header).map(|()| None)
            } else {
                self.entry(std::mem::take(&mut extension), header).map(Some)
            };
            match result {
                Ok(taken) if self.is_damaged(start) => {
                    drop(taken);
                    self.begin_damage(start);
                    extension = Extension::default();
                }
                Ok(None) => self.end_damage(start),
                Ok(Some(entry)) => {
                    self.end_damage(start);
                    return Ok(Some(entry));
                }
                Err(EntryError::Invalid(_))
                    if self.damage_start.is_some() || self.is_damaged(start) =>
                {
                    self.begin_damage(start);
                    extension = Extension::default();
                }
                Err(EntryError::Invalid(what)) => return Err(self.hostile(what)),
                Err(EntryError::Read(error)) => return Err(error),
            }
        }
    }

    /// Passes the data of a file to `write`. Returns false if some of it is damaged.
    pub(super) fn body(
        &mut self,
        entry: &Entry,
        write: &mut DataSink<'_>,
    ) -> Result<bool, TargetError> {
        let start = self.at;
        for extent in &entry.extents {
            let (mut offset, end) = (extent.offset, extent.offset + extent.len);
            while offset < end {
                let bytes = fill(self.content, self.stream)?;
                if bytes.is_empty() {
                    return Err(self.hostile("it ends early"));
                }
                let len = usize::try_from(end - offset).unwrap_or(usize::MAX);
                let bytes = &bytes[..len.min(bytes.len())];
                write(offset, bytes)?;
                let len = bytes.len();
                self.content.consume(len);
                offset += len as u64;
                self.at += len as u64;
                self.left -= len as u64;
            }
        }
        let damaged = self.is_damaged(start);
        self.has_damage |= damaged;
        Ok(!damaged)
    }

    fn next_block(&mut self) -> Result<BlockKind, TargetError> {
        let start = self.at;
        let Some(block) = self.block()? else {
            return Ok(BlockKind::End);
        };
        if self.is_damaged(start) {
            self.begin_damage(start);
            return Ok(BlockKind::Damaged);
        }
        if block.iter().all(|&byte| byte == 0) {
            return Ok(BlockKind::Zeros);
        }
        Ok(match header::with_valid_checksum(&block) {
            Some(_) => BlockKind::Header(block),
            None => BlockKind::Invalid,
        })
    }

    /// Parses an extension entry for the following entry.
    fn extend(&mut self, extension: &mut Extension, header: &Header) -> Result<(), EntryError> {
        let size = self.stored_size(header)?;
        let size_max = match header.entry_type() {
            EntryType::XHeader | EntryType::XGlobalHeader => pax::RECORDS_SIZE_MAX,
            _ => PATH_SIZE_MAX + 1,
        };
        if size > size_max as u64 {
            return Err(EntryError::invalid(
                "a pax header or a long name is too long",
            ));
        }
        let mut bytes = Vec::new();
        while (bytes.len() as u64) < size {
            let block = self.block().map_err(EntryError::Read)?;
            bytes.extend_from_slice(&*block.ok_or_else(|| EntryError::invalid("it ends early"))?);
        }
        bytes.truncate(usize::try_from(size).unwrap_or(usize::MAX));
        match header.entry_type() {
            EntryType::XHeader => extension
                .parse_records(&bytes)
                .map_err(EntryError::Invalid)?,
            // Ignore global headers. Git writes comments there.
            EntryType::XGlobalHeader => {}
            kind => {
                if bytes.last() == Some(&0) {
                    bytes.pop();
                }
                match kind {
                    EntryType::GNULongName => extension.path = Some(bytes),
                    _ => extension.link = Some(bytes),
                }
            }
        }
        Ok(())
    }

    fn entry(&mut self, mut extension: Extension, header: &Header) -> Result<Entry, EntryError> {
        let old = header.as_old();
        let cut = |field: &[u8; 100], long: &Option<Vec<u8>>| long.is_none() && field[99] != 0;
        if self.damage_start.is_some()
            && (cut(&old.name, &extension.path) || cut(&old.linkname, &extension.link))
        {
            return Err(EntryError::invalid("its full name is lost"));
        }
        let fields = extension.fields(header).map_err(EntryError::Invalid)?;
        self.left = fields.size;
        self.padding = padding(fields.size) as u64;
        if fields.size > self.end.saturating_sub(self.at) {
            self.left = 0;
            self.padding = 0;
            let path = String::from_utf8_lossy(&fields.path);
            return Err(EntryError::Invalid(format!(
                "{path} is larger than the tar"
            )));
        }
        let (mut extents, size) = self.extents(&fields.layout, header)?;
        if !header::is_valid_map(&extents, self.left, size) {
            self.left = 0;
            self.padding = 0;
            let path = String::from_utf8_lossy(&fields.path);
            return Err(EntryError::Invalid(format!("the map of {path} is invalid")));
        }
        extents.retain(|extent| extent.len > 0);
        Ok(Entry {
            path: fields.path,
            kind: fields.kind,
            size,
            extents,
            attributes: Attributes {
                mode: fields.mode,
                uid: fields.uid,
                gid: fields.gid,
                owner_name: fields.owner_name,
                group_name: fields.group_name,
                mtime: fields.mtime,
                xattrs: extension.xattrs,
            },
        })
    }

    fn extents(
        &mut self,
        layout: &Layout,
        header: &Header,
    ) -> Result<(Vec<Extent>, u64), EntryError> {
        let mut extents = Vec::new();
        let size = match *layout {
            Layout::Plain => {
                let len = self.left;
                extents.push(Extent { offset: 0, len });
                len
            }
            Layout::InHeader(size) => {
                let gnu = header.as_gnu();
                let gnu = gnu.ok_or_else(|| EntryError::invalid("a sparse file has no map"))?;
                self.map_in_header(gnu, &mut extents)?;
                size
            }
            Layout::InBody(size) => {
                self.map_in_body(&mut extents)?;
                size
            }
        };
        Ok((extents, size))
    }

    fn map_in_header(
        &mut self,
        gnu: &tar::GnuHeader,
        extents: &mut Vec<Extent>,
    ) -> Result<(), EntryError> {
        let wrong = || EntryError::invalid("the map of a sparse file is malformed");
        let mut more = gnu.is_extended();
        if !header::push_extents(&gnu.sparse, extents) {
            return Err(wrong());
        }
        for _ in 0..=EXTENTS_MAX / 21 {
            if !more {
                return Ok(());
            }
            let block = self.block().map_err(EntryError::Read)?.ok_or_else(wrong)?;
            let mut extended = GnuExtSparseHeader::new();
            extended.as_mut_bytes().copy_from_slice(&*block);
            more = extended.is_extended();
            if !header::push_extents(extended.sparse(), extents) {
                return Err(wrong());
            }
        }
        if more { Err(wrong()) } else { Ok(()) }
    }

    /// Parses the map of the pax sparse format 1.0: decimal numbers, one per line, padded to whole blocks.
    fn map_in_body(&mut self, extents: &mut Vec<Extent>) -> Result<(), EntryError> {
        let wrong = || EntryError::invalid("the map of a sparse file is malformed");
        let (mut numbers, mut line) = (Vec::new(), Vec::new());
        let mut wanted = 1;
        while numbers.len() < wanted {
            self.left = self.left.checked_sub(BLOCK_SIZE as u64).ok_or_else(wrong)?;
            let block = self.block().map_err(EntryError::Read)?.ok_or_else(wrong)?;
            for &byte in &*block {
                if numbers.len() == wanted {
                    break;
                }
                if byte != b'\n' {
                    line.push(byte);
                    continue;
                }
                numbers.push(
                    pax::decimal(&line)
                        .filter(|_| line.len() < 21)
                        .ok_or_else(wrong)?,
                );
                line.clear();
                if numbers.len() == 1 {
                    let pairs = usize::try_from(numbers[0]).unwrap_or(usize::MAX);
                    if pairs > EXTENTS_MAX {
                        return Err(wrong());
                    }
                    wanted = 1 + 2 * pairs;
                }
            }
        }
        let pairs = numbers[1..].chunks_exact(2);
        extents.extend(pairs.map(|pair| Extent {
            offset: pair[0],
            len: pair[1],
        }));
        Ok(())
    }

    fn stored_size(&self, header: &Header) -> Result<u64, EntryError> {
        header.entry_size().map_err(|_| {
            EntryError::invalid("the size of a pax header or a long name is malformed")
        })
    }

    /// Reads to the end of the tar, which must only contain zeros.
    fn finish(&mut self) -> Result<(), TargetError> {
        loop {
            let bytes = fill(self.content, self.stream)?;
            if bytes.is_empty() {
                return Ok(());
            }
            if bytes.iter().any(|&byte| byte != 0) {
                return Err(self.hostile("it has data after its end"));
            }
            let len = bytes.len();
            self.content.consume(len);
            self.at += len as u64;
        }
    }

    fn skip(&mut self, mut left: u64) -> Result<(), TargetError> {
        self.content.ignore(left);
        while left > 0 {
            let bytes = fill(self.content, self.stream)?;
            if bytes.is_empty() {
                return Err(self.hostile("it ends early"));
            }
            let len = usize::try_from(left).unwrap_or(usize::MAX).min(bytes.len());
            self.content.consume(len);
            self.at += len as u64;
            left -= len as u64;
        }
        Ok(())
    }

    /// Reads the next block. Returns `None` at the end.
    fn block(&mut self) -> Result<Option<Box<[u8; BLOCK_SIZE]>>, TargetError> {
        let mut block = Box::new([0; BLOCK_SIZE]);
        let mut len = 0;
        while len < BLOCK_SIZE {
            let bytes = fill(self.content, self.stream)?;
            if bytes.is_empty() {
                break;
            }
            let part = bytes.len().min(BLOCK_SIZE - len);
            block[len..len + part].copy_from_slice(&bytes[..part]);
            self.content.consume(part);
            len += part;
        }
        self.at += len as u64;
        match len {
            0 => Ok(None),
            BLOCK_SIZE => Ok(Some(block)),
            _ => Err(self.hostile("it ends inside a block")),
        }
    }

    /// Returns true if any data from `start` to the current position is damaged.
    fn is_damaged(&self, start: u64) -> bool {
        let after_start = |gap: &&std::ops::Range<u64>| gap.end > start;
        let mut gaps = self.content.gaps().iter().rev().take_while(after_start);
        self.skip_damaged && gaps.any(|gap| gap.start < self.at)
    }

    fn begin_damage(&mut self, at: u64) {
        self.damage_start.get_or_insert(at);
        self.left = 0;
        self.padding = 0;
        self.has_damage = true;
    }

    fn end_damage(&mut self, at: u64) {
        if let Some(from) = self.damage_start.take() {
            self.skipped.add(format!(
                "entries in bytes {from} to {at} of the tar are damaged; their names are unknown"
            ));
        }
    }
}

/// Error when an entry is read.
enum EntryError {
    Invalid(HeaderProblem),
    Read(TargetError),
}

impl EntryError {
    fn invalid(what: &str) -> Self {
        Self::Invalid(what.to_owned())
    }
}

fn is_special(kind: EntryType) -> bool {
    matches!(
        kind,
        EntryType::XHeader
            | EntryType::XGlobalHeader
            | EntryType::GNULongName
            | EntryType::GNULongLink
    )
}

fn fill<'c>(content: &'c mut dyn Content, stream: &str) -> Result<&'c [u8], TargetError> {
    content.fill_buf().map_err(TargetError::unreadable(stream))
}
