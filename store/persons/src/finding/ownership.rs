//! Applies the `[owners]` of a map to the requests of persons.

use std::collections::HashSet;

use super::map::TableRule;
use owners::{
    PrivacyError,
    map::{Key, Missing, Owner, Reference, ReferenceKind, ResolvedMap},
    subset::Scope,
};

/// The columns and references that give rows their tenants.
pub(crate) struct Ownership {
    /// Column that names the tenant in each table.
    pub(crate) columns: Vec<Option<usize>>,
    /// Child and first parent of each owning reference.
    references: HashSet<(Key, Key)>,
}

impl Ownership {
    /// Makes the rows of persons follow their person. Returns `None` for a map without owners, and fails if a table with
    /// personal data has none.
    pub(crate) fn apply(
        scope: &Scope,
        map: &mut ResolvedMap,
        rules: &[Option<TableRule>],
    ) -> Result<Option<Self>, PrivacyError> {
        let Some(lines) = &scope.rules else {
            return Ok(None);
        };
        let undecided = scope
            .undecided
            .iter()
            .filter(|one| rules[one.table].is_some());
        PrivacyError::check(undecided.map(|one| one.problem.clone()).collect())?;
        // An erasure deletes the membership, so the account is not the tenant's by itself.
        map.references
            .retain(|one| one.kind != ReferenceKind::Part || !scope.has_persons(one.child.table));
        for reference in &mut map.references {
            let child = &reference.child;
            let line = &lines[child.table];
            if let Some(rule) = &rules[child.table]
                && (line.owner != Some(Owner::Tenant) || line.missing == Some(Missing::Personal))
            {
                reference.is_owned |= child
                    .columns
                    .iter()
                    .any(|column| rule.leading_to_person().contains(column));
            }
        }
        let owning = map.references.iter().filter(|one| one.is_owned);
        Ok(Some(Self {
            columns: scope.columns.by_table.clone(),
            references: owning.map(ends).collect(),
        }))
    }

    pub(crate) fn owns(&self, reference: &Reference) -> bool {
        let child = &reference.child;
        self.columns[child.table].is_some_and(|column| child.columns == [column])
            || self.references.contains(&ends(reference))
    }
}

fn ends(reference: &Reference) -> (Key, Key) {
    (reference.child.clone(), reference.parents[0].clone())
}
