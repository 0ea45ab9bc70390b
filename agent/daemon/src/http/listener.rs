//! Accepts connections, with or without TLS, and passes their requests on.

use std::{error::Error, io, sync::Arc};

use hyper::{
    Request, Response,
    body::{Body, Incoming},
};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::timeout,
};
use tokio_rustls::TlsAcceptor;

use super::{
    connections::{Client, Connections},
    limits::{ACCEPT_RETRY_DELAY, HEADER_TIMEOUT, STEP_TIMEOUT},
    requests::answer_all,
    write_timeout::WriteTimeoutStream,
};

/// Answers the requests of a listener.
pub trait Responder: Send + Sync + 'static {
    type Body: Body<Data: Send, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static;

    fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
        client: Client,
    ) -> impl Future<Output = Response<Self::Body>> + Send;
}

/// Accepts connections for as long as it is polled. Dropping `tasks` closes them.
pub async fn serve(
    listener: &TcpListener,
    tls: Option<TlsAcceptor>,
    connections: Connections,
    responder: Arc<impl Responder>,
    tasks: &mut JoinSet<()>,
) {
    let connections = Arc::new(connections);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = tasks.join_next() => continue,
        };
        let (stream, from) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept an HTTP connection");
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            }
        };
        let Some(connection) = connections.accept(from.ip()) else {
            tracing::debug!(%from, "refused an HTTP connection: too many are open");
            continue;
        };
        let serving = converse(stream, tls.clone(), connection.client(), responder.clone());
        tasks.spawn(async move {
            tokio::select! {
                ended = serving => {
                    if let Err(error) = ended {
                        tracing::debug!(%error, "an HTTP connection failed");
                    }
                }
                () = connection.closed() => tracing::debug!("closed an HTTP connection to make room for another one"),
            }
        });
    }
}

async fn converse(
    stream: TcpStream,
    tls: Option<TlsAcceptor>,
    client: Client,
    responder: Arc<impl Responder>,
) -> io::Result<()> {
    // Send small responses without delay.
    let _ = stream.set_nodelay(true);
    let stream = WriteTimeoutStream::new(stream, STEP_TIMEOUT);
    let answer = |request| responder.clone().respond(request, client.clone());
    let ended = match tls {
        None => answer_all(stream, answer).await,
        Some(tls) => answer_all(timeout(HEADER_TIMEOUT, tls.accept(stream)).await??, answer).await,
    };
    ended.map_err(io::Error::other)
}
