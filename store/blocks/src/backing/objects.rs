//! Names of objects in the bucket.

use std::{
    fmt,
    path::{Path, PathBuf},
};

/// A random name. Objects never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ObjectId(pub [u8; 16]);

impl ObjectId {
    /// Directory of a home with the markers of its objects.
    pub const DIRECTORY: &str = "objects";

    /// Reads the form that `Display` writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let id = Self(u128::from_str_radix(text, 16).ok()?.to_be_bytes());
        (id.to_string() == text).then_some(id)
    }

    /// Returns the path of the file that keeps this object alive. Its writer chooses the content.
    #[must_use]
    pub fn marker(self, home: &Path) -> PathBuf {
        home.join(Self::DIRECTORY).join(self.to_string())
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", u128::from_be_bytes(self.0))
    }
}
