//! TCP relay on loopback in front of a real server, which can add TLS or interrupt connections.

use std::{
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    runtime::{Builder, Runtime},
    sync::watch,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivateKeyDer},
};

/// Direction of the traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Up,
    Down,
}

/// An action that runs once, after a number of bytes in one direction, counted over all connections.
pub struct Break {
    pub way: Direction,
    /// Number of bytes.
    pub after: u64,
    /// The action. Afterwards, the relay closes the connection, unless it was created with [`Relay::hanging`].
    pub what: Box<dyn FnOnce() + Send>,
}

/// A running relay. Dropping it stops the relay.
#[derive(Debug)]
pub struct Relay {
    pub address: SocketAddr,
    /// For TLS, the certificate that clients must trust, in PEM format.
    pub certificate: Option<String>,
    counted: Arc<[AtomicU64; 2]>,
    broken: Arc<AtomicBool>,
    is_stalled: watch::Sender<bool>,
    _runtime: Runtime,
}

struct Shared {
    hold: bool,
    broken: Arc<AtomicBool>,
    target: SocketAddr,
    tls: Option<TlsAcceptor>,
    counted: Arc<[AtomicU64; 2]>,
    breaks: Mutex<Option<Break>>,
    is_stalled: watch::Receiver<bool>,
}

impl Relay {
    /// Starts a relay that forwards everything until `breaks` is due.
    #[must_use]
    pub fn breaking(target: SocketAddr, breaks: Option<Break>) -> Self {
        Self::start(target, None, breaks)
    }

    /// Starts a relay that keeps the connection open after the action.
    #[must_use]
    pub fn hanging(target: SocketAddr, breaks: Break) -> Self {
        let hold = true;
        Self::with(target, None, Some(breaks), hold)
    }

    /// Returns true if the action has run.
    #[must_use]
    pub fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Acquire)
    }

    /// Starts a relay that accepts TLS connections as `localhost`, with a self-signed certificate.
    #[must_use]
    pub fn tls(target: SocketAddr) -> Self {
        Self::tls_with(target, |_| {})
    }

    /// As [`Relay::tls`], with changes to the certificate.
    #[must_use]
    pub fn tls_with(
        target: SocketAddr,
        change: impl FnOnce(&mut rcgen::CertificateParams),
    ) -> Self {
        let mut params = rcgen::CertificateParams::new(["localhost".to_owned()]).expect("a name");
        change(&mut params);
        let pair = rcgen::KeyPair::generate().expect("a key");
        let made = params.self_signed(&pair).expect("is made");
        let key = PrivateKeyDer::Pkcs8(pair.serialize_der().into());
        let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(vec![made.der().clone()], key)
            .expect("a certificate with its key");
        let tls = (TlsAcceptor::from(Arc::new(config)), made.pem());
        Self::start(target, Some(tls), None)
    }

    fn start(
        target: SocketAddr,
        tls: Option<(TlsAcceptor, String)>,
        breaks: Option<Break>,
    ) -> Self {
        Self::with(target, tls, breaks, false)
    }

    fn with(
        target: SocketAddr,
        tls: Option<(TlsAcceptor, String)>,
        breaks: Option<Break>,
        hold: bool,
    ) -> Self {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let listener = runtime
            .block_on(TcpListener::bind("127.0.0.1:0"))
            .expect("binds");
        let address = listener.local_addr().expect("an address");
        let (tls, certificate) = tls.unzip();
        let counted = Arc::new([AtomicU64::new(0), AtomicU64::new(0)]);
        let broken = Arc::new(AtomicBool::new(false));
        let is_stalled = watch::Sender::new(false);
        let shared = Arc::new(Shared {
            hold,
            broken: broken.clone(),
            target,
            tls,
            counted: counted.clone(),
            breaks: Mutex::new(breaks),
            is_stalled: is_stalled.subscribe(),
        });
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(shared.clone().carry(client));
            }
        });
        Self {
            address,
            certificate,
            counted,
            broken,
            is_stalled,
            _runtime: runtime,
        }
    }

    /// Holds back all bytes and the ends of connections, as a broken network does.
    pub fn stall(&self) {
        self.is_stalled.send_replace(true);
    }

    /// Forwards again, also what was held back.
    pub fn resume(&self) {
        self.is_stalled.send_replace(false);
    }

    /// Returns the number of bytes forwarded in one direction.
    #[must_use]
    pub fn counted(&self, way: Direction) -> u64 {
        self.counted[way as usize].load(Ordering::Relaxed)
    }
}

impl Shared {
    async fn carry(self: Arc<Self>, client: TcpStream) {
        let Ok(server) = TcpStream::connect(self.target).await else {
            return;
        };
        for stream in [&client, &server] {
            let _ = stream.set_nodelay(true);
        }
        match &self.tls {
            None => self.both(client, server).await,
            Some(tls) => {
                if let Ok(client) = tls.accept(client).await {
                    self.both(client, server).await;
                }
            }
        }
    }

    async fn both(&self, client: impl AsyncRead + AsyncWrite, server: TcpStream) {
        let (from_client, to_client) = tokio::io::split(client);
        let (from_server, to_server) = server.into_split();
        tokio::select! {
            _ = self.one(Direction::Up, from_client, to_server) => {}
            _ = self.one(Direction::Down, from_server, to_client) => {}
        }
    }

    async fn one(
        &self,
        way: Direction,
        from: impl AsyncRead,
        to: impl AsyncWrite,
    ) -> std::io::Result<()> {
        let (mut from, mut to) = (std::pin::pin!(from), std::pin::pin!(to));
        let mut buffer = vec![0; 16 << 10];
        let mut is_stalled = self.is_stalled.clone();
        loop {
            let len = from.read(&mut buffer).await?;
            let _ = is_stalled.wait_for(|is_stalled| !*is_stalled).await;
            if len == 0 {
                return to.shutdown().await;
            }
            let count = self.counted[way as usize].fetch_add(len as u64, Ordering::Relaxed);
            let due = {
                let mut breaks = self.breaks.lock().expect("not poisoned");
                breaks.take_if(|b| b.way == way && count + len as u64 > b.after)
            };
            if let Some(due) = due {
                (due.what)();
                self.broken.store(true, Ordering::Release);
                if !self.hold {
                    return Ok(());
                }
            }
            to.write_all(&buffer[..len]).await?;
        }
    }
}
