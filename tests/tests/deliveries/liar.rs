//! An operator that signs false rounds with the real key of its server.

use std::{fs, path::Path};

use delivery::{
    format::round::{Change, Changes, Fact, FactKind, LeafOutcome, Map, Round, commit_labels},
    rounds::RoundLog,
};
use protocol::log::entry::Action;
use tlog::{Event, OwnLog, statement::stored::digest};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lie {
    /// The root lacks the tenant.
    Dropped,
    /// Auditors get a second leaf for the tenant, and the root has that one.
    TwoLeaves,
    /// The leaf has a delivery that the tenant's log lacks.
    Invented,
    /// The leaves stay as they were.
    Stale,
    Removed,
}

/// Signs a round with a lie about a tenant.
pub(crate) fn sign_round(server: &Path, tenant: &str, time_ms: u64, lie: Lie) -> Round {
    let log = RoundLog::open(server).expect("opens").expect("exists");
    let (label, _) = log
        .names()
        .into_iter()
        .find(|(_, name)| name == tenant)
        .expect("a tenant");
    let mut leaves = log.leaves().expect("reads");
    let base = leaves.seq;
    let seq = log.reader().expect("opens").head().size;
    let leaf = &leaves.by_label[&label];
    let same = Change {
        label,
        size: leaf.size,
        root: leaf.root,
        outcome: leaf.outcome,
        facts: Vec::new(),
        restarts: false,
    };
    let delivery = Fact {
        seq: 1,
        time_ms,
        kind: FactKind::Delivery {
            plan: "nightly".to_owned(),
            id: 7,
        },
    };
    let change = match lie {
        Lie::Dropped | Lie::Stale => None,
        Lie::TwoLeaves | Lie::Invented => Some(Change {
            facts: vec![delivery],
            restarts: true,
            ..same.clone()
        }),
        Lie::Removed => Some(Change {
            outcome: LeafOutcome::Removed,
            ..same.clone()
        }),
    };
    let mut changes = Changes::new([1; 32], Vec::from_iter(change));
    leaves.apply(seq, &changes).expect("applies");
    changes
        .leaves
        .extend((lie == Lie::TwoLeaves).then_some(same));
    fs::write(log.changes_file(seq), changes.encode()).expect("writes");
    let hosted = Vec::from_iter(leaves.by_label.keys().copied());
    let mut round = leaves.round(base, time_ms, digest(&changes.encode()));
    if lie == Lie::Dropped {
        leaves.by_label.remove(&label);
        round.root = Map::new(&leaves).root();
        round.labels = Some(commit_labels(&round.root, &hosted));
    }
    let event = Event {
        subject: round.subjects(),
        ..Event::success(Action::ROUND)
    };
    let session = *b"\x01\x9b\x7c\x5e\x9d\x08\x7c\xc3\x98\xc4\xdc\x0c\x0c\x07\x39\x8f";
    OwnLog::new(&log.home().expect("opens"), session)
        .record(time_ms, &[event])
        .expect("signs");
    round
}
