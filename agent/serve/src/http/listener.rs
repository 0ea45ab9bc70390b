//! Connects the listener of the agent to the API. Connections without an authenticated request make room for new ones.

use std::{io, mem::ManuallyDrop, path::Path, sync::Arc};

use agent::http::{
    connections::{Client, Connections},
    listener::{self, Responder},
};
use axum::body::Body;
use hyper::{Request, Response, body::Incoming};
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use system::limits;
use tokio::{net::TcpListener, task::JoinSet};
use tokio_rustls::TlsAcceptor;

use super::guard::Guard;
use crate::{
    config::Config,
    error::{Refusal, Result, at},
};

const CONNECTIONS_MAX: u64 = 1024;

/// Reads the certificate and its key, if the configuration names them.
pub(crate) fn tls(config: &Config) -> Result<Option<TlsAcceptor>> {
    let (certificate, key) = match (&config.tls_cert, &config.tls_key) {
        (None, None) => return Ok(None),
        (Some(certificate), Some(key)) => (certificate, key),
        _ => {
            return Err(Refusal::Invalid.with(
                "TLS needs a certificate and its key",
                "set both `tls-cert` and `tls-key`",
            ));
        }
    };
    let invalid = |path: &Path, error: &dyn ToString| at(path)(io::Error::other(error.to_string()));
    let read = |path: &Path| -> Result<_> {
        let bytes = zeroize::Zeroizing::new(std::fs::read(path).map_err(at(path))?);
        Ok(protocol::text::decode_unless_binary(&bytes))
    };
    let chain = CertificateDer::pem_slice_iter(&read(certificate)?)
        .collect::<std::result::Result<_, _>>()
        .map_err(|error| invalid(certificate, &error))?;
    let secret =
        PrivateKeyDer::from_pem_slice(&read(key)?).map_err(|error| invalid(key, &error))?;
    let builder = ServerConfig::builder_with_details(
        Arc::new(rustls::crypto::aws_lc_rs::default_provider()),
        Arc::new(snapshot::clock::TlsClock),
    );
    let built = builder
        .with_safe_default_protocol_versions()
        .and_then(|builder| {
            builder
                .with_no_client_auth()
                .with_single_cert(chain, secret)
        });
    Ok(Some(
        Arc::new(built.map_err(|error| invalid(certificate, &error))?).into(),
    ))
}

/// Serves connections for as long as it is polled.
pub(crate) async fn serve(socket: TcpListener, tls: Option<TlsAcceptor>, guard: Arc<Guard>) {
    // Open connections outlive the listener, so that their requests end while the server drains.
    let mut tasks = ManuallyDrop::new(JoinSet::new());
    let connections = Connections::up_to(connections_max());
    listener::serve(&socket, tls, connections, guard, &mut tasks).await;
}

impl Responder for Guard {
    type Body = Body;

    async fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
        client: Client,
    ) -> Response<Body> {
        let network = client.network();
        // A task of its own completes a change even if the client disconnects.
        let task = tokio::spawn(self.answer(request.map(Body::new), client, network));
        task.await.unwrap_or_else(|_| super::problem::bug())
    }
}

/// Leaves three quarters of the file descriptors to jobs, homes, and connections that are closing.
fn connections_max() -> usize {
    (limits::allow_descriptors(4 * CONNECTIONS_MAX) / 4) as usize
}
