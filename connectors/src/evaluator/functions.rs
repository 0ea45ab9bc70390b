//! Operators and functions of servers that the database in memory lacks, or defines in another way.

use jiff::{Span, civil::DateTime};
use regex::RegexBuilder;
use rusqlite::{
    Connection,
    functions::{Context, FunctionFlags},
    types::ValueRef,
};
use tables::rows::Array;

pub(crate) const FLAGS: FunctionFlags =
    FunctionFlags::SQLITE_UTF8.union(FunctionFlags::SQLITE_DETERMINISTIC);
/// Maximum number of compiled patterns that an operator remembers.
const PATTERNS_MAX: usize = 32;

pub(crate) fn define(connection: &Connection) -> rusqlite::Result<()> {
    define_operators(connection)?;
    define_text_functions(connection)?;
    define_other_functions(connection)
}

fn define_operators(connection: &Connection) -> rusqlite::Result<()> {
    for (name, is_like, ignores_case) in [
        ("like", true, false),
        ("match", true, true),
        ("regexp", false, false),
        ("glob", false, true),
    ] {
        // SQLite forgets the auxiliary data of a function after each row.
        let known = std::cell::RefCell::new(std::collections::HashMap::new());
        connection.create_scalar_function(name, 2, FLAGS, move |context| {
            let (Some(pattern), Some(text)) = (text(context, 0), text(context, 1)) else {
                return Ok(None);
            };
            let mut known = known.borrow_mut();
            if !known.contains_key(&pattern) {
                if known.len() == PATTERNS_MAX {
                    known.clear();
                }
                let expression = if is_like {
                    like_to_regex(&pattern)
                } else {
                    pattern.clone()
                };
                let regex = RegexBuilder::new(&expression)
                    .case_insensitive(ignores_case)
                    .dot_matches_new_line(true)
                    .build();
                known.insert(
                    pattern.clone(),
                    regex.map_err(|_| rusqlite::Error::InvalidQuery)?,
                );
            }
            Ok(Some(known[&pattern].is_match(&text)))
        })?;
    }
    Ok(())
}

fn define_text_functions(connection: &Connection) -> rusqlite::Result<()> {
    for (name, is_left) in [("left", true), ("right", false)] {
        connection.create_scalar_function(name, 2, FLAGS, move |context| {
            let count: Option<i64> = context.get(1)?;
            Ok(text(context, 0).zip(count).map(|(text, count)| {
                let len = text.chars().count() as i64;
                let kept = if count < 0 { len + count } else { count }.clamp(0, len);
                let start = if is_left { 0 } else { len - kept };
                String::from_iter(text.chars().skip(start as usize).take(kept as usize))
            }))
        })?;
    }
    connection.create_scalar_function("starts_with", 2, FLAGS, |context| {
        Ok((text(context, 0).zip(text(context, 1))).map(|(text, start)| text.starts_with(&start)))
    })?;
    connection.create_scalar_function("split_part", 3, FLAGS, |context| {
        let (texts, number) = (
            text(context, 0).zip(text(context, 1)),
            context.get::<usize>(2)?,
        );
        Ok(texts.map(|(text, separator)| {
            let part = text.split(&separator).nth(number.wrapping_sub(1));
            part.unwrap_or_default().to_owned()
        }))
    })?;
    connection.create_scalar_function("lower", 1, FLAGS, |context| {
        Ok(text(context, 0).map(|text| text.to_lowercase()))
    })?;
    connection.create_scalar_function("upper", 1, FLAGS, |context| {
        Ok(text(context, 0).map(|text| text.to_uppercase()))
    })
}

fn define_other_functions(connection: &Connection) -> rusqlite::Result<()> {
    connection.create_scalar_function("add_interval", 2, FLAGS, |context| {
        let texts = text(context, 0).zip(text(context, 1));
        let sum = texts.map(|(time, span)| add_interval(&time, &span));
        sum.map(|sum| sum.ok_or(rusqlite::Error::InvalidQuery))
            .transpose()
    })?;
    let lengths = |context: &Context<'_>| {
        let lengths = text(context, 0).map(|text| Array::parse(&text).map(|array| array.lengths()));
        lengths
            .map(|lengths| lengths.ok_or(rusqlite::Error::InvalidQuery))
            .transpose()
    };
    connection.create_scalar_function("cardinality", 1, FLAGS, move |context| {
        Ok(lengths(context)?.map(|lengths| lengths.into_iter().fold(1, usize::saturating_mul)))
    })?;
    connection.create_scalar_function("array_length", 2, FLAGS, move |context| {
        let position = context.get::<usize>(1)?.wrapping_sub(1);
        let len = lengths(context)?.and_then(|lengths| lengths.get(position).copied());
        Ok(len.filter(|len| *len > 0))
    })?;
    connection.create_scalar_function("num_nulls", -1, FLAGS, |context| {
        Ok((0..context.len())
            .filter(|&index| context.get_raw(index) == ValueRef::Null)
            .count())
    })?;
    connection.create_scalar_function("num_nonnulls", -1, FLAGS, |context| {
        Ok((0..context.len())
            .filter(|&index| context.get_raw(index) != ValueRef::Null)
            .count())
    })?;
    connection.create_scalar_function("json_typeof", 1, FLAGS, |context| {
        Ok(
            text(context, 0).map(|json| match json.trim_start().chars().next() {
                Some('{') => "object",
                Some('[') => "array",
                Some('"') => "string",
                Some('t' | 'f') => "boolean",
                Some('n') => "null",
                _ => "number",
            }),
        )
    })
}

/// Returns the sum in the form of `time`, so that both compare as text. All times of an export are in UTC.
fn add_interval(time: &str, span: &str) -> Option<String> {
    if time.ends_with("infinity") {
        return Some(time.to_owned());
    }
    let (plain, zone) = time
        .strip_suffix("+00")
        .map_or((time, ""), |plain| (plain, "+00"));
    let sum = plain
        .parse::<DateTime>()
        .ok()?
        .checked_add(span.parse::<Span>().ok()?)
        .ok()?;
    Some(match plain.contains(':') || sum != sum.start_of_day() {
        true => format!("{} {}{zone}", sum.date(), sum.time()),
        false => sum.date().to_string(),
    })
}

pub(crate) fn text(context: &Context<'_>, index: usize) -> Option<String> {
    match context.get_raw(index) {
        ValueRef::Null => None,
        ValueRef::Integer(integer) => Some(integer.to_string()),
        ValueRef::Real(real) => Some(real.to_string()),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
            Some(String::from_utf8_lossy(bytes).into_owned())
        }
    }
}

fn like_to_regex(pattern: &str) -> String {
    let (mut regex, mut chars) = ("^".to_owned(), pattern.chars());
    while let Some(c) = chars.next() {
        match c {
            '%' => regex.push_str(".*"),
            '_' => regex.push('.'),
            '\\' => regex.extend(chars.next().map(|c| regex::escape(&c.to_string()))),
            c => regex.push_str(&regex::escape(&c.to_string())),
        }
    }
    regex + "$"
}
