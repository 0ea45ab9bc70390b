//! Compares two scripts of one engine, apart from their layout and the order of their statements.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    rows::RowSyntax,
    sql::{Cursor, Token, TokenKind},
};

/// Settings of a session that an object keeps, each with the kinds of these objects.
const KEPT_SETTINGS: [(&str, &[&str]); 3] = [
    (
        "sql_mode",
        &[
            "VIEW",
            "TRIGGER",
            "FUNCTION",
            "PROCEDURE",
            "EVENT",
            "PACKAGE",
        ],
    ),
    ("default_tablespace", &["TABLE", "INDEX", "MATERIALIZED"]),
    ("default_table_access_method", &["TABLE", "MATERIALIZED"]),
];
/// Maximum depth of the parentheses that are simplified.
const DEPTH_MAX: usize = 64;
/// Maximum number of characters that a message shows of a statement.
const HEADING_LEN_MAX: usize = 80;

struct Statement {
    heading: String,
    /// Has the same text for statements with the same effect.
    text: String,
    definer: Option<String>,
    /// Name of the counter whose value the statement sets.
    counter: Option<String>,
}

/// Returns the start of each statement that only one script has, or `None` if a script is malformed.
///
/// If the snapshot names no definers, or no value for a counter, the choice of the server is no difference.
#[must_use]
pub fn differing_statements(
    syntax: RowSyntax,
    [snapshot, target]: [&str; 2],
) -> Option<BTreeSet<String>> {
    let expected = read(syntax, snapshot)?;
    let has_definers = expected.iter().any(|one| one.definer.is_some());
    let counters = BTreeSet::from_iter(expected.iter().filter_map(|one| one.counter.as_ref()));
    let mut found = read(syntax, target)?;
    found.retain(|one| {
        one.counter
            .as_ref()
            .is_none_or(|name| counters.contains(name))
    });
    let mut balance = BTreeMap::new();
    for (statements, sign) in [(&expected, 1), (&found, -1)] {
        for one in statements {
            let definer = one.definer.as_ref().filter(|_| has_definers);
            balance
                .entry((&one.text, definer))
                .or_insert((0, &one.heading))
                .0 += sign;
        }
    }
    Some(
        balance
            .into_values()
            .filter(|(count, _)| *count != 0)
            .map(|(_, heading)| heading.clone())
            .collect(),
    )
}

fn read(syntax: RowSyntax, sql: &str) -> Option<Vec<Statement>> {
    let mut statements = Vec::new();
    let mut settings = [const { String::new() }; KEPT_SETTINGS.len()];
    let mut triggers = 0;
    for span in syntax.statements(sql).ok()? {
        let heading = format!(
            "{:.HEADING_LEN_MAX$}",
            sql[span.clone()]
                .trim_start()
                .lines()
                .next()
                .unwrap_or_default()
        );
        let mut tokens = syntax.tokens(sql, span);
        // A server runs the comments with an exclamation mark.
        tokens.retain(|token| {
            token.kind != TokenKind::Comment
                || ["/*!", "/*M!"]
                    .iter()
                    .any(|start| sql[token.span.clone()].starts_with(start))
        });
        let definer = take_definer(&mut tokens).map(|account| spell(sql, &account, 0));
        let mut text = spell(sql, &tokens, 0);
        let head = tokens
            .split(|token| token.is_any(&["(", "AS", "ON"]))
            .next()
            .unwrap_or_default();
        let has = |words: &[&str]| head.iter().any(|token| token.is_any(words));
        let is_setting = Cursor(&tokens).take("SET");
        for ((name, kinds), setting) in KEPT_SETTINGS.iter().zip(&mut settings) {
            if is_setting && has(&[name]) {
                setting.clone_from(&text);
            } else if Cursor(&tokens).take("CREATE") && has(kinds) {
                text.push_str(setting);
            }
        }
        // Triggers can run in the order of their creation.
        if has(&["TRIGGER"]) && syntax.features().has_inline_definitions {
            triggers += 1;
            text += &triggers.to_string();
        }
        if !is_setting
            && !tokens.iter().all(|token| token.is(";"))
            && !Cursor(&tokens).take("DELIMITER")
        {
            let counter = counter(syntax, &tokens).map(|name| spell(sql, name, 0));
            statements.push(Statement {
                heading: heading.trim_end_matches([' ', '(', ';']).to_owned(),
                text,
                definer,
                counter,
            });
        }
    }
    Some(statements)
}

