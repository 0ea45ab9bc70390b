//! Finds the types and defaults that an application means by its columns.

use protocol::manifest;
use tables::{
    convert::{Column, Table},
    expression::Expression,
    sql::{Token, TokenKind},
    values::TypeKind,
};

use super::types;
use crate::mysql::{column::Kind, definition::Item, lexer::tokens, literal};

/// Number of characters up to which an index of any target takes all values.
const SHORT_INDEX_LEN: u32 = 600;

/// Gives the columns the types that their application means, and marks those whose values must be read first.
pub(super) fn refine(table: &mut Table, items: &[Item]) {
    let has_zeros = |column: &Column| {
        items
            .get(column.rank)
            .is_some_and(|item| item.has("ZEROFILL"))
    };
    let has_zeros = Vec::from_iter(table.columns.iter().map(has_zeros));
    for column in &mut table.columns {
        let Some(item) = items.get(column.rank) else {
            continue;
        };
        (column.kind, column.fallback) = types::intended(&item.column());
        // MariaDB takes some texts for JSON that are not.
        if column.kind == TypeKind::Json && Kind::of(&item.sql) == Kind::Text {
            column.fallback = Some(TypeKind::TEXT);
        }
        // Without a recorded counter, the server goes on after the largest value.
        column.needs_survey = column
            .identity
            .as_ref()
            .is_some_and(|identity| identity.next <= 1);
        if let Some(formula) = &mut column.generated {
            let is_padded = !column.kind.is_number()
                && formula.expression.columns().iter().any(|&at| has_zeros[at]);
            let is_rounded = column.kind == TypeKind::DOUBLE && item.sql.starts_with("double(");
            if is_padded || is_rounded {
                formula.expression = Expression::Unknown;
            }
        }
    }
    let indexes = table.indexes.iter().map(|index| {
        Vec::from_iter(
            index
                .terms
                .iter()
                .flat_map(|term| term.expression.columns()),
        )
    });
    for columns in Vec::from_iter(indexes.chain(table.keys().map(|key| key.columns.clone()))) {
        let len = |&at: &usize| match table.columns[at].kind {
            TypeKind::Text { len_max } => len_max.unwrap_or(u32::MAX),
            TypeKind::Binary => u32::MAX,
            _ => 0,
        };
        if columns.iter().map(len).fold(0, u32::saturating_add) > SHORT_INDEX_LEN {
            columns
                .iter()
                .for_each(|&at| table.columns[at].needs_survey = true);
        }
    }
}

/// Returns a default as a constant of the type of its column, if the server prints another one.
pub(super) fn default(column: &manifest::Column) -> Option<String> {
    let kind = Kind::of(&column.native_type);
    let Some(sql) = &column.default else {
        // The server prints no default for such a column, but inserts the first label.
        let is_implied = kind == Kind::Enum && column.required && column.generated.is_none();
        return column
            .labels
            .first()
            .filter(|_| is_implied)
            .map(|label| literal::string(label));
    };
    let is_number = types::declared(&column.native_type).is_number();
    Some(match &tokens(sql)[..] {
        [number] if is_number && sql.starts_with('\'') => number.text.clone(),
        // The server shows no characters of four bytes, so an export has their digits.
        all if !is_number && kind != Kind::Binary => match hex_digits(all) {
            Some(digits) => {
                let text = literal::unhex(digits.as_bytes())
                    .and_then(|bytes| String::from_utf8(bytes).ok());
                text.filter(|text| !text.contains('\0'))
                    .map_or(format!("unhex('{digits}')"), |text| literal::string(&text))
            }
            None => sql.clone(),
        },
        _ => sql.clone(),
    })
}

fn hex_digits(constant: &[Token]) -> Option<&str> {
    match constant {
        [open, inner @ .., _] if open.is("(") && inner.len() <= 3 => hex_digits(inner),
        [x, digits] if x.is("X") => Some(&digits.text),
        [word] if word.kind == TokenKind::Word => word.text.strip_prefix("0x"),
        _ => None,
    }
}
