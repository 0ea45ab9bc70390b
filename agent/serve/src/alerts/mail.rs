//! Connects to mail servers.

use std::{
    error::Error,
    fs,
    net::{IpAddr, UdpSocket},
    path::Path,
};

use lettre::{
    Message, SmtpTransport,
    message::MessageBuilder,
    transport::smtp::{SmtpTransportBuilder, authentication::Credentials, extension::ClientId},
};
use reqwest::Url;
use secrecy::ExposeSecret;
use snapshot::keys::secret_file;
use system::processes;

type Result<T, E = Box<dyn Error>> = std::result::Result<T, E>;

pub(super) fn envelope(from: &str, to: &[String]) -> Result<MessageBuilder> {
    snapshot::clock::check_http_date()?;
    to.iter()
        .try_fold(Message::builder().from(from.parse()?), |message, to| {
            Ok(message.to(to.parse()?))
        })
}

/// Checks the settings of a channel, without the network.
pub(super) fn mailer(
    url: &str,
    user: Option<&str>,
    password_file: Option<&Path>,
) -> Result<SmtpTransportBuilder> {
    if url.contains('@') {
        return Err("the URL cannot contain a login: use `user` and `password-file`".into());
    }
    let (mailer, url) = (SmtpTransport::from_url(url)?, Url::parse(url)?);
    let tls = url.query_pairs().find(|(key, _)| key == "tls");
    let has_tls = url.scheme() == "smtps" || tls.is_some_and(|(_, mode)| mode == "required");
    match (user, password_file) {
        (None, None) => Ok(mailer),
        (Some(user), Some(file)) if has_tls => Ok(mailer.credentials(Credentials::new(
            user.to_owned(),
            secret_file::read(file)?.expose_secret().to_owned(),
        ))),
        _ => Err(
            "a login needs `user`, `password-file`, and a URL with `smtps://` or `?tls=required`"
                .into(),
        ),
    }
}

/// Returns the argument of `EHLO`: the path of the URL, or else the full name of this host, or else its address (RFC 5321, 4.1.4).
pub(super) fn hello_name(url: &str) -> Result<ClientId> {
    let url = Url::parse(url)?;
    let chosen = url.path().trim_matches('/');
    if chosen.contains('/') {
        return Err("the path of the URL must be the name of this host".into());
    }
    if !chosen.is_empty() {
        return Ok(ClientId::Domain(chosen.to_owned()));
    }
    let name = processes::host_name();
    let hosts = fs::read_to_string("/etc/hosts").unwrap_or_default();
    if let Some(full) = full_name(&name, &hosts) {
        return Ok(ClientId::Domain(full.to_owned()));
    }
    Ok(without_full_name(name.trim(), own_address(&url)?))
}

/// Returns the name of this host with its domain, as `hostname --fqdn` finds it in the text of `/etc/hosts`.
fn full_name<'a>(name: &'a str, hosts: &'a str) -> Option<&'a str> {
    let lines = hosts.lines().filter_map(|line| line.split('#').next());
    let aliases = lines
        .map(|line| line.split_whitespace().skip(1))
        .filter(|names| names.clone().any(|alias| alias.eq_ignore_ascii_case(name)));
    let is_local = |name: &str| name.starts_with("localhost") || name.ends_with(".localdomain");
    [name]
        .into_iter()
        .chain(aliases.flatten())
        .find(|name| name.contains('.') && is_domain(name) && !is_local(name))
}

/// Returns the address of this host. Only a mail server on the same host knows its short name.
fn without_full_name(name: &str, address: IpAddr) -> ClientId {
    match address {
        _ if address.is_loopback() && is_domain(name) => ClientId::Domain(name.to_owned()),
        IpAddr::V4(ip) => ClientId::Ipv4(ip),
        IpAddr::V6(ip) => ClientId::Ipv6(ip),
    }
}

fn is_domain(name: &str) -> bool {
    let is_label = |label: &str| {
        let mut bytes = label.bytes();
        !label.is_empty() && bytes.all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    name.split('.').all(is_label)
}

/// Returns the address from which this host reaches a server. Connecting a UDP socket sends nothing.
fn own_address(server: &Url) -> Result<IpAddr> {
    let mut addresses = server.socket_addrs(|| Some(25))?.into_iter();
    let own = addresses.find_map(|server| {
        let socket = UdpSocket::bind(if server.is_ipv4() {
            "0.0.0.0:0"
        } else {
            "[::]:0"
        })
        .ok()?;
        socket
            .connect(server)
            .and_then(|()| socket.local_addr())
            .ok()
    });
    Ok(own.ok_or("there is no route to the mail server")?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greets_with_the_full_name_or_else_the_address() {
        let hosts =
            "127.0.0.1 localhost.localdomain localhost box\n127.0.1.1 web.shop.example web # box\n";
        for (name, expected) in [
            ("db.shop.example", Some("db.shop.example")),
            ("web", Some("web.shop.example")),
            ("box", None),
            ("localhost.localdomain", None),
            ("a b.example", None),
        ] {
            assert_eq!(full_name(name, hosts), expected, "{name}");
        }
        for (name, address, expected) in [
            ("box", "192.0.2.1", "[192.0.2.1]"),
            ("box", "2001:db8::1", "[IPv6:2001:db8::1]"),
            ("box", "127.0.0.1", "box"),
            ("(none)", "127.0.0.1", "[127.0.0.1]"),
        ] {
            let found = without_full_name(name, address.parse().unwrap());
            assert_eq!(found.to_string(), expected);
        }
    }
}
