//! Types of PostgreSQL, and the conversions between them.

use std::net::IpAddr;

use protocol::manifest::Column;
use tables::{
    expression::Constant,
    rows::Role,
    values::{Type, type_numbers},
};

use super::SYNTAX;
use crate::evaluator::{
    casts::{self, MALFORMED},
    compiler::Compiler,
    numbers,
    term::{Compiled, Kind, Term, text, truth},
};

/// Maximum length that a text can declare.
const WIDTH_MAX: usize = 10 << 20;

pub(super) fn kind_of(domain: &Type) -> Kind {
    let name = domain.sql.split('(').next().unwrap_or_default();
    if let Some(element) = domain.sql.strip_suffix("[]") {
        let kind = domain
            .element
            .as_deref()
            .map_or_else(|| named(element.trim_end_matches("[]")), kind_of);
        return Kind::Array(kind.into());
    }
    match name {
        "character" | "bpchar" => Kind::Padded,
        "character varying" => Kind::Varying,
        "name" | "\"char\"" => Kind::Text,
        "oid" => Kind::Integer,
        _ if name.rsplit('.').next() == Some("citext") => Kind::Caseless,
        _ if name.split(' ').next() == Some("interval") => Kind::Interval,
        _ => Kind::of(domain),
    }
}

pub(super) fn convert(compiler: Compiler<'_>, term: Term, kind: &Kind) -> Compiled {
    let term = match (&term.kind, kind) {
        (Kind::Padded, _) => {
            term.map_text(Kind::Text, |text| text.trim_end_matches(' ').to_owned())
        }
        (Kind::Truth, _) if kind.is_text() => term.map(Kind::Text, |value| {
            Ok(Constant::Text((*value == truth(true)).to_string()))
        }),
        (Kind::Other(name), _) if name == "inet" && kind.is_text() => canonical("inet", term),
        (Kind::Json, _) if kind.is_number() => term.retyped(Kind::Text),
        (Kind::Literal, Kind::Enum(labels))
            if compiler.query.role == Role::Selection
                && !labels
                    .iter()
                    .any(|label| Some(&**label) == term.constant_text()) =>
        {
            return Err("a text is no label of its enumerated type".to_owned());
        }
        (Kind::Literal, _) if kind.is_date() && term.constant_text() == Some("now") => {
            return compiler.now(kind);
        }
        (Kind::Literal, _) if kind.is_date() && term.constant_text() == Some("today") => {
            compiler.now(&Kind::Date)?
        }
        _ => term,
    };
    if *kind == Kind::Integer && term.kind.is_text() && term.constant().is_none() {
        return casts::convert(
            compiler,
            casts::convert(compiler, term, &Kind::Decimal)?,
            kind,
        );
    }
    casts::convert(compiler, term, kind)
}

pub(super) fn cast(compiler: Compiler<'_>, value: &Term, type_sql: &str) -> Compiled {
    let refusal = || format!("it converts a value to {type_sql}");
    let [size, scale] = type_numbers::<i32>(type_sql);
    let name = full_name(type_sql);
    let kind = if name == "float" {
        if size.is_some_and(|bits| bits <= 24) {
            Kind::Single
        } else {
            Kind::Double
        }
    } else {
        named(&name)
    };
    if matches!(kind, Kind::Other(_) | Kind::Array(_)) {
        // The column beside the constant has the type.
        return (value.kind == Kind::Literal && size.is_none())
            .then(|| value.clone())
            .ok_or_else(refusal);
    }
    if name == "jsonb" && value.constant().is_none() {
        // The server would write it in another way than the row has it.
        return Err(refusal());
    }
    let converted = compiler.convert(value, &kind).map_err(|reason| {
        if value.kind == Kind::Literal {
            reason
        } else {
            refusal()
        }
    })?;
    let implied = match &*name {
        "character" | "\"char\"" => Some(1),
        "name" => Some(63),
        _ => None,
    };
    Ok(
        match size.or(implied).map(|size| size.unsigned_abs() as usize) {
            None => converted,
            Some(_) if kind.is_float() => converted,
            Some(_) if kind == Kind::Decimal => {
                numbers::rounded(converted, Term::integer(scale.unwrap_or(0).into()))
            }
            Some(len) if kind.is_text() => {
                let width = if kind == Kind::Padded { len } else { 0 };
                converted.map_text(kind, move |text| {
                    pad(&String::from_iter(text.chars().take(len)), width)
                })
            }
            Some(_) => return Err(refusal()),
        },
    )
}

pub(super) fn pad(text: &str, width: usize) -> String {
    text.to_owned() + &" ".repeat(width.min(WIDTH_MAX).saturating_sub(text.chars().count()))
}

/// Gives equal values of a type the same text, if its spellings are known.
pub(super) fn canonical(type_sql: &str, term: Term) -> Term {
    match type_sql
        .rsplit('.')
        .next()
        .and_then(|name| name.split(['(', ' ']).next())
    {
        Some("inet" | "cidr") => term.map(Kind::Text, |value| {
            network(text(value)).map(Constant::Text).ok_or(MALFORMED)
        }),
        Some("macaddr") => term.map_text(Kind::Text, |text| {
            text.replace([':', '-', '.'], "").to_ascii_lowercase()
        }),
        Some("money") => term.map(Kind::Decimal, |value| {
            numbers::round(
                &numbers::parse(&Kind::Decimal, &text(value).replace(['$', ','], ""))?,
                2,
            )
        }),
        Some("bit") => term.map(Kind::Text, |value| {
            text(value)
                .trim_matches(['0', '1'])
                .is_empty()
                .then(|| value.clone())
                .ok_or(MALFORMED)
        }),
        Some("ltree") => term.retyped(Kind::Text),
        _ => term,
    }
}

fn network(text: &str) -> Option<String> {
    let (address, bits) = text
        .split_once('/')
        .unwrap_or((text, if text.contains(':') { "128" } else { "32" }));
    Some(format!(
        "{}/{}",
        address.parse::<IpAddr>().ok()?,
        bits.parse::<u8>().ok()?
    ))
}

fn named(type_sql: &str) -> Kind {
    kind_of(&SYNTAX.column_type(&Column {
        native_type: type_sql.to_owned(),
        ..Column::default()
    }))
}

/// Returns the name of a type as the server writes it, without its size.
fn full_name(type_sql: &str) -> String {
    let words = type_sql
        .split(['(', ')'])
        .step_by(2)
        .flat_map(str::split_whitespace);
    let name = Vec::from_iter(words).join(" ").to_ascii_lowercase();
    match name.trim_start_matches("pg_catalog.") {
        "bool" => "boolean",
        "int" | "int2" | "int4" | "int8" => "bigint",
        "dec" | "decimal" => "numeric",
        "float4" => "real",
        "float8" | "double" => "double precision",
        "char" => "character",
        "varchar" | "char varying" => "character varying",
        "time" => "time without time zone",
        "timestamptz" => "timestamp with time zone",
        full => full,
    }
    .to_owned()
}
