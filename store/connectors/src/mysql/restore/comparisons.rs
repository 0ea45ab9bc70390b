//! Writes out the collation of the constants that the expressions of a table compare.
//!
//! MySQL 8 gives these constants `utf8mb4_0900_ai_ci`, whatever the table and the session have. A clause would override the
//! collation of a column, so only comparisons in which no column decides get one.

use std::collections::{BTreeSet, HashSet};

use tables::sql::{Cursor, Token, TokenKind};

use crate::mysql::{
    column::Kind,
    definition::Definition,
    lexer::{rewrite, tokens},
};

const OPERATORS: &str = "= < > BETWEEN IN LIKE REGEXP";
/// Functions that compare their arguments, and return a number.
const SEARCHES: &str = "field find_in_set instr locate regexp_instr regexp_like strcmp";
/// Functions that use the collation of their arguments, and pass it on.
const CHOICES: &str = "greatest lcase least lower nullif regexp_replace regexp_substr ucase upper";
/// Functions whose result has no collation of an argument.
const OPAQUE: &str = "ascii char_length conv crc32 date_format dayname format hex json_length length md5 monthname octet_length \
    ord sha sha1 sha2 time_format to_base64";
/// Words that bring a collation of their own.
const DECIDING: &str =
    "BINARY CHAR CHARSET COLLATE JSON USING aes_decrypt from_base64 uncompress unhex";
/// Words after which a quoted text is no expression.
const PREFIXES: &str = "b x DATE ESCAPE TIME TIMESTAMP";
/// Limits the recursion.
const DEPTH_MAX: usize = 200;

/// Origins of the collation of an expression.
#[derive(Default)]
struct Origins {
    /// Positions of constants in the SQL.
    constants: Vec<usize>,
    /// True if something stronger than a constant has a collation.
    is_decided: bool,
    /// True if the collation has an effect on the value.
    is_used: bool,
    /// True if a function computes a part.
    has_call: bool,
    /// True if a part is a column without a collation, such as a date.
    has_scalar: bool,
}

struct Search<'a> {
    /// Names of the columns with a collation, in lower case.
    texts: &'a HashSet<String>,
    /// Positions of the constants that need a clause.
    found: BTreeSet<usize>,
}

pub(crate) fn write_out(table: &mut Definition, collation: &str) {
    let mut columns = table.columns();
    columns.retain(|column| {
        let kind = Kind::of(&column.native_type);
        matches!(
            kind,
            Kind::Text | Kind::Enum | Kind::Set | Kind::Json | Kind::Binary
        )
    });
    let texts = HashSet::from_iter(columns.iter().map(|column| column.name.to_lowercase()));
    for item in &mut table.items {
        let mut search = Search {
            texts: &texts,
            found: BTreeSet::new(),
        };
        let tokens = tokens(&item.sql);
        for keyword in ["AS", "CHECK", "DEFAULT"] {
            let mut cursor = Cursor(&tokens);
            if cursor.find(keyword) {
                let origins = search.expression(&mut Cursor(cursor.group().unwrap_or_default()), 0);
                search.settle(origins);
            }
        }
        item.sql = rewrite(&item.sql, |_, rest| {
            let span = rest[0].span.clone();
            search
                .found
                .contains(&span.start)
                .then(|| (1, format!("{} COLLATE {collation}", &item.sql[span])))
        });
    }
}

impl Search<'_> {
    /// Reads an expression, as a server prints it, up to its end or to the next keyword of its `CASE`.
    fn expression(&mut self, cursor: &mut Cursor<'_>, depth: usize) -> Origins {
        let mut origins = Origins::default();
        let (mut compares, mut is_between) = (false, false);
        while let Some(token) = cursor
            .0
            .first()
            .filter(|token| depth < DEPTH_MAX && !is_in("WHEN THEN ELSE END", token))
        {
            if is_in("AND OR XOR", token) && !std::mem::take(&mut is_between) {
                self.settle(std::mem::take(&mut origins));
            } else if is_in(OPERATORS, token) {
                (compares, origins.is_used, is_between) = (true, true, token.is("BETWEEN"));
            } else if !token.is("AND") {
                origins.add(self.operand(cursor, depth + 1));
                continue;
            }
            cursor.next();
        }
        if compares {
            self.settle(std::mem::take(&mut origins));
        }
        origins
    }

    fn operand(&mut self, cursor: &mut Cursor<'_>, depth: usize) -> Origins {
        let token = &cursor.0[0];
        let word = token.text.to_lowercase();
        if token.is("(") {
            return self.call(token, cursor.group().unwrap_or_default(), depth);
        }
        cursor.next();
        let mut origins = Origins::default();
        match token.kind {
            TokenKind::Literal => origins.constants.push(token.span.start),
            TokenKind::QuotedName if self.texts.contains(&word) => origins.is_decided = true,
            TokenKind::QuotedName => origins.has_scalar = true,
            TokenKind::Word if word == "case" => origins = self.case(cursor, depth),
            TokenKind::Word => {
                if let Some(arguments) = cursor.group() {
                    origins = self.call(token, arguments, depth);
                    origins.has_call = true;
                } else if is_in(PREFIXES, token) {
                    cursor.next();
                }
                let is_other = ["_", "0x", "json_"]
                    .iter()
                    .any(|start| word.starts_with(start));
                origins.is_decided |= is_in(DECIDING, token)
                    || word == "x"
                    || (is_other && word != "_utf8mb4" && !is_in(OPAQUE, token));
            }
            _ => {}
        }
        origins
    }

    fn call(&mut self, name: &Token, arguments: &[Token], depth: usize) -> Origins {
        let mut origins = Origins {
            is_used: is_in(SEARCHES, name) || is_in(CHOICES, name),
            ..Origins::default()
        };
        for (at, argument) in Cursor(arguments).items().into_iter().enumerate() {
            let argument = self.expression(&mut Cursor(argument), depth);
            if is_in(OPAQUE, name) || (at == 0 && is_in("elt if make_set", name)) {
                self.settle(argument);
            } else {
                origins.add(argument);
            }
        }
        if is_in(SEARCHES, name) {
            self.settle(std::mem::take(&mut origins));
        }
        origins
    }

    fn case(&mut self, cursor: &mut Cursor<'_>, depth: usize) -> Origins {
        let mut compared = self.expression(cursor, depth);
        compared.is_used = true;
        let mut results = Origins {
            has_call: true,
            ..Origins::default()
        };
        while let Some(keyword) = cursor.next().filter(|token| !token.is("END")) {
            let part = self.expression(cursor, depth);
            match keyword.is("WHEN") {
                true => compared.add(part),
                false => results.add(part),
            }
        }
        self.settle(compared);
        results
    }

    /// Notes the constants of an expression whose collation goes no further. Beside a bare date or number, they are no texts.
    fn settle(&mut self, origins: Origins) {
        if origins.is_used && !origins.is_decided && (origins.has_call || !origins.has_scalar) {
            self.found.extend(origins.constants);
        }
    }
}

impl Origins {
    fn add(&mut self, other: Self) {
        self.constants.extend(other.constants);
        self.is_decided |= other.is_decided;
        self.is_used |= other.is_used;
        self.has_call |= other.has_call;
        self.has_scalar |= other.has_scalar;
    }
}

fn is_in(words: &str, token: &Token) -> bool {
    words.split(' ').any(|word| token.is(word))
}
