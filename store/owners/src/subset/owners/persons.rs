//! Tells persons from tenants, also where one table has both.

use std::borrow::Cow;

use crate::{
    PrivacyError,
    input::Row,
    map::{Owner, has_values},
    subset::{Scope, Subset, graph::Graph, ownership::Owners},
};

impl Scope {
    /// Returns the values of the tenants in a table that also has persons. Other tables have none.
    pub(crate) fn tenant_values(&self, table: usize) -> &[(usize, String)] {
        &self.rule(table).when
    }

    pub(crate) fn mixes_persons(&self, table: usize) -> bool {
        !self.tenant_values(table).is_empty()
    }

    /// Returns true if the rows of a table are persons or theirs, unless they name a tenant.
    pub fn has_persons(&self, table: usize) -> bool {
        self.owner(table) == Some(Owner::Person) || self.mixes_persons(table)
    }

    /// Returns the columns that [`Scope::named_tenant`] reads.
    pub(crate) fn naming_columns(&self, table: usize, column: Option<usize>) -> Vec<usize> {
        let tested = self.tenant_values(table).iter().map(|(column, _)| *column);
        tested.chain(column).collect()
    }

    /// Does the same as [`Scope::tenant_in`], but returns `None` for a person in the table of tenants.
    pub(crate) fn named_tenant<'r>(
        &self,
        row: Row<'r>,
        column: usize,
    ) -> Result<Option<Cow<'r, str>>, PrivacyError> {
        if has_values(row, self.tenant_values(row.table.index))? {
            self.tenant_in(row, column)
        } else {
            Ok(None)
        }
    }
}

impl Subset {
    /// Finds the persons, and the rows whose `column` names one. `owners` must have only the rows that name a tenant.
    pub(in crate::subset) fn find_persons(
        &self,
        graph: &mut Graph,
        owners: &mut Owners,
    ) -> Result<(), PrivacyError> {
        for table in (0..graph.rows.len()).filter(|&at| self.scope.has_persons(at)) {
            for row in graph.rows[table].clone() {
                if owners.own.contains(row) || owners.foreign.contains(row) {
                    continue;
                }
                owners.persons.insert(row);
                if self.scope.mixes_persons(table) {
                    graph.to_children.neighbours(row, |child| {
                        if self.map.references[child.reference].may_name_person {
                            owners.personal.insert(child.row);
                        }
                    })?;
                }
            }
        }

        owners.own.remove_all(&owners.personal);
        owners.foreign.remove_all(&owners.personal);
        owners.unowned.add_personal(&owners.personal);
        Ok(())
    }
}
