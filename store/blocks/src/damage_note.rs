//! The empty file by which a reader says that it has met damage.

use std::path::Path;

use crate::{backing, disk::private_file};

pub(crate) const FILE: &str = "damage-seen";

/// Creates the file, unless the home is not writable.
pub(crate) fn leave(home: &Path) {
    let created = private_file().create(true).open(home.join(FILE));
    if let Err(error) = created.and_then(|_| backing::commit(home)) {
        tracing::debug!(%error, "cannot note damage");
    }
}
