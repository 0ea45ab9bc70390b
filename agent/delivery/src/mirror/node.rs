//! Serves the subscriptions of a home to the other nodes of their tenants.
//!
//! A caller must have a key of the home, or be a subscriber that the owner of the home has confirmed. Anybody else gets only the challenge.
//! The log can end an access, but grants none: the operator can log any subscriber, and name any block, file or log of the home.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex, PoisonError},
};

use cid::Cid;
use network::{
    links::short_digest,
    shared_blocks::{SHARED_BLOCKS_MAX, blocks_under},
};
use protocol::block::sha256;
use snapshot::{catalog, home::Home};
use store::{Store, log::LogReader};
use tokio::{sync::Semaphore, task::spawn_blocking};

use super::{proof, stock::Stock};
use crate::{
    DeliveryError,
    format::{
        mirror::{Call, Item, Pass, Want},
        sign,
        wire::{ANSWER_FILL, Answer, Refusal},
    },
    rounds::Replica,
    subscription::{self, Brought, Subscription},
};

/// Maximum number of requests that read the home at the same time. Further ones wait.
const WORKING_MAX: usize = 2;

pub struct NodeMirror {
    home: Home,
    working: Semaphore,
    /// Delivery that was asked for last, with its blocks.
    served: Mutex<(Cid, HashSet<[u8; 16]>)>,
    /// Record of each subscription, by its origin.
    brought: Mutex<HashMap<String, Brought>>,
}

impl NodeMirror {
    #[must_use]
    pub fn new(home: Home) -> Arc<Self> {
        Arc::new(Self {
            home,
            working: Semaphore::new(WORKING_MAX),
            served: Mutex::default(),
            brought: Mutex::default(),
        })
    }

    pub async fn answer(self: Arc<Self>, request: Vec<u8>) -> Vec<u8> {
        let Some(call) = Call::parse(&request) else {
            return Answer::Refused(Refusal::Unknown).encode();
        };
        let _permit = self.working.acquire().await;
        let mirror = self.clone();
        let answer = spawn_blocking(move || mirror.execute(&call)).await;
        match answer.unwrap_or(Err(Refusal::Failed.into())) {
            Ok(answer) => answer,
            Err(DeliveryError::Refused(refusal)) => Answer::Refused(refusal),
            Err(error) => {
                tracing::info!(%error, "cannot answer as a mirror");
                Answer::Refused(Refusal::Failed)
            }
        }
        .encode()
    }

    fn execute(&self, call: &Call) -> Result<Answer, DeliveryError> {
        let all = subscription::list(self.home.path())?;
        let find = |origin: &str| {
            all.iter()
                .find(|one| one.origin() == origin)
                .ok_or(Refusal::Unknown)
        };
        let open = |origin: &str| self.admit(find(origin)?, &call.pass);
        let require = |origin: &str, cids: &[Cid]| -> Result<(), DeliveryError> {
            let allowed = self.allowed(find(origin)?, &call.pass, cids.iter().copied())?;
            Ok(cids
                .iter()
                .all(|cid| allowed.contains(cid))
                .then_some(())
                .ok_or(Refusal::Gone)?)
        };
        match &call.mirror {
            _ if all.is_empty() => Err(Refusal::Unknown.into()),
            Want::Challenge => Ok(Answer::Challenge(
                self.home
                    .default_recipients()?
                    .encrypt(&self.secret()?)?
                    .into(),
            )),
            Want::Logs => {
                let origins = all
                    .iter()
                    .map(Subscription::origin)
                    .filter(|origin| open(origin).is_ok());
                Ok(Answer::part_of(
                    Vec::from_iter(origins).join("\n").as_bytes(),
                    0,
                ))
            }
            Want::File {
                origin,
                item: Some(item),
                offset,
            } => {
                let stock = open(origin)?;
                if let Item::File(digest) = item {
                    require(origin, &[*digest])?;
                }
                Ok(Answer::part_of(
                    &stock.read(*item)?.ok_or(Refusal::Gone)?,
                    *offset,
                ))
            }
            Want::File {
                origin,
                item: None,
                offset,
            } => {
                let stock = open(origin)?;
                let store = self.store()?;
                let roots = stock.history.deliveries.iter().map(|one| one.root);
                let mut offered = HashSet::new();
                for root in self.allowed(find(origin)?, &call.pass, roots)? {
                    offered.extend(catalog::snapshot(&store, &root)?.map(|_| root));
                }
                let head = stock.head(|root| offered.contains(root))?;
                Ok(Answer::part_of(&head.encode(), *offset))
            }
            Want::Blocks { origin, root, cids } => {
                let is_logged = open(origin)?
                    .history
                    .deliveries
                    .iter()
                    .any(|one| one.root == *root);
                let store = self.store()?;
                if !is_logged || catalog::snapshot(&store, root)?.is_none() {
                    return Err(Refusal::Gone.into());
                }
                require(origin, &[*root])?;
                require(origin, cids)?;
                self.blocks(&store, root, cids)
            }
        }
    }

