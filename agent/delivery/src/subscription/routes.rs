//! Addresses that a subscriber has learned from the operator's log.

use serde::{Deserialize, Serialize};

use crate::{Address, format::ticket::ADDRESSES_MAX};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Learned {
    pub announced: Vec<Address>,
    /// Previously announced addresses, newest first. They are tried last, so that a mistyped announcement cuts nobody off.
    withdrawn: Vec<Address>,
    /// True if the own addresses of the subscription have failed where another one worked.
    pub is_preferred: bool,
}

impl Learned {
    /// Takes the announcements of a log, oldest first. `own` are the addresses of the ticket, or those that the tenant has typed.
    pub fn update(&mut self, own: &[Address], announcements: &[Vec<Address>]) {
        // A server elsewhere must not point the node at the services of its own machine.
        let is_local = own.iter().any(Address::is_loopback);
        let is_usable = |address: &&Address| is_local || !address.is_loopback();
        let Some((newest, earlier)) = announcements.split_last() else {
            return;
        };
        self.announced = newest.iter().filter(is_usable).cloned().collect();
        self.withdrawn.clear();
        for address in earlier.iter().rev().flatten().filter(is_usable) {
            let is_listed = self.announced.contains(address) || self.withdrawn.contains(address);
            if !is_listed && self.withdrawn.len() < ADDRESSES_MAX {
                self.withdrawn.push(address.clone());
            }
        }
    }

    /// Lets addresses that the tenant has typed come first again.
    pub fn prefer(&mut self, own: &[Address]) {
        self.is_preferred = false;
        self.withdrawn.retain(|address| !own.contains(address));
    }

    /// Returns all addresses, in groups that are tried one after the other.
    #[must_use]
    pub fn routes(&self, own: &[Address]) -> [Vec<Address>; 3] {
        let comes_first =
            |address: &Address| !self.is_preferred && !self.withdrawn.contains(address);
        let (first, mut last): (Vec<_>, Vec<_>) = own.iter().cloned().partition(comes_first);
        let second = self.announced.iter().filter(|one| !first.contains(one));
        let second = second.cloned().collect();
        last.retain(|one| !self.announced.contains(one) && !self.withdrawn.contains(one));
        [first, second, [self.withdrawn.clone(), last].concat()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn urls(hosts: &str) -> Vec<Address> {
        let url = |host| format!("https://{host}").parse().expect("it is an address");
        hosts.split(' ').map(url).collect()
    }

    #[test]
    fn tries_own_addresses_then_announced_ones_then_withdrawn_ones() {
        for (own, announcements, is_preferred, expected) in [
            ("a", "b a", false, "a b"),
            ("a", "a,b,c", false, "c b a"),
            ("a", "a,b,a", false, "a b"),
            ("proxy", "a,b", false, "proxy b a"),
            ("dead", "b", true, "b dead"),
            ("a", "127.0.0.1 [::1] localhost 0.0.0.0 b", false, "a b"),
            (
                "127.0.0.1:1",
                "127.0.0.1:2",
                false,
                "127.0.0.1:1 127.0.0.1:2",
            ),
        ] {
            let mut learned = Learned {
                is_preferred,
                ..Learned::default()
            };
            learned.update(
                &urls(own),
                &Vec::from_iter(announcements.split(',').map(urls)),
            );
            assert_eq!(learned.routes(&urls(own)).concat(), urls(expected));
        }
    }
}
