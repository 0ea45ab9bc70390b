//! Digest of a subscription, and its short form that people compare.

use std::{fmt, str::FromStr};

use cid::Cid;
use data_encoding::BASE32_NOPAD;
use serde::{Deserialize, Serialize};

/// Number of bytes. A thief with a ticket would need 2^80 tries for keys with the fingerprint of the tenant.
const LEN: usize = 10;

/// Start of the digest of a subscription, written as `abcd-efgh-ijkl-mnop`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Fingerprint([u8; LEN]);

#[derive(Debug, thiserror::Error)]
#[error("not a fingerprint, such as k3vq-7hxa-m2rd-pw5e")]
pub struct FingerprintError;

/// Returns the digest of the subscription of a node to a log. The recipients must be sorted.
#[must_use]
pub fn digest(origin: &str, node: &str, recipients: &[String]) -> Cid {
    let recipients = recipients.join("\n");
    let text = format!("souverain/subscription/v1\n{origin}\n{node}\n{recipients}\n");
    tlog::statement::stored::digest(text.as_bytes())
}

impl Fingerprint {
    #[must_use]
    pub fn of(digest: &Cid) -> Self {
        let start = digest.hash().digest().first_chunk();
        Self(start.copied().unwrap_or_default())
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = BASE32_NOPAD.encode(&self.0).to_ascii_lowercase();
        f.write_str(&[&text[..4], &text[4..8], &text[8..12], &text[12..]].join("-"))
    }
}

impl FromStr for Fingerprint {
    type Err = FingerprintError;

    fn from_str(text: &str) -> Result<Self, FingerprintError> {
        let letters = text.replace(|letter: char| letter == '-' || letter.is_whitespace(), "");
        let bytes = BASE32_NOPAD.decode(letters.to_ascii_uppercase().as_bytes());
        let bytes = bytes.ok().and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or(FingerprintError)
    }
}

impl TryFrom<String> for Fingerprint {
    type Error = FingerprintError;

    fn try_from(text: String) -> Result<Self, FingerprintError> {
        text.parse()
    }
}

impl From<Fingerprint> for String {
    fn from(fingerprint: Fingerprint) -> Self {
        fingerprint.to_string()
    }
}
