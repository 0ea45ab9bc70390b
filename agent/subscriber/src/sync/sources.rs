//! Fetches a delivery from the first source that has it: from that of the log, and after a server from the mirrors.

use std::{cmp::Ordering, collections::HashSet, mem, path::Path, rc::Rc};

use cid::Cid;
use common::{Error, ErrorCode, text::Printable};
use delivery::{
    Contents, DeliveryError, TenantLog,
    client::Client,
    fetch::{self, Fetched},
    follow,
    format::wire::{Answer, Ask, Refusal},
    mirror,
    rounds::standing,
    rules::{Delivery, Gap, Offer, Source},
    subscription::Mirror,
};
use snapshot::keys::Identities;
use store::Store;

use super::receive::Receiver;
use crate::{further_keys::FurtherKeys, mirrors};

/// Number of deliveries that the warnings of one attempt name.
const NAMED_MAX: usize = 5;

/// The mirrors during one attempt. They are opened at the first need.
#[derive(Default)]
pub(super) struct Sources {
    opened: Option<Vec<StandIn>>,
    /// Number of deliveries that have come from them, and of which they have only the data.
    used: usize,
    incomplete: usize,
    /// Number of older deliveries that no source has sent.
    pub(super) gone: usize,
}

struct StandIn {
    mirror: Mirror,
    /// `None` if the mirror is unavailable.
    client: Option<Client>,
    /// Failure that was not reported yet.
    error: Option<Error>,
    /// True once a warning has said that it cannot send a delivery.
    is_reported: bool,
    /// Number of entries in its copy of the log, and the deliveries that it claims to have.
    size: u64,
    roots: Vec<Cid>,
}

pub(super) enum Outcome {
    Arrived(Fetched, Contents),
    /// The error is that of the first source.
    Missed(DeliveryError, Gap),
}

enum Found {
    Delivery(Fetched, Contents),
    Nowhere,
    /// A mirror that has not answered can have it, or one that is behind can get it.
    Unknown,
    /// A mirror has its blocks, but not its list of tables.
    OnlyData,
}

impl Source for Receiver<'_, '_> {
    fn roots(&self) -> Option<HashSet<Cid>> {
        match self.client.ask(Ask::Kept) {
            Ok(Answer::Kept(roots)) => Some(roots.into_iter().collect()),
            _ => None,
        }
    }

    fn contents(&self, delivery: &Delivery) -> Offer {
        match fetch::contents(self.client, self.home.path(), &delivery.contents) {
            Ok(contents) => Offer::Sent(contents),
            Err(DeliveryError::Refused(Refusal::Gone)) => Offer::Gone,
            Err(_) => Offer::Failed,
        }
    }
}

impl Receiver<'_, '_> {
    /// Copies the logs from the mirrors if a restored server waits for entries, so that the node can return these.
    ///
    /// Returns true if a mirror had any. The server itself can read only the end of its log there.
    pub(super) fn take_awaited_entries(&self) -> Result<bool, Error> {
        let subscription = &*self.subscription;
        if !self.client.is_at_server() || !self.retries || subscription.mirrors.places.is_empty() {
            return Ok(false);
        }
        let Ok(Answer::Wanted(next)) = self.client.ask(Ask::Awaited) else {
            return Ok(false);
        };
        let home = self.home.path();
        let mut has_any = false;
        for mut one in self.open_mirrors() {
            if let Some(client) = &one.client {
                match follow::update(home, subscription, client) {
                    Ok(_) => {
                        // The rounds go on while the log of an idle tenant does not.
                        standing::give_back(home, subscription, client);
                        has_any |= one.size > next;
                    }
                    Err(error @ DeliveryError::Forked) => return Err(error.into()),
                    Err(error) => one.error = Some(error.into()),
                }
            }
            self.session.stop_if_interrupted()?;
            if let Some(error) = one.error.filter(|_| self.turn.may_ask) {
                let error = mirrors::failed(&one.mirror, error);
                let text = format!("{error}; it could have entries that the restored server lacks");
                self.session.caution("mirror-skipped", text)?;
            }
        }
        Ok(has_any)
    }

