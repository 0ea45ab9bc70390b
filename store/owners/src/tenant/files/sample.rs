//! Reads the first rows of a table, with the columns that can name files or folders.

use tables::{
    database::Scan,
    schema::{Schema, Table},
    values::TypeKind,
};

use super::claims::LABELS;
use crate::{
    PrivacyError,
    input::{Input, Row},
};

/// Maximum number of rows of a table whose names suggest paths.
const ROWS_MAX: u64 = 10_000;
/// Maximum number of rows of another table.
const OTHER_ROWS_MAX: u64 = 200;
/// A longer value is a document, and no list of paths.
const VALUE_LEN_MAX: usize = 8 << 10;
/// Words for uploads in the names of tables and columns.
const UPLOADS: [&str; 20] = [
    "asset",
    "attachment",
    "avatar",
    "background",
    "banner",
    "blob",
    "cover",
    "document",
    "file",
    "icon",
    "image",
    "logo",
    "media",
    "pdf",
    "photo",
    "picture",
    "scan",
    "thumbnail",
    "upload",
    "video",
];
/// Words for the place of a file.
const PLACES: [&str; 6] = ["filename", "filepath", "path", "src", "storage", "url"];

pub(super) struct Sample {
    /// Name of the table, without its schema.
    name: String,
    pub(super) is_of_tenants: bool,
    /// Label of the primary key, if it is one column.
    pub(super) key: Option<String>,
    pub(super) columns: Vec<SampledColumn>,
    /// NULL is an empty text.
    pub(super) rows: Vec<Vec<String>>,
}

pub(super) struct SampledColumn {
    position: usize,
    /// Name for a pattern, such as `docs.path`.
    pub(super) label: String,
    pub(super) role: Role,
    /// True if the last word of its name means an upload.
    pub(super) is_upload: bool,
    /// True if its value stands for the row, as an id or a slug does.
    pub(super) is_identifier: bool,
    /// True if its value can be a directory above the file of the row.
    is_directory: bool,
}

/// Content of a column, judged by its name and its type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Path,
    /// Values of all kinds, beside a column with their names.
    Setting,
    Text,
    Number,
}

impl Sample {
    /// `tenant_key` is the column with the ids, in the table of tenants. Without `searches_all`, only promising tables are read.
    pub(super) fn read(
        input: &mut Input<'_>,
        schema: &Schema,
        table: &Table,
        tenant_key: Option<usize>,
        searches_all: bool,
    ) -> Result<Self, PrivacyError> {
        let mut columns = Vec::from_iter(
            (0..table.columns.len()).filter_map(|at| SampledColumn::new(table, at, tenant_key)),
        );
        let is_promising = columns
            .iter()
            .any(|column| matches!(column.role, Role::Path | Role::Setting));
        columns.retain(|column| {
            searches_all || (is_promising && (column.role != Role::Text || column.is_directory))
        });
        let name = table.name().rsplit('.').next().unwrap_or_default();
        // With a schema for each tenant, a pattern names none.
        if name != table.name()
            && !columns.is_empty()
            && schema.user_tables().any(|other| {
                other.name() != table.name() && other.name().rsplit('.').next() == Some(name)
            })
        {
            for column in &mut columns {
                column.label = format!("{name}.{}", table.columns[column.position].name);
            }
        }
        let positions = Vec::from_iter(columns.iter().map(|column| column.position));
        let limit = if is_promising || tenant_key.is_some() {
            ROWS_MAX
        } else {
            OTHER_ROWS_MAX
        };
        let mut rows = Vec::new();
        let mut fields = Vec::new();
        for partition in schema.named(table.name()) {
            let left = limit - rows.len() as u64;
            let is_alike = partition
                .columns
                .iter()
                .map(|own| &own.name)
                .eq(table.columns.iter().map(|own| &own.name));
            if positions.is_empty() || left == 0 || !is_alike {
                continue;
            }
            input.lines(
                Scan {
                    table: partition.index,
                    columns: Some(&positions),
                    limit: Some(left),
                },
                |number, line| {
                    let row = Row::split(partition, number, line, &mut fields)?;
                    let text = |&at: &usize| match row.value(at) {
                        Ok(Some(value)) if value.text.len() <= VALUE_LEN_MAX => table.columns[at]
                            .domain
                            .without_padding(&value.text)
                            .to_owned(),
                        _ => String::new(),
                    };
                    rows.push(positions.iter().map(text).collect());
                    Ok(())
                },
            )?;
        }
        let key = columns
            .iter()
            .find(|column| table.primary == [column.position]);
        Ok(Self {
            name: name.to_owned(),
            is_of_tenants: tenant_key.is_some(),
            key: key.map(|column| column.label.clone()),
            columns,
            rows,
        })
    }

