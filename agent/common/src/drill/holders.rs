//! Chooses the holders that a drill may ask: those that are named or known, and not blocked.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    net::{IpAddr, Ipv4Addr},
    path::{Path, PathBuf},
};

use cid::Cid;
use holders::copies::{Address, place_of};
use libp2p::{Multiaddr, PeerId, multiaddr::Protocol};
use network::{fetch::GatewayUrl, node::peer_of};
use protocol::car;
use reqwest::Url;
use snapshot::{
    blocks::folder::SnapshotFolder,
    federation::Federation,
    name::Name,
    places::{self, HOME, Place, Places},
};

use super::DrillError;

/// Number of levels of files and directories in the folder of a snapshot.
const FOLDER_DEPTH: usize = 3;

/// Place to fetch blocks from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Holder {
    Home(PathBuf),
    /// Canonical path of a CAR file, or of a folder that `get` wrote.
    File(PathBuf),
    /// Address that ends with a peer id.
    Peer(Multiaddr),
    Gateway(GatewayUrl),
    Added(Added),
}

/// Holder from `souverain copy add`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Added {
    pub(super) name: Name,
    pub(super) address: Address,
    /// URL of the server of a bucket.
    pub(super) endpoint: Option<String>,
    /// True if the holder has had a complete copy of the snapshot.
    pub(super) has_copy: bool,
}

/// Names that a home has for holders. Without a home, there are none.
#[derive(Debug, Default)]
pub(super) struct HolderNames {
    pub(super) home: Option<PathBuf>,
    /// Peer id of the home.
    pub(super) node: Option<PeerId>,
    pub(super) places: Places,
    pub(super) federation: Federation,
    pub(super) added: Vec<Added>,
}

/// Providers that a drill must not use.
#[derive(Debug, Default)]
pub(super) struct Blocked {
    /// Holders in the form of `places.toml`.
    holders: Vec<String>,
    /// Canonical paths of the files and directories among them.
    paths: Vec<PathBuf>,
    /// Names and addresses of the gateways among them.
    servers: BTreeSet<Server>,
}

/// Host name or IP address, with its port unless that is the usual one of HTTP or HTTPS.
type Server = (String, Option<u16>);

impl Holder {
    #[must_use]
    pub(super) fn is_added_peer(&self) -> bool {
        matches!(self, Self::Added(added) if matches!(added.address, Address::Peer(_)))
    }
}

impl HolderNames {
    /// Returns the holders that a name stands for: `home`, an added holder, a peer, a gateway, a file, a directory, a place or
    /// an operator. Of a directory, returns the copies of `root` in it.
    pub(super) fn resolve(&self, name: &str, root: &Cid) -> Result<Vec<Holder>, DrillError> {
        let declared = self.declared(name);
        let added: Vec<_> = self.added_as(name).cloned().map(Holder::Added).collect();
        let others = match declared.is_empty() {
            true => self.holder(name, root),
            false => Some(self.existing(declared, root)),
        };
        let is_added = self.added.iter().any(|one| one.name.as_str() == name);
        match others {
            None if added.is_empty() => Err(DrillError::UnknownHolder { name: name.into() }),
            // The name of a holder does not also stand for a directory that happens to have it.
            Some(_) if is_added && self.federation.named(name).next().is_none() => Ok(added),
            others => Ok([added, others.unwrap_or_default()].concat()),
        }
    }

    /// Returns all holders that may have a copy: the home, the `logged` ones, those in `places.toml`, all peers, and
    /// the added holders that have had one.
    #[must_use]
    pub(super) fn all(&self, logged: Vec<String>, root: &Cid) -> Vec<Holder> {
        let declared = self.places.iter().flat_map(|place| place.holders.clone());
        let members = self.federation.members();
        let peers = members.map(|member| member.invite.peer.to_string());
        let names = [HOME.to_owned()].into_iter().chain(logged);
        let mut all = self.existing(names.chain(declared).chain(peers).collect(), root);
        let added = self.added.iter().filter(|added| added.has_copy);
        all.extend(added.cloned().map(Holder::Added));
        all
    }

    /// Resolves the names of providers. Refuses unknown ones: with a typing error, the drill would prove nothing.
    pub(super) fn block(&self, names: &[String]) -> Result<Blocked, DrillError> {
        let mut holders = Vec::new();
        for name in names {
            let own = places::canonical(name, &self.federation);
            let peer = own.parse().ok().and_then(|address| peer_of(&address).ok());
            let own = peer.map_or(own, |peer| peer.to_string());
            let declared = self.declared(name);
            let added: Vec<_> = self
                .added_as(name)
                .map(|one| one.address.in_log())
                .collect();
            let is_holder = own == HOME
                || own.parse::<PeerId>().is_ok()
                || own.parse::<GatewayUrl>().is_ok()
                || self.places.find(&own).is_some()
                || (own.contains('/') && Path::new(&own).exists());
            if is_holder {
                holders.push(own);
            } else if declared.is_empty() && added.is_empty() {
                return Err(DrillError::UnknownProvider { name: name.clone() });
            }
            holders.extend(declared.into_iter().chain(added));
        }
        let paths = holders.iter().filter(|holder| holder.contains('/'));
        let mut paths: Vec<PathBuf> = paths.map(PathBuf::from).collect();
        if holders.iter().any(|holder| holder == HOME) {
            // The packs can be on another disk.
            paths.extend(
                self.home
                    .iter()
                    .flat_map(|home| [home.clone(), home.join("packs")]),
            );
            holders.extend(self.node.map(|node| node.to_string()));
        }
        Ok(Blocked {
            paths: paths.iter().flat_map(fs::canonicalize).collect(),
            servers: holders.iter().flat_map(|holder| servers(holder)).collect(),
            holders,
        })
    }

