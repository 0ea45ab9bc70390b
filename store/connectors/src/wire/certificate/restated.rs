//! Restates certificates in the only form that `webpki` reads.
//!
//! The manuals of databases lead to certificates that the web forbids: of version 1, with the host in the common name, or of a
//! server that is an authority too. So `webpki` gets copies of version 3, and checks each signature against the original.

use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
};
use x509_parser::{
    asn1_rs::Oid, oid_registry::OID_X509_EXT_SUBJECT_ALT_NAME, prelude::ParsedExtension,
};

use super::{
    der::{self, SEQUENCE, encode, members},
    parsed::Certificate,
};

pub(super) struct Restated<'a> {
    pub(super) original: &'a Certificate<'a>,
    pub(super) der: CertificateDer<'static>,
    /// Part of `der` that a signature would cover.
    body: Vec<u8>,
}

#[derive(Clone, Copy)]
pub(super) enum Role<'a> {
    /// `names` are further alternative names in DER, to which name constraints apply.
    Server {
        names: &'a [u8],
    },
    Authority,
}

/// Algorithm that verifies the original when it gets the body of a copy.
#[derive(Debug)]
pub(super) struct OverOriginal<'a> {
    pub(super) algorithm: &'a dyn SignatureVerificationAlgorithm,
    /// Results of [`Restated::bodies`].
    pub(super) bodies: &'a [(&'a [u8], &'a [u8])],
}

impl<'a> Restated<'a> {
    /// Returns `None` if the certificate is malformed.
    pub(super) fn new(original: &'a Certificate<'a>, role: Role<'_>) -> Option<Self> {
        let [signed, outer_algorithm, signature] = members(original.x509.as_raw())?[..] else {
            return None;
        };
        let fields = members(signed)?;
        let has_version = fields.first()?.starts_with(&[der::VERSION]);
        let [_, algorithm, _, validity, _, key, ..] = fields[usize::from(has_version)..] else {
            return None;
        };
        // Copies must differ if their originals do. Otherwise a forged certificate could borrow the signature of a real one.
        let serial = blake3::hash(signed);
        let extensions = encode(SEQUENCE, &[&extensions(original, role)?]);
        let body = encode(
            SEQUENCE,
            &[
                &encode(der::VERSION, &[&encode(der::INTEGER, &[&[2]])]),
                &encode(der::INTEGER, &[&[1], serial.as_bytes()]),
                algorithm,
                &encode(SEQUENCE, &[&original.issuer]),
                validity,
                &encode(SEQUENCE, &[&original.subject]),
                key,
                &encode(der::EXTENSIONS, &[&extensions]),
            ],
        );
        Some(Self {
            original,
            der: encode(SEQUENCE, &[&body, outer_algorithm, signature]).into(),
            body,
        })
    }

    /// Returns the body of the copy, and that of the original.
    pub(super) fn bodies(&self) -> (&[u8], &[u8]) {
        (&self.body, self.original.x509.tbs_certificate.as_ref())
    }
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let found = self.bodies.iter().find(|(copy, _)| *copy == message);
        let (_, original) = found.ok_or(InvalidSignature)?;
        self.algorithm.verify_signature(key, original, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

/// Returns the extensions that `webpki` enforces. The module `rules` checks the others, and refuses malformed ones.
fn extensions(original: &Certificate<'_>, role: Role<'_>) -> Option<Vec<u8>> {
    let mut kept = Vec::new();
    let mut keep = |id: &Oid<'_>, value: &[u8]| {
        let id = encode(der::OID, &[id.as_bytes()]);
        kept.extend(encode(
            SEQUENCE,
            &[&id, &encode(der::OCTET_STRING, &[value])],
        ));
    };
    let mut names = match role {
        Role::Server { names } => vec![names],
        Role::Authority => Vec::new(),
    };
    for extension in original.x509.extensions() {
        match (extension.parsed_extension(), role) {
            (ParsedExtension::SubjectAlternativeName(_), _) => {
                names.extend(members(extension.value)?);
            }
            (ParsedExtension::BasicConstraints(_), Role::Authority) => {
                // Without the path length, towards which `webpki` would count an authority's change of its key.
                let mut fields = members(extension.value)?;
                fields.retain(|field| !field.starts_with(&[der::INTEGER]));
                keep(&extension.oid, &encode(SEQUENCE, &fields));
            }
            (ParsedExtension::NameConstraints(_), Role::Authority) => {
                keep(&extension.oid, &host_constraints(extension.value)?);
            }
            _ => {}
        }
    }
    keep(&OID_X509_EXT_SUBJECT_ALT_NAME, &encode(SEQUENCE, &names));
    Some(kept)
}

/// Removes the constraints on subjects and e-mail addresses, under which `webpki` refuses every such name.
fn host_constraints(constraints: &[u8]) -> Option<Vec<u8>> {
    let mut lists = Vec::new();
    for list in members(constraints)? {
        let mut kept = Vec::new();
        for subtree in members(list)? {
            let kind = *members(subtree)?.first()?.first()?;
            if ![der::DIRECTORY_NAME, der::EMAIL_ADDRESS].contains(&kind) {
                kept.push(subtree);
            }
        }
        if !kept.is_empty() {
            lists.extend(encode(*list.first()?, &kept));
        }
    }
    Some(encode(SEQUENCE, &[&lists]))
}
