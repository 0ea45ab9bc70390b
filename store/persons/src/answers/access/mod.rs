//! Collects the data of a person, and writes it as JSON, tables for spreadsheets, and a page.

mod files;
mod page;
mod secrets;
mod spreadsheet;
mod write;

use std::{collections::BTreeSet, path::PathBuf};

use serde::Serialize;
use snapshot::{progress::Progress, target::TableFormat};
use tables::{
    file_names::file_name,
    rows::{Value, ValueKind, memory},
    schema::{GeneratedColumn, Table},
    values::{Type, TypeKind},
};

pub use page::Language;
pub use write::ExportedFile;

use self::{files::Attachment, secrets::Secrets};
use crate::{
    Inquiry, StoredMap,
    finding::{
        found::Found, identify::share_identifiers, map::TableRule, person::Digest, search::Search,
        tenants::Coverage,
    },
};
use owners::{
    PrivacyError, Problem,
    json::Json,
    large_objects::{add_large_objects, holds_large_object},
    model::Model,
    subset::RowSet,
};

/// Part of a person's data that an export contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// Everything, for the right of access.
    #[default]
    All,
    /// Only what the person provided, for the right to portability.
    Provided,
}

/// Data of one person.
#[derive(Default)]
pub struct PersonalData {
    /// Language that the person's rows name, if the page exists in it.
    pub language: Option<Language>,
    /// Remarks for the operator, which are not in the files.
    pub warnings: Vec<String>,
    /// False if no database has a row of the person.
    pub is_known: bool,
    /// Reasons for which the request stays open.
    pub gaps: Vec<Problem>,
    pub(super) coverage: Coverage,
    /// References to the person: see [`PersonalData::marks`].
    digests: BTreeSet<Digest>,
    pub(crate) scope: Scope,
    tables: Vec<TableData>,
    attachments: Vec<Attachment>,
    /// Paths of the attachments, and of the directories of their patterns.
    attached: BTreeSet<PathBuf>,
    roots: Vec<PathBuf>,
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
    /// Columns from whose values secrets were removed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    redacted: BTreeSet<String>,
    /// Columns that only the database can compute.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    generated: Vec<GeneratedColumn>,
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
    /// Searches the databases, and lists the files.
    pub fn collect(
        inquiry: Inquiry<'_>,
        scope: Scope,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let (mut searches, coverage) = inquiry.open(progress)?;
        inquiry.check_tenant(&searches)?;
        let mut persons = Vec::new();
        for search in &mut searches {
            let roots = search.roots(inquiry.who)?;
            persons.push(search.identify(inquiry.who, &roots)?);
        }
        share_identifiers(persons.iter_mut().collect());
        let mut data = Self {
            scope,
            coverage,
            ..Self::default()
        };
        for ((mut search, person), stored) in searches.into_iter().zip(persons).zip(inquiry.maps) {
            let mut found = search.find(person)?;
            data.coverage
                .found
                .extend(found.tenants(&mut search.tenants)?);
            data.digests.extend(found.person.digests(&stored.database));
            let mut wanted = found.visible();
            data.is_known |= wanted.first_from(0).is_some() || !found.naming.is_empty();
            let unasked = found.beside_tenants(&search);
            wanted.remove_all(&unasked.rows);
            wanted.extend(found.unshared.iter());
            wanted.extend(found.about.iter().filter(|_| scope == Scope::All));
            data.add(stored, &mut search, &found, &wanted)?;
            wanted.remove_all(&found.about);
            wanted.remove_all(&unasked.folders);
            data.add_files(&mut search, &found, &wanted)?;
            data.gaps
                .extend(search.unsearched("export the person again"));
            data.warnings.append(&mut search.warnings);
            let naming = found.tables(&search.schema, found.naming.keys().copied());
            let outside = found.tables(
                &search.schema,
                found.outside.iter().chain(unasked.rows.iter()),
            );
            for (tables, what) in [
                (naming, "of others that name the person"),
                (outside, "of the person outside this tenant"),
            ] {
                if !tables.is_empty() {
                    data.warnings.push(format!(
                        "rows {what} are left out: see {}",
                        Vec::from_iter(tables).join(", ")
                    ));
                }
            }
        }
        data.coverage.check()?;
        Ok(data)
    }

    #[must_use]
    pub fn file_count(&self) -> usize {
        self.attachments.len()
    }

