//! Checks the certificate of a server as the stock clients of databases do.
//!
//! The rules of the web are stricter in three ways that their manuals lead into: they refuse a certificate that is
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
use x509_parser::{
    extensions::{GeneralName, ParsedExtension},
    prelude::{CertificateRevocationList, FromDer, X509Certificate, X509Version},
};

use super::{Problem, TlsOptionNames};

/// Maximum number of certificates between that of the server and a root.
const INTERMEDIATES_MAX: u32 = 6;

/// Authorities that may issue the certificate of the server.
#[derive(Debug)]
pub(crate) struct Trust {
    pub(crate) roots: Vec<CertificateDer<'static>>,
    /// Further certificates in the file of the roots.
    pub(crate) intermediates: Vec<CertificateDer<'static>>,
    pub(crate) revoked: Vec<CertificateRevocationListDer<'static>>,
    /// True for the public authorities, whose certificates all follow the rules of the web.
    pub(crate) is_system: bool,
}

#[derive(Debug)]
pub(crate) struct Verifier {
    /// `None` accepts every certificate.
    trust: Option<(Trust, Arc<WebPkiServerVerifier>)>,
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
        let with_verifier = |mut trust: Trust| {
            // As in libpq, only a certificate that has issued itself ends a chain.
            let is_issued =
                |der: &mut CertificateDer<'_>| parse(der).is_ok_and(|c| c.subject() != c.issuer());
            if !trust.is_system {
                trust.intermediates = trust.roots.extract_if(.., is_issued).collect();
            }
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(trust.roots.iter().cloned());
            let web = WebPkiServerVerifier::builder_with_provider(store.into(), provider.clone());
            web.build().map(|web| (trust, web)).map_err(|_| {
                let hint = format!(
                    "add the certificate of the topmost authority to the file in {}",
                    names.roots
                );
                Problem::new("none of the trusted certificates is a root", hint)
            })
        };
        Ok(Self {
            trust: trust.map(with_verifier).transpose()?,
            host,
            provider,
        })
    }

    /// Returns a certificate and its issuers, up to a root. Checks their dates and signatures.
    fn chain<'c, 'a>(
        &self,
        server: &'c X509Certificate<'a>,
        sent: &'c [X509Certificate<'a>],
        roots: &'c [X509Certificate<'a>],
        now: i64,
    ) -> Result<Vec<&'c X509Certificate<'a>>, CertificateError> {
        let (mut chain, mut current) = (vec![server], server);
        for below in 0..=INTERMEDIATES_MAX + 1 {
            check_dates(current, now)?;
            if roots.contains(current) {
                return Ok(chain);
            }
            let is_issuer = |issuer: &&X509Certificate<'_>| {
                issuer.subject() == current.issuer()
                    && self.has_issued(
                        issuer,
                        current.tbs_certificate.as_ref(),
                        &current.signature_value.data,
                    )
            };
            // Old roots have no extensions.
            let is_root = |root: &&X509Certificate<'_>| {
                root.version() == X509Version::V1 || may_issue(root, below)
            };
            let others = sent.iter().filter(|other| may_issue(other, below));
            let issuer = roots.iter().filter(is_root).chain(others).find(is_issuer);
            current = issuer.ok_or(CertificateError::UnknownIssuer)?;
            chain.push(current);
        }
        Err(CertificateError::UnknownIssuer)
    }

    /// Checks that a current list of each issuer lacks the certificate below it. The rules of the web refuse lists of version 1.
    fn check_revocation(
        &self,
        chain: &[&X509Certificate<'_>],
        lists: &[CertificateRevocationListDer<'_>],
        now: i64,
    ) -> Result<(), CertificateError> {
        let lists = lists
            .iter()
            .filter_map(|der| Some(CertificateRevocationList::from_der(der).ok()?.1));
        let lists: Vec<_> = lists.collect();
        for (certificate, issuer) in chain.iter().zip(&chain[1..]) {
            // A critical extension says that a list is only a part.
            let is_usable = |list: &&CertificateRevocationList<'_>| {
                list.issuer() == issuer.subject()
                    && list.next_update().is_none_or(|end| now <= end.timestamp())
                    && !list.extensions().iter().any(|extension| extension.critical)
                    && self.has_issued(
                        issuer,
                        list.tbs_cert_list.as_ref(),
                        &list.signature_value.data,
                    )
            };
            let mut usable = lists.iter().filter(is_usable).peekable();
            usable
                .peek()
                .ok_or(CertificateError::UnknownRevocationStatus)?;
            let mut revoked = usable.flat_map(CertificateRevocationList::iter_revoked_certificates);
            if revoked.any(|entry| *entry.serial() == certificate.serial) {
                return Err(CertificateError::Revoked);
            }
        }
        Ok(())
    }

    fn has_issued(&self, issuer: &X509Certificate<'_>, signed: &[u8], signature: &[u8]) -> bool {
        has_signed(
            issuer,
            self.provider.signature_verification_algorithms.all,
            signed,
            signature,
        )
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
        let intermediates = [intermediates, &trust.intermediates].concat();
        let verified = web.verify_server_cert(end_entity, &intermediates, name, ocsp_response, now);
        let server = parse(end_entity)?;
        let (sent, roots) = (parse_all(&intermediates), parse_all(&trust.roots));
        let seconds = now.as_secs().cast_signed();
        let chain = || self.chain(&server, &sent, &roots, seconds);
        match verified {
            Ok(_) => {}
            Err(error) if trust.is_system => return Err(error),
            // The name is checked last, so the issuers are right.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => {}
            Err(_) if server.version() == X509Version::V1 || server.is_ca() => {
                chain()?.into_iter().try_for_each(check_extensions)?;
            }
            Err(error) => return Err(error),
        }
        if !trust.revoked.is_empty() {
            self.check_revocation(&chain()?, &trust.revoked, seconds)?;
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

/// Returns the cause of a failed handshake, and the next step.
pub(crate) fn explain(error: &Error, names: &TlsOptionNames) -> Problem {
    use CertificateError as E;
    let TlsOptionNames {
        roots,
        certificate,
        revoked,
        other_host,
    } = names;
    let Error::InvalidCertificate(cause) = error else {
        let hint = match error {
            Error::AlertReceived(_) => &*format!(
                "the server has refused: check the client certificate ({certificate}), and the log of the server"
            ),
            _ => "check that the server supports TLS 1.2 or 1.3, and see its log",
        };
        return Problem::new(format!("TLS failed: {error}"), hint);
    };
    let clock = "renew the certificate, or correct the clock of this machine";
    let (problem, hint) = match cause {
        E::Expired | E::ExpiredContext { .. } => ("has expired".to_owned(), clock),
        E::NotValidYet | E::NotValidYetContext { .. } => ("is not valid yet".to_owned(), clock),
        E::UnknownIssuer | E::BadSignature => (
            "is not signed by a trusted authority".to_owned(),
            &*format!(
                "set {roots} to the file with the certificate of the server's authority; providers offer it for download"
            ),
        ),
        E::NotValidForNameContext { presented, .. } => (
            format!(
                "does not match the host name; it is for: {}",
                presented.join(", ")
            ),
            &*format!("connect with a name in the certificate; {other_host}"),
        ),
        E::Revoked => ("is revoked".to_owned(), "give the server a new certificate"),
        E::UnknownRevocationStatus => (
            "cannot be checked for revocation".to_owned(),
            &*format!(
                "{revoked} needs a current and complete list from each authority in the chain"
            ),
        ),
        other => (
            format!("is invalid: {other}"),
            "give the server a new certificate",
        ),
    };
    Problem::new(format!("the certificate of the server {problem}"), hint)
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

fn check_dates(certificate: &X509Certificate<'_>, now: i64) -> Result<(), CertificateError> {
    match certificate.validity() {
        validity if now < validity.not_before.timestamp() => Err(CertificateError::NotValidYet),
        validity if now > validity.not_after.timestamp() => Err(CertificateError::Expired),
        _ => Ok(()),
    }
}

/// Checks that a certificate is meant for servers, and has no limits that [`Verifier::chain`] would ignore.
fn check_extensions(certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
    let usage = certificate.extended_key_usage().ok().flatten();
    if usage.is_some_and(|usage| !usage.value.server_auth) {
        return Err(CertificateError::InvalidPurpose);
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
    names.dedup();
    let names = names.into_iter().map(str::to_owned);
    Err(CertificateError::NotValidForNameContext {
        expected: expected.to_owned(),
        presented: names
            .chain(addresses.iter().map(IpAddr::to_string))
            .collect(),
    })
}
