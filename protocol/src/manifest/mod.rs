//! Manifests describe the content of a snapshot, and list its blocks.
//!
//! A manifest is a text with one record per line. Each record begins with a keyword, followed by words that `sh`
//! and `awk` can read, or by a JSON object. `stream` lines contain both: a number, the file to which `recover.sh`
//! writes the stream, and a JSON object. Each of them is followed by the `list` lines of its segment lists.

mod format1;
mod warning;

use std::{borrow::Cow, collections::HashSet, fmt};

use cid::Cid;
use serde::{Deserialize, Serialize};

pub use self::warning::{SourceWarning, WarningKind};
use crate::{
    block::{digest_of, raw_cid},
    capsule::Mode,
    content::ContentKey,
    dialect::Dialect,
    list::{List, Segment},
    selection::Selection,
};

/// First line of a manifest of this version.
pub const HEADER: &str = "souverain manifest 2";
/// Maximum size of the plaintext in bytes.
pub const MANIFEST_SIZE_MAX: usize = crate::seal::PLAIN_SIZE_MAX;

/// Maximum number of the characters `,`, `[` and `{`. It limits the memory that a parsed manifest needs.
const ELEMENTS_MAX: usize = 1 << 21;

/// Returns true if readers would refuse the text because of its size.
#[must_use]
pub fn is_too_large(text: &[u8]) -> bool {
    let is_element = |byte: &&u8| matches!(byte, b',' | b'[' | b'{');
    text.len() > MANIFEST_SIZE_MAX || text.iter().filter(is_element).count() > ELEMENTS_MAX
}

/// Version of the snapshot format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// See [`crate::format1`].
    V1,
    V2,
}

/// Content of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    pub snapshot: SnapshotMeta,
    pub sources: Vec<SourceMeta>,
    /// Streams in the order in which they are restored.
    pub streams: Vec<Stream>,
}

/// Origin of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SnapshotMeta {
    /// Start of the export, RFC 3339 in UTC.
    pub created: String,
    pub mode: Mode,
    /// Peer id of the node that created the snapshot.
    pub node: String,
    /// Name and version of the program that created the snapshot.
    pub program: String,
    /// Session id of the export, a UUIDv7.
    pub session: String,
    /// Key of the content hashes in hexadecimal; see [`Manifest::content_key`]. Empty in format 1.
    #[serde(skip_serializing_if = "String::is_empty", default)]
    pub key: String,
    /// Labels that the user chose, sorted.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub tags: Vec<String>,
}

impl SnapshotMeta {
    fn is_valid(&self) -> bool {
        ContentKey::parse(&self.key).is_some()
            && self.tags.iter().all(|tag| is_tag(tag))
            && self.tags.is_sorted_by(|a, b| a < b)
    }
}

/// Maximum length of a tag in bytes.
const TAG_LEN_MAX: usize = 64;

/// Returns true if a label can be a tag: 1 to 64 bytes without control characters, spaces, `.`, `/`, `:`, `~` and
/// `,`, so that it is neither a path nor another name of a snapshot.
#[must_use]
pub fn is_tag(label: &str) -> bool {
    let is_valid = |c: char| !c.is_control() && !c.is_whitespace() && !"./:~,".contains(c);
    (1..=TAG_LEN_MAX).contains(&label.len()) && label.chars().all(is_valid)
}

/// Maximum length of the name of an engine, in bytes.
const ENGINE_LEN_MAX: usize = 32;

/// Kind of a source. Later versions add engines, so readers must accept unknown names.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Engine(Cow<'static, str>);

/// Error for names of engines that are not 1 to 32 lowercase letters and digits.
#[derive(Debug, thiserror::Error)]
#[error("invalid name of an engine")]
pub struct InvalidEngine;

