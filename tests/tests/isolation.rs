//! `recipients add --isolate`: new recipients can read the snapshot, and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use protocol::{capsule::Mode, keys::KeyKind, seal::Opener};
use snapshot::{
    isolation,
    keys::{
        Identities, RecipientSet,
        keyring::{Change, ExportKeys, Keyring},
    },
    open::{OpenSnapshot, open},
    progress::Progress,
};
use souverain_tests::node::{Node, Rows, contains, rows, segments};
use store::Store;

fn keys(store: &Store, owner: &str, identities: &Identities) -> ExportKeys {
    let recipients = RecipientSet::parse(&[owner]).expect("a recipient");
    let (keyring, sources) = (Keyring::new(store), BTreeSet::new());
    let (mode, kind) = (Mode::Portable, KeyKind::X25519);
    let keys = keyring.for_export(mode, kind, &recipients, Some(identities), &sources, false);
    keys.expect("keys")
}

#[test]
fn isolated_recipients_can_read_neither_deleted_data_nor_other_snapshots() {
    let (mut node, friend) = (Node::new(), Node::new());
    let store = node.store();
    let owner = node.recipient.clone();
    node.keys = keys(&store, &owner, &node.identities);
    let all = rows(1, 20_000);
    let secret = b"the deleted row\n";
    let before = [&all[..], secret].concat();
    let first = node.export(&store, Rows::new(&[("people", &before)]));
    let second = node.export(&store, Rows::new(&[("people", &all)]));
    let original = node.open(&store, &second);
    let old_segments = segments(&store, &original);
    assert!(
        contains(&old_segments, secret),
        "the test needs deleted data"
    );

    let root = second.root.expect("a root");
    let more = RecipientSet::parse(&[&friend.recipient]).expect("a recipient");
    let change = Change::Add(more);
    let progress = Progress::default();
    let original = open(&store, &root, &node.identities, None).expect("opens");
    let copy = isolation::copy(&store, &original, &change, &progress);
    let copy = copy.expect("copies");
    let opened = open(&store, &copy, &friend.identities, None).expect("opens");
    let new_segments = segments(&store, &opened);
    assert!(!contains(&new_segments, secret));
    let size = |segments: &BTreeMap<_, Vec<u8>>| segments.values().map(Vec::len).sum::<usize>();
    assert_eq!(size(&new_segments) as u64, second.bytes);
    let content = |snapshot: &OpenSnapshot| snapshot.manifest.streams[0].meta.clone();
    assert_eq!(content(&opened), content(&original));

    let mut opener = Opener::new(&opened.identities).expect("opens");
    for (block, plain) in &old_segments {
        assert!(!new_segments.contains_key(block));
        let cid = protocol::block::raw_cid(block);
        let sealed = store.get(&cid).expect("reads").expect("stored");
        assert!(opener.open(&sealed.bytes, plain.len()).is_err());
    }
    for other in [&first, &second] {
        let other = other.root.expect("a root");
        assert!(open(&store, &other, &friend.identities, None).is_err());
    }
    // The next export continues with the keys from before.
    let next = keys(&store, &owner, &node.identities);
    assert_eq!(next.epoch, node.keys.epoch);
    assert_eq!(next.reusable, node.keys.reusable);
}
