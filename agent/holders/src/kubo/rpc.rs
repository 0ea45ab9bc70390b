//! Client for Kubo's RPC API, with limits for size and time.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use network::web::{self, Cause, LastProgress, printable};
use reqwest::{Body, Client, StatusCode, header::CONTENT_TYPE};
use serde::{Deserialize, de::IgnoredAny};

use super::{
    Credentials, Endpoint, KuboError,
    reply::{Reply, wait_unless_stalled},
};

/// Client for one Kubo node.
pub(super) struct Rpc {
    client: Client,
    credentials: Option<Credentials>,
    pub(super) endpoint: Endpoint,
    stop: Arc<AtomicBool>,
}

/// Name and value of an argument of a call.
type Argument<'a> = (&'static str, &'a str);

/// Keeps Kubo from asking other nodes.
const OFFLINE: Argument<'_> = ("offline", "true");

/// Response to `version`. The unused fields tell Kubo from other servers.
#[derive(Deserialize)]
struct Version {
    #[serde(rename = "Version")]
    number: String,
    #[serde(rename = "Commit")]
    _commit: IgnoredAny,
    #[serde(rename = "Repo")]
    _repo: IgnoredAny,
}

/// Response to a call that failed.
#[derive(Deserialize)]
struct Failure {
    #[serde(rename = "Message")]
    message: String,
    #[serde(rename = "Code")]
    _code: IgnoredAny,
}

/// Line of the response to `dag/import`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Imported {
    stats: Option<ImportStats>,
}

/// Statistics of an import.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ImportStats {
    pub(super) block_count: u64,
}

/// Line of the response to `pin/add`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PinAdded {
    #[serde(default)]
    pins: Vec<String>,
}

/// Response to `pin/rm`. Its list can be `null`, but not missing.
#[derive(Deserialize)]
struct PinRemoved {
    #[serde(rename = "Pins", deserialize_with = "Option::deserialize")]
    pins: Option<Vec<String>>,
}

/// Line of the response to `pin/ls`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct PinLine {
    pub(super) cid: String,
    #[serde(default)]
    pub(super) name: String,
}

impl Rpc {
    pub(super) fn new(
        endpoint: &Endpoint,
        credentials: Option<Credentials>,
        stop: Arc<AtomicBool>,
    ) -> Result<Self, KuboError> {
        let mut client = web::client();
        if let Some(path) = &endpoint.socket {
            client = super::socket::connect_to(client, path)?;
        }
        Ok(Self {
            client: client
                .build()
                .map_err(|error| KuboError::Client(Box::new(error)))?,
            credentials,
            endpoint: endpoint.clone(),
            stop,
        })
    }

    pub(super) async fn version(&self) -> Result<String, KuboError> {
        let version: Version = self.call("version", &[]).await?.object().await?;
        Ok(version.number)
    }

    /// Sends a CAR without pinning its blocks.
    pub(super) async fn dag_import(&self, car: Car) -> Result<ImportStats, KuboError> {
        let arguments = [("pin-roots", "false"), ("stats", "true")];
        let Car { kind, mut parts } = car;
        let last_progress = LastProgress::default();
        let (sender, mut receiver) = tokio::sync::mpsc::channel(1);
        let stream = libp2p::futures::stream::poll_fn(move |context| receiver.poll_recv(context));
        // The HTTP client may keep the stream after this call. The feeding loop must end with the call, or
        // its thread would wait forever.
        let feed = async {
            while let Some(part) = parts.recv().await {
                if sender.send(part).await.is_err() {
                    break;
                }
                last_progress.update();
            }
            drop(sender);
            std::future::pending().await
        };
        let answer = async {
            let body = (kind, Body::wrap_stream(stream));
            let mut reply = self
                .send("dag/import", &arguments, Some(body), &last_progress)
                .await?;
            let call = reply.call;
            let mut stats = None;
            while let Some(line) = reply.line::<Imported>().await? {
                stats = line.stats.or(stats);
            }
            stats.ok_or(KuboError::CutOff { call })
        };
        tokio::select! {
            stats = answer => stats,
            never = feed => never,
        }
    }

