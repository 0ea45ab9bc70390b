//! The operator's side of one tenant, in its hosted home. Each change gets its log entry first.

mod binding;
pub mod bucket;
mod keys;
mod leaving;
mod reach;
mod rekey;
mod requests;
mod restore;
mod subscribers;
pub mod tenure;
mod terms;
mod tickets;

use cid::Cid;
use persons::{ErasureList, Reach};
use protocol::log::entry::{Action, UnverifiedEntry};
use snapshot::{clock::now_ms, home::Home};
use store::{file_lock::FileLock, log::LogReader};
use tlog::{Event, LogError, OwnLog, statement::stored::digest};

pub use self::{
    binding::{Binding, BoundRow, RowLoss},
    keys::{AddedKey, Challenge, is_node},
    leaving::{DEPARTURE_HEADER, Departure, verify_departure},
    reach::Reaches,
    tickets::Revoked,
};
use crate::{
    Contents, DeliveryError, Promise, TenantLog,
    error::random,
    files,
    format::entries::{Receipt, frequent_mark, inline},
    lost_erasures,
    roster::{Roster, pauses},
    rules::Delivery,
};
pub use crate::{
    account_state::{IssuedTicket, Leaving, Left, Pending, Selection, State, Subscriber},
    roster::RowChange,
};

/// Maximum length of an id in bytes.
const ID_LEN_MAX: usize = 255;

#[derive(Clone, Copy, Debug)]
pub struct Account<'a> {
    home: &'a Home,
    session: [u8; 16],
    actor: Option<&'a str>,
    is_frequent: bool,
    export: Option<&'a Event>,
}

impl<'a> Account<'a> {
    /// `session` is the UUIDv7 of this run of the program.
    #[must_use]
    pub fn new(home: &'a Home, session: [u8; 16]) -> Self {
        Self {
            home,
            session,
            actor: None,
            is_frequent: false,
            export: None,
        }
    }

    /// Names the token that causes the changes.
    #[must_use]
    pub fn by(self, actor: Option<&'a str>) -> Self {
        Self { actor, ..self }
    }

    /// Names the entry of an export, which [`Account::deliver`] appends together with its own.
    #[must_use]
    pub fn after(self, export: Option<&'a Event>) -> Self {
        Self { export, ..self }
    }

    /// Marks the deliveries as those of a plan with `every`.
    #[must_use]
    pub fn frequent(self, is_frequent: bool) -> Self {
        Self {
            is_frequent,
            ..self
        }
    }

    pub fn state(&self) -> Result<State, DeliveryError> {
        State::read(self.home.path())
    }

    /// Ties the tenant to its rows. The caller makes sure that no other tenant has the id.
    ///
    /// An account that is gone or damaged comes back from the roster.
    pub fn set_id(&self, id: &str) -> Result<(), DeliveryError> {
        if id.is_empty()
            || id.len() > ID_LEN_MAX
            || id.trim() != id
            || id.contains(char::is_control)
        {
            let hint =
                "pass the value that names the tenant in the database, without spaces around it";
            return Err(DeliveryError::not_allowed("the id is invalid", hint));
        }
        let lock = self.lock()?;
        Roster::restore_account(self.home.path(), id)?;
        drop(lock);
        self.change(|state| {
            if state.id.as_deref() == Some(id) {
                return Ok(());
            }
            if !state.selections.is_empty() {
                return Err(DeliveryError::not_allowed(
                    "cannot change the id of a tenant that has deliveries",
                    "remove the tenant, and add a new one",
                ));
            }
            self.record(vec![Event {
                details: vec![("id", id.to_owned())],
                ..self.event(Action::CONFIG, Vec::new())
            }])?;
            state.id = Some(id.to_owned());
            Ok(())
        })
    }

    /// States the promise of a plan, unless the log has it already, or the tenant needs no more deliveries.
    pub fn promise(&self, plan: &str, promise: Promise) -> Result<(), DeliveryError> {
        let is_stated =
            |state: &State| state.promises.get(plan).is_some_and(|one| one.0 == promise);
        if is_stated(&self.state()?) {
            return Ok(());
        }
        self.change(|state| {
            if !is_stated(state) && self.needs_delivery(plan)? {
                let subjects = Promise::subjects(Some(promise), plan);
                self.record(vec![self.event(Action::PROMISE, subjects)])?;
                state.promises.insert(plan.to_owned(), (promise, now_ms()));
            }
            Ok(())
        })
    }

