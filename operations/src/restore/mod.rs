//! Restores a snapshot into databases and directories.

mod format;
mod targets;

use crate::{Session, text::Printable};

pub use self::{format::Format, targets::parse_targets};

/// Reports remarks about data that is complete. They change no exit code, even if nobody can read them.
pub fn warn_of_cautions(session: &Session, cautions: &[String]) {
    for caution in cautions {
        let _ = session.caution("plain-format", Printable(caution));
    }
}
