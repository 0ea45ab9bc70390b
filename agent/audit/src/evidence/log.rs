//! Verifies the log of the home, and reads the facts that the checks need in one pass.

use std::collections::{BTreeSet, HashMap};

use cid::Cid;
use jiff::Timestamp;
use protocol::log::{
    entry::{Action, EntryFields, Outcome, UnverifiedEntry},
    fork::{Blame, Signer},
    keys::{KeyHistory, Validity},
    tree::{Edge, leaf_hash},
};
use serde::{Deserialize, Serialize};
use snapshot::{home::Home, progress::Progress};
use store::log::LogReader;
use tlog::{
    CopyEvent, CopyKind, Depth, LogError, LogSource, OwnPolicy, StoredFork,
    clear_details::{COVERAGE, ClearDetails, ExportFacts, READERS},
};

use super::{
    cache::{self, pairs},
    checksums::Checksums,
    copies::Transfers,
};
use crate::{
    AuditError,
    statement::{Claim, Statement},
};

/// Number of entries to read at a time.
const BATCH_SIZE: usize = 1024;
/// Number of entries from which on a log has a cache, and the facts leave out thinned deliveries.
const LONG_SIZE_MIN: u64 = 4096;
/// Time in seconds after which an audit verifies all entries of a long log again.
const CACHE_AGE_MAX_S: i64 = 7 * 86_400;
/// Number of bytes of clear details that the next audit reads again, because a line is written before its entry.
const DETAILS_OVERLAP: u64 = 64 << 10;

/// Position and time of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct EntryRef {
    pub(crate) seq: u64,
    pub(crate) time: Timestamp,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DrillEntry {
    pub(crate) entry: EntryRef,
    pub(crate) root: Cid,
    pub(crate) passed: bool,
    pub(crate) statement: Option<Cid>,
}

#[derive(Debug, Default)]
pub(crate) enum Witnessed {
    #[default]
    NoPolicy,
    Never,
    Since(Timestamp),
}

/// Lists are in the order of the log.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LogFacts {
    pub(crate) origin: String,
    pub(crate) size: u64,
    pub(crate) root: [u8; 32],
    /// Hash of the present recovery key.
    pub(crate) recovery_commitment: [u8; 32],
    /// Proofs that this log has two histories.
    #[serde(skip)]
    pub(crate) forks: Vec<StoredFork>,
    #[serde(skip)]
    pub(crate) witnessed: Witnessed,
    #[serde(with = "pairs")]
    pub(crate) exports: HashMap<Cid, (EntryRef, Option<ExportFacts>)>,
    /// Abbreviated recipients of snapshots that were exported directly to files.
    pub(crate) unlisted: Vec<(Cid, BTreeSet<String>)>,
    /// Last entry that shared each snapshot, and that made it public.
    #[serde(with = "pairs")]
    pub(crate) shared: HashMap<Cid, EntryRef>,
    #[serde(with = "pairs")]
    pub(crate) made_public: HashMap<Cid, EntryRef>,
    /// Snapshots whose keys are destroyed.
    pub(crate) erased: BTreeSet<Cid>,
    pub(super) transfers: Transfers,
    pub(crate) drills: Vec<DrillEntry>,
    /// Tests of copies of identities, with their abbreviated recipients.
    pub(crate) backups: Vec<(EntryRef, BTreeSet<String>)>,
    #[serde(skip)]
    pub(crate) statements: Vec<(EntryRef, Statement)>,
    /// Last register of exportable data, with its digest.
    pub(crate) register: Option<(EntryRef, Cid)>,
    pub(crate) last_audit: Option<[Cid; 2]>,
    /// Time of the last audit that has verified all entries.
    pub(crate) fully_verified: Timestamp,
    /// True if this audit has verified only the new entries.
    #[serde(skip)]
    pub(crate) is_continued: bool,
    /// Digests of the statements. Each audit reads their files again.
    stated: Vec<(EntryRef, Cid)>,
    /// Forgotten exports without details, as frequent deliveries are, that can still have copies.
    thinned: BTreeSet<Cid>,
    details_offset: u64,
    checksums: Checksums,
}

