//! Judges the new columns of a shared table by their values. Whatever its name, such a column can say for whom a row is.

use std::collections::HashSet;

use tables::schema::Table;

use super::waiting::Review;
use crate::{PrivacyError, input::Input, map::seen::Sign, model::purposes};

/// Number of different values of a column that are enough to judge it.
const VALUES_MAX: usize = 1000;

impl Review<'_> {
    /// Returns the new columns of a shared table whose values name tenants, or differ between rows.
    pub(super) fn new_values(
        &self,
        input: &mut Input<'_>,
        table: &Table,
    ) -> Result<Vec<Sign>, PrivacyError> {
        let at = table.index;
        if purposes::is_public_list(table) {
            return Ok(Vec::new());
        }
        let unseen = self.unseen().range((at, 0)..(at + 1, 0));
        let columns: Vec<usize> = unseen
            .map(|&(_, column)| column)
            .filter(|&column| !self.is_link(table, column))
            .collect();
        if columns.is_empty() {
            return Ok(Vec::new());
        }

        let mut all = vec![HashSet::new(); columns.len()];
        input.rows(table, &columns, |row| {
            for (values, &column) in all.iter_mut().zip(&columns) {
                if values.len() < VALUES_MAX {
                    values.insert(row.value(column)?.map(|value| value.text.into_owned()));
                }
            }
            Ok(())
        })?;

        let tenants = self.names_of_tenants(input)?;
        let mut signs = Vec::new();
        for (values, column) in all.iter().zip(columns) {
            let has_default = table
                .described(column)
                .is_some_and(|own| own.default.is_some());
            let is_default = values.len() == 1 && has_default;
            // A number in each row, such as a position, is often a key of a tenant by chance.
            let is_dense = values.len() > 1 && !values.contains(&None);
            let is_name = |text: &String| match text.parse::<u64>() {
                Ok(0 | 1) if is_default => false,
                Ok(_) if is_dense => false,
                _ => mentions(text, &tenants),
            };
            let are_names =
                values.iter().any(Option::is_some) && values.iter().flatten().all(is_name);

            let names_owners = are_names && !is_default;
            if names_owners || ((are_names || values.len() > 1) && !self.names(table, column)) {
                signs.push(self.sign(table.label(column), None, names_owners));
            }
        }
        Ok(signs)
    }

    /// Returns the keys and the texts in the table of tenants, in lower case.
    fn names_of_tenants(&self, input: &mut Input<'_>) -> Result<HashSet<String>, PrivacyError> {
        let mut names = HashSet::new();
        for table in self.model.tables().filter(|one| self.holds_tenants(one)) {
            let is_name = |column: &usize| {
                table.primary.contains(column) || table.columns[*column].domain.is_text()
            };
            let columns: Vec<usize> = (0..table.columns.len()).filter(is_name).collect();
            input.rows(table, &columns, |row| {
                for &column in &columns {
                    names.extend(row.value(column)?.map(|value| value.text.to_lowercase()));
                }
                Ok(())
            })?;
        }
        Ok(names)
    }
}

/// Returns true if a text is one of the `names`, or has one in a list or in JSON. The words of a sentence do not count.
fn mentions(text: &str, names: &HashSet<String>) -> bool {
    let text = text.to_lowercase();
    let mut items = text.split(['[', ']', '{', '}', '"', ',', ';', ':', '=', '|']);
    names.contains(&text)
        || items.any(|item| !item.trim().is_empty() && names.contains(item.trim()))
}
