//! Writes a neutral schema in the statements of `pg_dump`, which an import knows how to stage.

use protocol::manifest;
use tables::{
    convert::{
        Blueprint, Column, Identity, LeftOut, SchemaWriter, Table, Written, WrittenTable,
        layout::{Layout, PlacedColumn, PlacedIndex},
    },
    rows::TableDescription,
    values::TypeKind,
};

use super::write_expression::{Dialect, NAME_LEN_MAX};
use crate::postgres::{
    name::{TableName, literal, quote},
    session, types,
};

pub(crate) struct Writer;

impl SchemaWriter for Writer {
    fn write_schema(&self, schema: &Blueprint) -> Written {
        let preamble = session::preamble("UTF8", "UTF8");
        let mut script = Script {
            layout: Layout::new(&Dialect, schema),
            before: preamble.clone(),
            after: preamble,
            enums: Vec::new(),
        };
        let mut tables = Vec::new();
        for (at, table) in schema.tables.iter().enumerate() {
            script.ignore_case(at, schema);
            tables.push(script.create_table(at, table));
            script.add_identities(at, table);
            script.add_indexes(at);
        }
        // Foreign keys come after all other keys, so they can form cycles.
        for table in &script.layout.tables {
            for reference in &table.foreign {
                let parent = public(&script.layout.tables[reference.key.table].name).quoted();
                let sql = script.layout.reference(table, reference, &parent);
                script.after += &format!(
                    "ALTER TABLE ONLY {} ADD {sql};\n",
                    public(&table.name).quoted()
                );
            }
        }
        Written {
            before: script.before,
            after: script.after,
            tables,
            internal: Vec::new(),
            left_out: script.layout.left_out,
            renamed: script.layout.renamed,
            added_indexes: script.layout.added_indexes,
        }
    }
}

struct Script<'a> {
    layout: Layout<'a>,
    before: String,
    after: String,
    /// Enumerations that were created, with their names.
    enums: Vec<(TypeKind, String)>,
}

