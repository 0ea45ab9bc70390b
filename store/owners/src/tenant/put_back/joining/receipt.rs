//! Describes the rows that a tenant has brought, so that a later transaction can find and compare them.

use std::collections::{BTreeSet, HashSet};

use protocol::manifest::OmissionKind;
use protocol::{
    content::{ContentHash, ContentKey},
    migration::Content,
};
use serde::{Deserialize, Serialize};
use snapshot::progress::Progress;
use tables::database::{Record, Writer, fields};
use xxhash_rust::xxh3::xxh3_64;

use super::{Columns, Joining, inserted};
use crate::{
    PrivacyError,
    tenant::put_back::{
        Credentials, Wanted,
        checks::find,
        layout::{Layout, project},
        new_values::{Fate, Moving},
        omissions,
        present::Reader,
    },
};

/// Maximum number of rows of a table by which the tenant is recognised.
const SAMPLE_LEN_MAX: usize = 64;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Receipt {
    /// Id of the tenant in the target.
    pub tenant: String,
    pub tables: Vec<TableReceipt>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TableReceipt {
    pub table: String,
    /// Positions of its partitions among the tables of the snapshot.
    pub parts: Vec<usize>,
    /// Inserted rows as the snapshot has them. New keys would count the rows of others.
    pub content: Content,
    /// Columns in which some values of the snapshot do not arrive.
    pub replaced: BTreeSet<String>,
    /// Columns that are compared.
    columns: Vec<String>,
    /// Inserted rows as the target must have them.
    written: Content,
    sample: Vec<u64>,
    /// Keys of the inserted rows that are not the tenant's.
    persons: Vec<Record>,
}

/// State of the tenant with the id of a receipt.
#[derive(Debug, Default)]
pub struct Holding {
    /// Has an item for each table. It equals [`TableReceipt::content`] if the tenant has exactly the inserted rows.
    pub contents: Vec<Content>,
    pub rows: usize,
    /// Number of the rows that were looked for.
    pub sampled: usize,
    /// Number of these that the tenant has.
    pub recognised: usize,
}

/// Rows of one table before they are written.
#[derive(Debug)]
pub(super) struct Arriving {
    table: String,
    parts: Vec<usize>,
    columns: Vec<String>,
    key: Vec<usize>,
    replaced: BTreeSet<String>,
    rows: Vec<Moving>,
}

impl Arriving {
    pub(super) fn all(
        layout: &Layout,
        wanted: &Wanted,
        rows: &[Vec<Moving>],
        replaced: &Columns,
    ) -> Vec<Self> {
        let cut = wanted.subset.omissions(&wanted.schema);
        let mut parts = vec![Vec::new(); rows.len()];
        for table in &wanted.schema.tables {
            if let Some((_, at)) = layout.place_of(table) {
                parts[at].push(table.index);
            }
        }
        let mut all = Vec::new();
        for ((at, group), parts) in layout.groups.iter().enumerate().zip(parts) {
            let rows = Vec::from_iter(inserted(&rows[at]).cloned());
            if !rows.is_empty() || (group.path.has_owners() && !parts.is_empty()) {
                let own = replaced
                    .range((at, 0)..(at + 1, 0))
                    .map(|&(_, column)| column);
                let columns = own.chain(omissions::columns(&cut, OmissionKind::Links, group));
                all.push(Self {
                    table: group.name.clone(),
                    parts,
                    columns: group.columns[..group.known].to_vec(),
                    key: group.key.clone(),
                    replaced: columns
                        .map(|column| group.columns[column].clone())
                        .collect(),
                    rows,
                });
            }
        }
        all
    }

    fn receipt(&self, key: &ContentKey, trigger_columns: &[String]) -> TableReceipt {
        let is_compared = |&column: &usize| {
            !trigger_columns.contains(&format!("{}.{}", self.table, self.columns[column]))
        };
        let (compared, others): (Vec<_>, Vec<_>) = (0..self.columns.len()).partition(is_compared);
        let name = |&column: &usize| self.columns[column].clone();
        let written = |row: &Moving| select(&row.new.record, &compared);
        let with_fate = |fate| self.rows.iter().filter(move |row| row.fate == fate);
        TableReceipt {
            table: self.table.clone(),
            parts: self.parts.clone(),
            content: content(key, self.rows.iter().map(|row| &row.old)),
            replaced: others
                .iter()
                .map(name)
                .chain(self.replaced.clone())
                .collect(),
            columns: compared.iter().map(name).collect(),
            written: content(key, self.rows.iter().map(written)),
            sample: with_fate(Fate::Own)
                .take(SAMPLE_LEN_MAX)
                .map(|row| xxh3_64(&written(row)))
                .collect(),
            persons: with_fate(Fate::Added)
                .map(|row| project(&row.new.record, &self.key))
                .collect(),
        }
    }
}

impl Joining {
    /// Names the columns in which the rows get NULL or a placeholder.
    #[must_use]
    pub fn replaced(&self) -> Vec<String> {
        self.tables
            .iter()
            .flat_map(|one| {
                one.replaced
                    .iter()
                    .map(|column| format!("{}.{column}", one.table))
            })
            .collect()
    }

    /// `trigger_columns` keep the values of their triggers, and are not compared.
    #[must_use]
    pub fn receipt(self, key: &ContentKey, trigger_columns: &[String]) -> Receipt {
        Receipt {
            tables: self
                .tables
                .iter()
                .map(|table| table.receipt(key, trigger_columns))
                .collect(),
            tenant: self.tenant,
        }
    }
}

impl Receipt {
    /// Reads the rows that the map of `wanted` gives to the tenant now.
    pub fn read_back(
        &self,
        database: &mut dyn Writer,
        wanted: &Wanted,
        key: &ContentKey,
        progress: &Progress,
    ) -> Result<Holding, PrivacyError> {
        let mut reader = Reader::new(database, wanted, Credentials::Leave, progress)?;
        if let Some(tenant) = &mut reader.request.tenant {
            tenant.value.clone_from(&self.tenant);
        }
        let own = reader.read(database, false)?.own;
        let mut holding = Holding {
            rows: own.iter().map(Vec::len).sum(),
            ..Holding::default()
        };
        for table in &self.tables {
            let mut rows = Vec::new();
            if let Some((group, own)) = reader
                .layout
                .groups
                .iter()
                .zip(&own)
                .find(|(group, _)| group.name == table.table)
            {
                let persons = find(database, (group, &group.key), &table.persons, false)?;
                let persons: HashSet<&Record> = persons.iter().map(|(_, record)| record).collect();
                let own = own
                    .iter()
                    .map(|row| &row.record)
                    .filter(|record| !persons.contains(record));
                let columns =
                    Vec::from_iter(table.columns.iter().filter_map(|name| group.position(name)));
                rows.extend(
                    own.chain(persons.iter().copied())
                        .map(|record| select(record, &columns)),
                );
            }
            let hashes: HashSet<u64> = rows.iter().map(|row| xxh3_64(row)).collect();
            holding.sampled += table.sample.len();
            holding.recognised += table
                .sample
                .iter()
                .filter(|hash| hashes.contains(hash))
                .count();
            let found = content(key, rows.iter());
            holding.contents.push(if found == table.written {
                table.content.clone()
            } else {
                // A real hash would let the holders of the snapshot guess the new keys.
                Content {
                    bytes: 0,
                    rows: found.rows,
                    hash: ContentHash::default().to_string(),
                }
            });
        }
        Ok(holding)
    }
}

/// Does the same as [`project`] with one pass over the record.
fn select(record: &[u8], columns: &[usize]) -> Record {
    let all = Vec::from_iter(fields(record));
    Vec::from_iter(
        columns
            .iter()
            .filter_map(|&column| all.get(column).copied()),
    )
    .join(&b'\n')
}

fn content(key: &ContentKey, records: impl Iterator<Item = impl AsRef<[u8]>>) -> Content {
    let mut sum = ContentHash::default();
    let mut bytes = 0;
    let mut rows = 0;
    for record in records {
        sum += key.item(record.as_ref());
        bytes += record.as_ref().len() as u64;
        rows += 1;
    }
    Content {
        bytes,
        rows: Some(rows),
        hash: sum.to_string(),
    }
}
