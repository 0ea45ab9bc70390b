use protocol::block::sha256;

use super::*;
use crate::Promise;

fn change(tenant: u64, size: u64) -> Change {
    Change {
        label: Label(sha256(&tenant.to_be_bytes())),
        size,
        root: sha256(&size.to_be_bytes()),
        outcome: LeafOutcome::Delivered,
        facts: vec![Fact {
            seq: size - 1,
            time_ms: size,
            kind: FactKind::Delivery {
                plan: "nightly".to_owned(),
                id: tenant,
            },
        }],
        restarts: false,
    }
}

fn first_round(tenants: u64) -> Leaves {
    let mut leaves = Leaves::default();
    let changes = Changes::new(
        [1; 32],
        (0..tenants).map(|tenant| change(tenant, 5)).collect(),
    );
    leaves.apply(1, &changes).expect("applies");
    leaves
}

#[test]
fn path_proves_only_its_own_leaf_under_its_own_label() {
    for tenants in [1, 2, 3, 17, 100] {
        let leaves = first_round(tenants);
        let map = Map::new(&leaves);
        for (label, leaf) in &leaves.by_label {
            let path = map.path(label);
            let other = Leaf {
                size: 6,
                ..leaf.clone()
            };
            assert_eq!(path.root(label, &leaf.encode()), Some(map.root()));
            assert_ne!(path.root(label, &other.encode()), Some(map.root()));
            assert_ne!(
                path.root(&change(tenants, 1).label, &leaf.encode()),
                Some(map.root())
            );
        }
    }
}

#[test]
fn path_among_ten_thousand_tenants_is_short() {
    let leaves = first_round(10_000);
    let map = Map::new(&leaves);
    assert!(
        leaves
            .by_label
            .keys()
            .all(|label| map.path(label).siblings.len() <= 32)
    );
}

#[test]
fn path_does_not_show_that_the_neighbour_is_unchanged() {
    let mut leaves = first_round(2);
    let neighbour = |leaves: &Leaves| Map::new(leaves).path(&change(0, 1).label).siblings.pop();
    let before = neighbour(&leaves);
    leaves
        .apply(2, &Changes::new([2; 32], Vec::new()))
        .expect("applies");
    assert_ne!(neighbour(&leaves), before);
}

#[test]
fn label_goes_only_after_its_removal() {
    let mut leaves = first_round(3);
    let round = |base| Round {
        seq: base + 1,
        time_ms: 0,
        changes: cid::Cid::default(),
        root: Map::new(&first_round(2)).root(),
        base,
        max_age_s: 0,
        labels: None,
    };
    let nothing = Changes::new([1; 32], Vec::new());
    assert!(leaves.clone().verify_next(&round(1), &nothing).is_err());
    let removal = Change {
        outcome: LeafOutcome::Removed,
        ..change(2, 6)
    };
    leaves
        .apply(2, &Changes::new([2; 32], vec![removal]))
        .expect("applies");
    assert_eq!(leaves.verify_next(&round(2), &nothing), Ok(()));
}

#[test]
fn refuses_two_leaves_a_shorter_log_and_a_fact_in_the_past() {
    for changes in [
        vec![change(0, 6), change(0, 7)],
        vec![change(0, 4)],
        vec![Change {
            size: 9,
            ..change(0, 3)
        }],
    ] {
        assert!(
            first_round(2)
                .apply(2, &Changes::new([2; 32], changes))
                .is_err()
        );
    }
}

#[test]
fn changes_keep_each_kind_of_fact() {
    let promise = |promise| FactKind::Promise {
        plan: "é b".to_owned(),
        promise,
    };
    let kinds = [
        promise(None),
        promise(Some(Promise {
            max_age_s: 2,
            interval_s: 1,
        })),
        FactKind::Receipt {
            id: 1,
            received_ms: u64::MAX,
        },
        FactKind::Left,
        FactKind::Revoked { from: 3 },
    ];
    let mut one = change(0, 1);
    one.facts.extend(kinds.map(|kind| Fact {
        seq: 7,
        time_ms: 8,
        kind,
    }));
    let changes = Changes::new([3; 32], vec![one]);
    assert_eq!(Changes::parse(&changes.encode()), Ok(changes));
}

#[test]
fn revocation_brings_back_the_earlier_promise() {
    let promise = |max_age_s| FactKind::Promise {
        plan: "nightly".to_owned(),
        promise: Some(Promise {
            max_age_s,
            interval_s: 1,
        }),
    };
    let mut summary = Summary::default();
    for (seq, kind) in (1..).zip([promise(90), promise(1), FactKind::Revoked { from: 2 }]) {
        summary.add(&Fact {
            seq,
            time_ms: 0,
            kind,
        });
    }
    assert_eq!(summary.max_age_s(), Some(90));
}
