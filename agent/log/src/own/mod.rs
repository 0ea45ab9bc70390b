//! Appends entries to the node's own log.
//!
//! An append first verifies and keeps the entries that a crash left without a checkpoint. Then it signs and stages the
//! new entries, and replaces the checkpoint by one that covers them all. It returns once the checkpoint is durable.

pub(crate) mod copy_detection;
mod disk_space;
pub(crate) mod evidence;
pub mod hosted;
mod key_changes;
mod lost_log;
mod resume;

use cid::Cid;
use protocol::{
    log::{
        chain::Chain,
        checkpoint::Checkpoint,
        entry::{Action, Control, Entry, EntryFields, Outcome, Session, Tenant, UnverifiedEntry},
        guard::Consent,
        keys::recovery_commitment,
    },
    note::VerifierKey,
};
use snapshot::{home::Home, keys::log::LogKey};
use store::{backing, log::LogWriter};

pub use disk_space::check_disk_space;
pub use lost_log::check_not_lost;

use super::{
    LogError,
    details::{self, DetailsError},
    paths::{open_own, own_dir},
    state::{continue_chain, is_control, key_history, signing_key},
};

/// Operation to record in the log.
#[derive(Clone, Debug)]
pub struct Event {
    /// Kind of operation.
    pub action: Action,
    /// Result of the operation.
    pub outcome: Outcome,
    /// Id of the peer or the token that caused the operation, or `None` for the owner.
    pub peer: Option<String>,
    /// Snapshots and other roots that the operation concerned.
    pub subject: Vec<Cid>,
    /// Names and values of details. The entry contains salted hashes; the values are stored encrypted.
    pub details: Vec<(&'static str, String)>,
}

impl Event {
    /// Creates an event for a successful operation of the owner, without subject and details.
    #[must_use]
    pub fn success(action: Action) -> Self {
        Self {
            action,
            outcome: Outcome::Ok,
            peer: None,
            subject: Vec::new(),
            details: Vec::new(),
        }
    }
}

/// Position of appended entries, and the state of the log after them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recorded {
    /// Index of the first appended entry.
    pub first: u64,
    /// Size of the log, in entries.
    pub size: u64,
    /// Public key that verifies the log.
    pub vkey: VerifierKey,
    /// Epoch of that key.
    pub epoch: u64,
}

/// Gets each checkpoint after its entries are durable, and before any reader sees it.
///
/// In a shared state, it gets the checkpoint after its commit: until then, another server can sign other entries in its place.
pub trait Announce: std::fmt::Debug + Sync {
    /// `entries` are the new ones from the index `first` on. They lack those that a crash has left.
    fn announce(&self, checkpoint: &[u8], first: u64, entries: &[&[u8]]);
}

/// Writer for the node's own log.
#[derive(Debug)]
pub struct OwnLog<'a> {
    home: &'a Home,
    session: Session,
    /// True for the writer that ends the pause of a hosted home.
    ignores_pause: bool,
    announcer: Option<&'a dyn Announce>,
}

impl<'a> OwnLog<'a> {
    /// Creates a writer for the log of a home. `session` is the UUIDv7 of this run.
    #[must_use]
    pub fn new(home: &'a Home, session: [u8; 16]) -> Self {
        Self {
            home,
            session: Session(session),
            ignores_pause: false,
            announcer: None,
        }
    }

    #[must_use]
    pub fn announced_by(self, announcer: &'a dyn Announce) -> Self {
        Self {
            announcer: Some(announcer),
            ..self
        }
    }

    /// Appends an entry per event, and creates the log if there is none. The entries are durable and covered by a
    /// checkpoint when this returns.
    ///
    /// # Errors
    /// The log cannot be written or was deleted, or the home lacks its key. Entries that were already staged are kept by
    /// the next call.
    pub fn record(&self, now_ms: u64, events: &[Event]) -> Result<Recorded, LogError> {
        // The lease of the log also covers its details, and one commit stores both.
        let leased = backing::of(self.home.path())
            .map(|_| self.open(now_ms))
            .transpose()?;
        let mut prepared = Vec::with_capacity(events.len());
        let mut lost = Vec::new();
        for event in events {
            let (draft, error) = self.prepare(event)?;
            prepared.push(draft);
            lost.extend(error);
        }
        let (mut writer, mut chain) = leased.map_or_else(|| self.open(now_ms), Ok)?;
        let key = self.key(&chain)?;
        let first = chain.next();
        let mut entries = Vec::with_capacity(prepared.len());
        for prepared in prepared {
            let entry = sign(prepared, &chain, now_ms, &key)?;
            entries.push(chain.push(entry)?);
        }
        let leaves: Vec<_> = entries.iter().map(Entry::bytes).collect();
        if !entries.is_empty() {
            writer.stage(&leaves)?;
        }
        let recorded = self.publish(&mut writer, &chain, first, &leaves)?;
        // Only now: if the entries cannot be written either, the caller reports that.
        for error in lost {
            tracing::warn!(%error, "cannot store the details of an entry");
        }
        Ok(recorded)
    }

