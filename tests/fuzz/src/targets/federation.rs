//! The federation file, and invites.

use snapshot::federation::{Federation, Invite};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(federation) = Federation::parse(text) {
        assert_eq!(federation.to_string(), text);
    }
    if let Ok(invite) = text.parse::<Invite>() {
        let again: Invite = invite.to_string().parse().expect("an invite");
        assert_eq!(again, invite);
    }
}
