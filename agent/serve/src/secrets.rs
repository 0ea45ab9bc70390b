//! Encrypts what the server keeps of a request, with a secret that is not stored beside it.

use protocol::aead::Key;
use uuid::Uuid;
use zeroize::Zeroizing;

/// Start of a value in format 2. Format 1 has none, and no tag: it is the value under a key stream.
const MARK: &[u8] = b"souverain sealed 2\n";

/// Place of a value, outside of which it does not open.
#[derive(Clone, Copy)]
pub(crate) enum Place<'a> {
    /// Stored response to the request with this id.
    Response(&'a str),
    /// Name of the person of a job, or the key of its link.
    Job(Uuid),
}

impl Place<'_> {
    pub(crate) fn seal(self, secret: &[u8], plain: &[u8]) -> Vec<u8> {
        [MARK, &key(secret).seal(&self.name(), plain.to_vec())].concat()
    }

    /// Returns `None` for a changed value. The caller must parse the result, because that is the only check of format 1.
    pub(crate) fn open(self, secret: &[u8], stored: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        match stored.strip_prefix(MARK) {
            Some(sealed) => key(secret).open(&self.name(), sealed.to_vec()),
            None => Some(self.open_format_1(secret, stored)),
        }
        .map(Zeroizing::new)
    }

    fn name(self) -> String {
        match self {
            Self::Response(id) => format!("response {id}"),
            Self::Job(id) => format!("job {id}"),
        }
    }

    fn open_format_1(self, secret: &[u8], stored: &[u8]) -> Vec<u8> {
        let (purpose, parts) = match &self {
            Self::Response(id) => ("souverain 1 stored response", [secret, id.as_bytes()]),
            Self::Job(id) => (
                "souverain 1 request of a person",
                [&id.as_bytes()[..], secret],
            ),
        };
        let mut plain = vec![0; stored.len()];
        let mut hasher = blake3::Hasher::new_derive_key(purpose);
        hasher
            .update(parts[0])
            .update(parts[1])
            .finalize_xof()
            .fill(&mut plain);
        for (mask, byte) in plain.iter_mut().zip(stored) {
            *mask ^= byte;
        }
        plain
    }
}

fn key(secret: &[u8]) -> Key {
    Key::derive("souverain 2 secret of a request", secret)
}

#[cfg(test)]
mod tests {
    use data_encoding::HEXLOWER;

    use super::*;

    #[test]
    fn value_opens_only_unchanged_and_in_its_place() {
        let place = Place::Response("a");
        let sealed = place.seal(b"secret", b"{}");
        assert_eq!(*place.open(b"secret", &sealed).expect("opens"), b"{}");
        assert_eq!(place.open(b"other", &sealed), None);
        assert_eq!(Place::Response("b").open(b"secret", &sealed), None);
        for at in MARK.len()..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert_eq!(place.open(b"secret", &changed), None);
        }
    }

    #[test]
    fn opens_format_1() {
        for (place, stored) in [
            (Place::Response("a"), "e32da90aa57089"),
            (Place::Job(Uuid::max()), "2f231467bbfe09"),
        ] {
            let stored = HEXLOWER.decode(stored.as_bytes()).expect("decodes");
            assert_eq!(
                *place.open(b"secret", &stored).expect("opens"),
                br#"{"a":1}"#
            );
        }
    }
}
