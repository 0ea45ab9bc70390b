//! Finds the triggers of an existing table, and the columns that they can set.

use std::collections::HashMap;

use tables::sql::{Cursor, Token};

use crate::mysql::{
    client::Client,
    failure::Failure,
    lexer::tokens,
    literal::{quote, string},
};

const PARAMETERS: &str = "SELECT ROUTINE_TYPE, SPECIFIC_NAME, PARAMETER_MODE FROM information_schema.PARAMETERS \
    WHERE SPECIFIC_SCHEMA = DATABASE() AND ORDINAL_POSITION > 0 ORDER BY ORDINAL_POSITION";

/// Tells for each parameter whether it returns a value. The key is true for a procedure, and has the name in lower case.
type Outputs = HashMap<(bool, String), Vec<bool>>;

/// Returns the names of the triggers of a table that meet a condition. `table` is the key of its name.
pub(crate) fn names(
    client: &mut Client,
    table: &str,
    condition: &str,
) -> Result<Vec<[String; 1]>, Failure> {
    client.rows(&format!(
        "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS \
         WHERE EVENT_OBJECT_SCHEMA = DATABASE() AND EVENT_OBJECT_TABLE = {} AND {condition}",
        string(table)
    ))
}

/// Returns the triggers that can set a column of a new row, by the name of the column in lower case.
pub(crate) fn setters(
    client: &mut Client,
    table: &str,
) -> Result<HashMap<String, String>, Failure> {
    let condition = "EVENT_MANIPULATION = 'INSERT' AND ACTION_TIMING = 'BEFORE'";
    let triggers = names(client, table, condition)?;
    let mut outputs = Outputs::new();
    if !triggers.is_empty() {
        for [kind, name, mode] in client.rows(PARAMETERS)? {
            let key = (kind == "PROCEDURE", name.to_lowercase());
            outputs.entry(key).or_default().push(mode != "IN");
        }
    }
    let mut setters = HashMap::new();
    for [trigger] in triggers {
        // `information_schema` shows the texts of a body without their escapes.
        let show = format!("SHOW CREATE TRIGGER {}", quote(&trigger));
        for [_, mode, mut sql] in client.rows(&show)? {
            if mode.contains("NO_BACKSLASH_ESCAPES") {
                sql = sql.replace('\\', "\\\\");
            }
            for column in set_columns(&tokens(&sql), &outputs) {
                setters.insert(column, trigger.clone());
            }
        }
    }
    Ok(setters)
}

pub(crate) fn set_columns(tokens: &[Token], outputs: &Outputs) -> Vec<String> {
    let mut columns = Vec::new();
    for statement in tokens.split(|token| token.is(";")) {
        for at in 0..statement.len() {
            let mut cursor = Cursor(&statement[at..]);
            if cursor.take("SET") {
                let items = cursor.items().into_iter();
                columns.extend(items.filter_map(|item| column_before(item, "=")));
            } else {
                columns.extend(column_before(cursor.0, ": ="));
                columns.extend(passed_out(cursor, outputs).unwrap_or_default());
            }
        }
    }
    columns
}

/// Returns the columns that a call passes to `OUT` parameters. Any parameter of an unknown procedure can be one.
fn passed_out(mut call: Cursor<'_>, outputs: &Outputs) -> Option<Vec<String>> {
    let is_procedure = call.take("CALL");
    let modes = outputs.get(&(is_procedure, call.name()?.to_lowercase()));
    let column = |(at, argument): (usize, &[Token])| {
        let is_output = modes.map_or(is_procedure, |modes| modes.get(at) == Some(&true));
        let (name, rest) = new_column(argument)?;
        (is_output && rest.is_empty()).then_some(name)
    };
    let arguments = Cursor(call.group()?).items().into_iter();
    Some(arguments.enumerate().filter_map(column).collect())
}

fn column_before(tokens: &[Token], sign: &str) -> Option<String> {
    let (name, rest) = new_column(tokens)?;
    Cursor(rest).take(sign).then_some(name)
}

/// Splits `NEW.column` off the start of some tokens. MariaDB also has `:NEW.column`.
fn new_column(tokens: &[Token]) -> Option<(String, &[Token])> {
    let mut cursor = Cursor(tokens);
    cursor.take(":");
    (cursor.next()?.text.eq_ignore_ascii_case("NEW") && cursor.take(".")).then_some(())?;
    Some((cursor.next()?.text.to_lowercase(), cursor.0))
}
