//! A field of any engine, as a conversion reads, casts and writes it.

use tables::values::{CastBuffer, DecimalSize, TypeKind, Value, cast};

pub(crate) fn run(input: &[u8]) {
    let kinds = [
        TypeKind::Boolean,
        TypeKind::Integer { bytes: 2 },
        TypeKind::decimal(None),
        TypeKind::decimal(DecimalSize::new(10, 2)),
        TypeKind::DOUBLE,
        TypeKind::TEXT,
        TypeKind::Binary,
        TypeKind::Date,
        TypeKind::Time,
        TypeKind::Timestamp,
        TypeKind::TimestampTz,
        TypeKind::Uuid,
        TypeKind::Json,
        TypeKind::Array(Box::new(TypeKind::Json)),
    ];
    let converters = || connectors::CONNECTORS.iter().filter_map(|connector| connector.converter().zip(connector.syntax()));
    for kind in &kinds {
        for (_, syntax) in converters() {
            let (mut decoded, mut buffer) = (Vec::new(), CastBuffer::default());
            let value = syntax.read(input, kind, &mut decoded).ok();
            let Some(value) = value.and_then(|value| cast(value, kind, &mut buffer)) else {
                continue;
            };
            value.write_canonical(&mut Vec::new());
            for (writer, target) in converters().filter_map(|(converter, target)| Some((converter.writer()?, target))) {
                let mut replacement = String::new();
                let replaced = writer.replace(value, &mut replacement);
                target.write(replaced.map_or(value, |(_, other)| other), kind, &mut Vec::new());
            }
        }
        if let Ok(text) = str::from_utf8(input) {
            writes_and_reads_back(text, kind);
        }
    }
}

/// Asserts that each engine returns a value that it has taken without a loss.
fn writes_and_reads_back(text: &str, kind: &TypeKind) {
    let canonical = |value: Value<'_>| {
        let mut out = Vec::new();
        value.write_canonical(&mut out);
        out
    };
    let mut buffer = CastBuffer::default();
    let value = cast(Value::Text(text), kind, &mut buffer).filter(|_| !matches!(kind, TypeKind::Array(_)));
    for connector in connectors::CONNECTORS {
        let (Some(value), Some(converter), Some(syntax)) = (value, connector.converter(), connector.syntax()) else {
            continue;
        };
        if converter.writer().is_none_or(|writer| writer.replace(value, &mut String::new()).is_some()) {
            continue;
        }
        let (mut field, mut decoded, mut buffer) = (Vec::new(), Vec::new(), CastBuffer::default());
        syntax.write(value, kind, &mut field);
        assert!(!field.contains(&b'\n'), "a row is one line");
        let read = syntax.read(&field, kind, &mut decoded).expect("a written field");
        assert_eq!(cast(read, kind, &mut buffer).map(canonical), Some(canonical(value)), "{kind}");
    }
}
