//! The one node that serves the deliveries of all tenants, and the addresses at which they reach it.

use std::{net::IpAddr, sync::Arc, thread, time::Duration};

use delivery::{
    Address,
    rounds::gossip::{Gossip, Responder, Role},
    server,
};
use network::node::{Handle, Multiaddr};

use crate::{
    Service,
    config::Config,
    error::{Refusal, Result},
};

/// File with the key of the node, in the directory of the server. The agent of the home has another peer id.
const KEY_FILE: &str = "p2p.key";
/// Interval for finding out whether this server has become the leader.
const LEADER_INTERVAL: Duration = Duration::from_secs(1);

/// Running node. It stops when this is dropped.
#[derive(Default)]
pub(crate) struct Node {
    /// Answers requests from any transport. A server without a directory of tenants has none.
    pub(crate) server: Option<Arc<server::Server>>,
    pub(crate) addresses: Vec<String>,
    _handle: Option<Handle>,
    _gossip: Option<Gossip>,
}

impl Node {
    pub(crate) async fn start(service: &Arc<Service>) -> Result<Self> {
        let (wanted, directory) = (check(service)?, service.tenants_directory());
        let server = directory.map(|path| server::Server::new(path.to_owned(), service.session()));
        let home = &service.tenants.own_home;
        let mut gossip = None;
        if let Some(server) = &server {
            server
                .gossip
                .get_or_init(|| Responder::new(home, Role::Server));
            if service.database.is_shared() {
                let service = service.clone();
                thread::spawn(move || gossip_while_leading(&service));
            } else {
                gossip = Some(start_gossip(service)?);
            }
        }
        let Some(shared) = server.clone().filter(|_| !wanted.is_empty()) else {
            return Ok(Self {
                server,
                _gossip: gossip,
                ..Self::default()
            });
        };
        let started = server::listen(shared, &service.path(KEY_FILE), wanted).await;
        let (handle, addresses) = started.map_err(|error| match error {
            delivery::DeliveryError::Start(_) => Refusal::Unavailable.with(
                crate::ServeError::from(error).failure().error,
                "choose another address with `--p2p`",
            ),
            other => other.into(),
        })?;
        Ok(Self {
            server,
            addresses: addresses.iter().map(ToString::to_string).collect(),
            _handle: Some(handle),
            _gossip: gossip,
        })
    }

    /// Returns the addresses for tickets, with the most useful ones first. `url` is that of the listener.
    pub(crate) fn announced(&self, config: &Config, url: &str) -> Vec<String> {
        if !config.announce.is_empty() {
            return config.announce.clone();
        }
        // Each of several servers has other addresses, and keeps them only until it is replaced.
        if store::backing::installed().is_some() && !config.hosts.is_empty() {
            return vec![public_url(config, url.to_owned())];
        }
        // With a name but without a certificate, the server is behind a proxy.
        let proxy = config.hosts.first().filter(|_| config.tls_cert.is_none());
        let web = proxy.map(|host| format!("https://{host}")).into_iter();
        let mut all = Vec::from_iter(web.chain([url.to_owned()]));
        // A ticket has room for only so many addresses, and some tenants can use only the listener.
        let room = delivery::format::ticket::ADDRESSES_MAX - all.len();
        let mut peers = self.addresses.clone();
        peers.sort_by_key(|address| is_loopback(address));
        all.splice(..0, peers.into_iter().take(room));
        all.sort_by_key(|address| is_loopback(address));
        all
    }
}

/// Returns the URL at which browsers reach the server, without a slash at its end.
pub(crate) fn public_url(config: &Config, listener: String) -> String {
    let announced = config.announce.iter().find(|text| !text.starts_with('/'));
    // With a name but without a certificate, the server is behind a proxy.
    let proxy = config.hosts.first().filter(|_| config.tls_cert.is_none());
    (announced.map(|url| url.trim_end_matches('/').to_owned()))
        .or(proxy.map(|host| format!("https://{host}")))
        .unwrap_or(listener)
}