    /// Returns the columns whose secrets are left out, as `TABLE.COLUMN`.
    #[must_use]
    pub fn secrets(&self) -> Vec<String> {
        let columns = self.tables.iter().flat_map(|table| {
            let names = table.withheld.iter().chain(&table.redacted);
            names.map(|name| format!("{}.{name}", table.table))
        });
        columns.collect()
    }

    /// Returns a remark for each table that lacks generated columns.
    #[must_use]
    pub fn cautions(&self) -> Vec<String> {
        self.tables
            .iter()
            .filter_map(|table| GeneratedColumn::remark(&table.table, &table.generated))
            .collect()
    }

    /// Iterates over the database, the name and the number of rows of each table.
    pub fn counts(&self) -> impl Iterator<Item = (&str, &str, usize)> {
        self.tables
            .iter()
            .map(|table| (&*table.database, &*table.table, table.rows.len()))
    }

    fn add(
        &mut self,
        stored: &StoredMap,
        search: &mut Search<'_>,
        found: &Found,
        wanted: &RowSet,
    ) -> Result<(), PrivacyError> {
        // The names of maps are unique, unlike those of databases.
        let database = &*stored
            .path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        let (model, references) = (
            Model::new(&search.schema, &stored.map)?,
            &search.map.links.references,
        );
        let mut objects = BTreeSet::new();
        for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
            let Some(rule) = rule else { continue };
            let mut secrets =
                Secrets::new(&search.schema, &model, &stored.map, references, table, rule);
            let mut formulas = search.schema.formulas(&table.description);
            let widened = search.schema.describe(table.index, &formulas.table);
            let is_shown = |column: &usize| {
                !widened.columns[*column].is_rowid
                    && !secrets.columns.contains(column)
                    && (self.scope == Scope::All || rule.provided.contains(column))
            };
            let columns: Vec<usize> = (0..widened.columns.len()).filter(is_shown).collect();
            let stored_columns =
                &columns[..columns.partition_point(|&at| at < table.columns.len())];

            let mut rows = Vec::new();
            Search::read(&mut search.input, &found.graph, table, wanted, |_, row| {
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

                // A formula reads only what the person gets, so it shows no secret.
                let mut values = vec![None; table.columns.len()];
                for &column in stored_columns {
                    if holds_large_object(&table.columns[column]) {
                        add_large_objects(row, column, &mut objects)?;
                    }
                    values[column] = secrets.value(row, column)?;
                }
                formulas.complete(&mut values);

                let shown = columns.iter().map(|&column| {
                    let value = values[column].take()?;
                    Some(typed(value, &widened.columns[column].domain))
                });
                rows.push(shown.collect());
                Ok(())
            })?;

            let mut generated = search
                .schema
                .generated_columns(&table.description.name, &table.description.columns);
            generated.retain(|column| {
                self.scope == Scope::All && formulas.lacking().any(|name| name == column.name)
            });
            let name = |column: &usize| table.columns[*column].name.clone();
            let redacted = secrets.redacted.iter().map(name);
            // The partitions of a table share a file.
            match self
                .tables
                .iter_mut()
                .find(|known| known.database == database && known.table == table.name())
            {
                Some(known) => {
                    known.add_partition(&widened, &columns, rows);
                    known.redacted.extend(redacted);
                }
                None if rows.is_empty() || columns.is_empty() => {}
                None => self.tables.push(TableData {
                    rows,
                    withheld: secrets.columns.iter().map(name).collect(),
                    redacted: redacted.collect(),
                    generated,
                    ..TableData::new(database, &widened, rule, &columns)
                }),
            }
        }
        self.add_large_objects(search, database, &objects)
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
        if let Some(text) = page::incompleteness(self, language) {
            files.push((
                "INCOMPLETE.txt".to_owned(),
                format!("{text}\n").into_bytes(),
            ));
        }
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
            withheld: Vec::new(),
            redacted: BTreeSet::new(),
            generated: Vec::new(),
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
fn typed(value: Value<'_>, domain: &Type) -> Value<'static> {
    match domain.kind {
        _ if !domain.is_strict => value.into_owned(),
        // An engine that stores truth values as numbers accepts other numbers too.
        TypeKind::Boolean if ["t", "f", "1", "0"].contains(&&*value.text) => Value::new(
            ValueKind::Json,
            if ["t", "1"].contains(&&*value.text) {
                "true"
            } else {
                "false"
            },
        ),
        TypeKind::Json => Value::new(ValueKind::Json, value.text.into_owned()),
        _ if domain.is_number() => Value::new(ValueKind::Number, value.text.into_owned()),
        _ => value.into_owned(),
    }
}
