//! Reads a log from the files of a home, from a folder or server of tiles, or from IPFS blocks.
//!
//! The data is not verified here. Callers must check it.

use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use network::web;
use protocol::log::{
    checkpoint::CHECKPOINT_SIZE_MAX,
    tile::{BUNDLE_SIZE_MAX, TILE_SIZE_MAX, TileKind, TilePath},
};
use snapshot::blocks::BlocksError;
use store::{StoreError, log::LogReader};
use tokio::runtime::Runtime;

use super::folder::LogFolder;
use crate::file::read_start;

/// Time limit for fetching one tile.
const TILE_TIMEOUT: Duration = Duration::from_secs(60);

/// Location that a log is read from.
#[derive(Debug)]
pub enum LogSource<'a> {
    /// Log files of a home.
    Files(Box<LogReader>),
    /// Folder that contains `checkpoint` and `tile/…`.
    Tiles(PathBuf),
    /// HTTP server of such a folder.
    Web(Box<WebLog>),
    /// Such a folder in IPFS blocks, as `log publish` writes it.
    Blocks(LogFolder<'a>),
}

/// HTTP client for the tiles of a log.
#[derive(Debug)]
pub struct WebLog {
    base: String,
    client: reqwest::Client,
    runtime: &'static Runtime,
}

/// Error of reading a log.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The log files of a home cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The blocks of a published log cannot be read.
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    /// The location contains no log.
    #[error("there is no log in {place}")]
    Missing {
        /// Path, URL or CID.
        place: String,
    },
    /// A file cannot be read.
    #[error("cannot read {}", path.display())]
    Io {
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        cause: io::Error,
    },
    /// An HTTP request failed.
    #[error("cannot fetch {url}")]
    Fetch {
        /// Requested URL.
        url: String,
        /// Error of the HTTP client.
        #[source]
        cause: reqwest::Error,
    },
    /// A server answered with an unexpected status.
    #[error("cannot fetch {url}: status {status}")]
    Answer {
        /// Requested URL.
        url: String,
        /// HTTP status code.
        status: u16,
    },
    /// A file or HTTP response exceeds its size limit.
    #[error("{name} is longer than {limit} bytes")]
    TooLong {
        /// Path or URL.
        name: String,
        /// Limit in bytes.
        limit: usize,
    },
    /// The runtime for HTTP requests cannot be started.
    #[error("cannot start the HTTP client")]
    Threads(#[source] io::Error),
}

