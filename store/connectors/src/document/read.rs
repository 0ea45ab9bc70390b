//! Reads a JSON file as a source, and compares it with its checks.

use std::io::Read;

use protocol::manifest::{Column, Engine, SourceInSentences, SourceMeta, StreamKind};
use serde::{Serialize, de::DeserializeOwned};
use snapshot::{
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamDecl, StreamWriter, recovery_file},
};
use tables::rows::{RowSyntax, TableDescription, cell::put_bytes};

use super::{
    BATCH_LEN, DocumentError, FORMAT, Origin, SECTIONS, VERSION,
    check::{Check, Digest},
    row::{LineCodec, put_text},
    scan::Scanner,
    syntax_of,
};

/// Maximum length of the head of a table in bytes.
const HEAD_LEN_MAX: usize = 1 << 20;

/// Handling of a file that differs from its checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edits {
    Refuse,
    Accept,
}

/// JSON file of an export. It is read once, so it can be a pipe.
pub struct FileSource {
    scanner: Scanner,
    size: Option<u64>,
    edits: Edits,
    engine: Engine,
    syntax: RowSyntax,
    origin: Origin,
    members: Digest,
    /// Kinds and names of the streams so far.
    streams: std::collections::HashSet<(StreamKind, String)>,
    accepted: Vec<String>,
}

impl FileSource {
    /// Reads the start of a file. `name` is for messages.
    pub fn open(
        input: Box<dyn Read + Send>,
        name: String,
        size: Option<u64>,
        edits: Edits,
    ) -> Result<Self, DocumentError> {
        let (mut scanner, mut members) = (Scanner::new(input, name), Digest::default());
        let is_export = scanner.parse(|cursor| cursor.eat(b'{'))?
            && scanner.has_member("format", true)?
            && checked::<serde_json::Value>(&mut scanner, &mut members, "format")? == FORMAT;
        if !is_export {
            let problem = format!("the file does not begin with {{\"format\":\"{FORMAT}\"");
            return Err(scanner.malformed(scanner.line, problem));
        }
        let later = |scanner: &Scanner, what: String| DocumentError::LaterVersion {
            name: scanner.name.clone(),
            what: format!("line {}: {what}", scanner.line),
        };
        scanner.member("version", false)?;
        let version: u64 = checked(&mut scanner, &mut members, "version")?;
        if version != VERSION {
            return Err(later(&scanner, format!("the format {version}")));
        }
        scanner.member("engine", false)?;
        let engine: Engine = checked(&mut scanner, &mut members, "engine")?;
        let syntax = syntax_of(&engine);
        let syntax = syntax.ok_or_else(|| later(&scanner, format!("the engine {engine}")))?;
        scanner.member("origin", false)?;
        Ok(Self {
            origin: checked(&mut scanner, &mut members, "origin")?,
            scanner,
            size,
            edits,
            engine,
            syntax,
            members,
            streams: Default::default(),
            accepted: Vec::new(),
        })
    }

    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    #[must_use]
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Returns the hash of the content that was read. It is [`Written::id`](super::Written::id) only without edits.
    #[must_use]
    pub fn id(&self) -> [u8; 32] {
        self.members.check().id()
    }

    /// Returns the first edit of each stream, with [`Edits::Accept`].
    #[must_use]
    pub fn accepted_edits(&self) -> &[String] {
        &self.accepted
    }

    fn stream(&mut self, section: usize, output: &SnapshotWriter) -> Result<(), SourceError> {
        let (section, kind, lines) = SECTIONS[section];
        self.scanner.expect(b'{')?;
        self.scanner.member("name", true)?;
        let name: String = checked(&mut self.scanner, &mut self.members, "name")?;
        if !self.streams.insert((kind, name.clone())) {
            let problem = format!("`{section}` has {name:?} twice");
            return Err(self.scanner.malformed(self.scanner.line, problem).into());
        }
        let mut table = TableDescription {
            name,
            columns: Vec::new(),
            keys: Default::default(),
        };
        let (mut codec, mut head, mut tail) = (LineCodec::Script, Vec::new(), Vec::new());
        if kind == StreamKind::Table {
            table.columns = self.optional("columns")?.unwrap_or_default();
            table.keys = self.optional("keys")?.unwrap_or_default();
            (head, tail) = self.head_and_tail(&table)?;
            codec = LineCodec::of_table(self.syntax, &table);
        }
        let what = format!("{lines} of {:?}", table.name);
        let has_columns = !table.columns.is_empty();
        let mut stream = output.stream(declare(self.streams.len(), kind, table));
        stream.head(&head)?;
        self.scanner.member(lines, false)?;
        let digest = self.lines(kind, &mut codec, &mut stream)?;
        if matches!(codec, LineCodec::Objects(_))
            && !has_columns
            && let Some(columns) = self.optional::<Vec<Column>>("columns")?
        {
            stream.set_columns(columns);
        }
        let line = self.scanner.line;
        let check = self.compare(&digest, &format!("the {what}"))?;
        (self.members).add_member(section, check.hash.as_bytes(), line);
        Ok(stream.finish(&tail)?)
    }

    fn head_and_tail(
        &mut self,
        table: &TableDescription,
    ) -> Result<(Vec<u8>, Vec<u8>), DocumentError> {
        let scanner = &mut self.scanner;
        let usual = self.syntax.head_and_tail(table, &table.name);
        let malformed = || scanner.malformed(scanner.line, "the name of the table is malformed");
        let (head, tail) = usual.ok_or_else(malformed)?;
        let mut head = head.into_bytes();
        if scanner.has_member("head", false)? {
            scanner.parse(|cursor| {
                head.clear();
                put_text(cursor, &mut head)
            })?;
            let mut json = Vec::new();
            put_bytes(&head, &mut json);
            self.members.add_member("head", &json, scanner.line);
        }
        match head.len() <= HEAD_LEN_MAX && head.last().is_none_or(|last| *last == b'\n') {
            true => Ok((head, tail)),
            false => Err(scanner.malformed(scanner.line, "the head of the table is malformed")),
        }
    }