    /// Iterates over the added holders with this name, address, place or operator.
    fn added_as(&self, name: &str) -> impl Iterator<Item = &Added> {
        self.added.iter().filter(move |added| {
            let address = added.address.in_log();
            let place = place_of(&self.places, &address);
            added.name.as_str() == name
                || address == name.trim_end_matches('/')
                || place.is_some_and(|place| is_named(place, name))
        })
    }

    /// Returns the holders of the places with this name or this operator.
    fn declared(&self, name: &str) -> Vec<String> {
        let places = self.places.iter().filter(|place| is_named(place, name));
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
    pub(super) fn includes_home(&self) -> bool {
        self.holders.iter().any(|holder| holder == HOME)
    }

    /// Returns true if fetching from a holder would involve a blocked provider: also under another name, through a symbolic
    /// link, or as a relay.
    #[must_use]
    pub(super) fn includes(&self, holder: &Holder) -> bool {
        match holder {
            Holder::Home(path) => self.includes_home() || self.is_reached_from(path, 0),
            Holder::File(path) => self.is_reached_from(path, FOLDER_DEPTH),
            Holder::Peer(address) => address.iter().any(
                |part| matches!(part, Protocol::P2p(peer) if self.holders.contains(&peer.to_string())),
            ),
            Holder::Gateway(url) => !self.servers.is_disjoint(&servers(&url.to_string())),
            Holder::Added(added) => self.includes_added(added),
        }
    }

    fn includes_added(&self, added: &Added) -> bool {
        let address = added.address.in_log();
        let mut urls = added.endpoint.iter().chain([&address]);
        self.holders.contains(&address)
            || urls.any(|url| !self.servers.is_disjoint(&servers(url)))
            || match &added.address {
                Address::Directory(path) => self.is_reached_from(path, FOLDER_DEPTH),
                // A peer gives its copies only to the node key of the home.
                Address::Peer(_) => self.includes_home(),
                _ => false,
            }
    }

    /// Returns true if a path, or an entry at most `depth` levels below it, leads into a blocked file or directory.
    fn is_reached_from(&self, path: &Path, depth: usize) -> bool {
        if self.paths.is_empty() {
            return false;
        }
        let is_blocked = |real: PathBuf| self.paths.iter().any(|one| real.starts_with(one));
        let entries = || fs::read_dir(path).into_iter().flatten().flatten();
        fs::canonicalize(path).is_ok_and(is_blocked)
            || (depth > 0 && entries().any(|entry| self.is_reached_from(&entry.path(), depth - 1)))
    }
}

fn is_named(place: &Place, name: &str) -> bool {
    place.name.eq_ignore_ascii_case(name) || place.operator.eq_ignore_ascii_case(name)
}

/// Returns the host of a URL and all its addresses, or nothing for another holder.
fn servers(holder: &str) -> BTreeSet<Server> {
    let Ok(url) = Url::parse(holder) else {
        return BTreeSet::new();
    };
    let addresses = url.socket_addrs(|| None).unwrap_or_default();
    let addresses = addresses
        .iter()
        .map(|address| match address.ip().to_canonical() {
            IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.to_string(),
            IpAddr::V6(ip) if ip.is_unspecified() || ip.is_loopback() => {
                Ipv4Addr::LOCALHOST.to_string()
            }
            ip => ip.to_string(),
        });
    let port = url.port().filter(|port| ![80, 443].contains(port));
    let hosts = addresses.chain(url.host_str().map(str::to_owned));
    hosts.map(|host| (host, port)).collect()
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
            "[[place]]\nname = 'a'\nholders = ['{relay}', 'https://localhost/ipfs']\n\
             operator = 'Big Cloud'\ncountry = 'IE'\ncontrolled-from = 'US'"
        );
        let names = HolderNames {
            places: Places::parse(&text, &Federation::default()).expect("is valid"),
            node: Some(other),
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
            (gateway("https://LOCALHOST:443"), true),
            (gateway("http://127.0.0.1"), true),
            (gateway("https://[::ffff:127.0.0.1]"), true),
            (gateway("https://127.0.0.1:8443"), false),
            (gateway("https://127.0.0.2"), false),
            (Holder::Home("/home".into()), false),
        ] {
            assert_eq!(blocked.includes(&holder), is_blocked, "{holder:?}");
        }
        let home = names.block(&[HOME.into()]).expect("is known");
        assert!(home.includes(&peer(format!("/p2p/{other}"))));
        assert!(names.block(&["Big Clod".into()]).is_err());
    }
}
