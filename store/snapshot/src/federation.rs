//! The federation: the nodes whose logs this node follows, and which can follow its log.
//!
//! `HOME/federation.txt` has one line per member, `ROLE[,ROLE]… [NAME] INVITE`, sorted by log. An invite describes a
//! node in one line: its addresses, the key of its log, its cosigning key, and its recipients for sealed
//! entries.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    path::{Path, PathBuf},
    str::FromStr,
};

use libp2p_identity::PeerId;
use multiaddr::{Multiaddr, Protocol};
use protocol::{
    log::{
        checkpoint::Origin,
        cosignature::CosignerKey,
        keys::{ORIGIN_PREFIX, origin_of},
        replica::{self, limits::ORIGINS_MAX},
    },
    note::{NoteError, VerifierKey},
};

use crate::{
    disk::durable_file,
    home::Home,
    keys::{
        RecipientSet, Typo,
        log::{WITNESS_PREFIX, witness_name},
    },
    name::Name,
};

/// Maximum number of addresses in an invite.
pub const ADDRESSES_MAX: usize = 8;
/// Maximum number of recipients in an invite.
pub const RECIPIENTS_MAX: usize = 4;
/// Maximum size of an invite in bytes.
pub(crate) const INVITE_SIZE_MAX: usize = 16 << 10;
/// Maximum size of the file in bytes.
const FILE_SIZE_MAX: u64 = (ORIGINS_MAX * INVITE_SIZE_MAX) as u64;
/// Start of the optional word in an invite that checks the peer id, which has no checksum of its own.
const CHECK_PREFIX: &str = "check:";
const HEADER: &str = "souverain federation 1";

/// Role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Records its operations in its log.
    Tenant,
    /// Cosigns checkpoints, which count for the witness policy.
    Witness,
    /// Can decrypt the details of entries.
    Auditor,
}

/// Description of a node, for those that should follow it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invite {
    pub peer: PeerId,
    /// Addresses, which end with the peer id. An address can consist of the peer id only.
    pub addresses: Vec<Multiaddr>,
    /// Key of its log. The name of the key is the origin of the log.
    pub log: VerifierKey,
    /// Key of its cosignatures, if it is a witness.
    pub witness: Option<CosignerKey>,
    /// Recipients for sealing details that this node can read.
    pub recipients: Vec<String>,
}

/// Member of the federation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Never empty.
    pub roles: BTreeSet<Role>,
    /// Name that this home has given to the member.
    pub name: Option<Name>,
    pub invite: Invite,
}

/// Members of the federation without the node itself, by the origin of their logs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Federation {
    members: BTreeMap<Origin, Member>,
}

/// Error for an invalid invite.
#[derive(Debug, thiserror::Error)]
pub enum InviteError {
    #[error("the invite is longer than {INVITE_SIZE_MAX} bytes")]
    TooLong,
    #[error("unexpected text in the invite: {0:?}")]
    Unknown(String),
    #[error("the invite contains an invalid key: the word that begins with {0}")]
    Key(&'static str, #[source] NoteError),
    #[error(
        "the peer id in the invite does not match its checksum: compare `/p2p/…` and `{CHECK_PREFIX}…` with the original"
    )]
    PeerId,
    #[error("the recipient {recipient:.80} in the invite is mistyped: {typo}")]
    Mistyped { recipient: String, typo: Typo },
    /// A part is missing, duplicated or out of order.
    #[error("{0}")]
    Form(&'static str),
}

/// Error when the federation is read or changed.
#[derive(Debug, thiserror::Error)]
pub enum FederationError {
    #[error("cannot use {}", path.display())]
    Io {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("line {line} of {} is malformed", path.display())]
    Malformed {
        path: PathBuf,
        /// Line number, starting at 1.
        line: usize,
    },
    #[error("the federation is full: it has {ORIGINS_MAX} logs")]
    Full,
    #[error("another peer has the name {0}")]
    NameTaken(Name),
}

impl Role {
    pub(crate) const ALL: [Self; 3] = [Self::Tenant, Self::Witness, Self::Auditor];

    /// Returns the name of the role.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Tenant => "tenant",
            Self::Witness => "witness",
            Self::Auditor => "auditor",
        }
    }
}

impl Invite {
    /// Returns the origin of the log.
    #[must_use]
    pub fn origin(&self) -> Origin {
        Origin::new(self.log.name()).expect("checked when it was made")
    }