    /// Copies the array `rows` or `sql` to a stream.
    fn lines(
        &mut self,
        kind: StreamKind,
        codec: &mut LineCodec,
        stream: &mut StreamWriter<'_>,
    ) -> Result<Digest, SourceError> {
        let (mut digest, mut out) = (Digest::default(), Vec::new());
        let mut names_encoding = kind == StreamKind::Before;
        self.scanner.expect(b'[')?;
        loop {
            let (start, is_first) = (out.len(), digest.count() == 0);
            let has_line = self.scanner.parse(|cursor| {
                out.truncate(start);
                if !cursor.next_element(is_first, b']')? {
                    return Ok(false);
                }
                let line = cursor.line;
                codec.put_line(cursor, &mut out)?;
                digest.add(codec.checked(&out[start..])?, line);
                Ok(true)
            })?;
            if !has_line || out.len() >= BATCH_LEN {
                if std::mem::take(&mut names_encoding) {
                    self.syntax = self.syntax.for_schema(&out);
                }
                stream.write(&out)?;
                out.clear();
            }
            if !has_line {
                return Ok(digest);
            }
        }
    }

    fn optional<T: DeserializeOwned + Serialize>(
        &mut self,
        name: &str,
    ) -> Result<Option<T>, DocumentError> {
        let is_there = self.scanner.has_member(name, false)?;
        let read = || checked(&mut self.scanner, &mut self.members, name);
        is_there.then(read).transpose()
    }

    /// Reads the member `check` and the end of its object, and returns the check of the content itself.
    fn compare(&mut self, digest: &Digest, what: &str) -> Result<Check, DocumentError> {
        let (found, end) = (digest.check(), self.scanner.line);
        let has_check = self.scanner.has_member("check", false)?;
        let expected: Option<Check> = has_check.then(|| self.scanner.value()).transpose()?;
        let check_line = self.scanner.line;
        self.scanner.expect(b'}')?;
        let (line, problem) = match expected {
            Some(expected) if expected == found => return Ok(found),
            Some(expected) if expected.hash == found.hash => {
                (check_line, format!("the check of {what} was changed"))
            }
            Some(expected) => {
                let change = digest.first_change(&expected);
                let mut problem = format!("{what} changed after the export");
                if change.among > 1 && change.line.is_some() {
                    problem += &format!(", in one of the {} from here on", change.among);
                }
                if expected.count != found.count {
                    problem +=
                        &format!(": there are {} instead of {}", found.count, expected.count);
                }
                let last = if expected.count == found.count {
                    check_line
                } else {
                    end
                };
                (change.line.unwrap_or(last), problem)
            }
            None => (end, format!("the check of {what} is missing")),
        };
        if self.edits == Edits::Refuse {
            let name = self.scanner.name.clone();
            return Err(DocumentError::Edited {
                name,
                line,
                problem,
            });
        }
        self.accepted.push(format!("line {line}: {problem}"));
        Ok(found)
    }
}

impl Source for &mut FileSource {
    fn size_hint(&self) -> Option<u64> {
        self.size
    }

    fn identity(&self) -> Vec<u8> {
        self.scanner.name.clone().into_bytes()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        for (section, (name, _, _)) in SECTIONS.iter().enumerate() {
            self.scanner.member(name, false)?;
            self.scanner.expect(b'[')?;
            let mut is_first = true;
            while (self.scanner).next_element(std::mem::take(&mut is_first), b']')? {
                self.stream(section, output)?;
            }
        }
        self.scanner.member("source", false)?;
        let line = self.scanner.line;
        let source: SourceInSentences = checked(&mut self.scanner, &mut self.members, "source")?;
        let source = SourceMeta::from(source);
        let (members, edits) = (std::mem::take(&mut self.members), self.accepted.len());
        self.compare(&members, "the members of the file")?;
        self.members = members;
        // An edit of a stream also changes the check of the file.
        self.accepted.truncate(edits.max(1));
        if source.engine != self.engine || source.version.as_deref() == Some("") {
            let problem = "`source` does not fit the engine of the file";
            return Err(self.scanner.malformed(line, problem).into());
        }
        if !self.scanner.is_at_end()? {
            let problem = "the file goes on after the export";
            return Err(self.scanner.malformed(self.scanner.line, problem).into());
        }
        Ok(source)
    }
}

/// Describes the stream at a position of the only source.
pub(super) fn declare(position: usize, kind: StreamKind, table: TableDescription) -> StreamDecl {
    StreamDecl {
        source: 0,
        position: u32::try_from(position).unwrap_or(u32::MAX),
        kind,
        name: table.name,
        file: recovery_file(0, "input", "sql"),
        columns: table.columns,
        keys: table.keys,
    }
}

/// Reads the value of a member, and adds it to the check of the file.
fn checked<T: DeserializeOwned + Serialize>(
    scanner: &mut Scanner,
    members: &mut Digest,
    name: &str,
) -> Result<T, DocumentError> {
    let line = scanner.line;
    let value = scanner.value()?;
    let json = serde_json::to_vec(&value).expect("plain structures serialize");
    members.add_member(name, &json, line);
    Ok(value)
}
