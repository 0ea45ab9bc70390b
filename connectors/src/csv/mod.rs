//! CSV connector: exports a file as a table.
//!
//! All columns are text. As in PostgreSQL, nothing stands for NULL, and `""` for empty text. The snapshot contains each row as a
//! JSON object, because a row in a snapshot is one line.
//!
//! [`Reader`] takes a sample of the text. `survey` splits it by each separator, `title` finds the header in the result, and
//! `detect` chooses among the results. `parser` then splits the whole file.

mod detect;
mod doubts;
mod error;
mod finding;
mod foreign;
mod header;
mod options;
mod parser;
mod reader;
mod source;
mod stored;
mod survey;
#[cfg(test)]
mod tests;
mod title;

pub use error::CsvError;
pub use finding::{Doubt, Finding, Findings};
pub use options::{CsvOptions, Separator};
pub use reader::Reader;
pub use stored::{HeaderVerdict, judge_header};

use std::{ffi::OsStr, os::unix::ffi::OsStrExt, path::Path};

use protocol::manifest::Engine;

use crate::{Connector, plain};

const PREFIX: &str = "csv:";

pub(crate) const CONNECTOR: Connector = Connector {
    engine: Engine::CSV,
    prefixes: &[PREFIX],
    noun: "a CSV file",
    takes_paths: true,
    open_source: |given, index, options| {
        let path = given.as_bytes().strip_prefix(PREFIX.as_bytes());
        let path = Path::new(OsStr::from_bytes(path.unwrap_or_default()));
        Ok(Box::new(source::CsvSource::open(path, index, options)?))
    },
    open_target: plain::refuse_url,
};
