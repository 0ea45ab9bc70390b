//! Keeps the last delivery that can have rows which have lost their owner since.

use std::collections::{BTreeSet, HashMap, HashSet};

use delivery::{Contents, History, OmittedKind, subscription::kept_contents};
use snapshot::catalog;

use super::Options;
use crate::{Error, Session, text::Printable};

impl Options {
    /// Spares deliveries for each table of which the newest one withholds rows without a tenant: the last that withheld none, and
    /// each later one that has more rows than the next.
    pub(crate) fn spare_ownerless(
        &mut self,
        session: &Session,
        history: &History,
    ) -> Result<(), Error> {
        let home = session.home()?;
        let listed = catalog::listed(&session.open_store_to_read("forget")?)?;
        let held: HashSet<_> = listed
            .iter()
            .filter(|one| !one.is_damaged)
            .map(|one| one.root)
            .collect();
        // Tables of each plan for which the search goes on, with their rows in the next delivery.
        let mut open = HashMap::<&str, HashMap<String, u64>>::new();
        for delivery in history.deliveries.iter().rev() {
            if !held.contains(&delivery.root)
                || open.get(&*delivery.plan).is_some_and(HashMap::is_empty)
            {
                continue;
            }
            let Some(contents) = kept_contents(&home, &delivery.contents)? else {
                continue;
            };
            let incomplete = ownerless_tables(&contents);
            let tables = open.entry(&delivery.plan).or_insert_with(|| {
                incomplete
                    .iter()
                    .map(|table| (table.clone(), u64::MAX))
                    .collect()
            });
            for table in &contents.tables {
                let Some(next_rows) = tables.get_mut(&table.name) else {
                    continue;
                };
                let has_shrunk = table.rows > std::mem::replace(next_rows, table.rows);
                if has_shrunk || (table.rows > 0 && !incomplete.contains(&table.name)) {
                    self.spared.push((
                        delivery.root,
                        format!("the deliveries with all rows of {}", Printable(&table.name)),
                    ));
                }
            }
            tables.retain(|table, _| incomplete.contains(table));
        }
        Ok(())
    }
}

fn ownerless_tables(contents: &Contents) -> BTreeSet<String> {
    let omissions = contents
        .omissions
        .iter()
        .filter(|one| one.kind == OmittedKind::OwnerlessRows);
    omissions.flat_map(|one| one.items.clone()).collect()
}
