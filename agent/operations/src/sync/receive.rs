//! Works through the new entries of the operator's log.
//!
//! Each step can be repeated, and the subscription moves past an entry only after its last one. So a kill loses nothing.

use cid::Cid;
use delivery::{
    Contents, DeliveryError, MirrorError, TenantLog,
    client::Client,
    fetch::{self, Fetched},
    follow,
    format::wire::Refusal,
    periods::time,
    rules::Delivery,
    subscription::{self, Subscription},
};
use protocol::log::entry::Action;
use snapshot::{clock::now_ms, home::Home};
use store::Store;

use super::{
    Event, OnEvent, Received, live, news, retention,
    stand_in::{self, Found, StandIns},
};
use crate::{
    Error, ErrorCode, Session,
    input::KeyOptions,
    shown_keys::{self, Turn},
    subscribed_keys,
    text::Printable,
};

/// Number of times that a node turns to a later delivery, because the server has thinned the one that it was fetching.
const OVERTAKEN_MAX: usize = 8;

pub(super) struct Receiver<'a, 'e> {
    pub(super) session: &'a Session,
    pub(super) home: &'a Home,
    pub(super) subscription: &'a mut Subscription,
    pub(super) client: &'a Client,
    pub(super) turn: Turn,
    /// False while an agent lets the gaps between frequent deliveries wait. Otherwise a dead mirror would delay each new one.
    pub(super) retries: bool,
    pub(super) on_event: OnEvent<'e>,
}

impl Receiver<'_, '_> {
    pub(super) fn catch_up(&mut self) -> Result<(), Error> {
        for _ in 0..OVERTAKEN_MAX {
            match self.attempt() {
                Err(error)
                    if error.code() == ErrorCode::NoSuchSnapshot
                        && self.is_overtaken().unwrap_or(false) => {}
                done => return done,
            }
        }
        self.attempt()
    }

    fn attempt(&mut self) -> Result<(), Error> {
        let (home, asked_ms) = (self.home.path(), now_ms());
        let update = || {
            follow::update(home, self.subscription, self.client)
                .inspect_err(|error| self.give_back_rounds(error))
        };
        let mut updated = update()?;
        if self.take_awaited_entries()? {
            updated = update()?;
        }
        let (log, since) = updated;
        let source = (self.home, &mut *self.subscription, self.client);
        shown_keys::try_untried(self.session, source, (&log, since), self.turn)?;
        let history = follow::history(home, self.subscription, &log, self.client)?;
        // A mirror cannot show that the log is complete.
        if self.client.is_at_server() {
            self.subscription.is_pending = false;
            self.subscription.checked_ms = Some(asked_ms);
            self.subscription.mirrors.since = since;
            self.send_kept_receipts(&history);
        }
        if self.subscription.has_server() {
            self.learn_addresses(&history);
        }
        // No fault of a round keeps data from the tenant.
        let checked = self.check_round(&log, &history);
        // A round has ended meanwhile. Without its delivery, a node on a timer would be overdue until its next sync.
        if self.subscription.expects_delivery_after(log.head().size) {
            let (longer, _) = follow::update(home, self.subscription, self.client)?;
            let history = follow::history(home, self.subscription, &longer, self.client)?;
            return self.handle(longer.head().size, &history).and(checked);
        }
        self.handle(log.head().size, &history).and(checked)
    }

