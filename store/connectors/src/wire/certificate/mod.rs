//! Checks the certificate of a server as the stock clients of databases do, which use OpenSSL.
//!
//! The test `postgres::chains` compares the verdicts with those of `psql`.

mod chain;
mod der;
mod explain;
mod host;
mod parsed;
mod restated;
mod revocation;
mod rules;

use std::sync::Arc;

use rustls::{
    CertificateError, DigitallySignedStruct, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, CertificateRevocationListDer, ServerName, UnixTime},
};

pub(crate) use self::explain::explain;
use self::{
    chain::Search,
    host::HostNames,
    parsed::Certificate,
    restated::{Restated, Role},
    revocation::Lists,
};
use super::{Problem, TlsOptionNames};

/// Authorities that may issue the certificate of the server.
#[derive(Debug)]
pub(crate) struct Trust {
    /// Only a self-signed certificate ends a chain. The others serve as intermediates.
    pub(crate) roots: Vec<CertificateDer<'static>>,
    /// If there is any list, each certificate in the chain needs one.
    pub(crate) revoked: Vec<CertificateRevocationListDer<'static>>,
}

#[derive(Debug)]
pub(crate) struct Verifier {
    /// `None` accepts every certificate.
    trust: Option<Trust>,
    /// Host that the certificate must name.
    host: Option<String>,
    provider: Arc<CryptoProvider>,
}

impl Verifier {
    pub(crate) fn new(
        trust: Option<Trust>,
        host: Option<String>,
        provider: Arc<CryptoProvider>,
        names: &TlsOptionNames,
    ) -> Result<Self, Problem> {
        if let Some(trust) = &trust
            && !parse_all(&trust.roots).any(|root| root.is_self_signed())
        {
            let hint = format!(
                "add the certificate of the topmost authority to the file in {}",
                names.roots
            );
            return Err(Problem::new(
                "none of the trusted certificates is a root",
                hint,
            ));
        }
        Ok(Self {
            trust,
            host,
            provider,
        })
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(trust) = &self.trust else {
            return Ok(ServerCertVerified::assertion());
        };
        let algorithms = self.provider.signature_verification_algorithms.all;
        let seconds = now.as_secs().cast_signed();
        let lists =
            (!trust.revoked.is_empty()).then(|| Lists::new(&trust.revoked, algorithms, seconds));
        let server = Certificate::parse(end_entity)?;
        let names = HostNames::of(&server);
        let search = Search {
            server: &server,
            names: &names.implied(self.host.as_deref()),
            sent: &parse_all(intermediates).collect::<Vec<_>>(),
            trusted: &parse_all(&trust.roots).collect::<Vec<_>>(),
            algorithms,
            now,
        };
        search.run(|chain| {
            rules::check(chain, seconds)?;
            lists.as_ref().map_or(Ok(()), |lists| lists.check(chain))
        })?;
        if let Some(host) = &self.host {
            names.check(host, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let mut schemes = self
            .provider
            .signature_verification_algorithms
            .mapping
            .iter();
        let found = schemes.find(|(scheme, _)| *scheme == signed.scheme);
        let algorithms = found.map_or(&[][..], |(_, algorithms)| algorithms);
        match Certificate::parse(certificate)?.has_signed(algorithms, message, signed.signature()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = Certificate::parse(certificate)?.key();
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &key, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &self.provider.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}

/// Decodes bytes as a certificate and restates it, for the fuzzer.
pub(crate) fn decode_certificate(input: &[u8]) {
    let Ok(original) = Certificate::parse(input) else {
        return;
    };
    drop(rules::check(
        &[&original, &original],
        original.x509.validity.not_before.timestamp(),
    ));
    let names = &HostNames::of(&original).implied(None);
    for role in [Role::Server { names }, Role::Authority] {
        if let Some(copy) = Restated::new(&original, role) {
            let parts = der::members(&copy.der).expect("a copy is in DER");
            assert_eq!(der::encode(der::SEQUENCE, &parts), *copy.der);
        }
    }
}

fn parse_all<'a>(all: &'a [CertificateDer<'a>]) -> impl Iterator<Item = Certificate<'a>> {
    all.iter().filter_map(|der| Certificate::parse(der).ok())
}