    /// Iterates over the values of a column that are not empty.
    pub(super) fn values(&self, position: usize) -> impl Iterator<Item = &str> {
        self.rows
            .iter()
            .map(move |row| row[position].as_str())
            .filter(|value| !value.is_empty())
    }

    /// Returns the labels and the values of the columns that can name a directory, `except` for one.
    pub(super) fn keys(&self, row: &[String], except: usize) -> Vec<(String, String)> {
        let all = self.columns.iter().zip(row).enumerate();
        let keys = all.filter(|(at, (column, value))| {
            *at != except && column.is_directory && !value.is_empty()
        });
        keys.map(|(_, (column, value))| (column.label.clone(), value.clone()))
            .collect()
    }

    /// Returns true if the name of a directory means this table.
    pub(super) fn is_called(&self, name: &str) -> bool {
        let name = words(name);
        name == words(&self.name) || (self.is_of_tenants && name == ["tenant"])
    }
}

impl SampledColumn {
    fn new(table: &Table, position: usize, tenant_key: Option<usize>) -> Option<Self> {
        let column = &table.columns[position];
        let own = words(&column.name);
        let last = own.last()?.as_str();
        let is_upload = |word: &str| UPLOADS.contains(&word);
        let is_of_uploads = words(table.name())
            .last()
            .is_some_and(|word| is_upload(word));
        let is_identifier = table.primary == [position]
            || tenant_key == Some(position)
            || (own.len() == 1
                && (matches!(last, "slug" | "uuid" | "key")
                    || (tenant_key.is_some() && LABELS.contains(&last))));
        let is_directory =
            is_identifier || matches!(last, "id" | "uuid" | "dir" | "directory" | "folder");
        let is_text = column.domain.is_text()
            || matches!(
                column.domain.kind,
                TypeKind::Json | TypeKind::Array(_) | TypeKind::Uuid
            );
        let role = match last {
            _ if column.is_rowid || table.label(position).contains(['{', '}', '|']) => return None,
            _ if !is_text => is_directory.then_some(Role::Number)?,
            _ if is_upload(last) || PLACES.contains(&last) => Role::Path,
            "data" | "hash" | "key" | "location" | "name" | "uuid"
                if is_of_uploads || own.iter().any(|word| is_upload(word) || word == "storage") =>
            {
                Role::Path
            }
            "value" if table.has_column("key") || table.has_column("name") => Role::Setting,
            _ => Role::Text,
        };
        Some(Self {
            position,
            label: table.label(position),
            role,
            is_upload: is_upload(last),
            is_identifier,
            is_directory,
        })
    }
}

/// Returns true if a name ends in a word for an upload, for its path or for a folder.
pub(in crate::tenant) fn suggests_paths(name: &str) -> bool {
    let last = words(name).pop().unwrap_or_default();
    let mut known = UPLOADS
        .into_iter()
        .chain(PLACES)
        .chain(["dir", "directory", "folder"]);
    last != "url" && known.any(|word| word == last)
}

/// Returns the words of `logo_images` or `logoImages` in lower case, without the `s` of a plural.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for one in name.chars() {
        if one.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push('_');
        }
        spaced.push(one);
    }
    spaced
        .to_lowercase()
        .split(['_', '-', '.'])
        .map(|word| word.trim_end_matches('s').to_owned())
        .collect()
}