    fn handle(&mut self, size: u64, history: &TenantLog) -> Result<(), Error> {
        let home = self.home.path();
        let tenant = &self.subscription.tenant.clone();
        let handled = self.subscription.handled;
        let unconfirmed = self.first_opened_since(history)?;
        // Before the deliveries, so that a failure among them keeps no leaked key in use.
        let identities = || {
            KeyOptions::default()
                .load_without_prompt(Some(self.home))
                .ok()
        };
        if self.client.is_at_server() {
            subscribed_keys::update(
                self.session,
                self.home,
                self.client,
                self.subscription,
                identities,
            )?;
        }
        if history.left.is_none() {
            subscribed_keys::warn(self.session, self.home, self.subscription)?;
        }
        if handled == size && self.subscription.mirrors.missed.is_empty() && unconfirmed.is_none() {
            let deliveries = 0;
            return (self.on_event)(Event::Complete { tenant, deliveries });
        }
        let is_new = |(seq, _): &(u64, Cid)| *seq >= handled;
        let own = self.home.peer_id().to_string();
        // A node without a ticket has no entry from which on the others would be news.
        if handled > 0 || self.subscription.has_server() {
            news::warn_of_subscribers(self.session, self.subscription, history, &own)?;
        }
        news::warn_of_promises(self.session, history, handled)?;
        // First, so that no restore of a new delivery lacks them.
        self.receive_erasures(history)?;
        let from = unconfirmed.unwrap_or(handled);
        let from = from.max(self.subscription.mirrors.wanted_from());
        let received = self.receive_all(history, from);
        let remembered = self.remember_sizes(history);
        let deliveries = received?;
        remembered?;
        if let Some((_, digest)) = history.left.filter(is_new) {
            let statement = &fetch::file(self.client, home, &digest)
                .map_err(|error| self.client.attribute(error))?;
            (self.on_event)(Event::Left { tenant, statement })?;
        }
        self.subscription.handled = size;
        if deliveries > 0 {
            self.subscription.logged = tlog::open_own(home)?.map_or(0, |log| log.head().size);
            // This adds the receipts to the copy of the log. The next attempt reports a lasting error.
            let _ = follow::update(home, self.subscription, self.client);
        }
        if deliveries > 0
            && self.client.is_at_server()
            && !live::is_followed(self.home, self.subscription)
        {
            retention::forget(
                self.session,
                self.home,
                self.subscription,
                history,
                self.on_event,
            )?;
        }
        (self.on_event)(Event::Complete { tenant, deliveries })
    }

    /// Returns the number of deliveries that have arrived. One that the server cannot send does not hold up later ones.
    fn receive_all(&mut self, history: &TenantLog, from: u64) -> Result<usize, Error> {
        let missed = self.subscription.mirrors.missed.clone();
        let wanted = self.choose(history, from);
        let ahead = self.receive_newest(history, &wanted)?;
        let mut count = ahead.accepted.len();
        let mut gone = 0;
        let mut stand_ins = StandIns::default();
        for delivery in wanted {
            if ahead.accepted.contains(&delivery.seq) {
                self.subscription.move_past(delivery, false);
                continue;
            }
            let is_newest = history
                .deliveries
                .last()
                .is_some_and(|last| last.seq == delivery.seq);
            let store = self.session.open_store_to_write("sync")?;
            let mut fetched = self.fetch(&store, delivery);
            let mut may_be_elsewhere = !self.client.is_at_server();
            // For the newest one, the mirrors take the place of the server.
            if !is_newest && let Err(cause) = &fetched {
                match self.ask_stand_ins(&mut stand_ins, history, &store, delivery, cause)? {
                    Found::Delivery(blocks, contents) => fetched = Ok((blocks, contents)),
                    Found::Unknown | Found::OnlyData => may_be_elsewhere = true,
                    Found::Nowhere => {}
                }
            }
            let is_irreplaceable = fetched.is_err() && self.is_irreplaceable(history, delivery);
            let is_missed = is_irreplaceable || (fetched.is_err() && may_be_elsewhere);
            let is_lost = fetched.is_err() && !is_missed && !delivery.is_thinned;
            match fetched {
                Ok((fetched, contents)) if self.accept(store, history, delivery, &contents)? => {
                    count += 1;
                    let fetched = ahead.fetched.get(&delivery.seq).unwrap_or(&fetched);
                    self.announce(delivery, contents, *fetched)?;
                }
                Ok(_) => {}
                Err(DeliveryError::Refused(Refusal::Gone))
                    if is_newest && self.may_be_lost(history, delivery) =>
                {
                    self.skip_lost(delivery)?;
                    continue;
                }
                Err(DeliveryError::Refused(Refusal::Gone)) if !is_newest && is_irreplaceable => {
                    self.skip_irreplaceable(delivery)?;
                    continue;
                }
                Err(
                    DeliveryError::Refused(_)
                    | DeliveryError::Invalid(_)
                    | DeliveryError::Mirror(MirrorError::Damaged(_)),
                ) if missed.contains(&delivery.seq)
                    && !is_irreplaceable
                    && !self.is_for_earlier_key(delivery) => {}
                Err(DeliveryError::Refused(Refusal::Gone)) if !is_newest => {
                    if !self.client.is_at_server()
                        && stand_in::lacks_only_list(self.client, self.home.path(), delivery)
                    {
                        self.report_lost_list(&mut stand_ins, delivery)?;
                    } else {
                        gone += 1;
                    }
                }
                Err(
                    error @ (DeliveryError::Refused(Refusal::Damaged)
                    | DeliveryError::Invalid(_)
                    | DeliveryError::Mirror(MirrorError::Damaged(_))),
                ) if !is_newest => {
                    let error = self.client.attribute(error);
                    let text = format!("the delivery {} is skipped: {error}", delivery.root);
                    self.session.warn("delivery-skipped", text)?;
                }
                Err(error) => return Err(self.client.attribute(error).into()),
            }
            self.subscription.move_past(delivery, is_missed);
            if is_lost {
                self.subscription.mirrors.lost.insert(delivery.seq);
            }
            self.subscription.save(self.home.path())?;
        }
        if gone > 0 {
            let lack = if self.client.is_at_server() {
                "the server no longer has"
            } else {
                "the mirror does not have"
            };
            self.session
                .note(format!("older deliveries that {lack}: {gone}"));
        }
        Ok(count)
    }

