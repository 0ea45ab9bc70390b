//! Witness over HTTP, as in C2SP's `tlog-witness`. `URL/witness` is the prefix for submission and monitoring:
//! `POST add-checkpoint`, and `GET HASH/checkpoint`.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use delivery::rounds::gossip;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{self, HeaderValue},
};
use network::cosign_queue::{CosignQueue, answer_request};
use protocol::{
    gateway::Refusal,
    log::{
        cosignature::CosignerKey,
        witness::{MEDIA_TEXT, REQUEST_SIZE_MAX},
    },
};
use tlog::cosigned_checkpoints;
use tokio::{task::spawn_blocking, time::timeout};

use super::{
    connections::{Busy, Client},
    limits::{REQUEST_TIMEOUT, WITNESS_CALLS_MAX},
    quota::Quota,
    responses::{Body, SentBytes, error_response, set, whole},
};

/// Prefix of the paths.
pub(super) const PREFIX: &str = "/witness/";

const TOO_LONG: Refusal = Refusal {
    status: 413,
    reason: "the request is too long",
};
const SLOW: Refusal = Refusal {
    status: 408,
    reason: "the request did not arrive in time",
};
const BUSY: Refusal = Refusal {
    status: 503,
    reason: "too many cosignature requests",
};

const UNREADABLE: Refusal = Refusal {
    status: 500,
    reason: "cannot read the cosigned checkpoint",
};
const UNDECIDED: Refusal = Refusal {
    status: 500,
    reason: "cannot process the request",
};

/// Answers witness requests of HTTP clients.
#[derive(Debug)]
pub(super) struct Witness {
    home: PathBuf,
    key: CosignerKey,
    cosign_queue: CosignQueue,
    calls: Arc<Quota>,
}

impl Witness {
    pub(super) fn new(home: &Path, key: CosignerKey, cosign_queue: CosignQueue) -> Self {
        Self {
            home: home.to_owned(),
            key,
            cosign_queue,
            calls: Quota::new(WITNESS_CALLS_MAX),
        }
    }

    /// Answers a request for a path below [`PREFIX`].
    pub(super) async fn answer(&self, asked: Request<Incoming>, client: Client) -> Response<Body> {
        let path = asked.uri().path();
        let path = path.strip_prefix(PREFIX).unwrap_or(path);
        let hash = path.strip_suffix("/checkpoint").map(str::to_owned);
        let (method, other) = match &hash {
            _ if path == "add-checkpoint" => (Method::POST, "use POST to submit checkpoints"),
            Some(_) => (Method::GET, "use GET to read cosigned checkpoints"),
            None => return error_response(Refusal::NOT_FOUND),
        };
        if asked.method() != method {
            let mut answer = error_response(Refusal {
                status: 405,
                reason: other,
            });
            set(&mut answer, header::ALLOW, method.as_str());
            return answer;
        }
        let answer = match hash {
            Some(hash) => self.cosigned(hash, client.busy()).await,
            None => self.add_checkpoint(asked, client).await,
        };
        answer.unwrap_or_else(error_response)
    }

    /// Returns the latest checkpoint of a log that this node cosigned.
    async fn cosigned(&self, hash: String, busy: Busy) -> Result<Response<Body>, Refusal> {
        let share = self.calls.try_take(busy.network(), 1).ok_or(BUSY)?;
        let (home, key) = (self.home.clone(), self.key.clone());
        // Move the share into the thread, which continues if the client disconnects.
        let found = spawn_blocking(move || (find_cosigned(&home, &key, &hash), share)).await;
        let (found, _share) = found.map_err(|_| UNREADABLE)?;
        let found = found.map_err(|error| {
            tracing::error!(%error, "cannot read the cosigned checkpoint");
            UNREADABLE
        })?;
        let bytes = found.ok_or(Refusal::NOT_FOUND)?.into_bytes();
        let mut answer = Response::new(sent(bytes, busy));
        set(&mut answer, header::CONTENT_TYPE, MEDIA_TEXT);
        set(&mut answer, header::CACHE_CONTROL, "no-cache");
        set(&mut answer, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
        Ok(answer)
    }

    /// Requests a cosignature for a checkpoint. Slow clients use no shared resources until their whole
    /// request has arrived.
    async fn add_checkpoint(
        &self,
        asked: Request<Incoming>,
        client: Client,
    ) -> Result<Response<Body>, Refusal> {
        let body = Limited::new(asked.into_body(), REQUEST_SIZE_MAX).collect();
        let body = timeout(REQUEST_TIMEOUT, body).await.map_err(|_| SLOW)?;
        let body = body.map_err(|error| match error.is::<LengthLimitError>() {
            true => TOO_LONG,
            false => Refusal::bad("the request is incomplete"),
        })?;
        let busy = client.busy();
        let share = self.calls.try_take(busy.network(), 1).ok_or(BUSY)?;
        let cosign_queue = self.cosign_queue.clone();
        // Move the share into the task: the request is completed even if the client disconnects.
        let decided = tokio::spawn(async move {
            let _share = share;
            answer_request(&cosign_queue, &body.to_bytes()).await
        });
        let said = decided.await.map_err(|_| UNDECIDED)?;
        let mut answer = Response::new(sent(said.body, busy));
        *answer.status_mut() =
            StatusCode::from_u16(said.status).expect("answers have codes of HTTP");
        let headers = answer.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(said.media));
        set(&mut answer, header::CACHE_CONTROL, "no-store");
        set(&mut answer, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
        if said.status == 503 {
            set(&mut answer, header::RETRY_AFTER, "1");
        }
        Ok(answer)
    }
}

/// Looks for a cosignature by the key for members, and then by that for logs of rounds.
fn find_cosigned(home: &Path, key: &CosignerKey, hash: &str) -> io::Result<Option<String>> {
    let mut found = cosigned_checkpoints::find(home, key, hash)?;
    if found.is_none()
        && let Some(other) = gossip::read_witness_key(home).map_err(io::Error::other)?
    {
        found = cosigned_checkpoints::find(home, other.key(), hash)?;
    }
    Ok(found.map(|checkpoint| checkpoint.to_string()))
}

/// Returns a small body. The connection counts as busy until it is sent.
fn sent(bytes: Vec<u8>, busy: Busy) -> Body {
    whole(Bytes::from_owner(SentBytes {
        bytes,
        _busy: Arc::new(busy),
        _share: None,
    }))
}

#[cfg(test)]
mod tests {
    use network::{node::Budgets, shared_blocks::SharedBlocks};
    use protocol::{
        bitswap::Rates,
        log::witness::{MEDIA_SIZE, MEDIA_TEXT},
    };
    use store::Store;

