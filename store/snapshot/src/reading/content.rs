//! Content of a stream, as targets read it.

use std::{
    io::{self, BufRead, Read},
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
};

use protocol::manifest::{Stream, StreamKind};

use super::{Excerpt, Item, PartReader, StreamDamage};
use crate::{blocks::BlocksError, progress::Progress, target::Content};

static ZEROS: [u8; 64 << 10] = [0; 64 << 10];
/// Length of the zeros at the end of a tar archive.
pub(crate) const TAR_END_LEN: u64 = 1024;

/// Reason why the content of a stream ends early.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StreamFailure {
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    #[error("{0}")]
    Damaged(StreamDamage),
    #[error("stream {stream}: the manifest says bytes {expected}, found {found}")]
    Length {
        stream: String,
        expected: u64,
        found: u64,
    },
    #[error("interrupted")]
    Interrupted,
}

/// Reads one stream from chunks of several streams. An excerpt of a file tree is a complete archive too.
pub(crate) struct StreamContent<'a> {
    chunks: &'a mut PartReader,
    stream: &'a Stream,
    /// True for the files in an excerpt, which need an end of the archive.
    lacks_end: bool,
    skip_damaged: bool,
    progress: &'a Progress,
    chunk: Vec<u8>,
    at: usize,
    /// Number of zeros to deliver in place of damaged or skipped bytes.
    zeros: u64,
    /// End of the last chunk in the stream.
    offset: u64,
    /// Receives the offset up to which the target ignores the content.
    ignored_until: Option<&'a AtomicU64>,
    ended: bool,
    gaps: Vec<Range<u64>>,
    pub(crate) damage: Vec<StreamDamage>,
    pub(crate) failure: Option<StreamFailure>,
}

impl<'a> StreamContent<'a> {
    pub(crate) fn new(
        chunks: &'a mut PartReader,
        excerpt: impl Into<Excerpt<'a>>,
        skip_damaged: bool,
        progress: &'a Progress,
    ) -> Self {
        let excerpt = excerpt.into();
        Self {
            chunks,
            stream: excerpt.stream,
            lacks_end: excerpt.ranges.is_some() && excerpt.stream.meta.kind == StreamKind::Tree,
            skip_damaged,
            progress,
            chunk: Vec::new(),
            at: 0,
            zeros: 0,
            offset: 0,
            ignored_until: None,
            ended: false,
            gaps: Vec::new(),
            damage: Vec::new(),
            failure: None,
        }
    }

    /// Stores in `offset` how far the target ignores the content, so that segments up to there need not be read.
    pub(crate) fn report_ignored(mut self, offset: &'a AtomicU64) -> Self {
        self.ignored_until = Some(offset);
        self
    }

    /// Reads the rest of the stream, which the target did not read.
    pub(crate) fn drain(&mut self) -> Result<(), StreamFailure> {
        while !self.ended && self.failure.is_none() {
            self.at = self.chunk.len();
            self.zeros = 0;
            if self.advance().is_err() {
                break;
            }
        }
        self.failure.take().map_or(Ok(()), Err)
    }

    fn fail(&mut self, failure: StreamFailure) -> io::Error {
        let text = failure.to_string();
        self.failure = Some(failure);
        io::Error::new(io::ErrorKind::InvalidData, text)
    }

    fn advance(&mut self) -> io::Result<()> {
        if self.failure.is_some() {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the stream failed before",
            ));
        }
        match self.chunks.next_item() {
            Ok(Some(Item::Data { bytes, .. })) => {
                self.offset += bytes.len() as u64;
                self.progress
                    .bytes_written
                    .fetch_add(bytes.len() as u64, Ordering::Relaxed);
                self.chunk = bytes;
                self.at = 0;
                Ok(())
            }
            Ok(Some(Item::Damaged(damage))) => self.skip_damage(damage),
            Ok(Some(Item::Skipped(part))) => {
                self.offset += part.len;
                self.zeros = part.len;
                Ok(())
            }
            Ok(Some(Item::End)) => self.end(),
            Ok(None) => Err(self.fail(StreamFailure::Interrupted)),
            Err(err) => Err(self.fail(err.into())),
        }
    }

    fn skip_damage(&mut self, damage: StreamDamage) -> io::Result<()> {
        if !self.skip_damaged {
            return Err(self.fail(StreamFailure::Damaged(damage)));
        }
        self.gaps.push(self.offset..self.offset + damage.bytes);
        self.offset += damage.bytes;
        if self.stream.meta.kind == StreamKind::Tree {
            self.zeros = damage.bytes;
        }
        self.damage.push(damage);
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        self.ended = true;
        if self.lacks_end {
            self.offset += TAR_END_LEN;
            self.zeros = TAR_END_LEN;
        }
        let meta = &self.stream.meta;
        if self.offset != meta.bytes {
            return Err(self.fail(StreamFailure::Length {
                stream: meta.name.clone(),
                expected: meta.bytes,
                found: self.offset,
            }));
        }
        Ok(())
    }
}

impl Read for StreamContent<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let have = self.fill_buf()?;
        let len = have.len().min(out.len());
        out[..len].copy_from_slice(&have[..len]);
        self.consume(len);
        Ok(len)
    }
}

impl BufRead for StreamContent<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.at == self.chunk.len() && self.zeros == 0 && !self.ended {
            self.advance()?;
        }
        if self.at < self.chunk.len() {
            return Ok(&self.chunk[self.at..]);
        }
        let zeros = self.zeros.min(ZEROS.len() as u64);
        Ok(&ZEROS[..usize::try_from(zeros).expect("at most 64 KiB")])
    }

    fn consume(&mut self, len: usize) {
        if self.at < self.chunk.len() {
            self.at += len;
        } else {
            self.zeros -= len as u64;
        }
    }
}

impl Content for StreamContent<'_> {
    fn gaps(&self) -> &[Range<u64>] {
        &self.gaps
    }

    fn ignore(&mut self, len: u64) {
        if let Some(until) = self.ignored_until {
            let left = (self.chunk.len() - self.at) as u64 + self.zeros;
            until.store(self.offset - left + len, Ordering::Relaxed);
        }
    }
}
