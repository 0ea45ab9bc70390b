//! Class keys: a parsed key is printed as the same text.

use secrecy::ExposeSecret;
use protocol::keys::{ClassIdentity, ClassRecipient};

pub(crate) fn run(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(identity) = text.parse::<ClassIdentity>() {
        let secret = identity.to_secret_string();
        assert!(secret.expose_secret().eq_ignore_ascii_case(text));
        let again: ClassIdentity = secret.expose_secret().parse().expect("just printed");
        assert!(again.to_public() == identity.to_public());
    }
    if let Ok(recipient) = text.parse::<ClassRecipient>() {
        let printed = recipient.to_string();
        assert!(printed.eq_ignore_ascii_case(text));
        assert!(printed.parse::<ClassRecipient>().expect("just printed") == recipient);
    }
}
