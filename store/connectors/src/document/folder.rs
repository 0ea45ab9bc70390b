//! Reads a folder of plain files that a restore wrote, as a source of the engine that it came from.

use std::{
    collections::HashSet,
    io::{Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use protocol::manifest::{SourceMeta, StreamKind, TableKeys};
use snapshot::{
    source::{Source, SourceError},
    target::TableFormat,
    writing::SnapshotWriter,
};
use tables::{
    file_names::{file_name, spare_file_name},
    rows::{RowSyntax, TableDescription},
};

use super::{
    CHANGED, DocumentError, Edits, Origin,
    package::{self, PACKAGE, Package, Script, Table, open, unreadable, unsuitable},
    read::declare,
    syntax_of,
    table_file::Rows,
};
use crate::{plain::forms::Replay, registry};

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
        let source = SourceMeta::from(souverain.source);
        let syntax = syntax_of(&source.engine);
        let syntax = syntax.ok_or_else(|| DocumentError::LaterVersion {
            name: file.display().to_string(),
            what: format!("the engine {}", source.engine),
        })?;
        let mut tables = Vec::new();
        for table in resources.into_iter().filter_map(|file| file.souverain) {
            let known = [
                TableFormat::Csv,
                TableFormat::Jsonl,
                TableFormat::Json,
                TableFormat::Parquet,
            ];
            let Some(format) = known.into_iter().find(|known| known.name() == table.format) else {
                let problem = format!(
                    "{:?} has the format {:?}, and not CSV, JSON or Parquet",
                    table.name, table.format
                );
                return Err(unsuitable(path, problem));
            };
            tables.push((table, format));
        }
        let accepted = missing_tables(&file, &souverain.tables, &tables, edits)?;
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
            source,
            syntax,
            scripts: souverain.scripts,
            tables,
            accepted,
            doubts: Vec::new(),
        })
    }

    #[must_use]
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Returns the hash of the description, which has the hashes of the other files.
    #[must_use]
    pub fn id(&self) -> [u8; 32] {
        self.id
    }

    /// Returns the files that differ from those that the restore wrote, with [`Edits::Accept`].
    #[must_use]
    pub fn accepted_edits(&self) -> &[String] {
        &self.accepted
    }

    /// Returns the columns with values whose type or spelling the folder does not tell, as `TABLE.COLUMN`.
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
        let mut is_edited = false;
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
            let mut hasher = blake3::Hasher::new();
            loop {
                let space = stream.free_space()?;
                let len = sql.read(space).map_err(unreadable(&path))?;
                hasher.update(&space[..len]);
                if std::mem::take(&mut is_start) {
                    self.syntax = self.syntax.for_schema(&space[..len]);
                }
                match len {
                    0 => break,
                    _ => stream.advance(len),
                }
            }
            is_edited |= hasher.finalize().to_string() != script.hash;
            stream.finish(b"")?;
        }
        match is_edited {
            true => Ok(self.note_edit(&path, None)?),
            false => Ok(()),
        }
    }

    fn table(
        &mut self,
        (table, format): (Table, TableFormat),
        position: usize,
        output: &SnapshotWriter,
    ) -> Result<(), SourceError> {
        let usual = file_name(&table.name, format);
        let spare = self.path.join(spare_file_name(&table.name, format));
        // On Windows, the usual name could be a device, or a path that leaves the folder.
        let is_spare = spare.exists() || !system::names::is_storable(usual.as_bytes());
        let path = if is_spare {
            spare
        } else {
            self.path.join(usual)
        };
        let expected = table.rows;
        let computed = table.computed;
        let mut hasher = blake3::Hasher::new();
        (hasher.update_reader(open(&path)?)).map_err(unreadable(&path))?;
        let is_edited = hasher.finalize().to_string() != table.hash;
        // The rows of a text file come first, because an error in them has a line.
        if is_edited && format.is_binary() {
            self.note_edit(&path, None)?;
        }
        let (forms, table) = (
            table.forms.into_iter().chain(table.labels).collect(),
            TableDescription {
                name: table.name,
                columns: table.columns,
                keys: table.keys,
            },
        );
        let problem = || format!("the name of the table {:?} is malformed", table.name);
        let usual = self.syntax.head_and_tail(&table, &table.name);
        let (head, tail) = usual.ok_or_else(|| unsuitable(&self.path, problem()))?;
        let mut stream = output.stream(declare(position, StreamKind::Table, table.clone()));
        stream.head(head.as_bytes())?;
        let names = table.row_columns().map(|column| &*column.name);
        let forms = Replay::new(forms, names, is_edited);
        let has_types = registry::of(&self.source.engine)?.about().has_types;
        let mut rows = Rows::new(stream, (self.syntax, &table), forms, has_types);
        rows.skip(computed);
        let line = match format {
            TableFormat::Csv => rows.read_csv(&path, self.edits)?,
            TableFormat::Parquet => rows.read_parquet(&path, expected).map(|()| rows.count)?,
            _ => rows.read_json(&path, format == TableFormat::Json)?,
        };
        if rows.count != expected {
            let problem = format!("the file has {} rows instead of {expected}", rows.count);
            self.note_edit(&path, Some((line, problem)))?;
        } else if is_edited && !format.is_binary() {
            self.note_edit(&path, None)?;
        }
        let doubtful =
            (table.row_columns().zip(0..)).filter(|(_, column)| rows.is_doubtful(*column));
        (self.doubts).extend(doubtful.map(|(column, _)| format!("{}.{}", table.name, column.name)));
        rows.finish(&tail)
    }

    /// Accepts or refuses an edited file. `found` is the line and the kind of the edit, if they are known.
    fn note_edit(
        &mut self,
        path: &Path,
        found: Option<(u64, String)>,
    ) -> Result<(), DocumentError> {
        let name = path.display().to_string();
        match (self.edits, found) {
            (Edits::Refuse, None) => return Err(DocumentError::Changed { name }),
            (Edits::Refuse, Some((line, problem))) => {
                return Err(DocumentError::Edited {
                    name,
                    line,
                    problem,
                });
            }
            (Edits::Accept, None) => self.accepted.push(format!("{name}: {CHANGED}")),
            (Edits::Accept, Some((_, problem))) => self.accepted.push(format!("{name}: {problem}")),
        }
        Ok(())
    }
}

/// Accepts or refuses a description from which tables were removed. Their SQL would create them without rows.
fn missing_tables(
    file: &Path,
    written: &[String],
    described: &[(Table, TableFormat)],
    edits: Edits,
) -> Result<Vec<String>, DocumentError> {
    let name = file.display().to_string();
    let described = HashSet::<&String>::from_iter(described.iter().map(|(table, _)| &table.name));
    let missing = written.iter().filter(|table| !described.contains(table));
    let missing =
        Vec::from_iter(missing.map(|table| format!("{name}: the table {table:?} was removed")));
    match edits {
        Edits::Refuse if !missing.is_empty() => Err(DocumentError::Changed { name }),
        _ => Ok(missing),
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