    fn admit(&self, subscription: &Subscription, pass: &Pass) -> Result<Stock<'_>, DeliveryError> {
        let home = self.home.path();
        let own = self.home.peer_id();
        let log = LogReader::open(&subscription.log_directory(home))?.ok_or(Refusal::Unknown)?;
        let (history, _) = subscription.skim(home, &log)?;
        let is_subscriber = pass
            .signer(&own)
            .is_some_and(|node| history.fingerprint_of(node).is_some());
        let is_confirmed = is_subscriber
            && subscription
                .mirrors
                .confirmed
                .contains(&pass.fingerprint(subscription.origin()));
        if !is_confirmed && !pass.solves(&own, &self.secret()?) {
            return Err(Refusal::Unknown.into());
        }
        Ok(Stock {
            home,
            tenant: subscription.tenant.clone(),
            rounds: history
                .rounds
                .last()
                .map(|key| Replica::in_home(home, key.name()))
                .transpose()?
                .filter(Replica::exists),
            leaf: proof::kept(home, subscription)?,
            log,
            history,
        })
    }

    /// Returns those of some CIDs that a caller may have: without a key of the home, only what the server has sent.
    fn allowed(
        &self,
        subscription: &Subscription,
        pass: &Pass,
        cids: impl IntoIterator<Item = Cid>,
    ) -> Result<HashSet<Cid>, DeliveryError> {
        let mut cids = HashSet::from_iter(cids);
        if !pass.solves(&self.home.peer_id(), &self.secret()?) {
            let mut records = self.brought.lock().unwrap_or_else(PoisonError::into_inner);
            let brought = records
                .entry(subscription.origin().to_owned())
                .or_insert_with(|| Brought::of(self.home.path(), subscription))
                .all()?;
            cids.retain(|cid| brought.contains(cid));
        }
        Ok(cids)
    }

    /// Derives the secret of the challenge from the node's key. It changes with the recipients, so a former key opens nothing.
    fn secret(&self) -> Result<[u8; 32], DeliveryError> {
        let recipients = self.home.default_recipients()?.fingerprint();
        Ok(sha256(&sign(
            self.home.node_key(),
            &[&b"souverain/mirror-secret/v1\n"[..], &recipients].concat(),
        )))
    }

    /// Serves only blocks of the delivery, because the store can also have other snapshots.
    fn blocks(&self, store: &Store, root: &Cid, cids: &[Cid]) -> Result<Answer, DeliveryError> {
        let mut served = self.served.lock().unwrap_or_else(PoisonError::into_inner);
        let has_all = |blocks: &HashSet<_>| {
            cids.iter()
                .all(|cid| short_digest(cid).is_some_and(|short| blocks.contains(&short)))
        };
        if served.0 != *root || !has_all(&served.1) {
            *served = (
                *root,
                blocks_under(store, vec![*root], SHARED_BLOCKS_MAX)?
                    .into_iter()
                    .collect(),
            );
        }
        if !has_all(&served.1) {
            return Err(Refusal::Damaged.into());
        }
        drop(served);
        let mut blocks = Vec::new();
        let mut size = 0;
        for cid in cids {
            let block = store.get(cid)?.ok_or(Refusal::Damaged)?.bytes;
            size += block.len();
            blocks.push(block.into());
            if size >= ANSWER_FILL {
                break;
            }
        }
        Ok(Answer::Blocks(blocks))
    }

    fn store(&self) -> Result<Store, DeliveryError> {
        Ok(Store::open_read(self.home.path(), "mirror")?)
    }
}
