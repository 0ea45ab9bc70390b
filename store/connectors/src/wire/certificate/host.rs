//! Compares the host with the names in the certificate of the server, as libpq does.

use std::net::IpAddr;

use rustls::{
    CertificateError,
    pki_types::{DnsName, ServerName},
};
use x509_parser::prelude::GeneralName;

use super::{
    der::{self, encode},
    parsed::Certificate,
};

#[derive(Default)]
pub(super) struct HostNames<'a> {
    dns: Vec<&'a str>,
    addresses: Vec<IpAddr>,
    common: Vec<&'a str>,
}

impl<'a> HostNames<'a> {
    pub(super) fn of(server: &'a Certificate<'_>) -> Self {
        let mut names = Self::default();
        for name in server.alternative_names() {
            match name {
                GeneralName::DNSName(name) => names.dns.push(name),
                GeneralName::IPAddress(bytes) => names.addresses.extend(
                    (<[u8; 4]>::try_from(*bytes).map(IpAddr::from))
                        .or(<[u8; 16]>::try_from(*bytes).map(IpAddr::from)),
                ),
                _ => {}
            }
        }
        let common = server.x509.subject().iter_common_name();
        (names.common).extend(common.map(|name| str::from_utf8(name.as_slice()).unwrap_or("")));
        names
    }

    pub(super) fn check(
        &self,
        host: &str,
        expected: &ServerName<'_>,
    ) -> Result<(), CertificateError> {
        let mut names = self.dns.clone();
        names.extend(self.fallback(host));
        if names.iter().any(|name| is_match(name, host))
            || (host.parse()).is_ok_and(|address| self.addresses.contains(&address))
        {
            return Ok(());
        }
        names.dedup();
        let addresses = self.addresses.iter().map(IpAddr::to_string);
        Err(CertificateError::NotValidForNameContext {
            expected: expected.to_owned(),
            presented: names
                .into_iter()
                .map(str::to_owned)
                .chain(addresses)
                .collect(),
        })
    }

    /// Encodes the hosts for which a common name stands as alternative names, so that name constraints apply to them.
    pub(super) fn implied(&self, host: Option<&str>) -> Vec<u8> {
        let domains = self.common.iter().copied().filter(|name| {
            self.dns.is_empty() && name.contains('.') && DnsName::try_from(*name).is_ok()
        });
        // OpenSSL omits this, so a wildcard in the common name escapes its constraints.
        let host = host.filter(|host| self.fallback(host).is_some_and(|name| is_match(name, host)));
        let names = domains.chain(host).flat_map(|name| match name.parse() {
            Ok(IpAddr::V4(address)) => encode(der::IP_ADDRESS, &[&address.octets()]),
            Ok(IpAddr::V6(address)) => encode(der::IP_ADDRESS, &[&address.octets()]),
            Err(_) => encode(der::DNS_NAME, &[name.as_bytes()]),
        });
        names.collect()
    }

    /// Returns the first common name if there is no alternative name of the host's kind.
    fn fallback(&self, host: &str) -> Option<&'a str> {
        let is_needed = match host.parse::<IpAddr>() {
            Ok(_) => self.addresses.is_empty(),
            Err(_) => self.dns.is_empty(),
        };
        self.common.first().copied().filter(|_| is_needed)
    }
}

fn is_match(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, rest))) => {
            host.parse::<IpAddr>().is_err() && domain.eq_ignore_ascii_case(rest)
        }
        _ => name.eq_ignore_ascii_case(host),
    }
}
