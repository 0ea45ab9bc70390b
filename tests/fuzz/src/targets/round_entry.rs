//! Entries as rounds, joins and facts: each survives a round trip, so no entry of a tenant makes the changes of a round unreadable.

use delivery::format::round::{
    Change, Changes, Fact, Label, LeafOutcome, Round, joined_log, joining_subjects,
};
use protocol::log::entry::{EntryFields, UnverifiedEntry};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(entry) = UnverifiedEntry::parse(bytes) else {
        return;
    };
    let fields = entry.fields_unverified();
    if let Some(round) = Round::of(fields) {
        assert!(round.base < round.seq);
        let again = EntryFields {
            subject: round.subjects(),
            ..fields.clone()
        };
        assert_eq!(Round::of(&again), Some(round));
    }
    if let Some(key) = joined_log(&fields.subject) {
        assert_eq!(joined_log(&joining_subjects(&key)), Some(key));
    }
    let change = Change {
        label: Label([0; 32]),
        size: u64::MAX,
        root: [0; 32],
        outcome: LeafOutcome::Delivered,
        facts: Vec::from_iter(Fact::of(&entry.cid(), fields)),
        restarts: false,
    };
    let changes = Changes::new([0; 32], vec![change]);
    assert_eq!(Changes::parse(&changes.encode()), Ok(changes));
}
