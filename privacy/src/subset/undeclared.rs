//! Finds selected rows that refer to other tenants by a polymorphic pair which the map does not declare.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::Schema;

use super::{ForeignRows, Request, Subset, paths::Path};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::{Reference, has_values},
    model::Model,
};

/// Returns the references that such pairs seem to be.
pub(super) fn find(
    input: &mut Input<'_>,
    schema: &Schema,
    paths: &[Path],
    request: &Request,
) -> Result<Vec<Reference>, PrivacyError> {
    let mut references = Vec::new();
    if !request.has_tenant()
        || request.map.has_owners()
        || request.foreign_rows == ForeignRows::Include
    {
        return Ok(references);
    }
    // Without rows, the model calls each undeclared pair unused.
    let open = Model::new(schema, &request.map)?.open.into_iter();
    let pairs: BTreeSet<(usize, usize)> = open
        .filter(|open| open.is_unused && matches!(paths[open.table], Path::Child(_)))
        .map(|open| (open.table, open.column))
        .collect();
    if pairs.is_empty() {
        return Ok(references);
    }
    for guess in &Model::read(input, schema, &request.map)?.guesses {
        if pairs.contains(&guess.child) && paths[guess.parent].has_owners() {
            references.extend(guess.reference.resolve(schema)?);
        }
    }
    Ok(references)
}

impl Subset {
    /// Fails if a row, like a comment on the project of another tenant, belongs to the tenant only by its other parents.
    pub(super) fn refuse_undeclared(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        references: &[Reference],
    ) -> Result<(), PrivacyError> {
        let mut counts = BTreeMap::new();
        for reference in references {
            *counts.entry(reference.label(schema)).or_insert(0) +=
                self.foreign_parents(input, schema, reference)?;
        }
        let problems = counts.into_iter().filter(|(_, count)| *count > 0).map(|(label, count)| {
            Problem::new(
                format!("{label} seems to be a reference, and leads to rows of other tenants: {count}"),
                "declare its [[reference]] in `--map FILE`; `--draft` prints a map",
            )
        });
        PrivacyError::check(problems.collect())
    }

    /// Returns the number of rows of other tenants that the selected rows refer to.
    fn foreign_parents(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        reference: &Reference,
    ) -> Result<u64, PrivacyError> {
        let (child, first) = (&reference.child, &reference.parents[0]);
        let domain = &schema.tables[first.table].columns[first.columns[0]].domain;
        let types = reference.when.iter().map(|(column, _)| *column);
        let columns: Vec<usize> = types.chain([child.columns[0]]).collect();
        let (mut keys, mut count) = (BTreeSet::new(), 0);
        self.rows(input, &schema.tables[child.table], &columns, |row| {
            if has_values(row, &reference.when)? {
                let key = row.value(child.columns[0])?;
                keys.extend(key.map(|key| domain.canonical(&key.text).into_owned()));
            }
            Ok(())
        })?;
        for parent in reference
            .parents
            .iter()
            .filter(|key| self.paths[key.table].has_owners())
        {
            let table = &schema.tables[parent.table];
            input.rows(table, &parent.columns, |row| {
                let key = row.value(parent.columns[0])?;
                let is_named = key.is_some_and(|key| keys.contains(&*domain.canonical(&key.text)));
                count += u64::from(is_named && self.is_foreign(table, row.number));
                Ok(())
            })?;
        }
        Ok(count)
    }
}
