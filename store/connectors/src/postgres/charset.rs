//! Converts between the encoding of a database and UTF-8, without losing a byte.
//!
//! The server itself says which character each sequence of bytes is. Some sequences have no character, such as 0x81 in WIN1252,
//! or share it with another sequence, as in EUC_JP. In a text, each of their bytes becomes a *stand-in* from a private area of
//! Unicode. In a row, it becomes `\xHH`, which COPY reads as that byte.

use std::{borrow::Cow, collections::HashMap, io::Write as _};

use data_encoding::HEXLOWER;
use tables::rows::stand_ins::{byte_of, has_stand_ins, stand_in};

use super::{client::Client, failure::Failure};

pub(crate) const UTF8: &str = "UTF8";
/// Encoding of a database that takes all bytes, and knows no characters beyond ASCII.
pub(crate) const SQL_ASCII: &str = "SQL_ASCII";
/// The only other encoding without a conversion to UTF-8.
const MULE_INTERNAL: &str = "MULE_INTERNAL";

#[derive(Debug)]
pub(crate) struct Charset {
    name: String,
    /// `None` if the bytes are taken as UTF-8.
    table: Option<Table>,
}

/// Characters beyond ASCII that convert to Unicode and back to the same bytes.
#[derive(Debug, Default)]
struct Table {
    characters: HashMap<Vec<u8>, char>,
    sequences: HashMap<char, Vec<u8>>,
}

impl Charset {
    pub(crate) fn utf8() -> Self {
        Self {
            name: UTF8.to_owned(),
            table: None,
        }
    }

    /// Asks the server for the characters of its encoding.
    pub(crate) fn load(client: &mut Client) -> Result<Self, Failure> {
        let name = client.parameter("server_encoding");
        if [UTF8, SQL_ASCII, MULE_INTERNAL].contains(&name.as_str()) {
            return Ok(Self { name, table: None });
        }
        client.execute(&characters_query(&name))?;
        let listed = client.notices().last().map(|notice| &*notice.message);
        let table = Some(Table::parse(listed.unwrap_or_default()));
        Ok(Self { name, table })
    }

    /// Returns the name of the encoding in PostgreSQL.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns true if the characters of the encoding are known, and UTF-8 has other bytes for them.
    pub(crate) fn converts(&self) -> bool {
        self.table.is_some()
    }

    pub(crate) fn decode<'a>(&self, bytes: &'a [u8]) -> Cow<'a, str> {
        match (&self.table, std::str::from_utf8(bytes)) {
            (_, Ok(text)) if text.is_ascii() => text.into(),
            (None, Ok(text)) if !has_stand_ins(text) => text.into(),
            (None, _) => decode_utf8(bytes).into(),
            (Some(table), _) => {
                let mut text = String::with_capacity(bytes.len());
                self.split(table, bytes, |piece| {
                    text.push(piece.unwrap_or_else(stand_in));
                });
                text.into()
            }
        }
    }

    /// Reverses [`Charset::decode`].
    pub(crate) fn encode<'a>(&self, text: &'a str) -> Result<Cow<'a, [u8]>, Failure> {
        if text.is_ascii() || self.table.is_none() && !has_stand_ins(text) {
            return Ok(text.as_bytes().into());
        }
        let mut bytes = Vec::with_capacity(text.len());
        for c in text.chars() {
            match (byte_of(c), self.table.as_ref().filter(|_| !c.is_ascii())) {
                (Some(byte), _) => bytes.push(byte),
                (None, None) => bytes.extend(c.encode_utf8(&mut [0; 4]).bytes()),
                (None, Some(table)) => bytes.extend(table.sequences.get(&c).ok_or_else(|| {
                    Failure::new(
                        format!(
                            "the encoding {} has no character U+{:04X}",
                            self.name,
                            u32::from(c)
                        ),
                        "use a database with the encoding UTF8",
                    )
                })?),
            }
        }
        Ok(bytes.into())
    }

    /// Returns a row of COPY in UTF-8. Uses `buffer` if its bytes change.
    pub(crate) fn convert_row<'a>(&self, row: &'a [u8], buffer: &'a mut Vec<u8>) -> &'a [u8] {
        let Some(table) = self.table.as_ref().filter(|_| !row.is_ascii()) else {
            return row;
        };
        buffer.clear();
        self.split(table, row, |piece| match piece {
            Ok(c) => buffer.extend(c.encode_utf8(&mut [0; 4]).bytes()),
            Err(byte) => write!(buffer, "\\x{byte:02x}").expect("a vector accepts all writes"),
        });
        buffer
    }

    /// Passes each character to `visit`, or else each of its bytes.
    fn split(&self, table: &Table, mut bytes: &[u8], mut visit: impl FnMut(Result<char, u8>)) {
        let is_euc = self.name.starts_with("EUC_");
        while let Some(&first) = bytes.first() {
            let len = match first {
                0..0x80 => 1,
                _ if !is_euc => 1,
                0x8e if self.name == "EUC_TW" => 4,
                0x8f => 3,
                _ => 2,
            };
            let is_high = |byte: &&u8| !byte.is_ascii();
            let len = bytes.iter().take(len).take_while(is_high).count().max(1);
            let (sequence, rest) = bytes.split_at(len);
            bytes = rest;
            if first.is_ascii() {
                visit(Ok(first.into()));
            } else if let Some(c) = table.characters.get(sequence) {
                visit(Ok(*c));
            } else {
                sequence.iter().for_each(|byte| visit(Err(*byte)));
            }
        }
    }
}

