//! Explains the rows without a tenant by the lines of their tables, and by the rows that own them.

use std::ops::Range;

use crate::{
    PrivacyError,
    input::Row,
    map::{Missing, Owner, Reference, ReferenceKind, ResolvedMap, has_values},
    subset::{RowSet, Scope, paths::Path},
};

/// Kinds of rows without a tenant. A row that fits several is of the first, so that it is built in only if it is nothing else.
const KINDS: [Missing; 4] = [
    Missing::Personal,
    Missing::Operator,
    Missing::Orphaned,
    Missing::BuiltIn,
];

/// Rows without a tenant, by their kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unowned([RowSet; 4]);

/// Test for the rows of one table whose own values explain them.
#[derive(Default)]
pub(crate) struct Clues<'a> {
    /// Owning references to tables without tenants.
    dead_ends: Vec<(&'a Reference, Missing)>,
    /// Meaning of a row in which all these columns are NULL.
    if_null: Option<(&'a [usize], Missing)>,
}

/// Adds to a set the rows that its members own, in any number of steps, as far as a test accepts them.
pub(crate) type Spread<'a> =
    dyn FnMut(&mut RowSet, &dyn Fn(u64) -> bool) -> Result<(), PrivacyError> + 'a;

impl<'a> Clues<'a> {
    pub(crate) fn of_tables(map: &'a ResolvedMap, scope: &'a Scope, paths: &[Path]) -> Vec<Self> {
        let mut all = Vec::from_iter(paths.iter().map(|_| Self::default()));
        let Some(rules) = &scope.rules else {
            return all;
        };
        for (clues, rule) in all.iter_mut().zip(rules.iter()) {
            clues.if_null = rule
                .missing
                .filter(|_| !rule.is_part)
                .map(|missing| (&rule.owner_columns[..], missing));
        }
        for reference in map
            .references
            .iter()
            .filter(|one| one.is_owned && one.kind != ReferenceKind::Part)
        {
            let parent = reference.parents[0].table;
            if !paths[parent].has_owners() {
                let kind = if rules[parent].owner == Some(Owner::Person) {
                    Missing::Personal
                } else {
                    Missing::Operator
                };
                all[reference.child.table].dead_ends.push((reference, kind));
            }
        }
        all
    }

    fn kind(&self, scope: &Scope, row: Row<'_>) -> Result<Option<Missing>, PrivacyError> {
        let nulls = |columns: &[usize]| {
            columns.iter().try_fold(0, |count, &column| {
                Ok::<_, PrivacyError>(count + usize::from(scope.tenant_in(row, column)?.is_none()))
            })
        };
        for &(reference, kind) in &self.dead_ends {
            if has_values(row, &reference.when)? && nulls(&reference.child.columns)? == 0 {
                return Ok(Some(kind));
            }
        }
        match self.if_null {
            Some((columns, kind)) if nulls(columns)? == columns.len() => Ok(Some(kind)),
            _ => Ok(None),
        }
    }
}

impl Unowned {
    /// Notes what the values of a row say. Its parents can still give it to a tenant.
    pub(crate) fn read(
        &mut self,
        scope: &Scope,
        clues: &Clues<'_>,
        number: u64,
        row: Row<'_>,
    ) -> Result<(), PrivacyError> {
        if let Some(kind) = clues.kind(scope, row)? {
            self.0[kind as usize].insert(number);
        }
        Ok(())
    }

    pub(crate) fn add_personal(&mut self, rows: &RowSet) {
        self.0[Missing::Personal as usize].extend(rows.iter());
    }

    /// Explains all rows outside `with_tenant` that the map can explain. Returns the number of the others in each table.
    pub(crate) fn explain(
        &mut self,
        scope: &Scope,
        tables: &[(Path, Range<u64>)],
        with_tenant: &RowSet,
        spread: &mut Spread<'_>,
    ) -> Result<Vec<u64>, PrivacyError> {
        let Some(rules) = &scope.rules else {
            return Ok(Vec::new());
        };
        let mut left = RowSet::default();
        let mut may_be_built_in = RowSet::default();
        for (at, ((path, rows), rule)) in tables.iter().zip(rules.iter()).enumerate() {
            let rows = rows
                .clone()
                .filter(|&row| path.has_owners() && !with_tenant.contains(row));
            left.extend(rows.clone());
            if scope.has_persons(at) {
                self.0[Missing::Personal as usize].extend(rows);
            } else if rule.missing == Some(Missing::BuiltIn) {
                may_be_built_in.extend(rows);
            }
        }
        for (kind, set) in KINDS.into_iter().zip(&mut self.0) {
            *set = set.iter().filter(|&row| left.contains(row)).collect();
            spread(set, &|row| {
                left.contains(row) && (kind != Missing::BuiltIn || may_be_built_in.contains(row))
            })?;
            left.remove_all(set);
        }
        // The remaining rows have lost their owner, or only refer to a built-in row.
        for kind in KINDS {
            let explained = tables
                .iter()
                .zip(rules.iter())
                .filter(|(_, rule)| rule.missing == Some(kind));
            let rows = explained.flat_map(|((_, rows), _)| rows.clone());
            let mut set: RowSet = rows.filter(|&row| left.contains(row)).collect();
            spread(&mut set, &|row| left.contains(row))?;
            left.remove_all(&set);
            self.0[kind.min(Missing::Orphaned) as usize].extend(set.iter());
        }
        // An open decision has its own warning.
        let waiting = scope
            .undecided
            .iter()
            .flat_map(|one| tables[one.table].1.clone());
        let mut waiting: RowSet = waiting.filter(|&row| left.contains(row)).collect();
        spread(&mut waiting, &|row| left.contains(row))?;
        left.remove_all(&waiting);
        Ok(tables
            .iter()
            .map(|(_, rows)| left.count_in(rows.clone()))
            .collect())
    }

    pub(crate) fn built_in(&self) -> &RowSet {
        &self.0[Missing::BuiltIn as usize]
    }

    pub(crate) fn kind(&self, row: u64) -> Option<Missing> {
        KINDS
            .into_iter()
            .find(|&kind| self.0[kind as usize].contains(row))
    }
}
