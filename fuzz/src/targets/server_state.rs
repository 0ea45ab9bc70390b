//! Parts of the state of a server, their names and their decrypted bodies.

use delivery::state::format::{Body, Part, PartName};

pub(crate) fn run(bytes: &[u8]) {
    if let Some(part) = Part::parse(bytes) {
        assert_eq!(Part::parse(&part.encode()), Some(part));
    }
    if let Some(name) = str::from_utf8(bytes).ok().and_then(PartName::parse) {
        assert_eq!(name.to_string().as_bytes(), bytes);
    }
    drop(Body::parse(bytes));
}
