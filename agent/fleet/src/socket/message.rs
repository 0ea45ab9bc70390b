//! A message is the two sizes of its parts, a JSON value, and raw bytes.

use std::{
    io::{self, ErrorKind, Read, Write},
    ops::Range,
    path::PathBuf,
    time::Duration,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use system::sockets;

use crate::{admission::Pass, error::describe};

const PART_SIZE_MAX: u32 = 256 << 20;
/// The kinds of errors that callers tell apart.
const KINDS: [ErrorKind; 8] = [
    ErrorKind::NotFound,
    ErrorKind::AlreadyExists,
    ErrorKind::NetworkDown,
    ErrorKind::PermissionDenied,
    ErrorKind::InvalidInput,
    ErrorKind::InvalidData,
    ErrorKind::UnexpectedEof,
    ErrorKind::StorageFull,
];

#[derive(Deserialize, Serialize)]
pub(super) struct Hello {
    pub(super) pass: Pass,
    /// `None` on the first connection.
    pub(super) child: Option<i64>,
}

#[derive(Deserialize, Serialize)]
pub(super) struct Welcome {
    pub(super) child: i64,
    pub(super) generation: String,
    pub(super) session: i64,
    /// URL of the database, unless the child is limited to a home.
    pub(super) state: Option<String>,
}

/// A call of a method of `Backing`.
#[derive(Deserialize, Serialize)]
pub(super) enum Request {
    ChildEnvironment(Option<PathBuf>),
    DeriveKey(String),
    Visit(PathBuf),
    Lease {
        path: PathBuf,
        is_exclusive: bool,
        limit: Option<Duration>,
    },
    Release(u64),
    IsLeasedElsewhere(PathBuf),
    CheckLeases,
    Refresh,
    Commit(PathBuf),
    Publish(PathBuf),
    Revisions(PathBuf),
    Revision(PathBuf),
    MoveHome {
        from: PathBuf,
        to: Option<PathBuf>,
    },
    PutObject(PathBuf),
    ReadObject {
        home: PathBuf,
        id: [u8; 16],
        range: Range<u64>,
    },
    KeepRevocation(String),
    Revocations,
}

#[derive(Deserialize, Serialize)]
pub(super) struct Refusal {
    /// Index in [`KINDS`].
    kind: Option<usize>,
    message: String,
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        Self {
            kind: KINDS.iter().position(|kind| *kind == error.kind()),
            message: describe(&error),
        }
    }
}

impl From<Refusal> for io::Error {
    fn from(refusal: Refusal) -> Self {
        let kind = refusal.kind.and_then(|index| KINDS.get(index).copied());
        Self::new(kind.unwrap_or(ErrorKind::Other), refusal.message)
    }
}

pub(super) fn send(
    mut stream: &sockets::Stream,
    value: &impl Serialize,
    bytes: &[u8],
) -> io::Result<()> {
    let json = serde_json::to_vec(value)?;
    let size = |part: &[u8]| {
        u32::try_from(part.len())
            .map(u32::to_be_bytes)
            .map_err(io::Error::other)
    };
    stream.write_all(&[&size(&json)?[..], &size(bytes)?, &json].concat())?;
    stream.write_all(bytes)
}

pub(super) fn receive<T: DeserializeOwned>(stream: &mut dyn Read) -> io::Result<(T, Vec<u8>)> {
    let mut sizes = [[0; 4]; 2];
    stream.read_exact(sizes.as_flattened_mut())?;
    let json = read_part(stream, u32::from_be_bytes(sizes[0]))?;
    let bytes = read_part(stream, u32::from_be_bytes(sizes[1]))?;
    Ok((serde_json::from_slice(&json)?, bytes))
}

/// Returns true if the bytes begin with a message of a child.
#[must_use]
pub fn is_request(bytes: &[u8]) -> bool {
    receive::<Hello>(&mut { bytes }).is_ok() || receive::<Request>(&mut { bytes }).is_ok()
}

fn read_part(stream: &mut dyn Read, size: u32) -> io::Result<Vec<u8>> {
    if size > PART_SIZE_MAX {
        return Err(io::Error::other("a message of the cache is too large"));
    }
    let mut part = vec![0; size as usize];
    stream.read_exact(&mut part)?;
    Ok(part)
}
