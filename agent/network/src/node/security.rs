//! Authentication and encryption of streams, with TLS 1.3 or Noise.

use std::{env, ops::Range};

use libp2p::{
    PeerId,
    core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo},
    futures::{
        AsyncRead, AsyncWrite, FutureExt, TryFutureExt,
        future::{BoxFuture, Either},
    },
    identity::Keypair,
    noise, tls,
};
use snapshot::clock;

use super::NodeError;

/// Variable that names a file to which libp2p writes the keys of all TLS sessions.
const KEY_LOG_VARIABLE: &str = "SSLKEYLOGFILE";
/// Years in which the certificates of libp2p are valid: 1975 to 4095, in seconds since 1970.
const CERTIFICATES_VALID: Range<i64> = 157_766_400..67_090_118_400;

/// Reason why a node uses neither TLS nor QUIC, but only TCP with Noise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoTls {
    #[error(
        "{KEY_LOG_VARIABLE} is set, and libp2p would write the keys of its sessions to that file"
    )]
    KeyLog,
    #[error(
        "the system clock shows a year before 1975 or after 4095, in which no certificate of libp2p is valid"
    )]
    Clock,
}

/// Checks that the TLS of libp2p can be used. Merely configuring it would create the file of keys.
pub(super) fn check_tls() -> Result<(), NoTls> {
    if env::var_os(KEY_LOG_VARIABLE).is_some() {
        return Err(NoTls::KeyLog);
    }
    match CERTIFICATES_VALID.contains(&clock::now().as_second()) {
        true => Ok(()),
        false => Err(NoTls::Clock),
    }
}

/// Offers TLS first, because its key exchange resists quantum computers.
#[derive(Clone)]
pub(super) struct Security {
    tls: Option<tls::Config>,
    noise: noise::Config,
}

/// Error when a stream is secured.
#[derive(Debug, thiserror::Error)]
pub(super) enum SecurityError {
    #[error(transparent)]
    Tls(tls::UpgradeError),
    #[error(transparent)]
    Noise(noise::Error),
}

type Secured<C> = (PeerId, Either<tls::TlsStream<C>, noise::Output<C>>);

impl Security {
    /// Prepares the protocols with the key of the node.
    pub(super) fn new(key: &Keypair) -> Result<Self, NodeError> {
        let tls = check_tls().ok().map(|()| tls::Config::new(key));
        Ok(Self {
            tls: tls.transpose().map_err(NodeError::Tls)?,
            noise: noise::Config::new(key).map_err(NodeError::Noise)?,
        })
    }
}

impl UpgradeInfo for Security {
    type Info = &'static str;
    type InfoIter = Vec<&'static str>;

    fn protocol_info(&self) -> Self::InfoIter {
        let tls = self.tls.iter().flat_map(UpgradeInfo::protocol_info);
        tls.chain(self.noise.protocol_info()).collect()
    }
}

impl<C> InboundConnectionUpgrade<C> for Security
where
    C: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    type Output = Secured<C>;
    type Error = SecurityError;
    type Future = BoxFuture<'static, Result<Secured<C>, SecurityError>>;

    fn upgrade_inbound(self, stream: C, info: Self::Info) -> Self::Future {
        match self.tls.filter(|tls| is_named(tls, info)) {
            Some(tls) => (tls.upgrade_inbound(stream, info))
                .map_ok(|(peer, stream)| (peer, Either::Left(stream)))
                .map_err(SecurityError::Tls)
                .boxed(),
            None => (self.noise.upgrade_inbound(stream, info))
                .map_ok(|(peer, stream)| (peer, Either::Right(stream)))
                .map_err(SecurityError::Noise)
                .boxed(),
        }
    }
}

impl<C> OutboundConnectionUpgrade<C> for Security
where
    C: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    type Output = Secured<C>;
    type Error = SecurityError;
    type Future = BoxFuture<'static, Result<Secured<C>, SecurityError>>;

    fn upgrade_outbound(self, stream: C, info: Self::Info) -> Self::Future {
        match self.tls.filter(|tls| is_named(tls, info)) {
            Some(tls) => (tls.upgrade_outbound(stream, info))
                .map_ok(|(peer, stream)| (peer, Either::Left(stream)))
                .map_err(SecurityError::Tls)
                .boxed(),
            None => (self.noise.upgrade_outbound(stream, info))
                .map_ok(|(peer, stream)| (peer, Either::Right(stream)))
                .map_err(SecurityError::Noise)
                .boxed(),
        }
    }
}

fn is_named(tls: &tls::Config, protocol: &str) -> bool {
    tls.protocol_info().any(|name| name == protocol)
}