impl Engine {
    /// A directory or a file.
    pub const TREE: Self = Self::named("tree");
    /// A SQLite database.
    pub const SQLITE: Self = Self::named("sqlite");
    /// A PostgreSQL database.
    pub const POSTGRES: Self = Self::named("postgres");
    /// A CSV file.
    pub const CSV: Self = Self::named("csv");
    /// A file with JSON Lines.
    pub const JSONL: Self = Self::named("jsonl");
    /// A JSON file with an array of objects.
    pub const JSON: Self = Self::named("json");

    /// Returns the engine of a connector. `name` must be 1 to 32 lowercase letters and digits.
    #[must_use]
    pub const fn named(name: &'static str) -> Self {
        Self(Cow::Borrowed(name))
    }
}

impl TryFrom<String> for Engine {
    type Error = InvalidEngine;

    fn try_from(name: String) -> Result<Self, InvalidEngine> {
        let is_valid = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
        match (1..=ENGINE_LEN_MAX).contains(&name.len()) && name.bytes().all(is_valid) {
            true => Ok(Self(name.into())),
            false => Err(InvalidEngine),
        }
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceMeta {
    pub engine: Engine,
    /// Short name, for example of a directory or a database.
    pub name: String,
    /// Version of the engine, if it has one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub version: Option<String>,
    /// Part of the source that was exported.
    #[serde(skip_serializing_if = "Selection::is_everything", default)]
    pub selection: Selection,
    /// Parts of the source that could not be exported unchanged, such as files that changed while they were read.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub warnings: Vec<SourceWarning>,
    /// SQL statements that restore owners and privileges. They are in no stream, because they need the roles of a server.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub grants: Vec<String>,
    /// Dialect of a CSV file, unless it is the default.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub dialect: Option<Dialect>,
}

/// Type of the content of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StreamKind {
    /// A file tree as a tar archive.
    Tree,
    /// SQL to run before inserting rows: types and tables.
    Before,
    /// Rows of a table.
    Table,
    /// SQL to run after inserting rows: sequences, indexes, constraints and triggers.
    After,
}

/// Column of a table. Expressions are in the SQL of the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Column {
    pub name: String,
    #[serde(rename = "type")]
    pub native_type: String,
    /// True if the column refuses NULL.
    #[serde(skip_serializing_if = "is_false", default)]
    pub required: bool,
    /// Expression for the default value.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub default: Option<String>,
    /// Expression of a generated column.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub generated: Option<String>,
    /// `always` or `by default`, for an identity column.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub identity: Option<String>,
    /// Collation, if it is not the default of the type.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub collation: Option<String>,
    /// Values of an enumerated type, in their order.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub labels: Vec<String>,
}

/// Unique, primary and foreign keys of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TableKeys {
    /// Columns of the primary key.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub primary: Vec<String>,
    /// Columns of each unique constraint or unique index without conditions.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub unique: Vec<Vec<String>>,
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub foreign: Vec<ForeignKey>,
}

