//! Tickets: the one-time secret with which a tenant subscribes, and the way to the server.

use std::{fmt, str::FromStr};

use cid::Cid;
use data_encoding::BASE64URL_NOPAD;
use ed25519_dalek::{Signer, SigningKey};
use network::node::{Multiaddr, peer_of};
use protocol::{
    block::sha256,
    log::keys::ORIGIN_PREFIX,
    note::{PublicKey, VerifierKey},
};
use reqwest::Url;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use snapshot::name::Name;
use zeroize::Zeroizing;

/// Start of each ticket, of any version.
pub const TICKET_PREFIX: &str = "souverain-ticket-";
pub const TICKET_SIZE_MAX: usize = 16 << 10;
pub const ADDRESSES_MAX: usize = 16;
const VERSION: &str = "1.";
const CHECKSUM_LEN: usize = 4;
const PROOF_DOMAIN: &[u8] = b"souverain/ticket/v1\n";

pub struct Ticket {
    pub tenant: Name,
    /// Key of the operator's log for this tenant.
    pub log: VerifierKey,
    pub addresses: Vec<Address>,
    /// In milliseconds since 1970. Only the server's clock decides.
    pub expires_ms: u64,
    pub(crate) secret: SigningKey,
}

/// Address of a server: a multiaddr with its peer id, or the URL of its listener.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Address {
    Peer(Multiaddr),
    Web(Url),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TicketError {
    #[error("the input is not a ticket: a ticket begins with `{TICKET_PREFIX}`")]
    NoTicket,
    #[error("the ticket is cut off or mistyped")]
    Damaged,
    #[error("the ticket is from a later version")]
    LaterVersion,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "not the address of a server, such as https://data.example.org or /dns/data.example.org/tcp/4001/p2p/12D3…"
)]
pub struct AddressError;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Wire {
    tenant: String,
    log: String,
    addresses: Vec<Address>,
    expires: u64,
    #[serde(with = "serde_bytes")]
    secret: [u8; 32],
}

impl Ticket {
    #[must_use]
    pub fn encode(&self) -> SecretString {
        let wire = Wire {
            tenant: self.tenant.to_string(),
            log: self.log.to_string(),
            addresses: self.addresses.clone(),
            expires: self.expires_ms,
            secret: self.secret.to_bytes(),
        };
        let bytes = serde_ipld_dagcbor::to_vec(&wire).expect("plain structures serialize");
        let mut bytes = Zeroizing::new(bytes);
        let checksum = sha256(&bytes);
        bytes.extend_from_slice(&checksum[..CHECKSUM_LEN]);
        format!("{TICKET_PREFIX}{VERSION}{}", BASE64URL_NOPAD.encode(&bytes)).into()
    }

    /// Parses a ticket that a mail program may have wrapped or quoted.
    pub fn parse(text: &str) -> Result<Self, TicketError> {
        let is_noise = |letter: char| letter.is_whitespace() || "\u{feff}>\"'“”".contains(letter);
        let text = Zeroizing::new(text.replace(is_noise, ""));
        let rest = (text.strip_prefix(TICKET_PREFIX)).ok_or(TicketError::NoTicket)?;
        let rest = rest.strip_prefix(VERSION).ok_or(match rest.contains('.') {
            true => TicketError::LaterVersion,
            false => TicketError::Damaged,
        })?;
        Self::decode(rest).ok_or(TicketError::Damaged)
    }

    fn decode(text: &str) -> Option<Self> {
        let bytes = Zeroizing::new(BASE64URL_NOPAD.decode(text.as_bytes()).ok()?);
        let (bytes, checksum) = bytes.split_last_chunk::<CHECKSUM_LEN>()?;
        sha256(bytes).starts_with(checksum).then_some(())?;
        let wire: Wire = serde_ipld_dagcbor::from_slice(bytes).ok()?;
        let log: VerifierKey = wire.log.parse().ok()?;
        genesis(log.name())?;
        (wire.addresses.len() <= ADDRESSES_MAX).then_some(Self {
            tenant: wire.tenant.parse().ok()?,
            log,
            addresses: wire.addresses,
            expires_ms: wire.expires,
            secret: SigningKey::from_bytes(&wire.secret),
        })
    }

    /// Returns the public key by which the server knows the ticket.
    pub(crate) fn id(&self) -> [u8; 32] {
        self.secret.verifying_key().to_bytes()
    }

    /// Signs the digest of a subscription, so that the secret never travels.
    pub(crate) fn prove(&self, subscription: &Cid) -> Vec<u8> {
        let message = [PROOF_DOMAIN, &subscription.to_bytes()].concat();
        self.secret.sign(&message).to_bytes().into()
    }
}

/// Returns true if the ticket with this id has signed a subscription.
pub(crate) fn is_proof(id: &[u8; 32], subscription: &Cid, proof: &[u8]) -> bool {
    let message = [PROOF_DOMAIN, &subscription.to_bytes()].concat();
    PublicKey::new(id).is_ok_and(|key| key.has_signed(&message, proof))
}

/// Returns the CID of the first entry of a log.
pub(crate) fn genesis(origin: &str) -> Option<Cid> {
    origin.strip_prefix(ORIGIN_PREFIX)?.parse().ok()
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ticket of {}", self.tenant)
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        if text.starts_with('/') {
            let address = text.parse().ok().filter(|one| peer_of(one).is_ok());
            return address.map(Self::Peer).ok_or(AddressError);
        }
        let url = Url::parse(text).ok().filter(|url| {
            matches!(url.scheme(), "http" | "https")
                && (url.username(), url.password()) == ("", None)
                && (url.query(), url.fragment()) == (None, None)
        });
        url.map(Self::Web).ok_or(AddressError)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peer(address) => address.fmt(f),
            Self::Web(url) => f.write_str(url.as_str().trim_end_matches('/')),
        }
    }
}

impl TryFrom<String> for Address {
    type Error = AddressError;

    fn try_from(text: String) -> Result<Self, AddressError> {
        text.parse()
    }
}

impl From<Address> for String {
    fn from(address: Address) -> Self {
        address.to_string()
    }
}

#[cfg(test)]
mod tests {
    use secrecy::ExposeSecret;

    use super::*;

    fn text() -> String {
        let secret = SigningKey::from_bytes(&[7; 32]);
        let origin = format!("{ORIGIN_PREFIX}{}", tlog::statement::stored::digest(b""));
        let ticket = Ticket {
            tenant: "acme".parse().expect("it is a name"),
            log: VerifierKey::new(&origin, secret.verifying_key().as_bytes()).expect("is a key"),
            addresses: vec!["https://example.org/a".parse().expect("it is an address")],
            expires_ms: 5,
            secret,
        };
        ticket.encode().expose_secret().to_owned()
    }

    #[test]
    fn survives_a_mail_program() {
        let text = text();
        let mailed = format!("\u{feff}> {}\r\n> {} \r\n", &text[..70], &text[70..]);
        let ticket = Ticket::parse(&mailed).expect("it parses");
        assert_eq!(ticket.encode().expose_secret(), text);
    }

    #[test]
    fn refuses_each_truncation_and_typo() {
        let text = text();
        for at in TICKET_PREFIX.len() + VERSION.len()..text.len() {
            let typo = if &text[at..=at] == "A" { "B" } else { "A" };
            let mistyped = [&text[..at], typo, &text[at + 1..]].concat();
            for wrong in [&text[..at], &mistyped] {
                assert_eq!(Ticket::parse(wrong).err(), Some(TicketError::Damaged));
            }
        }
    }
}
