//! Lets `webpki` search for a chain from the server to a root.

use std::{cell::Cell, ptr};

use rustls::{
    CertificateError,
    pki_types::{SignatureVerificationAlgorithm, UnixTime},
};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath, anchor_from_trusted_cert};

use super::{
    explain::convert,
    parsed::{Algorithms, Certificate},
    restated::{OverOriginal, Restated, Role},
};

pub(super) struct Search<'a> {
    pub(super) server: &'a Certificate<'a>,
    /// Further alternative names of the server, in DER.
    pub(super) names: &'a [u8],
    pub(super) sent: &'a [Certificate<'a>],
    /// Roots, and other authorities that cannot end a chain.
    pub(super) trusted: &'a [Certificate<'a>],
    pub(super) algorithms: Algorithms<'a>,
    pub(super) now: UnixTime,
}

impl<'a> Search<'a> {
    /// Succeeds if `check` accepts a chain, which begins with the server and ends with a root.
    ///
    /// `webpki` checks signatures and constraints on host names, and below the root, dates and that issuers are authorities.
    pub(super) fn run(
        &self,
        check: impl Fn(&[&Certificate<'_>]) -> Result<(), CertificateError>,
    ) -> Result<(), CertificateError> {
        if self.server.is_self_signed() {
            if !self.trusted.contains(self.server) {
                return Err(CertificateError::UnknownIssuer);
            }
            return check(&[self.server]);
        }
        let server = Restated::new(self.server, Role::Server { names: self.names });
        let server = server.ok_or(CertificateError::BadEncoding)?;
        let (roots, others) = self.authorities();
        let (roots, anchors): (Vec<_>, Vec<_>) = (roots.iter())
            .filter_map(|root| Some((root.original, anchor_from_trusted_cert(&root.der).ok()?)))
            .unzip();
        let originals = |path: &VerifiedPath<'_>| {
            let mut chain = vec![self.server];
            for copy in path.intermediate_certificates() {
                chain.push(
                    others
                        .iter()
                        .find(|other| other.der == copy.der())?
                        .original,
                );
            }
            // A root and its renewal have equal anchors.
            chain.push(roots[anchors.iter().position(|a| ptr::eq(a, path.anchor()))?]);
            Some(chain)
        };
        // The errors of `webpki` cannot carry ours.
        let refusal = Cell::new(None);
        let check_path = |path: &VerifiedPath<'_>| {
            let chain = originals(path).filter(|chain| self.is_linked(chain));
            check(&chain.ok_or(webpki::Error::UnknownIssuer)?).map_err(|error| {
                refusal.set(Some(error));
                webpki::Error::UnknownIssuer
            })
        };

        let bodies: Vec<_> = (others.iter().chain([&server]))
            .map(Restated::bodies)
            .collect();
        let algorithms: Vec<_> = (self.algorithms.iter())
            .map(|&algorithm| OverOriginal {
                algorithm,
                bodies: &bodies,
            })
            .collect();
        let algorithms: Vec<_> = (algorithms.iter())
            .map(|algorithm| algorithm as &dyn SignatureVerificationAlgorithm)
            .collect();
        let intermediates: Vec<_> = others.iter().map(|other| other.der.clone()).collect();
        let server = EndEntityCert::try_from(&server.der).map_err(convert)?;
        let found = server.verify_for_usage(
            &algorithms,
            &anchors,
            &intermediates,
            self.now,
            KeyUsage::server_auth(),
            None,
            Some(&check_path),
        );
        (found.map(drop)).map_err(|error| refusal.take().unwrap_or_else(|| convert(error)))
    }

    /// Returns the trusted roots, and all intermediates.
    fn authorities(&self) -> (Vec<Restated<'a>>, Vec<Restated<'a>>) {
        let sent = self.sent.iter();
        let sent = sent.filter(|sent| !sent.is_self_signed() && !self.trusted.contains(sent));
        (self.trusted.iter().chain(sent))
            .filter_map(|certificate| Restated::new(certificate, Role::Authority))
            .partition(|copy| copy.original.is_self_signed())
    }

    /// Returns true if each certificate names the next. As in OpenSSL, a server cannot replace an issuer that is among the trusted.
    fn is_linked(&self, chain: &[&Certificate<'a>]) -> bool {
        chain.iter().zip(&chain[1..]).all(|(below, issuer)| {
            below.names_as_issuer(issuer)
                && (self.trusted.contains(issuer)
                    || !self.trusted.iter().any(|own| below.names_as_issuer(own)))
        })
    }
}
