//! Describes a folder of plain files as a Data Package of Frictionless Data. `docs/json-format.md` specifies our own members.

mod schema;

use std::{
    collections::{HashMap, HashSet},
    fs,
    io::Read,
    path::Path,
};

use protocol::manifest::{
    Column, SnapshotMeta, SourceInSentences, SourceMeta, StreamKind, StreamMeta,
};
use serde::Serialize;
use serde_json::{Value, json};
use snapshot::target::TableFormat;
use tables::file_names::PACKAGE;
use tables::schema::GeneratedColumn;

use super::{fields::Field, forms::Forms};

/// Name and version of the members that only this program reads.
const OWN: &str = "souverain";
const VERSION: u32 = 1;
/// Maximum size in bytes of an existing package that a merge extends.
const EARLIER_SIZE_MAX: u64 = 16 << 20;

#[derive(Debug)]
pub(super) struct Package {
    /// Members that tell the snapshot and the source.
    origin: Value,
    name: String,
    format: TableFormat,
    scripts: Vec<Script>,
    schema_len: u64,
    tables: Vec<Table>,
    /// Position of each table in the snapshot. A table that is read twice is added after later ones.
    positions: HashMap<String, usize>,
}

/// Place of a stream in `schema.sql`.
#[derive(Debug, Serialize)]
struct Script {
    kind: StreamKind,
    name: String,
    offset: u64,
    bytes: u64,
    hash: String,
}

#[derive(Debug)]
pub(super) struct Table {
    pub(super) meta: StreamMeta,
    /// Columns in the snapshot.
    pub(super) stored: Vec<Column>,
    /// Names of the generated columns that the file has.
    pub(super) computed: Vec<String>,
    /// Generated columns that the file lacks.
    pub(super) generated: Vec<GeneratedColumn>,
    pub(super) file: String,
    pub(super) rows: u64,
    pub(super) fields: Vec<Field>,
    pub(super) forms: Forms,
    /// BLAKE3 hash of the file.
    pub(super) hash: String,
    /// A foreign key can spell names in another case than their table does.
    pub(super) ignores_case: bool,
}

/// Returns true if this program has written all tables of a whole source to a folder.
#[must_use]
pub fn has_whole_source(folder: &Path) -> bool {
    read_earlier(folder).is_some_and(|package| {
        let source = package[OWN].get("source");
        source.is_some_and(|source| source.get("selection").is_none())
    })
}

fn read_earlier(folder: &Path) -> Option<Value> {
    let path = folder.join(PACKAGE);
    fs::symlink_metadata(&path)
        .ok()
        .filter(fs::Metadata::is_file)?;
    let mut text = Vec::new();
    let mut file = fs::File::open(path).ok()?.take(EARLIER_SIZE_MAX);
    file.read_to_end(&mut text).ok()?;
    serde_json::from_slice(&text).ok()
}

impl Package {
    pub(super) fn new(origin: &SnapshotMeta, source: &SourceMeta, format: TableFormat) -> Self {
        Self {
            origin: json!({
                "version": VERSION,
                "created": origin.created,
                "node": origin.node,
                "session": origin.session,
                "source": SourceInSentences::from(source.clone()),
            }),
            name: identifier(&source.name),
            format,
            scripts: Vec::new(),
            schema_len: 0,
            tables: Vec::new(),
            positions: HashMap::new(),
        }
    }

    /// Notes that `schema.sql` has grown, by a stream with its hash, or by a command that loads a table.
    pub(super) fn add_sql(&mut self, stream: Option<(&StreamMeta, String)>, bytes: u64) {
        self.scripts.extend(stream.map(|(stream, hash)| Script {
            kind: stream.kind,
            name: stream.name.clone(),
            offset: self.schema_len,
            bytes,
            hash,
        }));
        self.schema_len += bytes;
    }

    /// Gives a table the next position, unless it has one.
    pub(super) fn begin_table(&mut self, name: &str) {
        let next = self.positions.len();
        self.positions.entry(name.to_owned()).or_insert(next);
    }

    pub(super) fn add_table(&mut self, table: Table) {
        let position = |table: &Table| self.positions.get(&table.meta.name);
        let index = (self.tables).partition_point(|other| position(other) < position(&table));
        self.tables.insert(index, table);
    }

    /// Returns the text of the file. `merged` is a folder whose files stay.
    pub(super) fn text(&self, merged: Option<&Path>) -> String {
        let mut resources = Vec::new();
        let mut earlier_names = HashMap::new();
        let files: HashSet<_> = self.tables.iter().map(|table| &*table.file).collect();
        let mut taken = HashSet::new();
        for resource in merged
            .and_then(|folder| self.earlier_resources(folder))
            .unwrap_or_default()
        {
            let name = resource["name"].as_str().unwrap_or_default().to_owned();
            taken.insert(name.clone());
            match file_of(&resource).and_then(|file| files.get(file)) {
                Some(file) => drop(earlier_names.insert(*file, name)),
                None => resources.push(resource),
            }
        }
        let mut named = HashMap::new();
        for table in &self.tables {
            let name = earlier_names.remove(&*table.file);
            let name = name.unwrap_or_else(|| free_name(&table.meta.name, &mut taken));
            named.insert(&*table.meta.name, (name, table));
        }
        resources.extend(self.tables.iter().map(|table| self.resource(table, &named)));
        drop_dangling_keys(&mut resources);
        let mut own = self.origin.clone();
        own["scripts"] = json!(self.scripts);
        let tables = (resources.iter()).filter_map(|resource| resource[OWN]["name"].as_str());
        own["tables"] = tables.collect();
        format!(
            "{:#}\n",
            json!({ "name": self.name, "resources": resources, OWN: own })
        )
    }

