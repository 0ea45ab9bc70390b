//! SQL for the sequences, the large objects and the vectors for text search of a changed copy.

use protocol::manifest::Column;
use tables::{
    rows::{SchemaObjects, SequenceSyntax, TextVector, VectorSources, VectorTrigger},
    sql::{Cursor, Name, Token, TokenKind, literal, span},
};

use super::SYNTAX;

pub(super) const SET_SEQUENCE: &str = "SELECT pg_catalog . setval";
/// Configurations for text search that come with PostgreSQL.
const BUILT_IN: &str = "simple arabic armenian basque catalan danish dutch english estonian finnish french german greek hindi hungarian indonesian irish italian lithuanian nepali norwegian portuguese romanian russian serbian spanish swedish tamil turkish yiddish";

pub(super) struct Objects;

impl SequenceSyntax for Objects {
    fn set_sequence_start(&self) -> &'static str {
        SET_SEQUENCE
    }

    fn set_sequence(&self, literal: &str, value: i64, is_called: bool) -> String {
        format!("SELECT pg_catalog.setval({literal}, {value}, {is_called});\n")
    }
}

impl SchemaObjects for Objects {
    fn advance_sequence(&self, table: &str, column: &Column) -> Option<String> {
        let named = (column.default.as_deref()).and_then(|default| {
            default
                .strip_prefix("nextval('")?
                .strip_suffix("'::regclass)")
        });
        let sequence = match named {
            Some(sequence) => literal(&sequence.replace("''", "'")),
            None if column.identity.is_some() => format!(
                "pg_catalog.pg_get_serial_sequence({}, {})",
                literal(table),
                literal(&column.name)
            ),
            None => return None,
        };
        let highest = format!(
            "(SELECT max(\"{}\") FROM {table})",
            column.name.replace('"', "\"\"")
        );
        Some(format!(
            "SELECT pg_catalog.setval(seqrelid, least(seqmax, greatest(seqmin, pg_catalog.pg_sequence_last_value(seqrelid), {highest}))) FROM pg_catalog.pg_sequence WHERE seqrelid = {sequence}::regclass AND seqincrement > 0;\n"
        ))
    }

    fn large_object_id(&self, line: &[u8]) -> Option<u32> {
        let rest = String::from_utf8_lossy(line.strip_prefix(b"SELECT pg_catalog.lo_create(")?);
        Some(rest.trim_end_matches([')', ';', '\n']).parse().unwrap_or(0))
    }

    fn large_object_part(&self, line: &[u8]) -> Option<Vec<u8>> {
        let arguments = line.strip_prefix(b"SELECT pg_catalog.lo_put(")?;
        let literal = arguments.split(|byte| *byte == b'\'').nth(1)?;
        data_encoding::HEXLOWER
            .decode(literal.strip_prefix(b"\\x")?)
            .ok()
    }

    fn without_catalog<'a>(&self, name: &'a str) -> &'a str {
        name.strip_prefix("pg_catalog.").unwrap_or(name)
    }

    fn search_configs(&self) -> &'static str {
        BUILT_IN
    }

    fn search_config(&self, name: &str) -> String {
        format!("{}::pg_catalog.regconfig", literal(name))
    }

    fn read_vector_source(&self, script: &str, statement: &[Token], found: &mut VectorSources) {
        let mut cursor = Cursor(statement);
        if cursor.take("CREATE TRIGGER") {
            found.triggers.extend(read_trigger(cursor));
        } else if cursor.take("CREATE TEXT SEARCH CONFIGURATION")
            && let Some(name) = Name::read(&mut cursor)
        {
            found
                .configs
                .insert(name.plain(), script[span(name.tokens)].to_owned());
        }
    }

    fn fill_vector(&self, vector: &TextVector<'_>) -> String {
        let TextVector { table, column, .. } = vector;
        let mut text = format!("pg_catalog.concat_ws(' ', {})", vector.from.join(", "));
        if let Some(len) = vector.len_max {
            text = format!("pg_catalog.left({text}, {len})");
        }
        let arguments = Vec::from_iter(vector.config.iter().cloned().chain([text])).join(", ");
        let only = if vector.has_partitions { "" } else { "ONLY " };
        let update = format!(
            "BEGIN UPDATE {only}{table} SET {column} = pg_catalog.to_tsvector({arguments}) WHERE pg_catalog.length({column}) = 0; END"
        );
        // An import refuses UPDATE outside of a block.
        format!("DO {};\n", literal(&update))
    }
}

fn read_trigger(mut cursor: Cursor<'_>) -> Option<((String, String), VectorTrigger)> {
    cursor.find("ON");
    let table = cursor.name()?;
    cursor.find("EXECUTE");
    cursor.next();
    let function = cursor.name()?;
    let arguments = cursor.group()?.iter();
    let mut arguments = arguments
        .filter(|token| token.kind == TokenKind::Literal)
        .map(|token| token.text.clone());
    let (column, config) = (arguments.next()?, arguments.next()?);
    let config = match Objects.without_catalog(&function) {
        "tsvector_update_trigger" => Objects.search_config(&config),
        "tsvector_update_trigger_column" => {
            format!("COALESCE({}, 'simple')", SYNTAX.quote_name(&config))
        }
        _ => return None,
    };
    let from = arguments.collect();
    Some(((table, column), VectorTrigger { config, from }))
}