    /// Names the log of rounds that covers the tenant, unless its log has this key already.
    pub fn join(&self, rounds: &protocol::note::VerifierKey) -> Result<(), DeliveryError> {
        let key = Some(rounds.to_string());
        if self.state()?.rounds == key {
            return Ok(());
        }
        self.change(|state| {
            state.rounds = key;
            self.record(vec![self.event(
                Action::ROUND_JOIN,
                crate::format::round::joining_subjects(rounds),
            )])
        })
    }

    /// Ends the promise of a plan that no longer exists.
    pub fn end_promise(&self, plan: &str) -> Result<(), DeliveryError> {
        self.change(|state| {
            let ended = state.promises.remove(plan);
            let end = |_| self.event(Action::PROMISE, Promise::subjects(None, plan));
            self.record(Vec::from_iter(ended.map(end)))
        })
    }

    /// Returns false if the tenant has left, or has its last delivery of this plan.
    pub fn needs_delivery(&self, plan: &str) -> Result<bool, DeliveryError> {
        let Some(leaving) = self.state()?.leaving else {
            return Ok(true);
        };
        let is_earlier = |delivery: Delivery| delivery.seq < leaving.since;
        Ok(leaving.left.is_none() && self.newest(plan)?.is_none_or(is_earlier))
    }

    /// Makes a listed snapshot a delivery. `plan` is empty for an export without one.
    pub fn deliver(
        &self,
        plan: &str,
        root: Cid,
        contents: &Contents,
        selection: Selection,
        reach: Reach,
    ) -> Result<(), DeliveryError> {
        let contents = files::keep(self.home.path(), &contents.encode(&random::<16>()?))?;
        let _lock = self.lock()?;
        // Before the entry: an erasure must find each tenant that can have the data.
        self.change_locked(|state| {
            Reaches::add(
                self,
                &selection.database,
                reach,
                state.selections.is_empty(),
            )?;
            Ok(state.selections.insert(selection))
        })?;
        self.change_locked(|state| {
            let mark = Vec::from_iter(self.is_frequent.then(frequent_mark));
            let subjects = [vec![root, contents], inline(plan.as_bytes()), mark].concat();
            let mut events = Vec::from_iter(self.export.cloned());
            events.push(self.event(Action::DELIVER, subjects));
            if state.leaving.is_some() && state.promises.remove(plan).is_some() {
                events.push(self.event(Action::PROMISE, Promise::subjects(None, plan)));
            }
            self.record(events)
        })
    }

    /// Returns the newest delivery of a plan, without its receipts.
    pub fn newest(&self, plan: &str) -> Result<Option<Delivery>, DeliveryError> {
        let seq = tlog::pick_newest(self.home, &Action::DELIVER, |fields| {
            let delivery = Delivery::of(Cid::default(), fields)?;
            (delivery.plan == plan).then_some(delivery.seq)
        })?;
        seq.map_or(Ok(None), |seq| delivery_at(&self.log()?, seq))
    }

    /// Returns the plans whose promise has passed. Unlike [`TenantLog::read`], this reads only the end of the log.
    pub fn overdue(&self) -> Result<Vec<String>, DeliveryError> {
        let mut plans = Vec::new();
        for (plan, (promise, since_ms)) in self.state()?.promises {
            let newest_ms = self.newest(&plan)?.map_or(0, |newest| newest.time_ms);
            if now_ms().saturating_sub(newest_ms.max(since_ms)) / 1000 > promise.max_age_s {
                plans.push(plan);
            }
        }
        Ok(plans)
    }

    pub fn history(&self) -> Result<TenantLog, DeliveryError> {
        TenantLog::abridged(self.home.path(), &self.log()?)
    }

    /// Offers the list of erasures of the home to the subscribers, if it has changed.
    pub fn publish_erasures(&self) -> Result<(), DeliveryError> {
        if ErasureList::of_home(self.home)?.is_none() {
            return Ok(());
        }
        let replaced = self.change(|state| {
            let list = ErasureList::of_home(self.home)?
                .unwrap_or_default()
                .encode();
            let name = digest(list.as_bytes()).to_string();
            if state.erasures.as_ref() == Some(&name) {
                return Ok(None);
            }
            lost_erasures::require_complete(self.home.path())?;
            let subjects = vec![files::keep(self.home.path(), list.as_bytes())?];
            self.record(vec![self.event(Action::DELIVER_ERASURES, subjects)])?;
            Ok(state.erasures.replace(name))
        })?;
        match replaced.and_then(|name| name.parse().ok()) {
            Some(old) => files::remove(&files::kept_path(self.home.path(), &old)),
            None => Ok(()),
        }
    }