impl Script<'_> {
    /// Adds a unique index for each key that ignores case. No collation of every server does that.
    fn ignore_case(&mut self, at: usize, schema: &Blueprint) {
        let table = &schema.tables[at];
        for object in table
            .caseless_columns()
            .filter(|_| !schema.has_default_collations)
        {
            self.layout.leave_out(table, object);
        }
        for index in table.caseless_keys() {
            self.layout.add_index(at, &index);
        }
    }

    /// Creates the types of a table that are enumerations.
    fn create_enums(&mut self, at: usize) {
        let table = &self.layout.tables[at];
        for column in table.columns.iter().flatten() {
            let TypeKind::Enum { labels, .. } = &column.kind else {
                continue;
            };
            let fit = labels
                .iter()
                .all(|label| label.len() <= NAME_LEN_MAX && !label.contains('\0'));
            if fit && self.enums.iter().all(|(kind, _)| *kind != column.kind) {
                let name = public(
                    &self
                        .layout
                        .names
                        .invent(&format!("{}_{}", table.name, column.name)),
                );
                let labels = Vec::from_iter(labels.iter().map(|label| literal(label))).join(", ");
                self.before += &format!("CREATE TYPE {name} AS ENUM ({labels});\n");
                self.enums.push((column.kind.clone(), name.to_string()));
            }
        }
    }

    /// Returns the description of a column, and its definition.
    fn column(&self, placed: &PlacedColumn, required: bool) -> (manifest::Column, String) {
        let own = self.enums.iter().find(|(kind, _)| *kind == placed.kind);
        let native_type = own.map_or_else(|| types::native(&placed.kind), |(_, name)| name.clone());
        let mut sql = format!("{} {native_type}", placed.quoted());
        if let Some(expression) = &placed.generated {
            sql += &format!(" GENERATED ALWAYS AS ({expression}) STORED");
        }
        if let Some(default) = &placed.default {
            sql += &format!(" DEFAULT {default}");
        }
        sql += if required { " NOT NULL" } else { "" };
        if let (None, TypeKind::Enum { labels, .. }) = (own, &placed.kind) {
            let labels = Vec::from_iter(
                labels
                    .iter()
                    .map(|label| literal(&label.replace('\0', "\u{fffd}"))),
            );
            sql += &format!(" CHECK ({} IN ({}))", placed.quoted(), labels.join(", "));
        }
        let described = manifest::Column {
            name: placed.name.clone(),
            native_type,
            required,
            default: placed.default.clone(),
            generated: placed.generated.clone(),
            ..manifest::Column::default()
        };
        (described, sql)
    }

    fn create_table(&mut self, at: usize, table: &Table) -> WrittenTable {
        self.create_enums(at);
        let placed = &self.layout.tables[at];
        let (mut columns, mut items) = (Vec::new(), Vec::new());
        for (position, own, column) in placed.declared(table) {
            let is_in_key = (table.primary.iter()).any(|key| key.columns.contains(&position));
            let (described, sql) = self.column(
                own,
                column.required || is_in_key || counter(column).is_some(),
            );
            columns.push((position, described));
            items.push(sql);
        }
        columns.sort_by_key(|(position, _)| *position);
        items.extend(placed.checks.iter().cloned());
        let name = public(&placed.name);
        self.before += &format!(
            "CREATE TABLE {} (\n    {}\n);\n",
            name.quoted(),
            items.join(",\n    ")
        );
        let description = TableDescription {
            name: name.to_string(),
            columns: columns.into_iter().map(|(_, column)| column).collect(),
            keys: self
                .layout
                .describe_keys(placed, |name| public(name).to_string()),
        };
        WrittenTable {
            description,
            padding: 0,
        }
    }

    fn add_identities(&mut self, at: usize, table: &Table) {
        for (position, column) in table.columns.iter().enumerate() {
            let Some((identity, max)) = counter(column) else {
                let reason = "the column does not arrive as an integer without a default";
                let lost = column
                    .identity
                    .as_ref()
                    .map(|i| LeftOut::new("identity", &column.name, reason, &i.sql));
                lost.into_iter()
                    .for_each(|lost| self.layout.leave_out(table, lost));
                continue;
            };
            let placed = &self.layout.tables[at];
            let name = self
                .layout
                .names
                .invent(&format!("{}_{}_seq", placed.name, column.name));
            let (sequence, step) = (public(&name).quoted(), identity.step);
            self.before += &format!(
                "ALTER TABLE {} ALTER COLUMN {} ADD GENERATED {} AS IDENTITY (SEQUENCE NAME {sequence} INCREMENT BY {step});\n",
                public(&placed.name).quoted(),
                placed.quoted(&[position]),
                if identity.is_always {
                    "ALWAYS"
                } else {
                    "BY DEFAULT"
                },
            );
            let (value, is_exhausted) = match step > 0 {
                true => (identity.next.clamp(1, max), identity.next > max),
                false => (identity.next.clamp(-max - 1, -1), identity.next < -max - 1),
            };
            self.after += &format!(
                "SELECT pg_catalog.setval({}, {value}, {is_exhausted});\n",
                literal(&sequence)
            );
        }
    }

    fn add_indexes(&mut self, at: usize) {
        let placed = &self.layout.tables[at];
        let table = public(&placed.name).quoted();
        let primary = placed.primary.iter().map(|key| ("PRIMARY KEY", key));
        for (kind, key) in primary.chain(placed.unique.iter().map(|key| ("UNIQUE", key))) {
            let definition = format!("({})", placed.quoted(&key.key.columns));
            let sql = if key.key.is_index {
                let (name, is_unique) = (key.name.clone(), true);
                PlacedIndex {
                    name,
                    is_unique,
                    definition,
                }
                .create(&table)
            } else {
                format!(
                    "ALTER TABLE ONLY {table} ADD CONSTRAINT {} {kind} {definition}",
                    quote(&key.name)
                )
            };
            self.after += &format!("{sql};\n");
        }
        for index in &placed.indexes {
            self.after += &format!("{};\n", index.create(&table));
        }
    }
}

/// Returns the identity of a column that can have one, and the largest value of its type.
fn counter(column: &Column) -> Option<(&Identity, i128)> {
    let TypeKind::Integer { bytes } = column.kind else {
        return None;
    };
    let identity = column
        .identity
        .as_ref()
        .filter(|_| column.default.is_none() && column.generated.is_none())?;
    Some((identity, (1 << (8 * bytes - 1)) - 1))
}

fn public(name: &str) -> TableName {
    TableName {
        schema: "public".to_owned(),
        table: name.to_owned(),
    }
}