    /// Returns the key that verifies the log. Writes to the home only if it has no log yet.
    ///
    /// # Errors
    /// The log cannot be read or created, or other nodes have a later state of it.
    pub fn vkey(&self, now_ms: u64) -> Result<VerifierKey, LogError> {
        let Some(reader) = open_own(self.home.path())? else {
            return Ok(self.record(now_ms, &[])?.vkey);
        };
        evidence::check_may_sign(self.home.path(), reader.head().size)?;
        Ok(key_history(&reader)?.key().clone())
    }

    /// Opens the log for appending, and recovers entries that a crash left.
    pub(crate) fn open(&self, now_ms: u64) -> Result<(LogWriter, Chain), LogError> {
        check_not_lost(self.home)?;
        let (mut writer, recovered) = LogWriter::open(&own_dir(self.home.path()), is_control)?;
        let chain = match writer.reader()? {
            Some(reader) => Some(Chain::resume(key_history(&reader)?)),
            None => None,
        };
        if self.ignores_pause {
            evidence::check(self.home.path(), writer.size(), Consent::Given)?;
        } else {
            evidence::check_may_sign(self.home.path(), writer.size())?;
            copy_detection::check(self.home.path())?;
        }
        let chain = self.recover(chain, &mut writer, recovered, now_ms)?;
        Ok((writer, chain))
    }

    /// Returns the secret key for the next entry.
    pub(crate) fn key(&self, chain: &Chain) -> Result<LogKey, LogError> {
        signing_key(self.home, chain.keys())
    }

    /// Signs and publishes a checkpoint over all staged entries, unless the current one covers them.
    pub(crate) fn publish(
        &self,
        writer: &mut LogWriter,
        chain: &Chain,
        first: u64,
        entries: &[&[u8]],
    ) -> Result<Recorded, LogError> {
        let size = writer.size();
        if writer.head().is_none_or(|head| head.size < size) {
            let key = self.key(chain)?;
            let origin = chain.keys().origin().clone();
            let checkpoint = Checkpoint::new(origin, size, writer.root())?;
            let signed = checkpoint.sign(chain.keys().key(), |text| key.sign(text))?;
            let note = signed.to_string();
            let announce = || {
                if let Some(announcer) = self.announcer {
                    announcer.announce(note.as_bytes(), first, entries);
                }
            };
            if backing::of(self.home.path()).is_some() {
                writer.publish(note.as_bytes())?;
                announce();
            } else {
                announce();
                writer.publish(note.as_bytes())?;
            }
        }
        // The log is durable with its current key. What cannot be deleted now is deleted with a later entry.
        if let Err(error) = self.home.delete_log_keys_before(chain.keys().epoch()) {
            tracing::warn!(%error, "cannot delete an old key of the log");
        }
        copy_detection::confirm(self.home.path());
        Ok(Recorded {
            first,
            size,
            vkey: chain.keys().key().clone(),
            epoch: chain.keys().epoch(),
        })
    }

    /// Encrypts and stores the details of an event, and drafts its entry without the position in the log.
    ///
    /// If the details cannot be stored, also returns the reason: the operation is recorded without them.
    pub(crate) fn prepare(
        &self,
        event: &Event,
    ) -> Result<(EntryFields, Option<DetailsError>), LogError> {
        let details = details::salt(&event.details)?;
        let (sealed, error) = match details.by_name().is_empty() || self.home.lacks_recipients() {
            true => (None, None),
            false => match details::store(
                self.home,
                &details,
                hosted::has_deliveries(self.home.path()),
            ) {
                Ok(cid) => (Some(cid), None),
                Err(error) => (None, Some(error)),
            },
        };
        let draft = EntryFields {
            tenant: Tenant([0; 16]),
            epoch: 0,
            seq: 0,
            prev: None,
            time_ms: 0,
            session: self.session,
            actor: match &event.peer {
                Some(peer) => peer.clone(),
                None => self.home.peer_id().to_string(),
            },
            action: event.action.clone(),
            outcome: event.outcome,
            subject: event.subject.clone(),
            commit: details.commitments(),
            sealed,
            control: None,
        };
        Ok((draft, error))
    }

