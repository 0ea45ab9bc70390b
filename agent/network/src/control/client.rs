//! Client of the agent that runs on a home.

use std::{
    io::{self, BufRead, BufReader, Read, Write},
    path::Path,
    sync::atomic::Ordering,
    time::Duration,
};

use cid::Cid;
use snapshot::progress::Progress;
use system::sockets;

use super::{FailureKind, LINE_TIMEOUT, REPLY_SIZE_MAX, Reply, Request, SOCKET};
use crate::{
    control::{
        hold,
        pull::{PullReport, PullRequest, Scope},
    },
    node::{Multiaddr, PeerId, Status},
};

/// Timeout for reading the changed access rights, which can include new snapshots.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(600);

/// Connection to the running agent of a home.
#[derive(Debug)]
pub struct Client {
    stream: BufReader<sockets::Stream>,
}

/// Error when the agent is asked.
#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    /// The agent is gone or too slow.
    #[error("the agent does not answer")]
    Io(#[from] io::Error),
    /// The agent sent an unexpected reply, for example because its version differs.
    #[error("unexpected reply from the running agent")]
    Unexpected,
    /// The agent could not execute the request.
    #[error("{error}{}", caused_by(causes))]
    Failed {
        error: String,
        causes: Vec<String>,
        kind: FailureKind,
    },
    #[error("interrupted")]
    Interrupted,
}

fn caused_by(causes: &[String]) -> String {
    causes.iter().map(|cause| format!(": {cause}")).collect()
}

impl Client {
    /// Connects to the agent of a home. Returns `None` if none is running.
    #[must_use]
    pub fn connect(home: &Path) -> Option<Self> {
        let stream = sockets::Address::new(home, SOCKET).ok()?.connect().ok()?;
        stream.set_write_timeout(Some(LINE_TIMEOUT)).ok()?;
        sockets::is_trusted(&stream).then(|| Self {
            stream: BufReader::new(stream),
        })
    }

    /// Returns the status of the agent.
    pub fn status(mut self) -> Result<Status, ControlError> {
        self.ask(&Request::Status)?;
        match self.reply(LINE_TIMEOUT)? {
            Reply::Status(status) => Ok(*status),
            other => Err(unexpected(other)),
        }
    }

    /// Returns the metrics of libp2p in the text format of OpenMetrics.
    pub fn metrics(mut self) -> Result<String, ControlError> {
        self.ask(&Request::Metrics)?;
        match self.reply(LINE_TIMEOUT)? {
            Reply::Metrics(text) => Ok(text),
            other => Err(unexpected(other)),
        }
    }

    /// Tells the agent to apply changed access rights. They are in force on return.
    pub fn refresh(mut self) -> Result<(), ControlError> {
        self.ask(&Request::Refresh)?;
        self.done(REFRESH_TIMEOUT)
    }

    /// Tells the agent to announce new entries in the log of the home.
    pub fn log_grew(mut self) -> Result<(), ControlError> {
        self.ask(&Request::Grew)?;
        self.done(LINE_TIMEOUT)
    }

    /// Tells the agent to apply changes of the federation. They are in force on return.
    pub fn federation_changed(mut self) -> Result<(), ControlError> {
        self.ask(&Request::Federation)?;
        self.done(REFRESH_TIMEOUT)
    }

    /// Lets the agent pull a snapshot or a part of it, and reports its progress.
    ///
    /// # Errors
    /// The agent does not answer, the pull failed, or the user interrupted it.
    pub fn pull(
        mut self,
        wanted: &PullRequest,
        scope: &Scope,
        created: &str,
        progress: &Progress,
    ) -> Result<PullReport, ControlError> {
        self.ask(&Request::Pull {
            root: wanted.root.to_string(),
            scope: scope.clone(),
            peers: wanted.peers.clone(),
            gateways: wanted.gateways.clone(),
            redirects: wanted.redirects.clone(),
            created: created.to_owned(),
        })?;
        loop {
            // The agent stops the pull when the connection is closed.
            if progress.stop.load(Ordering::Relaxed) {
                return Err(ControlError::Interrupted);
            }
            match self.reply(LINE_TIMEOUT)? {
                Reply::Progress { bytes, total } => {
                    progress.bytes_read.store(bytes, Ordering::Relaxed);
                    progress.bytes_total.store(total, Ordering::Relaxed);
                }
                Reply::Pulled(report) => return Ok(report),
                other => return Err(unexpected(other)),
            }
        }
    }

    /// Lets the agent send a request to a peer that holds copies. Returns `None` if the answer is malformed.
    pub fn ask_holder(
        mut self,
        peer: PeerId,
        addresses: &[Multiaddr],
        request: &hold::Request,
        progress: &Progress,
    ) -> Result<Option<hold::Answer>, ControlError> {
        self.ask(&Request::AskHolder {
            peer,
            addresses: addresses.to_vec(),
            request: Box::new(request.clone()),
        })?;
        while !progress.stop.load(Ordering::Relaxed) {
            match self.reply(LINE_TIMEOUT)? {
                Reply::Waiting => {}
                Reply::Answered(answer) => return Ok(answer.map(|answer| *answer)),
                other => return Err(unexpected(other)),
            }
        }
        Err(ControlError::Interrupted)
    }

    /// Tells the agent to connect to peers. Does not wait for the connections.
    pub fn dial(mut self, addresses: &[Multiaddr]) -> Result<(), ControlError> {
        let addresses = addresses.to_vec();
        self.ask(&Request::Dial { addresses })?;
        self.done(LINE_TIMEOUT)
    }

    /// Tells the agent to let a peer fetch a snapshot for some time.
    pub fn lend(mut self, root: Cid, to: PeerId) -> Result<(), ControlError> {
        self.ask(&Request::Lend { root, to })?;
        self.done(REFRESH_TIMEOUT)
    }

    fn done(&mut self, wait: Duration) -> Result<(), ControlError> {
        match self.reply(wait)? {
            Reply::Done => Ok(()),
            other => Err(unexpected(other)),
        }
    }

    fn ask(&mut self, request: &Request) -> Result<(), ControlError> {
        let mut line = serde_json::to_vec(request).expect("plain structures serialize");
        line.push(b'\n');
        Ok(self.stream.get_mut().write_all(&line)?)
    }

    fn reply(&mut self, wait: Duration) -> Result<Reply, ControlError> {
        self.stream.get_mut().set_read_timeout(Some(wait))?;
        let mut line = Vec::new();
        let mut bounded = (&mut self.stream).take(REPLY_SIZE_MAX);
        bounded.read_until(b'\n', &mut line)?;
        if line.is_empty() {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        serde_json::from_slice(&line).map_err(|_| ControlError::Unexpected)
    }
}

fn unexpected(reply: Reply) -> ControlError {
    match reply {
        Reply::Failed {
            error,
            causes,
            kind,
        } => ControlError::Failed {
            error,
            causes,
            kind,
        },
        _ => ControlError::Unexpected,
    }
}