    /// Requests a DAG as a CAR.
    pub(super) async fn dag_export(&self, root: &str) -> Result<Reply<'_>, KuboError> {
        let arguments = [("arg", root), ("progress", "false"), OFFLINE];
        self.call("dag/export", &arguments).await
    }

    /// Pins a DAG whose blocks all exist. Returns the pinned CIDs in Kubo's answer.
    pub(super) async fn pin_add(&self, root: &str, name: &str) -> Result<Vec<String>, KuboError> {
        let arguments = [
            ("arg", root),
            ("name", name),
            ("recursive", "true"),
            // Progress reports every half second show that Kubo is still working.
            ("progress", "true"),
            OFFLINE,
        ];
        let mut reply = self.call("pin/add", &arguments).await?;
        let call = reply.call;
        while let Some(line) = reply.line::<PinAdded>().await? {
            if !line.pins.is_empty() {
                return Ok(line.pins);
            }
        }
        Err(KuboError::CutOff { call })
    }

    /// Calls `take` for each recursive pin whose name contains `name`.
    pub(super) async fn pins(
        &self,
        name: &str,
        mut take: impl FnMut(PinLine),
    ) -> Result<(), KuboError> {
        let mut reply = self.pin_ls(("name", name)).await?;
        while let Some(pin) = reply.line().await? {
            take(pin);
        }
        Ok(())
    }

    /// Returns true if a DAG is pinned under any name.
    pub(super) async fn is_pinned(&self, root: &str) -> Result<bool, KuboError> {
        let reply = async {
            let mut reply = self.pin_ls(("arg", root)).await?;
            reply.line::<PinLine>().await
        };
        match reply.await {
            Ok(line) => Ok(line.is_some_and(|pin| pin.cid == root)),
            // Kubo reports an error if the CID is not pinned.
            Err(KuboError::Reported { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    pub(super) async fn pin_rm(&self, root: &str) -> Result<Vec<String>, KuboError> {
        let arguments = [("arg", root), ("recursive", "true")];
        let reply = self.call("pin/rm", &arguments).await?;
        let removed: PinRemoved = reply.object().await?;
        Ok(removed.pins.unwrap_or_default())
    }

    /// Returns true if Kubo has a block in its own store.
    pub(super) async fn has(&self, cid: &str) -> Result<bool, KuboError> {
        match self.call("block/stat", &[("arg", cid), OFFLINE]).await {
            Ok(reply) => {
                let _: IgnoredAny = reply.object().await?;
                Ok(true)
            }
            Err(KuboError::Reported { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Requests a block from Kubo's own store.
    pub(super) async fn block_get(&self, cid: &str) -> Result<Reply<'_>, KuboError> {
        self.call("block/get", &[("arg", cid), OFFLINE]).await
    }

    pub(super) fn stop_if_interrupted(&self) -> Result<(), KuboError> {
        match self.stop.load(Ordering::Relaxed) {
            true => Err(KuboError::Interrupted),
            false => Ok(()),
        }
    }

    async fn pin_ls(&self, filter: Argument<'_>) -> Result<Reply<'_>, KuboError> {
        let arguments = [
            filter,
            ("type", "recursive"),
            ("names", "true"),
            ("stream", "true"),
            OFFLINE,
        ];
        self.call("pin/ls", &arguments).await
    }

    async fn call(
        &self,
        call: &'static str,
        arguments: &[Argument<'_>],
    ) -> Result<Reply<'_>, KuboError> {
        self.send(call, arguments, None, &LastProgress::default())
            .await
    }

    async fn send(
        &self,
        call: &'static str,
        arguments: &[Argument<'_>],
        body: Option<(String, Body)>,
        last_progress: &LastProgress,
    ) -> Result<Reply<'_>, KuboError> {
        let url = format!("{}/{call}", self.endpoint.base);
        let mut request = self.client.post(url).query(arguments);
        if let Some(credentials) = &self.credentials {
            request = credentials.authorize(request);
        }
        if let Some((kind, body)) = body {
            request = request.header(CONTENT_TYPE, kind).body(body);
        }
        let sent = wait_unless_stalled(&self.stop, call, last_progress, request.send()).await?;
        let response = sent.map_err(|error| self.request_error(call, error))?;
        let status = response.status();
        let mut reply = Reply::new(&self.stop, call, http::Response::from(response).into_body());
        match status {
            StatusCode::OK => Ok(reply),
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Err(KuboError::Refused {
                endpoint: self.endpoint.clone(),
                call,
                status: status.as_u16(),
            }),
            StatusCode::INTERNAL_SERVER_ERROR | StatusCode::BAD_REQUEST => {
                let said = reply.all().await?;
                let said: Result<Failure, _> = serde_json::from_slice(&said);
                match said {
                    Ok(Failure { message, .. }) => Err(KuboError::Reported {
                        call,
                        message: printable(&message),
                    }),
                    Err(_) => Err(self.not_kubo(status)),
                }
            }
            _ => Err(self.not_kubo(status)),
        }
    }

    fn not_kubo(&self, status: StatusCode) -> KuboError {
        KuboError::NotKubo {
            endpoint: self.endpoint.clone(),
            why: format!("HTTP status {}", status.as_u16()),
        }
    }

    fn request_error(&self, call: &'static str, error: reqwest::Error) -> KuboError {
        let is_unreachable = error.is_connect();
        // Remove the URL, which only repeats the message.
        let cause: Cause = Box::new(error.without_url());
        if is_unreachable {
            let endpoint = self.endpoint.clone();
            return KuboError::Unreachable { endpoint, cause };
        }
        KuboError::Broken { call, cause }
    }
}

impl fmt::Debug for Rpc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rpc")
            .field("endpoint", &self.endpoint)
            .finish_non_exhaustive()
    }
}

/// CAR in a multipart form.
#[derive(Debug)]
pub(super) struct Car {
    pub(super) kind: String,
    /// Parts of the form. An error aborts the request.
    pub(super) parts: tokio::sync::mpsc::Receiver<Result<Bytes, std::io::Error>>,
}
