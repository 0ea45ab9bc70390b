//! Parts of a log of rounds: none breaks a replica, or accuses the log of the seeds, which has one history.

use delivery::{format::wire::Answer, rounds::Replica};

pub(crate) fn run(bytes: &[u8]) {
    let Some(Answer::Rounds(part)) = Answer::parse(bytes) else {
        return;
    };
    let home = tempfile::tempdir().expect("a folder");
    let Ok(replica) = Replica::in_home(home.path(), &part.origin) else {
        return;
    };
    // The second time, the replica has entries to compare.
    for _ in 0..2 {
        let answer = Answer::Rounds(replica.answer(&part).expect("answers"));
        assert_eq!(Answer::parse(&answer.encode()), Some(answer));
        assert!(replica.size().expect("reads") <= part.entries.len() as u64);
        assert!(replica.fork().expect("reads").is_none());
    }
}