    /// Offers the list of erasures again, because the operator has repeated each one that a restore has lost.
    pub fn confirm_erasures(&self) -> Result<(), DeliveryError> {
        lost_erasures::confirm(self.home)?;
        self.publish_erasures()
    }

    /// Notes that the tenant has downloaded a delivery. The log has had its entry since the start of the download.
    pub fn add_download(&self, delivery: &Delivery) -> Result<(), DeliveryError> {
        self.change(|state| {
            let newest_ms = state.downloaded.entry(delivery.plan.clone()).or_default();
            *newest_ms = delivery.time_ms.max(*newest_ms);
            state.last_download_ms = Some(now_ms());
            Ok(())
        })
    }

    /// Adds a receipt to the log, unless it has one of that node. Returns false if it confirms no delivery.
    pub(crate) fn add_receipt(&self, seq: u64, receipt: &Receipt) -> Result<bool, DeliveryError> {
        self.change(|_| {
            self.settle_log()?;
            let delivery = Delivery::read(&self.log()?, seq)?;
            let Some(delivery) = delivery.filter(|one| receipt.confirms(&one.entry)) else {
                return Ok(false);
            };
            if delivery.receipts.iter().all(|one| one.node != receipt.node) {
                let subjects = receipt.subjects(delivery.root, delivery.entry);
                let account = self.by(Some(&receipt.node));
                self.record(vec![account.event(Action::DELIVER_RECEIPT, subjects)])?;
            }
            Ok(true)
        })
    }

    /// Publishes entries that a killed process has written. Until then, readers miss them, and would log the same step again.
    pub fn settle_log(&self) -> Result<(), DeliveryError> {
        pauses::check(self.home.path())?;
        tlog::confirm_log(self.home)?;
        OwnLog::new(self.home, self.session).record(now_ms(), &[])?;
        Ok(())
    }

    /// Changes the state while no other process does. After an error, it stays as it was.
    fn change<T>(
        &self,
        change: impl FnOnce(&mut State) -> Result<T, DeliveryError>,
    ) -> Result<T, DeliveryError> {
        let _lock = self.lock()?;
        self.change_locked(change)
    }

    fn change_locked<T>(
        &self,
        change: impl FnOnce(&mut State) -> Result<T, DeliveryError>,
    ) -> Result<T, DeliveryError> {
        let old = self.state()?;
        let mut state = old.clone();
        let result = change(&mut state)?;
        if state != old {
            files::write_state(&State::path(self.home.path()), &state)?;
            Roster::write_through(self.home.path());
        }
        Ok(result)
    }

    fn lock(&self) -> Result<FileLock, DeliveryError> {
        files::lock(&files::path(self.home.path(), "account.lock"))
    }

    fn log(&self) -> Result<LogReader, DeliveryError> {
        Ok(tlog::open_own(self.home.path())?.ok_or(LogError::Empty)?)
    }

    fn event(&self, action: Action, subject: Vec<Cid>) -> Event {
        Event {
            peer: self.actor.map(str::to_owned),
            subject,
            ..Event::success(action)
        }
    }

    fn record(&self, events: Vec<Event>) -> Result<(), DeliveryError> {
        if events.is_empty() {
            return Ok(());
        }
        pauses::check(self.home.path())?;
        let has_followers = tlog::confirm_log(self.home)?;
        OwnLog::new(self.home, self.session).record(now_ms(), &events)?;
        Roster::write_through(self.home.path());
        if has_followers && let Err(error) = tlog::submit_log(self.home) {
            tracing::warn!(%error, "cannot submit new log entries");
        }
        Ok(())
    }
}

fn delivery_at(log: &LogReader, index: u64) -> Result<Option<Delivery>, DeliveryError> {
    let entry = UnverifiedEntry::parse(&log.entry(index)?);
    let entry = entry.map_err(|reason| LogError::Entry { index, reason })?;
    Ok(Delivery::of(entry.cid(), entry.fields_unverified()))
}