impl LogFacts {
    pub(super) fn read(
        home: &Home,
        now: Timestamp,
        progress: &Progress,
    ) -> Result<Self, AuditError> {
        let details_len = home
            .path()
            .join(tlog::clear_details::FILE)
            .metadata()
            .map_or(0, |file| file.len());
        let reader = tlog::open_own(home.path())?.ok_or(LogError::Missing)?;
        let keys = tlog::key_history(&reader)?;
        let witnessed = witnessed(home, &reader);
        let cached = cache::load(home);
        let none = Checksums::default();
        let earlier = cached.as_ref().map_or(&none, |facts| &facts.checksums);
        // If a file cannot be read, the verification of all entries names the cause.
        let compared = Checksums::read(&tlog::paths::own_dir(home.path()), earlier).ok();
        let intact = cached.filter(|_| matches!(compared, Some((_, true))));
        let mut facts = match intact.and_then(|facts| facts.continued(home, &reader, &keys, now)) {
            Some(facts) => facts,
            None => Self {
                fully_verified: now,
                ..Self::of_all(home, reader, &keys, progress)?
            },
        };
        if let Some((checksums, _)) = compared.filter(|_| facts.size >= LONG_SIZE_MIN) {
            facts.checksums = checksums;
            facts.details_offset = details_len.saturating_sub(DETAILS_OVERLAP);
            cache::save(home, &facts);
        }
        let statement =
            |(entry, digest): &(EntryRef, Cid)| Some((*entry, Statement::read(home, digest)?));
        facts.statements = facts.stated.iter().filter_map(statement).collect();
        facts.witnessed = witnessed?;
        facts.forks = tlog::stored_forks(home.path())?;
        let signers: Vec<Signer> = keys.keys().cloned().map(Signer::Log).collect();
        facts.forks.retain(|stored| {
            let blame = stored
                .fork
                .clone()
                .verify(&signers)
                .map(|fork| fork.blame(&keys));
            matches!(blame, Ok(Blame::Log | Blame::FormerKey))
        });
        Ok(facts)
    }

    /// Iterates over the entry, the holder and the person of each statement about deleted copies.
    pub(crate) fn deletions(&self) -> impl Iterator<Item = (EntryRef, &str, &str)> {
        self.statements
            .iter()
            .filter_map(|(entry, statement)| match &statement.claim {
                Claim::Deleted { holder } => Some((*entry, holder.as_str(), statement.by.as_str())),
                Claim::Answer { .. } => None,
            })
    }

    fn of_all(
        home: &Home,
        reader: LogReader,
        keys: &KeyHistory,
        progress: &Progress,
    ) -> Result<Self, AuditError> {
        let source = LogSource::Files(Box::new(reader));
        // The signed root covers every entry, so their own signatures would prove nothing more.
        tlog::verify(&source, Depth::Tree, Some(keys.key()), progress)?;
        let LogSource::Files(reader) = source else {
            unreachable!("the source was made above")
        };
        let details = ClearDetails::read(home.path()).map_err(|cause| AuditError::Read {
            path: home.path().join(tlog::clear_details::FILE),
            cause,
        })?;
        let mut facts = Self {
            origin: keys.origin().to_string(),
            recovery_commitment: *keys.commitment(),
            ..Self::default()
        };
        facts.extend(&reader, keys, &details, |_, _| {})?;
        Ok(facts)
    }

    /// Adds the new entries to the cache, if they lead from its root to the signed one. Returns `None` in any doubt.
    fn continued(
        self,
        home: &Home,
        reader: &LogReader,
        keys: &KeyHistory,
        now: Timestamp,
    ) -> Option<Self> {
        let mut facts = Some(self).filter(|facts| {
            let age_s = now.as_second() - facts.fully_verified.as_second();
            facts.size <= reader.head().size && (0..CACHE_AGE_MAX_S).contains(&age_s)
        })?;
        let edge = Edge::read(facts.size, |level, index| reader.node(level, index)).ok();
        let mut edge = edge.filter(|edge| edge.root() == facts.root)?;
        let details = ClearDetails::read_from(home.path(), facts.details_offset).ok()?;
        let mut is_plain = true;
        let check = |bytes: &[u8], fields: &EntryFields| {
            // A change of keys can revoke earlier entries.
            is_plain &= edge.push(leaf_hash(bytes)).is_ok()
                && fields.control.is_none()
                && !details.lacks_any(fields);
        };
        facts.extend(reader, keys, &details, check).ok()?;
        facts.is_continued = true;
        (is_plain && edge.root() == facts.root).then_some(facts)
    }

    /// Adds the entries that the facts lack, and passes each to `inspect`.
    fn extend(
        &mut self,
        reader: &LogReader,
        keys: &KeyHistory,
        details: &ClearDetails,
        mut inspect: impl FnMut(&[u8], &EntryFields),
    ) -> Result<(), AuditError> {
        let head = reader.head();
        for begin in (self.size..head.size).step_by(BATCH_SIZE) {
            let end = head.size.min(begin + BATCH_SIZE as u64);
            for (index, bytes) in (begin..end).zip(reader.entries(begin..end)?) {
                let entry = UnverifiedEntry::parse(&bytes)
                    .map_err(|reason| LogError::Entry { index, reason })?;
                inspect(&bytes, entry.fields_unverified());
                self.add(entry.fields_unverified(), keys.validity(index), details);
                if index.is_multiple_of(LONG_SIZE_MIN) {
                    self.drop_thinned();
                }
            }
        }
        self.size = head.size;
        self.root = head.root;
        Ok(())
    }

