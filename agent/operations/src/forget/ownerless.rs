//! Keeps the last delivery that can have rows which have lost their owner since.

use std::collections::{BTreeSet, HashMap, HashSet};

use cid::Cid;
use delivery::{Contents, OrphanCheck, Table, TenantLog, subscription::kept_contents};
use protocol::manifest::OmissionKind;
use snapshot::catalog;

use super::Options;
use crate::{Error, Session, export::strays::ANY_TABLE, text::Printable};

impl Options {
    /// Spares deliveries for each table of which the newest one withholds rows without a tenant: the last that withheld none, and
    /// each later one after which the tenant may have lost more. An unchecked delivery needs the one before it.
    pub(crate) fn spare_ownerless(
        &mut self,
        session: &Session,
        history: &TenantLog,
    ) -> Result<(), Error> {
        let home = session.home()?;
        let listed = catalog::listed(&session.open_store_to_read("forget")?)?;
        let held: HashSet<_> = listed
            .iter()
            .filter(|one| !one.is_damaged)
            .map(|one| one.root)
            .collect();
        let mut searches = HashMap::<&str, Search>::new();
        for delivery in history.deliveries.iter().rev() {
            if !held.contains(&delivery.root)
                || searches.get(&*delivery.plan).is_some_and(Search::has_ended)
            {
                continue;
            }
            let Some(contents) = kept_contents(&home, &delivery.contents)? else {
                continue;
            };
            let Some(search) = searches.get_mut(&*delivery.plan) else {
                searches.insert(
                    &delivery.plan,
                    Search {
                        tables: ownerless_tables(&contents),
                        check: contents.orphan_check,
                        next: contents,
                    },
                );
                continue;
            };
            let check = search.check.take();
            if check.is_some() {
                self.spare_before_unchecked(delivery.root);
            }
            if check == Some(OrphanCheck::Later) {
                search.check = contents.orphan_check;
            }
            let incomplete = ownerless_tables(&contents);
            for table in &contents.tables {
                if search.tables.contains(&table.name)
                    && (table.rows > 0 || contents.orphan_check.is_some())
                    && (!incomplete.contains(&table.name) || search.lacks_rows(&contents, table))
                {
                    let reason =
                        format!("the deliveries with all rows of {}", Printable(&table.name));
                    self.spared.push((delivery.root, reason));
                    search.check = contents.orphan_check;
                }
            }
            search.tables.retain(|table| incomplete.contains(table));
            search.next = contents;
        }
        Ok(())
    }

    pub(crate) fn spare_before_unchecked(&mut self, root: Cid) {
        self.spared.push((
            root,
            "the deliveries before one whose foreign keys were not checked".to_owned(),
        ));
    }
}

/// State of the search through the deliveries of one plan, from the newest to the oldest.
struct Search {
    /// Tables of which all later deliveries withhold rows.
    tables: BTreeSet<String>,
    next: Contents,
    /// Set if the next delivery stays for rows that it may lack itself.
    check: Option<OrphanCheck>,
}

impl Search {
    fn has_ended(&self) -> bool {
        self.tables.is_empty() && self.check.is_none()
    }

    /// Returns true if rows of a table may have lost their owner between a delivery and the next.
    fn lacks_rows(&self, contents: &Contents, table: &Table) -> bool {
        let common = self.next.orphan_marks.get(ANY_TABLE);
        if common.is_some() && common != contents.orphan_marks.get(ANY_TABLE) {
            return true;
        }
        match self.next.orphan_marks.get(&table.name) {
            Some(mark) => contents.orphan_marks.get(&table.name) != Some(mark),
            None => self
                .next
                .tables
                .iter()
                .any(|next| next.name == table.name && next.rows < table.rows),
        }
    }
}

fn ownerless_tables(contents: &Contents) -> BTreeSet<String> {
    let omissions = contents
        .omissions
        .iter()
        .filter(|one| one.kind == OmissionKind::OwnerlessRows);
    omissions.flat_map(|one| one.items.clone()).collect()
}
