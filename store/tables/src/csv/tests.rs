use super::*;

use super::parser::{Parser, Syntax};

/// Returns the names and the rows, with `|` between values and `-` for NULL, and the finding.
fn read(bytes: &[u8], options: CsvOptions) -> Result<(Vec<String>, Finding), CsvError> {
    let mut reader = Reader::open(bytes, options)?;
    let mut rows = vec![reader.names().join("|")];
    while reader.next_row()? {
        let values: Vec<&str> = reader.values().map(|value| value.unwrap_or("-")).collect();
        rows.push(values.join("|"));
    }
    Ok((rows, reader.finding()))
}

#[track_caller]
fn assert_reads(text: &str, rows: &[&str], doubts: &[Doubt]) {
    let (found, finding) = read(text.as_bytes(), CsvOptions::default())
        .unwrap_or_else(|error| panic!("{text:?}: {error}"));
    assert_eq!(found, rows, "{text:?}");
    assert_eq!(finding.doubts, doubts, "{text:?}");
}

/// Returns the message of the error, and its hint.
#[track_caller]
fn refusal(bytes: &[u8]) -> String {
    let error = read(bytes, CsvOptions::default()).expect_err("refused");
    match &error {
        CsvError::Malformed {
            hint: Some(hint), ..
        }
        | CsvError::Unreadable { hint, .. } => format!("{error}\n{hint}"),
        _ => error.to_string(),
    }
}

#[test]
fn reads_values() {
    let text =
        "\u{feff}a,b\r\n,\"\"\n\"x\n\"\"y\"\",\",é 1 \n\"\",\"z\"\r\n\"\r\",\nc\rd,Ecran 24\"";
    assert_reads(
        text,
        &[
            "a|b",
            "-|",
            "x\n\"y\",|é 1 ",
            "|z",
            "\r|-",
            "c\rd|Ecran 24\"",
        ],
        &[],
    );
}

#[test]
fn splits_alike_wherever_the_parts_end() {
    let text = "a;\"b\r\n\"\"c\" \r\n é ;\"\"\r\"\r\";x\"y\n\r\n;\n\"q\"r";
    let split = |len: usize, cr: bool| {
        let syntax = Syntax {
            separator: Separator::SEMICOLON,
            cr,
            trim: true,
        };
        let (mut parser, mut rows) = (Parser::new(syntax, 1), Vec::new());
        let chars: Vec<char> = text.chars().collect();
        for part in chars.chunks(len).map(String::from_iter) {
            let mut rest = part.as_str();
            loop {
                match parser.feed(rest) {
                    Ok(Some(taken)) => rest = &rest[taken..],
                    Ok(None) => break,
                    Err(error) => return (rows, error.to_string()),
                }
                rows.push(format!("{:?}", parser.row()));
            }
        }
        panic!("the last line is malformed");
    };
    for cr in [true, false] {
        for len in 1..text.len() {
            assert_eq!(split(len, cr), split(text.len(), cr), "{len}");
        }
    }
    assert_eq!(split(1, true).0.len(), 5);
}

#[test]
fn detects_separators_and_line_ends() {
    for (text, rows) in [
        (
            "nom;prix\r\nDurand;12,50\r\nMoreau;8\r\n",
            &["nom|prix", "Durand|12,50", "Moreau|8"][..],
        ),
        ("\"a\";\"b,c\"\n\"1\";\"2,3\"\n", &["a|b,c", "1|2,3"]),
        ("a\tb\nx y\tz;w\n", &["a|b", "x y|z;w"]),
        ("a|b\n1|2\n", &["a|b", "1|2"]),
        ("a;b", &["a|b"]),
        ("sep=:\r\na:b\r\n1,5:2\r\n", &["a|b", "1,5|2"]),
        ("\"SEP=;\";;\na;b\n1;2\n", &["a|b", "1|2"]),
        ("a,b\r1,\"x\ny\"\r3,4\r\n", &["a|b", "1|x\ny", "3|4"]),
        ("a,b\r\r\n1,2\r\r\n", &["a|b", "1|2"]),
    ] {
        assert_reads(text, rows, &[]);
    }
}

#[test]
fn keeps_the_reading_of_plain_files() {
    for (text, rows) in [
        ("tags\na;b\nc\n", &["tags", "a;b", "c"][..]),
        (
            "city\nLyon;69\nParis;75\n",
            &["city", "Lyon;69", "Paris;75"],
        ),
        (
            "id,tags\n1,a;b;c\n2,d;e;f\n",
            &["id|tags", "1|a;b;c", "2|d;e;f"],
        ),
        ("a\n\nx\n", &["a", "-", "x"]),
        ("a,b\n,\n1,2\n", &["a|b", "-|-", "1|2"]),
        (",value\n0,1.5\n1,2.5\n", &["|value", "0|1.5", "1|2.5"]),
        ("a,b,\nx,y,z\n", &["a|b|", "x|y|z"]),
        (
            "land,2023,2024\nFR,12,13\n",
            &["land|2023|2024", "FR|12|13"],
        ),
        ("shop,2024-01-31\nA,12\n", &["shop|2024-01-31", "A|12"]),
        ("#id,n\n1, x \n2,y\n", &["#id|n", "1| x ", "2|y"]),
    ] {
        assert_reads(text, rows, &[]);
    }
}

