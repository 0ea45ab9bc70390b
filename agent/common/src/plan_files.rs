//! The files that a plan has in `HOME/plans/`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::Error;

/// Replaces a file of a plan, unless it has this content. Durable on return.
pub fn keep(home: &Path, plan: &str, extension: &str, content: &[u8]) -> Result<(), Error> {
    let path = path(home, plan, extension);
    if fs::read(&path).is_ok_and(|kept| kept == content) {
        return Ok(());
    }
    crate::shared_state::write_file(&path, content)
}

/// Returns the path of a file of a plan, whose name is a valid tag.
pub fn path(home: &Path, plan: &str, extension: &str) -> PathBuf {
    home.join("plans").join(format!("{plan}.{extension}"))
}
