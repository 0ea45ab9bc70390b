//! Functions, casts and operators of PostgreSQL that the evaluator imitates.

use rusqlite::Connection;
use tables::{
    expression::{Expression, Native},
    values::{TypeKind, type_numbers},
};

use super::SYNTAX;
use crate::evaluator::{
    functions,
    translate::{Dialect, Translation, Translator},
};

pub(super) struct Conditions;

impl Dialect for Conditions {
    fn title(&self) -> &'static str {
        "PostgreSQL"
    }

    fn define(&self, connection: &Connection) -> rusqlite::Result<()> {
        functions::define(connection)
    }

    fn native(
        &self,
        translator: Translator<'_>,
        native: &Native,
        operands: &[Expression],
    ) -> Translation {
        match (native, operands) {
            (Native::Call(name), _) => call(translator, name, operands),
            (Native::Typed(type_sql), [value]) => cast(translator, value, type_sql),
            (Native::Cast(type_sql), [value]) => standard_cast(translator, value, type_sql),
            (Native::Pattern("ILIKE"), _) => translator.pattern("MATCH", operands),
            (Native::Pattern("~"), _) => translator.pattern("REGEXP", operands),
            (Native::Pattern("~*"), _) => translator.pattern("GLOB", operands),
            (Native::Pattern(operator), _) => translator.pattern(operator, operands),
            // The operators of `citext` ignore case.
            (Native::Extension(symbol), _) => {
                let operator = match symbol.trim_end_matches('*') {
                    "~~" => "MATCH",
                    "!~~" => "NOT MATCH",
                    "~" => "GLOB",
                    "!~" => "NOT GLOB",
                    equality @ ("=" | "<>") => equality,
                    _ => return Err(format!("it uses the operator {symbol}")),
                };
                translator.pattern(operator, operands)
            }
            _ => Err(translator.refusal()),
        }
    }
}

fn call(translator: Translator<'_>, name: &str, arguments: &[Expression]) -> Translation {
    let function = match &*name.to_ascii_lowercase() {
        "any" | "all" => {
            return translator
                .join(arguments, ",")
                .and(Err("it uses an array".to_owned()));
        }
        "now" => "current_timestamp",
        "char_length" | "character_length" => "length",
        "btrim" => "trim",
        "strpos" | "position" => "instr",
        "jsonb_typeof" => "json_typeof",
        "jsonb_array_length" => "json_array_length",
        _ => name,
    };
    translator.call(function, arguments)
}

fn cast(translator: Translator<'_>, value: &Expression, type_sql: &str) -> Translation {
    let sql = translator.sql(value)?;
    let name = SYNTAX.plain_name(type_sql).to_ascii_lowercase();
    match name.as_str() {
        // A size rounds or cuts the value.
        _ if type_sql.contains(['(', '[']) => Err(format!("it converts a value to {type_sql}")),
        "numeric" | "double" | "real" => Ok(format!("({sql}*1.0)")),
        "smallint" | "integer" | "bigint" => Ok(format!("({sql}*1)")),
        "text" | "character"
            if translator
                .input(value)
                .is_some_and(|input| matches!(input.domain.kind, TypeKind::Integer { .. })) =>
        {
            Ok(format!("CAST({sql} AS TEXT)"))
        }
        "text" | "character" | "bpchar" | "citext" => Ok(sql),
        _ if value.as_text().is_some() && name != "interval" => Ok(sql),
        _ => Err(format!("it converts a value to {name}")),
    }
}

/// Translates `CAST`. SQLite would take a date for its year, and ignore sizes.
fn standard_cast(translator: Translator<'_>, value: &Expression, type_sql: &str) -> Translation {
    /// Doubles of this size have no fraction, so a sum with it rounds a half to the even number.
    const WHOLE: i64 = 3 << 51;
    let sql = translator.sql(value)?;
    let columns = translator
        .input(value)
        .map_or(translator.inputs, std::slice::from_ref);
    let is_float = columns
        .iter()
        .any(|input| matches!(input.domain.kind, TypeKind::Float { .. }));
    let name = type_sql
        .split('(')
        .next()
        .unwrap_or_default()
        .trim()
        .to_ascii_lowercase();
    Ok(match (name.as_str(), type_numbers::<u32>(type_sql)) {
        ("date", _) => format!("substr({sql}, 1, 10)"),
        ("char" | "character", [len, _]) => {
            format!("(substr({sql}, 1, {}) COLLATE RTRIM)", len.unwrap_or(1))
        }
        ("varchar" | "character varying", [Some(len), _]) => format!("substr({sql}, 1, {len})"),
        ("numeric" | "decimal", [Some(_), scale]) => {
            format!("CAST(round({sql}, {}) AS REAL)", scale.unwrap_or(0))
        }
        ("smallint" | "int" | "integer", _) if is_float => {
            format!("CAST({sql} + {WHOLE} - {WHOLE} AS INTEGER)")
        }
        ("smallint" | "int" | "integer", _) => format!("CAST(round({sql}) AS INTEGER)"),
        _ => format!("CAST({sql} AS {type_sql})"),
    })
}
