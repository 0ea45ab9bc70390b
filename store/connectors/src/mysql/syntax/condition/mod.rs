//! The types that MySQL and MariaDB give the parts of a condition.

mod casts;
mod functions;
mod operators;

use tables::{
    expression::{Constant, Native, Operator},
    rows::{Input, Role},
    sql::TokenKind,
    values::Folding,
};

use super::types;
use crate::{
    evaluator::{
        casts::hexadecimal,
        collation::{Casing, Collation, Equality, Order, Padding},
        compiler::{Compiler, Dialect, List},
        term::{Compiled, Kind, Term, truth},
    },
    mysql::lexer,
};

/// Letters of `latin1_swedish_ci` that follow no rule. Three have the weights of the signs after `Z`.
const SWEDISH_WEIGHTS: &[(char, &str)] = &[
    ('Å', "["),
    ('å', "["),
    ('Ä', "\\"),
    ('ä', "\\"),
    ('Æ', "\\"),
    ('æ', "\\"),
    ('Ö', "]"),
    ('ö', "]"),
    ('Ð', "d"),
    ('ð', "d"),
    ('Ü', "y"),
    ('ü', "y"),
    ('Œ', "Œ"),
    ('Š', "Š"),
    ('Ÿ', "Ÿ"),
    ('Ž', "Ž"),
];

pub(super) struct Conditions;

