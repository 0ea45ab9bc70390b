//! Sockets and TLS for the clients of database servers.

mod certificate;
mod heartbeat;
mod pace;
mod pem;
mod transport;

pub(crate) use self::{
    certificate::{Trust, Verifier, decode_certificate, explain},
    heartbeat::{Beat, SILENCE_MAX_S},
    pem::{decode_key, read_all, read_paths, unreadable},
    transport::{Framing, Stop, Transport},
};

/// Error of TLS or of its files.
#[derive(Debug)]
pub(crate) struct Problem {
    pub(crate) message: String,
    pub(crate) hint: String,
}

/// Names that the options of TLS have in the addresses of an engine, for hints.
pub(crate) struct TlsOptionNames {
    pub(crate) roots: &'static str,
    pub(crate) certificate: &'static str,
    pub(crate) revoked: &'static str,
    /// Advice for a server that cannot be reached under a name in its certificate.
    pub(crate) other_host: &'static str,
}

impl Problem {
    fn new(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            hint: hint.into(),
        }
    }
}
