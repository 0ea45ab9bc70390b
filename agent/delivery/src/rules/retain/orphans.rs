//! Keeps the last delivery that can have rows which have lost their owner since.

use std::collections::{BTreeSet, HashMap, HashSet};

use protocol::manifest::OmissionKind;

use super::{Holdings, Keep, Pin};
use crate::{Contents, OrphanCheck, Table};

/// Key of the mark in [`Contents::orphan_marks`] that counts for all tables.
pub const ANY_TABLE: &str = "";

/// Pins deliveries for each table of which the newest one withholds rows without a tenant: the last that withheld none, and
/// each later one after which the tenant may have lost more. An unchecked delivery needs the one before it.
pub(super) fn pins(holdings: &Holdings) -> Vec<Pin> {
    let undamaged = holdings.snapshots.iter().filter(|one| !one.is_damaged);
    let held: HashSet<_> = undamaged.map(|one| one.root).collect();

    let mut pins = Vec::new();
    let mut searches = HashMap::<&str, Search<'_>>::new();
    for delivery in holdings.deliveries.iter().rev() {
        let root = delivery.root;
        let contents = holdings.contents.get(&delivery.contents);
        let Some(contents) = contents.filter(|_| held.contains(&root)) else {
            continue;
        };

        if let Some(search) = searches.get_mut(&*delivery.plan) {
            let reasons = search.pass(contents).into_iter();
            pins.extend(reasons.map(|reason| Pin { root, reason }));
        } else {
            let search = Search {
                tables: ownerless_tables(contents),
                check: contents.orphan_check,
                next: contents,
            };
            searches.insert(&delivery.plan, search);
        }
    }
    pins
}

/// State of the search through the deliveries of one plan, from the newest to the oldest.
struct Search<'a> {
    /// Tables of which all later deliveries withhold rows.
    tables: BTreeSet<String>,
    next: &'a Contents,
    /// Set if the next delivery stays for rows that it may lack itself.
    check: Option<OrphanCheck>,
}

impl<'a> Search<'a> {
    /// Moves to the delivery before `next`, and returns the reasons to keep that one.
    fn pass(&mut self, contents: &'a Contents) -> Vec<Keep> {
        let check = self.check.take();
        let mut reasons = Vec::from_iter(check.map(|_| Keep::BeforeUnchecked));
        if check == Some(OrphanCheck::Later) {
            self.check = contents.orphan_check;
        }

        let incomplete = ownerless_tables(contents);
        for table in &contents.tables {
            if self.tables.contains(&table.name)
                && (table.rows > 0 || contents.orphan_check.is_some())
                && (!incomplete.contains(&table.name) || self.lacks_rows(contents, table))
            {
                reasons.push(Keep::BeforeOrphans(table.name.clone()));
                self.check = contents.orphan_check;
            }
        }
        self.tables.retain(|table| incomplete.contains(table));
        self.next = contents;
        reasons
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
