//! The name of a cast, a bar, and a value for it.

use tables::{
    convert::{Cast, CastMemory, ColumnCast},
    values::{CastBuffer, TypeKind, Value, cast},
};

/// Asserts that the name of a cast reads back, and that each result is a valid value of its type.
pub(crate) fn run(input: &[u8]) {
    let input = String::from_utf8_lossy(input);
    let (name, text) = input.split_once('|').unwrap_or_default();
    let Ok(chosen) = name.parse::<Cast>() else {
        return;
    };
    assert_eq!(chosen.to_string().parse(), Ok(chosen.clone()));
    let column = ColumnCast { cast: chosen, stored: TypeKind::Mixed, is_untyped: true };
    for value in [Value::Text(text), Value::Binary(text.as_bytes())] {
        if let Some(result) = column.apply(value, &mut CastMemory::default()).and_then(Value::as_str) {
            assert_eq!(cast(Value::Text(result), &column.cast.kind, &mut CastBuffer::default()).and_then(Value::as_str), Some(result));
        }
    }
}
