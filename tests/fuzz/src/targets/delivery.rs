//! Tickets, messages and log entries of deliveries: what is decoded survives a round trip, and any promise can be judged.

use cid::{Cid, multihash::Multihash};
use delivery::{
    Address, Contents, Fingerprint, TenantLog, Promise, Ticket,
    format::{
        announcement,
        entries::Receipt,
        mirror::{Call, Head, Item},
        round::{self, WitnessList},
        wire::{Answer, Request},
    },
    rules::{Promised, loss},
    live_copy::inventory::Inventory,
    periods::{self, Horizon},
};
use protocol::block::{CODEC_RAW, HASH_IDENTITY};
use secrecy::ExposeSecret;

pub(crate) fn run(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Ok(ticket) = Ticket::parse(&text) {
        let encoded = ticket.encode();
        let again = Ticket::parse(encoded.expose_secret()).expect("an encoded ticket parses");
        assert_eq!(again.encode().expose_secret(), encoded.expose_secret());
    }
    if let Ok(address) = text.parse::<Address>() {
        assert!(address.to_string().parse::<Address>().is_ok());
    }
    if let Ok(fingerprint) = text.parse::<Fingerprint>() {
        assert_eq!(fingerprint.to_string().parse().ok(), Some(fingerprint));
    }
    if let Ok(inventory) = Inventory::read(&mut &*bytes) {
        let mut paths = inventory.files.keys().chain(inventory.unsure.keys());
        assert!(paths.all(|path| path[0] != b'/' && !path.windows(4).any(|part| part == b"/../")));
        let mut encoded = Vec::new();
        inventory.write(&mut encoded).expect("writes to memory");
        // The header can grow beyond the limit of a record.
        if let Ok(again) = Inventory::read(&mut &encoded[..]) {
            assert_eq!(again, inventory);
        }
    }
    if let Some(answer) = Answer::parse(bytes) {
        assert_eq!(Answer::parse(&answer.encode()), Some(answer));
    }
    if let Some(call) = round::Call::parse(bytes) {
        assert!(round::Call::parse(&call.encode()).is_none_or(|again| again == call));
    }
    if let Some(list) = WitnessList::parse(bytes) {
        assert_eq!(WitnessList::parse(list.to_string().as_bytes()), Some(list));
    }
    if let Some(head) = Head::parse(bytes) {
        assert!(head.size() > 0 && !head.plain_name(Item::Rounds(u32::MAX)).contains(".."));
        assert_eq!(Head::parse(&head.encode()), Some(head));
    }
    if let Some(call) = Call::parse(bytes) {
        assert_eq!(Call::parse(&call.encode()), Some(call));
    }
    if let Some(request) = Request::verify(bytes) {
        assert!(request.node.parse::<libp2p_identity::PeerId>().is_ok());
    }
    if let Some(contents) = Contents::parse(bytes) {
        let filled = contents.tables.iter().filter(|table| table.rows > 0);
        assert_eq!(
            loss(&contents, &Contents::default()).lost.len(),
            filled.count()
        );
    }
    if let Some((_, signed)) = delivery::account::verify_departure(bytes) {
        assert!(text.starts_with(&signed));
    }
    judge_entry(bytes);
}

fn judge_entry(bytes: &[u8]) {
    let hashes = bytes
        .chunks(64)
        .flat_map(|part| Multihash::wrap(HASH_IDENTITY, part));
    let subjects = Vec::from_iter(hashes.map(|hash| Cid::new_v1(CODEC_RAW, hash)));
    let node = "12D3KooWCpcPdVheikUiNARg2rvfK9f3GZ9vbT7hnRyUNA2nigNU";
    assert_eq!(Receipt::verify(node, &subjects), None);
    let announced = announcement::subjects(&announcement::parse(&subjects));
    assert!(announced.len() <= protocol::log::entry::SUBJECTS_MAX);
    let mut history = TenantLog::default();
    let promised = Promise::parse(&subjects).map(|(plan, promise)| Promised {
        seq: 0,
        time_ms: 0,
        plan,
        promise,
    });
    history.promises.extend(promised);
    let horizon = Horizon {
        complete_ms: u64::MAX,
        witnessed_ms: None,
    };
    assert!(periods::judge(&history, horizon).periods.len() <= 1);
}
