//! Keeps the JSON that a token got for each row of the database. Parsing and writing it takes most of the time of a list.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use serde::Serialize;

use crate::{
    database::{Record, lock, parse},
    error::Result,
};

/// Number of added bytes after which everything is dropped.
const SIZE_MAX: usize = 16 << 20;

/// Rows of one table for one token, by their numbers.
type Table = Arc<Mutex<HashMap<i64, Arc<ShownRow>>>>;

#[derive(Default)]
pub(crate) struct ShownRows {
    /// By the name of the table, and the id of the token.
    tables: Mutex<HashMap<(&'static str, String), Table>>,
    size: AtomicUsize,
}

pub(crate) struct ShownRow {
    /// Text in the database. The row is used again only for the very same text.
    stored: String,
    pub(crate) json: String,
    /// Key of the item in its list.
    pub(crate) cursor: String,
}

impl ShownRows {
    /// Returns rows of the database as a token sees them.
    ///
    /// `show` also returns true if its result depends on nothing but the record and the token.
    pub(crate) fn show<R: Record, T: Serialize>(
        &self,
        token_id: &str,
        rows: Vec<(i64, String)>,
        show: impl Fn(R) -> (T, bool),
        cursor: impl Fn(&T) -> String,
    ) -> Result<Vec<Arc<ShownRow>>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let table = self.table(R::TABLE, token_id);
        let mut known = lock(&table);
        let find = |(number, stored): (i64, String)| {
            if let Some(row) = known.get(&number).filter(|row| row.stored == stored) {
                return Ok(row.clone());
            }
            let (item, is_constant) = show(parse(&stored)?);
            let row = Arc::new(ShownRow {
                json: serde_json::to_string(&item).expect("plain structures serialize"),
                cursor: cursor(&item),
                stored,
            });
            if is_constant {
                let size = row.stored.len() + row.json.len();
                self.size.fetch_add(size, Ordering::Relaxed);
                known.insert(number, row.clone());
            }
            Ok(row)
        };
        rows.into_iter().map(find).collect()
    }

    fn table(&self, name: &'static str, token_id: &str) -> Table {
        let mut tables = lock(&self.tables);
        if self.size.load(Ordering::Relaxed) > SIZE_MAX {
            tables.clear();
            self.size.store(0, Ordering::Relaxed);
        }
        (tables.entry((name, token_id.to_owned())).or_default()).clone()
    }
}
