//! Reasons to refuse a certificate, and the messages of failed handshakes.

use std::sync::Arc;

use rustls::{CertificateError, Error, OtherError};

use super::parsed::Certificate;
use crate::wire::{Problem, TlsOptionNames};

#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Flaw {
    #[error("has expired")]
    Expired,
    #[error("is not valid yet")]
    NotValidYet,
    #[error("is revoked")]
    Revoked,
    #[error("is not meant for TLS servers")]
    OtherPurpose,
    #[error("has a malformed or repeated extension")]
    MalformedExtension,
    #[error("has an unknown critical extension")]
    UnknownExtension,
    #[error("may not issue certificates")]
    NoAuthority,
    #[error("allows fewer authorities below it")]
    PathTooLong,
    #[error("has name constraints that the chain violates")]
    ForbiddenName,
    #[error("is outside the name constraints of its authority")]
    ForbiddenHost,
    #[error("has too many authorities above it")]
    ChainTooLong,
    #[error("depends on a signature with a weak or unsupported algorithm, such as SHA-1")]
    Algorithm,
}

#[derive(Debug, thiserror::Error)]
#[error("{flaw}")]
struct Refusal {
    flaw: Flaw,
    /// Subject of the certificate with the flaw, unless that is the server's.
    authority: Option<String>,
}

impl Flaw {
    /// Returns the error for a certificate in a chain that begins with the server.
    pub(super) fn at(self, chain: &[&Certificate<'_>], depth: usize) -> CertificateError {
        self.of((depth > 0).then(|| chain[depth].x509.subject().to_string()))
    }

    fn of(self, authority: Option<String>) -> CertificateError {
        CertificateError::Other(OtherError(Arc::new(Refusal {
            flaw: self,
            authority,
        })))
    }
}

impl Refusal {
    fn explain(&self, roots: &str) -> Problem {
        let (owner, mut hint) = match &self.authority {
            Some(name) => (
                format!("the server's authority {name:?}"),
                format!(
                    "put a valid certificate of this authority into {roots}, or give the server a new certificate"
                ),
            ),
            None => (
                "the server".into(),
                "give the server a new certificate".into(),
            ),
        };
        if matches!(self.flaw, Flaw::Expired | Flaw::NotValidYet) {
            hint.insert_str(0, "check the clock of this machine; ");
        }
        Problem::new(format!("the certificate of {owner} {self}"), hint)
    }
}

pub(super) fn convert(error: webpki::Error) -> CertificateError {
    use webpki::Error as E;
    match error {
        E::CertExpired { .. } | E::InvalidCertValidity => CertificateError::Expired,
        E::CertNotValidYet { .. } => CertificateError::NotValidYet,
        E::UnknownIssuer | E::EndEntityUsedAsCa | E::InvalidSignatureForPublicKey => {
            CertificateError::UnknownIssuer
        }
        E::NameConstraintViolation => Flaw::ForbiddenHost.of(None),
        E::MaximumPathDepthExceeded => Flaw::ChainTooLong.of(None),
        E::UnsupportedSignatureAlgorithmContext(_) => Flaw::Algorithm.of(None),
        // A root with the right name has another kind of key.
        E::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => CertificateError::UnknownIssuer,
        other => CertificateError::Other(OtherError(Arc::new(other))),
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
    if let E::Other(other) = cause
        && let Some(refusal) = other.0.downcast_ref::<Refusal>()
    {
        return refusal.explain(roots);
    }
    let clock =
        "renew the certificate or that of its authority, or correct the clock of this machine";
    let (problem, hint) = match cause {
        E::Expired => ("has expired".to_owned(), clock),
        E::NotValidYet => ("is not valid yet".to_owned(), clock),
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