    /// Asks the sources in their order, or without `asks_all` only the first.
    pub(super) fn fetch(
        &self,
        sources: &mut Sources,
        history: &TenantLog,
        store: &Store,
        delivery: &Delivery,
        asks_all: bool,
    ) -> Result<Outcome, Error> {
        let _step = self.session.step("receiving");
        let progress = &self.session.progress;
        let cause = match fetch::snapshot(self.client, self.home.path(), store, delivery, progress)
        {
            Ok((fetched, contents)) => return Ok(Outcome::Arrived(fetched, contents)),
            Err(cause) => cause,
        };
        if !self.client.is_at_server() {
            return Ok(Outcome::Missed(cause, Gap::Open));
        }

        // For the newest delivery, the mirrors take the place of the server.
        let subscription = &*self.subscription;
        let is_gone = matches!(cause, DeliveryError::Refused(Refusal::Gone));
        // The operator can repair a delivery that the server still has.
        let mut gap = if is_gone { Gap::Closed } else { Gap::Open };
        if !asks_all
            || history.is_newest(delivery)
            || subscription.mirrors.places.is_empty()
            || delivery.is_thinned()
            || !matches!(cause, DeliveryError::Refused(_) | DeliveryError::Invalid(_))
        {
            return Ok(Outcome::Missed(cause, gap));
        }
        let arrivals = &subscription.arrivals;
        let is_retry = arrivals.gap(delivery) == Some(Gap::Open);
        if is_retry && arrivals.has_reached(delivery) && !self.retries && history.has_frequent() {
            return Ok(Outcome::Missed(cause, Gap::Open));
        }
        // Once a loss is certain, no warning can be a false alarm.
        let is_first = sources.opened.is_none() && !is_retry;
        if is_gone && is_first && self.is_thinned_by_now(delivery)? {
            return Ok(Outcome::Missed(cause, Gap::Closed));
        }

        // An agent does not repeat itself.
        let is_quiet = is_retry && (!self.turn.may_ask || arrivals.has_accepted(delivery));
        let mut lacks_list = false;
        for one in sources.opened.get_or_insert_with(|| self.open_mirrors()) {
            match self.ask_stand_in(one, store, delivery, is_quiet)? {
                Found::Delivery(fetched, contents) => {
                    self.report_use(&mut sources.used, &one.mirror, delivery)?;
                    return Ok(Outcome::Arrived(fetched, contents));
                }
                Found::Nowhere => continue,
                Found::Unknown => {}
                Found::OnlyData => lacks_list = true,
            }
            gap = Gap::Open;
        }
        if lacks_list && !is_quiet {
            self.report_lost_list(sources, delivery)?;
        }
        Ok(Outcome::Missed(cause, gap))
    }

    fn ask_stand_in(
        &self,
        one: &mut StandIn,
        store: &Store,
        delivery: &Delivery,
        is_quiet: bool,
    ) -> Result<Found, Error> {
        let session = self.session;
        let home = self.home.path();
        let root = delivery.root;
        let mut is_behind = false;
        if let Some(client) = &one.client {
            // Otherwise each attempt would fetch the blocks in vain.
            if lacks_only_list(client, home, delivery) {
                return Ok(Found::OnlyData);
            }
            match fetch::snapshot(client, home, store, delivery, &session.progress) {
                Ok((fetched, contents)) => return Ok(Found::Delivery(fetched, contents)),
                Err(DeliveryError::Refused(Refusal::Gone)) => {
                    is_behind = one.size <= delivery.seq || one.roots.contains(&root);
                    if !is_behind {
                        return Ok(Found::Nowhere);
                    }
                }
                Err(error) => {
                    let error = Error::from(client.attribute(error));
                    // Each further delivery would wait for it again.
                    if error.code() == ErrorCode::Unreachable {
                        one.client = None;
                    }
                    one.error = Some(error);
                }
            }
        }
        session.stop_if_interrupted()?;
        if is_quiet || mem::replace(&mut one.is_reported, true) {
            return Ok(Found::Unknown);
        }
        if is_behind {
            let text = format!(
                "the mirror {} is behind or incomplete: it lacks the delivery {root}, which the server cannot send",
                one.mirror
            );
            session.caution("mirror-behind", Printable(&text))?;
        } else if let Some(error) = one.error.take() {
            let error = mirrors::failed(&one.mirror, error);
            let text =
                format!("{error}; it could have a delivery that the server cannot send: {root}");
            session.caution("mirror-skipped", text)?;
        }
        Ok(Found::Unknown)
    }

