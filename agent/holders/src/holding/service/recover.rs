//! Recognises an owner without its node key: the holder encrypts a nonce to each registered recipient, and the owner returns one.
//!
//! Nonces are derived from a secret, the client, the recipient and the time, so strangers leave no state behind.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};
use network::control::hold::{
    Answer, Blob, ENTRIES_MAX, HeldSnapshot, NONCES_MAX, Owner, Owners, Refusal, nonce_prefix,
};
use protocol::{
    keys::{ClassIdentity, KeyKind},
    log::entry::Action,
};
use snapshot::{
    federation::{Invite, RECIPIENTS_MAX},
    keys::RecipientSet,
};
use tlog::{Event, OwnLog, key_history, now_ms, open_followed, open_own};

use super::{Service, lock};
use crate::{
    holder::CopyError,
    holding::{Account, PeerError, genesis},
};

/// Length of the periods in seconds. A nonce is valid in its period and the next.
const PERIOD_S: u64 = 5 * 60;
/// Time for which a proof lets a client ask for snapshots.
const PROOF_LIFETIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Maximum number of valid proofs for one recipient. A new one replaces the oldest.
const PROOFS_MAX: usize = 1024;
/// Maximum number of proofs for one recipient in [`PROOF_WINDOW`] that get an entry in the log.
const LOGGED_PROOFS_MAX: usize = 32;
const PROOF_WINDOW: Duration = Duration::from_secs(60 * 60);
/// The number of nonces is a multiple of this, so that strangers cannot count the recipients.
const NONCES_STEP: usize = 8;

/// Client that has returned the nonce of a recipient.
pub(super) struct Proof {
    client: PeerId,
    recipient: String,
    time: Instant,
}

/// Parses the recipient of another node. Refuses plugins and paths: no peer may make this node run a program or use a file.
pub(in crate::holding) fn usable_recipient(text: &str) -> Option<RecipientSet> {
    if !text.starts_with("age1") && !text.starts_with("ssh-") || text.contains("..") {
        return None;
    }
    let set = RecipientSet::parse(&[text]).ok()?;
    (set.kind().is_some() && set.strings().eq([text])).then_some(set)
}

impl Service {
    pub(super) fn nonces(&self, client: &PeerId, page: u32) -> Result<Answer, CopyError> {
        let mut recipients = Vec::from_iter(self.recipients()?);
        // The order must reveal nothing about the recipients, and must be the same for all pages.
        recipients
            .sort_by_cached_key(|recipient| *self.nonce(client, recipient, u64::MAX).as_bytes());
        let mut pages = recipients.chunks(NONCES_MAX).skip(page as usize);
        let mut recipients = pages.next().unwrap_or_default().to_vec();
        let count = recipients.len().max(1).next_multiple_of(NONCES_STEP);
        let decoy = ClassIdentity::generate(KeyKind::X25519).to_public();
        recipients.resize(count, decoy.to_string());
        let prefix = nonce_prefix(&self.home.peer_id(), client);
        let encrypt = |recipient: &String| {
            let nonce = self.nonce(client, recipient, self.period());
            let plain = [prefix.as_bytes(), nonce.as_bytes()].concat();
            usable_recipient(recipient)?.encrypt(&plain).ok().map(Blob)
        };
        let mut encrypted: Vec<Blob> = recipients.iter().filter_map(encrypt).collect();
        encrypted.sort_by(|a, b| a.0.cmp(&b.0));
        let is_last = pages.next().is_none();
        let home = self.home.path();
        let has_damage = !Account::unreadable(home)?.is_empty()
            || Account::list(home)?.iter().any(|one| one.ledger().is_err());
        Ok(Answer::Nonces {
            encrypted,
            is_last,
            has_damage,
        })
    }

    pub(super) fn prove(&self, client: PeerId, nonce: &blake3::Hash) -> Result<Answer, CopyError> {
        let periods = [self.period(), self.period().saturating_sub(1)];
        // Hashes are compared in constant time.
        let recipient = self.recipients()?.into_iter().find(|recipient| {
            let matches = |period| self.nonce(&client, recipient, period) == *nonce;
            periods.into_iter().any(matches)
        });
        let recipient = recipient.ok_or(Refusal::NotHeld)?;
        let accounts = self.accounts_of(std::slice::from_ref(&recipient))?;
        if !self.proven_recipients(&client).contains(&recipient) {
            let event = |account: &Account| Event {
                peer: Some(client.to_string()),
                subject: vec![genesis(&account.terms.owner)],
                ..Event::success(Action::RECOVER)
            };
            let events: Vec<Event> = accounts.iter().map(event).collect();
            // Neither a thief nor a log that cannot be written may keep an owner from its copies.
            if self.add_proof(client, recipient) >= LOGGED_PROOFS_MAX {
                tracing::warn!(%client, "too many recoveries to record this one in the log");
            } else if let Err(error) = self.record(&events) {
                tracing::warn!(%client, %error, "cannot record a recovery in the log");
            }
        }
        let owners = accounts.into_iter().map(|account| Owner {
            account: account.id(),
            invite: account.terms.owner,
        });
        Ok(Answer::Owners(Box::new(Owners {
            holder: self.invite()?,
            owners: owners.collect(),
        })))
    }

