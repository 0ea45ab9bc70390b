//! Finds the tenants that may have lost rows to an id that nobody has.
//!
//! Each stray that is not among the [leftovers](super::leftovers) puts a tenant in doubt, unless the tenant is known to have kept all
//! its keys. Its home has their hashes only while a table has [`Strays`], because keeping them always would cost all plans.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
};

use delivery::subscription::kept_contents;
use owners::tenant::{Strays, TenantSource};
use protocol::manifest::{Omission, OmissionKind};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use super::{
    gaps,
    leftovers::{Arrivals, EXPLAINED},
    orphans::new_mark,
};
use crate::{
    Error, Session,
    text::{Printable, first_few},
};

/// Number of ids that a warning names.
const IDS_MAX: usize = 3;

/// Strays of a round.
#[derive(Default)]
pub struct Findings {
    pub(super) arrivals: BTreeMap<String, Arrivals>,
    doubts: Mutex<Doubts>,
}

/// Tables of which each tenant may have lost rows.
pub(super) type Doubts = BTreeMap<String, Vec<String>>;

/// Share of one tenant, before its export.
pub(super) struct Comparison<'a> {
    pub(super) session: &'a Session,
    pub(super) home: &'a Home,
    pub(super) plan: &'a str,
    pub(super) position: usize,
    pub(super) findings: &'a Findings,
    /// True if the operator accepts the losses of which earlier runs have warned.
    pub(super) accepts_losses: bool,
    pub(super) is_dry_run: bool,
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
    /// Latest arrival of a stray.
    latest: u64,
    /// Strays that were the tenant's.
    lost: Vec<u64>,
    /// Arrival after which any stray can have been the tenant's.
    doubt_after: Option<u64>,
    /// True if the tenant has lost rows in the round that has found the first strays.
    has_shrunk: bool,
}

impl Findings {
    pub(super) fn doubts(&self) -> MutexGuard<'_, Doubts> {
        self.doubts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives one warning for all tenants that are in doubt.
    pub fn warn_of_doubts(&self, session: &Session, plan: &str) -> Result<(), Error> {
        let doubts = self.doubts();
        let (who, only) = match Vec::from_iter(doubts.keys())[..] {
            [] => return Ok(()),
            [name] => (format!("tenant {name}"), Some(Path::new(name))),
            _ => (
                format!(
                    "{} tenants ({})",
                    doubts.len(),
                    first_few(doubts.keys().cloned())
                ),
                None,
            ),
        };
        let tables = BTreeSet::from_iter(doubts.values().flatten().map(String::as_str));
        let text = self.describe(
            &format!("{who} may have"),
            &Vec::from_iter(tables),
            &gaps::accepting_command(only, plan),
        );
        session.caution("smaller", text)
    }

    /// Describes a loss for the operator, with the ids that have got rows most recently.
    fn describe(&self, start: &str, tables: &[&str], command: &str) -> String {
        let all = BTreeSet::from_iter(tables.iter().flat_map(|name| &self.arrivals[*name].ids));
        let mut seen = BTreeSet::new();
        let mut ids = Vec::from_iter(
            all.into_iter()
                .rev()
                .filter(|one| seen.insert(&one.1))
                .map(|one| format!("{:?}", one.1)),
        );
        if ids.len() > IDS_MAX {
            ids.truncate(IDS_MAX);
            ids.push("…".to_owned());
        }
        let text = format!(
            "{start} lost rows of {} to an id that no tenant has ({}), so the delivery from before stays; correct or delete the rows that belong to such ids, or run `{command}`",
            tables.join(", "),
            ids.join(", "),
        );
        Printable(&text).to_string()
    }
}