fn take_definer(tokens: &mut Vec<Token>) -> Option<Vec<Token>> {
    if !Cursor(tokens).take_any(&["CREATE ALGORITHM", "CREATE DEFINER"]) {
        return None;
    }
    let end = tokens.iter().position(|token| {
        token.is_any(KEPT_SETTINGS[0].1) || token.is_any(&["SQL", "AGGREGATE"])
    })?;
    let start = tokens[..end].iter().position(|token| token.is("DEFINER"))?;
    Some(tokens.drain(start..end).collect())
}

fn counter(syntax: RowSyntax, tokens: &[Token]) -> Option<&[Token]> {
    let mut cursor = Cursor(tokens);
    if cursor.take("ALTER TABLE") {
        let name = cursor.skip();
        return cursor.take("AUTO_INCREMENT =").then_some(name);
    }
    let arguments = cursor
        .take(syntax.sequences()?.set_sequence_start())
        .then(|| cursor.group())??;
    Cursor(arguments).items().first().copied()
}

/// Returns the tokens with a space after each, and with one form for what a server changes when it reads its own output.
fn spell(sql: &str, tokens: &[Token], depth: usize) -> String {
    let mut text = String::new();
    let mut cursor = Cursor(tokens);
    while let Some(token) = cursor.0.first() {
        let mut after = cursor;
        // A collation implies its character set.
        if after.take("CHARACTER SET")
            && after.next().is_some()
            && after.0.first().is_some_and(|next| next.is("COLLATE"))
        {
            cursor = after;
            continue;
        }
        let is_first = cursor.0.len() == tokens.len();
        if !token.is("(") || depth >= DEPTH_MAX {
            text.extend([&sql[token.span.clone()], " "]);
            cursor.next();
            continue;
        }
        let inner = cursor.group().unwrap_or_default();
        if let Some(array) = cast_array(sql, inner, &mut cursor, depth + 1) {
            text += &array;
        } else if is_first && continues(inner, cursor) {
            text += &spell(sql, inner, depth + 1);
        } else {
            text.extend(["( ", &spell(sql, inner, depth + 1), ") "]);
        }
    }
    text
}

/// Returns true for the parentheses in `(a AND b) AND c`, and the same with OR.
fn continues(inner: &[Token], mut rest: Cursor<'_>) -> bool {
    let has = |word| Cursor(inner).find(word);
    let operator = if has("OR") { "OR" } else { "AND" };
    has(operator) && !has("XOR") && !has("SELECT") && rest.take(operator)
}

/// Spells `(ARRAY[a, b])::t[]` as `ARRAY[(a)::t, (b)::t]`. `rest` follows the parentheses, and then the cast.
fn cast_array(sql: &str, inner: &[Token], rest: &mut Cursor<'_>, depth: usize) -> Option<String> {
    let mut array = Cursor(inner);
    let mut after = *rest;
    (array.take("ARRAY") && after.take(": :")).then_some(())?;
    let [open, elements @ .., _] = array.skip() else {
        return None;
    };
    let len = after
        .0
        .iter()
        .position(|token| !token.is_name() && !token.is("."))?;
    let name = spell(sql, after.0.split_off(..len)?, depth);
    (open.is("[") && array.0.is_empty() && after.take("[ ]")).then_some(())?;
    *rest = after;
    let cast = |element| format!("( {}) : : {name}", spell(sql, element, depth));
    Some(format!(
        "ARRAY [ {}] ",
        Vec::from_iter(Cursor(elements).items().into_iter().map(cast)).join(", ")
    ))
}
