//! Carries out the actions that [`next`] has chosen.

use cid::Cid;
use common::Error;
use delivery::{
    Contents, DeliveryError, TenantLog,
    fetch::Fetched,
    periods::time,
    rules::{Action, Arrival, Delivery, Gap, next},
};
use protocol::{log::entry, manifest::OmissionKind};
use snapshot::{catalog::delivered, clock::now_ms};
use store::Store;

use super::{
    Event, Received,
    inspect::{Reader, gaps_of},
    losses,
    receive::Receiver,
    retention,
    sources::{Outcome, Sources},
};

/// Number of actions after which the tenant learns what they have shown. A single one can show a loss that the next explains.
const BATCH_LEN: usize = 16;

/// Results of the actions so far.
#[derive(Default)]
struct Progress {
    sources: Sources,
    arrived: Vec<u64>,
}

impl Receiver<'_, '_> {
    /// Returns the number of deliveries that have arrived. One that no source can send does not hold up later ones.
    pub(super) fn receive_all(&mut self, history: &TenantLog, from: u64) -> Result<usize, Error> {
        let retries = self.client.is_at_server() && (self.retries || !history.has_frequent());
        let actions = next(history, &self.subscription.arrivals, from, self, retries);

        let mut progress = Progress::default();
        for batch in actions.chunks(BATCH_LEN) {
            let told = self.subscription.arrivals.clone();
            let mut actions = batch.iter();
            let done = actions.try_for_each(|action| self.act(history, *action, &mut progress));
            let reported =
                losses::report(self.session, self.home, self.subscription, history, &told);
            done.and(reported)?;
            // The rules delete the lists of the arrivals that are left out now.
            self.subscription.save(self.home.path())?;
        }

        self.note_gone(&progress.sources);
        Ok(progress.arrived.len())
    }

    fn act(
        &mut self,
        history: &TenantLog,
        action: Action<'_>,
        progress: &mut Progress,
    ) -> Result<(), Error> {
        let (Action::Hurry(delivery) | Action::Fetch(delivery) | Action::GiveUp(delivery)) = action;
        if matches!(action, Action::GiveUp(_)) {
            self.subscription.arrivals.miss(delivery, Gap::Closed);
            return Ok(());
        }

        let is_in_turn = matches!(action, Action::Fetch(_));
        if !progress.arrived.contains(&delivery.seq) {
            let store = self.session.open_store_to_write("sync")?;
            let sources = &mut progress.sources;
            match self.fetch(sources, history, &store, delivery, is_in_turn)? {
                Outcome::Arrived(fetched, contents) => {
                    if self.take(store, history, delivery, &contents)? {
                        progress.arrived.push(delivery.seq);
                        self.announce(delivery, contents, fetched)?;
                    }
                }
                Outcome::Missed(cause, gap) if is_in_turn => {
                    self.skip(sources, history, delivery, cause, gap)?;
                }
                // The attempt in its turn reports this, after the others have arrived.
                Outcome::Missed(
                    DeliveryError::Refused(_)
                    | DeliveryError::Invalid(_)
                    | DeliveryError::Mirror(_),
                    _,
                ) => {}
                Outcome::Missed(cause, _) => return Err(cause.into()),
            }
        }

        if is_in_turn {
            self.subscription.handled = self.subscription.handled.max(delivery.seq + 1);
        }
        Ok(self.subscription.save(self.home.path())?)
    }

