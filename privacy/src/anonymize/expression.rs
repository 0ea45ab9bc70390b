//! Judges expressions in indexes and generated columns by their tokens. In doubt, an expression counts as unsafe.

use tables::sql::{Token, TokenKind};

/// Functions that accept any text or number, and keywords that can come before a parenthesis.
const TOTAL_FUNCTIONS: &str = "lcase ucase if locate substring_index sha sha1 sha2 crc32 hex year month lower upper coalesce ifnull nullif trim btrim length char_length md5 left right substr substring replace reverse split_part to_tsvector setweight abs round date date_trunc date_part extract timezone strftime normalize unaccent initcap ltrim rtrim concat concat_ws translate regexp_replace strpos position instr starts_with octet_length character_length hashtext greatest least array_to_string cardinality array_length varying any all and or not in when then else from";

fn is_one_of(token: &Token, words: &str) -> bool {
    words
        .split(' ')
        .any(|word| token.is(word) || token.names(word))
}

fn functions(expression: &[Token]) -> impl Iterator<Item = &Token> {
    expression
        .windows(2)
        .filter(|pair| pair[1].is("(") && pair[0].kind != TokenKind::Symbol)
        .map(|pair| &pair[0])
}

/// Returns true if an expression converts anything but a constant to another type than text.
fn converts(expression: &[Token]) -> bool {
    expression.windows(4).any(|cast| {
        cast[1].is(":")
            && cast[2].is(":")
            && cast[0].kind != TokenKind::Literal
            && !is_one_of(&cast[3], "text character")
    })
}

/// Returns true if values that differ in more than their case have different results.
pub(super) fn keeps_differences(expression: &[Token]) -> bool {
    functions(expression).all(|name| {
        is_one_of(
            name,
            "lcase ucase lower upper coalesce md5 normalize unaccent trim btrim",
        )
    }) && !converts(expression)
        && expression
            .iter()
            .all(|token| token.kind != TokenKind::Symbol || is_one_of(token, "( ) , : ."))
}

/// Returns true if an expression can fail for some values of a column.
pub(super) fn can_fail(expression: &[Token], is_text: bool, is_json: bool) -> bool {
    let reads_json = expression
        .windows(2)
        .any(|pair| pair[0].is("-") && pair[1].is(">"));
    let divides = expression.windows(2).any(|pair| {
        is_one_of(&pair[0], "/ %") && !pair[1].text.starts_with(|c: char| c.is_ascii_digit())
    });
    functions(expression).any(|name| {
        !(is_one_of(name, TOTAL_FUNCTIONS)
            || (is_json && is_one_of(name, "json_extract json_unquote json_value")))
    }) || (reads_json && !is_json)
        || divides
        || ((is_text || is_json) && converts(expression))
}
