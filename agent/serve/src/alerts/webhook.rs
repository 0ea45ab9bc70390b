//! Posts JSON to public addresses, with the signature of <https://www.standardwebhooks.com>.

use std::{error::Error, net::IpAddr, path::Path, time::Duration};

use data_encoding::BASE64;
use hmac::{Hmac, KeyInit, Mac};
use network::ip::is_public;
use reqwest::Url;
use secrecy::ExposeSecret;
use snapshot::keys::secret_file;
use zeroize::Zeroizing;

use crate::Time;

/// Minimum size of a key in bytes, as in the standard.
const KEY_SIZE_MIN: usize = 24;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

pub(super) struct Webhook {
    url: Url,
    allows_private: bool,
}

impl Webhook {
    pub(super) fn new(url: &str, allows_private: bool) -> Result<Self> {
        let webhook = Self {
            url: url.parse()?,
            allows_private,
        };
        if !matches!(webhook.url.scheme(), "http" | "https") {
            return Err("the URL must begin with https:// or http://".into());
        }
        if let Ok(address) = webhook.host().trim_matches(['[', ']']).parse() {
            webhook.check(address)?;
        }
        Ok(webhook)
    }

    pub(super) fn post(
        &self,
        headers: &[(&str, String)],
        body: String,
        timeout: Duration,
    ) -> Result<()> {
        let addresses = self.url.socket_addrs(|| None)?;
        addresses
            .iter()
            .try_for_each(|address| self.check(address.ip()))?;
        // A second lookup could return another address.
        let client = network::web::client()
            .resolve_to_addrs(self.host(), &addresses)
            .timeout(timeout)
            .build()?;
        let request = client
            .post(self.url.clone())
            .header("content-type", "application/json")
            .body(body);
        let request = headers.iter().fold(request, |request, (name, value)| {
            request.header(*name, value)
        });
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        match runtime
            .block_on(async { request.send().await })
            .map_err(reqwest::Error::without_url)?
            .status()
        {
            status if status.is_success() => Ok(()),
            status => Err(format!("the receiver answered {status}").into()),
        }
    }

    fn host(&self) -> &str {
        self.url.host_str().unwrap_or_default()
    }

    fn check(&self, address: IpAddr) -> Result<()> {
        match self.allows_private || is_public(address) {
            true => Ok(()),
            false => Err(format!(
                "{address} is a private address, which needs `allow-private = true`"
            )
            .into()),
        }
    }
}

pub(super) fn read_key(path: &Path) -> Result<Zeroizing<Vec<u8>>> {
    let secret = secret_file::read(path)?;
    let key = BASE64
        .decode(
            secret
                .expose_secret()
                .trim_start_matches("whsec_")
                .as_bytes(),
        )
        .ok()
        .map(Zeroizing::new);
    Ok(key.filter(|key| key.len() >= KEY_SIZE_MIN).ok_or(
        "the secret must be at least 24 bytes in Base64, as from `openssl rand -base64 32`",
    )?)
}

/// Returns the headers that authenticate a body.
pub(super) fn sign(key: &[u8], id: &str, body: &str) -> [(&'static str, String); 3] {
    let time = Time::now().0;
    let mac = Hmac::<sha2::Sha256>::new_from_slice(key).expect("HMAC takes keys of any size");
    let signature = mac
        .chain_update(format!("{id}.{time}.{body}"))
        .finalize()
        .into_bytes();
    [
        ("webhook-id", id.to_owned()),
        ("webhook-timestamp", time.to_string()),
        (
            "webhook-signature",
            format!("v1,{}", BASE64.encode(&signature)),
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::Webhook;

    #[test]
    fn refuses_private_addresses_in_any_spelling() {
        for host in [
            "127.1",
            "0x7f000001",
            "0",
            "169.254.169.254",
            "10.0.0.1",
            "100.100.100.200",
            "[::1]",
            "[::ffff:192.168.0.1]",
            "[fd00::1]",
            "[64:ff9b::a00:1]",
            "[2002:a00:1::]",
        ] {
            let url = format!("http://{host}/");
            assert!(
                Webhook::new(&url, false).is_err() && Webhook::new(&url, true).is_ok(),
                "{host}"
            );
        }
        assert!(Webhook::new("https://[2a01::1]/", false).is_ok());
    }
}
