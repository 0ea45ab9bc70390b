//! Keeps a tenant from setting the columns that the map withholds from it.

use super::{Columns, inserted};
use crate::{
    PrivacyError,
    input::Row,
    subset::{
        placeholders::{Changes, Placeholders},
        withheld::Detail,
    },
    tenant::put_back::{
        Plan, Wanted,
        layout::{project, with_field},
        new_values::{Fate, Moving},
        refuse_any,
    },
};

/// Names of the flags that give rights over all tenants, without `is` and underscores.
const SUPERUSERS: [&str; 6] = [
    "superuser",
    "superadmin",
    "siteadmin",
    "sysadmin",
    "globaladmin",
    "instanceadmin",
];
/// Names of the flags that do so in some applications.
const ADMINISTRATORS: [&str; 2] = ["admin", "staff"];

impl Plan<'_> {
    /// Writes placeholders over these columns. Returns those in which the snapshot had none of its own.
    pub(super) fn withhold(
        &mut self,
        wanted: &Wanted,
        rows: &mut [Vec<Moving>],
    ) -> Result<Columns, PrivacyError> {
        let layout = &self.reader.layout;
        let scope = &self.reader.settled.scope;
        let mut replaced = Columns::new();
        let mut fields = Vec::new();
        for (at, group) in layout.groups.iter().enumerate() {
            let table = &layout.schema.tables[group.tables[0]];
            let positions = Vec::from_iter(table.columns.iter().map(|own| {
                group
                    .position(&own.name)
                    .filter(|&column| column < group.known)
            }));
            let hides = |column: usize, detail| {
                positions[column].is_some() && scope.hides(table.index, column, detail)
            };
            let detail = |row: &Moving| {
                if row.fate == Fate::Own {
                    Detail::All
                } else {
                    Detail::Listed
                }
            };
            let least = inserted(&rows[at]).map(detail).min();
            let columns = (0..positions.len())
                .filter(|&column| least.is_some_and(|least| hides(column, least)));
            let columns =
                Vec::from_iter(columns.map(|column| (column, hides(column, Detail::All))));
            if columns.is_empty() {
                continue;
            }
            let placeholders = Placeholders::new(&layout.schema, table, &columns, None)?;
            let had_placeholders = wanted.columns_with_placeholders(group);
            for (number, row) in (0..).zip(rows[at].iter_mut().filter(|row| row.is_inserted())) {
                let mut line = Vec::new();
                table.codec.begin_row(&mut line);
                for (column, position) in positions.iter().enumerate() {
                    match position {
                        Some(position) => table.codec.write_field(
                            column,
                            &project(&row.new.record, &[*position]),
                            &mut line,
                        ),
                        None => table.codec.write_value(column, None, &mut line),
                    }
                }
                table.codec.end_row(&mut line);
                let mut changes = Changes::new();
                let split = Row::split(table, number, &line, &mut fields)?;
                placeholders.replace(split, |column| hides(column, detail(row)), &mut changes)?;
                for (column, value) in changes {
                    let column = positions[column].expect("only known columns are hidden");
                    if layout.value(&row.new.record, column) != value {
                        let mut field = Vec::new();
                        layout.schema.syntax.encode(value.as_ref(), &mut field);
                        row.new.record = with_field(&row.new.record, column, &field);
                        replaced
                            .extend((!had_placeholders.contains(&column)).then_some((at, column)));
                    }
                }
            }
        }
        Ok(replaced)
    }

    /// Refuses flags that make a superuser, and warns of those that may.
    pub(super) fn check_privileges(&mut self, rows: &[Vec<Moving>]) -> Result<(), PrivacyError> {
        let layout = &self.reader.layout;
        let set = |names: &[&str]| {
            let mut found = Vec::new();
            for (group, rows) in layout.groups.iter().zip(rows) {
                for (column, name) in group.columns.iter().enumerate() {
                    let is_set = |row: &Moving| {
                        layout.value(&row.new.record, column).is_some_and(|value| {
                            !["", "0", "f", "false", "\\x00"].contains(&&*value.text)
                        })
                    };
                    if names.contains(
                        &name
                            .to_lowercase()
                            .replace('_', "")
                            .trim_start_matches("is"),
                    ) && inserted(rows).any(is_set)
                    {
                        found.push(format!("{}.{name}", group.name));
                    }
                }
            }
            found
        };
        let hint = "list them under `withhold` in the map, so that they get placeholders";
        refuse_any(
            "the tenant's rows have flags that give rights over other tenants",
            &set(&SUPERUSERS),
            hint,
        )?;
        let doubtful = set(&ADMINISTRATORS).join(", ");
        if !doubtful.is_empty() {
            self.withheld.push(format!("the tenant's rows have these flags: {doubtful}; if they give rights over other tenants, {hint}"));
        }
        Ok(())
    }
}