    /// Returns the number of earlier proofs for the recipient in [`PROOF_WINDOW`].
    fn add_proof(&self, client: PeerId, recipient: String) -> usize {
        let mut proofs = lock(&self.proofs);
        let earlier = || {
            proofs
                .iter()
                .enumerate()
                .filter(|(_, proof)| proof.recipient == recipient)
        };
        let recent = earlier()
            .filter(|(_, proof)| proof.time.elapsed() < PROOF_WINDOW)
            .count();
        let oldest = earlier().next().map(|(index, _)| index);
        if let Some(oldest) = oldest.filter(|_| earlier().count() >= PROOFS_MAX) {
            proofs.remove(oldest);
        }
        proofs.push(Proof {
            client,
            recipient,
            time: Instant::now(),
        });
        recent
    }

    pub(super) fn list(&self, client: &PeerId, account: &str) -> Result<Answer, CopyError> {
        let ledger = self.proven_account(client, account)?.ledger()?;
        let proven = self.proven_recipients(client);
        let copies = ledger
            .copies
            .iter()
            .filter(|copy| ledger.may_recover(&proven, &copy.root));
        let snapshots = copies.map(|copy| HeldSnapshot {
            root: copy.root,
            since: copy.since,
            kept_until: copy.kept_until,
        });
        Ok(Answer::Snapshots(snapshots.collect()))
    }

    pub(super) fn log(
        &self,
        client: &PeerId,
        account: &str,
        first: u64,
    ) -> Result<Answer, CopyError> {
        let account = self.proven_account(client, account)?;
        if !account.ledger()?.is_owner(&self.proven_recipients(client)) {
            return Ok(Answer::Done);
        }
        let owner = account.terms.owner;
        let Some(log) = open_followed(self.home.path(), &genesis(&owner))? else {
            return Ok(Answer::Done);
        };
        let end = log
            .head()
            .size
            .min(first.saturating_add(ENTRIES_MAX as u64));
        let entries = log.entries(first.min(end)..end)?;
        Ok(Answer::Log {
            checkpoint: Blob(log.head().note.clone()),
            entries: entries.into_iter().map(Blob).collect(),
        })
    }

    /// Gives the list only to the owner: a reader of one snapshot could not decrypt it.
    pub(super) fn erasures(
        &self,
        client: &PeerId,
        account: &str,
        offset: u64,
    ) -> Result<Answer, CopyError> {
        let account = self.proven_account(client, account)?;
        if !account.ledger()?.is_owner(&self.proven_recipients(client)) {
            return Ok(Answer::Part(Blob(Vec::new())));
        }
        account.erasures(offset)
    }

    /// Returns the recipients whose nonces a client has returned.
    pub(super) fn proven_recipients(&self, client: &PeerId) -> Vec<String> {
        let mut proofs = lock(&self.proofs);
        proofs.retain(|proof| proof.time.elapsed() < PROOF_LIFETIME);
        let proofs = proofs.iter().filter(|proof| proof.client == *client);
        proofs.map(|proof| proof.recipient.clone()).collect()
    }

    fn proven_account(&self, client: &PeerId, id: &str) -> Result<Account, CopyError> {
        let accounts = self.accounts_of(&self.proven_recipients(client))?;
        let found = accounts.into_iter().find(|account| account.id() == id);
        Ok(found.ok_or(Refusal::NotHeld)?)
    }

    /// Returns the accounts that have registered one of the recipients.
    fn accounts_of(&self, recipients: &[String]) -> Result<Vec<Account>, CopyError> {
        let is_wanted = |one: &str| recipients.iter().any(|wanted| wanted == one);
        let ledgers = self.ledgers()?.into_iter();
        let found = ledgers.filter(|(_, ledger)| ledger.recipients().any(is_wanted));
        Ok(found.map(|(account, _)| account).collect())
    }

    fn recipients(&self) -> Result<BTreeSet<String>, CopyError> {
        let ledgers = self.ledgers()?;
        let recipients = ledgers.iter().flat_map(|(_, ledger)| ledger.recipients());
        Ok(recipients.map(str::to_owned).collect())
    }

    fn period(&self) -> u64 {
        self.started.elapsed().as_secs() / PERIOD_S
    }

    fn nonce(&self, client: &PeerId, recipient: &str, period: u64) -> blake3::Hash {
        let message = format!("{client}\n{period}\n{recipient}");
        blake3::keyed_hash(self.secret.as_bytes(), message.as_bytes())
    }

    fn invite(&self) -> Result<Invite, CopyError> {
        let (home, peer) = (&self.home, self.home.peer_id());
        let recipients = home.default_recipients().map_err(PeerError::from)?;
        let recipients = recipients.strings().filter(|one| one.starts_with("age1"));
        // `vkey` refuses a log that may be out of date, but a recovery signs nothing with it.
        let log = match open_own(home.path())? {
            Some(log) => key_history(&log)?.key().clone(),
            None => OwnLog::new(home, self.agent.session).vkey(now_ms())?,
        };
        Ok(Invite {
            peer,
            addresses: vec![Multiaddr::from(Protocol::P2p(peer))],
            log,
            witness: Some(home.witness_key().map_err(PeerError::from)?.key().clone()),
            recipients: recipients.take(RECIPIENTS_MAX).map(str::to_owned).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_plugins_and_files_as_recipients() {
        let plain = ClassIdentity::generate(KeyKind::X25519)
            .to_public()
            .to_string();
        assert!(usable_recipient(&plain).is_some());
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), &plain).expect("writes");
        assert!(usable_recipient(&file.path().to_string_lossy()).is_none());
        let plugin = "age1yubikey1qwt50d05nh5vutpdzmlg5wn80xq5negm4uj9ghv0snvdd3yysf5yw3rhl3t";
        assert!(RecipientSet::parse(&[plugin]).is_ok());
        assert!(usable_recipient(plugin).is_none());
    }
}