    fn drop_thinned(&mut self) {
        let drilled = self.drills.iter().map(|drill| &drill.root);
        for root in drilled.chain(self.shared.keys()) {
            self.thinned.remove(root);
        }
        for root in &self.thinned {
            self.exports.remove(root);
        }
        self.transfers.drop_uncopied(&mut self.thinned);
    }

    fn add(&mut self, fields: &EntryFields, validity: Validity, details: &ClearDetails) {
        let time = i64::try_from(fields.time_ms / 1000)
            .ok()
            .and_then(|time| Timestamp::from_second(time).ok());
        let entry = EntryRef {
            seq: fields.seq,
            time: time.unwrap_or(Timestamp::UNIX_EPOCH),
        };
        let (action, first, is_ok) = (
            &fields.action,
            fields.subject.first().copied(),
            fields.outcome == Outcome::Ok,
        );
        if let Some(event) = CopyEvent::of(fields, details) {
            // A forgotten snapshot can come back.
            if matches!(event.kind, CopyKind::Received | CopyKind::Written) {
                for root in event.roots {
                    self.thinned.remove(root);
                }
            }
            self.transfers.add(entry, &event, validity, &self.shared);
        }
        if let Some(root) = first.filter(|_| is_ok && *action == Action::SHARE) {
            self.shared.insert(root, entry);
            // Only a share with everyone names a holder.
            if fields.commit.contains_key(tlog::clear_details::HOLDER) {
                self.made_public.insert(root, entry);
            }
        }
        // A thief may have written a revoked entry: it can show a copy, but it cannot make a check pass.
        if validity != Validity::Valid {
            return;
        }
        if let Some(root) =
            first.filter(|_| *action == Action::DRILL && fields.outcome != Outcome::Refused)
        {
            let statement = fields.subject.get(1).copied();
            self.drills.push(DrillEntry {
                entry,
                root,
                passed: is_ok,
                statement,
            });
        }
        if is_ok {
            self.add_success(entry, fields, details);
        }
    }

    fn add_success(&mut self, entry: EntryRef, fields: &EntryFields, details: &ClearDetails) {
        let (action, first) = (&fields.action, fields.subject.first().copied());
        let readers = || {
            details
                .value(fields, READERS)
                .map(|lines| lines.lines().map(str::to_owned).collect())
        };
        if [Action::EXPORT, Action::ANONYMIZE].contains(action) {
            let coverage = details
                .value(fields, COVERAGE)
                .and_then(|text| serde_json::from_str(text).ok());
            // An earlier subject is the snapshot from which this one was made.
            self.exports
                .extend(fields.subject.last().map(|root| (*root, (entry, coverage))));
            self.unlisted
                .extend(fields.subject.last().copied().zip(readers()));
        } else if [
            Action::RECIPIENTS_ADD,
            Action::RECIPIENTS_REMOVE,
            Action::REWRITE,
        ]
        .contains(action)
        {
            // Each pair of subjects is two versions of the same export.
            for pair in fields.subject.chunks_exact(2) {
                if let Some(export) = pair.iter().find_map(|root| self.exports.get(root)).cloned() {
                    self.exports
                        .extend(pair.iter().map(|root| (*root, export.clone())));
                }
            }
        } else if *action == Action::FORGET {
            let lacks_details = |root: &&Cid| matches!(self.exports.get(*root), Some((_, None)));
            self.thinned
                .extend(fields.subject.iter().filter(lacks_details));
        } else if *action == Action::ERASE {
            self.erased.extend(&fields.subject);
        } else if *action == Action::IDENTITY_BACKUP {
            self.backups.push((entry, readers().unwrap_or_default()));
        } else if *action == Action::AUDIT_STATE {
            self.stated.extend(first.map(|digest| (entry, digest)));
        } else if *action == Action::REGISTER {
            self.register = first.map(|digest| (entry, digest));
        } else if *action == Action::AUDIT {
            self.last_audit = fields.subject[..].try_into().ok();
        }
    }
}

fn witnessed(home: &Home, reader: &LogReader) -> Result<Witnessed, LogError> {
    let policy = OwnPolicy::read_home(home.path()).map_err(LogError::Policy)?;
    let Some(policy) = policy.filter(|policy| !policy.policy().witnesses().is_empty()) else {
        return Ok(Witnessed::NoPolicy);
    };
    let time = tlog::last_quorum_s(home.path(), reader, policy.policy());
    let time = time.and_then(|time| Timestamp::from_second(time.cast_signed()).ok());
    Ok(time.map_or(Witnessed::Never, Witnessed::Since))
}
