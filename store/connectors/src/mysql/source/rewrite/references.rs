//! Checks after a write the foreign keys that the caller cannot check before it.
//!
//! The caller knows no other database, and no generated column. And the lock of a row keeps new children out only if they refer to its
//! primary key.

use std::collections::BTreeSet;

use tables::database::{Description, TableChange};

use super::{
    sql::{BATCH_LEN_MAX, Constants, Rows, constants, has_any_key, pick},
    unchanged,
};
use crate::mysql::{client::Client, failure::Failure, literal::quote, source::Transaction};

const KEYS: &str = "SELECT CONSTRAINT_NAME, TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME, \
    REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_NAME IS NOT NULL \
    AND DATABASE() IN (TABLE_SCHEMA, REFERENCED_TABLE_SCHEMA)";

pub(super) struct Reference {
    name: String,
    child: End,
    parent: End,
}

struct End {
    /// Database and table, in quotes.
    name: String,
    /// Position in the description, or `None` in another database.
    table: Option<usize>,
    columns: Vec<String>,
}

impl Reference {
    pub(super) fn unchecked(transaction: &mut Transaction) -> Result<Vec<Self>, Failure> {
        // With `lower_case_table_names`, the URL can spell the name in another way than the catalog.
        let own: String = transaction.client.value("SELECT DATABASE()")?;
        let (mut rows, description) = (
            transaction.client.rows::<7>(KEYS)?,
            &transaction.description,
        );
        rows.sort();
        let all = rows.chunk_by(|a, b| a[..3] == b[..3]).map(|rows| Self {
            name: rows[0][0].clone(),
            child: End::new(description, &own, rows, 1),
            parent: End::new(description, &own, rows, 4),
        });
        let is_checked = |key: &Self| {
            let primary = key
                .parent
                .table
                .map(|at| &description.tables[at].keys.primary);
            primary.map(BTreeSet::from_iter) == Some(BTreeSet::from_iter(&key.parent.columns))
                && key.child.is_stored(description)
                && key.parent.is_stored(description)
        };
        Ok(all.filter(|key| !is_checked(key)).collect())
    }

    /// Fails if a change has left a child without its parent.
    pub(super) fn check(
        &self,
        client: &mut Client,
        table: &Rows<'_>,
        change: &TableChange<'_>,
    ) -> Result<(), Failure> {
        for (end, rows, side) in [
            (&self.parent, &change.deleted, 0),
            (&self.child, &change.inserted, 1),
        ] {
            if end.table != Some(change.shape.table) {
                continue;
            }
            let known = &change.shape.columns[..change.inserted_columns];
            let position = |name| known.iter().position(|own| own == name);
            let Some(positions) = end.columns.iter().map(position).collect::<Option<Vec<_>>>()
            else {
                return self.refuse_orphans(client, "TRUE");
            };
            let mut operands = pick(&table.operands, &positions);
            for (operand, column) in operands.iter_mut().zip(&self.child.columns) {
                operand.sql = quote(column);
            }
            let key = |record| constants(record).map(|row| pick(&row, &positions));
            let mut keys: BTreeSet<Constants<'_>> =
                rows.iter().copied().map(key).collect::<Result<_, _>>()?;
            for pair in &change.updated {
                let (own, other) = (key(pair[side])?, key(pair[1 - side])?);
                keys.extend((own != other).then_some(own));
            }
            for keys in Vec::from_iter(keys).chunks(BATCH_LEN_MAX) {
                self.refuse_orphans(client, &has_any_key(&operands, keys))?;
            }
        }
        Ok(())
    }

    fn refuse_orphans(&self, client: &mut Client, condition: &str) -> Result<(), Failure> {
        let Self {
            name,
            child,
            parent,
        } = self;
        let pairs = child.columns.iter().zip(&parent.columns);
        let joins = pairs.map(|(own, other)| format!("c.{}=p.{}", quote(own), quote(other)));
        let values = child
            .columns
            .iter()
            .map(|own| format!(" AND {} IS NOT NULL", quote(own)));
        let sql = format!(
            "SELECT 1 FROM {} c WHERE ({condition}){} AND (SELECT 1 FROM {} p WHERE {} LIMIT 1 LOCK IN SHARE MODE) IS NULL LIMIT 1",
            child.name,
            String::from_iter(values),
            parent.name,
            Vec::from_iter(joins).join(" AND ")
        );
        match client.raw_rows(&sql)?.is_empty() {
            true => Ok(()),
            false => Err(unchanged(
                format!(
                    "a row of {} would have no parent in {} (foreign key {name})",
                    child.name, parent.name
                ),
                "delete that reference first, or add its parent",
            )),
        }
    }
}

impl End {
    /// Reads the database, the table and the column, which begin at `start` in the rows of one key.
    fn new(
        description: &Description,
        own_database: &str,
        rows: &[[String; 7]],
        start: usize,
    ) -> Self {
        let (database, name) = (&rows[0][start], &rows[0][start + 1]);
        let table = description.tables.iter().position(|own| own.name == *name);
        Self {
            name: format!("{}.{}", quote(database), quote(name)),
            table: table.filter(|_| database == own_database),
            columns: rows.iter().map(|row| row[start + 2].clone()).collect(),
        }
    }

    /// Returns true if the rows of the caller have all columns.
    fn is_stored(&self, description: &Description) -> bool {
        self.table.is_some_and(|at| {
            let has = |name: &String| {
                description.tables[at]
                    .row_columns()
                    .any(|own| own.name == *name)
            };
            self.columns.iter().all(has)
        })
    }
}
