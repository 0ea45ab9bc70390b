use std::io::Read;

use super::*;

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(to_bytes).collect()
}

fn legacy(text: &str, encoding: &'static encoding_rs::Encoding) -> Vec<u8> {
    let (bytes, _, is_lossy) = encoding.encode(text);
    assert!(!is_lossy, "{text}");
    bytes.into_owned()
}

/// Returns the text before the first error, and that error.
fn streamed(bytes: &[u8], given: Option<&str>) -> (String, Option<TextError>) {
    let given = given.map(|name| name.parse().expect("an encoding"));
    let mut text = Vec::new();
    let read = Reader::with_encoding(bytes, given).read_to_end(&mut text);
    let error = read.err().and_then(|error| TextError::of(&error));
    (String::from_utf8(text).expect("UTF-8"), error)
}

#[test]
fn decodes_each_way_to_save_a_text() {
    let clean = "nom = \"Bérénice\"\n\nprix = « 12 € »\n";
    for line_end in ["\n", "\r\n", "\r"] {
        let text = clean.replace('\n', line_end);
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.clone().into_bytes(),
            marked.clone().into_bytes(),
            format!("\u{feff}{marked}").into_bytes(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
            utf16(&text, u16::to_le_bytes),
            utf16(&text, u16::to_be_bytes),
            legacy(&text, encoding_rs::WINDOWS_1252),
        ] {
            assert_eq!(*decode(&bytes).expect("text"), clean, "{bytes:?}");
            assert_eq!(streamed(&bytes, None), (text.clone(), None));
        }
    }
    assert_eq!(*decode(b"").expect("text"), "");
}

#[test]
fn reads_western_languages_in_windows_1252() {
    for text in [
        "é",
        "Zoé",
        "12°C;5µg;nº 3",
        "ÉTÉ;L’Haÿ-les-Roses;cœur;n°5;12 m²",
        "«\u{a0}café\u{a0}» à côté",
        "Müller;Straße;Köln",
        "Muñoz;¿qué?",
        "São João;Conceição",
        "Søren Ågård;Tromsø",
        "Forlì;Niccolò;città",
    ] {
        let bytes = legacy(text, encoding_rs::WINDOWS_1252);
        assert_eq!(decode(&bytes).as_deref(), Ok(&text.to_owned()));
    }
}

#[test]
fn refuses_other_encodings_and_names_the_likely_one() {
    for (bytes, likely) in [
        (
            legacy("Dvořák;Němcová;Černý;Přerov", encoding_rs::WINDOWS_1250),
            "windows-1250",
        ),
        (
            legacy("Иванов;Москва;Петрова", encoding_rs::WINDOWS_1251),
            "windows-1251",
        ),
    ] {
        let error = decode(&[b"name\r\n", &bytes[..]].concat()).expect_err(likely);
        let problem = TextError::Unclear(likely.parse().expect("an encoding"));
        assert_eq!(error, DecodeError { line: 2, problem });
        assert_eq!(streamed(&bytes, Some(likely)).1, None);
    }
    for (bytes, name) in [
        (b"B\x82r\x82nice", "cp850"),
        (b"B\x8er\x8enice", "macintosh"),
    ] {
        assert!(decode(bytes).is_err(), "{name}");
        assert_eq!(streamed(bytes, Some(name)).0, "Bérénice");
    }
}

#[test]
fn returns_the_text_before_damage() {
    let invalid = |encoding| Some(TextError::Invalid(encoding));
    assert_eq!(
        streamed(b"\xc3\xa9\xc3\xa9\n\xe9", None),
        ("éé\n".to_owned(), invalid(Encoding::UTF_8))
    );
    assert_eq!(
        streamed(b"\xff\xfea\0b", None),
        ("a".to_owned(), invalid(Encoding::UTF_16LE))
    );
    assert_eq!(
        streamed(b"\xff\xfe\0\0a\0\0\0", None),
        (String::new(), Some(TextError::Utf32))
    );
}

#[test]
fn chooses_at_the_first_byte_beyond_ascii_and_notices_a_later_change() {
    let ascii = "a".repeat(3 << 20);
    let bytes = [ascii.as_bytes(), b" \xe9 ", ascii.as_bytes()].concat();
    assert!(streamed(&bytes, None) == (format!("{ascii} é {ascii}"), None));
    let mixed = [&bytes[..], "é".as_bytes()].concat();
    assert_eq!(streamed(&mixed, None).1, Some(TextError::Mixed));
}

#[test]
fn a_mark_outranks_the_given_encoding() {
    assert_eq!(streamed("\u{feff}é".as_bytes(), Some("cp1252")).0, "é");
    let big_endian = utf16("ab;é", u16::to_be_bytes);
    assert_eq!(streamed(&big_endian, Some("utf-16")).0, "ab;é");
}
