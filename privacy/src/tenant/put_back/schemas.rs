//! Refuses a database whose schema differs from that of the snapshot in a way that matters for the rows of the tenant.

use std::collections::BTreeSet;

use connectors::database::ColumnType;

use super::{
    layout::{Group, Layout},
    refuse_any,
    wanted::Wanted,
};
use crate::{PrivacyError, schema::Table, subset::paths::Path};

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
        refuse_any(
            "the schema of the database differs from that of the snapshot",
            &Vec::from_iter(problems),
            "import the snapshot into an empty database, run the migrations of the application there, export it, and put \
             the tenant back from that snapshot",
        )
    }
}

impl Group {
    /// Describes the columns of the snapshot whose values do not fit.
    fn differences(&self, stored: &Table) -> Vec<String> {
        let columns = stored.columns.iter().filter(|column| !column.is_rowid);
        let difference = columns.filter_map(|column| {
            let label = format!("{}.{}", self.name, column.name);
            let Some(at) = self.position(&column.name) else {
                return Some(format!("the database has no column {label}"));
            };
            let (old, new) = (&column.domain, &self.domains[at]);
            let fits = match (&old.kind, &new.kind) {
                (ColumnType::Integer { max: old }, ColumnType::Integer { max: new }) => old <= new,
                (ColumnType::Text, ColumnType::Text) => {
                    !(old.ignores_padding || new.ignores_padding)
                        && old.len_max.unwrap_or(usize::MAX) <= new.len_max.unwrap_or(usize::MAX)
                }
                _ => false,
            };
            (!fits && !old.sql.eq_ignore_ascii_case(&new.sql))
                .then(|| format!("{label} has the type {}, and had {}", new.sql, old.sql))
        });
        difference.collect()
    }
}