    /// Records a complete delivery, and sends its receipt. Returns false if the key of the home should open it, and does not.
    fn take(
        &mut self,
        store: Store,
        history: &TenantLog,
        delivery: &Delivery,
        contents: &Contents,
    ) -> Result<bool, Error> {
        let Delivery {
            seq, root, plan, ..
        } = delivery;
        let name = self.subscription.series(plan);
        let tag = retention::tag(self.subscription);
        let join =
            |lacks_data| delivered::join_series(&store, root, (&name, tag), *seq, lacks_data);
        let mut reader = Reader::new(self.session, self.home, self.subscription, &store, history);

        let mut arrival = Arrival {
            seq: *seq,
            root: root.to_string(),
            has_omissions: contents
                .omissions
                .iter()
                .any(|one| one.kind == OmissionKind::Files),
            ..Arrival::default()
        };
        if let Some(open) = reader.open(*seq) {
            arrival.sizes = delivered::describe(&store, root, &open.manifest)?;
            arrival.has_omissions |= !gaps_of(&open.manifest).is_empty();
        } else if self.should_open(&reader, delivery)? {
            join(true)?;
            store.commit()?;
            self.subscription.arrivals.series_mut(plan).gaps.remove(seq);
            let text = format!(
                "the key of this home does not open the delivery {root}, so it gets no receipt"
            );
            return self
                .session
                .warn("delivery-unreadable", text)
                .map(|()| false);
        }

        // The subscription is saved even after an error, so it changes only once the home's own log has the delivery.
        let mut series = self.subscription.arrivals.series_mut(plan).clone();
        reader.change(&name, &mut series, |series, reader| {
            series.add(arrival, reader)?;
            Ok(join(series.verdict.lacking.contains(seq))?)
        })?;
        drop(reader);
        drop(store);

        let time_ms = self.log_arrival(delivery)?;
        if let Some(arrival) = series.arrivals.iter_mut().find(|one| one.seq == *seq) {
            arrival.time_ms = time_ms;
        }
        *self.subscription.arrivals.series_mut(plan) = series;
        self.confirm(delivery, time_ms)?;
        Ok(true)
    }

    fn should_open(&self, reader: &Reader<'_>, delivery: &Delivery) -> Result<bool, Error> {
        let Some(identities) = reader.identities() else {
            return Ok(false);
        };
        let recipients = self.home.default_recipients()?;
        Ok(!self.is_for_earlier_key(delivery)
            && (reader.keys.are_ready() || self.subscription.has_server())
            && recipients.includes_any_of(identities).unwrap_or(false))
    }

    /// Writes an entry to the home's own log, unless a killed sync has done that. Returns the time of the arrival.
    fn log_arrival(&self, delivery: &Delivery) -> Result<u64, Error> {
        let session = self.session;
        let home = self.home;
        session.account(home).settle_log()?;
        let is_it = |subject: &[Cid]| subject.contains(&delivery.entry);
        let logged = tlog::pick_newest(home, &entry::Action::RECEIVE, |entry| {
            let time_ms = is_it(&entry.subject).then_some(entry.time_ms);
            (time_ms.is_some() || entry.seq < self.subscription.logged).then_some(time_ms)
        })?;
        if let Some(time_ms) = logged.flatten() {
            return Ok(time_ms);
        }

        let root = &delivery.root;
        let own = home.peer_id().to_string();
        if delivery.receipts.iter().any(|one| one.node == own) {
            let text = format!(
                "a copy of this home has already confirmed the delivery {root}; unless this home was restored, give each machine its own ticket"
            );
            session.caution("other-subscriber", text)?;
        }
        session.log_entry.begin(home, entry::Action::RECEIVE)?;
        session.log_entry.add_subject(root);
        session.log_entry.add_subject(&delivery.entry);
        session.log_entry.record_success()?;
        Ok(now_ms())
    }

    fn announce(
        &mut self,
        delivery: &Delivery,
        contents: Contents,
        fetched: Fetched,
    ) -> Result<(), Error> {
        (self.on_event)(Event::Received(&Received {
            tenant: self.subscription.tenant.clone(),
            plan: delivery.plan.clone(),
            cid: delivery.root,
            delivered: time(delivery.time_ms),
            tables: contents.tables,
            withheld: contents.withheld,
            omissions: contents.omissions,
            blocks: fetched.blocks,
            bytes: fetched.bytes,
        }))
    }
}
