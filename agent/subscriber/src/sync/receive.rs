//! Works through the new entries of the operator's log.
//!
//! Each step can be repeated, and the subscription moves past an entry only after its last one. So a kill loses nothing.

use cid::Cid;
use common::{Error, ErrorCode, Session, input::KeyOptions, text::Printable};
use delivery::{
    DeliveryError, TenantLog, client::Client, fetch, follow, rules::Delivery,
    subscription::Subscription,
};
use snapshot::{catalog, clock::now_ms, home::Home};

use super::{Event, OnEvent, live, news, retention};
use crate::{
    further_keys::FurtherKeys,
    shown_keys::{self, Turn},
    subscribed_keys,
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
        if handled == size
            && self.subscription.arrivals.open_gaps().next().is_none()
            && unconfirmed.is_none()
        {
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
        let deliveries = self.receive_all(history, from)?;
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

    /// Returns true if the server has made a frequent delivery since the node last asked for the log.
    fn is_overtaken(&self) -> Result<bool, DeliveryError> {
        let home = self.home.path();
        let newest = |history: TenantLog| {
            let found = history.deliveries.iter().rfind(|one| one.is_frequent);
            found.map(|one| one.seq)
        };
        let known = newest(self.subscription.history(home)?);
        if known.is_none() {
            return Ok(false);
        }
        follow::update(home, self.subscription, self.client)?;
        Ok(newest(self.subscription.history(home)?) > known)
    }

    /// Returns the first delivery that the home could not open when it came, and can now, as after an upgrade.
    fn first_opened_since(&self, history: &TenantLog) -> Result<Option<u64>, Error> {
        let subscription = &*self.subscription;
        let waits = |one: &&Delivery| {
            (subscription.mirrors.wanted_from()..subscription.handled).contains(&one.seq)
                && !subscription.arrivals.has_reached(one)
                && !self.is_for_earlier_key(one)
        };
        let mut waiting = history.deliveries.iter().filter(waits).peekable();
        let identities = waiting
            .peek()
            .and_then(|_| FurtherKeys::of(subscription).load_ready(self.home));
        let Some(identities) = identities else {
            return Ok(None);
        };

        let store = self.session.open_store_to_write("sync")?;
        let listed = catalog::listed(&store)?;
        let opens = |root: &Cid| {
            listed.iter().any(|one| one.root == *root)
                && snapshot::open::open(&store, root, &identities, None).is_ok()
        };
        Ok(waiting.find(|one| opens(&one.root)).map(|one| one.seq))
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
