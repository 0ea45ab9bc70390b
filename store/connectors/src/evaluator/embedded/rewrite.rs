//! Gives a column the meaning that its place in a condition shows, where its type does not.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    rows::Input,
    sql::{Token, TokenKind, literal},
    values::{TypeKind, truth},
};

use super::quote;

const TEXT_FUNCTIONS: [&str; 14] = [
    "concat",
    "concat_ws",
    "hex",
    "instr",
    "length",
    "lower",
    "ltrim",
    "octet_length",
    "replace",
    "rtrim",
    "substr",
    "substring",
    "trim",
    "upper",
];
/// Tokens that can stand between truth values.
const GLUE: [&str; 17] = [
    "=", "<", ">", "!", "(", ")", ",", "IS", "NOT", "IN", "NULL", "TRUE", "FALSE", "0", "1",
    "coalesce", "ifnull",
];

/// Way in which a condition uses a column without a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Use {
    Number,
    Text,
    /// A text beside a bound in quotes that has no leading zero. If both are numbers, they have the order of numbers.
    Ordered,
}

/// Gives each use of a column without a type a name of its own. Returns the input and the use of each new name.
pub(super) fn type_names(
    tokens: &mut [Token],
    inputs: &[Input<'_>],
) -> BTreeMap<String, (usize, Use)> {
    let results = text_results(tokens);
    let is_number = |token: &Token| {
        token.is_any(&["TRUE", "FALSE"])
            || token.kind == TokenKind::Word
                && token.text.starts_with(|first: char| first.is_ascii_digit())
    };
    let mut uses = BTreeMap::new();
    let parts = tokens.split_mut({
        let mut awaits_bound = false;
        move |token| {
            awaits_bound |= token.is("BETWEEN"); // A column can be called `end`.
            is_border(token)
                && !inputs.iter().any(|input| token.names(input.name))
                && !std::mem::take(&mut awaits_bound)
        }
    });
    for part in parts {
        let has_only_texts = part
            .iter()
            .any(|token| token.is_literal() || token.is_any(&["NULL", "LIKE", "GLOB"]))
            && !part.iter().any(is_number);
        let count = |word: &str| part.iter().filter(|token| token.is(word)).count();
        let has_code = part.iter().any(|token| {
            token.is_literal() && matches!(token.text.as_bytes(), [b'0', b'0'..=b'9', ..])
        });
        let orders = !has_code && (count("BETWEEN") > 0 || count("<") != count(">"));
        for at in 0..part.len() {
            let is_next = |words: &[&str]| part.get(at + 1).is_some_and(|next| next.is_any(words));
            let is_column = !is_next(&["(", "."])
                && !part[..at]
                    .last()
                    .is_some_and(|word| word.is_any(&["AS", "COLLATE"]));
            let exact = inputs
                .iter()
                .position(|input| part[at].is_name() && part[at].text == input.name);
            let Some(position) = exact
                .or_else(|| inputs.iter().position(|input| part[at].names(input.name)))
                .filter(|_| is_column)
            else {
                continue;
            };
            let is_text = has_only_texts
                || results.contains(&part[at].span.start)
                || is_next(&["LIKE", "GLOB", "|", "AS"])
                || match &part[..at] {
                    [.., function, open] if open.is("(") => function.is_any(&TEXT_FUNCTIONS),
                    before => before.last().is_some_and(|bar| bar.is("|")),
                };
            let usage = match (is_text, orders) {
                (false, _) => Use::Number,
                (true, false) => Use::Text,
                (true, true) => Use::Ordered,
            };
            part[at].text = format!("{usage:?} {position}");
            part[at].kind = TokenKind::QuotedName;
            uses.insert(part[at].text.clone(), (position, usage));
        }
    }
    uses
}

/// Writes a condition in which `'t'` and 1 are the same truth value: frameworks store either.
pub(super) fn write(tokens: &[Token], inputs: &[Input<'_>]) -> String {
    let is_boolean = |token: &Token| {
        inputs
            .iter()
            .any(|input| input.domain.kind == TypeKind::Boolean && token.names(input.name))
    };
    let is_word = |token: &Token| token.is_literal() && truth(&token.text).is_some();
    let mut sql = String::new();
    let mut end = 0;
    for part in tokens.split_inclusive(is_border) {
        let is_qualifier = |at: usize| {
            part[at..]
                .windows(2)
                .take(2)
                .any(|pair| pair[0].is(".") && is_boolean(&pair[1]))
        };
        let tests_truth = part.iter().any(is_boolean)
            && !part.last().is_some_and(|last| last.is("WHEN"))
            && part.iter().enumerate().all(|(at, token)| {
                is_boolean(token)
                    || is_word(token)
                    || token.is_any(&GLUE)
                    || is_border(token)
                    || is_qualifier(at)
            });
        for (at, token) in part.iter().enumerate() {
            // The table of a column has no place before `CASE`.
            if tests_truth && is_qualifier(at) {
                continue;
            }
            if std::mem::replace(&mut end, token.span.end) < token.span.start {
                sql.push(' ');
            }
            let text = match token.kind {
                TokenKind::Literal => literal(&token.text),
                TokenKind::QuotedName => quote(&token.text),
                _ => token.text.clone(),
            };
            sql += &match truth(&token.text) {
                _ if tests_truth && is_boolean(token) => format!(
                    " CASE {text} COLLATE NOCASE WHEN 't' THEN 1 WHEN 'true' THEN 1 WHEN 'f' THEN 0 WHEN 'false' THEN 0 ELSE {text} END "
                ),
                Some(holds) if tests_truth && token.is_literal() => {
                    format!(" {} ", u8::from(holds))
                }
                _ => text,
            };
        }
    }
    sql
}

/// Returns the places of the names that can be the result of a `CASE` or a call which is compared with a text.
fn text_results(tokens: &[Token]) -> BTreeSet<usize> {
    let is_operand = |token: &&Token| {
        !token.is_any(&[
            "=", "<", ">", "!", "(", "IS", "NOT", "IN", "LIKE", "GLOB", "iif", "coalesce", "ifnull",
        ])
    };
    let ends_result = |at: usize| {
        tokens
            .get(at + 1)
            .is_some_and(|next| next.is_any(&[",", ")", "WHEN", "ELSE", "END"]))
    };
    let mut found = BTreeSet::new();
    let mut open = Vec::<(usize, Vec<usize>)>::new();
    for (at, token) in tokens.iter().enumerate() {
        if token.is_any(&["(", "CASE"]) {
            open.push((at, Vec::new()));
        } else if let Some((start, results)) = open.pop_if(|_| token.is_any(&[")", "END"])) {
            let mut neighbours = tokens[..start]
                .iter()
                .rfind(is_operand)
                .into_iter()
                .chain(tokens[at + 1..].iter().find(is_operand));
            if neighbours.any(Token::is_literal) {
                found.extend(results);
            } else if let Some((_, outer)) = open.last_mut()
                && ends_result(at)
            {
                outer.extend(results);
            }
        } else if let Some((_, results)) = open.last_mut()
            && (tokens[at - 1].is_any(&["THEN", "ELSE", ","])
                || matches!(&tokens[..at], [.., name, _] if name.is_any(&["coalesce", "ifnull"])))
            && ends_result(at)
        {
            results.push(token.span.start);
        }
    }
    found
}

fn is_border(token: &Token) -> bool {
    token.is_any(&["AND", "OR", "CASE", "WHEN", "THEN", "ELSE", "END"])
}
