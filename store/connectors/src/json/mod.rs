//! JSON connector: exports a file with objects as a table, from JSON Lines or from a JSON array.
//!
//! The columns are all names in the objects. The snapshot contains each object in one line, with the exact text of its
//! values.

pub(crate) mod convert;

mod reader;
mod source;
pub(crate) mod syntax;

pub use reader::{JsonError, Layout, Reader};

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
    table_file,
};

pub(crate) struct Json(pub(crate) Layout);

impl Connector for Json {
    fn about(&self) -> About {
        let about = match self.0 {
            Layout::Lines => About::table_file(
                Engine::JSONL,
                "jsonl:",
                ["JSON Lines", "a JSON Lines file"],
                TableFormat::Jsonl,
            ),
            Layout::Array => About::table_file(
                Engine::JSON,
                "json:",
                ["JSON", "a JSON file"],
                TableFormat::Json,
            ),
        };
        About {
            renaming_hint: Some(
                "the keys of the objects become columns: make the identifier a value, as in [{\"email\": …}, …]",
            ),
            ..about
        }
    }

    fn open_source(
        &self,
        given: &OsStr,
        index: u32,
        _: &SourceOptions,
    ) -> Result<Box<dyn Source>, SourceError> {
        let prefix = self.about().prefix.unwrap_or_default();
        let path = given.as_encoded_bytes().strip_prefix(prefix.as_bytes());
        let path = names::path(path.unwrap_or_default());
        Ok(Box::new(source::JsonSource::open(path, index, self.0)?))
    }

    fn open_target(&self, given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
        table_file::refuse_url(given)
    }

    fn argument(&self, place: &[&str]) -> Option<String> {
        self.about().with_prefix(place)
    }

    fn syntax(&self) -> Option<RowSyntax> {
        Some(syntax::SYNTAX)
    }

    fn converter(&self) -> Option<&'static dyn Converter> {
        Some(&convert::Values)
    }

    fn dbms(&self) -> Option<&dyn Dbms> {
        None
    }
}
