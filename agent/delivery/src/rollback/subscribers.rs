//! Learns from the requests of nodes how long their copies of the log are.

use std::path::Path;

use protocol::log::checkpoint::UnverifiedCheckpoint;
use tlog::{
    excerpt::{Excerpt, Relation},
    hosted,
};

use super::{is_stopped, restore::Restore};
use crate::{
    DeliveryError, TenantLog,
    format::wire::{Answer, Offer, Refusal},
    pause::{Overruled, Pause, own_log},
    rounds::returning,
};

/// Node that has signed a request for a hosted home.
pub(crate) struct Sender<'a> {
    pub(crate) home: &'a Path,
    pub(crate) session: [u8; 16],
    pub(crate) node: &'a str,
    /// Answer for a node that the account does not have. It can have subscribed after the backup.
    pub(crate) refusal: Option<Refusal>,
}

impl Sender<'_> {
    /// Handles a request for the entries from an index on, which claims that the node has that entry.
    pub(crate) fn asks_from(&self, from: u64, waits: bool) -> Result<(), DeliveryError> {
        let Self { home, node, .. } = *self;
        let size = from.saturating_add(1);
        let is_claim = self.refusal.is_none()
            && size > own_log(home)?.head().size
            && !Overruled::read(home)?.nodes.contains(node);
        // A node that waits can have more entries than it names.
        if !is_claim && (waits || !is_stopped(home)?) {
            return Ok(());
        }
        let known = Pause::read(home)?;
        let is_repeated = known.heard.get(node) >= Some(&size);
        if is_repeated && !known.is_confirmed {
            return Ok(());
        }
        let mut restore = Restore::lock(home, self.session)?;
        if !is_stopped(home)? {
            // The pause can have ended while this request waited for the lock.
            if size <= restore.pause.from || Overruled::read(home)?.nodes.contains(node) {
                return Ok(());
            }
            restore.pause.claimant = Some(node.to_owned());
        }
        if self.refusal.is_some() && !restore.recap()?.nodes().contains(node) {
            return Ok(());
        }
        returning::expect(home, node);
        restore.pause.hear(node, size);
        if self.refusal.is_some() && !is_repeated {
            // Its next request can bring its keys, which must arrive before the pause ends.
            return restore.save();
        }
        restore.settle().map(drop)
    }

    fn has_subscribed(&self) -> Result<bool, DeliveryError> {
        let history = TenantLog::abridged(self.home, &own_log(self.home)?)?;
        Ok(history.subscribers.iter().any(|one| one.node == self.node))
    }

    /// Accepts entries from any node, because they are signed. Without valid entries, an unknown node learns and changes nothing.
    pub(crate) fn offers(&self, offer: &Offer) -> Result<Answer, DeliveryError> {
        let checkpoint = UnverifiedCheckpoint::parse(&offer.checkpoint);
        let copy = Excerpt {
            checkpoint: checkpoint.map_err(|_| self.refusal.unwrap_or(Refusal::Malformed))?,
            first: offer.first,
            entries: offer.entries.iter().map(|entry| entry.to_vec()).collect(),
        };
        let unchanged = self.refusal.map_or(Answer::Done, Answer::Refused);
        let matters = match copy.compare(&own_log(self.home)?)? {
            Relation::Longer => true,
            // A node that only the other history has would get nothing, and nobody would know.
            Relation::Contradicts => self.refusal.is_none() || !self.has_subscribed()?,
            Relation::Contained => hosted::is_paused(self.home)?,
            Relation::Unproven => false,
        };
        if !matters {
            return Ok(unchanged);
        }
        let mut restore = Restore::lock(self.home, self.session)?;
        if let Some(next) = restore.take(&copy)? {
            return Ok(Answer::Wanted(next));
        }
        if !hosted::is_paused(self.home)? {
            return Ok(unchanged);
        }
        let recap = restore.replay()?;
        let is_back = (restore.account()).readmit(&recap, self.node, &offer.recipients)?;
        // The operator has not seen this key in the list.
        restore.pause.is_confirmed &= !is_back;
        if recap.nodes().contains(self.node) {
            returning::expect(self.home, self.node);
            restore.pause.hear(self.node, copy.size());
        }
        restore.settle()?;
        Ok(if is_back { Answer::Done } else { unchanged })
    }
}
