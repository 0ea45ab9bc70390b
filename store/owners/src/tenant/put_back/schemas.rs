//! Refuses a database whose schema differs from that of the snapshot in a way that matters for the rows of the tenant.

use std::collections::BTreeSet;

use tables::{
    schema::Table,
    values::{Type, TypeKind},
};

use super::{
    Plan,
    layout::{Group, Layout},
    refuse_any,
    wanted::Wanted,
};
use crate::{PrivacyError, subset::paths::Path};

impl Layout {
    pub(super) fn compare_schemas(&mut self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let (mut problems, mut new_columns) = (BTreeSet::new(), BTreeSet::new());
        for stored in wanted.schema.user_tables() {
            let (name, path) = (stored.name(), wanted.subset.path(stored.index));
            let live = self.schema.named(name).first().map(|table| table.index);
            let Some(group) = live
                .and_then(|at| self.group_of[at])
                .map(|at| &self.groups[at])
            else {
                if path.has_owners() && !wanted.lines[stored.index].is_empty() {
                    problems.insert(format!("the database has no table {name}"));
                }
                continue;
            };
            let tenant = path.column().map(|at| &stored.columns[at].name);
            // Other partitions decide for an excluded one. In an excluded table, the tenant would seem to have had no rows.
            let is_read = |part: &&Table| wanted.subset.path(part.index) != Path::Excluded;
            if (path == Path::Excluded && wanted.schema.named(name).iter().any(is_read))
                || !(path.has_owners() || group.path.has_owners())
            {
                continue;
            } else if path.has_owners() != group.path.has_owners()
                || tenant != group.tenant_column.map(|at| &group.columns[at])
            {
                problems.insert(format!(
                    "the rows of {name} belong to tenants in another way"
                ));
            }
            problems.extend(group.differences(stored));
            let table = &self.schema.tables[group.tables[0]];
            for (at, column) in group.columns.iter().enumerate().skip(group.known) {
                let mut declared = table.description.columns.iter();
                let has_default = declared.any(|own| {
                    own.name == *column && (own.default.is_some() || own.identity.is_some())
                });
                if group.key.contains(&at) || (group.domains[at].is_required && !has_default) {
                    problems.insert(format!(
                        "{name}.{column} needs a value, but the snapshot has none"
                    ));
                }
                new_columns.insert(format!("{name}.{column}"));
            }
        }
        if !new_columns.is_empty() {
            self.warnings.push(format!(
                "the snapshot lacks these columns, so rows keep their values, and inserted rows get the defaults: {}",
                Vec::from_iter(new_columns).join(", ")
            ));
        }
        refuse_differences(&Vec::from_iter(problems))
    }
}

impl Plan<'_> {
    /// Refuses the values that their columns have taken at the time of the snapshot, and take no longer.
    pub(super) fn check_values(&self, wanted: &Wanted) -> Result<(), PrivacyError> {
        let (layout, mut cases) = (self.layout(), Vec::new());
        for (at, (group, diff)) in layout.groups.iter().zip(&self.diffs).enumerate() {
            let inserted = diff.inserted.iter().map(|&row| &self.expected[at][row]);
            let rows = (inserted.chain(&self.added[at]).map(|row| &row.record))
                .chain(diff.updated.iter().map(|(_, new)| new));
            let stored = wanted.schema.named(&group.name).first().copied();
            for column in stored.iter().flat_map(|table| &table.columns) {
                let Some(position) = group.position(&column.name) else {
                    continue;
                };
                let (old, new) = (&column.domain, &group.domains[position]);
                let needs_value = new.is_required && !old.is_required;
                let is_gone = |label: &&String| !new.is_text() && !new.labels().contains(label);
                let gone = Vec::from_iter(old.labels().iter().filter(is_gone));
                if !needs_value && gone.is_empty() {
                    continue;
                }
                cases.extend(rows.clone().find_map(|row| {
                    let problem = match layout.value(row, position) {
                        None if needs_value => "refuses the NULL",
                        Some(value) if gone.iter().any(|label| **label == value.text) => {
                            "lacks the label"
                        }
                        _ => return None,
                    };
                    let name = layout.name_of(group, row);
                    Some(format!(
                        "{}.{} now {problem} of {name}",
                        group.name, column.name
                    ))
                }));
            }
        }
        refuse_differences(&cases)
    }
}

fn refuse_differences(cases: &[String]) -> Result<(), PrivacyError> {
    refuse_any(
        "the schema of the database differs from that of the snapshot",
        cases,
        "import the snapshot into an empty database, run the migrations of the application there, export it, and put the \
         tenant back from that snapshot",
    )
}

impl Group {
    /// Describes the columns of the snapshot whose values do not fit.
    pub(super) fn differences(&self, stored: &Table) -> Vec<String> {
        let columns = stored.columns.iter().filter(|column| !column.is_rowid);
        let difference = columns.filter_map(|column| {
            let label = format!("{}.{}", self.name, column.name);
            let Some(at) = self.position(&column.name) else {
                return Some(format!("the database has no column {label}"));
            };
            let (old, new) = (&column.domain, &self.domains[at]);
            let fits = match (&old.kind, &new.kind) {
                (TypeKind::Integer { .. }, TypeKind::Integer { .. }) => {
                    old.integer_max() <= new.integer_max()
                }
                (TypeKind::Text { .. }, TypeKind::Text { .. }) => {
                    // A collation can ignore spaces too, but only a type of fixed length changes them.
                    let pads = |own: &Type| own.ignores_padding && own.sql.starts_with("char");
                    !(pads(old) || pads(new))
                        && old.len_max().unwrap_or(usize::MAX)
                            <= new.len_max().unwrap_or(usize::MAX)
                }
                // The name of such a type can list its labels. `check_values` refuses those that are gone.
                _ => !old.labels().is_empty() && !new.labels().is_empty(),
            };
            (!fits && !old.sql.eq_ignore_ascii_case(&new.sql))
                .then(|| format!("{label} has the type {}, and had {}", new.sql, old.sql))
        });
        difference.collect()
    }
}
