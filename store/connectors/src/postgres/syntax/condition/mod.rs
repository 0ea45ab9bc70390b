//! The types that PostgreSQL gives the parts of a condition.
//!
//! Some mixtures that the server refuses, such as `is_staff = 1`, have their plain meaning: one file of rules serves all engines.

mod casts;
mod functions;
mod operators;

use tables::{
    expression::{Constant, Native, Operator},
    rows::Input,
};

use super::SYNTAX;
use crate::evaluator::{
    casts::parse,
    collation::{Casing, Collation, Equality, Order},
    compiler::{Compiler, Dialect, List},
    term::{Compiled, Kind, Term},
    texts,
};

/// Languages whose collations have the common order of Unicode.
const PLAIN_LANGUAGES: [&str; 10] = [
    "und", "English", "unicode", "de", "en", "fr", "id", "it", "nl", "pt",
];

pub(super) struct Conditions;

impl Dialect for Conditions {
    fn title(&self) -> &'static str {
        "PostgreSQL"
    }

    fn prepare(&self, sql: &str) -> Result<String, String> {
        let tokens = SYNTAX.tokens(sql, 0..sql.len());
        if tokens.iter().any(|token| {
            sql[token.span.clone()]
                .strip_prefix("/*")
                .is_some_and(|rest| rest.contains("/*"))
        }) {
            return Err("it has a comment inside a comment".to_owned());
        }
        Ok(sql.to_owned())
    }

    fn column(&self, position: usize, input: &Input<'_>) -> Term {
        let kind = casts::kind_of(input.domain);
        let width = input.domain.len_max().unwrap_or(0);
        Term::input(kind.clone(), position, move |value| match kind {
            Kind::Padded => Ok(Constant::Text(casts::pad(&value.text, width))),
            _ => parse(&kind, &value.text),
        })
    }

    fn scientific(&self) -> Kind {
        Kind::Decimal
    }

    fn collation(&self, name: Option<&str>) -> Collation {
        let is_built_in = name.is_some_and(|name| name.starts_with("pg_catalog."));
        let name = name
            .unwrap_or("default")
            .trim_start_matches("pg_catalog.")
            .trim_matches('"');
        let language = name.split(['_', '-', '.']).next().unwrap_or_default();
        let is_libc = language == "C"
            || name.contains('_') && !name.ends_with("icu") && !name.contains("fast");
        let casing = match language {
            "tr" | "az" => Casing::Turkish,
            _ if is_libc => Casing::Simple,
            _ => Casing::Unknown,
        };
        let bytes = Collation {
            casing,
            ..Collation::default()
        };
        match name {
            "default" => Collation {
                order: Order::Unknown,
                ..bytes
            },
            "C" | "POSIX" | "ucs_basic" => Collation {
                casing: Casing::Ascii,
                ..bytes
            },
            _ if ["C", "pg", "PG"].contains(&language) => bytes,
            _ if name.contains("-u-") || name.contains('@') => Collation {
                order: Order::Tailored,
                ..bytes
            },
            _ if PLAIN_LANGUAGES.contains(&language) => Collation {
                order: if is_libc {
                    Order::Dictionary
                } else {
                    Order::Alphabet
                },
                ..bytes
            },
            _ if is_built_in || language.len() == 2 && name[2..].starts_with(['_', '-']) => {
                Collation {
                    order: Order::Tailored,
                    ..bytes
                }
            }
            // A collation of the application need not be deterministic.
            _ => Collation {
                order: Order::Tailored,
                equality: Equality::Unknown,
                ..bytes
            },
        }
    }

    fn convert(&self, compiler: Compiler<'_>, term: Term, kind: &Kind) -> Compiled {
        casts::convert(compiler, term, kind)
    }

    fn common(&self, first: &Kind, second: &Kind) -> Option<Kind> {
        match (first, second) {
            (Kind::Literal, known) | (known, Kind::Literal) => Some(known.clone()),
            (Kind::Caseless, Kind::Text | Kind::Varying) => Some(second.clone()),
            _ if first.is_text() && second.is_text() => Some(first.clone()),
            _ => first.wider(second),
        }
    }

    fn comparable(
        &self,
        compiler: Compiler<'_>,
        operands: [Term; 2],
        orders: bool,
    ) -> Result<[Term; 2], String> {
        let kind = match (&operands[0].kind, &operands[1].kind) {
            (Kind::Literal, known) | (known, Kind::Literal) => known.clone(),
            (Kind::Padded, Kind::Varying) | (Kind::Varying, Kind::Padded) => Kind::Padded,
            (left, right) if left == right => left.clone(),
            (left, right) if left.is_text() && right.is_text() => Kind::Text,
            (text, other) | (other, text) if text.is_text() => {
                if orders || other.is_date() {
                    other.clone()
                } else {
                    Kind::Text
                }
            }
            (left, right) => operators::number_kind(left, right)
                .or_else(|| left.wider(right))
                .ok_or_else(|| compiler.refusal())?,
        };
        let [left, right] = compiler.both(&operands, &kind)?.map(|term| match &kind {
            Kind::Padded => compiler.text(&term),
            Kind::Caseless => texts::call(compiler, "lower", &[term]),
            Kind::Other(name) if !orders => Ok(casts::canonical(name, term)),
            _ => Ok(term),
        });
        Ok([left?, right?])
    }

    fn align(
        &self,
        compiler: Compiler<'_>,
        list: List,
        value: &Term,
        items: Vec<Term>,
    ) -> Result<Vec<Term>, String> {
        if list == List::Array && (value.kind.is_text() || value.kind.is_float()) {
            return compiler.unify(&items);
        }
        // Several constants of `IN` take a type that they share with the value.
        let (mut fixed, others): (Vec<_>, Vec<_>) = items
            .iter()
            .cloned()
            .partition(|item| item.constant().is_some());
        fixed.insert(0, value.clone());
        match compiler.unify(&fixed) {
            Ok(fixed) if list == List::In && fixed.len() > 2 => Ok([&fixed[1..], &others].concat()),
            _ => Ok(items),
        }
    }

    fn counts_as_null(&self, compiler: Compiler<'_>, term: &Term) -> Option<Term> {
        // A value of a composite type is NULL if all its fields are.
        compiler
            .input(term)
            .filter(|_| matches!(&term.kind, Kind::Other(name) if name.contains('.')))?;
        Some(Term::lazy(Kind::Truth, vec![term.clone()], |value, row| {
            let is_null = match &*value[0].value(row)? {
                Constant::Text(text) => {
                    text.starts_with('(') && text.trim_matches(['(', ',', ')']).is_empty()
                }
                _ => true,
            };
            Ok(Constant::Integer(is_null.into()))
        }))
    }

    fn compute(&self, compiler: Compiler<'_>, operator: Operator, operands: [Term; 2]) -> Compiled {
        operators::compute(compiler, operator, operands)
    }

    fn native(&self, compiler: Compiler<'_>, native: &Native, operands: &[Term]) -> Compiled {
        match (native, operands) {
            (Native::Call(name), _) => functions::call(compiler, name, operands),
            (Native::Typed(type_sql) | Native::Cast(type_sql), [value]) => {
                casts::cast(compiler, value, type_sql)
            }
            (Native::Pattern(operator), _) => operators::search(compiler, operator, operands),
            (Native::Extension(symbol), [left, right]) => {
                operators::of_extension(compiler, symbol, &[left.clone(), right.clone()])
            }
            (Native::Infix(operator), [left, right]) => {
                operators::infix(compiler, operator, [left.clone(), right.clone()])
            }
            (Native::Number(text), _) => {
                let digits = text.replace('_', "");
                let number = digits
                    .strip_prefix("0x")
                    .map_or_else(|| digits.parse(), |digits| i64::from_str_radix(digits, 16));
                number
                    .map(Term::integer)
                    .map_err(|_| format!("near \"{text}\": syntax error"))
            }
            _ => Err(compiler.refusal()),
        }
    }
}
