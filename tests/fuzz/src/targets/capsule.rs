//! Text of a capsule: a parsed capsule contains exactly the epochs and identities of the text.

use secrecy::ExposeSecret;
use protocol::capsule::Capsule;

pub(crate) fn run(bytes: &[u8]) {
    let Ok(capsule) = Capsule::parse(bytes) else {
        return;
    };
    let mut text = String::from("# souverain capsule 1\n");
    for (epoch, identity) in capsule.iter() {
        let secret = identity.to_secret_string();
        text.push_str(&format!("# {epoch}\n{}\n", secret.expose_secret()));
    }
    assert_eq!(text.as_bytes(), bytes);
}