#[test]
fn leaves_out_what_cannot_be_a_row_or_a_column() {
    for text in [
        "a,b\n1,2\n\n\n",
        "\n\na,b\n  \n1,2\n\x1a",
        "a,b,,\n1,2,,\n",
        "a,b,,\n1,2\n",
        "a;b;\n1;2;\n",
        "a,b\n1,2,\n",
    ] {
        assert_reads(text, &["a|b", "1|2"], &[]);
    }
}

#[test]
fn skips_and_records_a_title() {
    for title in [
        "Liste des clients,\n",
        "Liste des clients\n",
        "Clients\n\n",
        "Rapport,\n,\n",
        "Clients, France, 2024\n\n",
        "\"Les\" clients\n",
        "# exported\n# by hand\n",
    ] {
        for separator in [",", ";", "\t"] {
            let text = format!("{title}nom,age\nDurand,41\nMoreau,35\n").replace(',', separator);
            let header = title.lines().count() as u64 + 1;
            assert_reads(
                &text,
                &["nom|age", "Durand|41", "Moreau|35"],
                &[Doubt::SkippedTitle { header }],
            );
            let skipped = read(text.as_bytes(), CsvOptions::default())
                .expect("reads")
                .1
                .dialect
                .skipped;
            assert_eq!(
                skipped,
                title.replace(',', separator).lines().collect::<Vec<_>>()
            );
        }
    }
    let doubt = [Doubt::SkippedTitle { header: 3 }];
    assert_reads(
        "Export,2024-01-31,,\nBy,Ann,,\nw,x,y,z\n1,2,3,4\n",
        &["w|x|y|z", "1|2|3|4"],
        &doubt,
    );
}

#[test]
fn warns_where_another_reading_is_possible() {
    let (comma, semicolon) = (Separator::COMMA, Separator::SEMICOLON);
    let data = || Doubt::HeaderIsData { line: 1 };
    for (text, names, doubt) in [
        (
            "Durand,d@example.test\nMoreau,m@example.test\n",
            "Durand|d@example.test",
            data(),
        ),
        (
            "Durand;16/05/1984\nMoreau;23/11/1990\n",
            "Durand|16/05/1984",
            data(),
        ),
        (
            "Durand,Lyon\nMoreau,Paris\nRoux,Lyon\n",
            "Durand|Lyon",
            data(),
        ),
        (
            "Roux;12 rue Hugo\nDurand;3 avenue Foch\n",
            "Roux|12 rue Hugo",
            data(),
        ),
        (
            "Roux;3 mars 1980\nDurand;inconnue\nBlanc;1 mai 1990\n",
            "Roux|3 mars 1980",
            data(),
        ),
        (
            "Smith,221 Baker Street\nJones,4 High Road\n",
            "Smith|221 Baker Street",
            data(),
        ),
        (
            "Roux;12 rue Hugo\nDurand;Le Bourg\n",
            "Roux|12 rue Hugo",
            data(),
        ),
        ("Roux;2000\nDurand;1500\n", "Roux|2000", data()),
        ("1,2\n3,4\n", "1|2", data()),
        ("a,b;c\nd,e;f\n", "a|b;c", Doubt::OtherSeparator(semicolon)),
        (
            "nom, prénom;ville\nRoux, Léa;Lyon\n",
            "nom, prénom|ville",
            Doubt::OtherSeparator(comma),
        ),
        (
            "tags\na;b\nc;d\n",
            "tags",
            Doubt::Title {
                header: 2,
                separator: semicolon,
            },
        ),
        (
            "Clients,\nnom,age\nRoux,3\n",
            "Clients|",
            Doubt::Title {
                header: 2,
                separator: comma,
            },
        ),
        ("a, b\n1, 2\n3,\"x\"\n", "a| b", Doubt::Spaces),
        ("a,b\n1,2\n,\n,\n", "a|b", Doubt::EmptyRows(2)),
        (
            "a,,,d\n1,2,3,4\n",
            "a|column_2|column_3|d",
            Doubt::Unnamed(2),
        ),
    ] {
        let (rows, finding) = read(text.as_bytes(), CsvOptions::default()).expect(text);
        assert_eq!((&*rows[0], rows.len()), (names, text.lines().count()));
        assert_eq!(finding.doubts, [doubt], "{text:?}");
    }
}

