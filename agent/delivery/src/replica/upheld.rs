//! Keeps a recovery of the key from ending an accusation.
//!
//! A thief can sign a second history at any time, so that alone accuses nobody. But the thief cannot sign a recovery, and no witness that
//! has seen the true history cosigns another. A copy that has a proof before the recovery takes no further entry, and needs neither sign.

use protocol::log::{
    entry::{Control, UnverifiedEntry},
    keys::KeyHistory,
};
use serde_bytes::ByteBuf;
use store::log::LogReader;
use tlog::excerpt::contains;

use super::{Replica, bare};
use crate::{
    DeliveryError, files,
    format::round::{Part, WITNESSES_MAX},
};

pub(super) const FILE: &str = "upheld";
/// Maximum size in bytes of the evidence that a part passes on.
const SIZE_MAX: usize = 4 << 10;

impl Replica {
    pub(super) fn is_upheld(&self) -> bool {
        self.directory.join(FILE).exists()
    }

    pub(super) fn upheld(&self) -> Result<Vec<ByteBuf>, DeliveryError> {
        let file = files::read(&self.directory.join(FILE))?.filter(|bytes| bytes.len() <= SIZE_MAX);
        Ok(file
            .and_then(|bytes| serde_ipld_dagcbor::from_slice(&bytes).ok())
            .unwrap_or_default())
    }

    /// Keeps the evidence in a part that a disputed history is not only that of a thief.
    pub(super) fn uphold(
        &self,
        log: &LogReader,
        keys: &KeyHistory,
        part: &Part,
    ) -> Result<(), DeliveryError> {
        if !self.is_disputed()? {
            return Ok(());
        }
        let Some(evidence) =
            two_recoveries(log, keys, part)?.or(self.witnessed_branch(log, keys, part)?)
        else {
            return Ok(());
        };
        let bytes = serde_ipld_dagcbor::to_vec(&evidence).expect("plain structures serialize");
        let _lock = self.lock()?;
        files::write(&self.directory.join(FILE), &bytes)
    }

    /// Returns a cosigned checkpoint that the copy can never have.
    fn witnessed_branch(
        &self,
        log: &LogReader,
        keys: &KeyHistory,
        part: &Part,
    ) -> Result<Option<Vec<ByteBuf>>, DeliveryError> {
        let cosigned = part
            .cosigned
            .iter()
            .take(WITNESSES_MAX)
            .map(String::as_bytes);
        for note in cosigned.chain(part.upheld.first().map(|note| note.as_slice())) {
            let Some(signed) = self.with_cosignature(keys, note)? else {
                continue;
            };
            let size = signed.checkpoint().size();
            let is_other = if size > log.head().size {
                bare(keys, &signed.clone().into()).is_none()
            } else {
                size > 0 && !contains(log, size, signed.checkpoint().root())?
            };
            if is_other {
                return Ok(Some(vec![signed.to_string().into_bytes().into()]));
            }
        }
        Ok(None)
    }
}

/// Returns a recovery of the copy, and another that the same recovery key has signed.
fn two_recoveries(
    log: &LogReader,
    keys: &KeyHistory,
    part: &Part,
) -> Result<Option<Vec<ByteBuf>>, DeliveryError> {
    let shown = part
        .upheld
        .iter()
        .take(2)
        .chain(&part.entries)
        .flat_map(|bytes| UnverifiedEntry::parse(bytes));
    for mut entry in shown {
        let Some(Control::Recover { reveal, .. }) = entry.fields_unverified().control else {
            continue;
        };
        let index = log
            .marks()?
            .into_iter()
            .find(|index| *keys.key_at(*index).as_bytes() == reveal);
        let Some(index) =
            index.filter(|index| keys.keys().all(|key| key.public() != keys.key_at(*index)))
        else {
            continue;
        };
        let own = log.entry(index)?;
        if own != entry.bytes() && entry.check(keys.key_at(index)).is_ok() {
            return Ok(Some(vec![own.into(), entry.bytes().to_vec().into()]));
        }
    }
    Ok(None)
}
