//! Chooses the encoding of the streams of an export.
//!
//! Streams are UTF-8, so that other commands can read their text. They keep the encoding of the database only if it has no
//! conversion, or if the schema has bytes without a character: unlike a row, a name has no escape for these.

use std::{borrow::Cow, sync::Arc};

use tables::rows::stand_ins::has_stand_ins;

use crate::postgres::{
    charset::{Charset, SQL_ASCII, UTF8},
    failure::Failure,
    session,
};

#[derive(Clone, Debug)]
pub(super) struct StreamEncoding {
    charset: Arc<Charset>,
    /// True if the streams are UTF-8, and the database is not.
    is_converted: bool,
}

impl StreamEncoding {
    pub(super) fn choose(charset: &Arc<Charset>, scripts: &[&str]) -> Self {
        Self {
            is_converted: charset.converts() && !scripts.iter().any(|sql| has_stand_ins(sql)),
            charset: charset.clone(),
        }
    }

    pub(super) fn charset(&self) -> &Arc<Charset> {
        &self.charset
    }

    /// Returns true if the streams are UTF-8, and the database is not.
    pub(super) fn is_converted(&self) -> bool {
        self.is_converted
    }

    /// Returns the statements at the start of each script.
    pub(super) fn preamble(&self) -> String {
        let source = self.charset.name();
        session::preamble(if self.is_converted { UTF8 } else { source }, source)
    }

    /// Returns the bytes of SQL in a stream.
    pub(super) fn text<'a>(&self, sql: &'a str) -> Result<Cow<'a, [u8]>, Failure> {
        match self.is_converted {
            true => Ok(sql.as_bytes().into()),
            false => self.charset.encode(sql),
        }
    }

    /// Returns the bytes of a row in a stream. Uses `buffer` if they differ from those of the database.
    pub(super) fn row<'a>(&self, row: &'a [u8], buffer: &'a mut Vec<u8>) -> &'a [u8] {
        match self.is_converted {
            true => self.charset.convert_row(row, buffer),
            false => row,
        }
    }

    /// Returns a script for commands that need names and values as text.
    pub(super) fn to_utf8(&self, script: Vec<u8>) -> Result<String, Failure> {
        let name = self.charset.name();
        let may_be_utf8 = self.is_converted || [UTF8, SQL_ASCII].contains(&name);
        let text = String::from_utf8(script).ok().filter(|_| may_be_utf8);
        text.ok_or_else(|| {
            Failure::new(
                format!("the schema cannot be converted from the encoding {name} to UTF-8"),
                "correct the names and comments with wrong bytes; `export` of the whole database works as it is",
            )
        })
    }
}
