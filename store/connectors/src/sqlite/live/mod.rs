//! SQL of live copies.

mod rebuild;

use std::error::Error;

use protocol::manifest;
use snapshot::target::TargetError;
use tables::{
    convert::{self, layout::TargetDialect},
    sql::{Token, TokenKind, literal},
    values::TypeKind,
};

use super::{Encoding, convert::DIALECT, fault, quoted, syntax, table::free_rowid_name, types};
use crate::{
    fault::Fault,
    load::{
        dialect::{
            Alteration, Column, Dialect, Found, PREFIX, Removal, Words, rows, unique_name,
            without_size,
        },
        session::Session,
    },
};

/// Words of the types that a live copy takes from a delivery. `ANY` means something else outside of a strict table.
const TYPE_WORDS: &[&str] = &[
    "big",
    "bigint",
    "binary",
    "bit",
    "blob",
    "bool",
    "boolean",
    "bytea",
    "char",
    "character",
    "clob",
    "date",
    "datetime",
    "dec",
    "decimal",
    "double",
    "float",
    "guid",
    "int",
    "int2",
    "int4",
    "int8",
    "integer",
    "interval",
    "json",
    "jsonb",
    "longblob",
    "longtext",
    "mediumint",
    "mediumtext",
    "money",
    "native",
    "nchar",
    "number",
    "numeric",
    "nvarchar",
    "precision",
    "real",
    "smallint",
    "string",
    "text",
    "time",
    "timestamp",
    "timestamptz",
    "tinyint",
    "unsigned",
    "uuid",
    "varbinary",
    "varchar",
    "varying",
    "with",
    "without",
    "zone",
];
/// Number of values in one chain of `||`. SQLite limits the depth of an expression.
const CHAIN_LEN: usize = 50;

const WORDS: Words = Words {
    temporary_namespace: Some("temp"),
    only: "",
    delete: "DELETE FROM",
    drop_temporary: "DROP TABLE temp.",
    generated: "STORED",
    fingerprint_type: "TEXT",
    tables: "SELECT name, type = 'table' AND instr(sql, 'CONSTRAINT souverain_live_copy') > 0 \
        FROM main.sqlite_master WHERE type <> 'trigger'",
    columns: "SELECT m.name, c.name, c.type, c.hidden > 1 FROM main.sqlite_master m CROSS JOIN pragma_table_xinfo(m.name) c \
        WHERE m.type = 'table' AND m.rootpage > 0 ORDER BY c.cid",
    indexes: "SELECT m.name, '', 'primary', c.name, c.pk FROM main.sqlite_master m CROSS JOIN pragma_table_xinfo(m.name) c \
        WHERE m.type = 'table' AND m.rootpage > 0 AND c.pk > 0 \
        UNION ALL SELECT m.name, i.name, iif(i.\"unique\", 'unique', 'plain'), c.name, c.seqno \
        FROM main.sqlite_master m CROSS JOIN pragma_index_list(m.name) i CROSS JOIN pragma_index_info(i.name) c \
        WHERE m.type = 'table' AND m.rootpage > 0 AND i.origin <> 'pk' ORDER BY 2, 5",
};

pub(super) struct Live;

impl Dialect for Live {
    fn begin(&mut self, session: &mut dyn Session) -> Result<(), TargetError> {
        // Erased rows must not stay in free pages.
        session.query("PRAGMA main.secure_delete = ON")?;
        // Otherwise a table cannot get its name back while a view misses it.
        session.execute("PRAGMA legacy_alter_table = ON").map(drop)
    }

    fn fault(&self, cause: &(dyn Error + 'static)) -> Option<Fault> {
        cause.downcast_ref().and_then(fault)
    }

    fn words(&self) -> &'static Words {
        &WORDS
    }

