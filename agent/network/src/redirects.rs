//! Decides which redirects of a gateway a pull follows.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use reqwest::{
    Url,
    dns::{Addrs, Name, Resolve, Resolving},
};
use serde::{Deserialize, Serialize};

use crate::{
    gateway_url::GatewayUrl,
    ip::{Scope, is_public},
};

const NOT_ALLOWED: &str = "redirect to another server, which this pull may not use";
const NOT_PUBLIC: &str = "redirect from the internet to a private address";

/// Servers to which the gateways of a pull may redirect it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Redirects {
    /// Every server, except from HTTPS to HTTP, and from the internet to a private address.
    #[default]
    Anywhere,
    /// Only the server that redirects.
    SameServer,
    /// Only URLs of these gateways, also in the form `CID.ipfs.HOST`.
    Within(Vec<GatewayUrl>),
}

/// Addresses that a request may connect to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    Any,
    Public,
}

impl Redirects {
    /// Returns the reach of the request for `to`, or the reason not to make it. `server` has answered the request for `from`.
    pub(crate) fn check(
        &self,
        from: &Url,
        server: Option<IpAddr>,
        to: &Url,
    ) -> Result<Reach, &'static str> {
        if !matches!(to.scheme(), "http" | "https") {
            return Err("redirect to an address that is not HTTP");
        }
        // The client would send them as a login.
        if !to.username().is_empty() || to.password().is_some() {
            return Err("redirect to a URL with a user or a password");
        }
        match self {
            Self::SameServer if from.origin() == to.origin() => Ok(Reach::Any),
            Self::Within(gateways) if gateways.iter().any(|one| serves(one, to)) => Ok(Reach::Any),
            Self::SameServer | Self::Within(_) => Err(NOT_ALLOWED),
            Self::Anywhere if from.scheme() == "https" && to.scheme() == "http" => {
                Err("redirect from HTTPS to HTTP")
            }
            Self::Anywhere if server.map(Scope::of) == Some(Scope::Private) => Ok(Reach::Any),
            // The client does not ask the resolver for an address.
            Self::Anywhere => match to
                .host_str()
                .unwrap_or_default()
                .trim_matches(['[', ']'])
                .parse()
            {
                Ok(ip) if !is_public(ip) => Err(NOT_PUBLIC),
                _ => Ok(Reach::Public),
            },
        }
    }
}

/// Returns true if a URL is below that of a gateway, or on its subdomain for a CID.
fn serves(gateway: &GatewayUrl, url: &Url) -> bool {
    let Ok(base) = Url::parse(&format!("{gateway}/")) else {
        return false;
    };
    let is_subdomain = || {
        let (label, rest) = url.domain()?.split_once(".ipfs.")?;
        Some(base.path() == "/" && base.domain() == Some(rest) && !label.contains('.'))
    };
    // Some servers decode these before they resolve `..`.
    let path = url.path().to_ascii_lowercase();
    let hides_slash = path.contains("%2f") || path.contains("%5c");
    let is_below = url.host() == base.host() && url.path().starts_with(base.path()) && !hides_slash;
    (url.scheme(), url.port()) == (base.scheme(), base.port())
        && (is_below || is_subdomain() == Some(true))
}

/// Looks up names, and drops the addresses that are out of reach. So a name cannot change between a check and its use.
impl Resolve for Reach {
    fn resolve(&self, name: Name) -> Resolving {
        let reach = *self;
        Box::pin(async move {
            // Kubo redirects from `localhost` to its subdomains, which many resolvers lack despite RFC 6761.
            let mut found: Vec<SocketAddr> = match name.as_str().ends_with(".localhost") {
                true => vec![
                    (Ipv4Addr::LOCALHOST, 0).into(),
                    (Ipv6Addr::LOCALHOST, 0).into(),
                ],
                false => tokio::net::lookup_host((name.as_str(), 0)).await?.collect(),
            };
            found.retain(|address| reach == Self::Any || is_public(address.ip()));
            match found.is_empty() {
                true => Err(NOT_PUBLIC.into()),
                false => Ok(Box::new(found.into_iter()) as Addrs),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(rule: &Redirects, server: [u8; 4], to: &str) -> Option<Reach> {
        let from = Url::parse("https://gw.example/a/ipfs/x").unwrap();
        rule.check(&from, Some(server.into()), &to.parse().unwrap())
            .ok()
    }

    #[test]
    fn a_public_gateway_leads_only_to_public_addresses() {
        let (public, private) = ([44, 0, 0, 1], [10, 0, 0, 1]);
        for (server, to, expected) in [
            (public, "https://cdn.example/x", Some(Reach::Public)),
            (public, "https://127.0.0.1/x", None),
            (public, "https://[::ffff:10.0.0.2]/x", None),
            (public, "https://[2002:a00:1::]/x", None),
            ([198, 18, 0, 1], "https://10.0.0.2/x", None),
            (public, "http://cdn.example/x", None),
            (private, "https://10.0.0.2/x", Some(Reach::Any)),
            (private, "https://me:pw@cdn.example/x", None),
            (private, "file:///x", None),
        ] {
            assert_eq!(check(&Redirects::Anywhere, server, to), expected, "{to}");
        }
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.build().unwrap();
        let resolves = |reach: Reach, name: &str| {
            let found = runtime.block_on(reach.resolve(name.parse().unwrap()));
            found.is_ok()
        };
        for name in ["localhost", "x.ipfs.localhost"] {
            assert!(resolves(Reach::Any, name) && !resolves(Reach::Public, name));
        }
    }

    #[test]
    fn a_restricted_pull_stays_within_its_gateways() {
        let allowed = ["https://gw.example/a", "https://other.example"];
        let within = Redirects::Within(allowed.map(|url| url.parse().unwrap()).into());
        for (to, is_within, is_same_server) in [
            ("https://gw.example:443/a/ipfs/y", true, true),
            ("https://other.example/x", true, false),
            ("https://cid.ipfs.other.example/", true, false),
            ("https://gw.example/ab/x", false, true),
            ("https://gw.example/a/../b", false, true),
            ("https://gw.example/a/..%2Fb", false, true),
            ("https://cid.ipfs.gw.example/", false, false),
            ("https://a.cid.ipfs.other.example/", false, false),
            ("https://other.example.net.example/", false, false),
            ("https://other.example:444/", false, false),
            ("http://other.example/", false, false),
        ] {
            let follows = |rule| check(rule, [10, 0, 0, 1], to).is_some();
            let found = (follows(&within), follows(&Redirects::SameServer));
            assert_eq!(found, (is_within, is_same_server), "{to}");
        }
    }
}