fn start_gossip(service: &Service) -> Result<Gossip> {
    Ok(Gossip::start(&service.tenants.own_home, Role::Server)
        .map_err(delivery::DeliveryError::from)?)
}

/// Lets only the leader call peers. All servers answer them.
fn gossip_while_leading(service: &Service) {
    let mut gossip = None;
    while !service.drain.has_begun() {
        if !service.is_leading() {
            gossip = None;
        } else if gossip.is_none() {
            gossip = service.report("start the gossip", start_gossip(service));
        }
        thread::sleep(LEADER_INTERVAL);
    }
}

/// Checks the settings for deliveries, and returns the addresses to listen on.
pub(crate) fn check(service: &Service) -> Result<Vec<Multiaddr>> {
    let config = &service.config;
    if !config.p2p.is_empty() && service.tenants_directory().is_none() {
        return Err(Refusal::Invalid.with(
            "`p2p` serves deliveries, but the server has no directory of tenants",
            "pass `--tenants DIR`, or set `tenants` in serve.toml",
        ));
    }
    let mut announced = config.announce.iter();
    announced.try_for_each(|text| address(service, text).map(drop))?;
    super::bucket::check_endpoints(config)?;
    let parse = |text: &String| {
        let address = text.parse().ok().filter(|_| text.starts_with('/'));
        address.ok_or_else(|| {
            Refusal::Invalid.with(
                format!("cannot listen on {text:?}: it is not a multiaddr"),
                "write `p2p` like /ip4/0.0.0.0/tcp/4001",
            )
        })
    };
    config.p2p.iter().map(parse).collect()
}

/// Parses an address for a ticket. A multiaddr without a peer id gets that of the server.
pub(crate) fn address(service: &Service, text: &str) -> Result<Address> {
    let invalid = |hint: &dyn std::fmt::Display| {
        Refusal::Invalid.with("an address for tickets is invalid", hint)
    };
    let whole = match text.starts_with('/') && !text.contains("/p2p/") {
        true => {
            let key = server::node_key(&service.path(KEY_FILE))?;
            format!("{text}/p2p/{}", key.public().to_peer_id())
        }
        false => text.to_owned(),
    };
    if ["/ip4/0.0.0.0/", "/ip6/::/"]
        .iter()
        .any(|any| text.starts_with(any))
    {
        return Err(invalid(&"write an address that the tenant can dial"));
    }
    whole.parse().map_err(|_| {
        invalid(&"write it like https://data.example.org or /dns/data.example.org/tcp/4001")
    })
}

/// Returns true if only this machine can reach a multiaddr or a URL.
pub(crate) fn is_loopback(address: &str) -> bool {
    let host = match reqwest::Url::parse(address) {
        Ok(url) => url.host_str().unwrap_or_default().replace(['[', ']'], ""),
        Err(_) => address.split('/').nth(2).unwrap_or_default().to_owned(),
    };
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tickets_get_public_addresses_first_and_always_the_listener() {
        let (local, public) = ("/ip4/127.0.0.1/tcp/1", "/ip4/192.0.2.1/tcp/1");
        let mut node = Node {
            addresses: vec![local.to_owned(), public.to_owned()],
            ..Node::default()
        };
        let (mut config, url) = (Config::default(), "http://[::1]:8480");
        assert_eq!(node.announced(&config, url), [public, local, url]);
        config.hosts.push("data.example.org".to_owned());
        let proxy = "https://data.example.org";
        assert_eq!(node.announced(&config, url), [public, proxy, local, url]);
        node.addresses = vec![public.to_owned(); 40];
        assert_eq!(node.announced(&config, url)[13..], [public, proxy, url]);
        config.announce.push(public.to_owned());
        assert_eq!(node.announced(&config, url), [public]);
    }
}
