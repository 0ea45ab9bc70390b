//! Options for exporting a tree.

use std::{path::PathBuf, time::SystemTime};

use crate::files::selection::FileRules;

/// Options for exporting a tree.
#[derive(Clone, Debug)]
pub struct TreeOptions {
    /// Home of this node. It is left out with a warning, because it contains the store and the keys.
    pub home: Option<PathBuf>,
    /// Leaves out unreadable files with a warning, instead of failing.
    pub skip_unreadable: bool,
    /// Takes unchanged times for unchanged content on every file system.
    pub trusts_times: bool,
    /// Chooses the files to export, unless the source is a single file.
    pub rules: FileRules,
    /// Function that returns the current time.
    pub clock: fn() -> SystemTime,
}

impl Default for TreeOptions {
    fn default() -> Self {
        Self {
            home: None,
            skip_unreadable: false,
            trusts_times: false,
            rules: FileRules::default(),
            clock: SystemTime::now,
        }
    }
}
