//! Accepts connections, with or without TLS. Connections without an authenticated request make room for new ones.

use std::{io, path::Path, sync::Arc};

use agent::http::{
    connections::{Connection, Connections, Network},
    limits::{ACCEPT_RETRY_DELAY, HEADER_TIMEOUT, STEP_TIMEOUT},
    requests,
    write_timeout::WriteTimeoutStream,
};
use axum::body::Body;
use hyper::{Request, body::Incoming};
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use system::limits;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
    time::timeout,
};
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
pub(crate) async fn serve(listener: TcpListener, tls: Option<TlsAcceptor>, guard: Arc<Guard>) {
    let connections = Arc::new(Connections::up_to(connections_max()));
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };
        let Some(connection) = connections.accept(from.ip()) else {
            continue;
        };
        // Send small responses without delay.
        let _ = stream.set_nodelay(true);
        let (stream, network) = (
            WriteTimeoutStream::new(stream, STEP_TIMEOUT),
            Network::of(from.ip()),
        );
        let (tls, guard) = (tls.clone(), guard.clone());
        tokio::spawn(async move {
            let serving = async {
                match tls {
                    None => answer(stream, &connection, network, guard).await,
                    Some(tls) => {
                        answer(
                            timeout(HEADER_TIMEOUT, tls.accept(stream))
                                .await
                                .ok()?
                                .ok()?,
                            &connection,
                            network,
                            guard,
                        )
                        .await
                    }
                }
            };
            tokio::select! {
                _ = serving => {}
                () = connection.closed() => {}
            }
        });
    }
}

async fn answer(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send,
    connection: &Connection,
    network: Network,
    guard: Arc<Guard>,
) -> Option<()> {
    let answer = |request: Request<Incoming>| {
        // A task of its own completes a change even if the client disconnects.
        let task = tokio::spawn(guard.clone().answer(
            request.map(Body::new),
            connection.client(),
            network,
        ));
        async { task.await.unwrap_or_else(|_| super::problem::bug()) }
    };
    requests::answer_all(stream, answer).await.ok()
}

/// Leaves three quarters of the file descriptors to jobs, homes, and connections that are closing.
fn connections_max() -> usize {
    (limits::allow_descriptors(4 * CONNECTIONS_MAX) / 4) as usize
}
