//! Keeps small tables in memory, because a draft reads each table several times.

use std::collections::HashMap;

use snapshot::source::SourceError;
use tables::database::{Database, Description, LineVisitor, Scan};

use crate::anonymize::batch::Batch;

/// Maximum size in bytes of one table in memory, and of all.
const TABLE_SIZE_MAX: usize = 1 << 20;
const SIZE_MAX: usize = 32 << 20;

pub(super) struct Cached<'a> {
    database: Box<dyn Database + 'a>,
    tables: HashMap<usize, Batch>,
    size: usize,
}

impl<'a> Cached<'a> {
    pub(super) fn new(database: Box<dyn Database + 'a>) -> Self {
        Self {
            database,
            tables: HashMap::new(),
            size: 0,
        }
    }
}

impl Database for Cached<'_> {
    fn description(&self) -> &Description {
        self.database.description()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        if let Some(rows) = self.tables.get(&scan.table) {
            let _ = rows.lines().try_for_each(|(_, line)| visit(line));
            return Ok(());
        }
        let room = TABLE_SIZE_MAX.min(SIZE_MAX - self.size);
        let mut rows = (scan.columns.is_none() && scan.limit.is_none()).then(Batch::default);
        self.database.read_rows(scan, &mut |line| {
            let flow = visit(line);
            rows.take_if(|rows| flow.is_break() || rows.size() + line.len() > room);
            if let Some(rows) = &mut rows {
                rows.push(0, line);
            }
            flow
        })?;
        self.size += rows.as_ref().map_or(0, Batch::size);
        self.tables.extend(rows.map(|rows| (scan.table, rows)));
        Ok(())
    }

    fn evaluate(
        &mut self,
        table: usize,
        condition: &str,
        visit: &mut dyn FnMut(bool),
    ) -> Option<Result<(), SourceError>> {
        self.database.evaluate(table, condition, visit)
    }
}
