//! Writes the SQL for the rule `rebuild`. Only the server has the dictionaries, so it computes the vectors during a restore.

use std::collections::HashMap;

use connectors::database::sql::TokenKind;

use crate::{
    Problem,
    anonymize::columns::ColumnRules,
    schema::{ColumnType, Cursor, Schema, Table},
    transform::{Rebuild, Transformer},
};

/// Configurations for text search that come with PostgreSQL.
const BUILT_IN: &str = "simple arabic armenian basque catalan danish dutch english estonian finnish french german greek hindi hungarian indonesian irish italian lithuanian nepali norwegian portuguese romanian russian serbian spanish swedish tamil turkish yiddish";
/// Number of characters that count if the columns are a guess. A vector of more could exceed its limit of 1 MiB.
const GUESSED_LEN_MAX: usize = 150_000;

/// Sources of vectors that a schema declares.
pub(crate) struct Vectors<'a> {
    schema: &'a Schema,
    /// Arguments of each `tsvector_update_trigger`, by its table and its column.
    triggers: HashMap<(String, String), Trigger>,
    /// Name in SQL of each configuration that the schema creates.
    configs: HashMap<String, &'a str>,
}

struct Trigger {
    /// Expression for the configuration.
    config: String,
    from: Vec<String>,
}

impl<'a> Vectors<'a> {
    pub(crate) fn new(schema: &'a Schema) -> Self {
        let (mut triggers, mut configs) = (HashMap::new(), HashMap::new());
        for statement in &schema.script.statements {
            let mut cursor = Cursor(&statement.tokens);
            if cursor.take("CREATE TRIGGER") {
                triggers.extend(read_trigger(cursor));
            } else if cursor.take("CREATE TEXT SEARCH CONFIGURATION")
                && let [first, _, last, ..] = cursor.0
            {
                let sql = &schema.script.text[first.span.start..last.span.end];
                configs.extend(cursor.name().map(|name| (name, sql)));
            }
        }
        Self {
            schema,
            triggers,
            configs,
        }
    }

    /// Returns the statements that fill the empty vectors of a table. They must run before its triggers and policies exist.
    pub(crate) fn updates(
        &self,
        table: &Table,
        rules: &[ColumnRules],
        problems: &mut Vec<Problem>,
    ) -> String {
        let mut sql = String::new();
        for (column, own) in rules.iter().enumerate() {
            let mut all = own
                .transformers()
                .filter_map(|transformer| match transformer {
                    Transformer::Rebuild(rebuild) => Some(rebuild),
                    _ => None,
                });
            let Some(rebuild) = all.next() else { continue };
            let expression = match all.all(|other| other == rebuild) {
                true => self.expression(table, rules, column, rebuild),
                false => Err(Problem::new(
                    "the column has different rules `rebuild`",
                    "use the same `from` and `config` for all rows",
                )),
            };
            match expression {
                Ok(None) => {}
                Ok(Some(expression)) => {
                    let name = quote(&table.columns[column].name);
                    // Rows of a table that is partitioned by a hash can move to other partitions.
                    let only = if table.entrance == table.description.name {
                        "ONLY "
                    } else {
                        ""
                    };
                    let update = format!(
                        "BEGIN UPDATE {only}{} SET {name} = {expression} WHERE pg_catalog.length({name}) = 0; END",
                        table.entrance
                    );
                    // An import refuses UPDATE outside of a block.
                    sql += &format!("DO {};\n", literal(&update));
                }
                Err(problem) => problems.push(problem.in_column(table, column)),
            }
        }
        sql
    }

    /// Returns `None` if the table has no text.
    fn expression(
        &self,
        table: &Table,
        rules: &[ColumnRules],
        column: usize,
        rebuild: &Rebuild,
    ) -> Result<Option<String>, Problem> {
        let name = &table.columns[column].name;
        let mut owners = table.names.iter();
        let trigger = owners.find_map(|owner| self.triggers.get(&(owner.clone(), name.clone())));
        let config = match &rebuild.config {
            Some(config) => Some(self.config(config)?),
            None => trigger.map(|trigger| trigger.config.clone()),
        };
        let named = rebuild.from.as_ref().map(|from| from.as_slice());
        let named = named.or(trigger.map(|trigger| &trigger.from[..]));
        let from = match named {
            Some(names) => (names.iter())
                .map(|name| self.source(table, rules, name))
                .collect::<Result<_, _>>()?,
            None => text_columns(table, rules),
        };
        let mut text = format!("pg_catalog.concat_ws(' ', {})", from.join(", "));
        if named.is_none() {
            text = format!("pg_catalog.left({text}, {GUESSED_LEN_MAX})");
        }
        let arguments: Vec<String> = config.into_iter().chain([text]).collect();
        Ok((!from.is_empty()).then(|| format!("pg_catalog.to_tsvector({})", arguments.join(", "))))
    }

    /// Returns the name in SQL of a column that `from` names.
    fn source(&self, table: &Table, rules: &[ColumnRules], name: &str) -> Result<String, Problem> {
        if (self.schema.generated(table)).any(|generated| generated.name == name) {
            return Ok(quote(name));
        }
        let column = table.column(name)?;
        match rules[column].is_dropped() {
            true => Err(Problem::new(
                format!("cannot rebuild the vector from {name}, which is dropped"),
                "name other columns in `from`",
            )),
            false => Ok(quote(&table.columns[column].name)),
        }
    }

    fn config(&self, name: &str) -> Result<String, Problem> {
        let plain = name.strip_prefix("pg_catalog.").unwrap_or(name);
        let declared = self
            .configs
            .get(name.strip_prefix("public.").unwrap_or(name));
        let sql = match declared {
            Some(sql) => sql,
            None if BUILT_IN.split(' ').any(|known| known == plain) => plain,
            // Extensions create theirs without a statement in the schema.
            None if plain.contains('.') => plain,
            None => {
                let known = (BUILT_IN.split(' ')).chain(self.configs.keys().map(String::as_str));
                return Err(Problem::unknown(
                    "configuration for text search",
                    name,
                    known,
                ));
            }
        };
        Ok(config_constant(sql))
    }
}

fn read_trigger(mut cursor: Cursor<'_>) -> Option<((String, String), Trigger)> {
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
    let config = match function.trim_start_matches("pg_catalog.") {
        "tsvector_update_trigger" => config_constant(&config),
        "tsvector_update_trigger_column" => format!("COALESCE({}, 'simple')", quote(&config)),
        _ => return None,
    };
    let from = arguments.collect();
    Some(((table, column), Trigger { config, from }))
}

/// Returns the names in SQL of the columns of the copy with text, or with arrays of it.
fn text_columns(table: &Table, rules: &[ColumnRules]) -> Vec<String> {
    let is_password = |transformer: &Transformer| matches!(transformer, Transformer::Password(_));
    let columns = table.columns.iter().zip(rules).filter(|(column, rules)| {
        column.domain.innermost().kind == ColumnType::Text
            && !rules.is_dropped()
            && !rules.transformers().any(is_password)
    });
    columns.map(|(column, _)| quote(&column.name)).collect()
}

fn config_constant(name: &str) -> String {
    format!("{}::pg_catalog.regconfig", literal(name))
}

fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
