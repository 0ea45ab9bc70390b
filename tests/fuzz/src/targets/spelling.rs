//! Dates and numbers as people write them. Each line is a value of one column.

use owners::spelling::{DateChange, DateStyle, NumberStyle};

pub(crate) fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let (mut dates, mut numbers) = (DateStyle::default(), NumberStyle::default());
    for (row, value) in (1..).zip(text.lines()) {
        dates.observe(value, row);
        numbers.observe(value);
    }
    for value in text.lines() {
        if let Some(written) = dates.parse(value) {
            let same = DateChange { day: &Some, keeps_time: true, needs_order: true };
            if let (Ok(new), Some(day)) = (dates.rewrite(&written, same), dates.read(&written)) {
                assert_eq!(dates.parse(&new).and_then(|new| dates.read(&new)), Some(day), "{value:?} became {new:?}");
            }
            let _ = dates.rewrite(&written, DateChange { day: &|day| day.tomorrow().ok(), keeps_time: false, needs_order: false });
        }
        if let Ok(Some(number)) = numbers.read(value) {
            assert!(number.plain.parse::<f64>().is_ok(), "{value:?}");
            for plain in ["-1234567.25", "0.5"] {
                let new = number.write(plain.to_owned());
                let again = numbers.read(&new).expect("the decimals show the mark").expect("a number");
                assert_eq!(again.plain.parse::<f64>(), plain.parse(), "{value:?} became {new:?}");
            }
        }
    }
}
