//! Finds the rows that belong to a person because they have no tenant, in tables with `personal-without`.

use super::{
    found::{Found, neighbours},
    search::{Positions, Search},
};
use crate::{PrivacyError, subset::RowSet};

impl Found {
    /// Adds these rows and their parts to the person's. The references to the person get their keys, because older releases find
    /// them in no other way.
    pub(super) fn add_private_rows(&mut self, search: &mut Search<'_>) -> Result<(), PrivacyError> {
        if search
            .map
            .rules
            .iter()
            .flatten()
            .all(|rule| rule.personal_without.is_none())
        {
            return Ok(());
        }
        let mut linked = RowSet::default();
        for row in self.own.iter() {
            let mut children = neighbours(&mut self.graph.to_children, row)?;
            children.retain(|child| search.map.is_about(child.reference));
            linked.extend(children.iter().map(|child| child.row));
        }
        let mut private = Positions::new();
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
                        self.own.insert(number);
                        private.entry(table.index).or_default().insert(row.number);
                    }
                    Ok(())
                },
            )?;
        }
        self.person.extend(search.describe(&private)?);
        self.graph
            .to_children
            .spread(&mut self.own, |child| search.map.is_via(child.reference))?;
        self.naming.retain(|row, _| !self.own.contains(*row));
        Ok(())
    }
}
