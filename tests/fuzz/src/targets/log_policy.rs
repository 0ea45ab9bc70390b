//! Witness policies: all witnesses together are always a quorum, and adding a witness never breaks a quorum.

use protocol::log::policy::Policy;

pub(crate) fn run(bytes: &[u8]) {
    let Ok(policy) = Policy::parse(bytes) else {
        return;
    };
    assert!(policy.is_quorum(|_| true));
    let mut quorum = false;
    for count in 0..=policy.witnesses().len() {
        let now = policy.is_quorum(|witness| witness < count);
        assert!(now || !quorum);
        quorum = now;
    }
    assert!(quorum);
}
