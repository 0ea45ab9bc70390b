//! Judges the new columns of a shared table by their values. Whatever its name, such a column can say for whom a row is.

use std::collections::HashSet;

use tables::schema::Table;

use super::{doubts::TableDoubt, waiting::Review};
use crate::{PrivacyError, input::Input, model::purposes};

/// Number of different values of a column that are enough to judge it.
const VALUES_MAX: usize = 1000;

impl Review<'_> {
    /// Returns the doubt about a shared table in which the values of a new column name tenants, or differ between rows.
    pub(super) fn new_values(
        &self,
        input: &mut Input<'_>,
        table: &Table,
    ) -> Result<Option<TableDoubt>, PrivacyError> {
        let at = table.index;
        if !self.is_shared(at) || self.known(table).is_none() || purposes::is_public_list(table) {
            return Ok(None);
        }
        let unseen = self.unseen().range((at, 0)..(at + 1, 0));
        let columns: Vec<usize> = unseen
            .map(|&(_, column)| column)
            .filter(|&column| !self.names(table, column) && !self.is_link(table, column))
            .collect();
        if columns.is_empty() {
            return Ok(None);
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
        let mut doubt = None;
        for (values, column) in all.iter().zip(columns) {
            let has_default = table
                .described(column)
                .is_some_and(|own| own.default.is_some());
            if values.iter().all(Option::is_none) || (values.len() == 1 && has_default) {
                continue;
            }

            // A number in each row, such as a position, is often a key of a tenant by chance.
            let is_name = |text: &String| {
                let may_be_chance = text.parse::<u64>().is_ok() && !values.contains(&None);
                tenants.contains(text) && (!may_be_chance || values.len() == 1)
            };
            if values.iter().flatten().all(is_name) {
                return Ok(Some(TableDoubt::Assigned(table.label(column))));
            }
            if values.len() > 1 {
                doubt.get_or_insert(TableDoubt::Filled(table.label(column)));
            }
        }
        Ok(doubt)
    }

    /// Returns the keys and the texts in the table of tenants.
    fn names_of_tenants(&self, input: &mut Input<'_>) -> Result<HashSet<String>, PrivacyError> {
        let mut names = HashSet::new();
        for table in self.model.tables().filter(|one| self.holds_tenants(one)) {
            let is_name = |column: &usize| {
                table.primary.contains(column) || table.columns[*column].domain.is_text()
            };
            let columns: Vec<usize> = (0..table.columns.len()).filter(is_name).collect();
            input.rows(table, &columns, |row| {
                for &column in &columns {
                    names.extend(row.value(column)?.map(|value| value.text.into_owned()));
                }
                Ok(())
            })?;
        }
        Ok(names)
    }
}
