//! Signed statement about a migration, which compares the content of the snapshot with that of the target.
//!
//! The statement is a text with one record per line. The node that migrated the data signs it as a [`crate::note`]
//! under its peer id.

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::manifest::{Engine, StreamKind};

/// First line of a statement of this version.
pub const HEADER: &str = "souverain migration 1";

/// Facts about a migration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migration {
    /// Root CID of the snapshot.
    pub root: String,
    /// Peer id of the node that created the snapshot.
    pub source: String,
    /// Peer id of the node that migrated the data, and signs the statement.
    pub target: String,
    /// Start of the migration, RFC 3339 in UTC.
    pub began: String,
    /// Time when the target had been read back, RFC 3339 in UTC.
    pub ended: String,
    /// Migrated streams, in the order of the manifest.
    pub streams: Vec<Migrated>,
    /// Other streams of the snapshot, in the order of the manifest.
    pub omitted: Vec<Omitted>,
}

/// A stream of the snapshot that was not migrated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Omitted {
    pub source: String,
    pub kind: StreamKind,
    pub name: String,
}

/// A stream in the snapshot and in the target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Migrated {
    pub source: String,
    pub kind: StreamKind,
    pub name: String,
    /// Content according to the snapshot, after the changes that `erased` counts.
    pub snapshot: Content,
    /// Number of rows that were deleted or overwritten, because they were erased after the snapshot was made.
    #[serde(skip_serializing_if = "is_zero", default)]
    pub erased: u64,
    /// Content that was read back from the target. `None` for a stream that is not a table, if only a part of its
    /// source was migrated.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub restored: Option<Content>,
    /// Present if the target has another engine. The contents of a table then describe its values, and SQL is not compared.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub converted: Option<Converted>,
}

/// Result of the conversion of a stream to another engine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Converted {
    pub engine: Engine,
    /// Name of the table in the target.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub table: Option<String>,
    /// Columns, or values outside of tables, whose loss the user has allowed.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub lost: Vec<String>,
}

/// Size and hash of a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Content {
    /// Length in bytes.
    pub bytes: u64,
    /// Number of rows, if the stream is a table.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub rows: Option<u64>,
    /// Content hash of the rows in hexadecimal, with the key of the snapshot; see [`crate::content`].
    pub hash: String,
}

/// Error of parsing a statement.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} of the statement is malformed")]
pub struct MigrationError {
    /// Line number, from 1.
    pub line: usize,
}

impl Migrated {
    /// Returns true if the target has the same content as the snapshot.
    #[must_use]
    pub fn is_same(&self) -> bool {
        self.restored.as_ref() == Some(&self.snapshot)
    }

    /// Returns true for data, and false for the SQL of a schema.
    #[must_use]
    pub fn is_data(&self) -> bool {
        matches!(self.kind, StreamKind::Table | StreamKind::Tree)
    }
}

impl Migration {
    /// Encodes the statement without a signature.
    #[must_use]
    pub fn encode(&self) -> String {
        let mut out = format!(
            "{HEADER}\nroot {}\nsource {}\ntarget {}\nbegan {}\nended {}\n",
            self.root, self.source, self.target, self.began, self.ended
        );
        for stream in &self.streams {
            push_json(&mut out, "stream", stream);
        }
        for stream in &self.omitted {
            push_json(&mut out, "omitted", stream);
        }
        out
    }

