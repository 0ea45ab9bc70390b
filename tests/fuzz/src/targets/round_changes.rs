//! Changes of a round: they survive a round trip, each applied leaf has a path to the root, and no fact applies twice.

use delivery::format::round::{Change, Changes, LeafOutcome, Leaves, Map, parse_fresh_plans};

pub(crate) fn run(bytes: &[u8]) {
    assert!(
        parse_fresh_plans(bytes)
            .values()
            .all(|one| one.max_age_s > 0)
    );
    let Ok(changes) = Changes::parse(bytes) else {
        return;
    };
    assert_eq!(Changes::parse(&changes.encode()).as_ref(), Ok(&changes));
    let mut leaves = Leaves::default();
    if leaves.apply(1, &changes).is_err() {
        return;
    }
    assert_eq!(leaves.by_label.len(), changes.leaves.len());
    let map = Map::new(&leaves);
    for (label, leaf) in &leaves.by_label {
        assert_eq!(parse_fresh_plans(&leaf.encode()[89..]), leaf.fresh);
        assert_eq!(
            map.path(label).root(label, &leaf.encode()),
            Some(map.root())
        );
    }
    let may_repeat =
        |one: &Change| one.facts.is_empty() || one.restarts || one.outcome == LeafOutcome::Removed;
    assert!(leaves.apply(2, &changes).is_err() || changes.leaves.iter().all(may_repeat));
}
