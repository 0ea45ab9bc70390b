//! Finds the lines that match no row of a filled table. They are probably wrong, and tenants would lack these rows without a word.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::{
    database::Scan,
    schema::{Schema, Table},
};

use super::decisions::Undecided;
use crate::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::{ReferenceKind, ResolvedMap, has_values},
    subset::Scope,
};

/// Number of rows that are read first. A right line usually matches one of them.
const SAMPLE_LEN: u64 = 100;

/// Evidence about one key of a line, from all partitions of its table.
#[derive(Default)]
struct Evidence {
    table: usize,
    is_filled: bool,
    has_match: bool,
    /// The first two ids that no tenant has.
    strangers: BTreeSet<String>,
}

impl Scope {
    /// Makes these lines open decisions. They select no rows anyway, so a selection that skips this has the same ones.
    pub(crate) fn find_idle_lines(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        map: &ResolvedMap,
    ) -> Result<(), PrivacyError> {
        let mut all = BTreeMap::<String, Evidence>::new();
        self.try_columns(input, schema, map, &mut all)?;

        let tenants = (0..schema.tables.len()).map(|at| ("when", at, self.tenant_values(at)));
        let members = map
            .references
            .iter()
            .filter(|one| one.kind == ReferenceKind::Part && self.has_persons(one.child.table))
            .map(|one| ("members-when", one.parents[0].table, &one.parent_when[..]));
        for (key, at, values) in tenants.chain(members).filter(|one| !one.2.is_empty()) {
            let table = &schema.tables[at];
            let columns: Vec<usize> = values.iter().map(|(column, _)| *column).collect();
            let what = format!("no row of {} has the values of `{key}`", table.name());
            let evidence = all.entry(what).or_default();
            evidence.gather(input, table, &columns, |evidence, row| {
                evidence.is_filled = true;
                evidence.has_match |= has_values(row, values)?;
                Ok(())
            })?;
        }

        for (what, evidence) in all {
            // A single id is that of a deleted tenant rather than a sign of a wrong column.
            let is_idle =
                evidence.is_filled && !evidence.has_match && evidence.strangers.len() != 1;
            if is_idle && self.undecided.iter().all(|one| one.table != evidence.table) {
                let hint = "correct the line in the map; if the rows are those of deleted tenants, add `missing = \"orphaned\"`";
                self.undecided
                    .push(Undecided::table(evidence.table, Problem::new(what, hint)));
            }
        }
        Ok(())
    }

    /// Looks for the key of a tenant in each `column` for which neither a foreign key nor `missing` vouches.
    fn try_columns(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        map: &ResolvedMap,
        all: &mut BTreeMap<String, Evidence>,
    ) -> Result<(), PrivacyError> {
        let Some(rules) = &self.rules else {
            return Ok(());
        };
        let mut ids = HashSet::new();
        let unproven = map.references.iter().filter(|one| {
            one.kind == ReferenceKind::TenantColumn && rules[one.child.table].missing.is_none()
        });
        for (number, reference) in unproven.enumerate() {
            let key = reference.key().columns[0];
            let domain = &schema.tables[reference.key().table].columns[key].domain;
            for tenants in reference.parents.iter().filter(|_| number == 0) {
                input.rows(&schema.tables[tenants.table], &tenants.columns, |row| {
                    let id = self.tenant_in(row, tenants.columns[0])?;
                    ids.extend(id.map(|id| domain.canonical(&id).into_owned()));
                    Ok(())
                })?;
            }

            let table = &schema.tables[reference.child.table];
            let column = reference.child.columns[0];
            let what = format!("{} has the key of no tenant", table.label(column));
            let evidence = all.entry(what).or_default();
            evidence.gather(input, table, &[column], |evidence, row| {
                let Some(text) = self.tenant_in(row, column)? else {
                    return Ok(());
                };
                evidence.is_filled = true;
                let named = match &reference.path {
                    Some(path) => {
                        let keys = reference.keys_in_json(row, path)?;
                        keys.into_iter().map(|key| key.text).collect()
                    }
                    None => vec![text],
                };
                for id in &named {
                    let id = domain.canonical(id);
                    evidence.has_match |= ids.contains(&*id);
                    if evidence.strangers.len() < 2 {
                        evidence.strangers.insert(id.into_owned());
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl Evidence {
    /// Passes the first rows of a table to `add`, and then all rows if none has matched.
    fn gather(
        &mut self,
        input: &mut Input<'_>,
        table: &Table,
        columns: &[usize],
        add: impl Fn(&mut Self, Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        self.table = table.index;
        let mut fields = Vec::new();
        for limit in [Some(SAMPLE_LEN), None] {
            let scan = Scan {
                table: table.index,
                columns: Some(columns),
                limit,
            };
            let count = input.lines(scan, |number, line| {
                add(self, Row::split(table, number, line, &mut fields)?)
            })?;
            if self.has_match || count < SAMPLE_LEN {
                break;
            }
        }
        Ok(())
    }
}
