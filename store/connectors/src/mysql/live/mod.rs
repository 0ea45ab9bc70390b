//! SQL of live copies. Each change of a table is one statement, because the server commits it at once.

pub(super) mod types;

use std::{collections::HashSet, error::Error};

use protocol::manifest;
use snapshot::target::TargetError;
use tables::{
    convert::{self, layout::TargetDialect},
    sql::{Token, TokenKind},
    values::TypeKind,
};

use super::{
    column::Kind,
    convert::DIALECT,
    failure::Failure,
    lexer::tokens,
    literal::{quote, string},
    script::SETTINGS,
};
use crate::{
    fault::Fault,
    load::{
        dialect::{
            Alteration, Column, Dialect, Found, MARK, Removal, Words, list, rows, unique_name,
        },
        session::Session,
    },
};

/// Maximum number of bytes of an index.
const KEY_SIZE_MAX: u64 = 3072;
/// Collations under which different texts stay different, the best first.
const EXACT: [&str; 3] = ["utf8mb4_0900_bin", "utf8mb4_nopad_bin", "utf8mb4_bin"];
const OPTIONS: &str = "ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 ROW_FORMAT=DYNAMIC";

const WORDS: Words = Words {
    temporary_namespace: None,
    only: "",
    delete: "DELETE t FROM",
    drop_temporary: "DROP TEMPORARY TABLE ",
    generated: "VIRTUAL",
    fingerprint_type: "varbinary(32)",
    tables: "SELECT TABLE_NAME, LOCATE('souverain_live_copy', TABLE_COMMENT) = 1 \
        FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()",
    columns: "SELECT TABLE_NAME, COLUMN_NAME, CONCAT_WS(' ', COLUMN_TYPE, COLLATION_NAME), GENERATION_EXPRESSION <> '' \
        FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() ORDER BY ORDINAL_POSITION",
    indexes: "SELECT TABLE_NAME, INDEX_NAME, IF(INDEX_NAME = 'PRIMARY', 'primary', IF(NON_UNIQUE, 'plain', 'unique')), COLUMN_NAME \
        FROM information_schema.STATISTICS WHERE TABLE_SCHEMA = DATABASE() ORDER BY INDEX_NAME, SEQ_IN_INDEX",
};

#[derive(Default)]
pub(super) struct Live {
    is_mariadb: bool,
    collations: HashSet<String>,
}

impl Live {
    /// Adds a collation to a type of text. If the server lacks it, takes one that keeps more texts apart.
    fn collated(&self, sql: &str, wanted: &str) -> String {
        if !matches!(Kind::of(sql), Kind::Text | Kind::Enum | Kind::Set) {
            return sql.to_owned();
        }
        let wanted = wanted.replace("utf8_", "utf8mb3_");
        let charset = wanted.split('_').next().unwrap_or_default();
        let similar = ["0900_bin", "nopad_bin", "bin"].map(|ending| format!("{charset}_{ending}"));
        let spellings = [wanted.clone(), wanted.replace("utf8mb3_", "utf8_")];
        let mut names = spellings
            .iter()
            .chain(&similar)
            .map(String::as_str)
            .chain(EXACT);
        let known = names.find(|name| self.collations.contains(*name));
        format!("{sql} COLLATE {}", known.unwrap_or(EXACT[2]))
    }
}

impl Dialect for Live {
    fn begin(&mut self, session: &mut dyn Session) -> Result<(), TargetError> {
        // As in an import, zero dates load. A change of a type also keeps the values that fit.
        session.execute(SETTINGS)?;
        // Not each server has this setting. Its key would look like an edit.
        drop(session.execute("SET sql_generate_invisible_primary_key=0"));
        self.is_mariadb = rows(session, "SELECT VERSION()")?
            .iter()
            .any(|[version]| version.contains("MariaDB"));
        // Newer versions of MariaDB have the whole name in the third column.
        for [name, _, whole] in rows(
            session,
            "SELECT * FROM information_schema.COLLATION_CHARACTER_SET_APPLICABILITY",
        )? {
            self.collations
                .insert(if whole.is_empty() { name } else { whole });
        }
        Ok(())
    }

