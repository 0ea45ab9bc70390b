//! Tickets: the one-time secret with which a tenant subscribes, and the way to the server.

use std::{collections::BTreeMap, fmt, net::IpAddr, str::FromStr};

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

use super::mail;

/// Start of each ticket, of any version.
pub const TICKET_PREFIX: &str = "souverain-ticket-";
const TICKET_SIZE_MAX: usize = 16 << 10;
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

    /// Returns the ticket in a text such as a mail. Fails if the text has tickets of several tenants.
    pub fn parse(text: &str) -> Result<Self, TicketError> {
        let only = <[Self; 1]>::try_from(Self::find_all(text)?);
        only.map(|[only]| only).map_err(|_| TicketError::Damaged)
    }

    /// Returns one ticket for each tenant in a text. A reply can quote an older ticket, so the one that expires last counts.
    pub fn find_all(text: &str) -> Result<Vec<Self>, TicketError> {
        let mut found = BTreeMap::<String, Self>::new();
        let mut error = TicketError::NoTicket;
        mail::readings(text, &mut |reading| {
            let letters = Zeroizing::new(String::from_iter(reading.chars().filter_map(letter)));
            // A phone writes the first letter of a sentence in upper case.
            for rest in letters.split(&TICKET_PREFIX[1..]).skip(1) {
                match Self::after_prefix(rest) {
                    Ok(new) => {
                        let log = new.log.name().to_owned();
                        if found
                            .get(&log)
                            .is_none_or(|old| old.expires_ms < new.expires_ms)
                        {
                            found.insert(log, new);
                        }
                    }
                    Err(_) if error == TicketError::LaterVersion => {}
                    Err(new) => error = new,
                }
            }
        });
        if found.is_empty() {
            return Err(error);
        }
        Ok(found.into_values().collect())
    }

    fn after_prefix(text: &str) -> Result<Self, TicketError> {
        if let Some(rest) = text.strip_prefix(VERSION) {
            return Self::decode(rest).ok_or(TicketError::Damaged);
        }
        match text.split_once('.') {
            Some((version, _)) if version.parse::<u32>().is_ok() => Err(TicketError::LaterVersion),
            _ => Err(TicketError::Damaged),
        }
    }

    /// Decodes the ticket at the start of a text. Its map says where it ends.
    fn decode(text: &str) -> Option<Self> {
        let text = text.split('.').next()?;
        let groups = text.len().min(TICKET_SIZE_MAX) / 4;
        let bytes = Zeroizing::new(
            BASE64URL_NOPAD
                .decode(&text.as_bytes()[..groups * 4])
                .ok()?,
        );
        let mut rest = &bytes[..];
        let wire: Wire = serde_ipld_dagcbor::de::from_reader_once(&mut rest).ok()?;
        let map = &bytes[..bytes.len() - rest.len()];
        let whole = Zeroizing::new([map, &sha256(map)[..CHECKSUM_LEN]].concat());
        let expected = Zeroizing::new(BASE64URL_NOPAD.encode(&whole));
        text.starts_with(expected.as_str()).then_some(())?;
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

/// Returns the letter of a ticket for which a character stands.
fn letter(typed: char) -> Option<char> {
    match typed {
        '\u{2010}'..='\u{2013}' | '\u{2212}' => Some('-'),
        _ => (typed.is_ascii_alphanumeric() || matches!(typed, '-' | '_' | '.')).then_some(typed),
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

impl Address {
    /// Returns true if the address names the machine that dials it.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        let text = self.to_string();
        let host = match self {
            Self::Peer(_) => text.split('/').nth(2),
            Self::Web(url) => url.host_str(),
        };
        let host = host.unwrap_or_default().trim_matches(['[', ']']);
        let ip = host.parse().map(|ip: IpAddr| ip.to_canonical());
        host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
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
        let wrapped = |glue: &str| [&text[..9], &text[9..70], &text[70..]].join(glue);
        let base64 = |body: &str| data_encoding::BASE64_MIME.encode(body.as_bytes());
        let html = format!(
            "<p>{}</p>",
            wrapped("<wbr>&shy;<br />&gt; ").replace('-', "&#45;")
        );
        for mail in [
            format!("\u{feff}> {} \r\n", wrapped("\r\n> ")),
            format!("Hello,\n\n{}\nBest wishes\n-- \nAnn", wrapped("\n")),
            format!("It begins with souverain-ticket-1. Here: « `{text}` »."),
            format!("S{}.", &text[1..]),
            format!("<{text}>\n> {text}\n> {}", &text[..80]),
            format!("Ann> {}", wrapped("\nAnn> ")),
            format!("{{\"body\": \"{}\"}}", wrapped("\\r\\n")),
            wrapped("\u{200b}").replace('-', "\u{2011}"),
            wrapped("=\r\n=C2=A0=20\r\n").replace('.', "=2E"),
            format!(
                "Subject: ticket\r\n\r\n{}--end--",
                base64(&format!("Voilà: {text}"))
            ),
            base64(&html),
            html,
        ] {
            let ticket = Ticket::parse(&mail).expect(&mail);
            assert_eq!(ticket.encode().expose_secret(), text);
        }
    }

    #[test]
    fn takes_the_later_ticket_of_a_thread() {
        let old = text();
        // The three sizes of the time give each length of the last group of Base64.
        for expires_ms in [6, 200, 300] {
            let mut new = Ticket::parse(&old).expect("it parses");
            new.expires_ms = expires_ms;
            let new = new.encode().expose_secret().to_owned();
            for thread in [format!("{new} You wrote: {old}"), format!("{old} {new}")] {
                assert_eq!(
                    Ticket::parse(&thread).map(|one| one.expires_ms),
                    Ok(expires_ms)
                );
            }
        }
        let later = Ticket::parse(&old.replace("-1.", "-2."));
        assert_eq!(later.err(), Some(TicketError::LaterVersion));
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
