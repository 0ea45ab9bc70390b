//! Searches the rows for losses, and for values that the target cannot take at all.

use std::collections::BTreeMap;

use snapshot::source::SourceError;
use tables::{
    database::Database,
    values::{LossKind, Value},
};

use super::{Load, pairing::TablePair};
use crate::conversion::{Loss, examine::examples, scan::Tally};

/// Rows of a table that have the same problem in a column.
pub(super) struct Finding {
    /// Empty for the whole table.
    pub(super) column: String,
    pub(super) kind: LossKind,
    pub(super) rows: Tally,
    /// The column has a replacement for the values.
    pub(super) can_be_allowed: bool,
}

/// Findings by the index of their table in the schema.
pub(super) type Findings = BTreeMap<usize, Vec<Finding>>;

impl Load {
    /// Finds the losses. Unless `reads_all` is true or a loss is known, it leaves those of single values to the import.
    pub fn examine(
        &mut self,
        database: &mut dyn Database,
        reads_all: bool,
    ) -> Result<(), SourceError> {
        self.losses
            .extend(self.casts.iter().filter_map(|cast| cast.loss.clone()));
        for object in self
            .schema
            .left_out
            .iter()
            .filter(|object| object.loses_values)
        {
            self.losses.push(Loss {
                table: String::new(),
                column: object.kind.clone(),
                kind: LossKind::LeftOut,
                count: 0,
                example: String::new(),
                allowed: false,
            });
        }
        let mut findings = Findings::new();
        for &table in &self.missing {
            let (rows, _) = self.count_values(database, table, &[])?;
            let finding = Finding {
                column: String::new(),
                kind: LossKind::MissingTable,
                rows,
                can_be_allowed: true,
            };
            findings.insert(table, vec![finding]);
        }
        for pair in &self.pairs {
            findings.insert(pair.source, self.unpaired_columns(database, pair)?);
        }
        let reads_all = reads_all
            || !self.losses.is_empty()
            || findings
                .values()
                .flatten()
                .any(|finding| finding.rows.count > 0);
        for pair in self.pairs.iter().filter(|_| reads_all) {
            findings
                .entry(pair.source)
                .or_default()
                .extend(self.unfit_values(database, pair)?);
        }
        self.record(database, findings)?;
        self.propose_casts();
        Ok(())
    }

    /// Adds the findings that have rows to the losses and the refusals, each with the key of its first row.
    pub(super) fn record(
        &mut self,
        database: &mut dyn Database,
        findings: Findings,
    ) -> Result<(), SourceError> {
        for (table, mut findings) in findings {
            findings.retain(|finding| finding.rows.count > 0);
            if findings.is_empty() {
                continue;
            }
            let table = &self.schema.tables[table];
            let firsts = findings.iter().map(|finding| finding.rows.first);
            let (examples, _) = examples(&mut self.scanner(database), table, firsts)?;
            for finding in findings {
                let list = if finding.can_be_allowed {
                    &mut self.losses
                } else {
                    &mut self.refusals
                };
                list.push(Loss {
                    table: table.source_name.clone(),
                    column: finding.column,
                    kind: finding.kind,
                    count: finding.rows.count,
                    example: examples[&finding.rows.first].clone(),
                    allowed: false,
                });
            }
        }
        Ok(())
    }

    /// Returns the values without a column, and the columns that need a value and get none.
    fn unpaired_columns(
        &self,
        database: &mut dyn Database,
        pair: &TablePair,
    ) -> Result<Vec<Finding>, SourceError> {
        let unfilled = Vec::from_iter(
            pair.further_columns()
                .filter(|column| column.is_required && !column.has_default),
        );
        if pair.missing.is_empty() && unfilled.is_empty() {
            return Ok(Vec::new());
        }
        let (all, with_values) = self.count_values(database, pair.source, &pair.missing)?;
        let lost = pair
            .missing
            .iter()
            .zip(with_values)
            .map(|(column, rows)| Finding {
                column: self.schema.tables[pair.source].columns[*column]
                    .name
                    .clone(),
                kind: LossKind::MissingColumn,
                rows,
                can_be_allowed: true,
            });
        let refused = unfilled.iter().map(|column| Finding {
            column: column.name.clone(),
            kind: LossKind::MissingValue,
            rows: all,
            can_be_allowed: false,
        });
        Ok(lost.chain(refused).collect())
    }

    /// Returns all rows of a table, and for each of some columns those in which it is not NULL.
    pub(super) fn count_values(
        &self,
        database: &mut dyn Database,
        table: usize,
        columns: &[usize],
    ) -> Result<(Tally, Vec<Tally>), SourceError> {
        let table = &self.schema.tables[table];
        let mut all = Tally::default();
        let mut with_values = vec![Tally::default(); columns.len()];
        let typed = self.typed(table, columns.iter().copied());
        self.scanner(database)
            .scan(table, &typed, |reader, line, row| {
                all.count(row);
                reader.read(line, |at, value| {
                    if value != Value::Null {
                        with_values[at].count(row);
                    }
                })
            })?;
        Ok((all, with_values))
    }

    fn unfit_values(
        &self,
        database: &mut dyn Database,
        pair: &TablePair,
    ) -> Result<Vec<Finding>, SourceError> {
        let columns = Vec::from_iter(&pair.columns);
        let mut found = BTreeMap::<_, Tally>::new();
        self.scan_fitted(database, pair, &columns, |row, at, fitted| {
            let is_refused = matches!(fitted.value, Value::Null) && pair.needs_value(columns[at]);
            if let Some(kind) = fitted.loss.or(is_refused.then_some(LossKind::MissingValue)) {
                found
                    .entry((columns[at].source, kind, !is_refused))
                    .or_default()
                    .count(row);
            }
        })?;
        let table = &self.schema.tables[pair.source];
        let findings = found
            .into_iter()
            .map(|((column, kind, can_be_allowed), rows)| Finding {
                column: table.columns[column].name.clone(),
                kind,
                rows,
                can_be_allowed,
            });
        Ok(findings.collect())
    }
}
