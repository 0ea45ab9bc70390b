//! Reads the members of a `datapackage.json` that describe the source of a folder.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use protocol::{
    block::sha256,
    manifest::{Column, MANIFEST_SIZE_MAX, SourceInSentences, StreamKind, TableKeys},
};
use serde::Deserialize;

use super::DocumentError;
use crate::plain::forms::Forms;

/// File that describes the folder.
pub const PACKAGE: &str = tables::file_names::PACKAGE;
const VERSION: u64 = 1;
/// Maximum size of [`PACKAGE`] in bytes. It describes each column twice, and with indentation.
const PACKAGE_SIZE_MAX: u64 = 16 * MANIFEST_SIZE_MAX as u64;

#[derive(Deserialize)]
pub(super) struct Package {
    pub(super) souverain: Restore,
    #[serde(default)]
    pub(super) resources: Vec<Resource>,
}

#[derive(Deserialize)]
pub(super) struct Restore {
    pub(super) created: String,
    pub(super) node: String,
    pub(super) session: String,
    pub(super) source: SourceInSentences,
    #[serde(default)]
    pub(super) scripts: Vec<Script>,
    /// Names of the tables that the resources described when the package was written.
    #[serde(default)]
    pub(super) tables: Vec<String>,
}

/// Part of `schema.sql`.
#[derive(Deserialize)]
pub(super) struct Script {
    pub(super) kind: StreamKind,
    pub(super) name: String,
    pub(super) offset: u64,
    pub(super) bytes: u64,
    pub(super) hash: String,
}

#[derive(Deserialize)]
pub(super) struct Resource {
    pub(super) souverain: Option<Table>,
}

#[derive(Deserialize)]
pub(super) struct Table {
    pub(super) name: String,
    #[serde(default)]
    pub(super) columns: Vec<Column>,
    #[serde(default)]
    pub(super) keys: TableKeys,
    /// Generated columns in the file, which a restore computes again.
    #[serde(default)]
    pub(super) computed: Vec<String>,
    pub(super) format: String,
    pub(super) rows: u64,
    pub(super) hash: String,
    #[serde(default)]
    pub(super) forms: Forms,
    #[serde(default)]
    pub(super) labels: Forms,
}

/// Returns the description in a file, and the digest of the file.
pub(super) fn read(file: &Path) -> Result<(Package, [u8; 32]), DocumentError> {
    let mut text = Vec::new();
    let read = open(file)?.take(PACKAGE_SIZE_MAX).read_to_end(&mut text);
    read.map_err(unreadable(file))?;
    Ok((parse(&text, file)?, sha256(&text)))
}

/// Parses the description, after its version.
fn parse(text: &[u8], file: &Path) -> Result<Package, DocumentError> {
    #[derive(Deserialize)]
    struct Start {
        souverain: Option<Version>,
    }
    #[derive(Deserialize)]
    struct Version {
        version: u64,
    }
    let name = file.display().to_string();
    let malformed = |error: serde_json::Error| DocumentError::Malformed {
        name: name.clone(),
        line: error.line() as u64,
        problem: error.to_string().split(" at line ").take(1).collect(),
    };
    match serde_json::from_slice(text).map_err(malformed)? {
        Start { souverain: None } => Err(unsuitable(file, "another program wrote it".to_owned())),
        Start {
            souverain: Some(Version { version: VERSION }),
        } => serde_json::from_slice(text).map_err(malformed),
        Start {
            souverain: Some(Version { version }),
        } => {
            let what = format!("the format {version}");
            Err(DocumentError::LaterVersion { name, what })
        }
    }
}

/// Opens a regular file. A link in a folder of others could lead to any file of this machine.
pub(super) fn open(path: &Path) -> Result<File, DocumentError> {
    match path.symlink_metadata().map_err(unreadable(path))?.is_file() {
        true => File::open(path).map_err(unreadable(path)),
        false => Err(unsuitable(path, "it is not a regular file".to_owned())),
    }
}

pub(super) fn unreadable(path: &Path) -> impl Fn(io::Error) -> DocumentError {
    move |cause| DocumentError::Io {
        name: path.display().to_string(),
        cause,
    }
}

pub(super) fn unsuitable(path: &Path, problem: String) -> DocumentError {
    let name = path.display().to_string();
    DocumentError::Folder { name, problem }
}
