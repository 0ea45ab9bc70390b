//! The server's record of what each holder has of its state, in `HOME/delivery/state/`. Without it, the server sends everything again.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use holders::copies::state::Sizes;
use rusqlite::{Connection, ErrorCode, OptionalExtension};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_bytes::ByteArray;
use snapshot::name::Name;
use store::{backing, file_lock::FileLock};

use super::format::{Digest, decode, encode};
use crate::{DeliveryError, error::random, files, sql_rows};

pub(super) const DIRECTORY: &str = "state";
/// Least distance between the serials of a server and its successor. The former cannot catch up while it is cut off.
pub(super) const TERM: u64 = 1 << 32;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Position {
    /// Highest serial that this server has used, or has been paused for.
    pub(super) serial: u64,
    /// True if another copy of the server has used that serial.
    pub(super) is_successor: bool,
    /// Homes that were paused for it. The server sends nothing until the operator has confirmed one of them.
    pub(super) paused: Vec<PathBuf>,
    /// Serial of the update from which the server was recovered, until it sends one of its own.
    pub(super) recovered: Option<u64>,
    pub(super) copies: BTreeMap<String, LastCopy>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LastCopy {
    /// Time at which the holder last had the present state.
    pub time_ms: Option<u64>,
    /// Failure of a later attempt.
    pub problem: Option<String>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Chain {
    pub(super) serial: u64,
    pub(super) began_ms: u64,
    /// Hash of the recipients and places. Other ones need a new chain.
    pub(super) terms: Option<Digest>,
    /// Public half of the key of the chain.
    pub(super) recipient: String,
    pub(super) last: Option<Digest>,
    pub(super) files: Sizes,
    /// Size of all records in bytes, before compression.
    pub(super) written: u64,
    /// Serial of the oldest chain that must stay.
    pub(super) keeps_from: u64,
    pub(super) homes: BTreeMap<PathBuf, SentHome>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct SentHome {
    /// `None` if the home could not be read.
    pub(super) stamp: Option<Digest>,
    /// Size of its items in bytes.
    pub(super) size: u64,
    /// Run of the program that has read it.
    #[serde(default)]
    pub(super) session: ByteArray<16>,
}

/// Transaction on the record of one holder. The caller has the [`lock`].
pub(super) struct Ledger {
    connection: Connection,
    path: PathBuf,
}

/// Returns the result of the last attempt by the name of each holder. Writes nothing.
#[must_use]
pub fn last_copies(server: &Path) -> BTreeMap<String, LastCopy> {
    // The record is from before the move into the shared state.
    if backing::of(server).is_some() {
        return BTreeMap::new();
    }
    Position::read(server).copies
}

/// Records that the state at a holder is unusable, so that the next update sends all of it.
pub fn send_anew(server: &Path, holder: &Name, problem: String) -> Result<(), DeliveryError> {
    let _lock = lock(server)?;
    let mut position = Position::read(server);
    position.copies.insert(
        holder.to_string(),
        LastCopy {
            time_ms: None,
            problem: Some(problem),
        },
    );
    position.write(server)?;
    let ledger = Ledger::open(server, holder)?;
    let chain = ledger.chain().unwrap_or_default();
    ledger.commit(&Chain {
        terms: None,
        ..chain
    })
}

pub(super) fn lock(server: &Path) -> Result<FileLock, DeliveryError> {
    files::lock(&path(server, "lock"))
}

impl LastCopy {
    pub(super) fn at(time_ms: u64) -> Self {
        Self {
            time_ms: Some(time_ms),
            problem: None,
        }
    }
}

impl Position {
    /// Treats a damaged file as that of a new server, which the guard then finds to be outdated.
    pub(super) fn read(server: &Path) -> Self {
        files::read_state(&path(server, "position.json"))
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    pub(super) fn write(&self, server: &Path) -> Result<(), DeliveryError> {
        files::write_state(&path(server, "position.json"), self)
    }

    /// Returns a new serial. It is durable first, so that the parts of a killed update never look like those of another server.
    pub(super) fn reserve(&mut self, server: &Path) -> Result<u64, DeliveryError> {
        let step = if self.is_successor {
            TERM + u64::from(u32::from_le_bytes(random()?))
        } else {
            1
        };
        self.serial = self.serial.saturating_add(step);
        self.is_successor = false;
        self.write(server)?;
        Ok(self.serial)
    }
}

impl Ledger {
    pub(super) fn open(server: &Path, holder: &Name) -> Result<Self, DeliveryError> {
        let path = path(server, &format!("{holder}.sqlite"));
        let ledger = Self {
            connection: sql_rows::create(&path)?,
            path,
        };
        let begin = "BEGIN; CREATE TABLE IF NOT EXISTS records (home TEXT PRIMARY KEY, value BLOB NOT NULL)";
        ledger.checked(ledger.connection.execute_batch(begin))?;
        Ok(ledger)
    }

    pub(super) fn chain(&self) -> Option<Chain> {
        self.get(Path::new("")).ok()?
    }

    pub(super) fn get<T: DeserializeOwned>(&self, home: &Path) -> Result<Option<T>, DeliveryError> {
        let found = self.connection.query_row(
            "SELECT value FROM records WHERE home = ?1",
            [home.to_str()],
            |row| row.get::<_, Vec<u8>>(0),
        );
        Ok(self
            .checked(found.optional())?
            .and_then(|bytes| decode(&bytes)))
    }

    pub(super) fn set(&self, home: &Path, value: &impl Serialize) -> Result<(), DeliveryError> {
        self.checked(self.connection.execute(
            "INSERT INTO records VALUES (?1, ?2) ON CONFLICT DO UPDATE SET value = ?2 WHERE value != ?2",
            (home.to_str(), encode(value)),
        ))
        .map(drop)
    }

    pub(super) fn clear(&self) -> Result<(), DeliveryError> {
        self.checked(self.connection.execute_batch("DELETE FROM records"))
    }

    pub(super) fn commit(self, chain: &Chain) -> Result<(), DeliveryError> {
        self.set(Path::new(""), chain)?;
        self.checked(self.connection.execute_batch("COMMIT"))
    }

    /// Deletes a damaged ledger, so that the next attempt succeeds.
    fn checked<T>(&self, result: rusqlite::Result<T>) -> Result<T, DeliveryError> {
        if let Err(error) = &result
            && matches!(
                error.sqlite_error_code(),
                Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase)
            )
        {
            files::remove(&self.path)?;
        }
        result.map_err(sql_rows::failure(&self.path))
    }
}

fn path(server: &Path, name: &str) -> PathBuf {
    files::path(server, DIRECTORY).join(name)
}
