//! Chooses the lengths of texts and bytes, so that keys and rows stay within the limits of InnoDB.

use tables::{
    convert::{Column, Index, LeftOut, Table},
    expression::{Constant, Expression, Function, Operator},
    values::TypeKind,
};

use super::{
    adapt::type_check,
    types::{character_size, fixed_size},
};

/// Maximum number of bytes, and of columns, of an index.
pub(super) const KEY_SIZE_MAX: u32 = 3072;
pub(super) const KEY_PARTS_MAX: usize = 16;
/// Length in an index of a text without a limit, unless its values need more.
pub(super) const USUAL_LEN: u32 = 255;
/// Length that holds any number or UUID as text.
const LEN_MIN: u32 = 36;
/// Maximum size of a row, and of its part within a page, with room for headers and invisible columns.
const ROW_SIZE_MAX: u32 = 64_000;
const PAGE_PART_MAX: u32 = 7900;
/// Size up to which a column always stays within the page, and the most that a longer one takes there.
const INLINE_SIZE_MAX: u32 = 255;
const POINTER_SIZE: u32 = 41;

/// Length of each column that becomes `varchar` or `varbinary`.
pub(super) type Lengths = Vec<Option<u32>>;

/// Returns the lengths for a table. Keys that cannot fit become unique indexes, for which the writer hashes the values.
pub(super) fn choose(table: &mut Table, left_out: &mut Vec<LeftOut>) -> Lengths {
    let mut lengths = Vec::from_iter(table.columns.iter().map(declared));
    let mut list = |object: LeftOut, table: &Table| left_out.push(object.of(&table.source_name));
    for key in Vec::from_iter(table.keys().cloned()) {
        if fit_key(table, &key.columns, &mut lengths).is_none() {
            table.primary.take_if(|other| other.columns == key.columns);
            table.unique.retain(|other| other.columns != key.columns);
            let for_lookups = Index {
                name: None,
                is_unique: false,
                ..key.to_index()
            };
            table.indexes.extend([key.to_index(), for_lookups]);
        }
    }
    for key in std::mem::take(&mut table.foreign) {
        match fit_key(table, &key.columns, &mut lengths) {
            Some(()) => table.foreign.push(key),
            None => list(
                table.foreign_left_out(&key, "its values are too long for the target"),
                table,
            ),
        }
    }
    for (column, len) in table.columns.iter().zip(&lengths) {
        if let Some(len) = len.filter(|_| *len != declared(column)) {
            let reason =
                format!("all values arrive, and its key limits new ones to a length of {len}");
            list(
                LeftOut::new("length of column", &column.name, &reason, ""),
                table,
            );
        }
    }
    fit_row(table, &mut lengths, ROW_SIZE_MAX, u32::MAX);
    fit_row(table, &mut lengths, PAGE_PART_MAX, INLINE_SIZE_MAX);
    lengths
}

/// Returns the number of bytes that a column takes in an index, or `None` if it has no limit.
pub(super) fn size(kind: &TypeKind, len: Option<u32>) -> Option<u32> {
    fixed_size(kind).or_else(|| Some(len?.min(ROW_SIZE_MAX) * character_size(kind)))
}

fn declared(column: &Column) -> Option<u32> {
    match column.kind {
        TypeKind::Text { len_max } if column.generated.is_none() => len_max.map(|len| len.max(1)),
        _ => None,
    }
}

/// Returns the length that the values and the default of a column need.
fn needed(column: &Column) -> u32 {
    let default = match column.default.as_ref().map(|default| &default.expression) {
        Some(Expression::Constant(constant)) => constant.value().text(&mut Vec::new()).len(),
        _ => 0,
    };
    // Bytes in a column of text get `\x` before their digits.
    u32::try_from(default.max(column.longest + 2))
        .map_or(ROW_SIZE_MAX, |len| len.clamp(LEN_MIN, ROW_SIZE_MAX))
}

/// Shortens the columns of a key as far as necessary. Returns `None`, and changes nothing, if their values do not fit.
fn fit_key(table: &Table, columns: &[usize], lengths: &mut Lengths) -> Option<()> {
    (columns.len() <= KEY_PARTS_MAX && columns.iter().all(|&at| at < table.stored().len()))
        .then_some(())?;
    let (mut free, mut open) = (KEY_SIZE_MAX, Vec::new());
    for &at in columns {
        let column = &table.columns[at];
        let least = needed(column).min(lengths[at].unwrap_or(u32::MAX));
        let wanted = lengths[at].unwrap_or(if least <= USUAL_LEN {
            USUAL_LEN
        } else {
            KEY_SIZE_MAX.max(least)
        });
        free = free.checked_sub(size(&column.kind, Some(least))?)?;
        if fixed_size(&column.kind).is_none() {
            open.push((wanted - least, least, at));
        }
    }
    // A column that wants less than its share leaves the rest to the others.
    open.sort_unstable();
    for (sharing, &(more, least, at)) in (1..=open.len() as u32).rev().zip(&open) {
        let unit = character_size(&table.columns[at].kind);
        let more = more.min(free / sharing / unit);
        free -= more * unit;
        lengths[at] = Some(least + more);
    }
    Some(())
}

/// Moves the longest texts out of the row until it has at most `limit` bytes. A check then keeps their length.
fn fit_row(table: &mut Table, lengths: &mut Lengths, limit: u32, inline_max: u32) {
    let in_row = |(at, (column, len)): (usize, (&Column, &Option<u32>))| {
        let size = size(&column.kind, *len).filter(|size| *size <= inline_max);
        (size.map_or(POINTER_SIZE, |size| size + 2), at)
    };
    let mut sizes = Vec::from_iter(table.columns.iter().zip(&*lengths).enumerate().map(in_row));
    let mut total: u64 = sizes.iter().map(|(size, _)| u64::from(*size)).sum();
    sizes.retain(|&(size, at)| size > POINTER_SIZE && !table.is_in_key(at));
    sizes.sort_unstable();
    while total > limit.into()
        && let Some((size, at)) = sizes.pop()
        && let Some(len) = lengths[at].take()
    {
        total -= u64::from(size - POINTER_SIZE);
        let length = Expression::Call(Function::Length, vec![Expression::Column(at)]);
        let len = Expression::Constant(Constant::Integer(len.into()));
        let fits = Expression::Binary(Operator::LessOrEqual, length.into(), len.into());
        table.checks.push(type_check(&table.columns[at].name, fits));
    }
}
