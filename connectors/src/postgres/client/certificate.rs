//! Checks the certificate of a server as libpq does.
//!
//! The rules of the web are stricter in three ways that the manual of PostgreSQL leads into: they refuse a certificate that is
//! its own authority, one of version 1, and a host name that stands only in the common name.

use std::{net::IpAddr, sync::Arc};

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, verify_tls13_signature_with_raw_key},
    pki_types::{
        CertificateDer, CertificateRevocationListDer, ServerName, SignatureVerificationAlgorithm,
        SubjectPublicKeyInfoDer, UnixTime,
    },
};
use sha2::{Digest, Sha256, Sha384, Sha512};
use x509_parser::{
    extensions::{GeneralName, ParsedExtension},
    prelude::{FromDer, X509Certificate, X509Version},
    signature_algorithm::SignatureAlgorithm,
};

use crate::postgres::failure::Failure;

/// Maximum number of certificates between that of the server and a root.
const INTERMEDIATES_MAX: u32 = 6;

/// Authorities that may issue the certificate of the server.
#[derive(Debug)]
pub(super) struct Trust {
    pub(super) roots: Vec<CertificateDer<'static>>,
    pub(super) revoked: Vec<CertificateRevocationListDer<'static>>,
    /// True for the public authorities, whose certificates all follow the rules of the web.
    pub(super) is_system: bool,
}

#[derive(Debug)]
pub(super) struct Verifier {
    /// `None` accepts every certificate.
    trust: Option<(Trust, Arc<WebPkiServerVerifier>)>,
    /// Host that the certificate must name.
    host: Option<String>,
    provider: Arc<CryptoProvider>,
}

impl Verifier {
    pub(super) fn new(
        trust: Option<Trust>,
        host: Option<String>,
        provider: Arc<CryptoProvider>,
    ) -> Result<Self, Failure> {
        let with_verifier = |trust: Trust| {
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(trust.roots.iter().cloned());
            let web = WebPkiServerVerifier::builder_with_provider(store.into(), provider.clone())
                .with_crls(trust.revoked.iter().cloned())
                .enforce_revocation_expiration();
            web.build().map(|web| (trust, web)).map_err(|error| {
                let message = format!(
                    "cannot use the root certificates or their lists of revoked ones: {error}"
                );
                Failure::new(message, "check the files in sslrootcert and sslcrl")
            })
        };
        Ok(Self {
            trust: trust.map(with_verifier).transpose()?,
            host,
            provider,
        })
    }

