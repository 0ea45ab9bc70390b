//! The operator's signed list of the witnesses of a log of rounds. `docs/gossip.md` specifies it.

use std::fmt;

use protocol::{
    log::policy::Policy,
    note::{self, UnverifiedNote, VerifierKey},
};

pub const WITNESSES_MAX: usize = 16;

/// Maximum size of the signed list in bytes.
const SIZE_MAX: usize = 8 << 10;
const HEADER: &str = "souverain-witnesses/v1 ";

/// A list whose signature is not verified yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessList {
    /// Number that is larger in each later list.
    pub serial: u64,
    pub policy: Policy,
    note: UnverifiedNote,
}

impl WitnessList {
    /// Signs a policy without its comments and `log` lines, which can name other work. Returns `None` if it is too large.
    pub fn sign(
        policy: &str,
        serial: u64,
        key: &VerifierKey,
        sign: impl FnOnce(&[u8]) -> [u8; 64],
    ) -> Option<Self> {
        let mut text = format!("{HEADER}{serial}\n");
        for line in policy.lines() {
            let words = Vec::from_iter(line.split_ascii_whitespace());
            if let ["witness" | "group" | "quorum", ..] = words[..] {
                text.push_str(&words.join(" "));
                text.push('\n');
            }
        }
        Self::parse(note::sign(&text, key, sign).ok()?.as_bytes())
    }

    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        if bytes.len() > SIZE_MAX {
            return None;
        }
        let note = UnverifiedNote::parse(bytes).ok()?;
        let (serial, policy) = note
            .text_unverified()
            .strip_prefix(HEADER)?
            .split_once('\n')?;
        let serial = serial.parse().ok()?;
        let policy = Policy::parse(policy.as_bytes()).ok()?;
        (policy.witnesses().len() <= WITNESSES_MAX && note.signatures().len() == 1).then_some(
            Self {
                serial,
                policy,
                note,
            },
        )
    }

    #[must_use]
    pub fn is_signed_by(&self, key: &VerifierKey) -> bool {
        self.note.verify(key).is_ok()
    }
}

impl fmt::Display for WitnessList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.note.fmt(f)
    }
}
