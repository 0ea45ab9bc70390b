//! Keys of rows. The operator's secret encrypts one random key, from which all others derive.

pub(crate) use protocol::aead::Key;

/// The secret is not stretched, so it has to be random.
pub(crate) const SECRET_SIZE_MIN: usize = 32;

/// Returns `None` for a short secret. Space around it and a byte order mark do not count, because editors add them.
pub(crate) fn from_secret(secret: &str) -> Option<Key> {
    let secret = secret.trim_start_matches('\u{feff}').trim();
    (secret.len() >= SECRET_SIZE_MIN)
        .then(|| Key::derive("souverain shared state 1", secret.as_bytes()))
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the system has random numbers");
    bytes
}

/// Returns an id for a row. A sequence would repeat its numbers after a restore.
pub(crate) fn random_id() -> i64 {
    i64::from_be_bytes(random()) & i64::MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_survives_an_editor() {
        let tag = |secret: &str| from_secret(secret).map(|key| key.tag("", &[]));
        let secret = "s".repeat(SECRET_SIZE_MIN);
        assert!(tag(&secret).is_some());
        assert_eq!(tag(&format!("\u{feff}{secret}\r\n")), tag(&secret));
        assert_eq!(tag(&secret[1..]), None);
    }
}
