//! Reads responses of Kubo within size limits.

use std::sync::{Arc, atomic::AtomicBool};

use bytes::{Buf, Bytes, BytesMut};
use http_body_util::BodyExt;
use network::web::{self, LastProgress, WaitError, printable};
use reqwest::Body;
use serde::de::DeserializeOwned;

use super::KuboError;

/// Maximum size in bytes of a response with one object, and of each line of other responses.
const OBJECT_SIZE_MAX: usize = 64 << 10;
/// Maximum number of lines in a response.
const LINES_MAX: u64 = 1_000_000;
/// Trailer for errors that occur after Kubo has started to answer.
const STREAM_ERROR: &str = "x-stream-error";

/// Response whose headers have arrived.
pub(super) struct Reply<'a> {
    stop: &'a Arc<AtomicBool>,
    pub(super) call: &'static str,
    body: Body,
    /// Received data that was not processed yet.
    rest: Bytes,
    /// Incomplete object.
    buffer: BytesMut,
    lines: u64,
}

impl<'a> Reply<'a> {
    pub(super) fn new(stop: &'a Arc<AtomicBool>, call: &'static str, body: Body) -> Self {
        Self {
            stop,
            call,
            body,
            rest: Bytes::new(),
            buffer: BytesMut::new(),
            lines: 0,
        }
    }

    /// Returns the next bytes, or `None` at the end.
    pub(super) async fn bytes(&mut self) -> Result<Option<Bytes>, KuboError> {
        let call = self.call;
        loop {
            let last_progress = LastProgress::default();
            let frame = wait_unless_stalled(self.stop, call, &last_progress, self.body.frame());
            let frame = match frame.await? {
                None => return Ok(None),
                Some(Ok(frame)) => frame,
                Some(Err(error)) => {
                    let cause = Box::new(error.without_url());
                    return Err(KuboError::Broken { call, cause });
                }
            };
            match frame.into_data() {
                Ok(bytes) => return Ok(Some(bytes)),
                Err(frame) => {
                    let trailers = frame.into_trailers().unwrap_or_default();
                    if let Some(error) = trailers.get(STREAM_ERROR) {
                        let message = printable(&String::from_utf8_lossy(error.as_bytes()));
                        return Err(KuboError::Reported { call, message });
                    }
                }
            }
        }
    }

    /// Returns the whole response.
    pub(super) async fn all(&mut self) -> Result<Bytes, KuboError> {
        while let Some(bytes) = self.bytes().await? {
            self.take(&bytes)?;
        }
        Ok(self.buffer.split().freeze())
    }

    fn take(&mut self, bytes: &[u8]) -> Result<(), KuboError> {
        if self.buffer.len() + bytes.len() > OBJECT_SIZE_MAX {
            return Err(KuboError::TooLong {
                call: self.call,
                limit: OBJECT_SIZE_MAX,
            });
        }
        self.buffer.extend_from_slice(bytes);
        Ok(())
    }

    /// Parses a response that consists of one object.
    pub(super) async fn object<T: DeserializeOwned>(mut self) -> Result<T, KuboError> {
        let all = self.all().await?;
        self.parse(&all)
    }

    /// Parses the next object of a response with one object per line. Returns `None` at the end.
    pub(super) async fn line<T: DeserializeOwned>(&mut self) -> Result<Option<T>, KuboError> {
        let call = self.call;
        loop {
            if let Some(end) = memchr::memchr(b'\n', &self.rest) {
                let last = self.rest.split_to(end);
                self.rest.advance(1);
                self.take(&last)?;
                let line = self.buffer.split();
                self.lines += 1;
                if self.lines > LINES_MAX {
                    let what = format!("more than {LINES_MAX} lines");
                    return Err(KuboError::Malformed { call, what });
                }
                return self.parse(&line).map(Some);
            }
            let begun = std::mem::take(&mut self.rest);
            self.take(&begun)?;
            match self.bytes().await? {
                Some(bytes) => self.rest = bytes,
                None if self.buffer.is_empty() => return Ok(None),
                None => return Err(KuboError::CutOff { call }),
            }
        }
    }

    fn parse<T: DeserializeOwned>(&self, json: &[u8]) -> Result<T, KuboError> {
        serde_json::from_slice(json).map_err(|error| KuboError::Malformed {
            call: self.call,
            what: printable(&error.to_string()),
        })
    }
}

/// Waits for a future until it completes, stalls, or the user asks to stop.
pub(super) async fn wait_unless_stalled<T>(
    stop: &Arc<AtomicBool>,
    call: &'static str,
    last_progress: &LastProgress,
    awaited: impl Future<Output = T>,
) -> Result<T, KuboError> {
    let waited = web::wait_unless_stalled(stop, last_progress, awaited).await;
    waited.map_err(|error| match error {
        WaitError::Stalled(after) => KuboError::Stalled { call, after },
        WaitError::Interrupted => KuboError::Interrupted,
    })
}