impl TableKeys {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForeignKey {
    pub columns: Vec<String>,
    /// Name of the referenced table, as in [`StreamMeta::name`].
    pub table: String,
    /// Referenced columns, in the order of `columns`. Empty if they are the primary key of the table.
    pub references: Vec<String>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_false(value: &bool) -> bool {
    !value
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StreamMeta {
    /// Index of the source in [`Manifest::sources`].
    pub source: u32,
    pub kind: StreamKind,
    /// Name of the table, or of the source for other streams. Unique for each source and kind.
    pub name: String,
    /// Length in bytes of the part before the first row, which `psql` or `sqlite3` needs to read the rows.
    pub head: u32,
    /// Length in bytes of the part after the last row.
    pub tail: u32,
    /// Length of the whole stream in bytes.
    pub bytes: u64,
    /// Number of rows, if the stream is a table.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub rows: Option<u64>,
    /// Columns of a table, in the order of the values in a row. Generated columns, which have no value there, come
    /// last.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub columns: Vec<Column>,
    /// Keys of a table.
    #[serde(skip_serializing_if = "TableKeys::is_empty", default)]
    pub keys: TableKeys,
    /// Content hash in hexadecimal; see [`crate::content`]. Readers cannot rely on it: it serves to compare streams.
    pub content: String,
}

impl StreamMeta {
    /// Iterates over the columns that have a value in each row.
    pub fn row_columns(&self) -> impl Iterator<Item = &Column> {
        let is_generated = |column: &&Column| column.generated.is_some();
        self.columns
            .iter()
            .filter(move |column| !is_generated(column))
    }
}

/// A stream and its segment lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stream {
    /// File to which `recover.sh` appends the stream.
    pub file: String,
    pub meta: StreamMeta,
    pub lists: Vec<ListRef>,
    /// Lists of the path index, if the stream is a file tree; see [`crate::paths`].
    pub index: Vec<ListRef>,
}

impl Stream {
    /// Returns the path index as a stream of its own, if the stream has one.
    #[must_use]
    pub fn path_index(&self) -> Option<Self> {
        // Nothing else limits the sum in a malicious manifest.
        let bytes = self.index.iter().map(|list| list.bytes);
        let bytes = bytes.fold(0, u64::saturating_add);
        (!self.index.is_empty()).then(|| Self {
            file: self.file.clone(),
            meta: StreamMeta {
                bytes,
                ..self.meta.clone()
            },
            lists: self.index.clone(),
            index: Vec::new(),
        })
    }
}

/// Reference to an encrypted segment list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListRef {
    pub block: [u8; 32],
    /// Length of the decrypted list in bytes.
    pub len: u32,
    pub extents: u32,
    /// Number of bytes of the stream in its extents.
    pub bytes: u64,
    /// Format of the list, which is that of its manifest.
    pub format: Format,
}

impl ListRef {
    /// Refers to a new list. `sealed` is its encrypted text.
    #[must_use]
    pub fn new(sealed: &Segment, list: &List) -> Self {
        Self {
            block: sealed.block,
            len: sealed.len,
            extents: list.extents,
            bytes: list.bytes,
            format: Format::V2,
        }
    }

    /// Returns the CID of the encrypted list.
    #[must_use]
    pub fn cid(&self) -> Cid {
        raw_cid(&self.block)
    }
}

/// Errors of parsing a manifest.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("the manifest is of a later format version")]
    FutureVersion,
    #[error("the manifest is too large")]
    TooLarge,
    #[error("the snapshot has an invalid key or tag")]
    InvalidSnapshot,
    #[error("line {line} of the manifest is malformed")]
    Malformed {
        /// Line number, from 1.
        line: usize,
    },
    /// A line contradicts others, or contains an unsafe file name.
    #[error("line {line} of the manifest is invalid: {what}")]
    Inconsistent {
        /// Line number, from 1.
        line: usize,
        what: &'static str,
    },
}

impl Manifest {
    #[must_use]
    pub fn format(&self) -> Format {
        match self.snapshot.key.is_empty() {
            true => Format::V1,
            false => Format::V2,
        }
    }

    /// Returns the key of the content hashes. Format 1 has none, so it gets one that derives from its manifest.
    #[must_use]
    pub fn content_key(&self) -> ContentKey {
        ContentKey::parse(&self.snapshot.key).unwrap_or_else(|| format1::content_key(self))
    }

    /// Encodes the manifest as text.
    #[must_use]
    pub fn encode(&self) -> String {
        let header = match self.format() {
            Format::V1 => format1::HEADER,
            Format::V2 => HEADER,
        };
        let mut out = format!("{header}\nsnapshot {}\n", json(&self.snapshot));
        for source in &self.sources {
            out.push_str(&format!("source {}\n", json(source)));
        }
        for (number, stream) in self.streams.iter().enumerate() {
            out.push_str(&format!(
                "stream {number} {} {}\n",
                stream.file,
                json(&stream.meta)
            ));
            let lists = stream.lists.iter().map(|list| ("list", list));
            let index = stream.index.iter().map(|list| ("index", list));
            for (keyword, list) in lists.chain(index) {
                out.push_str(&format!(
                    "{keyword} {} {} {} {}\n",
                    list.cid(),
                    list.len,
                    list.extents,
                    list.bytes
                ));
            }
        }
        out
    }

