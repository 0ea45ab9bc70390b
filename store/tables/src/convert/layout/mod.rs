//! Decides what a target gets of a schema, and under which names. The writer of an engine puts these parts into statements.

mod constraints;
mod indexes;

use super::{
    Blueprint, Column, ForeignKey, Key, LeftOut, Renamed, Table,
    draft::quoted,
    names::{NameRules, Names},
    render::{ExpressionDialect, Renderer, Typed},
};
use crate::{expression::Expression, values::TypeKind};

const NO_EQUIVALENT: &str = "its expression has no equivalent in the target";

/// Rules of a target for tables.
pub trait TargetDialect: ExpressionDialect {
    /// Returns the rules for the names of tables and indexes.
    fn table_names(&self) -> NameRules;

    fn column_names(&self) -> NameRules;

    /// Returns true if the name of a constraint must be unique in the database, and not only in its table.
    fn shares_constraint_names(&self) -> bool {
        false
    }

    /// Returns the type and the expression of a generated column, or `None` if its values would change.
    fn generated(&self, declared: &TypeKind, result: Typed) -> Option<Typed>;

    fn can_index(&self, kind: &TypeKind) -> bool;

    /// Returns `None` if an index takes values of any length.
    fn index_limit(&self) -> Option<IndexLimit>;

    /// Returns true if a column of the first type can refer to one of the second.
    fn can_refer(&self, child: &TypeKind, parent: &TypeKind) -> bool;
}

/// Limit of a target for the values of one row in an index.
#[derive(Clone, Copy, Debug)]
pub struct IndexLimit {
    /// Maximum number of bytes of all texts and blobs.
    pub len_max: usize,
    /// Function that returns a short hash of a text or blob.
    pub hash_function: &'static str,
    /// Clause for an index that has no limit. It has one term, and is not unique.
    pub unlimited_method: &'static str,
}

/// Parts of a schema in the SQL of a target.
pub struct Layout<'a> {
    dialect: &'a dyn TargetDialect,
    schema: &'a Blueprint,
    /// Names of tables, indexes and other objects of the whole database.
    pub names: Names,
    /// Names of the checks and foreign keys of the current table, or of all if they share them.
    constraint_names: Names,
    pub tables: Vec<PlacedTable>,
    pub left_out: Vec<LeftOut>,
    pub renamed: Vec<Renamed>,
    /// See [`Written::added_indexes`](super::Written::added_indexes).
    pub added_indexes: Vec<String>,
}

#[derive(Debug, Default)]
pub struct PlacedTable {
    pub name: String,
    /// Columns in the order of [`Table::columns`]. Only a generated column can be missing.
    pub columns: Vec<Option<PlacedColumn>>,
    pub primary: Option<PlacedKey>,
    pub unique: Vec<PlacedKey>,
    /// Constraints, each from `CONSTRAINT` or `CHECK` on.
    pub checks: Vec<String>,
    pub foreign: Vec<PlacedReference>,
    pub indexes: Vec<PlacedIndex>,
}

#[derive(Debug)]
pub struct PlacedColumn {
    pub name: String,
    quoted: String,
    pub kind: TypeKind,
    pub ignores_case: bool,
    pub default: Option<String>,
    pub generated: Option<String>,
}

#[derive(Debug)]
pub struct PlacedKey {
    pub name: String,
    pub key: Key,
}

#[derive(Debug)]
pub struct PlacedReference {
    /// `CONSTRAINT name ` or nothing.
    pub title: String,
    pub key: ForeignKey,
}

#[derive(Debug)]
pub struct PlacedIndex {
    pub name: String,
    pub is_unique: bool,
    /// Terms in parentheses, and the condition.
    pub definition: String,
}

impl<'a> Layout<'a> {
    pub fn new(dialect: &'a dyn TargetDialect, schema: &'a Blueprint) -> Self {
        let name = |table: &Table| match &table.namespace {
            Some(namespace) if schema.has_namespaces => format!("{namespace}.{}", table.name),
            _ => table.name.clone(),
        };
        let wanted = Vec::from_iter(schema.tables.iter().map(name));
        let of_indexes = schema.tables.iter().flat_map(|table| {
            let keys = table.keys().map(|key| &key.name);
            keys.chain(table.indexes.iter().map(|index| &index.name))
                .flatten()
        });
        let all = wanted.iter().chain(of_indexes).map(String::as_str);
        let mut layout = Self {
            dialect,
            schema,
            names: Names::new(dialect.table_names(), all),
            constraint_names: constraints::names(dialect, &schema.tables),
            tables: Vec::new(),
            left_out: schema.left_out.clone(),
            renamed: Vec::new(),
            added_indexes: Vec::new(),
        };
        for (table, wanted) in schema.tables.iter().zip(&wanted) {
            let name = layout.names.keep(wanted);
            layout.note_name("table", None, wanted, &name);
            let columns = layout.columns(table);
            layout.tables.push(PlacedTable {
                name,
                columns,
                ..PlacedTable::default()
            });
        }
        (0..schema.tables.len()).for_each(|table| layout.keys(table));
        (0..schema.tables.len()).for_each(|table| layout.constraints(table));
        layout
    }