    use super::{
        super::{
            HttpOptions, Server,
            test_witness::{deciding, key, request},
        },
        *,
    };

    const PATH: &str = "/witness/add-checkpoint";

    /// Starts a server for the duration of the test. Returns the URL of a path on it.
    async fn served(home: &tempfile::TempDir, cosign_queue: Option<CosignQueue>) -> String {
        let store = Arc::new(Store::open(home.path(), "test").expect("opens"));
        let options = HttpOptions {
            listen: "0".parse().expect("an address"),
            gateway: false,
        };
        let shared_blocks = Arc::new(SharedBlocks::new(store));
        let upload = Budgets::new(&Rates::default()).upload;
        let witness = cosign_queue.map(|cosign_queue| (key().key().clone(), cosign_queue));
        let server = Server::bind(home.path(), &options, shared_blocks, upload, witness);
        let server = server.await.expect("listens");
        let url = server.url();
        tokio::spawn(async move { server.serve().await });
        url
    }

    #[tokio::test]
    async fn statuses_and_media_types_follow_the_specification() {
        let home = tempfile::tempdir().expect("a directory");
        let url = served(&home, Some(deciding())).await + PATH;
        let client = network::web::client().build().expect("a client");
        let long = "x".repeat(REQUEST_SIZE_MAX + 1);
        for (body, status, media, text) in [
            (
                request(0).to_string(),
                200,
                MEDIA_TEXT,
                "\u{2014} witness.example ",
            ),
            (request(4).to_string(), 409, MEDIA_SIZE, "3\n"),
            (
                "old 0\n".to_owned(),
                400,
                MEDIA_TEXT,
                "malformed witness message",
            ),
            (long, 413, MEDIA_TEXT, "the request is too long"),
        ] {
            let answer = client.post(&url).body(body).send().await.expect("answers");
            assert_eq!(answer.status(), status);
            assert_eq!(answer.headers()[header::CONTENT_TYPE], media);
            let body = answer.text().await.expect("a text");
            assert!(body.starts_with(text), "{body}");
        }
        let answer = client.get(&url).send().await.expect("answers");
        assert_eq!(answer.status(), 405);
        assert_eq!(answer.headers()[header::ALLOW], "POST");
        // The witness has no cosigned checkpoint in its home.
        let nothing = url.replace("add-checkpoint", &format!("{}/checkpoint", "0".repeat(64)));
        let answer = client.get(&nothing).send().await.expect("answers");
        assert_eq!(answer.status(), 404);
        let answer = client.post(&nothing).send().await.expect("answers");
        assert_eq!(answer.status(), 405);
        assert_eq!(answer.headers()[header::ALLOW], "GET");
        for other in ["", "checkpoint", "add-checkpoint/"] {
            let url = url.replace("add-checkpoint", other);
            let answer = client.get(&url).send().await.expect("answers");
            assert_eq!(answer.status(), 404, "{other}");
        }
    }

    #[tokio::test]
    async fn node_without_witness_key_answers_404() {
        let home = tempfile::tempdir().expect("a directory");
        let url = served(&home, None).await + PATH;
        let client = network::web::client().build().expect("a client");
        let answer = client.post(&url).body(request(0).to_string()).send().await;
        assert_eq!(answer.expect("answers").status(), 404);
    }
}