impl Dialect for Conditions {
    fn title(&self) -> &'static str {
        "MySQL"
    }

    fn prepare(&self, sql: &str) -> Result<String, String> {
        let is_code = |text: &str| text.starts_with("/*!") || text.starts_with("/*M!");
        if lexer::with_comments(sql)
            .any(|token| token.kind == TokenKind::Comment && is_code(&token.text))
        {
            return Err("it has a comment that only some servers run".to_owned());
        }
        // Here a quotient gets its type from the dialect.
        Ok(lexer::rewrite(sql, |_, rest| {
            lexer::standard_tokens(rest).filter(|_| !rest[0].is("/"))
        }))
    }

    fn column(&self, position: usize, input: &Input<'_>) -> Term {
        casts::column(position, input.domain)
    }

    fn scientific(&self) -> Kind {
        Kind::Double
    }

    fn collation(&self, name: Option<&str>) -> Collation {
        let Some(name) = name else {
            // That of the connection depends on the server.
            return Collation {
                padding: Padding::Unknown,
                equality: Equality::Accents,
                ..self.collation(Some("utf8mb4_unicode_ci"))
            };
        };
        let name = name
            .to_ascii_lowercase()
            .replace("nocase", "utf8mb4_0900_as_ci");
        let plain = name.replace("_nopad", "");
        let (charset, rules) = plain.split_once('_').unwrap_or(("utf8mb4", "bin"));
        let folding = types::folding(&name).map(|folding| match &*plain {
            "latin1_swedish_ci" => Folding {
                exceptions: SWEDISH_WEIGHTS,
                ..folding
            },
            _ => folding,
        });
        let (order, equality) = match rules {
            "bin" | "0900_bin" => (Order::Bytes, Equality::Exact),
            "general_ci" if charset.starts_with("utf") || charset == "ascii" => {
                (Order::Capitals, Equality::RareLetters)
            }
            "swedish_ci" if charset == "latin1" => (Order::Capitals, Equality::Exact),
            "unicode_ci" | "unicode_520_ci" | "0900_ai_ci" | "0900_as_ci" | "0900_as_cs"
            | "uca1400_ai_ci" | "uca1400_as_ci" | "uca1400_as_cs" => {
                (Order::Alphabet, Equality::RareLetters)
            }
            _ => (Order::Tailored, Equality::Accents),
        };
        Collation {
            // The larger character set wins, and within one the binary collation.
            rank: 2 * [
                charset != "ascii",
                charset.starts_with('u'),
                charset == "utf8mb4",
            ]
            .map(u8::from)
            .iter()
            .sum::<u8>()
                + u8::from(order == Order::Bytes),
            order,
            folding,
            equality,
            casing: if rules.contains("turkish") {
                Casing::Turkish
            } else {
                Casing::Simple
            },
            padding: if types::ignores_padding(&name) {
                Padding::Ignored
            } else {
                Padding::Counts
            },
            width: match charset {
                "utf8" | "utf8mb3" | "utf8mb4" => None,
                "ucs2" | "utf16" | "utf16le" => Some(2),
                "utf32" => Some(4),
                _ => Some(1),
            },
            ..Collation::default()
        }
    }

    fn convert(&self, compiler: Compiler<'_>, term: Term, kind: &Kind) -> Compiled {
        casts::convert(compiler, term, kind)
    }

    fn common(&self, first: &Kind, second: &Kind) -> Option<Kind> {
        Some(match (first, second, first.wider(second)) {
            (_, _, Some(Kind::Enum(_))) => Kind::Text,
            (_, _, Some(Kind::Single)) if first != second => Kind::Double,
            (_, _, Some(kind)) => kind,
            (Kind::Bytes, ..) | (_, Kind::Bytes, _) => Kind::Bytes,
            (Kind::Time, other, _) | (other, Kind::Time, _) if other.is_date() => return None,
            (Kind::Uuid, ..) | (_, Kind::Uuid, _) => Kind::Uuid,
            _ => Kind::Text,
        })
    }

    fn comparable(
        &self,
        compiler: Compiler<'_>,
        operands: [Term; 2],
        orders: bool,
    ) -> Result<[Term; 2], String> {
        let given = casts::without_hexadecimals(&operands);
        let left = &given[0];
        let right = &given[1];
        let operands = [
            casts::beside(compiler, left, right)?,
            casts::beside(compiler, right, left)?,
        ];
        let kinds = operands.each_ref().map(|term| &term.kind);
        let has = |kind: Kind| kinds.contains(&&kind);
        let kind = match kinds {
            _ if has(Kind::Json) => {
                return Ok([
                    casts::scalar(compiler, left)?,
                    casts::scalar(compiler, right)?,
                ]);
            }
            [Kind::Time, other] | [other, Kind::Time] if other.is_date() => {
                return Err(compiler.refusal());
            }
            _ if kinds.iter().any(|kind| kind.is_date()) => Kind::Timestamp,
            _ if has(Kind::Time) => Kind::Time,
            // MariaDB orders these by another part than their start.
            _ if has(Kind::Uuid) && orders => return Err(compiler.refusal()),
            [own @ (Kind::Uuid | Kind::Other(_)), _] | [_, own @ (Kind::Uuid | Kind::Other(_))] => {
                own.clone()
            }
            _ if kinds.iter().any(|kind| kind.is_float()) => Kind::Double,
            _ if kinds.iter().any(|kind| kind.is_number()) => Kind::Decimal,
            _ if has(Kind::Bytes) => Kind::Bytes,
            _ => Kind::Text,
        };
        let is_rounded = match kind {
            _ if given
                .iter()
                .all(|term| term.column.is_some() || term.constant().is_some()) =>
            {
                false
            }
            Kind::Decimal => compiler.query.condition.contains('/'),
            Kind::Double => compiler
                .query
                .inputs
                .iter()
                .any(|input| input.domain.scale.is_some() && Kind::of(input.domain).is_float()),
            _ => false,
        };
        let operands = compiler.both(&operands, &kind)?;
        Ok(if is_rounded {
            casts::with_tolerance(operands)
        } else {
            operands
        })
    }

    fn align(
        &self,
        compiler: Compiler<'_>,
        _: List,
        value: &Term,
        items: Vec<Term>,
    ) -> Result<Vec<Term>, String> {
        let is_text =
            |term: &Term| term.kind.is_text() || matches!(term.kind, Kind::Bytes | Kind::Enum(_));
        let has = |wanted| {
            items
                .iter()
                .any(|item| !item.is_null() && is_text(item) == wanted)
        };
        if is_text(value) && has(true) && has(false) {
            return Err("it compares a text with a list of different types".to_owned());
        }
        if value.kind.is_float() {
            return compiler.each(&items, &Kind::Double);
        }
        if value.kind == Kind::Json {
            return Err(
                "servers differ on JSON in IN and BETWEEN; take its text with ->>".to_owned(),
            );
        }
        let collation = Collation::strongest(&[std::slice::from_ref(value), &items].concat());
        Ok(items
            .into_iter()
            .map(|item| item.collated(collation))
            .collect())
    }

    fn counts_as_null(&self, compiler: Compiler<'_>, term: &Term) -> Option<Term> {
        let domain = compiler.input(term)?.domain;
        // In `WHERE`, this finds the zero dates of a column that cannot be NULL.
        (compiler.query.role == Role::Selection
            && domain.is_required
            && domain.sql.starts_with("date"))
        .then(|| {
            term.clone().map(Kind::Truth, |value| {
                Ok(truth(*value == Constant::Integer(0)))
            })
        })
    }

    fn compute(&self, compiler: Compiler<'_>, operator: Operator, operands: [Term; 2]) -> Compiled {
        operators::compute(compiler, operator, operands)
    }

    fn native(&self, compiler: Compiler<'_>, native: &Native, operands: &[Term]) -> Compiled {
        let operands = &casts::without_hexadecimals(operands)[..];
        match (native, operands) {
            (Native::Call(name), _) => functions::call(compiler, name, operands),
            // The server writes `date` in this way.
            (Native::Cast(name), [value]) if name.eq_ignore_ascii_case("date") => {
                compiler.convert(value, &Kind::Date)
            }
            (Native::Cast(_), _) => Err("it uses the function CAST".to_owned()),
            (Native::Typed(name), [value]) if name == "interval" => {
                compiler.convert(value, &Kind::Interval)
            }
            (Native::Typed(charset), [value])
                if charset.starts_with('_') && charset != "_binary" =>
            {
                Ok(value.clone())
            }
            (Native::Pattern(operator), _) => operators::search(compiler, operator, operands),
            (Native::Infix(operator), [left, right]) => {
                operators::infix(compiler, operator, &[left.clone(), right.clone()])
            }
            (Native::Number(text), _) => {
                let digits = text
                    .strip_prefix("0x")
                    .ok_or_else(|| format!("near \"{text}\": syntax error"))?;
                Ok(Term::fixed(
                    Kind::Bytes,
                    hexadecimal(&("0".repeat(digits.len() % 2) + digits))?,
                ))
            }
            _ => Err(compiler.refusal()),
        }
    }
}
