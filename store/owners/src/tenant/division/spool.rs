//! Lines in a temporary file without a name. Its key exists only in memory.

use std::{
    fs::File,
    io,
    ops::{ControlFlow, Range},
    sync::{Mutex, MutexGuard, PoisonError},
};

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce, UnboundKey};
use system::files::FileExt;
use tables::database::LineVisitor;

use crate::{PrivacyError, sort::random_key};

/// Maximum size of a block in bytes, unless it has a single line.
pub(crate) const BLOCK_LEN_MAX: usize = 256 << 10;
/// Maximum number of free ranges to remember.
const GAPS_MAX: usize = 64;

pub(crate) struct Spool {
    file: File,
    key: LessSafeKey,
    space: Mutex<Space>,
}

#[derive(Default)]
struct Space {
    end: u64,
    /// Number of all blocks so far.
    blocks: u64,
    gaps: Vec<Range<u64>>,
}

/// Encrypted lines, each after its length.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Block {
    /// No two blocks of a spool have the same, so it is the nonce.
    number: u64,
    offset: u64,
    pub(super) len: usize,
}

/// Collects lines, and writes them in blocks.
pub(crate) struct SpoolWriter<'a> {
    spool: &'a Spool,
    block_len: usize,
    buffer: Vec<u8>,
    blocks: Vec<Block>,
}

impl Spool {
    pub(crate) fn new() -> Result<Self, PrivacyError> {
        let key = UnboundKey::new(&AES_256_GCM, &*random_key()?).expect("the key has 32 bytes");
        Ok(Self {
            file: tempfile::tempfile()?,
            key: LessSafeKey::new(key),
            space: Mutex::default(),
        })
    }