impl Comparison<'_> {
    /// Reports each loss until its rows are back or deleted. Durable on return.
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
        let earlier = std::mem::take(&mut losses.tables);
        for table in source.tables() {
            let Some(strays) = all.get(&table.name) else {
                continue;
            };
            let arrivals = &self.findings.arrivals[&table.name];
            let mut known = Known {
                own: strays
                    .own
                    .get(&self.position)
                    .map(|own| own.1.clone())
                    .unwrap_or_default(),
                sum: arrivals.sum,
                latest: arrivals.latest,
                ..Known::default()
            };
            known.own.sort_unstable();
            let names = arrivals.past.names.iter().chain([&table.name]);
            let last = names.rev().find_map(|name| earlier.get(name));
            if let Some(last) = last {
                known.compare(last, arrivals, strays.is_exact);
            } else if known.latest > 0 {
                self.judge_first(&table.name, table.rows, strays, &mut known)?;
            }
            if known.is_open() {
                losses.mark = new_mark()?;
            }
            if let Some(last) = last.filter(|_| !self.accepts_losses) {
                known.inherit(last, arrivals);
            }
            self.report(&table.name, &known)?;
            losses.tables.insert(table.name, known);
        }
        if !self.is_dry_run {
            gaps::write_record(&path, &losses)?;
        }
        Ok(losses)
    }

    /// Judges unexplained strays without earlier keys, by their sum and the number of rows in the last delivery.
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
        let arrivals = &self.findings.arrivals[name];
        let intact = strays
            .own
            .get(&self.position)
            .and_then(|(id, _)| arrivals.past.intact.get(id));
        // The sums are a cache, so they can be older than the delivery.
        let has_all = intact
            .zip(before)
            .is_some_and(|(&kept, before)| before + known.own.len() as u64 <= rows + kept as u64)
            && known
                .own
                .iter()
                .all(|key| arrivals.keys.get(key) <= Some(&EXPLAINED));
        // An unchecked delivery can already lack the row.
        if (has_all || before == Some(0)) && contents.orphan_check.is_none() {
            return Ok(());
        }
        known.doubt_after = Some(EXPLAINED);
        // In a whole day, ordinary deletions are too likely.
        known.has_shrunk =
            has_fewer && strays.has_unknown_id && last.is_frequent && arrivals.has_history;
        Ok(())
    }

    fn report(&self, table: &str, known: &Known) -> Result<(), Error> {
        let home = self.home.path();
        let text = |start| {
            self.findings.describe(
                start,
                &[table],
                &gaps::accepting_command(Some(home), self.plan),
            )
        };
        if !known.lost.is_empty() {
            self.session.warn("unowned-rows", text("it has"))?;
        } else if known.has_shrunk {
            self.session.warn("unowned-rows", text("it has probably"))?;
        } else if known.is_open() {
            let name = home.file_name().unwrap_or_default().display().to_string();
            let mut doubts = self.findings.doubts();
            doubts.entry(name).or_default().push(table.to_owned());
        }
        Ok(())
    }
}

impl Losses {
    /// Adds the tables to the omissions of a source. Returns the additions to [`delivery::Contents::orphan_marks`].
    pub(super) fn record(self, source: &mut TenantSource<'_>) -> BTreeMap<String, u32> {
        let kind = OmissionKind::OwnerlessRows;
        let mut marks = BTreeMap::new();
        let mut items = Vec::new();
        for (name, _) in self.tables.into_iter().filter(|(_, one)| one.is_open()) {
            marks.insert(delivery::rules::ANY_TABLE.to_owned(), self.mark);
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
            source.record_omission(Omission::new(kind, items));
        }
        marks
    }
}

impl Known {
    fn is_open(&self) -> bool {
        self.doubt_after.is_some() || !self.lost.is_empty()
    }

    /// Finds the losses since the last comparison.
    fn compare(&mut self, last: &Self, strays: &Arrivals, is_exact: bool) {
        let is_lost =
            |key: &u64| is_exact && self.sum != last.sum && strays.keys.get(key) > Some(&EXPLAINED);
        let (lost, deleted): (Vec<_>, Vec<_>) = gone(&last.own, &self.own).partition(is_lost);
        self.lost = lost;
        // If tenants can have equal keys, a new row can have taken the place of a lost one.
        let is_taken = |key: &u64| !is_exact && strays.keys.get(key) > Some(&last.latest);
        if self.latest > last.latest && (!deleted.is_empty() || last.own.iter().any(is_taken)) {
            self.doubt_after = Some(last.latest);
        }
    }

    /// Adds the earlier losses whose rows can still be among the strays, also under another key.
    fn inherit(&mut self, last: &Self, strays: &Arrivals) {
        for key in &last.lost {
            if strays.keys.contains_key(key) {
                self.lost.push(*key);
            } else if self.latest > last.latest && self.own.binary_search(key).is_err() {
                self.doubt_after = Some(last.latest);
            }
        }
        if last.doubt_after.is_some_and(|after| self.latest > after) {
            self.doubt_after = last.doubt_after;
            self.has_shrunk = last.has_shrunk;
        }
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