impl LogSource<'_> {
    /// Opens the log in a folder, which contains either the log files of a home or tiles.
    ///
    /// # Errors
    /// The folder contains no log, or cannot be read.
    pub fn folder(dir: &Path) -> Result<Self, SourceError> {
        if dir.join("entries").is_file() {
            let reader = LogReader::open(dir)?.ok_or_else(|| missing(dir))?;
            return Ok(Self::Files(Box::new(reader)));
        }
        if !dir.join("checkpoint").is_file() {
            return Err(missing(dir));
        }
        Ok(Self::Tiles(dir.to_owned()))
    }

    /// Prepares to read a log over HTTP, from `URL/checkpoint` and `URL/tile/…`. Sends no request yet.
    ///
    /// # Errors
    /// The HTTP client cannot be started.
    pub fn web(url: &str) -> Result<Self, SourceError> {
        let threads = web::runtime();
        let client = web::client().timeout(TILE_TIMEOUT).build();
        Ok(Self::Web(Box::new(WebLog {
            base: url.trim_end_matches('/').to_owned(),
            client: client.map_err(|cause| SourceError::Fetch {
                url: url.to_owned(),
                cause,
            })?,
            runtime: threads.map_err(SourceError::Threads)?,
        })))
    }

    /// Returns the latest checkpoint, an unverified signed note.
    ///
    /// # Errors
    /// The checkpoint is missing or cannot be read.
    pub fn checkpoint(&self) -> Result<Vec<u8>, SourceError> {
        let found = match self {
            Self::Files(reader) => Some(reader.head().note.clone()),
            Self::Tiles(dir) => read(&dir.join("checkpoint"), CHECKPOINT_SIZE_MAX)?,
            Self::Web(web) => web.fetch("checkpoint", CHECKPOINT_SIZE_MAX)?,
            Self::Blocks(folder) => folder.file("checkpoint")?,
        };
        found.ok_or_else(|| SourceError::Missing {
            place: self.place(),
        })
    }

    /// Returns the bytes of a tile or entry bundle, or `None` if it is missing. If a partial tile is missing, returns the
    /// full one, which may have replaced it.
    ///
    /// # Errors
    /// The tile cannot be read.
    pub fn tile(&self, path: TilePath) -> Result<Option<Vec<u8>>, SourceError> {
        let limit = match path.kind() {
            TileKind::Entries => BUNDLE_SIZE_MAX,
            TileKind::Hashes(_) => TILE_SIZE_MAX,
        };
        let read_one = |path: TilePath| match self {
            Self::Files(reader) => read_tile(reader, path),
            Self::Tiles(dir) => read(&dir.join(path.to_string()), limit),
            Self::Web(web) => web.fetch(&path.to_string(), limit),
            Self::Blocks(folder) => Ok(folder.file(&path.to_string())?),
        };
        match read_one(path)? {
            None if !path.is_full() => read_one(path.full()),
            found => Ok(found),
        }
    }

    /// Returns the location for display.
    #[must_use]
    pub fn place(&self) -> String {
        match self {
            Self::Files(_) => "the home".to_owned(),
            Self::Tiles(dir) => dir.display().to_string(),
            Self::Web(web) => web.base.clone(),
            Self::Blocks(folder) => folder.root().to_string(),
        }
    }
}

fn read_tile(reader: &LogReader, path: TilePath) -> Result<Option<Vec<u8>>, SourceError> {
    if !path.is_in(reader.head().size) {
        return Ok(None);
    }
    Ok(Some(match path.kind() {
        TileKind::Entries => reader.bundle(path)?,
        TileKind::Hashes(_) => reader.tile(path)?.bytes().to_vec(),
    }))
}

fn missing(dir: &Path) -> SourceError {
    SourceError::Missing {
        place: dir.display().to_string(),
    }
}

/// Reads a whole file, or returns `None` if it is missing.
fn read(path: &Path, limit: usize) -> Result<Option<Vec<u8>>, SourceError> {
    let failed = |cause| SourceError::Io {
        path: path.to_owned(),
        cause,
    };
    let Some(bytes) = read_start(path, limit as u64 + 1).map_err(failed)? else {
        return Ok(None);
    };
    if bytes.len() > limit {
        return Err(SourceError::TooLong {
            name: path.display().to_string(),
            limit,
        });
    }
    Ok(Some(bytes))
}

impl WebLog {
    /// Fetches a file below the base URL, or returns `None` if the server does not have it.
    fn fetch(&self, path: &str, limit: usize) -> Result<Option<Vec<u8>>, SourceError> {
        let url = format!("{}/{path}", self.base);
        self.runtime.block_on(self.get(&url, limit))
    }

    async fn get(&self, url: &str, limit: usize) -> Result<Option<Vec<u8>>, SourceError> {
        let failed = |cause: reqwest::Error| SourceError::Fetch {
            url: url.to_owned(),
            cause: cause.without_url(),
        };
        let mut answer = self.client.get(url).send().await.map_err(failed)?;
        match answer.status().as_u16() {
            200 => {}
            404 | 410 => return Ok(None),
            status => {
                return Err(SourceError::Answer {
                    url: url.to_owned(),
                    status,
                });
            }
        }
        let mut bytes = Vec::new();
        while let Some(chunk) = answer.chunk().await.map_err(failed)? {
            if bytes.len() + chunk.len() > limit {
                return Err(SourceError::TooLong {
                    name: url.to_owned(),
                    limit,
                });
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok(Some(bytes))
    }
}
