//! CSV connector: exports a file as a table.
//!
//! All columns are text. As in PostgreSQL, nothing stands for NULL, and `""` for empty text. The snapshot contains each row as a
//! JSON object, because a row in a snapshot is one line.

mod source;
mod stored;

pub use stored::judge_header;

use std::ffi::OsStr;

use protocol::manifest::Engine;
use snapshot::{
    source::{Source, SourceError},
    target::{TableFormat, Target, TargetError},
};
use system::names;
use tables::{convert::Converter, rows::RowSyntax};

use crate::{
    SourceOptions,
    connector::{About, Connector, Dbms},
    json, table_file,
};

const PREFIX: &str = "csv:";

/// Returns true if the name of a source is that of a CSV file.
#[must_use]
pub fn is_source(given: &OsStr) -> bool {
    given.as_encoded_bytes().starts_with(PREFIX.as_bytes())
}

pub(crate) struct Csv;

impl Connector for Csv {
    fn about(&self) -> About {
        About {
            has_types: false,
            renaming_hint: Some(
                "if the first line of the file is a row, pass `--no-header` where the file is read; otherwise rename the column",
            ),
            ..About::table_file(Engine::CSV, PREFIX, ["CSV", "a CSV file"], TableFormat::Csv)
        }
    }

    fn open_source(
        &self,
        given: &OsStr,
        index: u32,
        options: &SourceOptions,
    ) -> Result<Box<dyn Source>, SourceError> {
        let path = given.as_encoded_bytes().strip_prefix(PREFIX.as_bytes());
        let path = names::path(path.unwrap_or_default());
        Ok(Box::new(source::CsvSource::open(path, index, options)?))
    }

    fn open_target(&self, given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
        table_file::refuse_url(given)
    }

    fn argument(&self, place: &[&str]) -> Option<String> {
        self.about().with_prefix(place)
    }

    fn syntax(&self) -> Option<RowSyntax> {
        Some(json::syntax::SYNTAX)
    }

    fn converter(&self) -> Option<&'static dyn Converter> {
        Some(&json::convert::Values)
    }

    fn dbms(&self) -> Option<&dyn Dbms> {
        None
    }
}
