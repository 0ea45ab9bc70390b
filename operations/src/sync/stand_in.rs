//! Asks the mirrors for an older delivery that the server cannot send, although it answers.

use std::rc::Rc;

use delivery::{
    Contents, DeliveryError,
    client::Client,
    fetch::{self, Fetched},
    format::wire::{Ask, Refusal},
    history::Delivery,
    mirror,
    subscription::Mirror,
};
use store::Store;

use super::receive::Receiver;
use crate::{Error, ErrorCode, further_keys::FurtherKeys, mirrors, text::Printable};

/// The mirrors during one attempt at the server. They are opened at the first need.
pub(super) struct StandIns {
    /// False if the deliveries that were missed before wait for a later attempt.
    retries: bool,
    /// A mirror that has failed has no client.
    opened: Option<Vec<(Mirror, Option<Client>)>>,
}

pub(super) enum Found {
    Delivery(Fetched, Contents),
    Nowhere,
    /// A mirror that has not answered can have it.
    Unknown,
}

impl Receiver<'_, '_> {
    pub(super) fn stand_ins(&self, wanted: &[&Delivery]) -> StandIns {
        let missed = &self.subscription.mirrors.missed;
        // Otherwise an agent would wait for a dead mirror in each round.
        let is_news = |one: &&Delivery| !one.is_frequent && !missed.contains(&one.seq);
        StandIns {
            retries: self.turn.may_ask || wanted.iter().any(is_news),
            opened: None,
        }
    }

    /// Fetches a delivery from the first mirror that has it, after the server has failed with this `cause`.
    pub(super) fn ask_stand_ins(
        &self,
        stand_ins: &mut StandIns,
        store: &Store,
        delivery: &Delivery,
        cause: &DeliveryError,
    ) -> Result<Found, Error> {
        let subscription = &*self.subscription;
        // The server replaces frequent deliveries all day.
        if !self.client.is_at_server()
            || subscription.mirrors.places.is_empty()
            || delivery.is_frequent
            || !matches!(cause, DeliveryError::Refused(_) | DeliveryError::Invalid(_))
        {
            return Ok(Found::Nowhere);
        }
        if !stand_ins.retries && subscription.mirrors.missed.contains(&delivery.seq) {
            return Ok(Found::Unknown);
        }
        if stand_ins.opened.is_none() {
            stand_ins.opened = Some(self.open_stand_ins()?);
        }
        let (session, root) = (self.session, delivery.root);
        let (mut is_unknown, mut has_data) = (false, false);
        for (mirror, slot) in stand_ins.opened.iter_mut().flatten() {
            let Some(client) = slot else {
                is_unknown = true;
                continue;
            };
            match fetch::snapshot(client, self.home.path(), store, delivery, &session.progress) {
                Ok((fetched, contents)) => {
                    let text = format!(
                        "the server cannot send the delivery {root}, so it comes from the mirror {mirror}"
                    );
                    session.caution("mirror-used", Printable(&text))?;
                    return Ok(Found::Delivery(fetched, contents));
                }
                Err(DeliveryError::Refused(Refusal::Gone)) => {
                    has_data |= has_root(client, delivery);
                }
                Err(error) => {
                    is_unknown = true;
                    let error = Error::from(client.attribute(error));
                    // Each further delivery would wait for it again.
                    if error.code() == ErrorCode::Unreachable {
                        *slot = None;
                    }
                    self.skip_stand_in(mirror, error)?;
                }
            }
        }
        if is_unknown && !subscription.has_accepted(delivery) {
            return Ok(Found::Unknown);
        }
        if has_data {
            self.report_lost_list(delivery)?;
        }
        Ok(Found::Nowhere)
    }

    /// Says how to get a delivery of which a mirror has only the blocks, as after a restore of the server.
    pub(super) fn report_lost_list(&self, delivery: &Delivery) -> Result<(), Error> {
        let root = delivery.root;
        let text = format!(
            "a mirror has the data of the delivery {root}, but not its list of tables, so `sync` skips it; `souverain import {root} --from MIRROR` restores it"
        );
        self.session.caution("mirror-incomplete", text)
    }

    fn open_stand_ins(&self) -> Result<Vec<(Mirror, Option<Client>)>, Error> {
        let (session, home, subscription) = (self.session, self.home, &*self.subscription);
        let identities = FurtherKeys::of(subscription).load_ready(home).map(Rc::new);
        let mut all = Vec::new();
        for mut place in subscription.mirrors.places.clone() {
            let origin = subscription.origin();
            let opened = mirrors::open(session, home, origin, &mut place, identities.clone())
                .and_then(|view| {
                    let stop = session.progress.stop.clone();
                    Ok(mirror::client(home, subscription, view, stop)?)
                });
            let client = match opened {
                Ok(client) => Some(client),
                Err(error) => self.skip_stand_in(&place, error).map(|()| None)?,
            };
            all.push((place, client));
        }
        Ok(all)
    }

    fn skip_stand_in(&self, mirror: &Mirror, error: Error) -> Result<(), Error> {
        self.session.stop_if_interrupted()?;
        let error = mirrors::failed(mirror, error);
        let text = format!("{error}; it could have a delivery that the server cannot send");
        self.session.caution("mirror-skipped", text)
    }
}

/// Returns true if the other side has the first block of a delivery.
pub(super) fn has_root(client: &Client, delivery: &Delivery) -> bool {
    let root = delivery.root;
    let cids = vec![root];
    client.ask(Ask::Blocks { root, cids }).is_ok()
}