    fn layout(&self) -> &'static dyn TargetDialect {
        DIALECT
    }

    fn literal(&self, text: &str) -> String {
        literal(text)
    }

    fn native_type(&self, declared: &manifest::Column, column: &convert::Column) -> String {
        let sql = declared.native_type.as_str();
        let words = without_size(&sql.to_ascii_lowercase());
        let is_known =
            words.is_some_and(|words| words.split(' ').all(|word| TYPE_WORDS.contains(&word)));
        let sql = match types::affinity(sql) {
            _ if is_known && !sql.contains(") ") => sql,
            TypeKind::Integer { .. } => "INT",
            TypeKind::Text { .. } => "TEXT",
            TypeKind::Float { .. } => "REAL",
            // A column without a type changes no value.
            _ => "",
        };
        self.converted_type(sql, column)
    }

    fn converted_type(&self, written: &str, column: &convert::Column) -> String {
        let collation = match (column.ignores_case, column.ignores_padding) {
            (true, _) => " COLLATE NOCASE",
            (_, true) => " COLLATE RTRIM",
            _ => "",
        };
        [written, collation].concat()
    }

    fn can_index(&self, _: &[&Column]) -> bool {
        true
    }

    fn create_temporary(&self, name: &str, items: &str, keys: &[String]) -> (String, Vec<String>) {
        let indexes = keys
            .iter()
            .map(|key| format!("CREATE INDEX temp.{} ON {name} ({key})", unique_name()));
        let after = indexes.chain([format!("ANALYZE temp.{name}")]);
        (
            format!("CREATE TEMPORARY TABLE {name} ({items})"),
            after.collect(),
        )
    }

    fn alter(
        &self,
        session: &mut dyn Session,
        table: &Found,
        change: &Alteration<'_>,
    ) -> Result<(), TargetError> {
        if !change.only_adds() {
            return rebuild::run(session, table, change, None);
        }
        for column in &change.added {
            session.execute(&format!(
                "ALTER TABLE {} ADD {}",
                quoted(&table.name),
                rebuild::definition(column)
            ))?;
        }
        Ok(())
    }

    fn add_key(
        &self,
        session: &mut dyn Session,
        table: &Found,
        columns: &str,
    ) -> Result<(), TargetError> {
        rebuild::run(session, table, &Alteration::default(), Some(columns))
    }

    fn drop_index(&self, _: &str, index: &str) -> String {
        format!("DROP INDEX {}", quoted(index))
    }

    fn dependents(
        &self,
        session: &mut dyn Session,
        table: &str,
        removal: Removal<'_>,
    ) -> Result<Vec<String>, TargetError> {
        if matches!(removal, Removal::Type(_)) {
            return Ok(Vec::new());
        }
        let mut objects = Vec::new();
        let query =
            "SELECT type, name, tbl_name, sql FROM main.sqlite_master WHERE type <> 'table'";
        for [kind, name, owner, sql] in rows(session, query)? {
            let is_part = owner.eq_ignore_ascii_case(table);
            if kind == "index" && (!is_part || name.starts_with(PREFIX)) {
                continue;
            }
            let tokens = tokens(&sql);
            if !tokens.iter().any(|token| token.names(table)) {
                continue;
            }
            let has_trial = kind == "view" && works(session, &name);
            let breaks = match removal {
                // A trial misses a name in quotes, which SQLite takes for a text once the column is gone.
                Removal::Column(column) => tokens.windows(2).any(|pair| {
                    let is_bare =
                        pair[1].kind == TokenKind::QuotedName && !pair[0].is_any(&[".", "AS"]);
                    pair[1].names(column) && (is_bare || !has_trial)
                }),
                _ => !is_part && !has_trial,
            };
            objects.extend(breaks.then(|| format!("{kind} {name}")));
        }
        Ok(objects)
    }

    fn working_views(&self, session: &mut dyn Session) -> Result<Vec<String>, TargetError> {
        let mut views = rows::<1>(
            session,
            "SELECT name FROM main.sqlite_master WHERE type = 'view'",
        )?
        .into_flattened();
        views.retain(|view| works(session, view));
        Ok(views)
    }

    fn references(&self, table: &str) -> String {
        format!(
            "SELECT printf('\"%w\"', m.name), k.id + 1, k.\"from\", \
             coalesce(k.\"to\", (SELECT name FROM pragma_table_info({0}) WHERE pk = k.seq + 1)) \
             FROM main.sqlite_master m CROSS JOIN pragma_foreign_key_list(m.name) k \
             WHERE m.type = 'table' AND k.\"table\" = {0} COLLATE NOCASE ORDER BY 1, 2",
            literal(table)
        )
    }

    fn fingerprint(&self, alias: &str, columns: &[Column]) -> String {
        // `quote` would end a text at NUL.
        let value = |column: &Column| {
            format!(
                "iif(typeof({alias}.{0}) = 'text', 't' || hex({alias}.{0}), quote({alias}.{0}))",
                quoted(&column.name)
            )
        };
        let chain = |values: Vec<String>| format!("({})", values.join(" || ',' || "));
        chain(
            columns
                .chunks(CHAIN_LEN)
                .map(|some| chain(some.iter().map(value).collect()))
                .collect(),
        )
    }

    fn row_id(&self, table: &Found) -> Option<&'static str> {
        free_rowid_name(&Vec::from_iter(
            table.columns.iter().map(|column| column.name.clone()),
        ))
    }
}

fn works(session: &mut dyn Session, view: &str) -> bool {
    session
        .query(&format!(
            "EXPLAIN QUERY PLAN SELECT * FROM {}",
            quoted(view)
        ))
        .is_ok()
}

fn tokens(sql: &str) -> Vec<Token> {
    syntax::of(Encoding::Utf8).significant(sql)
}