    pub(crate) fn writer(&self, block_len: usize) -> SpoolWriter<'_> {
        SpoolWriter {
            spool: self,
            block_len,
            buffer: Vec::new(),
            blocks: Vec::new(),
        }
    }

    pub(crate) fn read(
        &self,
        blocks: impl IntoIterator<Item = Block>,
        visit: &mut LineVisitor<'_>,
    ) -> io::Result<()> {
        let mut buffer = Vec::new();
        for block in blocks {
            let mut rest = self.open(block, &mut buffer)?;
            while let Some((len, after)) = rest.split_first_chunk() {
                let line;
                (line, rest) = after.split_at(u32::from_le_bytes(*len) as usize);
                if visit(line) == ControlFlow::Break(()) {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Returns the content of a block.
    pub(super) fn open<'b>(&self, block: Block, buffer: &'b mut Vec<u8>) -> io::Result<&'b [u8]> {
        buffer.resize(block.len, 0);
        self.file.read_exact_at(buffer, block.offset)?;
        let opened = self.key.open_in_place(nonce(block), Aad::empty(), buffer);
        Ok(&*opened.map_err(|_| io::Error::other("its content has changed"))?)
    }

    /// Stores the content of a block of another spool.
    pub(super) fn adopt(&self, mut content: Vec<u8>) -> io::Result<Block> {
        let mut rest = &content[..];
        while !rest.is_empty() {
            rest = rest
                .split_first_chunk()
                .and_then(|(len, after)| after.get(u32::from_le_bytes(*len) as usize..))
                .ok_or(io::ErrorKind::UnexpectedEof)?;
        }
        self.write(&mut content)
    }

    /// Lets later blocks use the space of a block. Call this at most once for each.
    pub(crate) fn free(&self, block: Block) {
        let gaps = &mut self.space().gaps;
        let mut freed = block.offset..block.offset + block.len as u64;
        gaps.retain(|gap| {
            let is_adjacent = gap.end == freed.start || gap.start == freed.end;
            if is_adjacent {
                freed = freed.start.min(gap.start)..freed.end.max(gap.end);
            }
            !is_adjacent
        });
        gaps.push(freed);
        if gaps.len() > GAPS_MAX {
            gaps.sort_by_key(|gap| gap.end - gap.start);
            gaps.remove(0);
        }
    }

    fn write(&self, content: &mut Vec<u8>) -> io::Result<Block> {
        let block = self.allocate(content.len() + AES_256_GCM.tag_len());
        self.key
            .seal_in_place_append_tag(nonce(block), Aad::empty(), content)
            .expect("a block is shorter than the limit of AES-GCM");
        self.file.write_all_at(content, block.offset)?;
        Ok(block)
    }

    fn allocate(&self, len: usize) -> Block {
        let space = &mut *self.space();
        let gap = space
            .gaps
            .iter_mut()
            .find(|gap| gap.end - gap.start >= len as u64);
        let next = gap.map_or(&mut space.end, |gap| &mut gap.start);
        let offset = *next;
        *next += len as u64;
        space.blocks += 1;
        Block {
            number: space.blocks,
            offset,
            len,
        }
    }

    fn space(&self) -> MutexGuard<'_, Space> {
        self.space.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SpoolWriter<'_> {
    pub(crate) fn push(&mut self, line: &[u8]) -> io::Result<()> {
        let len = u32::try_from(line.len()).map_err(io::Error::other)?;
        let needed = size_of::<u32>() + line.len() + MAX_TAG_LEN;
        if self.buffer.len() + needed > self.block_len {
            self.flush()?;
        }
        if self.buffer.is_empty() {
            (self.buffer.try_reserve_exact(self.block_len.max(needed)))
                .map_err(io::Error::other)?;
        }
        self.buffer.extend_from_slice(&len.to_le_bytes());
        self.buffer.extend_from_slice(line);
        Ok(())
    }

    /// Returns the blocks with all lines since the last call.
    pub(crate) fn finish(&mut self) -> io::Result<Vec<Block>> {
        self.flush()?;
        Ok(std::mem::take(&mut self.blocks))
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        self.blocks.push(self.spool.write(&mut self.buffer)?);
        self.buffer.clear();
        self.buffer.shrink_to(self.block_len);
        Ok(())
    }
}

fn nonce(block: Block) -> Nonce {
    let mut bytes = [0; NONCE_LEN];
    bytes[..8].copy_from_slice(&block.number.to_le_bytes());
    Nonce::assume_unique_for_key(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_in_freed_space_has_a_nonce_of_its_own() {
        let spool = Spool::new().unwrap();
        let mut writer = spool.writer(100);
        writer.push(b"one").unwrap();
        let old = writer.finish().unwrap();
        spool.free(old[0]);
        writer.push(b"two").unwrap();
        let new = writer.finish().unwrap();
        assert_eq!(new[0].offset, old[0].offset);
        assert!(spool.read(new, &mut |_| ControlFlow::Continue(())).is_ok());
        assert!(spool.read(old, &mut |_| ControlFlow::Continue(())).is_err());
    }

    #[test]
    fn lines_return_in_order_and_the_file_shows_none_of_them() {
        let spool = Spool::new().unwrap();
        let lines: Vec<Vec<u8>> = (0..40).map(|n| b"planted\n".repeat(n)).collect();
        let mut writer = spool.writer(100);
        lines.iter().for_each(|line| writer.push(line).unwrap());
        let (blocks, mut read) = (writer.finish().unwrap(), Vec::new());
        let mut collect = |line: &[u8]| {
            read.push(line.to_vec());
            ControlFlow::Continue(())
        };
        spool.read(blocks.iter().copied(), &mut collect).unwrap();
        spool.file.write_all_at(&[0; 16], 0).unwrap();
        assert!(spool.read(blocks, &mut collect).is_err());
        assert_eq!(read, lines);
        let mut stored = Vec::new();
        io::Read::read_to_end(&mut &spool.file, &mut stored).unwrap();
        assert!(stored.len() > lines.concat().len());
        assert!(memchr::memmem::find(&stored, b"planted").is_none());
    }
}