    /// Lists something of a table as not converted.
    pub fn leave_out(&mut self, table: &Table, object: LeftOut) {
        self.left_out.push(object.of(&table.source_name));
    }

    /// Returns an expression on the rows of a table, for an index.
    pub fn value(&self, at: usize, expression: &Expression) -> Option<Typed> {
        self.renderer(&self.tables[at].columns, false)
            .value(expression)
    }

    fn note_name(&mut self, kind: &'static str, table: Option<&Table>, name: &str, new: &str) {
        self.renamed.extend((name != new).then(|| Renamed {
            kind,
            name: name.to_owned(),
            table: table.map(|table| table.source_name.clone()),
            new_name: new.to_owned(),
        }));
    }

    fn renderer<'b>(&self, columns: &'b [Option<PlacedColumn>], is_stored: bool) -> Renderer<'b>
    where
        'a: 'b,
    {
        Renderer {
            dialect: self.dialect,
            columns,
            has_ascii_rules: self.schema.has_ascii_rules,
            has_default_collations: self.schema.has_default_collations,
            is_stored,
        }
    }

    fn columns(&mut self, table: &Table) -> Vec<Option<PlacedColumn>> {
        let wanted = table.columns.iter().map(|column| &*column.name);
        let mut names = Names::new(self.dialect.column_names(), wanted);
        let mut placed = Vec::new();
        for column in &table.columns {
            let (mut kind, mut generated) = (column.kind.clone(), None);
            if let Some(formula) = &column.generated {
                let renderer = self.renderer(&placed[..table.stored().len()], true);
                let result = renderer.value(&formula.expression);
                let Some(result) = result.and_then(|all| self.generated(&kind, all)) else {
                    let lost = LeftOut::new(
                        "generated column",
                        &column.name,
                        NO_EQUIVALENT,
                        &formula.sql,
                    );
                    self.leave_out(table, lost.with_values());
                    placed.push(None);
                    continue;
                };
                (kind, generated) = (result.kind, Some(result.sql));
            }
            let name = names.keep(&column.name);
            self.note_name("column", Some(table), &column.name, &name);
            placed.push(Some(PlacedColumn {
                quoted: self.dialect.quote(&name),
                name,
                kind,
                ignores_case: column.ignores_case,
                default: self.default(table, column),
                generated,
            }));
        }
        placed
    }

    /// Returns `None` unless the target computes the values that the source has.
    fn generated(&self, declared: &TypeKind, result: Typed) -> Option<Typed> {
        let found = result.kind.clone();
        let mut placed = self.dialect.generated(declared, result)?;
        match (declared, &found) {
            _ if !self.schema.rounds_generated => {}
            (TypeKind::Decimal { .. }, TypeKind::Decimal { .. } | TypeKind::Integer { .. }) => {
                placed.kind = declared.clone()
            }
            (TypeKind::Integer { .. } | TypeKind::Boolean, TypeKind::Integer { .. })
            | (TypeKind::Text { .. }, TypeKind::Text { .. }) => {}
            (TypeKind::Float { bytes: 8 }, _) if found.is_number() => {}
            (TypeKind::Boolean | TypeKind::Date | TypeKind::Uuid, _) if *declared == found => {}
            _ => return None,
        }
        Some(placed)
    }

    fn default(&mut self, table: &Table, column: &Column) -> Option<String> {
        let formula = column.default.as_ref()?;
        let sql = (self.renderer(&[], true)).default(&formula.expression, &column.kind);
        if sql.is_none() {
            let reason = match formula.expression {
                Expression::Constant(_) => "its value does not fit the column in the target",
                _ => NO_EQUIVALENT,
            };
            let lost = LeftOut::new("default of column", &column.name, reason, &formula.sql);
            self.leave_out(table, lost);
        }
        sql
    }
}

impl PlacedTable {
    /// Returns the columns that arrive, each with its index and its source, in the order of their declaration.
    pub fn declared<'a>(&'a self, table: &'a Table) -> Vec<(usize, &'a PlacedColumn, &'a Column)> {
        let pairs = self.columns.iter().zip(&table.columns).enumerate();
        let pairs = pairs.filter_map(|(at, (placed, column))| Some((at, placed.as_ref()?, column)));
        let mut columns = Vec::from_iter(pairs);
        columns.sort_by_key(|(.., column)| column.rank);
        columns
    }

    fn names(&self, columns: &[usize]) -> Vec<String> {
        let placed = columns.iter().filter_map(|&at| self.columns[at].as_ref());
        placed.map(|column| column.name.clone()).collect()
    }

    /// Returns the quoted names of columns, with commas between them.
    pub fn quoted(&self, columns: &[usize]) -> String {
        let placed = columns.iter().filter_map(|&at| self.columns[at].as_ref());
        Vec::from_iter(placed.map(PlacedColumn::quoted)).join(", ")
    }
}

impl PlacedColumn {
    pub fn quoted(&self) -> String {
        self.quoted.clone()
    }
}

impl PlacedIndex {
    /// Returns the statement without its semicolon. `table` is the SQL for the table.
    pub fn create(&self, table: &str) -> String {
        let unique = if self.is_unique { "UNIQUE " } else { "" };
        format!(
            "CREATE {unique}INDEX {} ON {table} {}",
            quoted(&self.name),
            self.definition
        )
    }
}
