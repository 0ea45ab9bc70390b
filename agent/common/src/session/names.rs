//! Translates between the names of peers and their ids, addresses, logs and keys.

use std::path::Path;

use network::node::{Multiaddr, PeerId};
use snapshot::{
    federation::{Federation, Invite, Member},
    keys::RecipientSet,
    name::Name,
};

use super::Session;
use crate::{
    Error, ErrorCode,
    input::{OrName, nearest},
    text::Printable,
};

impl Session {
    /// Returns the invite of the peer with a name.
    pub(crate) fn named_peer(&self, name: &Name) -> Result<Invite, Error> {
        let federation = self.federation()?;
        if let Some(member) = federation.by_name(name) {
            return Ok(member.invite.clone());
        }
        let names = federation
            .members()
            .filter_map(|member| member.name.as_ref());
        let error =
            Error::usage(format!("no peer has the name {name}")).with_code(ErrorCode::NoSuchPeer);
        Err(match nearest(name.as_str(), names.map(Name::as_str)) {
            Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
            None if Path::new(name.as_str()).is_file() => error.with_hint(format!("pass the content of the file: \"$(cat {name})\"")),
            None => error.with_hint("pass the whole id, address or key, or name the peer with `souverain peer add INVITE --name NAME`"),
        })
    }

    /// Returns the invite of a peer if `text` is its name.
    pub(crate) fn find_peer(&self, text: &str) -> Result<Option<Invite>, Error> {
        let Ok(name) = text.parse() else {
            return Ok(None);
        };
        Ok(self
            .federation()?
            .by_name(&name)
            .map(|member| member.invite.clone()))
    }

    pub fn peer_id(&self, given: &OrName<PeerId>) -> Result<PeerId, Error> {
        match given {
            OrName::Value(peer) => Ok(*peer),
            OrName::Name(name) => Ok(self.named_peer(name)?.peer),
        }
    }

    /// Replaces each name with all addresses of its peer.
    pub fn peer_addresses(&self, given: &[OrName<Multiaddr>]) -> Result<Vec<Multiaddr>, Error> {
        let mut addresses = Vec::new();
        for peer in given {
            match peer {
                OrName::Value(address) => addresses.push(address.clone()),
                OrName::Name(name) => addresses.extend(self.named_peer(name)?.addresses),
            }
        }
        Ok(addresses)
    }

    /// Parses recipients, files of recipients, and names of peers.
    pub fn recipients(&self, given: &[String]) -> Result<RecipientSet, Error> {
        let mut recipients = Vec::new();
        for text in given {
            match self.find_peer(text)? {
                None => recipients.push(text.clone()),
                // A wrong guess would let somebody else decrypt the data.
                Some(_) if Path::new(text).is_file() => {
                    return Err(Error::usage(format!("{text} is the name of both a peer and a file"))
                        .with_hint(format!("write ./{text} for the file; for the peer, run the command in another directory")));
                }
                Some(peer) if peer.recipients.is_empty() => {
                    return Err(Error::usage(format!(
                        "the invite of {text} contains no recipient"
                    ))
                    .with_hint("ask its owner for a public key, and pass that key"));
                }
                Some(peer) => recipients.extend(peer.recipients),
            }
        }
        Ok(RecipientSet::parse(&recipients)?)
    }

    /// Formats a peer id, an origin or a recipient. Puts the name of its peer first, if it has one: `lyon (12D3…)`.
    pub fn label(&self, id: &str) -> String {
        let federation = self
            .labelled
            .get_or_init(|| self.federation().unwrap_or_default());
        let has_id = |Member { invite, .. }: &&Member| {
            invite.log.name() == id
                || invite.peer.to_string() == id
                || invite.recipients.iter().any(|recipient| recipient == id)
        };
        // An invite can claim the key of another member. Then neither name is certain.
        match federation.members().filter(has_id).collect::<Vec<_>>()[..] {
            [
                Member {
                    name: Some(name), ..
                },
            ] => format!("{name} ({id})"),
            _ => Printable(id).to_string(),
        }
    }

    /// Returns an empty federation if there is no home.
    fn federation(&self) -> Result<Federation, Error> {
        match self.open_home_if_any()? {
            Some(home) => Ok(Federation::load(home.path())?),
            None => Ok(Federation::default()),
        }
    }
}
