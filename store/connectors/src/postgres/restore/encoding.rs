//! Encodings of the streams, of the exported database, and of the target.

use std::borrow::Cow;

use super::statement::{Kind, Statement};
use crate::postgres::{
    charset::{Charset, SQL_ASCII, UTF8},
    failure::{Failure, code},
    script,
    session::SOURCE_ENCODING,
};

/// Number of bytes at the start of a schema that name its encodings.
const HEAD_LEN: usize = 256;

#[derive(Clone, Debug)]
pub(super) struct Encodings {
    streams: String,
    source: String,
}

/// Returns the encoding of the exported database, given the start of its schema.
pub(crate) fn source_encoding(schema: &[u8]) -> String {
    Encodings::read(schema).source
}

/// Returns true if the streams of a database are text in UTF-8, as far as its schema shows.
pub(crate) fn is_utf8(schema: &[u8]) -> bool {
    let streams = Encodings::read(schema).streams;
    [UTF8, SQL_ASCII].contains(&streams.as_str()) && std::str::from_utf8(schema).is_ok()
}

impl Encodings {
    /// Reads the first settings of a schema.
    pub(super) fn read(schema: &[u8]) -> Self {
        let head = &schema[..schema.len().min(HEAD_LEN)];
        let (mut streams, mut source) = (UTF8.to_owned(), None);
        for range in script::statements(head).unwrap_or_default() {
            let sql = String::from_utf8_lossy(&head[range]).into_owned();
            let Kind::Setting { name, value } = Statement::parse(sql).kind else {
                break;
            };
            // The name goes into statements and messages.
            let is_name = value
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'_');
            match name.as_str() {
                "client_encoding" if is_name => streams = value,
                SOURCE_ENCODING if is_name => source = Some(value),
                _ => {}
            }
        }
        let source = source.unwrap_or_else(|| streams.clone());
        Self { streams, source }
    }

    /// Refuses a target that would give the bytes of the streams another meaning.
    pub(super) fn check(&self, target: &Charset) -> Result<(), Failure> {
        let fits = [UTF8, SQL_ASCII, target.name()].contains(&self.streams.as_str());
        match fits || target.name() == SQL_ASCII {
            true => Ok(()),
            false => Err(self.mismatch(target, "the snapshot cannot be converted")),
        }
    }

    /// Returns the text of SQL in a stream. The client turns it into the bytes of the target.
    pub(super) fn decode<'a>(&self, sql: &'a [u8], target: &Charset) -> Cow<'a, str> {
        match (self.streams == UTF8, self.source == UTF8) {
            (true, true) => Charset::utf8().decode(sql),
            (true, false) => String::from_utf8_lossy(sql),
            (false, _) => target.decode(sql),
        }
    }

    pub(super) fn are_all_utf8(&self, target: &Charset) -> bool {
        self.streams == UTF8 && self.source == UTF8 && target.name() == UTF8
    }

    /// Returns the option of COPY for the rows.
    pub(super) fn copy_option(&self, target: &Charset) -> Option<&'static str> {
        (self.streams == UTF8 && target.converts()).then_some("ENCODING 'UTF8'")
    }

    /// Returns true if rows can have escapes for bytes of the source, which would mean something else in the target.
    pub(super) fn forbids_escapes(&self, target: &Charset) -> bool {
        self.source != self.streams && self.source != target.name()
    }

    pub(super) fn mismatch(&self, target: &Charset, problem: &str) -> Failure {
        let (source, target) = (&self.source, target.name());
        Failure::new(
            format!("{problem}: the source has the encoding {source}, and the target {target}"),
            format!(
                "import into a database with the same encoding: createdb --template=template0 --encoding={source} --locale=C NAME"
            ),
        )
    }

    /// Adds the encodings to an error that their difference explains.
    pub(super) fn explain(&self, target: &Charset, failure: Failure) -> Failure {
        let codes = [code::INVALID_BYTES, code::UNTRANSLATABLE_CHARACTER];
        match failure.is(&codes) && self.source != target.name() {
            true => self.mismatch(target, &failure.to_string()),
            false => failure,
        }
    }
}
