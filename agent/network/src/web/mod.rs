//! HTTP client helpers: no redirects, no proxies, cancellation, and an error if a transfer stalls.

mod bundle;
mod proxies;
mod system_roots;

use std::{
    error::Error,
    io,
    net::IpAddr,
    pin::pin,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use reqwest::{ClientBuilder, Url, redirect::Policy};
use rustls::{ClientConfig, ConfigBuilder, WantsVerifier, crypto::aws_lc_rs};
use snapshot::clock;
use tokio::runtime::{Builder, Runtime};

pub use self::proxies::{NoProxy, proxy_url};
use self::{bundle::Bundle, system_roots::SystemRoots};

/// Number of threads that serve the connections of all clients.
const CLIENT_THREADS: usize = 2;
/// Timeout for connecting.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time without any progress after which a transfer counts as stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
/// Interval for checking whether the user wants to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum number of characters of untrusted text in a message.
const PRINTABLE_LEN_MAX: usize = 300;

/// Cause of an error of the HTTP client.
pub type Cause = Box<dyn Error + Send + Sync>;

/// Returns a builder for clients that follow no redirects, so that no secret goes elsewhere, and use no proxies.
pub fn client() -> ClientBuilder {
    let roots = Arc::new(SystemRoots::new());
    let tls = tls().dangerous().with_custom_certificate_verifier(roots);
    client_with(tls.with_no_client_auth())
}

/// As [`client`], but trusts the certificates in a PEM text in place of those of the system.
pub fn client_trusting(pem: &str) -> Result<ClientBuilder, Cause> {
    let bundle = Arc::new(Bundle::parse(pem)?);
    let tls = tls().dangerous().with_custom_certificate_verifier(bundle);
    Ok(client_with(tls.with_no_client_auth()))
}

fn client_with(mut tls: ClientConfig) -> ClientBuilder {
    tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    reqwest::Client::builder()
        .use_preconfigured_tls(tls)
        .redirect(Policy::none())
        .no_proxy()
        .connect_timeout(CONNECT_TIMEOUT)
        .user_agent(concat!("souverain/", env!("CARGO_PKG_VERSION")))
}

/// Returns the runtime on which all blocking HTTP clients of the process run their requests. The first call starts it.
///
/// A node has a runtime of its own, because its tasks must end with it.
pub fn runtime() -> io::Result<&'static Runtime> {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    if let Some(runtime) = RUNTIME.get() {
        return Ok(runtime);
    }
    let runtime = Builder::new_multi_thread()
        .worker_threads(CLIENT_THREADS)
        .thread_name("client")
        .enable_all()
        .build()?;
    Ok(RUNTIME.get_or_init(|| runtime))
}

/// The default clock of rustls panics before 1970. [`clock::TlsClock`] does not, and no certificate is valid at that time.
fn tls() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    ClientConfig::builder_with_details(provider, Arc::new(clock::TlsClock))
        .with_safe_default_protocol_versions()
        .expect("aws-lc has cipher suites for all versions")
}

/// Time of the last progress of a transfer.
#[derive(Debug)]
pub struct LastProgress {
    time: Mutex<Instant>,
    timeout: OnceLock<Duration>,
}

impl Default for LastProgress {
    fn default() -> Self {
        Self {
            time: Mutex::new(Instant::now()),
            timeout: OnceLock::new(),
        }
    }
}

impl LastProgress {
    pub fn update(&self) {
        *self.time.lock().expect("no panic while it is held") = Instant::now();
    }

    /// Replaces the default time after which the transfer counts as stalled. Only the first call has an effect.
    pub fn set_timeout(&self, timeout: Duration) {
        self.timeout.get_or_init(|| timeout);
    }

    fn elapsed(&self) -> Duration {
        self.time
            .lock()
            .expect("no panic while it is held")
            .elapsed()
    }
}

/// Reason for giving up on a transfer.
#[derive(Clone, Copy, Debug)]
pub enum WaitError {
    /// No progress for this long.
    Stalled(Duration),
    /// The user asked to stop.
    Interrupted,
}

/// Waits for a future until it completes, its transfer stalls, or the user asks to stop.
pub async fn wait_unless_stalled<T>(
    stop: &Arc<AtomicBool>,
    last_progress: &LastProgress,
    awaited: impl Future<Output = T>,
) -> Result<T, WaitError> {
    let mut awaited = pin!(awaited);
    loop {
        tokio::select! {
            biased;
            done = &mut awaited => return Ok(done),
            () = tokio::time::sleep(POLL_INTERVAL) => {}
        }
        if stop.load(Ordering::Relaxed) {
            return Err(WaitError::Interrupted);
        }
        let quiet = last_progress.elapsed();
        if quiet > *last_progress.timeout.get().unwrap_or(&STALL_TIMEOUT) {
            return Err(WaitError::Stalled(quiet));
        }
    }
}

/// Returns true if requests to a URL stay within this machine.
pub fn is_local(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    let ip: Result<IpAddr, _> = host.trim_matches(['[', ']']).parse();
    host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
}

/// Returns true if a request has failed because the certificate of the server is not trusted. No retry changes that.
#[must_use]
pub fn is_untrusted(error: &(dyn Error + 'static)) -> bool {
    if let Some(error) = error.downcast_ref::<io::Error>() {
        // Its `source` skips the error that it wraps.
        return error.get_ref().is_some_and(|inner| is_untrusted(inner));
    }
    matches!(
        error.downcast_ref(),
        Some(rustls::Error::InvalidCertificate(_))
    ) || error.source().is_some_and(is_untrusted)
}

/// Truncates untrusted text and replaces its control characters.
pub fn printable(text: &str) -> String {
    let plain = |c: char| if c.is_control() { ' ' } else { c };
    let cut: String = text.chars().take(PRINTABLE_LEN_MAX).map(plain).collect();
    cut.trim().to_owned()
}
