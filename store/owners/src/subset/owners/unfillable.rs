//! Withholds a table whose constraints refuse every placeholder, so that a round delivers the others.

use std::collections::BTreeSet;

use protocol::manifest::WarningKind;
use tables::schema::Schema;

use super::decisions::Undecided;
use crate::{
    PrivacyError, Problem,
    input::Input,
    subset::{Request, RowSet, Subset, paths::Path},
};

impl Subset {
    /// Prepares the placeholders. In a round, a table for which there are none waits for a decision.
    pub(in crate::subset) fn fill_or_withhold(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        request: &Request,
    ) -> Result<(), PrivacyError> {
        loop {
            let problems = match self.withhold(input, schema, request) {
                Err(PrivacyError::Rules(problems)) if request.map.is_lenient => problems,
                result => return result,
            };
            let problem = &problems[0];
            let Some(table) = problem
                .origin
                .table
                .filter(|&at| self.paths[at] != Path::Excluded)
            else {
                return Err(PrivacyError::Rules(problems));
            };

            self.placeholders.clear();
            let names = self.take_out(input, schema, table, problem)?;
            if self.owners.own.first_from(0).is_none() {
                return Err(PrivacyError::Rules(problems));
            }
            let names: Vec<&str> = names.into_iter().collect();
            self.warnings.push(WarningKind::Undecided.with(format!(
                "{}, so tenants do not get {}; {}",
                problem.what,
                names.join(", "),
                problem.hint
            )));
        }
    }

    /// Takes a table out of the selection, with those whose foreign keys need it. Returns their names.
    fn take_out<'s>(
        &mut self,
        input: &mut Input<'_>,
        schema: &'s Schema,
        table: usize,
        problem: &Problem,
    ) -> Result<BTreeSet<&'s str>, PrivacyError> {
        let mut names = BTreeSet::new();
        let mut pending = vec![schema.tables[table].name()];
        while let Some(name) = pending.pop() {
            if !names.insert(name) {
                continue;
            }
            for table in schema.named(name) {
                let rows: RowSet = self.numbers(table).collect();
                self.selected.remove_all(&rows);
                self.owners.own.remove_all(&rows);
                self.paths[table.index] = Path::Excluded;
                self.unlinked.retain(|(at, _), _| *at != table.index);
                self.scope
                    .undecided
                    .push(Undecided::table(table.index, problem.clone()));
            }

            for (index, link) in self.map.references.iter().enumerate() {
                if !link.is_constraint || schema.tables[link.parents[0].table].name() != name {
                    continue;
                }
                let child = &schema.tables[link.child.table];
                let mut linked = RowSet::default();
                self.rows(input, child, &link.child.columns, |row| {
                    for &column in &link.child.columns {
                        if row.value(column)?.is_none() {
                            return Ok(());
                        }
                    }
                    linked.insert(row.number);
                    Ok(())
                })?;
                if linked.first_from(0).is_none() {
                    continue;
                }
                if self.nullable[index].is_some() {
                    let unlinked = self.unlinked.entry((child.index, index)).or_default();
                    unlinked.extend(linked.iter());
                } else {
                    pending.push(child.name());
                }
            }
        }
        Ok(names)
    }
}
