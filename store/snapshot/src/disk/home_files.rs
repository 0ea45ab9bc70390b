//! Files by which a directory is recognised as a home.

use std::path::Path;

pub(crate) const NODE_KEY: &str = "node.key";
pub(crate) const SECRET_KEY: &str = "secret.key";
pub(crate) const VERSION: &str = "version";

/// Returns true if a directory looks like the home of a node, even an incomplete one: it has two of the files that
/// every home has.
#[must_use]
pub fn is_home(directory: &Path) -> bool {
    let _visit = store::backing::visit(directory);
    let has = |name: &&str| directory.join(name).symlink_metadata().is_ok();
    let files = [NODE_KEY, SECRET_KEY, VERSION].into_iter();
    files.filter(has).count() >= 2
}
