//! HTTP server of an agent: accepts connections, limits them, and routes requests.
//!
//! The [`gateway`] serves `/ipfs/` if it is enabled. `/log/` serves the logs of the node, and `/witness/` the
//! requests to it as a witness.

pub mod connections;
pub mod gateway;
pub mod limits;
pub mod listener;
mod log;
mod quota;
mod requests;
mod responses;
#[cfg(test)]
mod test_witness;
mod witness;
mod write_timeout;

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    str::FromStr,
    sync::Arc,
};

use connections::{Client, Connections};
use gateway::Gateway;
use hyper::{Method, Request, Response, body::Incoming};
use log::Logs;
use network::{cosign_queue::CosignQueue, node::Budget, shared_blocks::SharedBlocks};
use protocol::{gateway::Refusal, log::cosignature::CosignerKey};
use responses::{Body, error_response};
use tokio::{net::TcpListener, task::JoinSet};
use witness::Witness;

const WRONG_METHOD: Refusal = Refusal {
    status: 405,
    reason: "only GET and HEAD are supported",
};

/// Options of the HTTP server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HttpOptions {
    pub listen: HttpAddress,
    /// Serves public snapshots below `/ipfs/`.
    pub gateway: bool,
}

/// Listening address: `IP:PORT`, or `PORT` on loopback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HttpAddress(pub SocketAddr);

/// Error for an invalid listening address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid address: use IP:PORT or PORT, for example 127.0.0.1:8080, [::1]:8080 or 8080")]
pub struct HttpAddressError;

impl FromStr for HttpAddress {
    type Err = HttpAddressError;

    fn from_str(text: &str) -> Result<Self, HttpAddressError> {
        let port = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        text.parse()
            .or_else(|_| text.parse().map(port))
            .map(Self)
            .map_err(|_| HttpAddressError)
    }
}

/// Error when the HTTP server starts.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address}")]
pub struct HttpError {
    pub address: SocketAddr,
    #[source]
    pub cause: io::Error,
}

/// Listening HTTP server.
#[derive(Debug)]
pub(crate) struct Server {
    listener: TcpListener,
    address: SocketAddr,
    routes: Arc<Routes>,
}

/// Request handlers.
#[derive(Debug)]
struct Routes {
    gateway: Option<Arc<Gateway>>,
    logs: Logs,
    witness: Option<Witness>,
}

impl Server {
    /// Starts listening. Served blocks draw on `upload`. If the node is a witness, `witness` contains its
    /// public key and the channel for cosignature requests.
    pub(crate) async fn bind(
        home: &Path,
        options: &HttpOptions,
        shared_blocks: Arc<SharedBlocks>,
        upload: Budget,
        witness: Option<(CosignerKey, CosignQueue)>,
    ) -> Result<Self, HttpError> {
        let HttpAddress(address) = options.listen;
        let failed = |cause| HttpError { address, cause };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let gateway = options
            .gateway
            .then(|| Arc::new(Gateway::new(shared_blocks, upload)));
        Ok(Self {
            listener,
            address,
            routes: Arc::new(Routes {
                gateway,
                logs: Logs::new(home),
                witness: witness.map(|(key, cosign_queue)| Witness::new(home, key, cosign_queue)),
            }),
        })
    }

    /// Returns the URL of the server.
    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Serves requests for as long as it is polled. Dropping the future closes all connections.
    pub(crate) async fn serve(&self) {
        let (connections, routes) = (Connections::default(), self.routes.clone());
        listener::serve(
            &self.listener,
            None,
            connections,
            routes,
            &mut JoinSet::new(),
        )
        .await;
    }
}

impl listener::Responder for Routes {
    type Body = Body;

    async fn respond(self: Arc<Self>, asked: Request<Incoming>, client: Client) -> Response<Body> {
        let path = asked.uri().path();
        let of_witness = path.starts_with(witness::PREFIX);
        if let Some(witness) = self.witness.as_ref().filter(|_| of_witness) {
            return witness.answer(asked, client).await;
        }
        let gateway = self
            .gateway
            .as_ref()
            .filter(|_| path.starts_with("/ipfs/") || path.starts_with("/ipns/"));
        let of_log = path.strip_prefix(log::PREFIX);
        let is_read = matches!(*asked.method(), Method::GET | Method::HEAD);
        match (gateway, of_log) {
            (Some(gateway), _) => gateway.answer(&asked, client.busy()).await,
            (None, Some(_)) if !is_read => error_response(WRONG_METHOD),
            (None, Some(path)) => self.logs.answer(&asked, path, client.busy()).await,
            (None, None) => error_response(Refusal::NOT_FOUND),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_without_address_means_loopback() {
        let parse = |text: &str| text.parse().map(|HttpAddress(address)| address.to_string());
        assert_eq!(parse("8080").as_deref(), Ok("127.0.0.1:8080"));
        assert_eq!(parse("0.0.0.0:0").as_deref(), Ok("0.0.0.0:0"));
        assert_eq!(parse("[::1]:80").as_deref(), Ok("[::1]:80"));
        for bad in ["", ":8080", "localhost:8080", "127.0.0.1", "70000"] {
            assert_eq!(parse(bad), Err(HttpAddressError), "{bad}");
        }
    }
}