    fn check(&self) -> Result<(), InviteError> {
        let form = |what| Err(InviteError::Form(what));
        let of_peer = |address: &Multiaddr| peer_of(address) == Some(self.peer);
        let witness = witness_name(&self.peer);
        if self.addresses.is_empty() || self.addresses.len() > ADDRESSES_MAX {
            return form("the invite must have 1 to 8 addresses");
        }
        if !self.addresses.iter().all(of_peer) {
            return form("all addresses of the invite must end with the same peer id");
        }
        let genesis = self.log.name().strip_prefix(ORIGIN_PREFIX);
        let genesis = genesis.and_then(|cid| cid.parse().ok());
        if genesis.is_none_or(|cid| origin_of(&cid).as_str() != self.log.name()) {
            return form("the name of the log key in the invite is not that of a log");
        }
        if self
            .witness
            .as_ref()
            .is_some_and(|key| key.name() != witness)
        {
            return form("the name of the cosigning key in the invite does not match the peer id");
        }
        if self.recipients.len() > RECIPIENTS_MAX {
            return form("the invite has more than 4 recipients");
        }
        Ok(())
    }
}

/// The alternate form, `{:#}`, is for people to copy, and has a checksum of the peer id.
impl fmt::Display for Invite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for address in &self.addresses {
            write!(f, "{address} ")?;
        }
        if f.alternate() {
            write!(f, "{} ", check_word(&self.peer))?;
        }
        write!(f, "{}", self.log)?;
        if let Some(witness) = &self.witness {
            write!(f, " {witness}")?;
        }
        for recipient in &self.recipients {
            write!(f, " {recipient}")?;
        }
        Ok(())
    }
}

impl FromStr for Invite {
    type Err = InviteError;

    fn from_str(text: &str) -> Result<Self, InviteError> {
        if text.len() > INVITE_SIZE_MAX {
            return Err(InviteError::TooLong);
        }
        let (mut addresses, mut log, mut witness) = (Vec::new(), None, None);
        let mut recipients: Vec<String> = Vec::new();
        let invalid = |prefix| move |cause| InviteError::Key(prefix, cause);
        for word in protocol::text::trim(text).split_whitespace() {
            if word.starts_with('/') {
                let address = word.parse::<Multiaddr>();
                addresses.push(address.map_err(|_| InviteError::Unknown(word.to_owned()))?);
            } else if word.starts_with(CHECK_PREFIX) {
                if addresses
                    .first()
                    .and_then(peer_of)
                    .is_some_and(|peer| check_word(&peer) != word)
                {
                    return Err(InviteError::PeerId);
                }
            } else if word.starts_with(WITNESS_PREFIX) {
                if witness
                    .replace(word.parse().map_err(invalid(WITNESS_PREFIX))?)
                    .is_some()
                {
                    return Err(InviteError::Form(
                        "the invite has more than one cosigning key",
                    ));
                }
            } else if word.starts_with(ORIGIN_PREFIX) {
                if log
                    .replace(
                        word.parse::<VerifierKey>()
                            .map_err(invalid(ORIGIN_PREFIX))?,
                    )
                    .is_some()
                {
                    return Err(InviteError::Form("the invite has more than one log key"));
                }
            } else if RecipientSet::parse(&[word]).is_ok() && word.starts_with("age1") {
                recipients.push(word.to_owned());
            } else if let Some(typo) = Typo::find(word) {
                let recipient = word.escape_debug().to_string();
                return Err(InviteError::Mistyped { recipient, typo });
            } else {
                return Err(InviteError::Unknown(word.to_owned()));
            }
        }
        let first = addresses.first().and_then(peer_of);
        let invite = Self {
            peer: first.ok_or(InviteError::Form(
                "the invite must begin with the address of a peer",
            ))?,
            addresses,
            log: log.ok_or(InviteError::Form("the invite has no log key"))?,
            witness,
            recipients,
        };
        invite.check().map(|()| invite)
    }
}

impl Member {
    /// Converts the member to the form that the replica uses.
    #[must_use]
    pub fn for_replica(&self) -> replica::Member {
        let roles = self.roles.iter().filter_map(|role| match role {
            Role::Tenant => Some(replica::Role::Tenant),
            Role::Auditor => Some(replica::Role::Auditor),
            Role::Witness => {
                let key = self.invite.witness.clone()?;
                Some(replica::Role::Witness(Box::new(key)))
            }
        });
        replica::Member {
            origin: self.invite.origin(),
            roles: roles.collect(),
        }
    }

