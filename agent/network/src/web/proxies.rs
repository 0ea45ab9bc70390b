//! Values of `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.

use std::net::IpAddr;

use ipnet::IpNet;
use reqwest::Url;

/// Returns the URL of an HTTP proxy, whose scheme can be left out.
#[must_use]
pub fn proxy_url(value: &str) -> Option<Url> {
    let value = value.trim().trim_start_matches("//");
    let scheme = if value.contains("://") { "" } else { "http://" };
    let url = Url::parse(&format!("{scheme}{value}")).ok()?;
    matches!(url.scheme(), "http" | "https").then_some(url)
}

/// Servers that are reached directly: domains and addresses with optional ports, ranges of addresses, or `*` for all.
#[derive(Clone, Debug)]
pub struct NoProxy(String);

impl NoProxy {
    #[must_use]
    pub fn new(list: &str) -> Self {
        Self(list.to_ascii_lowercase())
    }

    #[must_use]
    pub fn contains(&self, url: &Url) -> bool {
        let host = url.host_str().unwrap_or_default();
        let port = format!(":{}", url.port_or_known_default().unwrap_or_default());
        let ip = host.trim_matches(['[', ']']).parse::<IpAddr>().ok();
        self.0.split([',', ' ']).any(|entry| {
            let range = entry.parse::<IpNet>().ok();
            if let Some(range) = range.or(entry.parse::<IpAddr>().ok().map(IpNet::from)) {
                return ip.is_some_and(|ip| range.contains(&ip));
            }
            let name = entry.strip_suffix(&port).unwrap_or(entry);
            let name = name.trim_start_matches(['*', '.']);
            let below = host.strip_suffix(name).filter(|_| !name.is_empty());
            entry == "*" || below.is_some_and(|below| below.is_empty() || below.ends_with('.'))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceptions_match_domains_ports_and_ranges() {
        for (list, server, expected) in [
            ("", "s3.example.", false),
            ("*", "192.0.2.1", true),
            ("other, .EXAMPLE", "s3.example", true),
            (".s3.example", "s3.example:9000", true),
            ("3.example", "s3.example", false),
            ("s3.example:9000", "s3.example:9000", true),
            ("s3.example:9000", "s3.example", false),
            ("192.0.2.1:443", "192.0.2.1", true),
            ("192.0.2.0/28", "192.0.2.15", true),
            ("192.0.2.0/28", "192.0.2.16", false),
            ("::1", "[::1]:9000", true),
            ("[::1]:9000", "[::1]:9000", true),
        ] {
            let url = Url::parse(&format!("https://{server}")).expect("a URL");
            assert_eq!(NoProxy::new(list).contains(&url), expected, "{list}");
        }
    }
}