    fn fault(&self, cause: &(dyn Error + 'static)) -> Option<Fault> {
        cause.downcast_ref().and_then(Failure::fault)
    }

    fn words(&self) -> &'static Words {
        &WORDS
    }

    fn layout(&self) -> &'static dyn TargetDialect {
        DIALECT
    }

    fn literal(&self, text: &str) -> String {
        string(text)
    }

    fn native_type(&self, declared: &manifest::Column, _: &convert::Column) -> String {
        let sql = types::allowed(&declared.native_type, self.is_mariadb);
        self.collated(
            sql.as_deref().unwrap_or("longtext"),
            declared.collation.as_deref().unwrap_or(EXACT[0]),
        )
    }

    fn converted_type(&self, written: &str, column: &convert::Column) -> String {
        let collation = match column.kind {
            TypeKind::Uuid => "ascii_general_ci",
            TypeKind::Text { .. } if column.ignores_padding => "utf8mb4_bin",
            _ => EXACT[0],
        };
        self.collated(written, collation)
    }

    fn can_index(&self, columns: &[&Column]) -> bool {
        let size: Option<u64> = columns
            .iter()
            .map(|column| types::index_size(&column.sql))
            .sum();
        size.is_some_and(|size| size <= KEY_SIZE_MAX)
    }

    fn create(&self, table: &str, items: &str) -> String {
        format!("CREATE TABLE {table} ({items}) {OPTIONS} COMMENT='{MARK}'")
    }

    fn create_temporary(&self, name: &str, items: &str, keys: &[String]) -> (String, Vec<String>) {
        let keys = keys.iter().map(|key| format!("KEY ({key})"));
        let items = list([items.to_owned()].into_iter().chain(keys));
        (
            format!("CREATE TEMPORARY TABLE {name} ({items}) {OPTIONS}"),
            Vec::new(),
        )
    }

    fn alter(
        &self,
        session: &mut dyn Session,
        found: &Found,
        change: &Alteration<'_>,
    ) -> Result<(), TargetError> {
        let table = quote(&found.name);
        let define = |verb: &str, column: &Column| {
            format!("{verb} {} {} NULL", quote(&column.name), column.sql)
        };
        let mut actions = Vec::from_iter(change.drops_key.then(|| "DROP PRIMARY KEY".to_owned()));
        actions.extend(change.added.iter().map(|column| define("ADD", column)));
        actions.extend(
            change
                .dropped
                .iter()
                .map(|name| format!("DROP {}", quote(name))),
        );
        actions.extend(change.freed.iter().map(|column| define("MODIFY", column)));
        let retyped = change.retyped.iter().map(|column| define("MODIFY", column));
        let all = list(actions.iter().cloned().chain(retyped));
        let error = match session.execute(&format!("ALTER TABLE {table} {all}")) {
            Err(error) if self.is_refusal(&error) && !change.retyped.is_empty() => error,
            result => return result.map(drop),
        };
        // The server converts no invalid value to JSON or to a shape. An empty table shows whether values are the cause.
        let trial = unique_name();
        let steps = [
            format!("CREATE TEMPORARY TABLE {trial} LIKE {table}"),
            format!("ALTER TABLE {trial} {all}"),
        ];
        let is_retyped = |name: &String| change.retyped.iter().any(|column| column.name == *name);
        let has_index = found
            .indexes
            .iter()
            .any(|index| !index.is_own() && index.columns.iter().any(is_retyped));
        if has_index || steps.iter().any(|sql| session.execute(sql).is_err()) {
            return Err(error);
        }
        for column in &change.retyped {
            actions.extend([
                format!("DROP {}", quote(&column.name)),
                define("ADD", column),
            ]);
        }
        session
            .execute(&format!("ALTER TABLE {table} {}", list(actions)))
            .map(drop)
    }

    fn add_key(
        &self,
        session: &mut dyn Session,
        table: &Found,
        columns: &str,
    ) -> Result<(), TargetError> {
        session
            .execute(&format!(
                "ALTER TABLE {} ADD PRIMARY KEY ({columns})",
                quote(&table.name)
            ))
            .map(drop)
    }

    fn drop_index(&self, table: &str, index: &str) -> String {
        format!("DROP INDEX {} ON {}", quote(index), quote(table))
    }

    fn dependents(
        &self,
        session: &mut dyn Session,
        table: &str,
        removal: Removal<'_>,
    ) -> Result<Vec<String>, TargetError> {
        let column = match removal {
            Removal::Table => None,
            Removal::Column(name) => Some(name),
            Removal::Type(_) => return Ok(Vec::new()),
        };
        let mut objects = Vec::new();
        let views = "SELECT DATABASE(), TABLE_SCHEMA, TABLE_NAME, VIEW_DEFINITION FROM information_schema.VIEWS \
            WHERE TABLE_SCHEMA = DATABASE() OR TABLE_SCHEMA <> 'sys'";
        for [database, schema, name, sql] in rows(session, views)? {
            if sql.is_empty() && schema == database {
                objects.push(format!(
                    "perhaps view {schema}.{name}, for which the account lacks SHOW VIEW"
                ));
            } else if reads(&tokens(&sql), [&database, table], column) {
                objects.push(format!("view {schema}.{name}"));
            }
        }
        let triggers = format!(
            "SELECT TRIGGER_NAME, ACTION_STATEMENT FROM information_schema.TRIGGERS \
             WHERE EVENT_OBJECT_SCHEMA = DATABASE() AND EVENT_OBJECT_TABLE = {}",
            string(table)
        );
        for [name, sql] in rows(session, &triggers)? {
            if column.is_some_and(|column| has_member(&tokens(&sql), &["NEW", "OLD"], column)) {
                objects.push(format!("trigger {name}"));
            }
        }
        Ok(objects)
    }

    fn references(&self, table: &str) -> String {
        format!(
            "SELECT CONCAT('`', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', REPLACE(TABLE_NAME, '`', '``'), '`'), \
             CONSTRAINT_NAME, COLUMN_NAME, REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE \
             WHERE TABLE_SCHEMA = DATABASE() AND REFERENCED_TABLE_SCHEMA = DATABASE() AND REFERENCED_TABLE_NAME = {} ORDER BY 1, 2",
            string(table)
        )
    }

    fn fingerprint(&self, alias: &str, columns: &[Column]) -> String {
        let values = list(columns.iter().map(|column| {
            let value = format!("{alias}.{}", quote(&column.name));
            let text = match Kind::of(&column.sql) {
                // The text of a `FLOAT` has only six digits.
                Kind::Float | Kind::Double => format!("HEX(CAST({value} * 1e0 AS BINARY))"),
                Kind::Bit | Kind::Enum | Kind::Set => format!("HEX({value} + 0)"),
                _ if types::index_size(&column.sql).is_some() => {
                    format!("HEX(CAST({value} AS BINARY))")
                }
                _ => format!("SHA2({value}, 256)"),
            };
            format!("IFNULL({text}, 'null')")
        }));
        format!("UNHEX(SHA2(CONCAT_WS(',', {values}), 256))")
    }

    fn row_id(&self, _: &Found) -> Option<&'static str> {
        None
    }

    fn update(&self, [table, stage]: [&str; 2], columns: &[String], condition: &str) -> String {
        let values = list(columns.iter().map(|name| format!("t.{name} = s.{name}")));
        format!("UPDATE {stage} AS s STRAIGHT_JOIN {table} AS t SET {values} WHERE {condition}")
    }
}

/// Returns true if a view reads a table, or one of its columns. The server writes each name with its database or its table.
fn reads(view: &[Token], [database, table]: [&str; 2], column: Option<&str>) -> bool {
    let mut names = Vec::new();
    for (at, window) in view.windows(3).enumerate() {
        if has_member(window, &[database], table) {
            let alias = view
                .get(at + 3)
                .filter(|token| token.kind == TokenKind::QuotedName);
            names.push(alias.map_or(table, |alias| &alias.text));
        }
    }
    !names.is_empty() && column.is_none_or(|column| has_member(view, &names, column))
}

/// Returns true if the tokens have `OWNER.MEMBER`.
fn has_member(tokens: &[Token], owners: &[&str], member: &str) -> bool {
    tokens.windows(3).any(|all| {
        all[2].names(member) && all[1].is(".") && owners.iter().any(|owner| all[0].names(owner))
    })
}
