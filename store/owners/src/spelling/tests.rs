use jiff::{ToSpan, civil::Date};

use super::*;

/// Applies a change to each value of a column. An error becomes its message.
fn dates(column: &[&str], given: Option<Order>, change: DateChange<'_>) -> Vec<String> {
    let mut style = DateStyle::new(given);
    (1..)
        .zip(column)
        .for_each(|(row, text)| style.observe(text, row));
    let rewrite = |text: &&str| {
        let written = style.parse(text).ok_or_else(DateStyle::not_a_date)?;
        style.rewrite(&written, change)
    };
    let results = column.iter().map(rewrite);
    results
        .map(|result| result.unwrap_or_else(|problem| problem.what))
        .collect()
}

fn shifted(column: &[&str], given: Option<Order>, days: i64) -> Vec<String> {
    let change = DateChange {
        day: &|date| date.checked_add(days.days()).ok(),
        keeps_time: true,
        needs_order: true,
    };
    dates(column, given, change)
}

fn years(column: &[&str]) -> Vec<String> {
    let change = DateChange {
        day: &|date| Some(date.first_of_year()),
        keeps_time: false,
        needs_order: false,
    };
    dates(column, None, change)
}

/// Reads each value of a column, and writes `new` in its spelling.
fn numbers(column: &[&str], given: Option<DecimalMark>, new: &str) -> Vec<(String, String)> {
    let mut style = NumberStyle::new(given);
    column.iter().for_each(|text| style.observe(text));
    let read = |text: &&str| match style.read(text) {
        Ok(Some(number)) => (number.plain.to_string(), number.write(new.to_owned())),
        Ok(None) => ("no number".to_owned(), String::new()),
        Err(_) => ("ambiguous".to_owned(), String::new()),
    };
    column.iter().map(read).collect()
}

#[test]
fn dates_keep_their_spelling() {
    // 77 days after Wednesday, 16 May 1984, is Wednesday, 1 August.
    for (old, days, new) in [
        ("16/05/1984", 77, "01/08/1984"),
        ("16.05.1984 10:30", 77, "01.08.1984 10:30"),
        ("16. 5. 1984, 10.30 Uhr", 77, "1. 8. 1984, 10.30 Uhr"),
        ("16-05-84", 77, "01-08-84"),
        ("5/16/1984 4:05:06 PM", 77, "8/1/1984 4:05:06 PM"),
        ("1984/05/16", 77, "1984/08/01"),
        ("19840516", 77, "19840801"),
        (" 16 mai 1984 à 10h30", 77, " 1 août 1984 à 10h30"),
        ("mercredi 16 mai 1984", 78, "jeudi 2 août 1984"),
        ("1er février 1984", 1, "2 février 1984"),
        ("16 FEVRIER 1984", 182, "16 AOUT 1984"),
        ("16 fe\u{301}vr. 1984", -31, "16 janv. 1984"),
        ("16-janv-84", 17, "02-févr-84"),
        ("Mi., 16. Mai 1984", -61, "Fr., 16. März 1984"),
        ("16. April 1984", 30, "16. Mai 1984"),
        ("5. Jänner 1980", 1, "6. Jänner 1980"),
        ("April 16th, 1984", 36, "May 22nd, 1984"),
        (
            "Wed, 16 Jun 1984 10:00:00 +0200",
            30,
            "Mon, 16 Jul 1984 10:00:00 +0200",
        ),
        ("16JAN1984", 31, "16FEB1984"),
        ("31/12/9999", -5, "31/12/9999"),
    ] {
        assert_eq!(shifted(&[old], None, days), [new], "{old}");
    }
}

#[test]
fn refuses_other_text_in_a_date() {
    for text in [
        "31/02/1984",
        "31/02/12",
        "16/05",
        "16/05-1984",
        "16/05/1984 Durand",
        "16/05/1984 0639980001",
        "16/05/1984 10:30 Durand",
        "06.12.34.56.78",
        "16 Smarch 1984",
    ] {
        assert!(
            shifted(&[text], None, 1)[0].contains("is not a date"),
            "{text}"
        );
    }
}