    /// Parses a manifest. Refuses texts that [`Manifest::encode`] would not write.
    pub fn parse(bytes: &[u8]) -> Result<Self, ManifestError> {
        let malformed = |line| ManifestError::Malformed { line };
        if is_too_large(bytes) {
            return Err(ManifestError::TooLarge);
        }
        let text = std::str::from_utf8(bytes).map_err(|_| malformed(1))?;
        let mut lines = text.split('\n').enumerate().map(|(i, line)| (i + 1, line));
        let is_valid = match lines.next() {
            Some((_, HEADER)) => SnapshotMeta::is_valid,
            Some((_, format1::HEADER)) => format1::allows_snapshot,
            Some((_, other)) if other.starts_with("souverain manifest ") => {
                return Err(ManifestError::FutureVersion);
            }
            _ => return Err(malformed(1)),
        };
        let snapshot = lines
            .next()
            .and_then(|(_, line)| line.strip_prefix("snapshot "));
        let snapshot: SnapshotMeta = snapshot
            .and_then(|s| serde_json::from_str(s).ok())
            .ok_or(malformed(2))?;
        if !is_valid(&snapshot) {
            return Err(ManifestError::InvalidSnapshot);
        }
        let mut manifest = Self {
            snapshot,
            sources: Vec::new(),
            streams: Vec::new(),
        };
        for (number, line) in lines {
            if line.is_empty() {
                break;
            }
            manifest.take_line(line).ok_or(malformed(number))?;
            manifest
                .check_last()
                .map_err(|what| ManifestError::Inconsistent { line: number, what })?;
        }
        manifest.check_streams()?;
        // This refuses other encodings of the same content: another order of keys, spaces, or a missing last
        // newline.
        let again = manifest.encode();
        if again == text {
            return Ok(manifest);
        }
        let same = again
            .split('\n')
            .zip(text.split('\n'))
            .take_while(|(a, b)| a == b)
            .count();
        Err(malformed(same + 1))
    }

    fn take_line(&mut self, line: &str) -> Option<()> {
        let (keyword, rest) = line.split_once(' ')?;
        let format = self.format();
        let is_old = format == Format::V1;
        match keyword {
            "source" if self.streams.is_empty() => {
                let source: SourceMeta = serde_json::from_str(rest).ok()?;
                if source.version.as_deref() == Some("")
                    || (is_old && !format1::allows_source(&source))
                {
                    return None;
                }
                self.sources.push(source);
            }
            "stream" => {
                let mut words = rest.splitn(3, ' ');
                let _number = words.next()?;
                let file = words.next()?.to_owned();
                let meta = serde_json::from_str(words.next()?).ok()?;
                let stream = Stream {
                    file,
                    meta,
                    lists: Vec::new(),
                    index: Vec::new(),
                };
                if is_old && !format1::allows_stream(&stream) {
                    return None;
                }
                self.streams.push(stream);
            }
            "list" => self
                .streams
                .last_mut()?
                .lists
                .push(parse_list(rest, format)?),
            "index" if !is_old => self
                .streams
                .last_mut()?
                .index
                .push(parse_list(rest, format)?),
            _ => return None,
        }
        Some(())
    }

