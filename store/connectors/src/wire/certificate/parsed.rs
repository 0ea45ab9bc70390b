//! A decoded certificate, and its relation to its issuer.

use rustls::{
    CertificateError,
    pki_types::{SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer},
};
use x509_parser::{
    asn1_rs::Tag,
    prelude::{
        AttributeTypeAndValue, FromDer, GeneralName, ParsedExtension, X509Certificate,
        X509Extension, X509Name,
    },
};

use super::der::{self, encode};

pub(super) type Algorithms<'a> = &'a [&'a dyn SignatureVerificationAlgorithm];

pub(super) struct Certificate<'a> {
    pub(super) x509: X509Certificate<'a>,
    /// Both names are [`canonical`].
    pub(super) subject: Vec<u8>,
    pub(super) issuer: Vec<u8>,
}

impl<'a> Certificate<'a> {
    pub(super) fn parse(der: &'a [u8]) -> Result<Self, CertificateError> {
        let (_, x509) =
            X509Certificate::from_der(der).map_err(|_| CertificateError::BadEncoding)?;
        Ok(Self {
            subject: canonical(x509.subject()),
            issuer: canonical(x509.issuer()),
            x509,
        })
    }

    pub(super) fn extensions(&self) -> impl Iterator<Item = &ParsedExtension<'a>> {
        (self.x509.iter_extensions()).map(X509Extension::parsed_extension)
    }

    pub(super) fn alternative_names(&self) -> &[GeneralName<'_>] {
        match self.x509.subject_alternative_name() {
            Ok(Some(names)) => &names.value.general_names,
            _ => &[],
        }
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.subject == self.issuer
    }

    /// Like OpenSSL, this does not check the signature, which proves nothing and may use an old hash function.
    pub(super) fn is_self_signed(&self) -> bool {
        self.names_as_issuer(self)
    }

    pub(super) fn names_as_issuer(&self, issuer: &Certificate<'_>) -> bool {
        // The identifiers of a kind of key and of its signatures begin alike.
        let signature = self.x509.signature.algorithm.as_bytes();
        let key = issuer.x509.subject_pki.algorithm.algorithm.as_bytes();
        self.issuer == issuer.subject
            && signature.iter().take(5).eq(key.iter().take(5))
            && issuer.fits_key_identifier(self.x509.extensions())
    }

    /// Returns false if the extensions of a certificate or list identify another certificate as their authority.
    pub(super) fn fits_key_identifier(&self, extensions: &[X509Extension<'_>]) -> bool {
        let own = self.extensions().find_map(|extension| match extension {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0),
            _ => None,
        });
        extensions.iter().all(|extension| {
            let ParsedExtension::AuthorityKeyIdentifier(named) = extension.parsed_extension()
            else {
                return true;
            };
            let keys = named.key_identifier.as_ref().zip(own);
            let mut issuers = named.authority_cert_issuer.iter().flatten();
            let issuer = issuers.find_map(|name| match name {
                GeneralName::DirectoryName(name) => Some(canonical(name)),
                _ => None,
            });
            keys.is_none_or(|(named, own)| named.0 == own)
                && (named.authority_cert_serial).is_none_or(|n| n == self.x509.raw_serial())
                && issuer.is_none_or(|issuer| issuer == self.issuer)
        })
    }

    pub(super) fn key(&self) -> SubjectPublicKeyInfoDer<'a> {
        self.x509.subject_pki.raw.into()
    }

    pub(super) fn has_signed(
        &self,
        algorithms: Algorithms<'_>,
        message: &[u8],
        signature: &[u8],
    ) -> bool {
        webpki::RawPublicKeyEntity::try_from(&self.key()).is_ok_and(|key| {
            let mut algorithms = algorithms.iter();
            algorithms.any(|algorithm| key.verify_signature(*algorithm, message, signature).is_ok())
        })
    }
}

impl PartialEq for Certificate<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.x509.as_raw() == other.x509.as_raw()
    }
}

/// Encodes the parts of a name so that the type of their strings, case and repeated spaces make no difference.
pub(super) fn canonical(name: &X509Name<'_>) -> Vec<u8> {
    let parts = name.iter().flat_map(|part| {
        let mut attributes: Vec<_> = part.iter().map(canonical_attribute).collect();
        attributes.sort();
        encode(der::SET, &[&attributes.concat()])
    });
    parts.collect()
}

fn canonical_attribute(attribute: &AttributeTypeAndValue<'_>) -> Vec<u8> {
    let bytes = attribute.as_slice();
    let text: Option<String> = match attribute.attr_value().tag() {
        Tag::T61String => Some(bytes.iter().copied().map(char::from).collect()),
        Tag::BmpString => {
            let units = bytes.as_chunks().0.iter().copied().map(u16::from_be_bytes);
            char::decode_utf16(units).map(Result::ok).collect()
        }
        _ => attribute.as_str().ok().map(str::to_owned),
    };
    let value = match text {
        Some(text) => {
            let words: Vec<_> = text.split_ascii_whitespace().collect();
            let folded = words.join(" ").to_ascii_lowercase();
            encode(der::UTF8_STRING, &[folded.as_bytes()])
        }
        None => encode(der::OCTET_STRING, &[bytes]),
    };
    let id = encode(der::OID, &[attribute.attr_type().as_bytes()]);
    encode(der::SEQUENCE, &[&id, &value])
}
