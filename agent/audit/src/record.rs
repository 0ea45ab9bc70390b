//! Keeps the results of an audit beside its log entry, and finds the last ones.

use cid::Cid;
use memchr::memmem::Finder;
use protocol::log::{
    entry::{Action, Outcome, UnverifiedEntry},
    keys::Validity,
};
use snapshot::home::Home;
use tlog::LogError;

use crate::{AuditError, RecordedAudit, Report, attachments, output::oscal};

/// Number of entries to read at a time.
const BATCH_SIZE: usize = 256;

impl RecordedAudit {
    /// Stores the results. They count once the caller has added a log entry with the digests.
    pub fn store(home: &Home, report: Report) -> Result<Self, AuditError> {
        let encoded = serde_json::to_vec(&report).expect("plain structures serialize");
        let digests = [
            attachments::store(home, &oscal::canonical(&oscal::results(&report)))?,
            attachments::store(home, &encoded)?,
        ];
        Ok(Self { report, digests })
    }

    /// Returns the audit in the log of a home whose OSCAL results have a digest, or else the last one.
    pub fn find(home: &Home, digest: Option<&Cid>) -> Result<Option<Self>, AuditError> {
        last_digests(home, |digests| {
            digest.is_none_or(|wanted| *wanted == digests[0])
        })?
        .map(|digests| Self::read(home, digests))
        .transpose()
    }

    /// Returns the last audit that [is not withheld](Report::is_withheld).
    pub fn find_for_home(home: &Home) -> Result<Option<Self>, AuditError> {
        let is_withheld = |digests: [Cid; 2]| {
            Self::read(home, digests).is_ok_and(|audit| audit.report.is_withheld())
        };
        last_digests(home, |digests| !is_withheld(digests))?
            .map(|digests| Self::read(home, digests))
            .transpose()
    }

    /// Returns the results in OSCAL, as the program that made the audit wrote them.
    pub fn oscal(&self, home: &Home) -> Result<serde_json::Value, AuditError> {
        attachments::parse(home, &self.digests[0])
    }
}

fn last_digests(
    home: &Home,
    is_wanted: impl Fn([Cid; 2]) -> bool,
) -> Result<Option<[Cid; 2]>, LogError> {
    let Some(reader) = tlog::open_own(home.path())? else {
        return Ok(None);
    };
    let (keys, size) = (tlog::key_history(&reader)?, reader.head().size);
    // A fast search, so that only a few entries are parsed.
    let finder = Finder::new(Action::AUDIT.as_str()).into_owned();
    for begin in (0..size.div_ceil(BATCH_SIZE as u64))
        .rev()
        .map(|batch| batch * BATCH_SIZE as u64)
    {
        let entries = reader.entries(begin..size.min(begin + BATCH_SIZE as u64))?;
        let found = entries
            .iter()
            .enumerate()
            .rev()
            .find_map(|(offset, bytes)| {
                let index = begin + offset as u64;
                finder
                    .find(bytes)
                    .filter(|_| keys.validity(index) == Validity::Valid)?;
                let entry = UnverifiedEntry::parse(bytes)
                    .ok()?
                    .verify(keys.key_at(index))
                    .ok()?;
                let fields = entry.fields();
                let is_audit = fields.action == Action::AUDIT && fields.outcome == Outcome::Ok;
                fields.subject[..]
                    .try_into()
                    .ok()
                    .filter(|digests: &[Cid; 2]| is_audit && is_wanted(*digests))
            });
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}
