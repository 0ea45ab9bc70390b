//! Answers the requests of a subscriber from a mirror.

use std::{
    path::PathBuf,
    sync::{Arc, atomic::AtomicBool},
};

use cid::Cid;
use snapshot::home::Home;
use tlog::statement::stored;

use super::{
    proof::signed_round,
    view::{Access, View},
};
use crate::{
    DeliveryError, bucket,
    client::Client,
    format::{
        mirror::{FILE_SIZE_MAX, Item},
        round::Part,
        wire::{Answer, Ask, Refusal},
    },
    subscription::Subscription,
};

struct Route {
    home: PathBuf,
    subscription: Subscription,
    view: View,
}

/// Returns a client that asks a mirror in place of the server.
pub fn client(
    home: &Home,
    subscription: &Subscription,
    view: View,
    stop: Arc<AtomicBool>,
) -> Result<Client, DeliveryError> {
    let route = Route {
        home: home.path().to_owned(),
        subscription: subscription.clone(),
        view,
    };
    Ok(Client::new(home, subscription, stop)?.at_mirror(Box::new(move |ask| route.answer(ask))))
}

impl Route {
    fn answer(&self, ask: Ask) -> Result<Answer, DeliveryError> {
        let view = &self.view;
        let head = &view.head;
        Ok(match ask {
            Ask::Log { from, .. } => {
                let (first, entries) = view.entries(&head.log, Item::Log, from)?;
                Answer::Log {
                    checkpoint: head.log.checkpoint.clone(),
                    first,
                    entries,
                    since: self.subscription.mirrors.since,
                }
            }
            Ask::Rounds(request) => {
                let tail = head
                    .rounds
                    .as_ref()
                    .filter(|tail| tail.origin == request.origin)
                    .ok_or(Refusal::Gone)?;
                // Without these entries, the round only stays unproven.
                let (first, entries) = view
                    .entries(tail, Item::Rounds, request.wanted.saturating_sub(1))
                    .map_err(|_| Refusal::Gone)?;
                Answer::Rounds(Part {
                    first,
                    entries,
                    wanted: request.wanted,
                    ..tail.clone()
                })
            }
            Ask::Leaf { rounds } => {
                // Any other proof can be the mirror's work, and must not count against the operator.
                let proof = head.leaf.clone().filter(|proof| {
                    matches!(
                        signed_round(&self.home, &self.subscription, &rounds, proof),
                        Ok(Some(_))
                    )
                });
                Answer::Leaf {
                    proof,
                    behind: true,
                }
            }
            Ask::Kept => Answer::Kept(head.roots.clone()),
            Ask::Blocks { root, cids } => Answer::Blocks(view.blocks(&root, &cids)?),
            Ask::File { digest, offset: 0 } => {
                let file = match view.read(Item::File(digest))? {
                    Some(file) if stored::digest(&file) == digest => file,
                    Some(_) => return Err(view.damaged(Item::File(digest)).into()),
                    None => self.beside_bundle(&digest)?.ok_or(Refusal::Gone)?,
                };
                Answer::File {
                    size: file.len() as u64,
                    part: file.into(),
                }
            }
            _ => return Err(Refusal::Malformed.into()),
        })
    }

    /// Reads a file under the name that it has beside `log.car`.
    fn beside_bundle(&self, digest: &Cid) -> Result<Option<Vec<u8>>, DeliveryError> {
        let Access::Plain(folder, _) = &self.view.access else {
            return Ok(None);
        };
        let history = self.subscription.history(&self.home)?;
        let is_it = |(seq, named): (u64, Cid)| named == *digest && seq < self.view.head.size();
        let name = match history
            .deliveries
            .iter()
            .find(|one| one.contents == *digest)
        {
            Some(delivery) => bucket::contents_file(&delivery.root),
            None if history.erasures.is_some_and(is_it) => bucket::ERASURES_FILE.to_owned(),
            None if history.left.is_some_and(is_it) => bucket::DEPARTURE_FILE.to_owned(),
            None => return Ok(None),
        };
        Ok(folder.read(&name, FILE_SIZE_MAX)?)
    }
}