#[test]
fn column_settles_the_order_and_the_padding() {
    assert_eq!(
        shifted(&["03/04/1984", "16/05/1984"], None, 1),
        ["04/04/1984", "17/05/1984"]
    );
    assert_eq!(
        shifted(&["3/4/1984", "12/31/1984"], None, 1),
        ["3/5/1984", "1/1/1985"]
    );
    assert_eq!(
        shifted(&["12/05/16", "84/05/16"], None, 1),
        ["12/05/17", "84/05/17"]
    );
    assert_eq!(
        shifted(&["03/04/1984"], Some(Order::Mdy), 1),
        ["03/05/1984"]
    );
    assert_eq!(
        shifted(&["16 mai 1984", "3 déc. 1990"], None, -30)[0],
        "16 avr. 1984"
    );
    assert_eq!(
        years(&["1er mai 1984", "16 mai 1984"]),
        ["1er janvier 1984"; 2]
    );
}

#[test]
fn asks_for_the_order_only_if_the_result_depends_on_it() {
    assert!(shifted(&["03/04/1984", "1984/05/16"], None, 1)[0].contains("no value of the column"));
    assert!(shifted(&["16-05-24"], None, 1)[0].contains("no value of the column"));
    let mixed = ["16/05/1984", "03/04/1984", "05/16/1984"];
    assert!(
        shifted(&mixed, None, 1)
            .iter()
            .all(|error| error.contains("row 3 has them in another order"))
    );
    assert!(shifted(&mixed, Some(Order::Dmy), 1)[2].contains("`format = \"dmy\"`"));
    assert_eq!(years(&mixed), ["01/01/1984"; 3]);
    assert_eq!(years(&["03/04/84 10:30"]), ["01/01/84"]);
}

#[test]
fn integers_are_dates_only_if_all_of_their_column_are() {
    for (column, expected) in [
        (["30818", "46023"], (true, false)),
        (["30818", "1700000000"], (false, false)),
        (["19840516", "20260101"], (false, true)),
        (["19840516", "1700000000"], (false, false)),
    ] {
        let mut style = DateStyle::default();
        column.iter().for_each(|text| style.observe(text, 1));
        let is_compact = style.parse(column[0]).is_some();
        assert_eq!((style.counts_days(), is_compact), expected, "{column:?}");
    }
}

#[test]
fn numbers_keep_their_spelling() {
    for (old, plain, new) in [
        ("1 250,50", "1250.50", "-12 345,67"),
        (
            "1\u{202f}250,50\u{a0}€",
            "1250.50",
            "-12\u{202f}345,67\u{a0}€",
        ),
        ("1.250,50", "1250.50", "-12.345,67"),
        ("$1,250.50", "1250.50", "-$12,345.67"),
        ("CHF 1’250.50", "1250.50", "CHF -12’345.67"),
        ("(1,250.50)", "-1250.50", "(12,345.67)"),
        ("1250,50-", "-1250.50", "12345,67-"),
        ("\u{2212}12,50 %", "-12.50", "\u{2212}12345,67 %"),
        ("+000012,50", "000012.50", "-012345,67"),
        ("1.250", "1.250", "-12345.67"),
        ("1e3", "1e3", "-12345.67"),
    ] {
        let expected = (plain.to_owned(), new.to_owned());
        assert_eq!(numbers(&[old], None, "-12345.67"), [expected], "{old}");
    }
    for text in [
        "06 39 98 00 01",
        "1,2,3",
        "12 rue",
        "Durand 12",
        "--1",
        "1 25,0",
        "€1$",
        "16.05.1984",
    ] {
        assert_eq!(numbers(&[text], None, "0")[0].0, "no number", "{text}");
    }
}

