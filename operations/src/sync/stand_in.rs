//! Asks the mirrors for an older delivery that the server cannot send, although it answers.

use std::rc::Rc;

use cid::Cid;
use delivery::{
    Contents, DeliveryError, History,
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
    opened: Option<Vec<StandIn>>,
}

struct StandIn {
    mirror: Mirror,
    /// `None` if the mirror is unavailable.
    client: Option<Client>,
    /// Failure that was not reported yet.
    error: Option<Error>,
    /// Number of entries in its copy of the log, and the deliveries that it claims to have.
    size: u64,
    roots: Vec<Cid>,
}

pub(super) enum Found {
    Delivery(Fetched, Contents),
    Nowhere,
    /// A mirror that has not answered can have it, or one that is behind can get it.
    Unknown,
}

impl Receiver<'_, '_> {
    pub(super) fn stand_ins(&self, history: &History, wanted: &[&Delivery]) -> StandIns {
        let missed = &self.subscription.mirrors.missed;
        // Otherwise an agent would wait for a dead mirror before each frequent delivery.
        let is_news = |one: &&Delivery| !one.is_frequent && !missed.contains(&one.seq);
        StandIns {
            retries: self.turn.may_ask || !history.has_frequent() || wanted.iter().any(is_news),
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
        let is_retry = subscription.mirrors.missed.contains(&delivery.seq);
        if is_retry && !stand_ins.retries {
            return Ok(Found::Unknown);
        }
        // An agent does not repeat itself.
        let is_quiet = is_retry && (!self.turn.may_ask || subscription.has_accepted(delivery));
        let (session, root) = (self.session, delivery.root);
        let (mut is_unknown, mut has_data) = (false, false);
        for one in stand_ins.opened.get_or_insert_with(|| self.open_mirrors()) {
            let fetch = |client| {
                fetch::snapshot(client, self.home.path(), store, delivery, &session.progress)
            };
            match one.client.as_ref().map(|client| (client, fetch(client))) {
                Some((_, Ok((fetched, contents)))) => {
                    let text = format!(
                        "the server cannot send the delivery {root}, so it comes from the mirror {}",
                        one.mirror
                    );
                    session.caution("mirror-used", Printable(&text))?;
                    return Ok(Found::Delivery(fetched, contents));
                }
                Some((client, Err(DeliveryError::Refused(Refusal::Gone)))) => {
                    has_data |= has_root(client, delivery);
                    let may_get_it = one.size <= delivery.seq || one.roots.contains(&root);
                    is_unknown |= may_get_it;
                    if may_get_it && !is_quiet {
                        let text = format!(
                            "the mirror {} is behind or incomplete: it lacks the delivery {root}, which the server cannot send",
                            one.mirror
                        );
                        session.caution("mirror-behind", Printable(&text))?;
                    }
                    continue;
                }
                Some((client, Err(error))) => {
                    let error = Error::from(client.attribute(error));
                    // Each further delivery would wait for it again.
                    if error.code() == ErrorCode::Unreachable {
                        one.client = None;
                    }
                    one.error = Some(error);
                }
                None => {}
            }
            is_unknown = true;
            session.stop_if_interrupted()?;
            if let Some(error) = one.error.take_if(|_| !is_quiet) {
                let error = mirrors::failed(&one.mirror, error);
                let text = format!("{error}; it could have a delivery that the server cannot send");
                session.caution("mirror-skipped", text)?;
            }
        }
        if has_data && !(is_unknown && is_quiet) {
            self.report_lost_list(delivery)?;
        }
        Ok(if is_unknown {
            Found::Unknown
        } else {
            Found::Nowhere
        })
    }

    /// Says how to get a delivery of which a mirror has only the blocks, as after a restore of the server.
    pub(super) fn report_lost_list(&self, delivery: &Delivery) -> Result<(), Error> {
        let root = delivery.root;
        let text = format!(
            "a mirror has the data of the delivery {root}, but not its list of tables, so `sync` skips it; `souverain import {root} --from MIRROR --into FOLDER` restores it"
        );
        self.session.caution("mirror-incomplete", text)
    }

    fn open_mirrors(&self) -> Vec<StandIn> {
        let (session, home, subscription) = (self.session, self.home, &*self.subscription);
        let identities = FurtherKeys::of(subscription).load_ready(home).map(Rc::new);
        let open = |mut mirror: Mirror| {
            let (origin, stop) = (subscription.origin(), session.progress.stop.clone());
            let (mut size, mut roots) = (0, Vec::new());
            let view = mirrors::open(session, home, origin, &mut mirror, identities.clone());
            let opened = view.and_then(|view| {
                (size, roots) = (view.head.size(), view.head.roots.clone());
                Ok(mirror::client(home, subscription, view, stop)?)
            });
            let (client, error) = match opened {
                Ok(client) => (Some(client), None),
                Err(error) => (None, Some(error)),
            };
            StandIn {
                mirror,
                client,
                error,
                size,
                roots,
            }
        };
        subscription
            .mirrors
            .places
            .iter()
            .cloned()
            .map(open)
            .collect()
    }
}

/// Returns true if the other side has the first block of a delivery.
pub(super) fn has_root(client: &Client, delivery: &Delivery) -> bool {
    let root = delivery.root;
    let cids = vec![root];
    client.ask(Ask::Blocks { root, cids }).is_ok()
}