    fn check_last(&self) -> Result<(), &'static str> {
        let Some(stream) = self.streams.last() else {
            return Ok(());
        };
        if stream.meta.source as usize >= self.sources.len() {
            return Err("the source does not exist");
        }
        if !is_safe_file(&stream.file) {
            return Err("the file name is not safe");
        }
        if u64::from(stream.meta.head) + u64::from(stream.meta.tail) > stream.meta.bytes {
            return Err("head and tail are longer than the stream");
        }
        if (stream.meta.kind == StreamKind::Table) != stream.meta.rows.is_some() {
            return Err("tables must have a number of rows, and other streams must not");
        }
        let has_columns = !stream.meta.columns.is_empty() || !stream.meta.keys.is_empty();
        if stream.meta.kind != StreamKind::Table && has_columns {
            return Err("only tables have columns and keys");
        }
        if stream.meta.kind != StreamKind::Tree && !stream.index.is_empty() {
            return Err("only file trees have a path index");
        }
        Ok(())
    }

    /// Checks that the streams are consistent with each other and with their lists.
    fn check_streams(&self) -> Result<(), ManifestError> {
        let mut names = HashSet::new();
        let mut files = HashSet::new();
        let mut line = 2 + self.sources.len();
        let mut last: Option<&Stream> = None;
        for stream in &self.streams {
            line += 1;
            let inconsistent = |what| ManifestError::Inconsistent { line, what };
            let (meta, file) = (&stream.meta, stream.file.as_str());
            match last {
                Some(last) if last.meta.source > meta.source => {
                    return Err(inconsistent("the streams are not sorted by source"));
                }
                Some(last) if last.meta.source == meta.source => {
                    if last.file != file {
                        return Err(inconsistent("the streams of a source have different files"));
                    }
                }
                _ => {
                    if !files.insert(file) {
                        return Err(inconsistent("the file belongs to another source"));
                    }
                }
            }
            if !names.insert((meta.source, meta.kind, meta.name.as_str())) {
                return Err(inconsistent("the name of the stream is not unique"));
            }
            let listed = stream.lists.iter().map(|list| list.bytes);
            if listed.reduce(u64::saturating_add).unwrap_or(0) != meta.bytes {
                return Err(inconsistent(
                    "the lists and the stream have different lengths",
                ));
            }
            line += stream.lists.len() + stream.index.len();
            last = Some(stream);
        }
        Ok(())
    }
}

fn parse_list(text: &str, format: Format) -> Option<ListRef> {
    let mut words = text.split(' ');
    let cid: Cid = words.next()?.parse().ok()?;
    Some(ListRef {
        block: digest_of(&cid)?,
        len: words.next()?.parse().ok()?,
        extents: words.next()?.parse().ok()?,
        bytes: words.next()?.parse().ok()?,
        format,
    })
}

