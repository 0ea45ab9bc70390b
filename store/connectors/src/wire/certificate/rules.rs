//! Rules of OpenSSL for a chain that `webpki` lacks, or does not apply to a root.

use rustls::CertificateError;
use x509_parser::{
    asn1_rs::Oid,
    oid_registry as oid,
    prelude::{GeneralName, GeneralSubtree, ParsedExtension, X509Version},
};

use super::{
    explain::Flaw,
    parsed::{Certificate, canonical},
};

const ENFORCED: &[Oid<'static>] = &[
    oid::OID_X509_EXT_BASIC_CONSTRAINTS,
    oid::OID_X509_EXT_KEY_USAGE,
    oid::OID_X509_EXT_EXTENDED_KEY_USAGE,
    oid::OID_X509_EXT_SUBJECT_ALT_NAME,
    oid::OID_X509_EXT_NAME_CONSTRAINTS,
];
/// Further extensions that may be critical. The stock clients ask for no policy.
const TOLERATED: &[Oid<'static>] = &[
    oid::OID_X509_EXT_CERT_TYPE,
    oid::OID_X509_EXT_CRL_DISTRIBUTION_POINTS,
    oid::OID_X509_EXT_CERTIFICATE_POLICIES,
    oid::OID_X509_EXT_POLICY_CONSTRAINTS,
    oid::OID_X509_EXT_POLICY_MAPPINGS,
    oid::OID_X509_EXT_INHIBIT_ANY_POLICY,
];

/// `chain` begins with the server and ends with a root. `now` is in seconds since 1970.
pub(super) fn check(chain: &[&Certificate<'_>], now: i64) -> Result<(), CertificateError> {
    for (depth, certificate) in chain.iter().enumerate() {
        let role = match &chain[..depth] {
            [] => check_server(certificate),
            [server, between @ ..] => check_authority(certificate, server, between),
        };
        let checked = check_any(certificate, now).and(role);
        checked.map_err(|flaw| flaw.at(chain, depth))?;
    }
    Ok(())
}

fn check_any(certificate: &Certificate<'_>, now: i64) -> Result<(), Flaw> {
    let x509 = &certificate.x509;
    for extension in x509.extensions() {
        if ENFORCED.contains(&extension.oid) {
            let is_repeated = x509.get_extension_unique(&extension.oid).is_err();
            if is_repeated || extension.parsed_extension().error().is_some() {
                return Err(Flaw::MalformedExtension);
            }
        } else if extension.critical && !TOLERATED.contains(&extension.oid) {
            return Err(Flaw::UnknownExtension);
        }
    }
    if matches!(x509.extended_key_usage(), Ok(Some(usage)) if !usage.value.server_auth) {
        return Err(Flaw::OtherPurpose);
    }
    if now < x509.validity.not_before.timestamp() {
        return Err(Flaw::NotValidYet);
    }
    if now > x509.validity.not_after.timestamp() {
        return Err(Flaw::Expired);
    }
    Ok(())
}

fn check_server(server: &Certificate<'_>) -> Result<(), Flaw> {
    let may_serve = server.extensions().all(|extension| match extension {
        ParsedExtension::KeyUsage(usage) => {
            usage.digital_signature() || usage.key_encipherment() || usage.key_agreement()
        }
        ParsedExtension::NSCertType(kind) => kind.ssl_server(),
        _ => true,
    });
    may_serve.then_some(()).ok_or(Flaw::OtherPurpose)
}

fn check_authority<'a>(
    authority: &Certificate<'_>,
    server: &Certificate<'a>,
    between: &[&Certificate<'a>],
) -> Result<(), Flaw> {
    let x509 = &authority.x509;
    let usage = x509.key_usage().ok().flatten().map(|usage| usage.value);
    let limits = x509.basic_constraints().ok().flatten().map(|c| c.value);
    // Old roots have no basic constraints.
    let is_old_root = authority.is_self_signed()
        && (x509.version == X509Version::V1
            || usage.is_some()
            || (authority.extensions())
                .any(|e| matches!(e, ParsedExtension::NSCertType(kind) if kind.ssl_ca())));
    if !limits.map_or(is_old_root, |limits| limits.ca)
        || usage.is_some_and(|usage| !usage.key_cert_sign())
    {
        return Err(Flaw::NoAuthority);
    }
    // A certificate with which an authority changes its key does not count.
    let between = between.iter().copied().filter(|c| !c.is_self_issued());
    let len_max = limits.and_then(|limits| limits.path_len_constraint);
    if len_max.is_some_and(|max| between.clone().count() > max as usize) {
        return Err(Flaw::PathTooLong);
    }
    let mut below = between.chain([server]);
    let is_allowed = below.all(|below| allows_subject(authority, below));
    is_allowed.then_some(()).ok_or(Flaw::ForbiddenName)
}

/// Applies the name constraints on subjects and e-mail addresses.
fn allows_subject(authority: &Certificate<'_>, below: &Certificate<'_>) -> bool {
    let Ok(Some(constraints)) = authority.x509.name_constraints() else {
        return true;
    };
    let subject = below.x509.subject();
    let mut names = below.alternative_names().to_vec();
    let addresses = subject.iter_email().filter_map(|a| a.as_str().ok());
    names.extend(addresses.map(GeneralName::RFC822Name));
    if !below.subject.is_empty() {
        names.push(GeneralName::DirectoryName(subject.clone()));
    }
    names.iter().all(|name| {
        let compare = |trees: &Option<Vec<GeneralSubtree<'_>>>| -> Vec<bool> {
            let trees = trees.iter().flatten();
            trees
                .filter_map(|tree| is_within(name, &tree.base))
                .collect()
        };
        let permitted = compare(&constraints.value.permitted_subtrees);
        (permitted.is_empty() || permitted.contains(&true))
            && !compare(&constraints.value.excluded_subtrees).contains(&true)
    })
}

/// Returns `None` unless both are subjects or e-mail addresses.
fn is_within(name: &GeneralName<'_>, base: &GeneralName<'_>) -> Option<bool> {
    match (name, base) {
        (GeneralName::DirectoryName(name), GeneralName::DirectoryName(base)) => {
            Some(canonical(name).starts_with(&canonical(base)))
        }
        (GeneralName::RFC822Name(name), GeneralName::RFC822Name(base)) => {
            let name = name.to_ascii_lowercase();
            let rest = name.strip_suffix(&base.to_ascii_lowercase());
            Some(rest.is_some_and(|rest| {
                rest.is_empty() || rest.ends_with('@') || base.starts_with(['.', '@'])
            }))
        }
        _ => None,
    }
}
