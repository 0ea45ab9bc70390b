//! Arguments in whose place the name of a peer can stand.

use std::str::FromStr;

use snapshot::name::Name;

/// A peer id, an address or a key; or the name of the peer that has it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum OrName<T> {
    Value(T),
    Name(Name),
}

impl<T> OrName<T> {
    /// Returns the value that was parsed from `text`, or else `text` as a name, or else the error of the value.
    pub fn new<E>(text: &str, parsed: Result<T, E>) -> Result<Self, E> {
        let name = |error| text.parse().map(Self::Name).map_err(|_| error);
        parsed.map(Self::Value).or_else(name)
    }
}

impl<T: FromStr> FromStr for OrName<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        let text = protocol::text::trim(text);
        Self::new(text, text.parse())
    }
}