/// Returns true if a file name is safe in a `stream` line: plain ASCII, a single component that begins with a
/// letter or digit, and not a name that `recover.sh` uses itself.
#[must_use]
pub fn is_safe_file(name: &str) -> bool {
    let safe = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
    (1..=128).contains(&name.len())
        && name.bytes().all(safe)
        && name.as_bytes()[0].is_ascii_alphanumeric()
        && name != "load.sh"
        && !name.ends_with(".part")
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("plain structures with string keys serialize")
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    fn refuses_many_tiny_elements() {
        let mut manifest = example();
        manifest.streams[1].meta.keys.unique = vec![Vec::new(); ELEMENTS_MAX];
        let text = manifest.encode();
        assert!(text.len() < MANIFEST_SIZE_MAX);
        let parsed = Manifest::parse(text.as_bytes());
        assert!(matches!(parsed, Err(ManifestError::TooLarge)));
    }

    pub(crate) fn example() -> Manifest {
        let table = StreamMeta {
            source: 1,
            kind: StreamKind::Table,
            name: "orders".into(),
            head: 0,
            tail: 0,
            bytes: 900,
            rows: Some(7),
            columns: vec![Column {
                name: "id".into(),
                native_type: "INTEGER".into(),
                ..Column::default()
            }],
            keys: TableKeys {
                primary: vec!["id".into()],
                ..TableKeys::default()
            },
            content: "ab".repeat(32),
        };
        let tree = StreamMeta {
            source: 0,
            kind: StreamKind::Tree,
            name: "photos".into(),
            rows: None,
            columns: vec![],
            keys: TableKeys::default(),
            ..table.clone()
        };
        let source = |engine, name: &str| SourceMeta {
            engine,
            name: name.into(),
            version: None,
            selection: Selection::default(),
            warnings: vec![],
            grants: Vec::new(),
            dialect: None,
        };
        Manifest {
            snapshot: SnapshotMeta {
                created: "2026-01-02T03:04:05Z".into(),
                mode: Mode::Portable,
                node: "12D3KooW".into(),
                program: "souverain 0.1.0".into(),
                session: "0190".into(),
                key: "cd".repeat(32),
                tags: vec!["nightly".into()],
            },
            sources: vec![
                source(Engine::TREE, "photos"),
                source(Engine::SQLITE, "shop"),
            ],
            streams: vec![
                Stream {
                    file: "0-photos.tar".into(),
                    meta: tree,
                    lists: vec![ListRef {
                        block: [1; 32],
                        len: 10,
                        extents: 1,
                        bytes: 900,
                        format: Format::V2,
                    }],
                    index: vec![ListRef {
                        block: [3; 32],
                        len: 11,
                        extents: 2,
                        bytes: 90,
                        format: Format::V2,
                    }],
                },
                Stream {
                    file: "1-shop.sql".into(),
                    meta: table,
                    lists: vec![ListRef {
                        block: [2; 32],
                        len: 10,
                        extents: 1,
                        bytes: 900,
                        format: Format::V2,
                    }],
                    index: vec![],
                },
            ],
        }
    }

    #[test]
    fn round_trips() {
        let manifest = example();
        assert_eq!(
            Manifest::parse(manifest.encode().as_bytes()).expect("own"),
            manifest
        );
    }

    #[test]
    fn rejects_what_it_would_not_write() {
        let good = example().encode();
        let replaced = |from: &str, to: &str| {
            assert!(good.contains(from), "{from}");
            good.replacen(from, to, 1)
        };
        let bad = [
            String::new(),
            good.trim_end().to_owned(),
            format!("{good}\n"),
            format!("{good}junk\n"),
            replaced("snapshot {", "snapshot  {"),
            replaced("stream 0 ", "stream 1 "),
            replaced("\"source\":1", "\"source\":2"),
            replaced("\"rows\":7,", ""),
            replaced("\"head\":0", "\"head\":901"),
            replaced("0-photos.tar", "../photos"),
            replaced("0-photos.tar", ".photos"),
            replaced("0-photos.tar", "a/b"),
            replaced("0-photos.tar", "load.sh"),
            replaced("0-photos.tar", "1-shop.sql.part"),
            replaced("0-photos.tar", "1-shop.sql"),
            replaced("\"bytes\":900", "\"bytes\":901"),
            replaced("\"kind\":\"tree\"", "\"kind\":\"device\""),
            replaced("\"engine\":\"sqlite\"", "\"engine\":\"sqlite\",\"new\":1"),
            replaced("\"name\":\"shop\"", "\"name\":\"shop\",\"version\":\"\""),
            replaced(
                "\"bytes\":900",
                "\"bytes\":900,\"columns\":[{\"name\":\"a\",\"type\":\"b\"}]",
            ),
            replaced(" 10 1 900\n", " 010 1 900\n"),
            replaced(" 10 1 900\n", " 10 1 900 1\n"),
            replaced("portable", "public"),
            replaced("\"nightly\"", "\"a/b\""),
            replaced("\"nightly\"", "\"nightly\",\"nightly\""),
            replaced("cdcd", "CDCD"),
            replaced("cdcd", "cd"),
            replaced("\"kind\":\"tree\"", "\"kind\":\"before\""),
        ];
        for text in bad {
            assert!(Manifest::parse(text.as_bytes()).is_err(), "{text}");
        }
        let old = replaced("manifest 2", "manifest 1");
        assert!(matches!(
            Manifest::parse(old.as_bytes()),
            Err(ManifestError::InvalidSnapshot)
        ));
        let later = replaced("manifest 2", "manifest 3");
        assert!(matches!(
            Manifest::parse(later.as_bytes()),
            Err(ManifestError::FutureVersion)
        ));
    }
}
