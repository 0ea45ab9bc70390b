//! Parses the statements of a script that write to the schema table.

use crate::sqlite::{
    Encoding,
    literal::{self, Value},
    script::{creates_virtual, parse_create},
};

/// Virtual table, parsed from its declaration.
pub(super) struct VirtualTable {
    pub(super) name: String,
    pub(super) sql: String,
}

impl VirtualTable {
    pub(super) fn parse(literals: &str, encoding: Encoding) -> Option<Self> {
        let mut line = literals.as_bytes().to_vec();
        let mut values = Vec::new();
        let end = literal::parse(&mut line, 0, encoding, 5, &mut values).ok()?;
        let [kind, name, table, Value::Integer(0), sql] = values.as_slice() else {
            return None;
        };
        let (name, sql) = (text(&line, name, encoding)?, text(&line, sql, encoding)?);
        let is_virtual = creates_virtual(&sql);
        let names_itself = parse_create(&sql).is_some_and(|(_, own)| own == name);
        let as_written = &line[end..] == b");"
            && text(&line, kind, encoding)? == "table"
            && text(&line, table, encoding)? == name;
        (is_virtual && names_itself && as_written).then_some(Self { name, sql })
    }
}

/// Original text of a schema statement, parsed from the statement that restores it.
pub(super) struct TextFix {
    pub(super) sql: String,
    pub(super) kind: String,
    pub(super) name: String,
}

impl TextFix {
    pub(super) const PREFIX: &str = "UPDATE sqlite_master SET sql=";

    pub(super) fn parse(rest: &str, encoding: Encoding) -> Option<Self> {
        let mut line = rest.as_bytes().to_vec();
        let mut at = 0;
        let mut next = |before: &str| {
            if !line.get(at..)?.starts_with(before.as_bytes()) {
                return None;
            }
            let start = at + before.len();
            let (value, end) = literal::parse_one(&mut line, start, encoding).ok()?;
            at = end;
            text(&line, &value, encoding)
        };
        let fix = Self {
            sql: next("")?,
            kind: next(" WHERE type=")?,
            name: next(" AND name=")?,
        };
        (line.get(at..)? == b";").then_some(fix)
    }
}

fn text(line: &[u8], value: &Value, encoding: Encoding) -> Option<String> {
    match value {
        Value::Text(range) => Encoding::Utf8.decode(&line[range.clone()]),
        Value::StoredText(range) => encoding.decode(&line[range.clone()]),
        _ => None,
    }
}
