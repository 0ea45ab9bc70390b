//! Looks at the rows that the target already has.

use std::{collections::HashSet, mem};

use snapshot::target::TargetError;
use tables::database::Database;

use super::{Destination, Load, LoadError, Remark};
use crate::load::session::{Mode, Session};

impl Load {
    /// Counts the rows to replace, and sets the tables of migrations aside. Fails if a table cannot be loaded.
    pub fn inspect(
        &mut self,
        database: &mut dyn Database,
        destination: &Destination,
    ) -> Result<(), LoadError> {
        self.conventions.framework = self.framework(destination);
        let mut session = self.address.open(Mode::Inspect)?;
        for mut pair in mem::take(&mut self.pairs) {
            pair.old_rows = session.count(&pair.target)?;
            let name = &pair.target.name;
            match self.migration_columns(pair.source) {
                Some(naming) if self.replaces_rows || pair.old_rows > 0 => {
                    let kept = format!("the target keeps its table of migrations, {name}");
                    let difference =
                        self.compare_migrations(database, &mut *session, &pair, naming)?;
                    self.remarks.push(match difference {
                        Some(difference) => {
                            Remark::Migrations(format!("{kept}, which differs: {difference}"))
                        }
                        None => Remark::Note(kept),
                    });
                }
                _ if pair.old_rows > 0 && !self.replaces_rows => {
                    return Err(TargetError::TableNotEmpty(format!("table {name}")).into());
                }
                _ => self.pairs.push(pair),
            }
        }
        for table in mem::take(&mut self.missing) {
            if self.migration_columns(table).is_some() {
                let name = &self.schema.tables[table].source_name;
                self.remarks.push(Remark::Migrations(format!(
                    "the target lacks the table of migrations, {name}"
                )));
            } else {
                self.missing.push(table);
            }
        }
        self.remark_on_referring_rows(&mut *session, destination)?;
        session.prepare(&Vec::from_iter(self.pairs.iter().map(|pair| &pair.target)))?;
        self.pair_sequences(session.sequences()?, &destination.catalog);
        self.remark_on_schema();
        Ok(())
    }

    /// Names the tables whose rows stay, but whose keys can mean other rows afterwards.
    fn remark_on_referring_rows(
        &mut self,
        session: &mut dyn Session,
        destination: &Destination,
    ) -> Result<(), TargetError> {
        let replaced = self.pairs.iter().filter(|pair| pair.old_rows > 0);
        let replaced: HashSet<_> = replaced.map(|pair| &pair.target.name).collect();
        for (at, table) in destination.catalog.tables.iter().enumerate() {
            if !destination.taken.contains(&at)
                && let Some(key) = table
                    .foreign
                    .iter()
                    .find(|key| replaced.contains(&key.parent))
                && session.count(table)? > 0
            {
                self.remarks.push(Remark::Difference(format!(
                    "the rows of {} stay, and refer to {}, whose keys can then mean other rows",
                    table.name, key.parent
                )));
            }
        }
        Ok(())
    }
}
