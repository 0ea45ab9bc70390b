//! Compares a map with the schema of its live database. Restores skip these checks, because older schemas differ.

use std::collections::{HashMap, HashSet};

use tables::schema::Schema;

use super::{Map, Reference, ReferenceKind};
use crate::{PrivacyError, Problem};

type ColumnId = (usize, usize);

impl Map {
    /// Fails if the map has undecided entries, and names their lines.
    pub fn refuse_open(&self) -> Result<(), PrivacyError> {
        let undecided = |name: &String| {
            let problem = Problem::new(
                format!("{name} is not decided yet"),
                "declare the [[reference]] of the column, or list the table in `shared` or `exclude`; then remove the entry from `open`",
            );
            self.places.locate("open", name, problem)
        };
        PrivacyError::check(self.open.iter().map(undecided).collect())
    }

    /// Fails if a column of the map is missing, or a reference contradicts a foreign key.
    pub(super) fn check(&self, schema: &Schema) -> Result<(), PrivacyError> {
        let tenant = self.tenant.iter().filter(|key| key.contains('.'));
        let columns = (tenant.map(|name| ("tenant", name)))
            .chain(self.not_tenant.iter().map(|name| ("not-tenant", name)))
            .chain(self.secret.iter().map(|name| ("secret", name)))
            .chain(self.not_secret.iter().map(|name| ("not-secret", name)))
            .chain(self.withhold.iter().map(|name| ("withhold", name)))
            .filter(|(key, _)| *key == "tenant" || !self.is_lenient);
        let mut problems: Vec<Problem> = columns
            .filter(|(_, name)| schema.columns_named(name).is_empty())
            .filter_map(|(key, name)| {
                let problem = schema.find_column(name).err()?;
                Some(self.places.locate(key, name, problem.into()))
            })
            .collect();
        if !self.references.is_empty() {
            let constraints = Self::default().all_references(schema)?.references;
            let keys = ForeignKeys::new(&constraints);
            for declared in self
                .references
                .iter()
                .filter(|one| one.kind != ReferenceKind::TenantColumn)
            {
                let resolved = declared.resolve(schema).unwrap_or_default();
                let found = (resolved.iter()).find_map(|own| keys.contradiction(schema, own));
                problems.extend(found.map(|problem| declared.locate(problem)));
            }
        }
        PrivacyError::check(problems)
    }

    /// Fails if the rules for personal data name a table that does not exist, or `Map::check` fails.
    pub fn check_personal(&self, schema: &Schema) -> Result<(), PrivacyError> {
        let plain = |name: &&String| !name.contains(['*', '?', '[', '{']);
        let harmless = self.not_personal.iter().filter(plain);
        let names = (self.personal.keys().map(|name| ("personal", name)))
            .chain(harmless.map(|name| ("not-personal", name)));
        let missing = names
            .filter(|(_, name)| schema.matching(name).is_empty())
            .filter_map(|(key, name)| {
                let mut problem = schema.find(name).err()?;
                problem.hint += "; if the table was dropped, remove it from the map";
                Some(self.places.locate(key, name, problem.into()))
            });
        PrivacyError::check(missing.collect())?;
        self.check(schema)
    }
}

/// Foreign keys by each of their columns, with the column that it refers to.
struct ForeignKeys<'a>(HashMap<ColumnId, Vec<(ColumnId, &'a Reference)>>);

impl<'a> ForeignKeys<'a> {
    fn new(constraints: &'a [Reference]) -> Self {
        let mut keys = HashMap::<_, Vec<_>>::new();
        for reference in constraints {
            for (from, to) in pairs(reference) {
                keys.entry(from).or_default().push((to, reference));
            }
        }
        Self(keys)
    }

    /// Returns a column, and all that it refers to in any number of steps.
    fn ancestors(&self, column: ColumnId) -> HashSet<ColumnId> {
        let (mut found, mut pending) = (HashSet::new(), vec![column]);
        while let Some(next) = pending.pop() {
            if found.insert(next) {
                pending.extend(self.0.get(&next).into_iter().flatten().map(|(to, _)| *to));
            }
        }
        found
    }

    /// Returns a problem if a foreign key says that the two ends of a reference hold the keys of different tables.
    fn contradiction(&self, schema: &Schema, declared: &Reference) -> Option<Problem> {
        if declared.path.is_some() {
            return None;
        }
        let is_primary = |(table, column): ColumnId| schema.tables[table].primary == [column];
        let (_, known) = pairs(declared).find_map(|(from, to)| {
            // A reference in the other direction starts at a key, and can end at a column without a constraint.
            let known = match is_primary(from) && !is_primary(to) {
                true => self.0.get(&to)?,
                false => self.0.get(&from)?,
            };
            (self.ancestors(from).is_disjoint(&self.ancestors(to))).then(|| known[0])
        })?;
        let label = |reference: &Reference| {
            let key = &reference.parents[0];
            let names = key
                .columns
                .iter()
                .map(|&column| &*schema.tables[key.table].columns[column].name);
            format!(
                "{}.{}",
                reference.label(schema),
                names.collect::<Vec<_>>().join("+")
            )
        };
        Some(Problem::new(
            format!(
                "the reference {} contradicts the foreign key {}",
                label(declared),
                label(known)
            ),
            "remove the reference: the foreign key needs no entry",
        ))
    }
}

fn pairs(reference: &Reference) -> impl Iterator<Item = (ColumnId, ColumnId)> {
    let child = &reference.child;
    reference.parents.iter().flat_map(move |parent| {
        let columns = child.columns.iter().zip(&parent.columns);
        columns.map(move |(from, to)| ((child.table, *from), (parent.table, *to)))
    })
}
