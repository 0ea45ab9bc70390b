//! Compares an object with the MD5 in its ETag, also if it is read in parts.

use md5::{Digest, Md5};
use snapshot::objects::{Checksum, Fetched};

#[derive(Default)]
pub(in crate::files) struct EtagCheck {
    hasher: Md5,
    len: u64,
    has_failed: bool,
}

impl EtagCheck {
    /// Takes the next part. An object of which a part is skipped is not checked.
    pub(in crate::files) fn add(&mut self, part: &Fetched) {
        self.has_failed |= part.checksum == Checksum::Differs;
        if let Checksum::Expected(md5) = part.checksum {
            self.hasher.update(&part.data);
            self.len += part.data.len() as u64;
            self.has_failed |=
                self.len == part.version.size && self.hasher.clone().finalize()[..] != md5;
        }
    }

    pub(in crate::files) fn has_failed(&self) -> bool {
        self.has_failed
    }
}
