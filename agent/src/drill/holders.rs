//! Chooses the holders that a drill may ask: those that are named or known, and not blocked.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use cid::Cid;
use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};
use network::{fetch::GatewayUrl, node::peer_of};
use protocol::car;
use reqwest::Url;
use snapshot::{
    blocks::folder::SnapshotFolder,
    federation::Federation,
    places::{self, HOME, Places},
};

use super::DrillError;

/// Place to fetch blocks from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holder {
    Home(PathBuf),
    /// Canonical path of a CAR file, or of a folder that `get` wrote.
    File(PathBuf),
    /// Address that ends with a peer id.
    Peer(Multiaddr),
    Gateway(GatewayUrl),
}

/// Names that a home has for holders. Without a home, there are none.
#[derive(Debug, Default)]
pub struct HolderNames {
    pub home: Option<PathBuf>,
    pub places: Places,
    pub federation: Federation,
}

/// Providers that a drill must not use.
#[derive(Debug, Default)]
pub struct Blocked {
    /// Holders in the form of `places.toml`.
    holders: Vec<String>,
}

impl HolderNames {
    /// Returns the holders that a name stands for: `home`, a peer, a gateway, a file, a directory, a place or an operator.
    /// Of a directory, returns the copies of `root` in it.
    pub fn resolve(&self, name: &str, root: &Cid) -> Result<Vec<Holder>, DrillError> {
        let declared = self.declared(name);
        if !declared.is_empty() {
            return Ok(self.existing(declared, root));
        }
        self.holder(name, root)
            .ok_or_else(|| DrillError::UnknownHolder { name: name.into() })
    }

    /// Returns all holders that may have a copy: the home, the `logged` ones, those in `places.toml`, and all peers.
    #[must_use]
    pub fn all(&self, logged: Vec<String>, root: &Cid) -> Vec<Holder> {
        let declared = self.places.iter().flat_map(|place| place.holders.clone());
        let members = self.federation.members();
        let peers = members.map(|member| member.invite.peer.to_string());
        let names = [HOME.to_owned()].into_iter().chain(logged);
        self.existing(names.chain(declared).chain(peers).collect(), root)
    }

    /// Resolves the names of providers. Refuses unknown ones: with a typing error, the drill would prove nothing.
    pub fn block(&self, names: &[String]) -> Result<Blocked, DrillError> {
        let mut holders = Vec::new();
        for name in names {
            let own = places::canonical(name, &self.federation);
            let peer = own.parse().ok().and_then(|address| peer_of(&address).ok());
            let own = peer.map_or(own, |peer| peer.to_string());
            let declared = self.declared(name);
            let is_holder = own == HOME
                || own.parse::<PeerId>().is_ok()
                || own.parse::<GatewayUrl>().is_ok()
                || self.places.find(&own).is_some()
                || (own.contains('/') && Path::new(&own).exists());
            if is_holder {
                holders.push(own);
            } else if declared.is_empty() {
                return Err(DrillError::UnknownProvider { name: name.clone() });
            }
            holders.extend(declared);
        }
        Ok(Blocked { holders })
    }

    /// Returns the holders of the places with this name or this operator.
    fn declared(&self, name: &str) -> Vec<String> {
        let places = self.places.iter().filter(|place| {
            place.name.eq_ignore_ascii_case(name) || place.operator.eq_ignore_ascii_case(name)
        });
        places.flat_map(|place| place.holders.clone()).collect()
    }

    /// Leaves out names without an address, such as those of pinning services.
    fn existing(&self, names: Vec<String>, root: &Cid) -> Vec<Holder> {
        let is_name = |name: &&String| *name == HOME || name.parse::<PeerId>().is_ok();
        let names = names
            .iter()
            .filter(|name| is_name(name) || name.contains('/'));
        let mut holders = Vec::new();
        for holder in names.filter_map(|name| self.holder(name, root)).flatten() {
            if !holders.contains(&holder) {
                holders.push(holder);
            }
        }
        holders
    }