#[test]
fn finds_the_table_of_a_short_bank_statement() {
    let text = "Compte;0X\nType;CCP\nDevise;euros\nSolde;1,5\n\nDate;Libellé;Montant\n24/11/2026;ACHAT;-2,5\n";
    let rows = ["Date|Libellé|Montant", "24/11/2026|ACHAT|-2,5"];
    assert_reads(text, &rows, &[Doubt::SkippedTitle { header: 6 }]);
    let text = "Clients, mars 2024\nnom;prix, EUR\nRoux;12,5\n";
    let doubts = [
        Doubt::OtherSeparator(Separator::COMMA),
        Doubt::SkippedTitle { header: 2 },
    ];
    assert_reads(text, &["nom|prix, EUR", "Roux|12,5"], &doubts);
}

#[test]
fn warns_of_options_that_do_not_fit() {
    let skip = CsvOptions {
        skip_lines: Some(1),
        ..CsvOptions::default()
    };
    let no_header = CsvOptions {
        header: Some(false),
        ..CsvOptions::default()
    };
    let other = Doubt::OtherSeparator(Separator::SEMICOLON);
    for (text, options, doubts) in [
        ("Titre;\nnom;ville\nAnne;Paris\n", skip, &[][..]),
        (
            "nom;ville\nAnne;Paris\nBob;Lyon\n",
            skip,
            &[Doubt::SkippedHeader { line: 1 }],
        ),
        ("Clients\nRoux;12\nDurand;13\n", no_header, &[other]),
        ("12,50\n13,20\n", no_header, &[other]),
    ] {
        assert_eq!(
            read(text.as_bytes(), options).expect(text).1.doubts,
            doubts,
            "{text}"
        );
    }
}

#[test]
fn options_settle_doubts() {
    let options = CsvOptions {
        separator: Some(Separator::SEMICOLON),
        encoding: "macintosh".parse().ok(),
        skip_lines: Some(1),
        header: Some(false),
        trim: true,
        skip_empty_rows: true,
        fill_short_rows: true,
    };
    let bytes = b"a;b\rL\x8ea,1 ; \"x; \" \r;\ry\r";
    let (rows, finding) = read(bytes, options).expect("reads");
    assert_eq!(rows, ["column_1|column_2", "Léa,1|x; ", "y|-"]);
    assert_eq!(finding.doubts, [Doubt::ShortRows { count: 1, line: 4 }]);
    assert_eq!(CsvOptions::as_recorded(Some(&finding.dialect)), options);
}

#[test]
fn names_line_and_column_of_an_error() {
    for (bytes, error) in [
        (
            &b"a,b\n1\n"[..],
            "line 2, column 2: the row has 1 of 2 values",
        ),
        (
            b"a,b\n1,2,3\n",
            "line 2, column 5: the row has more values than the first line",
        ),
        (
            b"a;b\r\n1;2\r\n3\r\n",
            "line 3, column 2: the row has 1 of 2 values",
        ),
        (
            b"a,b\n1,2\nx,y,\n3,4\n",
            "line 3, column 5: the row has more values than the first line",
        ),
        (
            "a\n\"é\n\"\"ü\"x\n".as_bytes(),
            "line 3, column 5: text after a closing quote; a quote in a value must be doubled",
        ),
        (
            b"a,b\n1,\"x\n\n",
            "line 2, column 3: this quote is never closed",
        ),
        (
            b"a\n\"1\n\xc3\xa9\xff\"\n",
            "line 3, column 2: invalid UTF-8",
        ),
    ] {
        assert_eq!(refusal(bytes).lines().next(), Some(error));
    }
}

#[test]
fn refusals_name_what_settles_them() {
    for (bytes, advice) in [
        (
            &b"montant\n12,50\n8,00\n"[..],
            "if the file has one column, pass `--separator ';'`",
        ),
        (b"Clients\nfoo,bar\nx,y\n", "pass `--skip-lines 1`"),
        (
            b"Clients,,\nRoux,1,2\nDurand,3,4\n",
            "`--skip-lines 1`, with `--no-header`",
        ),
        (
            b"a;b|c\nd;e|f\n",
            "pass `--separator ';'` or `--separator '|'`",
        ),
        (b"a, b\n1, \"x, y\"\n", "pass `--trim`"),
        (b"a,b\n1,2\n3\n4,5\n", "`--fill-short-rows`"),
        (
            b"a;b\nRoux;Paul;inconnu\nBlanc;Luc;13\n",
            "add the names that it lacks",
        ),
        (
            b",Janvier,\nLoyer,n/a,annule\nEau,12,3\n",
            "`--skip-lines 0`",
        ),
        (
            b"nom\nRen\xc3\xa9\nAndr\xe9\n",
            "joins parts in different encodings",
        ),
        (b"a,b\n1,2\r3,4\n", "some lines end with CR alone"),
        (b"nom\nB\x8er\x8enice\n", "pass `--encoding macintosh`"),
        (
            b"PK\x03\x04\x14\0\x06\0",
            "save each sheet as \"CSV UTF-8\"",
        ),
        (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "an Excel workbook"),
        (b"<html><table><tr><td>1", "XML or HTML"),
        (b"[\n {\"a\": 1}\n]", "`json:FILE`"),
    ] {
        let refusal = refusal(bytes);
        assert!(refusal.contains(advice), "{refusal}");
    }
}

