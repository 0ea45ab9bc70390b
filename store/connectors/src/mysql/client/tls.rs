//! Reads the certificates that an address names, and prepares the handshake.

use std::{fs, sync::Arc};

use rustls::{
    ClientConfig, ClientConnection,
    crypto::aws_lc_rs,
    pki_types::ServerName,
    sign::{CertifiedKey, SingleCertAndKey},
    version::{TLS12, TLS13},
};
use zeroize::Zeroizing;

use crate::{
    mysql::{
        address::{Endpoint, TlsMode, TlsSettings},
        failure::TLS_OPTIONS,
    },
    wire::{Problem, Trust, Verifier, decode_key, explain, read_all, read_paths, unreadable},
};

pub(super) fn prepare(endpoint: &Endpoint) -> Result<ClientConnection, Problem> {
    let (settings, provider) = (&endpoint.tls, Arc::new(aws_lc_rs::default_provider()));
    let trust = (settings.mode >= TlsMode::VerifyCa)
        .then(|| trust(settings))
        .transpose()?;
    // Everybody can get a certificate from a public authority, so only its name proves anything.
    let checks_name = settings.mode == TlsMode::VerifyIdentity || settings.roots.is_empty();
    let host = checks_name.then(|| endpoint.host.clone());
    let verifier = Verifier::new(trust, host, provider.clone(), &TLS_OPTIONS)?;
    let versions = [&TLS12, &TLS13];
    let builder = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&versions[usize::from(settings.needs_tls13)..])
        .expect("the provider supports both versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let config = match &settings.certificate {
        None => builder.with_no_client_auth(),
        Some(certificate) => {
            let path = settings.key.as_ref().unwrap_or(certificate);
            let bytes = Zeroizing::new(fs::read(path).map_err(|e| unreadable(path, "key", &e))?);
            let key = decode_key(&protocol::text::decode_unless_binary(&bytes), None);
            let key = key.and_then(|key| provider.key_provider.load_private_key(key).ok());
            let key =
                key.ok_or_else(|| unreadable(path, "key", &"it is malformed or encrypted"))?;
            let key = CertifiedKey::new(read_all(certificate, "client certificate")?, key);
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key)))
        }
    };
    // The verifier compares the name itself, and no address is sent to a server.
    let unnamed = ServerName::from(std::net::IpAddr::from([0; 4]));
    let name = ServerName::try_from(endpoint.host.clone()).unwrap_or(unnamed);
    ClientConnection::new(Arc::new(config), name).map_err(|error| explain(&error, &TLS_OPTIONS))
}

fn trust(settings: &TlsSettings) -> Result<Trust, Problem> {
    let roots = if settings.roots.is_empty() {
        rustls_native_certs::load_native_certs().certs
    } else {
        read_paths(&settings.roots, "root certificate")?
    };
    let revoked = read_paths(&settings.revoked, "list of revoked certificates")?;
    Ok(Trust { roots, revoked })
}
