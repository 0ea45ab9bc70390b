//! Hashes the keys of the rows of each id: those that name it, and those that hang on them at any depth.

use std::collections::HashMap;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{
    links::Links,
    numbering::{FastHash, NOBODY, positive_integer},
};
use crate::input::Row;

/// Number of characters of an id that a warning shows.
const ID_LEN_MAX: usize = 64;

/// Keys that [`Links::read`] hashes.
#[derive(Clone, Copy)]
pub(super) enum Hashing<'a> {
    Nothing,
    /// The input must return whole rows.
    All,
    /// Reads only the tables with a flag, and keeps the ranks too.
    Tables(&'a [bool]),
}

pub(super) struct Lineage {
    /// Hash of the key of each row.
    pub(super) hashes: Vec<u64>,
    /// *Rank* of each row: the positive integer at the end of its key, or else 0.
    pub(super) ranks: Vec<u64>,
    /// Highest rank in each table.
    pub(super) tops: Vec<u64>,
    pub(super) roots: Vec<Root>,
    positions: HashMap<u64, usize, FastHash>,
    keeps_ranks: bool,
}

/// Id with the rows that name it.
pub(super) struct Root {
    pub(super) id: u64,
    pub(super) text: String,
    pub(super) rows: Vec<u32>,
}

impl Lineage {
    pub(super) fn new(tables: usize, hashing: Hashing<'_>) -> Option<Self> {
        (!matches!(hashing, Hashing::Nothing)).then(|| Self {
            hashes: Vec::new(),
            ranks: Vec::new(),
            tops: vec![0; tables],
            roots: Vec::new(),
            positions: HashMap::with_hasher(FastHash::new()),
            keeps_ranks: matches!(hashing, Hashing::Tables(_)),
        })
    }

    /// Returns the position of an id among the roots.
    pub(super) fn root(&mut self, id: u64, text: &str) -> usize {
        *self.positions.entry(id).or_insert_with(|| {
            self.roots.push(Root {
                id,
                text: text.chars().take(ID_LEN_MAX).collect(),
                rows: Vec::new(),
            });
            self.roots.len() - 1
        })
    }

    /// Hashes the primary key of the next row, or else all its values, without the tenant `column`.
    pub(super) fn add(&mut self, row: Row<'_>, column: Option<usize>, root: Option<usize>) {
        if let Some(root) = root {
            self.roots[root].rows.push(self.hashes.len() as u32);
        }
        let mut parts = row.table.primary.iter().filter(|&&at| Some(at) != column);
        self.hashes.push(if row.table.primary.is_empty() {
            let id = column.map_or(0..0, |at| row.span(at));
            xxh3_64_with_seed(&row.line[id.end..], xxh3_64(&row.line[..id.start]))
        } else {
            parts
                .clone()
                .fold(1, |hash, &at| xxh3_64_with_seed(row.field(at), hash))
        });
        let rank = parts
            .next_back()
            .and_then(|&at| positive_integer(row.field(at)))
            .unwrap_or(0);
        let top = &mut self.tops[row.table.index];
        *top = rank.max(*top);
        if self.keeps_ranks {
            self.ranks.push(rank);
        }
    }

    /// Calls `visit` with each root, a table and some of its rows there. Each row comes once for each of its roots.
    pub(super) fn walk(&self, links: &Links, mut visit: impl FnMut(&Root, usize, &[u32])) {
        let mut row_marks = vec![0_u32; links.named.len()];
        let mut key_marks = vec![0_u32; links.key_count];
        let mut rows = Vec::new();
        for (mark, root) in (1..).zip(&self.roots) {
            rows.clone_from(&root.rows);
            let mut done = 0;
            while let Some(&row) = rows.get(done) {
                done += 1;
                for &key in links.own_keys.of(row) {
                    if std::mem::replace(&mut key_marks[key as usize], mark) != mark {
                        rows.extend(links.children.of(key).iter().filter(|&&child| {
                            links.named[child as usize] == NOBODY
                                && std::mem::replace(&mut row_marks[child as usize], mark) != mark
                        }));
                    }
                }
            }
            let mut rest = &rows[..];
            while let Some(&first) = rest.first() {
                let table = links.rows.partition_point(|range| range.end <= first);
                let len = rest
                    .iter()
                    .take_while(|row| links.rows[table].contains(row))
                    .count();
                visit(root, table, &rest[..len]);
                rest = &rest[len..];
            }
        }
    }
}
