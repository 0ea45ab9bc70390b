//! The register: a public description of the data that tenants can take along, and of its formats. It names no tenant.

use cid::Cid;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

use crate::{AuditError, attachments};

/// First bytes of a register in JSON.
pub const JSON_START: &str = "{\n  \"souverain_register\": ";
const VERSION: u32 = 1;

/// Name and description of each format of a delivery.
const FORMATS: [(&str, &str); 7] = [
    (
        "Snapshot",
        "A delivery is a snapshot: IPFS blocks, which can be kept in one CAR file. The data is compressed with zstd, and \
         encrypted with age (age-encryption.org/v1) to the keys of the tenant.",
    ),
    (
        "PostgreSQL",
        "Tables of PostgreSQL are an SQL script for psql, with their definitions, and their rows in the text format of COPY.",
    ),
    (
        "MySQL",
        "Tables of MySQL and MariaDB are an SQL script for mysql or mariadb, with their definitions, and one INSERT statement for each row.",
    ),
    (
        "SQLite",
        "Tables of SQLite are an SQL script for sqlite3, with their definitions, and one INSERT statement for each row.",
    ),
    ("Files", "Files are a tar archive."),
    (
        "Reading with Souverain",
        "\"souverain import latest --into DIRECTORY\" restores a delivery. \"souverain dump latest TABLE --format csv\" \
         writes one table as CSV; the other formats are jsonl (JSON Lines) and xlsx.",
    ),
    (
        "Reading without Souverain",
        "Each snapshot contains RECOVER.md, which describes the steps, and recover.sh, which runs them with stock tools.",
    ),
];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    #[serde(rename = "souverain_register")]
    version: u32,
    /// RFC 3339 in UTC.
    pub date: String,
    pub plans: Vec<Offer>,
    pub formats: Vec<Format>,
}

/// The data that one plan delivers to each tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub name: String,
    pub tables: Vec<Table>,
    /// Patterns of the files.
    pub files: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub name: String,
    /// Name and type of each column.
    pub columns: Vec<(String, String)>,
    /// Rows that a tenant gets: `own`, `shared`, `needed` or `withheld`.
    pub rows: String,
    /// Columns that have placeholders in some or all rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub withheld_columns: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Format {
    pub name: String,
    pub description: String,
}

impl Register {
    #[must_use]
    pub fn new(date: String, plans: Vec<Offer>) -> Self {
        let format = |(name, description): (&str, &str)| Format {
            name: name.to_owned(),
            description: description.to_owned(),
        };
        Self {
            version: VERSION,
            date,
            plans,
            formats: FORMATS.map(format).into(),
        }
    }

    /// Stores the bytes of [`Register::to_json`]. They count once the caller has added a log entry with the returned digest.
    pub fn store(&self, home: &Home) -> Result<Cid, AuditError> {
        attachments::store(home, self.to_json().as_bytes())
    }

    pub fn read(home: &Home, digest: &Cid) -> Result<Self, AuditError> {
        attachments::parse(home, digest)
    }

    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("strings serialize") + "\n"
    }
}
