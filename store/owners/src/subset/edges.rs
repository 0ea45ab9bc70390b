//! Edges between rows in a sorted temporary file, and searches along them.

use snapshot::progress::Progress;

use super::row_set::RowSet;
use crate::{
    PrivacyError,
    input::stop_if_asked,
    sort::{RecordFile, Sorter},
};

/// Number of bits for the position of a reference. The other bits of a word hold the number of a row.
const REFERENCE_BITS: u32 = 22;
/// End of a reference whose parent does not exist, or is in an excluded table.
pub const ABSENT: u64 = u64::MAX >> (REFERENCE_BITS + 1);
/// Number of edges that are read at once.
const PAGE_LEN: usize = if cfg!(test) { 4 } else { 512 };
/// Number of pages in memory. A search alternates between the pages of several tables.
const CACHED_PAGES: usize = if cfg!(test) { 2 } else { 61 };
/// Maximum number of rows that a search visits out of their order. More rows need another round.
const STACK_MAX: usize = if cfg!(test) { 2 } else { 1 << 16 };

/// End of an edge.
#[derive(Clone, Copy, Debug)]
pub struct Neighbour {
    pub row: u64,
    /// Position in the list of references.
    pub reference: usize,
}

impl Neighbour {
    /// Returns a word whose highest bit is free.
    pub fn pack(self) -> u64 {
        self.row << REFERENCE_BITS | self.reference as u64
    }

    pub(crate) fn unpack(word: u64) -> Self {
        Self {
            row: word >> REFERENCE_BITS & ABSENT,
            reference: (word & !(u64::MAX << REFERENCE_BITS)) as usize,
        }
    }
}

/// Edges in one direction, in the order of the rows at which they start.
#[derive(Debug, Default)]
pub struct Edges {
    file: RecordFile<2>,
    /// Start of the last edge of each page.
    last_rows: Vec<u64>,
    /// Edges that are not written yet.
    page: Vec<[u64; 2]>,
    /// Pages with their numbers, each at the remainder of its number.
    cache: Vec<(Option<usize>, Vec<[u64; 2]>)>,
    progress: Progress,
}

impl Edges {
    pub fn new(edges: Sorter<2>, progress: &Progress) -> Result<Self, PrivacyError> {
        let mut sorted = Self {
            cache: vec![(None, Vec::new()); CACHED_PAGES],
            progress: progress.clone(),
            ..Self::default()
        };
        edges.drain(|edge| {
            sorted.page.push(edge);
            if sorted.page.len() == PAGE_LEN {
                sorted.write_page()
            } else {
                Ok(())
            }
        })?;
        sorted.write_page()?;
        Ok(sorted)
    }

    fn write_page(&mut self) -> Result<(), PrivacyError> {
        self.last_rows.extend(self.page.last().map(|[row, _]| row));
        self.file.append(&self.page)?;
        self.page.clear();
        stop_if_asked(&self.progress)
    }

    pub fn neighbours(
        &mut self,
        row: u64,
        mut visit: impl FnMut(Neighbour),
    ) -> Result<(), PrivacyError> {
        for number in self.last_rows.partition_point(|&last| last < row)..self.last_rows.len() {
            let (cached, page) = &mut self.cache[number % CACHED_PAGES];
            if *cached != Some(number) {
                stop_if_asked(&self.progress)?;
                let start = (number * PAGE_LEN) as u64;
                *page = self
                    .file
                    .read(start..self.file.len.min(start + PAGE_LEN as u64))?;
                *cached = Some(number);
            }
            let edges = &page[page.partition_point(|[start, _]| *start < row)..];
            edges
                .iter()
                .take_while(|[start, _]| *start == row)
                .for_each(|[_, end]| visit(Neighbour::unpack(*end)));
            if self.last_rows[number] > row {
                break;
            }
        }
        Ok(())
    }

    /// Adds all rows that the members of a set lead to over accepted edges. Visits each row once.
    pub fn spread(
        &mut self,
        set: &mut RowSet,
        accepts: impl Fn(Neighbour) -> bool,
    ) -> Result<(), PrivacyError> {
        let (mut pending, mut stack, mut position) = (set.clone(), Vec::new(), 0);
        // Rows in ascending order share pages. The stack keeps a long chain from needing a round for each link.
        while let Some(next) = pending
            .first_from(position)
            .or_else(|| pending.first_from(0))
        {
            position = next;
            stack.push(next);
            while let Some(row) = stack.pop() {
                pending.remove(row);
                self.neighbours(row, |neighbour| {
                    if neighbour.row != ABSENT && !set.contains(neighbour.row) && accepts(neighbour)
                    {
                        set.insert(neighbour.row);
                        pending.insert(neighbour.row);
                        if neighbour.row < position && stack.len() < STACK_MAX {
                            stack.push(neighbour.row);
                        }
                    }
                })?;
            }
        }
        Ok(())
    }
}