    fn parse(line: &str) -> Option<Self> {
        let (words, invite) = line.split_once(' ')?;
        let role = |word| Role::ALL.into_iter().find(|role| role.as_str() == word);
        let roles = words.split(',').map(role).collect::<Option<_>>()?;
        // An invite begins with a slash, which no name contains.
        let (name, invite) = match invite.split_once(' ') {
            Some((name, rest)) if !name.starts_with('/') => (Some(name.parse().ok()?), rest),
            _ => (None, invite),
        };
        let invite = invite.parse().ok()?;
        let member = Self {
            roles,
            name,
            invite,
        };
        (member.to_string() == line).then_some(member)
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let roles: Vec<&str> = self.roles.iter().map(|role| role.as_str()).collect();
        write!(f, "{} ", roles.join(","))?;
        if let Some(name) = &self.name {
            write!(f, "{name} ")?;
        }
        self.invite.fmt(f)
    }
}

impl Federation {
    /// Reads the federation of a home. Returns an empty one if there is no file.
    ///
    /// # Errors
    /// The file cannot be read, or is malformed.
    pub fn load(home: &Path) -> Result<Self, FederationError> {
        let path = file(home);
        let failed = |cause| FederationError::Io {
            path: path.clone(),
            cause,
        };
        let file = match std::fs::File::open(&path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            opened => opened.map_err(failed)?,
        };
        let text = protocol::text::read(file, FILE_SIZE_MAX as usize).map_err(failed)?;
        Self::parse(&text).map_err(|line| FederationError::Malformed { path, line })
    }

    /// Parses the content of the federation file.
    ///
    /// # Errors
    /// Returns the number of the first line that is not in canonical form, starting at 1.
    pub fn parse(text: &str) -> Result<Self, usize> {
        let mut federation = Self::default();
        let mut lines = text.lines().zip(1..);
        if lines.next().is_none_or(|(header, _)| header != HEADER) {
            return Err(1);
        }
        for (line, number) in lines {
            let member = Member::parse(line).ok_or(number)?;
            let before = federation.members.len();
            federation.insert(member).map_err(|_| number)?;
            if federation.members.len() == before {
                return Err(number);
            }
        }
        match federation.to_string() == text {
            true => Ok(federation),
            false => Err(text.lines().count()),
        }
    }

    /// Replaces the federation file of a home. Durable on return.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, home: &Home) -> Result<(), FederationError> {
        let path = file(home.path());
        durable_file::replace(&path, self.to_string().as_bytes())
            .map_err(|cause| FederationError::Io { path, cause })
    }

    /// Adds a member. Replaces the existing member with the same log.
    ///
    /// # Errors
    /// There are too many members, or another member has the same name.
    pub fn insert(&mut self, member: Member) -> Result<(), FederationError> {
        let origin = member.invite.origin();
        if let Some(name) = &member.name
            && self
                .by_name(name)
                .is_some_and(|other| other.invite.origin() != origin)
        {
            return Err(FederationError::NameTaken(name.clone()));
        }
        // The node's own log counts too.
        if self.members.len() + 1 >= ORIGINS_MAX && !self.members.contains_key(&origin) {
            return Err(FederationError::Full);
        }
        self.members.insert(origin, member);
        Ok(())
    }

    pub fn remove(&mut self, origin: &Origin) -> Option<Member> {
        self.members.remove(origin)
    }

    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    #[must_use]
    pub fn by_name(&self, name: &Name) -> Option<&Member> {
        self.members()
            .find(|member| member.name.as_ref() == Some(name))
    }

    /// Returns the members that match a name, a peer id, an origin, or the CID of a log's first entry.
    pub fn named<'a>(&'a self, word: &'a str) -> impl Iterator<Item = &'a Member> {
        self.members().filter(move |member| {
            let origin = member.invite.log.name();
            member.invite.peer.to_string() == word
                || member
                    .name
                    .as_ref()
                    .is_some_and(|name| name.as_str() == word)
                || origin == word
                || origin.strip_prefix(ORIGIN_PREFIX) == Some(word)
        })
    }
}

impl fmt::Display for Federation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{HEADER}")?;
        self.members()
            .try_for_each(|member| writeln!(f, "{member}"))
    }
}