    pub(super) fn fetch(
        &self,
        store: &Store,
        delivery: &Delivery,
    ) -> Result<(Fetched, Contents), DeliveryError> {
        let _step = self.session.step("receiving");
        fetch::snapshot(
            self.client,
            self.home.path(),
            store,
            delivery,
            &self.session.progress,
        )
    }

    pub(super) fn announce(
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

    /// Records a complete delivery, and sends its receipt. Returns false if the key of the home does not open it.
    pub(super) fn accept(
        &mut self,
        store: Store,
        history: &TenantLog,
        delivery: &Delivery,
        contents: &Contents,
    ) -> Result<bool, Error> {
        let session = self.session;
        let home = self.home;
        let root = &delivery.root;
        let later = self
            .subscription
            .good
            .get(&delivery.plan)
            .filter(|seq| **seq > delivery.seq);
        let later = later.and_then(|seq| history.deliveries.iter().rfind(|one| one.seq == *seq));
        let is_readable = if let Some(good) = later {
            let accepted = self.accept_earlier(&store, history, delivery, good);
            drop(store);
            accepted?
        } else {
            self.compare(store, history, delivery, contents)?
        };
        if !is_readable {
            let text = format!(
                "the key of this home does not open the delivery {root}, so it gets no receipt"
            );
            return session.warn("delivery-unreadable", text).map(|()| false);
        }
        if self.subscription.mirrors.missed.contains(&delivery.seq)
            && self.subscription.is_passed(delivery)
        {
            self.fit_in(history, delivery)?;
        }
        session.account(home).settle_log()?;
        let is_it = |subject: &[Cid]| subject.contains(&delivery.entry);
        let logged = tlog::pick_newest(home, &Action::RECEIVE, |entry| {
            let time_ms = is_it(&entry.subject).then_some(entry.time_ms);
            (time_ms.is_some() || entry.seq < self.subscription.logged).then_some(time_ms)
        })?
        .flatten();
        if logged.is_none() {
            let own = home.peer_id().to_string();
            if delivery.receipts.iter().any(|one| one.node == own) {
                let text = format!(
                    "a copy of this home has already confirmed the delivery {root}; unless this home was restored, give each machine its own ticket"
                );
                session.caution("other-subscriber", text)?;
            }
            session.log_entry.begin(home, Action::RECEIVE)?;
            session.log_entry.add_subject(root);
            session.log_entry.add_subject(&delivery.entry);
            session.log_entry.record_success()?;
        }
        let seq = delivery.seq;
        let time_ms = logged.unwrap_or_else(now_ms);
        let root = root.to_string();
        let received = subscription::Received { seq, root, time_ms };
        let newest = &mut self.subscription.received;
        if newest.get(&delivery.plan).is_none_or(|one| one.seq <= seq) {
            newest.insert(delivery.plan.clone(), received);
        }
        self.confirm(delivery, time_ms)?;
        Ok(true)
    }

    pub(super) fn is_for_earlier_key(&self, delivery: &Delivery) -> bool {
        Some(delivery.seq) <= self.subscription.mirrors.last_for_earlier_key
    }

    fn learn_addresses(&mut self, history: &TenantLog) {
        let Subscription {
            tenant,
            addresses,
            learned,
            ..
        } = &mut *self.subscription;
        let known = learned.routes(addresses).concat();
        learned.update(addresses, &history.announcements);
        if self.client.is_at_server() {
            learned.is_preferred = !self.client.uses_any_of(addresses);
        }
        for new in learned.announced.iter().filter(|one| !known.contains(one)) {
            self.session.note(Printable(&format!(
                "the server of {tenant} has a new address: {new}"
            )));
        }
    }
}
