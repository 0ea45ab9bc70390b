//! Looks up a chain in lists of revoked certificates. `webpki` refuses lists of version 1, which `openssl ca` writes.

use rustls::{CertificateError, pki_types::CertificateRevocationListDer};
use x509_parser::{
    oid_registry::OID_X509_EXT_DELTA_CRL_INDICATOR,
    prelude::{
        CertificateRevocationList, DistributionPointName, FromDer, IssuingDistributionPoint,
        ParsedExtension, ReasonCode,
    },
};

use super::{
    explain::Flaw,
    parsed::{Algorithms, Certificate, canonical},
};

/// Lists that are valid now.
pub(super) struct Lists<'a> {
    current: Vec<CertificateRevocationList<'a>>,
    algorithms: Algorithms<'a>,
}

impl<'a> Lists<'a> {
    /// `now` is in seconds since 1970.
    pub(super) fn new(
        all: &'a [CertificateRevocationListDer<'_>],
        algorithms: Algorithms<'a>,
        now: i64,
    ) -> Self {
        let current = (all.iter())
            .filter_map(|der| Some(CertificateRevocationList::from_der(der).ok()?.1))
            .filter(|list| list.last_update().timestamp() <= now)
            .filter(|list| list.next_update().is_none_or(|end| now <= end.timestamp()))
            .collect();
        Self {
            current,
            algorithms,
        }
    }

    /// Checks each certificate against the newest list of its issuer. The root, which comes last, is its own issuer.
    pub(super) fn check(&self, chain: &[&Certificate<'_>]) -> Result<(), CertificateError> {
        for (depth, certificate) in chain.iter().enumerate() {
            let issuer = chain.get(depth + 1).unwrap_or(certificate);
            let lists: Vec<_> = (self.current.iter())
                .filter(|list| self.is_from(list, issuer) && covers(list, certificate))
                .collect();
            let newest = lists
                .iter()
                .map(|list| list.last_update().timestamp())
                .max();
            let newest = newest.ok_or(CertificateError::UnknownRevocationStatus)?;
            let is_revoked = (lists.iter())
                .filter(|list| list.last_update().timestamp() == newest)
                .flat_map(|list| list.iter_revoked_certificates())
                .filter(|entry| *entry.serial() == certificate.x509.serial)
                .any(|entry| !matches!(entry.reason_code(), Some((_, ReasonCode::RemoveFromCRL))));
            if is_revoked {
                return Err(Flaw::Revoked.at(chain, depth));
            }
        }
        Ok(())
    }

    fn is_from(&self, list: &CertificateRevocationList<'_>, issuer: &Certificate<'_>) -> bool {
        let signed = list.tbs_cert_list.as_ref();
        canonical(list.issuer()) == issuer.subject
            && issuer.fits_key_identifier(list.extensions())
            && !matches!(issuer.x509.key_usage(), Ok(Some(usage)) if !usage.value.crl_sign())
            && issuer.has_signed(self.algorithms, signed, &list.signature_value.data)
    }
}

/// Returns true if the list would have the certificate, whatever the reason of its revocation.
fn covers(list: &CertificateRevocationList<'_>, certificate: &Certificate<'_>) -> bool {
    let mut of_entries = (list.iter_revoked_certificates()).flat_map(|entry| entry.extensions());
    !of_entries.any(|extension| extension.critical)
        && (list.extensions().iter()).all(|extension| match extension.parsed_extension() {
            ParsedExtension::IssuingDistributionPoint(scope) => is_in_scope(scope, certificate),
            ParsedExtension::AuthorityKeyIdentifier(_) => true,
            _ => !extension.critical && extension.oid != OID_X509_EXT_DELTA_CRL_INDICATOR,
        })
}

fn is_in_scope(scope: &IssuingDistributionPoint<'_>, certificate: &Certificate<'_>) -> bool {
    use DistributionPointName::FullName;
    let is_for_others = if certificate.x509.is_ca() {
        scope.only_contains_user_certs
    } else {
        scope.only_contains_ca_certs
    };
    if is_for_others
        || scope.only_contains_attribute_certs
        || scope.only_some_reasons.is_some()
        || scope.indirect_crl
    {
        return false;
    }
    let Some(place) = &scope.distribution_point else {
        return true;
    };
    let points = certificate
        .extensions()
        .flat_map(|extension| match extension {
            ParsedExtension::CRLDistributionPoints(all) => all.points.as_slice(),
            _ => &[],
        });
    (points.filter(|point| point.reasons.is_none()))
        .filter_map(|point| point.distribution_point.as_ref())
        .any(|named| match (named, place) {
            (FullName(named), FullName(place)) => named.iter().any(|name| place.contains(name)),
            _ => named == place,
        })
}