impl Table {
    /// Parses pairs such as `e9=c3a9`, which spaces separate.
    fn parse(listed: &str) -> Self {
        let pair = |pair: &str| {
            let (own, utf8) = pair.split_once('=')?;
            let text = String::from_utf8(HEXLOWER.decode(utf8.as_bytes()).ok()?).ok()?;
            Some((HEXLOWER.decode(own.as_bytes()).ok()?, text))
        };
        let pairs: Vec<_> = listed.split(' ').filter_map(pair).collect();
        // The server joins some marks with the character before them, so two sequences would come back as one.
        let marks = pairs.iter().flat_map(|(_, text)| text.chars().skip(1));
        let marks: Vec<char> = marks.collect();
        let mut table = Self::default();
        for (sequence, text) in pairs {
            if let Ok(c) = text.parse::<char>()
                && !c.is_ascii()
                && !marks.contains(&c)
            {
                table.characters.insert(sequence.clone(), c);
                table.sequences.insert(c, sequence);
            }
        }
        table
    }
}

/// Returns a statement that lists all characters of an encoding in a notice. It creates nothing, so a standby can run it.
fn characters_query(encoding: &str) -> String {
    let pairs = "SELECT to_hex(a) || to_hex(b) FROM generate_series(161, 254) a, generate_series(161, 254) b";
    let behind = |starts: &str| {
        format!("SELECT s || p FROM ({pairs}) pairs (p), unnest('{{{starts}}}'::text[]) s")
    };
    let bytes = "to_hex(a) FROM generate_series(128, 255) a";
    let sequences = match encoding {
        "EUC_JP" | "EUC_JIS_2004" => {
            format!("{} UNION ALL SELECT '8e' || {bytes}", behind("\"\",8f"))
        }
        "EUC_TW" => behind("\"\",8ea2,8ea3,8ea4,8ea5,8ea6,8ea7"),
        "EUC_CN" | "EUC_KR" => pairs.to_owned(),
        _ => format!("SELECT {bytes}"),
    };
    format!(
        "DO $$ DECLARE own text; utf8 bytea; found text[] := '{{}}'; BEGIN
            FOR own IN {sequences} LOOP BEGIN
                utf8 := convert(decode(own, 'hex'), getdatabaseencoding(), 'UTF8');
                IF encode(convert(utf8, 'UTF8', getdatabaseencoding()), 'hex') = own THEN
                    found := found || (own || '=' || encode(utf8, 'hex'));
                END IF;
            EXCEPTION WHEN data_exception THEN NULL; END; END LOOP;
            RAISE INFO '%', array_to_string(found, ' ');
         END $$"
    )
}

fn decode_utf8(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match byte_of(c) {
                None => text.push(c),
                // A real character of the private area must not come back as a single byte.
                Some(_) => text.extend(c.encode_utf8(&mut [0; 4]).bytes().map(stand_in)),
            }
        }
        text.extend(chunk.invalid().iter().copied().map(stand_in));
    }
    text
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn charset(name: &str, listed: &str) -> Charset {
        Charset {
            name: name.to_owned(),
            table: Some(Table::parse(listed)),
        }
    }

    #[test]
    fn rows_keep_bytes_without_a_character_as_escapes() {
        let (windows, mut buffer) = (charset("WIN1252", "c3=c383 80=e282ac"), Vec::new());
        let row = windows.convert_row(b"\xc3\x81\t\x80\n", &mut buffer);
        assert_eq!(row, "Ã\\x81\t€\n".as_bytes());
        let japanese = charset("EUC_JP", "a4a2=e38182");
        let row = japanese.convert_row(b"\x8f\xa4\xa2\xa4\xa2\n", &mut buffer);
        assert_eq!(row, "\\x8f\\xa4\\xa2あ\n".as_bytes());
        assert!(windows.encode("あ").is_err());
    }

    proptest! {
        #[test]
        fn all_bytes_round_trip(start: Vec<u8>, end: Vec<u8>) {
            let bytes = [start, stand_in(0x81).to_string().into_bytes(), end].concat();
            for charset in [Charset::utf8(), charset("LATIN1", "e9=c3a9"), charset("EUC_JP", "a4a2=e38182")] {
                let text = charset.decode(&bytes);
                prop_assert_eq!(&*charset.encode(&text).expect("encodes"), &bytes[..]);
            }
        }
    }
}
