//! Judges the columns that have the name of a tenant column, but no reference.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use tables::{database::Scan, schema::Table};

use super::{
    columns::{ColumnId, Doubt, Search, TenantColumns, is_named_after},
    namesakes,
};
use crate::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::Role,
    model::{
        Model,
        names::{short_name, words},
    },
};

/// Number of rows among which a tenant column nearly always has the key of a tenant.
const SAMPLE_LEN: u64 = 100;

impl Search<'_> {
    /// Finds the tenant columns, and the columns that may be ones.
    pub(super) fn run(
        &self,
        input: &mut Input<'_>,
        model: &Model<'_>,
    ) -> Result<TenantColumns, PrivacyError> {
        let schema = self.schema;
        let denied = (self.map.not_tenant.iter()).flat_map(|name| schema.columns_named(name));
        let denied: BTreeSet<ColumnId> =
            (denied.map(|(table, column)| (table.index, column))).collect();
        let (mut named, key) = self.named(&denied)?;
        let mut found = TenantColumns {
            by_table: self.follow(&named),
            key,
            ..TenantColumns::default()
        };
        let mut unexplained = self.unexplained(&found)?;
        unexplained.retain(|column| !denied.contains(column));
        let alien = match key.filter(|_| !unexplained.is_empty()) {
            Some(key) => self.without_keys(input, key, &unexplained)?,
            None => BTreeSet::new(),
        };
        let mut rivals = self.rivals(model, key);
        if let Some(key) = key.filter(|_| !unexplained.is_empty()) {
            let columns = unexplained.difference(&alien).copied();
            for (id, tables) in namesakes::find(input, schema, key, columns)? {
                rivals.entry(id).or_insert(tables);
            }
        }
        for &id in unexplained.difference(&alien) {
            let (table, column) = (&schema.tables[id.0], id.1);
            let rivals = rivals.get(&self.groups.same_in_first(schema, id));
            if rivals.is_none() && found.by_table[id.0] == Some(column) {
                found.unproven.extend(key.map(|_| id.0));
            } else {
                let doubt = self.doubt(table, column, key, rivals);
                found.doubts.insert(id, doubt);
            }
        }
        named.retain(|id| !alien.contains(id) && !found.doubts.contains_key(id));
        found.by_table = self.follow(&named);
        Ok(found)
    }

    /// Returns the columns that have the name of a tenant column, but that no reference connects to a key.
    fn unexplained(&self, found: &TenantColumns) -> Result<BTreeSet<ColumnId>, Problem> {
        let schema = self.schema;
        let known = schema.tables.iter().zip(&found.by_table);
        let known = known.filter_map(|(table, column)| {
            let column = column.filter(|column| table.primary != [*column])?;
            Some(table.columns[column].name.to_ascii_lowercase())
        });
        let is_dotted = self.tenant.column.contains('.');
        let names: HashSet<String> = match is_dotted {
            true => known.collect(),
            false => [self.tenant.column.to_ascii_lowercase()].into(),
        };
        let mut explained = HashSet::new();
        for reference in &self.references {
            let child = &reference.child;
            let columns = child.columns.iter().map(|column| (child.table, *column));
            explained.extend(
                columns.filter(|&id| {
                    !reference.is_plain() || self.groups.key_of(schema, id).is_some()
                }),
            );
        }
        let tenants = found.key.map(|key| schema.tables[key.0].name());
        let mut unexplained = BTreeSet::new();
        for table in schema.tables.iter().filter(|table| {
            self.resolved.roles[table.index] == Role::Ordinary
                && !self.in_tenant_schema[table.index]
                && Some(table.name()) != tenants
        }) {
            let own = found.by_table[table.index];
            let has_name = |name: &str| names.contains(&name.to_ascii_lowercase());
            let mut generated = schema.generated(table).filter(|_| own.is_none());
            if let Some(column) = generated.find(|column| has_name(&column.name)) {
                return Err(Problem::new(
                    format!(
                        "cannot read the tenant from {}.{}: the column is generated",
                        table.name(),
                        column.name
                    ),
                    "make it an ordinary column, or exclude the table",
                ));
            }
            let columns = (0..table.columns.len()).filter(|&column| {
                has_name(&table.columns[column].name)
                    && own.is_none_or(|own| own == column && !is_dotted)
            });
            let columns = columns.map(|column| (table.index, column));
            unexplained.extend(columns.filter(|id| !explained.contains(id)));
        }
        Ok(unexplained)
    }

    /// Returns those of some columns that have values, of which none is the key of a tenant.
    fn without_keys(
        &self,
        input: &mut Input<'_>,
        key: ColumnId,
        columns: &BTreeSet<ColumnId>,
    ) -> Result<BTreeSet<ColumnId>, PrivacyError> {
        let (schema, tenants) = (self.schema, &self.schema.tables[key.0]);
        let domain = &tenants.columns[key.1].domain;
        // A difference in case or spaces gets a warning later.
        let normal = |text: &str| domain.canonical(text.trim()).to_lowercase();
        let mut keys = HashSet::from([normal(&self.tenant.value)]);
        for (table, column) in schema.find_column(&tenants.label(key.1))? {
            input.rows(table, &[column], |row| {
                keys.extend(row.value(column)?.map(|value| normal(&value.text)));
                Ok(())
            })?;
        }
        // The partitions of a table count together.
        let mut has_keys = BTreeMap::<String, bool>::new();
        for limit in [Some(SAMPLE_LEN), None] {
            for &(index, column) in columns {
                let (table, mut fields) = (&schema.tables[index], Vec::new());
                let (label, mut found) = (table.label(column), None);
                if has_keys.get(&label) == Some(&true) {
                    continue;
                }
                let scan = Scan {
                    table: index,
                    columns: Some(&[column]),
                    limit,
                };
                input.lines(scan, |number, line| {
                    let value = Row::split(table, number, line, &mut fields)?.value(column)?;
                    found = found.max(value.map(|value| keys.contains(&normal(&value.text))));
                    Ok(())
                })?;
                has_keys.extend(found.map(|found| (label, found)));
            }
        }
        let is_alien =
            |id: &ColumnId| has_keys.get(&schema.tables[id.0].label(id.1)) == Some(&false);
        Ok(columns.iter().copied().filter(is_alien).collect())
    }

    /// Returns for some columns without a reference the tables that their name suggests as much as the table of tenants.
    fn rivals(&self, model: &Model<'_>, key: Option<ColumnId>) -> BTreeMap<ColumnId, Vec<usize>> {
        let Some(key) = key else {
            return BTreeMap::new();
        };
        let tables = &self.schema.tables;
        let guessed = (model.guesses.iter()).map(|guess| (guess.child, vec![guess.parent]));
        let open = model.open.iter();
        let open = open.map(|open| ((open.table, open.column), open.candidates.clone()));
        let prefix = |table: usize| words(short_name(&tables[table])).into_iter().next();
        let rivals = guessed.chain(open).map(|(id, mut candidates)| {
            let fits = is_named_after(&tables[id.0].columns[id.1].name, &tables[key.0]);
            candidates.retain(|&other| {
                !self.groups.leads_to(other, key) && (!fits || prefix(other) == prefix(id.0))
            });
            (id, candidates)
        });
        rivals.filter(|(_, rivals)| !rivals.is_empty()).collect()
    }

    fn doubt(
        &self,
        table: &Table,
        column: usize,
        key: Option<ColumnId>,
        rivals: Option<&Vec<usize>>,
    ) -> Doubt {
        let (tables, value) = (&self.schema.tables, &self.tenant.value);
        let what = format!("cannot tell if {} names the tenant", table.label(column));
        let (Some(key), Some(rivals)) = (key, rivals) else {
            let name = &table.columns[column].name;
            let hint = format!(
                "if it does, pass `--tenant {name}={value}`; otherwise declare its [[reference]], or list it in `not-tenant`; `--draft` prints a map"
            );
            return Doubt {
                problem: Problem::new(what, hint),
                rivals: None,
            };
        };
        let rivals = rivals.iter().map(|&rival| &tables[rival]);
        let rivals = rivals.map(|rival| match rival.primary[..] {
            [key] => rival.label(key),
            _ => rival.name().to_owned(),
        });
        let keys = Vec::from_iter([tables[key.0].label(key.1)].into_iter().chain(rivals));
        let options = (keys.iter()).map(|key| format!("`--tenant {key}={value}`"));
        let rivals = format!("it can refer to {}", keys.join(" or "));
        let hint = format!(
            "name the key of the tenants with {}, and declare the [[reference]] of the column; `--draft` prints a map",
            Vec::from_iter(options).join(" or ")
        );
        Doubt {
            problem: Problem::new(format!("{what}: {rivals}"), hint),
            rivals: Some(rivals),
        }
    }
}