    /// Parses a statement. Refuses texts that [`Migration::encode`] would not write.
    ///
    /// # Errors
    /// Returns the number of the first malformed line.
    pub fn parse(text: &str) -> Result<Self, MigrationError> {
        let malformed = |line| MigrationError { line };
        let mut lines = text.split_terminator('\n').zip(1..);
        if lines.next() != Some((HEADER, 1)) {
            return Err(malformed(1));
        }
        let mut field = |keyword: &str, number: usize| {
            let (line, _) = lines.next().ok_or(malformed(number))?;
            let value = line
                .strip_prefix(keyword)
                .and_then(|rest| rest.strip_prefix(' '));
            let value = value.filter(|value| !value.is_empty() && !value.contains(' '));
            value.map(str::to_owned).ok_or(malformed(number))
        };
        let mut migration = Self {
            root: field("root", 2)?,
            source: field("source", 3)?,
            target: field("target", 4)?,
            began: field("began", 5)?,
            ended: field("ended", 6)?,
            streams: Vec::new(),
            omitted: Vec::new(),
        };
        for (line, number) in lines {
            let taken = match line.split_once(' ') {
                Some(("stream", json)) => push_parsed(&mut migration.streams, json),
                Some(("omitted", json)) => push_parsed(&mut migration.omitted, json),
                _ => None,
            };
            taken.ok_or(malformed(number))?;
        }
        // This refuses other encodings of the same content.
        let again = migration.encode();
        if again == text {
            return Ok(migration);
        }
        let same = again.split('\n').zip(text.split('\n'));
        Err(malformed(same.take_while(|(a, b)| a == b).count() + 1))
    }
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

fn push_json(out: &mut String, keyword: &str, stream: &impl Serialize) {
    let json = serde_json::to_string(stream).expect("plain structures serialize");
    out.push_str(&format!("{keyword} {json}\n"));
}

fn push_parsed<T: DeserializeOwned>(streams: &mut Vec<T>, json: &str) -> Option<()> {
    streams.push(serde_json::from_str(json).ok()?);
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> Migration {
        let content = Content {
            bytes: 900,
            rows: Some(7),
            hash: "ab".repeat(32),
        };
        let table = Migrated {
            source: "shop".into(),
            kind: StreamKind::Table,
            name: "orders\nof \"today\"".into(),
            snapshot: content.clone(),
            erased: 0,
            restored: Some(content),
            converted: None,
        };
        let after = Migrated {
            kind: StreamKind::After,
            name: "shop".into(),
            restored: None,
            ..table.clone()
        };
        Migration {
            root: "bafyroot".into(),
            source: "12D3source".into(),
            target: "12D3target".into(),
            began: "2026-01-02T03:04:05Z".into(),
            ended: "2026-01-02T03:04:06Z".into(),
            streams: vec![table, after],
            omitted: vec![Omitted {
                source: "shop".into(),
                kind: StreamKind::Table,
                name: "users".into(),
            }],
        }
    }

    #[test]
    fn round_trips_and_compares_streams() {
        let migration = example();
        let text = migration.encode();
        assert_eq!(text.lines().count(), 9);
        assert_eq!(Migration::parse(&text), Ok(migration.clone()));
        let same: Vec<bool> = migration.streams.iter().map(Migrated::is_same).collect();
        assert_eq!(same, [true, false]);
    }

    #[test]
    fn only_converted_streams_name_an_engine() {
        let mut migration = example();
        assert!(!migration.encode().contains("converted"));
        migration.streams[0].converted = Some(Converted {
            engine: "other".to_owned().try_into().expect("a valid name"),
            table: Some("orders".into()),
            lost: vec!["note".into()],
        });
        let text = migration.encode();
        assert!(
            text.contains(r#"},"converted":{"engine":"other","table":"orders","lost":["note"]}}"#)
        );
        assert_eq!(Migration::parse(&text), Ok(migration));
        assert!(Migration::parse(&text.replace(r#"["note"]"#, "[]")).is_err());
    }

    #[test]
    fn rejects_what_it_would_not_write() {
        let good = example().encode();
        let replaced = |from: &str, to: &str| {
            assert!(good.contains(from), "{from}");
            good.replacen(from, to, 1)
        };
        for bad in [
            String::new(),
            good.trim_end().to_owned(),
            format!("{good}\n"),
            format!("{good}junk\n"),
            replaced("migration 1", "migration 2"),
            replaced("root bafyroot\n", ""),
            replaced("root bafyroot", "root "),
            replaced("root bafyroot", "root bafy root"),
            replaced("source 12D3", "target 12D3"),
            replaced("omitted {", "stream {"),
            format!("{good}{}\n", good.lines().nth(6).expect("a stream")),
            replaced("\"rows\":7", "\"rows\":07"),
            replaced("\"rows\":7,", "\"rows\":null,"),
            replaced("\"bytes\":900", "\"bytes\": 900"),
            replaced("{\"source\"", "{\"new\":1,\"source\""),
        ] {
            assert!(Migration::parse(&bad).is_err(), "{bad}");
        }
    }
}
