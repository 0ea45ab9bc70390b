//! Verifies servers with the certificates of the system.
//!
//! Reading these takes longer than a small delivery, and a round makes several clients for each tenant. So all clients share
//! them, and only a handshake reads them.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{self, CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
};

/// Time after which a running server sees that a certificate was added or removed.
const CACHE_AGE_MAX: Duration = Duration::from_secs(10);

static CACHE: Mutex<Option<(Instant, Arc<WebPkiServerVerifier>)>> = Mutex::new(None);

#[derive(Debug)]
pub(super) struct SystemRoots {
    provider: Arc<CryptoProvider>,
}

impl SystemRoots {
    pub(super) fn new() -> Self {
        Self {
            provider: Arc::new(aws_lc_rs::default_provider()),
        }
    }

    fn verifier(&self) -> Result<Arc<WebPkiServerVerifier>, Error> {
        let mut cache = CACHE.lock().expect("no panic while it is held");
        if let Some((read_at, verifier)) = &*cache
            && read_at.elapsed() < CACHE_AGE_MAX
        {
            return Ok(verifier.clone());
        }
        let found = rustls_native_certs::load_native_certs();
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(found.certs);
        let verifier =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), self.provider.clone())
                .build()
                .map_err(|_| CertificateError::UnknownIssuer)?;
        // An error can be a passing lack of file descriptors.
        if found.errors.is_empty() {
            *cache = Some((Instant::now(), verifier.clone()));
        }
        Ok(verifier)
    }
}

impl ServerCertVerifier for SystemRoots {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verifier()?
            .verify_server_cert(own, chain, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        crypto::verify_tls12_signature(message, own, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        crypto::verify_tls13_signature(message, own, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &self.provider.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}
