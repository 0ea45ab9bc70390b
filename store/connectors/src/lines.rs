//! Reads the lines of a table stream, and detects those that damage cut.

use std::io::{self, Read};

use snapshot::target::Content;
use tables::rows::memory;

/// Maximum length of a row in a snapshot. The longest is a CSV row of control characters, which take six bytes each in JSON.
pub(crate) const ROW_LEN_MAX: usize = 2 << 30;
/// Maximum length of a line whose buffer [`Lines::release`] keeps for the next one.
const KEPT_LEN_MAX: usize = 16 << 20;

/// Reader for the lines of a stream.
pub(crate) struct Lines<'a> {
    content: &'a mut dyn Content,
    /// The current line, with its newline.
    pub(crate) line: Vec<u8>,
    len_max: usize,
    start: u64,
}

impl<'a> Lines<'a> {
    /// Reads `content` in lines of at most `len_max` bytes. Longer ones are split.
    pub(crate) fn new(content: &'a mut dyn Content, len_max: usize) -> Self {
        Self {
            content,
            line: Vec::new(),
            len_max,
            start: 0,
        }
    }

    /// Reads the next line. Returns false at the end.
    pub(crate) fn next(&mut self) -> io::Result<bool> {
        self.start += self.line.len() as u64;
        self.line.clear();
        while !self.line.ends_with(b"\n") && self.line.len() < self.len_max {
            let bytes = self.content.fill_buf()?;
            let len = memchr::memchr(b'\n', bytes).map_or(bytes.len(), |end| end + 1);
            let len = len.min(self.len_max - self.line.len());
            if len == 0 {
                break;
            }
            memory::append(&mut self.line, &bytes[..len])?;
            self.content.consume(len);
        }
        Ok(!self.line.is_empty())
    }

    /// Frees the memory of a long line that is no longer needed.
    pub(crate) fn release(&mut self) {
        if self.line.len() > KEPT_LEN_MAX {
            self.start += std::mem::take(&mut self.line).len() as u64;
        }
    }

    /// Reads the part before the rows. Returns `None` if it is damaged.
    pub(crate) fn read_head(&mut self, len: usize) -> io::Result<Option<Vec<u8>>> {
        let mut head = Vec::new();
        if len == 0 {
            return Ok(Some(head));
        }
        // Gaps are only known after the first read.
        self.content.fill_buf()?;
        let gaps = self.content.gaps();
        if gaps.first().is_some_and(|gap| gap.start < len as u64) {
            return Ok(None);
        }
        Read::take(&mut *self.content, len as u64).read_to_end(&mut head)?;
        self.start += head.len() as u64;
        Ok(Some(head))
    }

    pub(crate) fn has_gaps(&self) -> bool {
        !self.content.gaps().is_empty()
    }

    /// Returns true if no data is missing inside the line. A long row can span several segments, and could
    /// look valid without one in the middle.
    pub(crate) fn is_whole(&self) -> bool {
        let end = self.start + self.line.len() as u64;
        let mut missing = 0;
        self.content.gaps().iter().all(|gap| {
            let at = gap.start.saturating_sub(missing);
            missing += gap.end - gap.start;
            at <= self.start || end <= at
        })
    }
}