    fn resource(&self, table: &Table, named: &schema::Named<'_>) -> Value {
        let meta = &table.meta;
        let mut resource = json!({
            "name": named[&*meta.name].0,
            "title": meta.name,
            "type": "table",
            "schema": schema::describe(table, self.format, named),
            OWN: { "name": meta.name, "columns": table.stored, "keys": meta.keys, "rows": table.rows, "format": self.format.name() },
        });
        resource[OWN]["hash"] = table.hash.as_str().into();
        if !table.computed.is_empty() {
            resource[OWN]["computed"] = json!(table.computed);
        }
        if let Some(remark) = GeneratedColumn::remark(&meta.name, &table.generated) {
            resource["description"] = remark.into();
            resource[OWN]["generated"] = json!(table.generated);
        }
        for (column, forms) in &table.forms {
            resource[OWN][forms.member()][column] = json!(forms);
        }
        let names: Vec<_> = meta.row_columns().map(|column| &column.name).collect();
        // Validators take a JSON file without rows for a damaged one, because it has no names of columns.
        if table.rows == 0 && matches!(self.format, TableFormat::Json | TableFormat::Jsonl) {
            (resource["format"], resource["data"]) = ("inline".into(), json!([names]));
            resource["sources"] = json!([{ "title": meta.name, "path": table.file }]);
            return resource;
        }
        (resource["path"], resource["scheme"]) = (table.file.as_str().into(), "file".into());
        resource["format"] = self.format.name().into();
        let objects = json!({ "json": { "keyed": true, "keys": names } });
        let (media_type, dialect) = match self.format {
            TableFormat::Csv => (
                "text/csv",
                json!({ "delimiter": ",", "header": true, "lineTerminator": "\n", "skipInitialSpace": false }),
            ),
            TableFormat::Json => ("application/json", objects),
            TableFormat::Jsonl => ("application/jsonl", objects),
            TableFormat::Parquet | TableFormat::Xlsx => {
                ("application/vnd.apache.parquet", Value::Null)
            }
        };
        resource["mediatype"] = media_type.into();
        if !self.format.is_binary() {
            (resource["encoding"], resource["dialect"]) = ("utf-8".into(), dialect);
        }
        resource
    }

    /// Returns the resources of the package that this program has written to a folder, as far as their files exist.
    fn earlier_resources(&self, folder: &Path) -> Option<Vec<Value>> {
        let mut package = read_earlier(folder)?;
        let own = package.get(OWN)?;
        let is_same = |member: &&str| own.pointer(member) == self.origin.pointer(member);
        let has_same_origin = ["/version", "/session", "/source/name"].iter().all(is_same);
        let mut resources = std::mem::take(package.get_mut("resources")?.as_array_mut()?);
        resources.retain_mut(|resource| {
            // An import must not take the table of another snapshot for a part of this one: erasures would miss it.
            if let Some(members) = resource.as_object_mut().filter(|_| !has_same_origin) {
                members.remove(OWN);
            }
            file_of(resource).is_some_and(|file| folder.join(file).is_file())
        });
        Some(resources)
    }
}

fn file_of(resource: &Value) -> Option<&str> {
    (resource["path"].as_str()).or_else(|| resource["sources"][0]["path"].as_str())
}

/// Removes the foreign keys to files that have been deleted since an earlier import.
fn drop_dangling_keys(resources: &mut [Value]) {
    let names = resources
        .iter()
        .filter_map(|resource| resource["name"].as_str());
    let names: HashSet<String> = names.chain([""]).map(str::to_owned).collect();
    for resource in resources {
        if let Some(Value::Array(keys)) = resource.pointer_mut("/schema/foreignKeys") {
            keys.retain(|key| {
                key["reference"]["resource"]
                    .as_str()
                    .is_some_and(|name| names.contains(name))
            });
        }
    }
}

fn free_name(table: &str, taken: &mut HashSet<String>) -> String {
    let name = identifier(table);
    let numbered = (2u64..).map(|number| format!("{name}-{number}"));
    let mut names = std::iter::once(name.clone()).chain(numbered);
    names
        .find(|name| taken.insert(name.clone()))
        .expect("there are more numbers than tables")
}

/// Returns a name of lowercase letters, digits, `.`, `-` and `_`, as the standard demands.
fn identifier(name: &str) -> String {
    let allowed = |c: char| match c.to_ascii_lowercase() {
        c @ ('a'..='z' | '0'..='9' | '.' | '-') => c,
        _ => '_',
    };
    match name.is_empty() {
        true => "_".to_owned(),
        false => name.chars().map(allowed).collect(),
    }
}
