//! Replaces damaged and missing blocks with the copies that holders have.
//!
//! `verify --repair`, `prune` and the scrubber all use a [`Repairer`]. It needs no key.

mod scan;
pub mod scrubber;

use std::collections::BTreeSet;

use cid::Cid;
use protocol::log::entry::{Action, Outcome};
use snapshot::{
    catalog::{
        self,
        history::{self, Verification},
    },
    clock,
    name::Name,
};
use store::{Store, Table, WaitLimit};
use tlog::{Event, clear_details::HOLDER};

use self::scan::Scanner;
use crate::copies::{self, Caller, CopyError, Records, Settings};

pub use self::scrubber::unrepaired;
pub use crate::lost_packs::give_up_lost_packs;

/// Repairs snapshots of a home. Reads blocks that several of them contain only once.
#[derive(Debug)]
pub struct Repairer<'a> {
    caller: Caller<'a>,
    wait: WaitLimit,
    scanner: Scanner,
}

/// Result of the repair of a damaged snapshot.
#[derive(Debug, Default)]
pub struct Repair {
    /// Number of blocks that are undamaged again.
    pub repaired: u64,
    /// Blocks that are still damaged or missing. A directory among them can hide more.
    pub damaged: BTreeSet<Cid>,
    /// Holders that sent good blocks.
    pub sources: Vec<Settings>,
    /// Holders that failed, or sent other blocks.
    pub failures: Vec<(Name, CopyError)>,
}

impl<'a> Repairer<'a> {
    /// `wait` limits the waiting for other processes that write to the store.
    #[must_use]
    pub fn new(caller: Caller<'a>, wait: WaitLimit) -> Self {
        Self {
            caller,
            wait,
            scanner: Scanner::new(caller.progress.clone()),
        }
    }

    /// Reads all blocks of a listed snapshot, and fetches the damaged ones from holders. Records the result in the history
    /// of the snapshot and in the log. Returns `None` if no block is damaged.
    ///
    /// # Errors
    /// The home cannot be read or written. Failures of holders are part of the result.
    pub fn repair(&mut self, root: &Cid) -> Result<Option<Repair>, CopyError> {
        let store = Store::open_read(self.caller.home.path(), "repair")?;
        let _held = store.hold(root);
        let damaged = self.scanner.scan(&store, root)?;
        if damaged.is_empty() {
            return Ok(None);
        }
        drop(store);
        let store = self.open_store()?;
        let mut repair = Repair::default();
        repair.update(&store, damaged)?;
        record_verification(&store, root, true)?;
        for holder in self.holders(root)? {
            if repair.damaged.is_empty() {
                break;
            }
            let before = repair.repaired;
            let failure = self.fetch(&holder, &store, root, &mut repair)?;
            repair
                .failures
                .extend(failure.map(|error| (holder.name.clone(), error)));
            if repair.repaired > before {
                repair.sources.push(holder);
            }
        }
        record_verification(&store, root, !repair.damaged.is_empty())?;
        drop(store);
        // The blocks are repaired even if the log cannot have an entry now.
        if let Err(error) = self.caller.record(repair.event(root)) {
            tracing::warn!(%error, "the log has no entry for the repair");
        }
        Ok(Some(repair))
    }

    fn open_store(&self) -> Result<Store, CopyError> {
        // Keep the blocks of a killed pull or repair.
        Ok(Store::open_salvaging(self.caller.home.path(), "repair", &self.wait)?.0)
    }

    /// Returns all holders, first those that have the snapshot. The others can have its blocks as part of other snapshots.
    fn holders(&self, root: &Cid) -> Result<Vec<Settings>, CopyError> {
        let home = self.caller.home.path();
        // Damaged settings of one holder must not keep the others from repairing.
        let names = Settings::names(home)?;
        let mut holders: Vec<_> = names
            .iter()
            .flat_map(|name| Settings::find(home, name))
            .collect();
        holders.sort_by_cached_key(|holder| {
            let records = Records::read(home, &holder.name).unwrap_or_default();
            records.get(root).is_none_or(|copy| copy.since.is_none())
        });
        Ok(holders)
    }

    /// Fetches from one holder for as long as that helps: a repaired directory can reveal more damage. Returns the error
    /// of the holder, if damage is left.
    fn fetch(
        &mut self,
        settings: &Settings,
        store: &Store,
        root: &Cid,
        repair: &mut Repair,
    ) -> Result<Option<CopyError>, CopyError> {
        let mut holder = match copies::connect(self.caller, settings) {
            Ok(holder) => holder,
            Err(error) => return self.caller.stop_if_interrupted().map(|()| Some(error)),
        };
        loop {
            let fetched = holder.fetch(root, store);
            self.caller.stop_if_interrupted()?;
            let before = repair.repaired;
            repair.update(store, self.scanner.scan(store, root)?)?;
            if repair.repaired == before {
                return Ok(fetched.err());
            }
            // The holder also counts the blocks that a damaged directory has hidden.
            repair.repaired = repair.repaired.max(before + fetched.unwrap_or(0));
            if repair.damaged.is_empty() {
                return Ok(None);
            }
        }
    }
}

impl Repair {
    /// Takes the result of a scan, and marks exactly its blocks as damaged, so that holders fetch them. Durable on return.
    fn update(&mut self, store: &Store, damaged: BTreeSet<Cid>) -> Result<(), CopyError> {
        for cid in self.damaged.difference(&damaged) {
            store.remove(Table::Damaged, &cid.hash().to_bytes())?;
            self.repaired += 1;
        }
        for cid in &damaged {
            catalog::set_damaged(store, cid)?;
        }
        self.damaged = damaged;
        Ok(store.commit()?)
    }

    fn event(&self, root: &Cid) -> Event {
        let mut details = vec![("blocks", self.repaired.to_string())];
        if !self.sources.is_empty() {
            let holders: Vec<_> = self
                .sources
                .iter()
                .map(|one| one.address.in_log())
                .collect();
            details.push((HOLDER, holders.join("\n")));
        }
        Event {
            outcome: match self.damaged.is_empty() {
                true => Outcome::Ok,
                false => Outcome::Failed,
            },
            subject: vec![*root],
            details,
            ..Event::success(Action::REPAIR)
        }
    }
}

/// Records in the history of a listed snapshot that all its blocks were read. Durable on return.
fn record_verification(store: &Store, root: &Cid, is_damaged: bool) -> Result<(), CopyError> {
    let turn = store.keep_turn()?;
    if catalog::snapshot(store, root)?.is_some() {
        let mut history = history::history(store, root)?;
        let time = clock::now_text();
        if !is_damaged {
            history.fully_verified = Some(time.clone());
        }
        history.verified = Some(Verification { time, is_damaged });
        history::set_history(store, root, &history)?;
    }
    drop(turn);
    Ok(store.commit()?)
}
