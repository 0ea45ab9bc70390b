//! Collects the data of a person, and writes it as JSON, tables for spreadsheets, and a page.

mod page;
mod spreadsheet;

use std::{
    fs::{DirBuilder, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::Path,
};

use connectors::{
    database::{Value, ValueKind, memory},
    plain::file_name,
};
use serde::Serialize;
use snapshot::{
    clock, disk::staging::StagingDirectory, keys::RecipientSet, progress::Progress,
    target::TableFormat,
};
use zeroize::Zeroizing;

pub use page::Language;

use super::{
    StoredMap, Who, folder,
    found::Found,
    map::TableRule,
    search::{Search, identify},
};
use crate::{
    PrivacyError, Problem,
    json::Json,
    schema::{ColumnType, Domain, Table},
    subset::RowSet,
};

/// Part of a person's data that an export contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Everything, for the right of access.
    All,
    /// Only what the person provided, for the right to portability.
    Provided,
}

/// Data of one person.
pub struct PersonalData {
    /// Language that the person's rows name, if the page exists in it.
    pub language: Option<Language>,
    /// Remarks for the operator, which are not in the files.
    pub warnings: Vec<String>,
    /// False if no database has a row of the person.
    pub is_known: bool,
    scope: Scope,
    tables: Vec<TableData>,
    /// Memory in bytes that the rows so far can need in all files together.
    size: u64,
    /// Name and content of the workbook of each database. Without any, each table has a CSV file.
    workbooks: Vec<(String, Vec<u8>)>,
}

/// Rows of the person in one table. The serialized fields are its description.
#[derive(Serialize)]
struct TableData {
    database: String,
    table: String,
    file: String,
    /// First sheet of the table, if the file is a workbook.
    #[serde(skip_serializing_if = "Option::is_none")]
    sheet: Option<String>,
    purpose: Option<String>,
    /// Legal ground on which the rows are kept after an erasure.
    retention: Option<String>,
    fields: Vec<Field>,
    /// Columns with secrets, whose values are left out.
    withheld: Vec<String>,
    #[serde(skip)]
    rows: Vec<Vec<Option<Value<'static>>>>,
}

#[derive(Serialize)]
struct Field {
    name: String,
    #[serde(rename = "type")]
    sql_type: String,
    description: Option<String>,
    provided: bool,
}

impl PersonalData {
    /// Searches the databases of some maps.
    pub fn collect(
        maps: &[StoredMap],
        who: &Who,
        scope: Scope,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let mut data = Self {
            language: None,
            warnings: Vec::new(),
            is_known: false,
            scope,
            tables: Vec::new(),
            size: 0,
            workbooks: Vec::new(),
        };
        for ((mut search, person), stored) in identify(maps, who, progress)?.into_iter().zip(maps) {
            let found = search.find(person)?;
            // The names of maps are unique, unlike those of databases.
            data.add(
                &stored
                    .path
                    .file_stem()
                    .unwrap_or_default()
                    .to_string_lossy(),
                &mut search,
                &found,
            )?;
            data.is_known |= found.own.first_from(0).is_some() || !found.naming.is_empty();
            data.warnings.append(&mut search.warnings);
            let mut naming: Vec<&str> = found
                .naming
                .keys()
                .map(|&row| search.schema.tables[found.graph.locate(row).0].name())
                .collect();
            naming.dedup();
            if !naming.is_empty() {
                data.warnings.push(format!(
                    "rows of others that name the person are left out: see {}",
                    naming.join(", ")
                ));
            }
        }
        Ok(data)
    }

    /// Iterates over the database, the name and the number of rows of each table.
    pub fn counts(&self) -> impl Iterator<Item = (&str, &str, usize)> {
        self.tables
            .iter()
            .map(|table| (&*table.database, &*table.table, table.rows.len()))
    }

    /// Writes the files to a new directory, which appears complete or not at all. Only its owner can read it.
    pub fn write_directory(&self, language: Language, path: &Path) -> Result<(), PrivacyError> {
        let write = || -> io::Result<()> {
            let parent = std::path::absolute(path)?
                .parent()
                .unwrap_or(path)
                .to_owned();
            let staging = StagingDirectory::create(&parent, "subject")?;
            let root = staging.path().join("files");
            for (name, content) in self.files(language) {
                let file = root.join(name);
                DirBuilder::new()
                    .recursive(true)
                    .mode(0o700)
                    .create(file.parent().unwrap_or(&root))?;
                let mut file = OpenOptions::new()
                    .write(true)
                    .create_new(true)
                    .mode(0o600)
                    .open(file)?;
                file.write_all(&content)?;
                file.sync_all()?;
            }
            // This replaces nothing but an empty directory.
            std::fs::rename(root, path)?;
            File::open(parent)?.sync_all()
        };
        write().map_err(folder::cannot("write", path))
    }

    /// Returns the files as an encrypted tar archive.
    pub fn encrypt(
        &self,
        language: Language,
        recipients: &RecipientSet,
    ) -> Result<Vec<u8>, PrivacyError> {
        let mut archive = tar::Builder::new(Vec::new());
        for (name, content) in self.files(language) {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(clock::now().as_second().unsigned_abs());
            let path = Path::new("personal-data").join(name);
            archive
                .append_data(&mut header, &path, &content[..])
                .map_err(folder::cannot("pack", &path))?;
        }
        let archive = Zeroizing::new(archive.into_inner().expect("a vector accepts all writes"));
        Ok(recipients.encrypt(&archive)?)
    }

