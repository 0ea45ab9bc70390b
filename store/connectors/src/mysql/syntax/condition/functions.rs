//! Functions of MySQL.

use std::cmp::Ordering;

use tables::expression::Constant;

use super::operators::{infix, number_kind, search, unquoted};
use crate::evaluator::{
    compiler::Compiler,
    json, numbers,
    row::Doubt,
    term::{Compiled, Kind, Term, count, integer, text, truth},
    texts, times,
};

/// Character sets other than UTF-8 whose characters differ in size.
const UNEVEN: [&str; 8] = [
    "big5", "cp932", "euc", "gb", "sjis", "ujis", "utf16", "utf16le",
];

pub(super) fn call(compiler: Compiler<'_>, name: &str, arguments: &[Term]) -> Compiled {
    let number = || compiler.convert(&arguments[0], &number_kind(&arguments[..1]));
    let field = |position: usize| {
        Ok(compiler
            .convert(&arguments[0], &Kind::Timestamp)?
            .map(Kind::Integer, move |time| {
                Ok(Constant::Integer(times::fields(integer(time)?)[position]))
            }))
    };
    match (name, arguments) {
        ("negation", [value]) => Ok(compiler.convert(value, &Kind::Truth)?.negated()),
        ("abs", [_]) => number().map(numbers::absolute),
        ("round", [_]) => Ok(numbers::rounded(number()?, Term::integer(0))),
        ("round", [value, _]) if value.kind == Kind::Integer => {
            compiler.integer(&numbers::rounded(
                number()?.retyped(Kind::Decimal),
                compiler.integer(&arguments[1])?,
            ))
        }
        ("round", [_, scale]) => Ok(numbers::rounded(number()?, compiler.integer(scale)?)),
        ("least", [_, _, ..]) => extreme(compiler, Ordering::Less, arguments),
        ("greatest", [_, _, ..]) => extreme(compiler, Ordering::Greater, arguments),
        ("utc_timestamp", []) => compiler.now(&Kind::Timestamp),
        ("curdate", []) => compiler.now(&Kind::Date),
        ("year", [_]) => field(0),
        ("month", [_]) => field(1),
        ("day" | "dayofmonth", [_]) => field(2),
        _ => of_texts(compiler, name, arguments),
    }
}

fn of_texts(compiler: Compiler<'_>, name: &str, arguments: &[Term]) -> Compiled {
    let kind = texts::kind_of(arguments);
    let mut collations = compiler
        .query
        .inputs
        .iter()
        .filter_map(|input| input.collation);
    match (name, arguments) {
        ("json_valid", [value]) if value.kind.is_text() || value.kind == Kind::Json => Ok(value
            .clone()
            .map(Kind::Truth, |value| Ok(truth(json::is_valid(text(value)))))),
        // MySQL writes `->>` in this way. MariaDB has no such type.
        ("json_extract", [document, path]) if document.kind == Kind::Json => {
            infix(compiler, "->", &[document.clone(), path.clone()])
        }
        ("json_unquote", [value]) if value.kind == Kind::Json => Ok(unquoted(value.clone())),
        ("regexp_like", [_, _]) => search(compiler, "REGEXP", arguments),
        ("regexp_like", _) => Err("it uses regexp_like with options".to_owned()),
        ("length" | "octet_length", [value])
            if collations.any(|name| UNEVEN.iter().any(|start| name.starts_with(start))) =>
        {
            let len = texts::call(compiler, "octet_length", arguments)?;
            Ok(Term::strict(
                Kind::Integer,
                [compiler.text(value)?, len],
                |[value, len], row| {
                    if text(value).is_ascii() {
                        Ok(len.clone())
                    } else {
                        row.guess(
                            len.clone(),
                            "it counts the bytes of a text that is not in UTF-8; use char_length",
                        )
                    }
                },
            ))
        }
        ("length", _) => texts::call(compiler, "octet_length", arguments),
        ("lcase", _) => texts::call(compiler, "lower", arguments),
        ("ucase", _) => texts::call(compiler, "upper", arguments),
        ("concat", [_, ..]) => Ok(texts::concatenate(None, compiler.each(arguments, &kind)?)),
        ("left", [_, _]) => texts::part(compiler, arguments, |_, [count, _]| 0..count),
        ("right", [_, _]) => texts::part(compiler, arguments, |len, [count, _]| len - count..len),
        ("substr" | "substring", [_, _] | [_, _, _]) => {
            texts::part(compiler, arguments, |len, [start, count]| {
                let start = if start < 0 { len + start } else { start - 1 };
                if start < 0 {
                    0..0
                } else {
                    start..start + count
                }
            })
        }
        ("locate", [part, whole]) => Ok(locate(
            compiler,
            compiler.both(&[whole.clone(), part.clone()], &kind)?,
        )),
        _ => texts::call(compiler, name, arguments),
    }
}

fn extreme(compiler: Compiler<'_>, wanted: Ordering, arguments: &[Term]) -> Compiled {
    let all = |test: fn(&Kind) -> bool| {
        arguments
            .iter()
            .all(|term| term.is_null() || test(&term.kind))
    };
    let values = if all(Kind::is_number) || all(Kind::is_text) || all(Kind::is_date) {
        compiler.unify(arguments)?
    } else if all(|kind| kind.is_date() || *kind == Kind::Literal) {
        compiler.each(arguments, &Kind::Timestamp)?
    } else {
        return Err(compiler.refusal());
    };
    Ok(compiler.extreme(wanted, values))
}

/// Finds the second text in the first. Only some servers ignore accents here.
fn locate(compiler: Compiler<'_>, operands: [Term; 2]) -> Term {
    let collation = compiler.collation(&operands);
    Term::strict(Kind::Integer, operands, move |pair, row| {
        let pair = pair.map(text);
        if collation.folding.is_none() {
            return count(texts::position(pair));
        }
        let find =
            |form: &dyn Fn(&str) -> String| texts::position([&form(pair[0]), &form(pair[1])]);
        let plain = find(&texts::lower);
        let folded = find(&|text| collation.fold(text).into_owned());
        let loose = if folded == 0 && collation.is_unsure(pair) {
            find(&|text| collation.skeleton(text))
        } else {
            folded
        };
        count(row.one_of(Doubt::Letters, [plain, folded, loose]))
    })
}
