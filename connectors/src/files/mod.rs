//! Connector for directories and files, which are stored as a tar.

use std::{ffi::OsStr, path::Path};

use protocol::manifest::Engine;
use snapshot::source::{Source, SourceError};

use crate::{Connector, SourceOptions};

pub mod archive;
pub mod compare;
mod path_list;
pub mod restore;
pub mod selection;
pub mod source;

/// First bytes of an SQLite database.
const SQLITE_MAGIC: &[u8; 16] = b"SQLite format 3\0";

pub(crate) const CONNECTOR: Connector = Connector {
    engine: Engine::TREE,
    prefixes: &[],
    noun: "a directory",
    takes_paths: true,
    open_source,
    open_target: |given| Ok(Box::new(restore::TreeTarget::open(Path::new(given)))),
};

pub(crate) fn open_source(
    given: &OsStr,
    index: u32,
    options: &SourceOptions,
) -> Result<Box<dyn Source>, SourceError> {
    let options = source::TreeOptions {
        home: options.home.clone(),
        skip_unreadable: options.skip_unreadable,
        trusts_times: options.trusts_times,
        rules: options.files.clone(),
        ..source::TreeOptions::default()
    };
    let opened = source::TreeSource::open(Path::new(given), index, options)?;
    Ok(Box::new(opened))
}