#[test]
fn column_settles_the_decimal_mark_and_the_groups() {
    let first = |column: &[&str], given| numbers(column, given, "1020").swap_remove(0);
    for (column, given, plain, new) in [
        (&["1,250"][..], None, "ambiguous", ""),
        (&["1.250 €"], None, "ambiguous", ""),
        (&["1.250", "1,5", "2.5"], None, "ambiguous", ""),
        (&["1,250", "12,5"], None, "1.250", "1020"),
        (&["1,250", "12.5"], None, "1250", "1,020"),
        (&["1.250", "12,5"], None, "1250", "1.020"),
        (&["1.250", "1.000.000"], None, "1250", "1.020"),
        (&["1.250"], Some(DecimalMark::Comma), "1250", "1.020"),
        (&["1.250,- €"], None, "1250", "1.020,- €"),
        (&["950", "1 250"], None, "950", "1 020"),
        (&["950", "1.250"], None, "950", "1020"),
    ] {
        assert_eq!(
            first(column, given),
            (plain.to_owned(), new.to_owned()),
            "{column:?}"
        );
    }
}

/// The expected texts come from `strftime`, which shares no code with the styles.
#[test]
fn random_dates_move_alike_in_all_spellings() {
    const PATTERNS: [&str; 11] = [
        "%d/%m/%Y",
        "%d.%m.%Y 23:59",
        "%d-%m-%y",
        "%-m/%-d/%Y",
        "%m/%d/%y 1:05 AM",
        "%-d.%m.%Y",
        "%Y/%m/%d",
        "%Y%m%d",
        "%A, %B %-d, %Y",
        "%d-%b-%y",
        "%a %-d %b %Y 10:15:30 +0100",
    ];
    let mut random = fastrand::Rng::with_seed(37);
    for _ in 0..100 {
        // These two days show the order and the padding.
        let mut days = vec![Date::constant(1984, 11, 16), Date::constant(1990, 2, 3)];
        days.extend((0..10).map(|_| Date::constant(1952, 1, 1) + random.i64(0..34_000).days()));
        let shift = random.i64(-365..=365);
        for pattern in PATTERNS {
            let write = |shift: i64| -> Vec<String> {
                let moved = days.iter().map(|day| *day + shift.days());
                moved.map(|day| day.strftime(pattern).to_string()).collect()
            };
            let column = write(0);
            let column: Vec<&str> = column.iter().map(String::as_str).collect();
            assert_eq!(shifted(&column, None, shift), write(shift), "{column:?}");
        }
    }
}

#[test]
fn random_numbers_mean_the_same_in_all_spellings() {
    const MARKS: [(&str, &str); 9] = [
        ("", "."),
        ("", ","),
        (" ", ","),
        ("\u{a0}", ","),
        ("\u{202f}", ","),
        (".", ","),
        (",", "."),
        ("'", "."),
        (" ", "."),
    ];
    let mut random = fastrand::Rng::with_seed(37);
    for _ in 0..2000 {
        let (group, mark) = MARKS[random.usize(..MARKS.len())];
        let (before, after) =
            [("", ""), ("$", ""), ("", " €"), ("", "%"), ("", " EUR")][random.usize(..5)];
        let decimals = random.usize(0..=4);
        let mut plain = || {
            let limit = 10_f64.powi(random.i32(1..12));
            format!("{:.decimals$}", (random.f64() - 0.3) * limit)
        };
        let spell = |plain: &str| {
            let (sign, digits) = plain.split_at(usize::from(plain.starts_with('-')));
            let (whole, fraction) = digits.split_at(digits.find('.').unwrap_or(digits.len()));
            let groups: Vec<_> = whole
                .as_bytes()
                .rchunks(3)
                .rev()
                .map(String::from_utf8_lossy)
                .collect();
            [
                sign,
                before,
                &groups.join(group),
                &fraction.replace('.', mark),
                after,
            ]
            .concat()
        };
        let (old, new) = (plain(), plain());
        let found = numbers(&[&spell(&old), &spell("1234567.8")], None, &new);
        assert_eq!(found[0], (old, spell(&new)));
    }
}
