//! Finds the rows that belong to a person because they have no tenant, by `personal-without` and `personal-via`.

use super::{
    found::{Found, neighbours},
    map::TableRule,
    search::{Positions, Search},
};
use owners::{PrivacyError, subset::RowSet};

/// Data that a person has in the same way as a tenant has its own. An export for one tenant leaves it out.
#[derive(Default)]
pub(crate) struct Unasked {
    pub(crate) rows: RowSet,
    /// Rows that name the folders with the files of these.
    pub(crate) folders: RowSet,
}

impl Found {
    pub(crate) fn beside_tenants(&self, search: &Search<'_>) -> Unasked {
        let mut unasked = Unasked::default();
        for (rows, rule) in self.graph.rows.iter().zip(&search.map.rules) {
            if search.tenants.is_limited() && rule.as_ref().is_some_and(TableRule::has_tenants) {
                unasked.rows = self.private.clone();
                unasked.folders.extend(rows.clone());
            }
        }
        unasked
    }

    /// Adds these rows and their parts to the person's. `roots` are the rows that stand for her.
    pub(crate) fn add_private_rows(
        &mut self,
        search: &mut Search<'_>,
        mut roots: RowSet,
    ) -> Result<(), PrivacyError> {
        roots.extend(self.without_tenant(search)?.iter());

        let map = &search.map;
        let mut private = roots.clone();
        self.graph
            .to_children
            .spread(&mut private, |child| map.names_an_owner(child.reference))?;

        // A row with another owner, such as a pull request from her fork, is not hers. Nor are the rows that it owns.
        let mut of_others = RowSet::default();
        for row in private.iter().filter(|&row| !roots.contains(row)) {
            let owners = neighbours(&mut self.graph.to_parents, row)?;
            let mut owners = owners
                .iter()
                .filter(|one| map.names_an_owner(one.reference));
            of_others.extend(owners.any(|one| !private.contains(one.row)).then_some(row));
        }
        self.graph
            .to_children
            .spread(&mut of_others, |child| map.names_an_owner(child.reference))?;
        private.remove_all(&of_others);

        self.own.extend(private.iter().chain(roots.iter()));
        private.remove_all(&roots);
        self.private = private;
        self.graph
            .to_children
            .spread(&mut self.own, |child| map.is_via(child.reference))
    }

    /// Returns her rows in the tables with `personal-without`. The references to the person get their keys.
    fn without_tenant(&mut self, search: &mut Search<'_>) -> Result<RowSet, PrivacyError> {
        let mut linked = RowSet::default();
        for row in self.own.iter() {
            let mut children = neighbours(&mut self.graph.to_children, row)?;
            children.retain(|child| search.map.is_about(child.reference));
            linked.extend(children.iter().map(|child| child.row));
        }

        let mut rows = RowSet::default();
        let mut positions = Positions::new();
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            let Some(column) = rule.as_ref().and_then(|rule| rule.personal_without) else {
                continue;
            };
            Search::read(
                &mut search.input,
                &self.graph,
                table,
                &linked,
                |number, row| {
                    if row.value(column)?.is_none() {
                        rows.insert(number);
                        positions.entry(table.index).or_default().insert(row.number);
                    }
                    Ok(())
                },
            )?;
        }
        self.person.extend(search.describe(&positions)?);
        Ok(rows)
    }
}
