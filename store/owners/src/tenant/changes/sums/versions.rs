//! Reads the versions of rows: from the engine if it has them, or else as hashes of their values.

use std::{collections::HashMap, ops::ControlFlow};

use tables::{
    database::{Scan, VersionScan},
    schema::{Schema, Table},
};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::{
    PrivacyError,
    input::{Input, Row, stop_if_asked},
    large_objects::holds_large_object,
};

pub(super) struct VersionReader<'a> {
    pub(super) input: Input<'a>,
    /// Hash of each large object. It is part of the version of each row that names the object.
    large_objects: HashMap<u32, u64>,
    totals: HashMap<usize, u64>,
}

impl<'a> VersionReader<'a> {
    pub(super) fn new(mut input: Input<'a>, schema: &Schema) -> Result<Self, PrivacyError> {
        let mut large_objects = HashMap::new();
        let mut columns = schema.tables.iter().flat_map(|table| &table.columns);
        if input.database.description().has_large_objects && columns.any(holds_large_object) {
            input.large_objects(true, |id, line| {
                let hash = large_objects.entry(id).or_default();
                *hash = xxh3_64_with_seed(line, *hash);
                Ok(())
            })?;
        }
        Ok(Self {
            input,
            large_objects,
            totals: HashMap::new(),
        })
    }

    /// Adds up the versions of all rows of a table.
    pub(super) fn total(&mut self, table: &Table) -> Result<u64, PrivacyError> {
        if let Some(&known) = self.totals.get(&table.index) {
            return Ok(known);
        }
        let mut total = 0_u64;
        let scan = VersionScan {
            table: table.index,
            columns: &[],
            may_merge: true,
        };
        self.read(table, scan, |_, version| {
            total = total.wrapping_add(version);
            Ok(())
        })?;
        self.totals.insert(table.index, total);
        Ok(total)
    }

    /// Passes each line to `visit`, with its version.
    pub(super) fn read(
        &mut self,
        table: &Table,
        scan: VersionScan<'_>,
        mut visit: impl FnMut(&[u8], u64) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        if table.columns.iter().any(holds_large_object) {
            return self.read_whole(table, |row, objects| {
                visit(row.line, xxh3_64_with_seed(row.line, objects))
            });
        }
        let Input { database, progress } = &mut self.input;
        let mut result = Ok(());
        let read = database.read_versions(scan, &mut |line, version| {
            result = stop_if_asked(progress).and_then(|()| visit(line, version));
            if result.is_ok() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        if let Some(read) = read {
            read?;
            return result;
        }
        self.input
            .lines(Scan::all(table.index), |_, line| visit(line, xxh3_64(line)))
            .map(drop)
    }

    /// Passes each row with all its values to `visit`, with the hash of the large objects that it names.
    pub(super) fn read_whole(
        &mut self,
        table: &Table,
        mut visit: impl FnMut(Row<'_>, u64) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let all = Vec::from_iter(0..table.columns.len());
        let holders = Vec::from_iter(
            all.iter()
                .filter(|&&at| holds_large_object(&table.columns[at])),
        );
        let read = self.input.rows(table, &all, |row| {
            let mut objects = 0_u64;
            for &&column in &holders {
                let ids = row
                    .value(column)?
                    .map(|value| value.text)
                    .unwrap_or_default();
                for id in ids
                    .split(['{', ',', '}'])
                    .filter_map(|id| id.parse::<u32>().ok())
                {
                    objects = objects.wrapping_add(*self.large_objects.get(&id).unwrap_or(&0));
                }
            }
            visit(row, objects)
        });
        read.map(drop)
    }
}