    fn holder(&self, name: &str, root: &Cid) -> Option<Vec<Holder>> {
        if name == HOME {
            return Some(vec![Holder::Home(self.home.clone()?)]);
        }
        if let Some(member) = self.federation.named(name).next() {
            let addresses = member.invite.addresses.iter();
            // Without a DHT, a peer id alone leads nowhere.
            let addresses = addresses.filter(|address| address.iter().count() > 1);
            return Some(addresses.cloned().map(Holder::Peer).collect());
        }
        if let Ok(url) = name.parse() {
            return Some(vec![Holder::Gateway(url)]);
        }
        if let Some(address) = name.parse().ok().filter(|parsed| peer_of(parsed).is_ok()) {
            return Some(vec![Holder::Peer(address)]);
        }
        let path = fs::canonicalize(name).ok()?;
        if !path.is_dir() || SnapshotFolder::is_snapshot(&path) {
            return Some(vec![Holder::File(path)]);
        }
        let entries = fs::read_dir(path).ok()?;
        let paths = entries.filter_map(|entry| fs::canonicalize(entry.ok()?.path()).ok());
        let mut files: Vec<PathBuf> = paths.filter(|path| may_contain(path, root)).collect();
        files.sort();
        Some(files.into_iter().map(Holder::File).collect())
    }
}

impl Blocked {
    #[must_use]
    pub fn includes_home(&self) -> bool {
        self.holders.iter().any(|holder| holder == HOME)
    }

    /// Returns true if fetching from a holder would involve a blocked provider, also as a relay.
    #[must_use]
    pub fn includes(&self, holder: &Holder) -> bool {
        let origin = |url: &str| Url::parse(url).ok().map(|url| url.origin());
        let is_below = |path: &Path, blocked: &str| {
            let directory = fs::canonicalize(blocked);
            blocked.contains('/') && directory.is_ok_and(|directory| path.starts_with(directory))
        };
        self.holders.iter().any(|blocked| match holder {
            Holder::Home(_) => blocked == HOME,
            Holder::File(path) => is_below(path, blocked),
            Holder::Peer(address) => address
                .iter()
                .any(|part| matches!(part, Protocol::P2p(peer) if peer.to_string() == *blocked)),
            Holder::Gateway(url) => origin(blocked) == origin(&url.to_string()),
        })
    }
}

/// Returns true for a CAR file whose header names `root`, or no root at all.
fn may_contain(path: &Path, root: &Cid) -> bool {
    let file = path.is_file().then(|| File::open(path).ok()).flatten();
    let reader = file.and_then(|file| car::Reader::new(file).ok());
    reader.is_some_and(|reader| reader.roots().is_empty() || reader.roots().contains(root))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_all_holders_of_an_operator_and_routes_through_them() {
        let (relay, other) = (PeerId::random(), PeerId::random());
        let text = format!(
            "[[place]]\nname = 'a'\nholders = ['{relay}', 'https://cloud.example/ipfs']\n\
             operator = 'Big Cloud'\ncountry = 'IE'\ncontrolled-from = 'US'"
        );
        let names = HolderNames {
            places: Places::parse(&text, &Federation::default()).expect("is valid"),
            ..HolderNames::default()
        };
        let blocked = names.block(&["big cloud".into()]).expect("is known");
        let peer = |route: String| {
            Holder::Peer(
                format!("/ip4/127.0.0.1/tcp/1{route}")
                    .parse()
                    .expect("an address"),
            )
        };
        let gateway = |url: &str| Holder::Gateway(url.parse().expect("a URL"));
        for (holder, is_blocked) in [
            (peer(format!("/p2p/{relay}")), true),
            (peer(format!("/p2p/{relay}/p2p-circuit/p2p/{other}")), true),
            (peer(format!("/p2p/{other}")), false),
            (gateway("https://CLOUD.example:443"), true),
            (gateway("https://other.example"), false),
            (Holder::Home("/home".into()), false),
        ] {
            assert_eq!(blocked.includes(&holder), is_blocked, "{holder:?}");
        }
        assert!(names.block(&["Big Clod".into()]).is_err());
    }
}
