//! Judges what an expression does with its values. In doubt, an expression counts as unsafe.

use super::Fragment;
use crate::sql::{Cursor, Token, TokenKind};

/// Functions that accept any text or number, and keywords that can come before a parenthesis.
const TOTAL_FUNCTIONS: &[&str] = &[
    "lcase",
    "ucase",
    "if",
    "locate",
    "substring_index",
    "sha",
    "sha1",
    "sha2",
    "crc32",
    "hex",
    "year",
    "month",
    "lower",
    "upper",
    "coalesce",
    "ifnull",
    "nullif",
    "trim",
    "btrim",
    "length",
    "char_length",
    "md5",
    "left",
    "right",
    "substr",
    "substring",
    "replace",
    "reverse",
    "split_part",
    "to_tsvector",
    "setweight",
    "abs",
    "round",
    "date",
    "date_trunc",
    "date_part",
    "extract",
    "timezone",
    "strftime",
    "normalize",
    "unaccent",
    "initcap",
    "ltrim",
    "rtrim",
    "concat",
    "concat_ws",
    "translate",
    "regexp_replace",
    "strpos",
    "position",
    "instr",
    "starts_with",
    "octet_length",
    "character_length",
    "hashtext",
    "greatest",
    "least",
    "array_to_string",
    "cardinality",
    "array_length",
    "varying",
    "any",
    "all",
    "and",
    "or",
    "not",
    "in",
    "when",
    "then",
    "else",
    "from",
];
const JSON_FUNCTIONS: &[&str] = &["json_extract", "json_unquote", "json_value"];
const KEEPING_FUNCTIONS: &[&str] = &[
    "lcase",
    "ucase",
    "lower",
    "upper",
    "coalesce",
    "md5",
    "normalize",
    "unaccent",
    "trim",
    "btrim",
];
/// Words with which a CHECK can refuse NULL. Any other one accepts it.
const NULL_TESTS: [&str; 7] = [
    "IS",
    "NULL",
    "CASE",
    "coalesce",
    "ifnull",
    "typeof",
    "num_nonnulls",
];

/// Way in which an expression uses a column.
#[derive(Clone, Copy, Debug)]
pub enum Usage {
    NullTest,
    /// An exclusion constraint compares its values for equality.
    Equality,
}

impl Fragment {
    pub fn function_names(&self) -> impl Iterator<Item = &str> {
        self.functions().map(|name| &*name.text)
    }

    /// Returns true if values that differ in more than their case have different results.
    #[must_use]
    pub fn keeps_differences(&self) -> bool {
        let is_operator = |token: &Token| {
            token.kind == TokenKind::Symbol && !token.is_any(&["(", ")", ",", ":", "."])
        };
        self.functions()
            .all(|name| is_among(name, KEEPING_FUNCTIONS))
            && !self.converts()
            && !self.0.iter().any(is_operator)
    }

    /// Returns true if the expression can fail for some values of a column.
    #[must_use]
    pub fn can_fail(&self, is_text: bool, is_json: bool) -> bool {
        let reads_json = self
            .0
            .windows(2)
            .any(|pair| pair[0].is("-") && pair[1].is(">"));
        let divides = self.0.windows(2).any(|pair| {
            pair[0].is_any(&["/", "%"]) && !pair[1].text.starts_with(|c: char| c.is_ascii_digit())
        });
        let is_total =
            |name| is_among(name, TOTAL_FUNCTIONS) || (is_json && is_among(name, JSON_FUNCTIONS));
        !self.functions().all(is_total)
            || (reads_json && !is_json)
            || divides
            || ((is_text || is_json) && self.converts())
    }

    /// Returns true if the expression names a column, and uses it in no other way.
    #[must_use]
    pub fn uses_only(&self, column: &str, usage: Usage) -> bool {
        let phrases: &[&str] = match usage {
            Usage::NullTest => &["IS NULL", "IS NOT NULL"],
            Usage::Equality => &["WITH ="],
        };
        let mut uses = (0..self.0.len()).filter(|&at| self.0[at].names(column));
        self.mentions(column) && uses.all(|at| Cursor(&self.0[at + 1..]).take_any(phrases))
    }

    #[must_use]
    pub fn ignores_case(&self) -> bool {
        self.0
            .iter()
            .any(|token| is_among(token, &["lower", "upper", "nocase"]))
    }

    #[must_use]
    pub fn replaces_null(&self) -> bool {
        self.has_any(&["coalesce", "ifnull"])
    }

    #[must_use]
    pub fn can_refuse_null(&self) -> bool {
        self.has_any(&NULL_TESTS)
    }

    /// Returns true if a condition compares a value with a list.
    #[must_use]
    pub fn has_list(&self) -> bool {
        self.has_any(&["IN", "ANY"])
    }

    /// Returns true if a function makes the value, as in `encode(gen_random_bytes(16), 'hex')`.
    #[must_use]
    pub fn is_call(&self) -> bool {
        self.0
            .first()
            .is_some_and(|first| first.kind == TokenKind::Word)
            && self.has_any(&["("])
    }

    fn functions(&self) -> impl Iterator<Item = &Token> {
        self.0
            .windows(2)
            .filter(|pair| pair[1].is("(") && pair[0].kind != TokenKind::Symbol)
            .map(|pair| &pair[0])
    }

    /// Returns true if the expression converts anything but a constant to another type than text.
    fn converts(&self) -> bool {
        self.0.windows(4).any(|cast| {
            cast[1].is(":")
                && cast[2].is(":")
                && !cast[0].is_literal()
                && !is_among(&cast[3], &["text", "character"])
        })
    }
}

fn is_among(token: &Token, names: &[&str]) -> bool {
    names.iter().any(|name| token.names(name))
}