#[test]
fn loses_nothing_beyond_the_sample() {
    let long = |header: &str, row: &str, last: &[u8]| {
        [header.as_bytes(), row.repeat(12_000).as_bytes(), last].concat()
    };
    let value = "x".repeat(100);
    let (rows, finding) = read(
        &long("a,\n", &format!("{value},\n"), b"Zo\xe9,late\n"),
        CsvOptions::default(),
    )
    .expect("reads");
    assert_eq!(
        (&*rows[12_001], &*finding.dialect.encoding),
        ("Zoé|late", "windows-1252")
    );
    let error = refusal(&long("a;;\n", &format!("{value};;\n"), b"x;;late\n"));
    assert!(
        error.starts_with("line 12002, column 1: column 3 has a value, but no name"),
        "{error}"
    );
    let error = refusal(&long("é\n", &format!("{value}\n"), b"Zo\xe9\n"));
    assert!(
        error.starts_with("line 12002, column 3: invalid UTF-8"),
        "{error}"
    );
}

mod properties {
    use proptest::{
        collection::vec,
        option,
        prelude::*,
        sample::select,
        test_runner::{Config, RngSeed},
    };

    use super::*;

    const NAMES: [&str; 5] = ["id", "Prénom", "ville", "prix", "note"];

    fn encode(text: &str, encoding: &str) -> Vec<u8> {
        let marked = format!("\u{feff}{text}");
        match encoding {
            "utf-8" => text.into(),
            "marked" => marked.into(),
            "utf-16le" => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            "utf-16be" => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            _ => text
                .chars()
                .map(|c| if c == '€' { 0x80 } else { c as u8 })
                .collect(),
        }
    }

    fn value() -> impl Strategy<Value = Option<String>> {
        let words = [
            "",
            "Hélène",
            " à Lyon ",
            "12,50 €",
            "007",
            "a;b",
            "x|y",
            "\t",
            "24\"",
            "\"",
            ",",
            "\n",
            "\r\n",
            "-1",
        ];
        option::of(vec(select(words.to_vec()), 0..3).prop_map(|words| words.join(" ")))
    }

    proptest! {
        #![proptest_config(Config { cases: 500, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

        #[test]
        fn every_dialect_gives_the_same_rows(
            table in (2..=NAMES.len()).prop_flat_map(|width| vec(vec(value(), width - 1), 1..8)),
            separator in select(vec![",", ";", "\t", "|"]),
            line_end in select(vec!["\n", "\r\n", "\r"]),
            encoding in select(vec!["utf-8", "marked", "utf-16le", "utf-16be", "windows-1252"]),
            title in select(vec!["", "Liste des clients", "sep="]),
            (quotes_all, empty_columns, last_line_ends) in (any::<bool>(), 0..3_usize, 0..3_usize),
        ) {
            let width = table[0].len() + 1;
            let mut rows = vec![NAMES[..width].iter().map(|name| Some((*name).to_owned())).collect::<Vec<_>>()];
            rows.extend(table.into_iter().zip(1..).map(|(row, id)| [vec![Some(format!("{id}"))], row].concat()));
            let cell = |value: &Option<String>| match value {
                None => String::new(),
                Some(text) if quotes_all || text.is_empty() || text.contains(separator) || text.contains(['"', '\r', '\n']) => {
                    format!("\"{}\"", text.replace('"', "\"\""))
                }
                Some(text) => text.clone(),
            };
            let mut lines = match title {
                "" => Vec::new(),
                "sep=" => vec![format!("sep={separator}")],
                _ => vec![format!("{title}{}", separator.repeat(width + empty_columns - 1))],
            };
            let line = |row: &Vec<_>| row.iter().map(cell).collect::<Vec<_>>().join(separator) + &separator.repeat(empty_columns);
            lines.extend(rows.iter().map(line));
            let text = lines.join(line_end) + &line_end.repeat(last_line_ends);

            let bytes = encode(&text, encoding);
            let mut reader = Reader::open(&*bytes, CsvOptions::default()).expect("opens");
            let mut found = vec![reader.names().iter().cloned().map(Some).collect::<Vec<_>>()];
            while reader.next_row().expect("reads") {
                found.push(reader.values().map(|value| value.map(str::to_owned)).collect());
            }
            prop_assert_eq!(found, rows, "{:?}", text);
        }
    }
}
