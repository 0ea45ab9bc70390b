//! Copies the database of a server into a shared state, or out of it.

use std::path::Path;

use store::Disk;

use super::{
    Database, FILE,
    catalogue::{SHARED_TABLES, TABLES},
};
use crate::error::{Result, at};

/// Number of records in memory at a time.
const PAGE_LEN: usize = 500;

/// Replaces all records in the home `to` by those in the home `from`, in one transaction. No server may use either.
pub fn copy_database(from: &Path, to: &Path) -> Result<()> {
    let source = open(from)?;
    let target = open(to)?;
    target.write(|tables| {
        let others = SHARED_TABLES.iter().filter(|_| target.is_shared());
        for table in TABLES.iter().chain(others) {
            tables.execute(&format!("DELETE FROM {}", table.name), &[])?;
        }
        for table in TABLES {
            let name = table.name;
            let key = table.key.join(", ");
            let keys = source
                .read()
                .query(&format!("SELECT {key} FROM {name} ORDER BY {key}"), &[])?;
            let marks = vec!["?"; table.key.len()].join(", ");
            let page = format!("({key}) >= ({marks}) ORDER BY {key} LIMIT {PAGE_LEN}");
            for first in keys.iter().step_by(PAGE_LEN) {
                let first = Vec::from_iter(first.0.iter().map(|value| value as &dyn sql::ToValue));
                for text in source.read().texts(name, &page, &first)? {
                    tables.put_text(name, &text)?;
                }
            }
        }
        Ok(())
    })
}

fn open(home: &Path) -> Result<Database> {
    let directory = home.join("serve");
    Disk::default()
        .create_dir(&directory)
        .map_err(at(&directory))?;
    Database::open(&directory.join(FILE))
}
