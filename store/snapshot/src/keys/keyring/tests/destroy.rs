//! Tests the destruction of the keys of erasable epochs.

use std::{collections::BTreeSet, fs};

use protocol::manifest::SnapshotMeta;

use super::*;
use crate::{
    catalog,
    export::{Destination, ExportError, ExportOptions, ExportReport, export},
    home::ClassSecrets,
    progress::Progress,
};

fn erasable(node: &Node, people: &[&Person], opener: Option<&Person>) -> ExportKeys {
    let keys = node.export(Mode::Erasable, &set(people), opener);
    keys.expect("keys")
}

fn capsule(node: &Node, keys: &ExportKeys) -> Option<Vec<u8>> {
    node.keyring().capsule_for(keys.epoch).expect("reads")
}

/// Destroys the keys of epochs.
fn destroy(node: &Node, epochs: &[u32]) {
    let destroyed = node.keyring().destroy(&epochs.iter().copied().collect());
    destroyed.expect("stages");
    node.store.commit().expect("commits");
    node.keyring().finish_destroying().expect("destroys");
}

#[test]
fn destroyed_keys_are_overwritten_and_never_used_again() {
    let (me, node) = (Person::new(), Node::new());
    let first = erasable(&node, &[&me], None);
    node.store.commit().expect("commits");
    let file = node.directory.path().join("erasable/1.key");
    let (link, before) = (node.directory.path().join("link"), fs::read(&file));
    fs::hard_link(&file, &link).expect("links");
    assert_eq!(before.expect("reads").len(), 32);
    destroy(&node, &[1]);
    assert!(!file.exists());
    assert_eq!(fs::read(&link).expect("reads"), [0; 32]);
    assert_eq!(capsule(&node, &first), None);
    let node = node.restart();
    // The number of the epoch is in the records of sealed chunks, which this export must not reuse.
    let second = erasable(&node, &[&me], Some(&me));
    assert_eq!(numbers(&second), [2]);
    assert_ne!(second.recipient, first.recipient);
    assert!(capsule(&node, &second).is_some_and(|capsule| me.opens(&capsule).is_some()));
}

#[test]
fn each_epoch_can_be_destroyed_alone() {
    let (me, you, node) = (Person::new(), Person::new(), Node::new());
    let of = |source, people: &[&Person]| {
        let keys = node.export_of(source, Mode::Erasable, &set(people), Some(&me));
        keys.expect("keys")
    };
    let (first, other) = (of("a", &[&me, &you]), of("b", &[&me, &you]));
    let smaller = of("a", &[&me]);
    assert_eq!(
        [&first, &other, &smaller].map(numbers),
        [vec![1], vec![2], vec![3]]
    );
    // Each of them continues later.
    assert_eq!(numbers(&of("b", &[&me, &you])), [2]);
    assert_eq!(numbers(&of("a", &[&me, &you])), [1]);
    assert_eq!(numbers(&of("a", &[&me])), [3]);
    node.store.commit().expect("commits");
    destroy(&node, &[1]);
    assert!(capsule(&node, &first).is_none());
    for keys in [&other, &smaller] {
        let opened = me.opens(&capsule(&node, keys).expect("a capsule"));
        assert_eq!(opened.expect("opens").iter().count(), 1);
    }
    assert_eq!(numbers(&of("a", &[&me, &you])), [4]);
}

#[test]
fn an_export_can_begin_new_keys() {
    let (me, node) = (Person::new(), Node::new());
    let sources = BTreeSet::from([SourceId::new(b"data")]);
    let export = |renew| {
        let (kind, recipients) = (KeyKind::X25519, set(&[&me]));
        let keys =
            node.keyring()
                .for_export(Mode::Erasable, kind, &recipients, None, &sources, renew);
        numbers(&keys.expect("keys"))
    };
    let made = [false, false, true, false].map(export);
    assert_eq!(made, [[1], [1], [2], [2]]);
}

#[test]
fn an_interrupted_destruction_is_finished_later() {
    let (me, node) = (Person::new(), Node::new());
    let first = erasable(&node, &[&me], None);
    let capsules = BTreeSet::from([first.epoch.number]);
    let destroyed = node.keyring().destroy(&capsules);
    destroyed.expect("stages");
    let node = node.restart();
    let file = node.directory.path().join("erasable/1.key");
    assert!(file.exists() && capsule(&node, &first).is_none());
    node.keyring().finish_destroying().expect("destroys");
    assert!(!file.exists());
}

#[test]
fn portable_keys_stay() {
    let (me, node) = (Person::new(), Node::new());
    let portable = node.portable(&[&me], None);
    destroy(&node, &[1]);
    assert!(capsule(&node, &portable).is_some());
}

#[test]
fn capsules_of_earlier_versions_stay_readable() {
    let (me, node) = (Person::new(), Node::new());
    let first = erasable(&node, &[&me], None);
    let sealed = capsule(&node, &first).expect("a capsule");
    let place = record::capsule_key(first.epoch);
    let stored = node.store.set(Table::Epochs, &place, &sealed);
    stored.expect("sets");
    node.store.destroy_secret("1").expect("destroys");
    let node = node.restart();
    assert_eq!(capsule(&node, &first), Some(sealed));
    assert_eq!(numbers(&erasable(&node, &[&me], None)), [1]);
    destroy(&node, &[1]);
    assert_eq!(capsule(&node, &first), None);
}

/// Exports nothing with these keys.
fn export_with(node: &Node, keys: &ExportKeys) -> Result<ExportReport, ExportError> {
    let secrets = ClassSecrets {
        boundaries: [1; 32],
        chunks: [2; 32],
        fingerprints: [3; 32],
        content: [4; 32],
        private: [5; 32],
    };
    let meta = SnapshotMeta {
        created: "2026-01-02T03:04:05Z".to_owned(),
        mode: Mode::Erasable,
        node: "node".to_owned(),
        program: "test".to_owned(),
        session: "session".to_owned(),
        key: String::new(),
        tags: Vec::new(),
    };
    let (options, progress) = (ExportOptions::default(), Progress::default());
    let destination = Destination::Store(&node.store);
    export(
        Vec::new(),
        keys,
        &secrets,
        destination,
        meta,
        &options,
        &progress,
    )
}

#[test]
fn an_export_whose_keys_were_destroyed_is_not_listed() {
    let (me, node) = (Person::new(), Node::new());
    let keys = erasable(&node, &[&me], None);
    let listed = || catalog::snapshots(&node.store).expect("lists").len();
    export_with(&node, &keys).expect("exports");
    assert_eq!(listed(), 1);
    destroy(&node, &[1]);
    let failed = export_with(&node, &keys);
    assert!(
        matches!(failed, Err(ExportError::KeysDestroyed)),
        "{failed:?}"
    );
    assert_eq!(listed(), 1);
}