    /// Follows the issuers of a certificate that the rules of the web cannot read, up to a root.
    fn check_issuers(
        &self,
        server: &X509Certificate<'_>,
        sent: &[X509Certificate<'_>],
        roots: &[X509Certificate<'_>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let usage = server.extended_key_usage().ok().flatten();
        if usage.is_some_and(|usage| !usage.value.server_auth) {
            return Err(CertificateError::InvalidPurpose);
        }
        let mut current = server;
        for below in 0..=INTERMEDIATES_MAX + 1 {
            check_alone(current, now)?;
            if roots.contains(current) {
                return Ok(());
            }
            let algorithms = self.provider.signature_verification_algorithms.all;
            let is_issuer = |issuer: &&X509Certificate<'_>| {
                let (signed, signature) =
                    (current.tbs_certificate.as_ref(), &current.signature_value);
                issuer.subject() == current.issuer()
                    && has_signed(issuer, algorithms, signed, &signature.data)
            };
            // Old roots have no extensions.
            let is_root = |root: &&X509Certificate<'_>| {
                root.version() == X509Version::V1 && root.subject() == root.issuer()
                    || may_issue(root, below)
            };
            let others = sent.iter().filter(|other| may_issue(other, below));
            let issuer = roots.iter().filter(is_root).chain(others).find(is_issuer);
            current = issuer.ok_or(CertificateError::UnknownIssuer)?;
        }
        Err(CertificateError::UnknownIssuer)
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some((trust, web)) = &self.trust else {
            return Ok(ServerCertVerified::assertion());
        };
        let verified = web.verify_server_cert(end_entity, intermediates, name, ocsp_response, now);
        if trust.is_system {
            return verified;
        }
        let server = parse(end_entity)?;
        let (sent, roots) = (parse_all(intermediates), parse_all(&trust.roots));
        let is_unusual = server.version() == X509Version::V1 || server.is_ca();
        match verified {
            // The name is checked last, so the issuers are right.
            Ok(_)
            | Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => {}
            Err(_) if is_unusual && !trust.revoked.is_empty() => {
                return Err(CertificateError::UnknownRevocationStatus.into());
            }
            Err(_) if is_unusual => self.check_issuers(&server, &sent, &roots, now)?,
            Err(error) => return Err(error),
        }
        // Limits of an authority's names are not applied to a common name.
        let is_limited =
            |issuer: &X509Certificate<'_>| !matches!(issuer.name_constraints(), Ok(None));
        let uses_common_name = !sent.iter().chain(&roots).any(is_limited);
        if let Some(host) = &self.host {
            check_name(&server, host, uses_common_name, name)?;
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
        match has_signed(
            &parse(certificate)?,
            algorithms,
            message,
            signed.signature(),
        ) {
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
        let certificate = parse(certificate)?;
        let key = SubjectPublicKeyInfoDer::from(certificate.public_key().raw);
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &key, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &self.provider.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}

/// Returns the hash of a certificate for channel binding (RFC 5929), or `None` if its signature has no known hash function.
pub(super) fn end_point(der: &CertificateDer<'_>) -> Option<Vec<u8>> {
    let algorithm = parse(der).ok()?.signature_algorithm;
    let id = match SignatureAlgorithm::try_from(&algorithm) {
        Ok(SignatureAlgorithm::RSASSA_PSS(pss)) => pss.hash_algorithm_oid().to_id_string(),
        _ => algorithm.algorithm.to_id_string(),
    };
    // RSA, ECDSA, and the hash function alone. SHA-256 replaces MD5 and SHA-1.
    Some(match id.as_str() {
        "1.2.840.113549.1.1.4"
        | "1.2.840.113549.1.1.5"
        | "1.2.840.10045.4.1"
        | "1.3.14.3.2.26"
        | "1.2.840.113549.1.1.11"
        | "1.2.840.10045.4.3.2"
        | "2.16.840.1.101.3.4.2.1" => Sha256::digest(der).to_vec(),
        "1.2.840.113549.1.1.12" | "1.2.840.10045.4.3.3" | "2.16.840.1.101.3.4.2.2" => {
            Sha384::digest(der).to_vec()
        }
        "1.2.840.113549.1.1.13" | "1.2.840.10045.4.3.4" | "2.16.840.1.101.3.4.2.3" => {
            Sha512::digest(der).to_vec()
        }
        _ => return None,
    })
}

/// Returns the cause of a failed handshake, and the next step.
pub(super) fn explain(error: &Error) -> Failure {
    use CertificateError as E;
    let Error::InvalidCertificate(cause) = error else {
        let hint = match error {
            Error::AlertReceived(_) => {
                "the server has refused: check the client certificate (sslcert), and the log of the server"
            }
            _ => "check that the server supports TLS 1.2 or 1.3, and see its log",
        };
        return Failure::new(format!("TLS failed: {error}"), hint);
    };
    let clock = "renew the certificate, or correct the clock of this machine";
    let (problem, hint) = match cause {
        E::Expired | E::ExpiredContext { .. } => ("has expired".to_owned(), clock),
        E::NotValidYet | E::NotValidYetContext { .. } => ("is not valid yet".to_owned(), clock),
        E::UnknownIssuer | E::BadSignature => (
            "is not signed by a trusted authority".to_owned(),
            "set sslrootcert to the file with the certificate of the server's authority; providers offer it for download",
        ),
        E::NotValidForNameContext { presented, .. } => (
            format!(
                "does not match the host name; it is for: {}",
                presented.join(", ")
            ),
            "connect with a name in the certificate; hostaddr can still give the address",
        ),
        E::Revoked => ("is revoked".to_owned(), "give the server a new certificate"),
        E::UnknownRevocationStatus
        | E::ExpiredRevocationList
        | E::ExpiredRevocationListContext { .. } => (
            "cannot be checked for revocation".to_owned(),
            "sslcrl needs a current list from each authority, and the server a certificate of version 3",
        ),
        other => (
            format!("is invalid: {other}"),
            "give the server a new certificate",
        ),
    };
    Failure::new(format!("the certificate of the server {problem}"), hint)
}

fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, CertificateError> {
    let parsed = X509Certificate::from_der(der).map_err(|_| CertificateError::BadEncoding)?;
    Ok(parsed.1)
}

fn parse_all<'a>(all: &'a [CertificateDer<'_>]) -> Vec<X509Certificate<'a>> {
    all.iter().filter_map(|der| parse(der).ok()).collect()
}

fn has_signed(
    signer: &X509Certificate<'_>,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = SubjectPublicKeyInfoDer::from(signer.public_key().raw);
    webpki::RawPublicKeyEntity::try_from(&key).is_ok_and(|key| {
        let mut algorithms = algorithms.iter();
        algorithms.any(|algorithm| key.verify_signature(*algorithm, message, signature).is_ok())
    })
}

/// Checks the dates of a certificate, and that it has no limits that [`Verifier::check_issuers`] would ignore.
fn check_alone(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let (validity, now) = (certificate.validity(), now.as_secs().cast_signed());
    if now < validity.not_before.timestamp() {
        return Err(CertificateError::NotValidYet);
    }
    if now > validity.not_after.timestamp() {
        return Err(CertificateError::Expired);
    }
    let mut extensions = certificate.extensions().iter();
    let is_understood = extensions.all(|extension| match extension.parsed_extension() {
        ParsedExtension::NameConstraints(_) => false,
        ParsedExtension::BasicConstraints(_)
        | ParsedExtension::KeyUsage(_)
        | ParsedExtension::ExtendedKeyUsage(_)
        | ParsedExtension::SubjectAlternativeName(_) => true,
        _ => !extension.critical,
    });
    (is_understood.then_some(())).ok_or(CertificateError::UnhandledCriticalExtension)
}

/// Returns true if a certificate is an authority that may have `below` other authorities below it.
fn may_issue(certificate: &X509Certificate<'_>, below: u32) -> bool {
    let signs = (certificate.key_usage())
        .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()));
    let limits = certificate.basic_constraints().ok().flatten();
    let is_authority = limits.is_some_and(|limits| {
        limits.value.ca && (limits.value.path_len_constraint).is_none_or(|len| below <= len)
    });
    signs && is_authority
}

/// Compares the host with the alternative names, and with the common name if there is no alternative name of the host's kind.
fn check_name(
    server: &X509Certificate<'_>,
    host: &str,
    uses_common_name: bool,
    expected: &ServerName<'_>,
) -> Result<(), CertificateError> {
    let address: Option<IpAddr> = host.parse().ok();
    let alternatives = server.subject_alternative_name();
    let alternatives = alternatives.map_err(|_| CertificateError::BadEncoding)?;
    let (mut names, mut addresses) = (Vec::new(), Vec::new());
    for name in alternatives.iter().flat_map(|all| &all.value.general_names) {
        match name {
            GeneralName::DNSName(name) => names.push(*name),
            GeneralName::IPAddress(bytes) => addresses.extend(
                (<[u8; 4]>::try_from(*bytes).map(IpAddr::from))
                    .or(<[u8; 16]>::try_from(*bytes).map(IpAddr::from)),
            ),
            _ => {}
        }
    }
    if uses_common_name && address.map_or(names.is_empty(), |_| addresses.is_empty()) {
        let common = server.subject().iter_common_name().next();
        names.extend(common.and_then(|name| name.as_str().ok()));
    }
    let is_match = |name: &&str| match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, rest))) => address.is_none() && domain.eq_ignore_ascii_case(rest),
        _ => name.eq_ignore_ascii_case(host),
    };
    if names.iter().any(is_match) || address.is_some_and(|address| addresses.contains(&address)) {
        return Ok(());
    }
    let names = names.into_iter().map(str::to_owned);
    Err(CertificateError::NotValidForNameContext {
        expected: expected.to_owned(),
        presented: names
            .chain(addresses.iter().map(IpAddr::to_string))
            .collect(),
    })
}
