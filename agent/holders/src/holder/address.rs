//! Addresses of holders, such as `peer:lyon` or `s3://bucket/prefix`.

use std::{fmt, path::PathBuf, str::FromStr};

use libp2p::PeerId;
use reqwest::Url;
use serde::{Deserialize, Serialize};
use snapshot::{
    location::redact,
    places::{Place, Places},
};

use crate::{kubo::Endpoint, pinning::ServiceName};

/// Address of a holder. It contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Address {
    /// Member of the federation, by its peer id: names of members can change.
    Peer(PeerId),
    /// Absolute path.
    Directory(PathBuf),
    Bucket(Bucket),
    Kubo(Endpoint),
    /// Pinning service of the home.
    Service(ServiceName),
    /// URL of the REST API of an IPFS Cluster.
    Cluster(Url),
}

/// Folder in object storage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bucket {
    pub cloud: Cloud,
    pub name: String,
    /// Path in the bucket, without a slash at either end. It can be empty.
    pub prefix: String,
}

/// API of object storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cloud {
    S3,
    Google,
    Azure,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    #[error("the address contains a user or password, which every user of this machine could read")]
    Secret,
    #[error("{0:?} is not the address of a holder")]
    Malformed(String),
}

impl Address {
    /// Returns the text that names the holder in log entries and in `places.toml`.
    #[must_use]
    pub fn in_log(&self) -> String {
        match self {
            Self::Peer(peer) => peer.to_string(),
            Self::Kubo(endpoint) => endpoint.to_string(),
            Self::Service(name) => name.to_string(),
            Self::Cluster(url) => url.to_string(),
            Self::Directory(_) | Self::Bucket(_) => self.to_string(),
        }
    }

    /// Removes the last folder from the address of a directory or bucket, and returns its name.
    pub(crate) fn pop(&mut self) -> Option<String> {
        let text = self.to_string();
        let (parent, last) = text.trim_end_matches('/').rsplit_once('/')?;
        *self = format!("{parent}/").parse().ok()?;
        Some(last.to_owned())
    }
}

/// Returns the declared place of a holder. A bucket or a folder in it stands for everything below it.
#[must_use]
pub fn place_of<'a>(places: &'a Places, holder: &str) -> Option<&'a Place> {
    let mut url = holder;
    loop {
        if let Some(place) = places.find(url) {
            return Some(place);
        }
        url = url.rsplit_once('/')?.0;
        bucket(url)?;
    }
}

impl Cloud {
    const ALL: [Self; 3] = [Self::S3, Self::Google, Self::Azure];

    fn scheme(self) -> &'static str {
        match self {
            Self::S3 => "s3://",
            Self::Google => "gs://",
            Self::Azure => "az://",
        }
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        if text.starts_with('/') {
            return Ok(Self::Directory(text.into()));
        }
        let authority = text
            .split_once("://")
            .and_then(|(_, rest)| rest.split('/').next());
        if authority.is_some_and(|authority| authority.contains('@')) {
            return Err(AddressError::Secret);
        }
        let address = match text.split_once(':') {
            Some(("peer", peer)) => peer.parse().ok().map(Self::Peer),
            Some(("kubo", endpoint)) => endpoint.parse().ok().map(Self::Kubo),
            Some(("pin", name)) => name.parse().ok().map(Self::Service),
            Some(("cluster", url)) => plain_url(url).map(Self::Cluster),
            _ => bucket(text).map(Self::Bucket),
        };
        address.ok_or_else(|| AddressError::Malformed(redact(text)))
    }
}

/// Parses an HTTP URL that has no part for secrets.
pub(crate) fn plain_url(text: &str) -> Option<Url> {
    Url::parse(text).ok().filter(|url| {
        matches!(url.scheme(), "http" | "https")
            && url.username().is_empty()
            && url.password().is_none()
            && url.query().is_none()
            && url.fragment().is_none()
    })
}

fn bucket(text: &str) -> Option<Bucket> {
    let with_rest = |cloud: Cloud| Some((cloud, text.strip_prefix(cloud.scheme())?));
    let (cloud, rest) = Cloud::ALL.into_iter().find_map(with_rest)?;
    let rest = rest.trim_end_matches('/');
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_part = |part: &str| !["", ".", ".."].contains(&part) && part.chars().all(is_plain);
    let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    rest.split('/').all(is_part).then(|| Bucket {
        cloud,
        name: name.to_owned(),
        prefix: prefix.to_owned(),
    })
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peer(peer) => write!(f, "peer:{peer}"),
            Self::Directory(path) => path.display().fmt(f),
            Self::Bucket(Bucket {
                cloud,
                name,
                prefix,
            }) => {
                let slash = if prefix.is_empty() { "" } else { "/" };
                write!(f, "{}{name}{slash}{prefix}", cloud.scheme())
            }
            Self::Kubo(endpoint) => write!(f, "kubo:{endpoint}"),
            Self::Service(name) => write!(f, "pin:{name}"),
            Self::Cluster(url) => write!(f, "cluster:{url}"),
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
    use super::*;

    #[test]
    fn addresses_survive_a_round_trip() {
        for text in [
            "peer:12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X",
            "/mnt/disk",
            "s3://bucket",
            "gs://bucket/a/b",
            "az://container/a",
            "kubo:http://127.0.0.1:5001",
            "pin:service",
            "cluster:https://cluster.example/",
        ] {
            assert_eq!(text.parse::<Address>().expect(text).to_string(), text);
        }
    }

    #[test]
    fn place_of_a_bucket_covers_its_folders() {
        let text = "[[place]]\nname = 'a'\nholders = ['s3://b', 'https://c']\noperator = 'o'\ncountry = 'FR'\ncontrolled-from = 'FR'";
        let places = Places::parse(text, &Default::default()).expect("is valid");
        let holders = ["s3://b", "s3://b/c/d", "s3://bc", "gs://b", "https://c/d"];
        let found = holders.map(|holder| place_of(&places, holder).is_some());
        assert_eq!(found, [true, true, false, false, false]);
    }

    #[test]
    fn rejects_secrets_and_malformed_addresses() {
        for text in ["s3://key:secret@bucket", "cluster:https://a:b@host/"] {
            assert_eq!(text.parse::<Address>(), Err(AddressError::Secret));
        }
        for text in [
            "",
            "s3://",
            "s3://b/../c",
            "s3://b//c",
            "s3://b?x=1",
            "ftp://b",
            "peer:",
            "disk",
        ] {
            let parsed = text.parse::<Address>();
            assert!(matches!(parsed, Err(AddressError::Malformed(_))), "{text}");
        }
    }
}