    fn add(
        &mut self,
        database: &str,
        search: &mut Search<'_>,
        found: &Found,
    ) -> Result<(), PrivacyError> {
        let mut wanted: RowSet = found.own.clone();
        wanted.extend(
            found
                .unshared
                .iter()
                .chain(found.about.iter().filter(|_| self.scope == Scope::All)),
        );
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            let Some(rule) = rule else { continue };
            let is_shown = |column: &usize| {
                !table.columns[*column].is_rowid
                    && !rule.hidden.contains(column)
                    && (self.scope == Scope::All || rule.provided.contains(column))
            };
            let (columns, mut rows): (Vec<usize>, _) = (
                (0..table.columns.len()).filter(is_shown).collect(),
                Vec::new(),
            );
            Search::read(&mut search.input, &found.graph, table, &wanted, |_, row| {
                self.size += size_in_files(row.line);
                memory::check(self.size).map_err(|cause| {
                    let what = format!("the data of the person is too large: {cause}");
                    row.error(Problem::new(what, memory::HINT))
                })?;
                if let (None, Some(column)) = (self.language, rule.language) {
                    self.language = row
                        .value(column)?
                        .and_then(|value| Language::of(&value.text));
                }
                let value = |&column: &usize| {
                    Ok(row
                        .value(column)?
                        .map(|value| typed(value, &table.columns[column].domain)))
                };
                rows.push(
                    columns
                        .iter()
                        .map(value)
                        .collect::<Result<_, PrivacyError>>()?,
                );
                Ok(())
            })?;
            // The partitions of a table share a file.
            match self
                .tables
                .iter_mut()
                .find(|known| known.database == database && known.table == table.name())
            {
                Some(known) => known.add_partition(table, &columns, rows),
                None if rows.is_empty() || columns.is_empty() => {}
                None => self.tables.push(TableData {
                    rows,
                    ..TableData::new(database, table, rule, &columns)
                }),
            }
        }
        Ok(())
    }

    fn files(&self, language: Language) -> Vec<(String, Vec<u8>)> {
        let fields = serde_json::to_vec_pretty(&self.tables).expect("plain structures serialize");
        let mut files = vec![
            (
                "index.html".to_owned(),
                page::render(self, language).into_bytes(),
            ),
            ("data.json".to_owned(), self.to_json().into_bytes()),
            ("fields.json".to_owned(), fields),
        ];
        files.extend(self.spreadsheet_files());
        files
    }

    /// Returns an object with the databases, each an object with its tables, each an array of rows.
    fn to_json(&self) -> String {
        let databases = self
            .tables
            .chunk_by(|a, b| a.database == b.database)
            .map(|tables| {
                let members = tables
                    .iter()
                    .map(|table| (table.table.as_str().into(), table.to_json()));
                (
                    tables[0].database.as_str().into(),
                    Json::Object(members.collect()),
                )
            });
        Json::Object(databases.collect()).to_text() + "\n"
    }
}

/// Returns the memory in bytes that a row can need as values, in each file, and in the encrypted archive.
fn size_in_files(line: &[u8]) -> u64 {
    let escaped = line
        .iter()
        .filter(|byte| **byte < b' ' || b"\"'&<>".contains(byte));
    (12 * line.len() + 24 * escaped.count()) as u64
}

impl TableData {
    fn new(database: &str, table: &Table, rule: &TableRule, columns: &[usize]) -> Self {
        let field = |column: &usize| Field {
            name: table.columns[*column].name.clone(),
            sql_type: table.columns[*column].domain.sql.clone(),
            description: rule.descriptions.get(column).cloned(),
            provided: rule.provided.contains(column),
        };
        Self {
            database: database.to_owned(),
            table: table.name().to_owned(),
            file: format!("{database}/{}", file_name(table.name(), TableFormat::Csv)),
            sheet: None,
            purpose: rule.declared.purpose.clone(),
            retention: rule.declared.ground.clone(),
            fields: columns.iter().map(field).collect(),
            withheld: rule
                .hidden
                .iter()
                .map(|&column| table.columns[column].name.clone())
                .collect(),
            rows: Vec::new(),
        }
    }

    /// Adds the rows of a partition, whose columns can have another order.
    fn add_partition(
        &mut self,
        table: &Table,
        columns: &[usize],
        rows: Vec<Vec<Option<Value<'static>>>>,
    ) {
        let position = |field: &Field| {
            columns
                .iter()
                .position(|&column| table.columns[column].name == field.name)
        };
        let order: Vec<Option<usize>> = self.fields.iter().map(position).collect();
        self.rows.extend(
            rows.into_iter()
                .map(|mut row| order.iter().map(|at| row[(*at)?].take()).collect()),
        );
    }

    fn to_json(&self) -> Json<'_> {
        let names = || self.fields.iter().map(|field| field.name.as_str().into());
        Json::Array(
            self.rows
                .iter()
                .map(|row| {
                    Json::Object(names().zip(row.iter().cloned().map(Json::Scalar)).collect())
                })
                .collect(),
        )
    }
}

/// Gives a value of PostgreSQL, which is always text, the kind of its column.
fn typed(value: Value<'_>, domain: &Domain) -> Value<'static> {
    match domain.kind {
        _ if !domain.is_strict => value.into_owned(),
        ColumnType::Boolean => Value::new(
            ValueKind::Json,
            if value.text == "t" { "true" } else { "false" },
        ),
        ColumnType::Json => Value::new(ValueKind::Json, value.text.into_owned()),
        _ if domain.is_number() => Value::new(ValueKind::Number, value.text.into_owned()),
        _ => value.into_owned(),
    }
}