    fn report_use(
        &self,
        used: &mut usize,
        mirror: &Mirror,
        delivery: &Delivery,
    ) -> Result<(), Error> {
        *used += 1;
        let text = match (*used).cmp(&(NAMED_MAX + 1)) {
            Ordering::Less => format!(
                "the server cannot send the delivery {}, so it comes from the mirror {mirror}",
                delivery.root
            ),
            Ordering::Equal => {
                "further deliveries that the server cannot send come from a mirror too".to_owned()
            }
            Ordering::Greater => return Ok(()),
        };
        self.session.caution("mirror-used", Printable(&text))
    }

    /// Returns true if the server has thinned a delivery since the node has asked for the log.
    fn is_thinned_by_now(&self, delivery: &Delivery) -> Result<bool, Error> {
        if !delivery.is_frequent {
            return Ok(false);
        }
        let home = self.home.path();
        follow::update(home, self.subscription, self.client)?;
        let all = self.subscription.history(home)?.deliveries;
        Ok(all
            .iter()
            .all(|one| one.seq != delivery.seq || one.is_thinned()))
    }

    /// Says how to get a delivery of which a mirror has only the blocks.
    pub(super) fn report_lost_list(
        &self,
        sources: &mut Sources,
        delivery: &Delivery,
    ) -> Result<(), Error> {
        let root = delivery.root;
        sources.incomplete += 1;
        let text = match sources.incomplete.cmp(&(NAMED_MAX + 1)) {
            Ordering::Less => format!(
                "a mirror has the data of the delivery {root}, but not its list of tables, so `sync` skips it; `souverain import {root} --from MIRROR --into FOLDER` restores it"
            ),
            Ordering::Equal => "further deliveries lack their lists of tables too; `souverain list --from MIRROR` shows all that a mirror has".to_owned(),
            Ordering::Greater => return Ok(()),
        };
        self.session.caution("mirror-incomplete", text)
    }

    fn open_mirrors(&self) -> Vec<StandIn> {
        let subscription = &*self.subscription;
        let identities = FurtherKeys::of(subscription)
            .load_ready(self.home)
            .map(Rc::new);
        let open = |mirror: &Mirror| {
            let mut one = StandIn {
                mirror: mirror.clone(),
                client: None,
                error: None,
                is_reported: false,
                size: 0,
                roots: Vec::new(),
            };
            one.error = self.connect(&mut one, identities.clone()).err();
            one
        };
        subscription.mirrors.places.iter().map(open).collect()
    }

    fn connect(&self, one: &mut StandIn, identities: Option<Rc<Identities>>) -> Result<(), Error> {
        let origin = self.subscription.origin();
        let view = mirrors::open(self.session, self.home, origin, &mut one.mirror, identities)?;
        one.size = view.head.size();
        one.roots.clone_from(&view.head.roots);
        let stop = self.session.progress.stop.clone();
        one.client = Some(mirror::client(self.home, self.subscription, view, stop)?);
        Ok(())
    }
}

/// Returns true if the other side has the first block of a delivery, but not its list of tables.
pub(super) fn lacks_only_list(client: &Client, home: &Path, delivery: &Delivery) -> bool {
    let root = delivery.root;
    let cids = vec![root];
    client.ask(Ask::Blocks { root, cids }).is_ok()
        && matches!(
            fetch::contents(client, home, &delivery.contents),
            Err(DeliveryError::Refused(Refusal::Gone))
        )
}
