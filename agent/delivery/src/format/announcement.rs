//! Addresses of a server, as the subjects of a log entry.

use cid::Cid;
use protocol::log::entry::SUBJECTS_MAX;

use super::{
    entries::{INLINE_LEN, inline, inlined},
    ticket::{ADDRESSES_MAX, Address},
};

/// Returns the subjects with the addresses that fit into one entry. URLs come first, because some tenants can use nothing else.
#[must_use]
pub fn subjects(addresses: &[Address]) -> Vec<Cid> {
    let mut addresses = Vec::from_iter(addresses);
    addresses.sort_by_key(|address| matches!(address, Address::Peer(_)));
    let mut text = String::new();
    for address in addresses.iter().take(ADDRESSES_MAX) {
        let line = format!("{address}\n");
        if text.len() + line.len() <= SUBJECTS_MAX * INLINE_LEN {
            text.push_str(&line);
        }
    }
    inline(text.as_bytes())
}

/// Parses the addresses, and skips those that this version does not understand.
#[must_use]
pub fn parse(subjects: &[Cid]) -> Vec<Address> {
    let bytes = inlined(subjects);
    let text = String::from_utf8_lossy(&bytes);
    let addresses = text.lines().filter_map(|line| line.parse().ok());
    addresses.take(ADDRESSES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_fits_one_entry_and_keeps_its_url() {
        let peer = "/dns/data.example.org/tcp/4001/p2p/12D3KooWCpcPdVheikUiNARg2rvfK9f3GZ9vbT7hnRyUNA2nigNU";
        let [peer, url]: [Address; 2] =
            [peer, "https://example.org"].map(|text| text.parse().expect("it is an address"));
        let subjects = subjects(&[vec![peer.clone(); 15], vec![url.clone()]].concat());
        assert_eq!(subjects.len(), SUBJECTS_MAX);
        assert_eq!(parse(&subjects), [vec![url], vec![peer; 11]].concat());
    }
}
