//! Parts of the state of a server, their names, decrypted bodies and rows, and the tails of its logs.

use delivery::{
    state::{
        format::{Body, Part, PartName},
        is_row,
    },
    tail::Tail,
};

pub(crate) fn run(bytes: &[u8]) {
    if let Some(part) = Part::parse(bytes) {
        assert_eq!(Part::parse(&part.encode()), Some(part));
    }
    if let Some(name) = str::from_utf8(bytes).ok().and_then(PartName::parse) {
        assert_eq!(name.to_string().as_bytes(), bytes);
    }
    if let Some(tail) = Tail::parse(bytes) {
        assert_eq!(Tail::parse(&tail.encode()), Some(tail));
    }
    drop(Body::parse(bytes));
    drop(delivery::abridged::Cache::parse(bytes));
    let _ = is_row(bytes);
}
