//! A text for an existing column of any type. A value that was fitted once fits again, and stays the same.

use connectors::load::{
    catalog::{Accepts, Special},
    fit::{Conventions, Fitter, Framework, Origin, canonical},
};
use tables::values::{DecimalSize, TypeKind, Value};

pub(crate) fn run(input: &[u8]) {
    let conventions = connectors::CONNECTORS.iter().find_map(|connector| {
        Some(Conventions {
            writer: connector
                .converter()?
                .writer()
                .filter(|writer| writer.checks_references())?,
            syntax: connector.syntax()?,
            framework: Framework::Django,
        })
    });
    let conventions = conventions.expect("an engine checks references");
    let text = String::from_utf8_lossy(input);
    for accepts in columns() {
        let mut first = Fitter::new(Origin::default(), &accepts, conventions);
        let mut second = Fitter::new(Origin::default(), &accepts, conventions);
        let once = first.fit(Value::Text(&text)).value;
        let twice = second.fit(once).value;
        let [once, twice] = [once, twice].map(|value| {
            let mut out = Vec::new();
            canonical(&accepts, value, &mut Vec::new()).write_canonical(&mut out);
            out
        });
        assert_eq!(once, twice, "{accepts:?}");
    }
}

fn columns() -> Vec<Accepts> {
    let column = |(kind, special)| Accepts {
        kind,
        special,
        fraction_len: Some(2),
        ..Accepts::default()
    };
    let mut columns = Vec::from(
        [
            (TypeKind::Boolean, None),
            (TypeKind::BIGINT, None),
            (TypeKind::decimal(DecimalSize::new(10, 2)), None),
            (TypeKind::Text { len_max: Some(32) }, None),
            (TypeKind::Date, None),
            (TypeKind::Time, Some(Special::LongTime)),
            (TypeKind::TimestampTz, None),
            (TypeKind::Uuid, None),
            (TypeKind::Json, None),
            (TypeKind::Json, Some(Special::RoundedJson)),
            (TypeKind::Other, Some(Special::Interval)),
            (TypeKind::Other, Some(Special::Inet)),
        ]
        .map(column),
    );
    columns.push(Accepts {
        element: Some(Box::new(column((TypeKind::TEXT, None)))),
        ..column((TypeKind::Array(Box::new(TypeKind::TEXT)), None))
    });
    columns
}
