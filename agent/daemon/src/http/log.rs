//! Serves logs over HTTP: checkpoints, and tiles as in C2SP's `tlog-tiles`.
//!
//! The node's own log is at `/log/checkpoint` and `/log/tile/…`. Followed logs are at `/log/CID/checkpoint`
//! and so on. The server verifies nothing, because clients verify the signatures and hashes.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use cid::Cid;
use hyper::{Method, Request, Response, body::Incoming, header};
use protocol::{
    gateway::Refusal,
    log::tile::{TileKind, TilePath},
};
use store::{StoreError, log::LogReader};
use tlog::paths::{followed_dir, own_dir};
use tokio::{task::spawn_blocking, time::timeout};

use super::{
    connections::Busy,
    limits::{BLOCK_BYTES_TIMEOUT, LOG_READS_MAX},
    quota::Quota,
    responses::{Body, IMMUTABLE, SentBytes, error_response, set, whole},
};

/// Prefix of the paths.
pub(super) const PREFIX: &str = "/log/";

const UNREADABLE: Refusal = Refusal {
    status: 500,
    reason: "cannot read the log",
};
const BUSY: Refusal = Refusal {
    status: 503,
    reason: "too many requests",
};

#[derive(Debug)]
pub(super) struct Logs {
    home: PathBuf,
    /// Limits the bundles in memory: each request holds at most one until it is sent.
    reads: Arc<Quota>,
}

/// Requested part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogFile {
    Checkpoint,
    Tile(TilePath),
}

impl Logs {
    pub(super) fn new(home: &Path) -> Self {
        Self {
            home: home.to_owned(),
            reads: Quota::new(LOG_READS_MAX),
        }
    }

    /// Answers a request for a path below [`PREFIX`].
    pub(super) async fn answer(
        &self,
        asked: &Request<Incoming>,
        path: &str,
        busy: Busy,
    ) -> Response<Body> {
        let answer = self.respond(asked, path, busy).await;
        answer.unwrap_or_else(error_response)
    }

    async fn respond(
        &self,
        asked: &Request<Incoming>,
        path: &str,
        busy: Busy,
    ) -> Result<Response<Body>, Refusal> {
        let (dir, path) = match path.split_once('/') {
            Some((first, rest)) if first != "tile" => {
                let cid = Cid::try_from(first).map_err(|_| Refusal::NOT_FOUND)?;
                (followed_dir(&self.home, &cid), rest)
            }
            _ => (own_dir(&self.home), path),
        };
        let file = match path {
            "checkpoint" => LogFile::Checkpoint,
            path => LogFile::Tile(path.parse().map_err(|_| Refusal::NOT_FOUND)?),
        };
        let share = timeout(BLOCK_BYTES_TIMEOUT, self.reads.take(busy.network(), 1)).await;
        let share = share.map_err(|_| BUSY)?;
        // Move the share into the thread, which continues if the client disconnects.
        let read = spawn_blocking(move || (read(&dir, file), share)).await;
        let (read, share) = read.map_err(|_| UNREADABLE)?;
        let read = read.map_err(|error| {
            tracing::error!(%error, "cannot read a log");
            UNREADABLE
        })?;
        let bytes = read.ok_or(Refusal::NOT_FOUND)?;
        let mut answer = Response::new(whole(Bytes::new()));
        let (media, keep) = match file {
            LogFile::Checkpoint => ("text/plain; charset=utf-8", "no-cache"),
            LogFile::Tile(_) => ("application/octet-stream", IMMUTABLE),
        };
        set(&mut answer, header::CONTENT_TYPE, media);
        set(&mut answer, header::CACHE_CONTROL, keep);
        set(&mut answer, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
        set(
            &mut answer,
            header::CONTENT_LENGTH,
            &bytes.len().to_string(),
        );
        if asked.method() != Method::HEAD {
            let held = SentBytes {
                bytes,
                _busy: Arc::new(busy),
                _share: Some(share),
            };
            *answer.body_mut() = whole(Bytes::from_owner(held));
        }
        Ok(answer)
    }
}

/// Reads a part of a log. Returns `None` if the log or the part does not exist.
fn read(dir: &Path, file: LogFile) -> Result<Option<Vec<u8>>, StoreError> {
    let Some(reader) = LogReader::open(dir)? else {
        return Ok(None);
    };
    match file {
        LogFile::Checkpoint => Ok(Some(reader.head().note.clone())),
        LogFile::Tile(path) if !path.is_in(reader.head().size) => Ok(None),
        LogFile::Tile(path) if path.kind() == TileKind::Entries => reader.bundle(path).map(Some),
        LogFile::Tile(path) => Ok(Some(reader.tile(path)?.bytes().to_vec())),
    }
}