/// Returns the peer id at the end of an address.
fn peer_of(address: &Multiaddr) -> Option<PeerId> {
    match address.iter().last() {
        Some(Protocol::P2p(peer)) => Some(peer),
        _ => None,
    }
}

fn check_word(peer: &PeerId) -> String {
    format!(
        "{CHECK_PREFIX}{:.6}",
        blake3::hash(&peer.to_bytes()).to_hex()
    )
}

fn file(home: &Path) -> PathBuf {
    home.join("federation.txt")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LOG: &str = "souverain/bafyreih52tzxzhcc7bzda4g5shgvxcpc5q4dtnnyvbhl6zao2mrr46wsnm+5db94c73+Ae1JKMYo0cLG6ukDOJBZlWEpWSc6XGP5NjbBRhSshzfR";
    const PEER: &str = "12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X";
    const RECIPIENT: &str = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

    fn text() -> String {
        format!("/ip4/127.0.0.1/tcp/4001/p2p/{PEER} /p2p/{PEER} {LOG} {RECIPIENT}")
    }

    fn member() -> Member {
        Member {
            roles: BTreeSet::from([Role::Tenant, Role::Auditor]),
            name: "lyon".parse().ok(),
            invite: text().parse().expect("an invite"),
        }
    }

    #[test]
    fn invite_round_trips() {
        let invite: Invite = text().parse().expect("an invite");
        assert_eq!(invite.to_string(), text());
        assert_eq!(invite.peer.to_string(), PEER);
        let checked = format!("{invite:#}");
        assert_eq!(checked.parse::<Invite>().expect("an invite"), invite);
        let mistyped = checked.replace("XPyLL", "XPyLM").parse::<Invite>();
        assert!(matches!(mistyped, Err(InviteError::PeerId)));
        assert_eq!(invite.addresses.len(), 2);
        assert_eq!(invite.origin().as_str(), &LOG[..LOG.find('+').expect("+")]);
    }

    #[test]
    fn rejects_malformed_invites() {
        let address = format!("/ip4/127.0.0.1/tcp/4001/p2p/{PEER}");
        let other = PeerId::random();
        for bad in [
            String::new(),
            LOG.to_owned(),
            address.clone(),
            format!("{address} {LOG} {LOG}"),
            format!("{address} {LOG} what"),
            format!("{address} /p2p/{other} {LOG}"),
            format!("/ip4/127.0.0.1/tcp/4001 {LOG}"),
            format!("{}{LOG}", format!("{address} ").repeat(9)),
            format!("{address} {LOG}{}", format!(" {RECIPIENT}").repeat(5)),
            format!("{address} other{LOG}"),
            format!("{address} {}", LOG.replace("+5db9", "+5db8")),
            format!("{address} {LOG} {RECIPIENT}{}", " ".repeat(INVITE_SIZE_MAX)),
        ] {
            assert!(bad.parse::<Invite>().is_err(), "{bad}");
        }
    }

    #[test]
    fn federation_has_one_encoding() {
        let mut federation = Federation::default();
        federation.insert(member()).expect("there is room");
        let written = federation.to_string();
        assert_eq!(Federation::parse(&written), Ok(federation));
        let line = member().to_string();
        for bad in [
            String::new(),
            line.clone(),
            format!("{HEADER}\n{line}"),
            format!("{HEADER}\n{line}\n{line}\n"),
            format!("{HEADER}\n\n{line}\n"),
            format!(
                "{HEADER}\n{}\n",
                line.replace("tenant,auditor", "auditor,tenant")
            ),
            format!("{HEADER}\n{}\n", line.replace("tenant", "owner")),
            format!("{HEADER}\n{}\n", line.replace(" /p2p", "  /p2p")),
        ] {
            assert!(Federation::parse(&bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn finds_member_by_peer_origin_and_cid() {
        let mut federation = Federation::default();
        federation.insert(member()).expect("there is room");
        let origin = &LOG[..LOG.find('+').expect("+")];
        for word in ["lyon", PEER, origin, &origin[ORIGIN_PREFIX.len()..]] {
            assert_eq!(federation.named(word).count(), 1, "{word}");
        }
        assert_eq!(federation.named("souverain/").count(), 0);
        assert!(federation.remove(&member().invite.origin()).is_some());
        assert_eq!(federation.members().count(), 0);
    }

    proptest! {
        #[test]
        fn arbitrary_text_causes_no_panic(text in any::<String>()) {
            let _ = text.parse::<Invite>();
            let _ = Federation::parse(&text);
        }
    }
}
