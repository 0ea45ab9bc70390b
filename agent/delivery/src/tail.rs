//! The last entries of both logs, and the erasures, beside each encrypted mirror. A restored server cannot decrypt the mirror, but must
//! not contradict it.

use persons::ErasureList;
use protocol::{
    keys::ClassIdentity,
    seal::{LEVEL_DEFAULT, Opener, Sealer},
};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;
use store::log::LogReader;
use zeroize::Zeroizing;

use crate::{DeliveryError, format::round::Part, pause::own_log};

/// Name in the folder of the mirror.
pub(crate) const FILE: &str = "tail";
pub(crate) const SIZE_MAX: u64 = 8 << 20;
/// Numbers of entries, for about a month of nightly runs. Nodes return the earlier ones.
const ENTRIES_MAX: u64 = 128;
const ROUNDS_MAX: u64 = 32;
/// Size in bytes above which only the tenant can return its erasures.
const ERASURES_SIZE_MAX: usize = 4 << 20;

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tail {
    pub(crate) log: Part,
    pub(crate) rounds: Option<Part>,
    pub(crate) erasures: Option<String>,
}

impl Tail {
    /// Parses a decrypted tail. Checks no signature.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        if bytes.len() as u64 > SIZE_MAX {
            return None;
        }
        serde_ipld_dagcbor::from_slice(bytes).ok()
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        serde_ipld_dagcbor::to_vec(self).expect("plain structures serialize")
    }
}

/// Returns the present tail of a hosted home, encrypted to that home.
pub(crate) fn seal(home: &Home, rounds: Option<&LogReader>) -> Result<Vec<u8>, DeliveryError> {
    let tail = Tail {
        log: last_entries(&own_log(home.path())?, ENTRIES_MAX)?,
        // Trouble with rounds keeps no data from the mirror.
        rounds: rounds.and_then(|log| last_entries(log, ROUNDS_MAX).ok()),
        erasures: ErasureList::of_home(home)?
            .map(|list| list.encode())
            .filter(|text| text.len() <= ERASURES_SIZE_MAX),
    };
    encrypt(home, &tail)
}

pub(crate) fn encrypt(home: &Home, tail: &Tail) -> Result<Vec<u8>, DeliveryError> {
    let encrypt = || {
        let mut sealer = Sealer::new(Box::new(key(home)?.to_public()), LEVEL_DEFAULT, true).ok()?;
        Some(sealer.seal(&tail.encode()).ok()?.into_bytes())
    };
    encrypt().ok_or_else(|| {
        DeliveryError::not_allowed(
            "cannot encrypt the end of the log",
            "check the free memory, and try again",
        )
    })
}

/// Returns `None` unless this home, or a copy of it, has written the bytes.
pub(crate) fn open(home: &Home, bytes: &[u8]) -> Option<Tail> {
    let keys = [key(home)?];
    let plain = Opener::new(&keys).ok()?.open_bounded(bytes).ok()?;
    Tail::parse(&plain)
}

/// Derives a key whose public half is secret too, so that nobody else can encrypt to it.
fn key(home: &Home) -> Option<ClassIdentity> {
    let secret = Zeroizing::new(home.node_key().derive_secret(b"souverain log tail 1")?);
    Some(ClassIdentity::derive(&secret))
}

pub(crate) fn last_entries(log: &LogReader, count: u64) -> Result<Part, DeliveryError> {
    let size = log.head().size;
    let first = size.saturating_sub(count);
    Ok(Part {
        origin: tlog::key_history(log)?.origin().to_string(),
        checkpoint: log.head().note.clone().into(),
        first,
        entries: log
            .entries(first..size)?
            .into_iter()
            .map(Into::into)
            .collect(),
        ..Part::default()
    })
}
