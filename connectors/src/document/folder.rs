//! Reads a folder of plain files that a restore wrote, as a source of the engine that it came from.

use std::{
    io::{BufReader, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use protocol::manifest::{SourceMeta, StreamKind, TableKeys};
use snapshot::{
    source::{Source, SourceError},
    target::TableFormat,
    writing::{SnapshotWriter, StreamWriter},
};

use super::{
    BATCH_LEN, DocumentError, Edits, Origin,
    package::{self, PACKAGE, Package, Script, Table, open, unreadable, unsuitable},
    read::declare,
    row::LineCodec,
    scan::Scanner,
    syntax_of,
};
use crate::{
    csv::{CsvError, ExactReader},
    plain::file_name,
    registry,
    rows::{
        RowCodec, RowSyntax, TableDescription, Value,
        cell::{Cursor, Stop},
    },
};

const SCHEMA: &str = "schema.sql";

/// Folder with a file for each table.
pub struct FolderSource {
    path: PathBuf,
    id: [u8; 32],
    edits: Edits,
    origin: Origin,
    source: SourceMeta,
    syntax: RowSyntax,
    scripts: Vec<Script>,
    tables: Vec<(Table, TableFormat)>,
    accepted: Vec<String>,
    doubts: Vec<String>,
}

impl FolderSource {
    /// Reads the description of a folder.
    pub fn open(path: &Path, edits: Edits) -> Result<Self, DocumentError> {
        let file = path.join(PACKAGE);
        let (
            Package {
                souverain,
                resources,
            },
            id,
        ) = package::read(&file)?;
        let syntax = syntax_of(&souverain.source.engine);
        let syntax = syntax.ok_or_else(|| DocumentError::LaterVersion {
            name: file.display().to_string(),
            what: format!("the engine {}", souverain.source.engine),
        })?;
        let mut tables = Vec::new();
        for table in resources.into_iter().filter_map(|file| file.souverain) {
            let known = [TableFormat::Csv, TableFormat::Jsonl, TableFormat::Json];
            let Some(format) = known.into_iter().find(|known| known.name() == table.format) else {
                let problem = format!(
                    "{:?} has the format {:?}, and not CSV or JSON",
                    table.name, table.format
                );
                return Err(unsuitable(path, problem));
            };
            tables.push((table, format));
        }
        Ok(Self {
            path: path.to_owned(),
            id,
            edits,
            origin: Origin {
                created: souverain.created,
                node: souverain.node,
                session: souverain.session,
                program: String::new(),
            },
            source: souverain.source,
            syntax,
            scripts: souverain.scripts,
            tables,
            accepted: Vec::new(),
            doubts: Vec::new(),
        })
    }

    #[must_use]
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Returns the hash of the description. It does not cover the other files.
    #[must_use]
    pub fn id(&self) -> [u8; 32] {
        self.id
    }

    /// Returns the files that have another number of rows than the restore wrote, with [`Edits::Accept`].
    #[must_use]
    pub fn accepted_edits(&self) -> &[String] {
        &self.accepted
    }

    /// Returns the columns with values whose type the plain format does not tell, as `TABLE.COLUMN`.
    #[must_use]
    pub fn doubtful_columns(&self) -> &[String] {
        &self.doubts
    }

    /// Copies the scripts of a kind. `position` counts all streams.
    fn scripts(
        &mut self,
        kind: StreamKind,
        position: &mut usize,
        output: &SnapshotWriter,
    ) -> Result<(), SourceError> {
        let path = self.path.join(SCHEMA);
        for script in self.scripts.iter().filter(|script| script.kind == kind) {
            let mut file = open(&path)?;
            let size = file.metadata().map_err(unreadable(&path))?.len();
            let is_last = self
                .scripts
                .iter()
                .all(|other| other.offset <= script.offset);
            let end = script.offset.saturating_add(script.bytes);
            if end > size || (is_last && kind == StreamKind::After && end != size) {
                let problem = format!("{SCHEMA} no longer has the size that {PACKAGE} describes");
                return Err(unsuitable(&self.path, problem).into());
            }
            (file.seek(SeekFrom::Start(script.offset))).map_err(unreadable(&path))?;
            let table = TableDescription {
                name: script.name.clone(),
                columns: Vec::new(),
                keys: TableKeys::default(),
            };
            *position += 1;
            let mut stream = output.stream(declare(*position, kind, table));
            let (mut sql, mut is_start) = (file.take(script.bytes), kind == StreamKind::Before);
            loop {
                let space = stream.free_space()?;
                let len = sql.read(space).map_err(unreadable(&path))?;
                if std::mem::take(&mut is_start) {
                    self.syntax = self.syntax.for_schema(&space[..len]);
                }
                match len {
                    0 => break,
                    _ => stream.advance(len),
                }
            }
            stream.finish(b"")?;
        }
        Ok(())
    }

    fn table(
        &mut self,
        (table, format): (Table, TableFormat),
        position: usize,
        output: &SnapshotWriter,
    ) -> Result<(), SourceError> {
        let (path, expected) = (self.path.join(file_name(&table.name, format)), table.rows);
        let table = TableDescription {
            name: table.name,
            columns: table.columns,
            keys: table.keys,
        };
        let problem = || format!("the name of the table {:?} is malformed", table.name);
        let usual = self.syntax.head_and_tail(&table, &table.name);
        let (head, tail) = usual.ok_or_else(|| unsuitable(&self.path, problem()))?;
        let mut codec = LineCodec::of_table(self.syntax, &table);
        if let LineCodec::Fields(rows) = &mut codec {
            rows.doubts = Some(vec![false; table.columns.len()]);
        }
        let mut rows = Rows {
            stream: output.stream(declare(position, StreamKind::Table, table.clone())),
            codec,
            out: Vec::new(),
            count: 0,
        };
        rows.stream.head(head.as_bytes())?;
        let line = match format {
            TableFormat::Csv => rows.read_csv(&path, self.syntax, &table)?,
            _ => rows.read_json(&path, format == TableFormat::Json)?,
        };
        if rows.count != expected {
            let name = path.display().to_string();
            let problem = format!("the file has {} rows instead of {expected}", rows.count);
            match self.edits {
                Edits::Accept => self.accepted.push(format!("{name}: {problem}")),
                Edits::Refuse => {
                    return Err(DocumentError::Edited {
                        name,
                        line,
                        problem,
                    }
                    .into());
                }
            }
        }
        let has_types = registry::of(&self.source.engine)?.about().has_types;
        let is_doubtful = |column: usize| match &rows.codec {
            LineCodec::Fields(rows) => rows.doubts.as_ref().is_some_and(|all| all[column]),
            _ => has_types && format == TableFormat::Csv,
        };
        let doubtful = (table.row_columns().zip(0..)).filter(|(_, column)| is_doubtful(*column));
        (self.doubts).extend(doubtful.map(|(column, _)| format!("{}.{}", table.name, column.name)));
        rows.stream.write(&rows.out)?;
        Ok(rows.stream.finish(&tail)?)
    }
}

impl Source for &mut FolderSource {
    fn size_hint(&self) -> Option<u64> {
        None
    }

    fn identity(&self) -> Vec<u8> {
        self.path.as_os_str().as_encoded_bytes().to_vec()
    }

    fn read(&mut self, output: &SnapshotWriter) -> Result<SourceMeta, SourceError> {
        let mut position = 0;
        self.scripts(StreamKind::Before, &mut position, output)?;
        for table in std::mem::take(&mut self.tables) {
            position += 1;
            self.table(table, position, output)?;
        }
        self.scripts(StreamKind::After, &mut position, output)?;
        Ok(self.source.clone())
    }
}

/// Stream of a table, with the rows that are not written to it yet.
struct Rows<'a> {
    stream: StreamWriter<'a>,
    codec: LineCodec,
    out: Vec<u8>,
    count: u64,
}

impl Rows<'_> {
    /// Returns the number of the last line.
    fn read_csv(
        &mut self,
        path: &Path,
        syntax: RowSyntax,
        table: &TableDescription,
    ) -> Result<u64, SourceError> {
        let malformed = |line, problem| DocumentError::Malformed {
            name: path.display().to_string(),
            line,
            problem,
        };
        let failed = |error| match error {
            CsvError::Io(cause) => unreadable(path)(cause),
            CsvError::Malformed { line, problem, .. } => malformed(line, problem),
            CsvError::Unreadable { problem, .. } => malformed(1, problem),
        };
        let mut reader = ExactReader::new(BufReader::with_capacity(BATCH_LEN, open(path)?));
        let (objects, len) = (RowCodec::new(syntax, table), table.row_columns().count());
        let names = table.row_columns().map(|column| Some(&*column.name));
        if !(reader.next_row(len).map_err(failed)? && reader.values().take(len).eq(names)) {
            let problem = format!("the names of the columns are not those in {PACKAGE}");
            return Err(malformed(1, problem).into());
        }
        let mut line = 1;
        while reader.next_row(len).map_err(failed)? {
            line = reader.line();
            if let LineCodec::Fields(rows) = &mut self.codec {
                if let Err(Stop::Malformed(problem)) = rows.put_csv(reader.values(), &mut self.out)
                {
                    return Err(malformed(line, problem.into()).into());
                }
            } else {
                objects.begin_row(&mut self.out);
                for (column, value) in (0..len).zip(reader.values()) {
                    objects.write_value(column, value.map(Value::text).as_ref(), &mut self.out);
                }
                objects.end_row(&mut self.out);
            }
            self.end_row()?;
        }
        Ok(line)
    }

    /// Reads an array of objects, or one object after the other. Returns the number of the last line.
    fn read_json(&mut self, path: &Path, is_array: bool) -> Result<u64, SourceError> {
        let mut scanner = Scanner::new(Box::new(open(path)?), path.display().to_string());
        if is_array {
            scanner.expect(b'[')?;
        }
        let mut line = 1;
        while match is_array {
            true => scanner.next_element(self.count == 0, b']')?,
            false => !scanner.is_at_end()?,
        } {
            let start = self.out.len();
            scanner.parse(|cursor: &mut Cursor<'_>| {
                self.out.truncate(start);
                self.codec.put_line(cursor, &mut self.out)
            })?;
            line = scanner.line;
            self.end_row()?;
        }
        match scanner.is_at_end()? {
            true => Ok(line),
            false => Err(scanner
                .malformed(scanner.line, "the file goes on after the rows")
                .into()),
        }
    }

    fn end_row(&mut self) -> Result<(), SourceError> {
        self.count += 1;
        if self.out.len() >= BATCH_LEN {
            self.stream.write(&self.out)?;
            self.out.clear();
        }
        Ok(())
    }
}
