//! JSON connector: exports a file with objects as a table, from JSON Lines or from a JSON array.
//!
//! The columns are all names in the objects. The snapshot contains each object in one line, with the exact text of its
//! values.

pub mod object;
mod reader;
mod source;
pub(crate) mod string;

pub use reader::{JsonError, Layout, Reader};

use std::{ffi::OsStr, os::unix::ffi::OsStrExt, path::Path};

use protocol::manifest::Engine;
use snapshot::source::{Source, SourceError};

use crate::{Connector, plain};

const LINES_PREFIX: &str = "jsonl:";
const ARRAY_PREFIX: &str = "json:";

/// JSON Lines: an object per line.
pub(crate) const LINES_CONNECTOR: Connector = Connector {
    engine: Engine::JSONL,
    prefixes: &[LINES_PREFIX],
    noun: "a JSON Lines file",
    takes_paths: true,
    open_source: |given, index, _| open_source(given, LINES_PREFIX, Layout::Lines, index),
    open_target: plain::refuse_url,
};

/// A JSON array of objects.
pub(crate) const ARRAY_CONNECTOR: Connector = Connector {
    engine: Engine::JSON,
    prefixes: &[ARRAY_PREFIX],
    noun: "a JSON file",
    takes_paths: true,
    open_source: |given, index, _| open_source(given, ARRAY_PREFIX, Layout::Array, index),
    open_target: plain::refuse_url,
};

fn open_source(
    given: &OsStr,
    prefix: &str,
    layout: Layout,
    index: u32,
) -> Result<Box<dyn Source>, SourceError> {
    let path = given.as_bytes().strip_prefix(prefix.as_bytes());
    let path = Path::new(OsStr::from_bytes(path.unwrap_or_default()));
    Ok(Box::new(source::JsonSource::open(path, index, layout)?))
}
