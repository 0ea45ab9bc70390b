//! Tells the addresses of the internet from those of private networks.

use std::net::IpAddr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Public,
    /// No host of the internet can have such an address.
    Private,
    /// The address can lead to either. For example, 6to4, Teredo and NAT64 wrap any address of IPv4.
    Unknown,
}

/// Returns true if an address can only lead to the internet.
#[must_use]
pub fn is_public(address: IpAddr) -> bool {
    Scope::of(address) == Scope::Public
}

impl Scope {
    /// Follows IANA's registries of special-purpose addresses.
    pub(crate) fn of(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V4(ip) => match ip.octets() {
                [0 | 10 | 127 | 224..=255, ..] | [100, 64..128, ..] => Self::Private,
                _ if ip.is_private() || ip.is_link_local() || ip.is_documentation() => {
                    Self::Private
                }
                // Translators and VPN clients give some of these to hosts of the internet.
                [192, 0, 0, _] | [192, 88, 99, _] | [198, 18 | 19, ..] => Self::Unknown,
                _ => Self::Public,
            },
            IpAddr::V6(ip) => match ip.segments() {
                // For documentation.
                [0x2001, 0xdb8, ..] | [0x3fff, 0..0x1000, ..] => Self::Private,
                [0x2001, 0x200..=0xffff, ..] | [0x2003..0x4000, ..] => Self::Public,
                [0x2000..=0x2002, ..] | [0x64, 0xff9b, ..] => Self::Unknown,
                _ => Self::Private,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_the_internet_are_public() {
        let public = "1.0.0.0 9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 172.15.255.255 172.32.0.0 192.0.1.0 192.0.3.0 \
            198.17.255.255 198.20.0.0 223.255.255.255 ::ffff:44.0.0.1 2001:200:: 2001:db9:: 2003:: 2a01::1";
        let private = "0.0.0.0 0.1.2.3 10.0.0.1 100.64.0.0 100.127.255.255 127.0.0.2 169.254.0.1 172.16.0.0 172.31.255.255 \
            192.0.2.1 192.168.0.1 198.51.100.1 203.0.113.1 224.0.0.1 240.0.0.1 255.255.255.255 \
            :: ::1 ::10.0.0.1 ::ffff:10.0.0.1 ::ffff:192.0.2.1 100:: 2001:db8::1 3fff::1 4000:: fd00::1 fe80::1 ff02::1";
        let unknown = "192.0.0.1 192.88.99.1 198.18.0.0 198.19.255.255 ::ffff:198.18.0.1 \
            64:ff9b::a00:1 64:ff9b:1::1 2000::1 2001::1 2001:1ff::1 2002:a00:1::";
        for (scope, addresses) in [
            (Scope::Public, public),
            (Scope::Private, private),
            (Scope::Unknown, unknown),
        ] {
            for text in addresses.split(' ') {
                let address = text.parse().expect("an address");
                assert_eq!(Scope::of(address), scope, "{text}");
                assert_eq!(is_public(address), scope == Scope::Public, "{text}");
            }
        }
    }
}
