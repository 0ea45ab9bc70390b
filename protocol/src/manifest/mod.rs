//! Manifests describe the content of a snapshot, and list its blocks.
//!
//! A manifest is a text with one record per line. Each record begins with a keyword, followed by words that `sh`
//! and `awk` can read, or by a JSON object. `stream` lines contain both: a number, the file to which `recover.sh`
//! writes the stream, and a JSON object. Each of them is followed by the `list` lines of its segment lists.

mod format1;
mod legend;
mod omission;
mod sentences;
mod source;
mod stream;
mod warning;

use std::collections::HashSet;

use cid::Cid;
use serde::{Deserialize, Serialize};

pub use self::{
    legend::{ColumnLegend, Label, Legend, TableLegend},
    omission::{Omission, OmissionKind},
    sentences::SourceInSentences,
    source::{Engine, InvalidEngine, SourceMeta, TenantKey, TenantScope},
    stream::{Column, ForeignKey, ListRef, Stream, StreamKind, StreamMeta, TableKeys},
    warning::{SourceWarning, WarningKind},
};
use crate::{block::digest_of, capsule::Mode, content::ContentKey};

/// First line of a manifest of this version.
pub const HEADER: &str = "souverain manifest 3";
/// First line of a manifest whose sources are [`SourceInSentences`].
const HEADER_2: &str = "souverain manifest 2";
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
    /// Also version 3, in which only the `source` lines differ.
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
        let sources = self.sources.iter();
        match self.format() {
            Format::V1 => self.encode_with(
                format1::HEADER,
                sources.map(|source| json(&SourceInSentences::from(source.clone()))),
            ),
            Format::V2 => self.encode_with(HEADER, sources.map(json)),
        }
    }

    fn encode_with(&self, header: &str, sources: impl IntoIterator<Item = String>) -> String {
        let mut out = format!("{header}\nsnapshot {}\n", json(&self.snapshot));
        for source in sources {
            out.push_str(&format!("source {source}\n"));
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

    /// Parses a manifest. Refuses texts that no version of [`Manifest::encode`] would write.
    pub fn parse(bytes: &[u8]) -> Result<Self, ManifestError> {
        let malformed = |line| ManifestError::Malformed { line };
        if is_too_large(bytes) {
            return Err(ManifestError::TooLarge);
        }
        let text = std::str::from_utf8(bytes).map_err(|_| malformed(1))?;
        let mut lines = text.split('\n').enumerate().map(|(i, line)| (i + 1, line));
        let (_, header) = lines.next().unwrap_or_default();
        let is_valid = match header {
            HEADER | HEADER_2 => SnapshotMeta::is_valid,
            format1::HEADER => format1::allows_snapshot,
            _ if header.starts_with("souverain manifest ") => {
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
        let mut sources = Vec::new();
        for (number, line) in lines {
            if line.is_empty() {
                break;
            }
            let taken = match line.strip_prefix("source ") {
                Some(object) => manifest
                    .take_source(header, object)
                    .map(|again| sources.push(again)),
                None => manifest.take_line(line),
            };
            taken.ok_or(malformed(number))?;
            manifest
                .check_last()
                .map_err(|what| ManifestError::Inconsistent { line: number, what })?;
        }
        manifest.check_streams()?;
        // This refuses other encodings of the same content: another order of keys, spaces, or a missing last
        // newline.
        let again = manifest.encode_with(header, sources);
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

    /// Returns the object as a writer of its version encodes it.
    fn take_source(&mut self, header: &str, object: &str) -> Option<String> {
        let (again, source) = if header == HEADER {
            let source: SourceMeta = serde_json::from_str(object).ok()?;
            (json(&source), source)
        } else {
            let source: SourceInSentences = serde_json::from_str(object).ok()?;
            (json(&source), source.into())
        };

        let is_valid = self.streams.is_empty()
            && source.version.as_deref() != Some("")
            && (self.format() != Format::V1 || format1::allows_source(&source));
        self.sources.push(source);
        is_valid.then_some(again)
    }

    fn take_line(&mut self, line: &str) -> Option<()> {
        let (keyword, rest) = line.split_once(' ')?;
        let format = self.format();
        let is_old = format == Format::V1;
        match keyword {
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
pub(crate) mod tests;