    /// Stages the entries that a crash left, or the first entry of a new log.
    fn recover(
        &self,
        mut chain: Option<Chain>,
        writer: &mut LogWriter,
        recovered: Vec<Vec<u8>>,
        now_ms: u64,
    ) -> Result<Chain, LogError> {
        let whole = continue_chain(&mut chain, recovered, u64::MAX)?;
        if !whole.is_empty() {
            tracing::info!(entries = whole.len(), "recovered log entries after a crash");
            writer.stage(&whole)?;
        }
        if let Some(chain) = chain {
            return Ok(chain);
        }
        let genesis = self.genesis(now_ms)?;
        writer.stage(&[genesis.bytes()])?;
        Ok(Chain::begin(genesis)?.0)
    }

    /// Creates the keys of a new log, and its first entry.
    fn genesis(&self, now_ms: u64) -> Result<UnverifiedEntry, LogError> {
        // After a crash, the keys can exist already.
        let key = self.home.new_log_key(1).map_err(LogError::Key)?;
        let recovery = self.home.new_log_recovery_key(1).map_err(LogError::Key)?;
        let mut tenant = [0; 16];
        getrandom::fill(&mut tenant).map_err(|_| LogError::Random)?;
        let genesis = EntryFields {
            tenant: Tenant(tenant),
            epoch: 1,
            seq: 0,
            prev: None,
            time_ms: now_ms,
            session: self.session,
            actor: self.home.peer_id().to_string(),
            action: Action::GENESIS,
            outcome: Outcome::Ok,
            subject: Vec::new(),
            commit: std::collections::BTreeMap::new(),
            sealed: None,
            control: Some(Control::Genesis {
                key: *key.public().as_bytes(),
                recovery: recovery_commitment(recovery.public().as_bytes()),
            }),
        };
        let signed = genesis.sign(&key.public(), |message| key.sign(message));
        signed
            .map(Into::into)
            .map_err(|reason| LogError::Entry { index: 0, reason })
    }
}

/// Signs a draft as the next entry of the log.
fn sign(
    draft: EntryFields,
    chain: &Chain,
    now_ms: u64,
    key: &LogKey,
) -> Result<UnverifiedEntry, LogError> {
    let index = chain.next();
    let draft = EntryFields {
        tenant: chain.keys().tenant(),
        epoch: chain.keys().epoch(),
        seq: index,
        prev: Some(*chain.keys().head()),
        time_ms: now_ms,
        ..draft
    };
    let signed = key.sign_entry(draft);
    signed
        .map(Into::into)
        .map_err(|reason| LogError::Entry { index, reason })
}

#[cfg(test)]
mod tests {
    use protocol::log::cosignature::{self, CosignerKey};
    use snapshot::home::InitOptions;

    use super::*;
    use crate::{add_cosignatures, key_history, open_own, state::verified_checkpoint};

    const SESSION: [u8; 16] = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";

    #[test]
    fn keeps_cosignatures_until_the_log_grows() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("home");
        let home = Home::init(&path, &InitOptions::default()).expect("a home");
        let log = OwnLog::new(&home, SESSION);
        let event = Event::success(Action::EXPORT);
        log.record(5, std::slice::from_ref(&event))
            .expect("records");
        let reader = open_own(&path).expect("reads").expect("a log");
        let keys = key_history(&reader).expect("it holds");
        let checkpoint = verified_checkpoint(&reader, &keys).expect("it holds");
        let checkpoint = checkpoint.checkpoint();
        let witness = home.witness_key().expect("a key");
        let keep = |time_s| {
            let line = witness.cosign(checkpoint, time_s).expect("cosigned");
            add_cosignatures(&path, checkpoint, &[(witness.key(), line)]).expect("keeps")
        };
        keep(6).expect("the same size");
        let kept = keep(7).expect("the same size");
        assert_eq!(cosignature::verify(kept.note(), witness.key()), Ok(7));
        assert_eq!(kept.note().signatures().len(), 2);
        // Opened to append, with nothing to append.
        log.record(8, &[]).expect("records");
        let head = open_own(&path).expect("reads").expect("a log");
        assert_eq!(head.head().note, kept.to_string().into_bytes());
        let other = home.log_key(1).expect("a key").public();
        let other = CosignerKey::new("other", other.as_bytes()).expect("a key");
        let line = witness.cosign(checkpoint, 9).expect("cosigned");
        assert!(add_cosignatures(&path, checkpoint, &[(&other, line)]).is_err());
        log.record(9, &[event]).expect("records");
        assert_eq!(keep(10), None);
    }
}
