//! Verifies the log of the home, and reads the facts that the checks need in one pass.

use std::collections::{BTreeSet, HashMap};

use cid::Cid;
use jiff::Timestamp;
use protocol::log::{
    entry::{Action, EntryFields, Outcome, UnverifiedEntry},
    fork::{Blame, Signer},
    keys::Validity,
};
use snapshot::{home::Home, progress::Progress};
use store::log::LogReader;
use tlog::{
    CopyEvent, Depth, LogError, LogSource, OwnPolicy, StoredFork,
    clear_details::{COVERAGE, ClearDetails, ExportFacts, READERS},
};

use super::copies::Transfers;
use crate::{
    AuditError,
    statement::{Claim, Statement},
};

/// Number of entries to read at a time.
const BATCH_SIZE: usize = 1024;

/// Position and time of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EntryRef {
    pub(crate) seq: u64,
    pub(crate) time: Timestamp,
}

#[derive(Debug)]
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
#[derive(Debug, Default)]
pub(crate) struct LogFacts {
    pub(crate) origin: String,
    pub(crate) size: u64,
    pub(crate) root: [u8; 32],
    /// Hash of the present recovery key.
    pub(crate) recovery_commitment: [u8; 32],
    /// Proofs that this log has two histories.
    pub(crate) forks: Vec<StoredFork>,
    pub(crate) witnessed: Witnessed,
    pub(crate) exports: HashMap<Cid, (EntryRef, Option<ExportFacts>)>,
    /// Abbreviated recipients of snapshots that were exported directly to files.
    pub(crate) unlisted: Vec<(Cid, BTreeSet<String>)>,
    /// Last entry that shared each snapshot, and that made it public.
    pub(crate) shared: HashMap<Cid, EntryRef>,
    pub(crate) made_public: HashMap<Cid, EntryRef>,
    /// Snapshots whose keys are destroyed.
    pub(crate) erased: BTreeSet<Cid>,
    pub(super) transfers: Transfers,
    pub(crate) drills: Vec<DrillEntry>,
    /// Tests of copies of identities, with their abbreviated recipients.
    pub(crate) backups: Vec<(EntryRef, BTreeSet<String>)>,
    pub(crate) statements: Vec<(EntryRef, Statement)>,
    /// Last register of exportable data, with its digest.
    pub(crate) register: Option<(EntryRef, Cid)>,
    pub(crate) last_audit: Option<[Cid; 2]>,
}

impl LogFacts {
    pub(super) fn read(home: &Home, progress: &Progress) -> Result<Self, AuditError> {
        let reader = tlog::open_own(home.path())?.ok_or(LogError::Missing)?;
        let keys = tlog::key_history(&reader)?;
        let source = LogSource::Files(Box::new(reader));
        // The signed root covers every entry, so their own signatures would prove nothing more.
        let verified = tlog::verify(&source, Depth::Tree, Some(keys.key()), progress)?;
        let LogSource::Files(reader) = source else {
            unreachable!("the source was made above")
        };
        let details = ClearDetails::read(home.path()).map_err(|cause| AuditError::Read {
            path: home.path().join(tlog::clear_details::FILE),
            cause,
        })?;
        let mut facts = Self {
            origin: keys.origin().to_string(),
            size: verified.size,
            root: verified.root,
            recovery_commitment: *keys.commitment(),
            forks: tlog::stored_forks(home.path())?,
            witnessed: witnessed(home, &reader)?,
            ..Self::default()
        };
        let signers: Vec<Signer> = keys.keys().cloned().map(Signer::Log).collect();
        facts.forks.retain(|stored| {
            let blame = stored
                .fork
                .clone()
                .verify(&signers)
                .map(|fork| fork.blame(&keys));
            matches!(blame, Ok(Blame::Log | Blame::FormerKey))
        });
        for begin in (0..verified.size).step_by(BATCH_SIZE) {
            let end = verified.size.min(begin + BATCH_SIZE as u64);
            for (index, bytes) in (begin..end).zip(reader.entries(begin..end)?) {
                let entry = UnverifiedEntry::parse(&bytes)
                    .map_err(|reason| LogError::Entry { index, reason })?;
                facts.add(
                    home,
                    entry.fields_unverified(),
                    keys.validity(index),
                    &details,
                );
            }
        }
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

    fn add(
        &mut self,
        home: &Home,
        fields: &EntryFields,
        validity: Validity,
        details: &ClearDetails,
    ) {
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
            self.add_success(home, entry, fields, details);
        }
    }

    fn add_success(
        &mut self,
        home: &Home,
        entry: EntryRef,
        fields: &EntryFields,
        details: &ClearDetails,
    ) {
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
        } else if *action == Action::ERASE {
            self.erased.extend(&fields.subject);
        } else if *action == Action::IDENTITY_BACKUP {
            self.backups.push((entry, readers().unwrap_or_default()));
        } else if *action == Action::AUDIT_STATE {
            let statement = first.and_then(|digest| Statement::read(home, &digest));
            self.statements
                .extend(statement.map(|statement| (entry, statement)));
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
