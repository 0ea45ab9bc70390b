//! Reads a [`TenantLog`] from the files of a log.

use std::ops::Range;

use cid::Cid;
use memchr::memmem;
use protocol::log::{
    entry::{EntryFields, UnverifiedEntry},
    keys::Validity,
};
use store::log::{BUNDLE_WIDTH, LogReader};
use tlog::LogError;

use crate::{DeliveryError, TenantLog, rules::Delivery};

impl Delivery {
    /// Reads the delivery in the entry with an index, and its receipts.
    pub(crate) fn read(log: &LogReader, seq: u64) -> Result<Option<Self>, DeliveryError> {
        let size = log.head().size;
        let mut history = TenantLog::default();
        scan(
            log,
            seq..size.min(seq.saturating_add(1)),
            |entry, fields| history.apply(entry, fields),
        )?;
        if let Some(wanted) = history.deliveries.first().map(|one| one.entry) {
            let digest = memmem::Finder::new(wanted.hash().digest());
            scan_for(log, seq + 1..size, &[digest], |entry, fields| {
                history.apply(entry, fields)
            })?;
        }
        Ok(history.deliveries.into_iter().next())
    }
}

impl TenantLog {
    /// Reads a log of a home, which has verified its entries.
    pub fn read(log: &LogReader) -> Result<Self, DeliveryError> {
        Self::read_from(log, 0)
    }

    /// Reads the entries from an index on. Leaves out revoked ones.
    pub fn read_from(log: &LogReader, from: u64) -> Result<Self, DeliveryError> {
        let mut history = Self::default();
        history.extend(log, from)?;
        Ok(history)
    }

    pub(crate) fn extend(&mut self, log: &LogReader, from: u64) -> Result<(), DeliveryError> {
        scan(log, from..log.head().size, |entry, fields| {
            self.apply(entry, fields)
        })
    }
}

/// Visits the unrevoked entries of a range that can matter to a history, and its last one.
pub(crate) fn scan(
    log: &LogReader,
    range: Range<u64>,
    visit: impl FnMut(Cid, &EntryFields),
) -> Result<(), DeliveryError> {
    let words = [
        "deliver",
        "promise",
        "subscribe",
        "leave",
        "announce",
        "round",
        "forget",
    ];
    scan_for(log, range, &words.map(memmem::Finder::new), visit)
}

/// Searches the bytes of the entries, so that most are not parsed.
pub(crate) fn scan_for(
    log: &LogReader,
    range: Range<u64>,
    words: &[memmem::Finder<'_>],
    mut visit: impl FnMut(Cid, &EntryFields),
) -> Result<(), DeliveryError> {
    let keys = tlog::key_history(log)?;
    let size = range.end;
    for first in range.step_by(BUNDLE_WIDTH as usize) {
        let entries = log.entries(first..size.min(first + BUNDLE_WIDTH))?;
        for (index, bytes) in (first..).zip(entries) {
            let may_matter = words.iter().any(|word| word.find(&bytes).is_some());
            if (may_matter || index + 1 == size) && keys.validity(index) == Validity::Valid {
                let entry = UnverifiedEntry::parse(&bytes)
                    .map_err(|reason| LogError::Entry { index, reason })?;
                visit(entry.cid(), entry.fields_unverified());
            }
        }
    }
    Ok(())
}
