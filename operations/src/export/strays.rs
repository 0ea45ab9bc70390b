//! Tells the rows that a tenant has lost to an id that nobody has from the leftovers of a deleted tenant.
//!
//! While a table has such [`Strays`], the home of each tenant has the hashes of its keys there. Those from before the first stray are
//! unknown, because keeping them would cost all plans. So that row can have been anybody's.

use std::collections::BTreeMap;

use delivery::subscription::kept_contents;
use privacy::tenant::{Strays, TenantSource};
use serde::{Deserialize, Serialize};
use snapshot::{
    home::Home,
    omission::{Omission, OmissionKind},
};

use super::{gaps, orphans::new_mark};
use crate::{Error, Session, text::Printable};

/// Key of the mark in [`delivery::Contents::orphan_marks`] that counts for all tables.
pub(crate) const ANY_TABLE: &str = "";

/// Share of one tenant, before its export.
pub(super) struct Comparison<'a> {
    pub(super) session: &'a Session,
    pub(super) home: &'a Home,
    pub(super) plan: &'a str,
    pub(super) position: usize,
    /// True if the operator accepts the losses of which earlier runs have warned.
    pub(super) accepts_losses: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Losses {
    /// Random number that changes with each loss.
    mark: u32,
    tables: BTreeMap<String, Known>,
}

#[derive(Default, Serialize, Deserialize)]
struct Known {
    own: Vec<u64>,
    /// Sum of the keys of all strays.
    sum: u64,
    /// Strays that were the tenant's.
    lost: Vec<u64>,
    /// True if the first strays can have been the tenant's.
    is_in_doubt: bool,
    /// True if the tenant has lost rows in the round that has found these.
    has_shrunk: bool,
}

impl Comparison<'_> {
    /// Warns of each loss until its rows are back or deleted. Durable on return.
    pub(super) fn losses(
        &self,
        source: &TenantSource<'_>,
        all: &BTreeMap<String, Strays>,
    ) -> Result<Losses, Error> {
        let path = self
            .home
            .path()
            .join(format!("plans/{}.strays.orphans", self.plan));
        let mut losses: Losses = gaps::read(&path);
        if all.is_empty() && losses.tables.is_empty() {
            return Ok(losses);
        }
        let mut earlier = std::mem::take(&mut losses.tables);
        for table in source.tables() {
            let Some(strays) = all.get(&table.name) else {
                continue;
            };
            let mut known = Known {
                own: strays.own.get(&self.position).cloned().unwrap_or_default(),
                sum: strays.keys.iter().copied().fold(0, u64::wrapping_add),
                ..Known::default()
            };
            let is_stray = |key: &u64| strays.keys.binary_search(key).is_ok();
            let last = earlier.remove(&table.name);
            match &last {
                Some(last) if last.sum == known.sum => {}
                Some(last) => known.lost = gone(&last.own, &known.own).filter(is_stray).collect(),
                None => self.judge_first(&table.name, table.rows, strays, &mut known)?,
            }
            if known.is_open() {
                losses.mark = new_mark()?;
            }
            if let Some(last) = last.filter(|_| !self.accepts_losses) {
                known.lost.extend(last.lost.into_iter().filter(is_stray));
                known.is_in_doubt = last.is_in_doubt;
                known.has_shrunk = last.has_shrunk;
            }
            self.report(&table.name, strays, &known)?;
            losses.tables.insert(table.name, known);
        }
        gaps::write_record(&path, &losses)?;
        Ok(losses)
    }

    /// Judges the first strays of a table by the number of rows in the last delivery.
    fn judge_first(
        &self,
        name: &str,
        rows: u64,
        strays: &Strays,
        known: &mut Known,
    ) -> Result<(), Error> {
        let Some(last) = self.session.account(self.home).newest(self.plan)? else {
            return Ok(());
        };
        let contents = kept_contents(self.home.path(), &last.contents)?.unwrap_or_default();
        let before = contents
            .tables
            .iter()
            .find(|table| table.name == name)
            .map(|table| table.rows);
        let has_fewer = before > Some(rows);
        let had_none = before == Some(0) && contents.orphan_check.is_none();
        known.is_in_doubt = has_fewer || (strays.has_unknown_id && !had_none);
        // In a whole day, ordinary deletions are too likely.
        known.has_shrunk = has_fewer && strays.has_unknown_id && last.is_frequent;
        Ok(())
    }

    fn report(&self, name: &str, strays: &Strays, known: &Known) -> Result<(), Error> {
        let text = |verb: &str| {
            let command = gaps::accepting_command(self.home.path(), self.plan);
            let text = format!(
                "it {verb} lost rows of {name} to an id that no tenant has, so its delivery from before stays; correct or delete the rows with such ids, or run `{command}`"
            );
            Printable(&text).to_string()
        };
        if strays.is_exact && !known.lost.is_empty() {
            self.session.warn("unowned-rows", text("has"))
        } else if known.has_shrunk {
            self.session.warn("unowned-rows", text("has probably"))
        } else if known.is_open() {
            self.session.caution("smaller", text("may have"))
        } else {
            Ok(())
        }
    }
}

impl Losses {
    /// Adds the tables to the omissions of a source. Returns the additions to [`delivery::Contents::orphan_marks`].
    pub(super) fn record(self, source: &mut TenantSource<'_>) -> BTreeMap<String, u32> {
        let kind = OmissionKind::OwnerlessRows;
        let mut marks = BTreeMap::new();
        let mut items = Vec::new();
        for (name, _) in self.tables.into_iter().filter(|(_, one)| one.is_open()) {
            marks.insert(ANY_TABLE.to_owned(), self.mark);
            if !source
                .omissions()
                .iter()
                .any(|one| one.kind == kind && one.items.contains(&name))
            {
                marks.insert(name.clone(), self.mark);
                items.push(name);
            }
        }
        if !items.is_empty() {
            source.record_gap(
                Omission {
                    kind,
                    name: String::new(),
                    items,
                    count: 0,
                }
                .record(),
            );
        }
        marks
    }
}

impl Known {
    fn is_open(&self) -> bool {
        self.is_in_doubt || !self.lost.is_empty()
    }
}

/// Returns the difference of two sorted lists, in which repetitions count.
fn gone(before: &[u64], now: &[u64]) -> impl Iterator<Item = u64> {
    let mut rest = now.iter().copied().peekable();
    before.iter().copied().filter(move |key| {
        while rest.next_if(|other| other < key).is_some() {}
        rest.next_if_eq(key).is_none()
    })
}
