//! Settings of TLS with the meaning that they have in libpq, and the files that they name.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use protocol::text;
use rustls::{
    ClientConfig, ClientConnection, SignatureScheme, SupportedProtocolVersion,
    client::ResolvesClientCert,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName},
    sign::CertifiedKey,
    version::{TLS12, TLS13},
};
use secrecy::SecretString;
use system::Status;
use zeroize::Zeroizing;

use crate::{
    postgres::{
        address::{Parameters, describe},
        failure::Failure,
    },
    wire::{
        self, TlsOptionNames, Transport, Trust, Verifier, decode_key, read_all, read_paths,
        unreadable,
    },
};

const OPTIONS: TlsOptionNames = TlsOptionNames {
    roots: "sslrootcert",
    certificate: "sslcert",
    revoked: "sslcrl",
    other_host: "hostaddr can still give the address",
};
/// Message that asks a server for TLS.
const REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
const VERSIONS: [(&str, u8); 4] = [("TLSv1", 0), ("TLSv1.1", 1), ("TLSv1.2", 2), ("TLSv1.3", 3)];

/// Required level of encryption and server authentication, like libpq's `sslmode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TlsMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

#[derive(Clone, Debug)]
pub(crate) struct TlsSettings {
    pub(crate) mode: TlsMode,
    /// File with the trusted certificates, or `system`.
    roots: Option<PathBuf>,
    /// Files and directories with lists of revoked certificates.
    revoked: Vec<PathBuf>,
    /// Certificate of the client.
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
    key_password: Option<SecretString>,
    /// True if the server must ask for the certificate of the client.
    needs_certificate: bool,
    versions: Vec<&'static SupportedProtocolVersion>,
    /// True if the handshake begins without a request.
    is_direct: bool,
    sends_name: bool,
}

/// Everything for a handshake with one server.
pub(super) struct Handshake {
    config: Arc<ClientConfig>,
    name: ServerName<'static>,
    is_direct: bool,
    certificate: Arc<ClientCertificate>,
}

#[derive(Debug)]
struct ClientCertificate {
    key: Option<Arc<CertifiedKey>>,
    is_requested: AtomicBool,
}

impl TlsSettings {
    /// `home` is the home directory of the user, with the default files in `.postgresql`.
    pub(crate) fn new(given: &Parameters, home: Option<&Path>) -> Result<Self, Failure> {
        let file = |key: &str, default: &str| {
            let default = home.map(|home| home.join(".postgresql").join(default));
            (given.text(key).map(PathBuf::from)).or(default.filter(|path| path.exists()))
        };
        let negotiations = [("postgres", false), ("direct", true)];
        let is_direct = given.choice("sslnegotiation", &negotiations)? == Some(true);
        let mode = mode(given)?;
        if is_direct && mode < TlsMode::Require {
            let message = "sslnegotiation=direct does not allow connections without TLS";
            return Err(Failure::new(message, "add sslmode=verify-full"));
        }
        let oldest = given.choice("ssl_min_protocol_version", &VERSIONS)?;
        let newest = given.choice("ssl_max_protocol_version", &VERSIONS)?;
        let allowed = oldest.unwrap_or(0)..=newest.unwrap_or(3);
        let versions = [(2, &TLS12), (3, &TLS13)].into_iter();
        let versions: Vec<_> = versions.filter(|(n, _)| allowed.contains(n)).collect();
        if versions.is_empty() {
            let message = format!("{} is too low", describe("ssl_max_protocol_version"));
            return Err(Failure::new(message, "allow TLSv1.2 or TLSv1.3"));
        }
        let uses = [
            ("disable", Some(false)),
            ("allow", None),
            ("require", Some(true)),
        ];
        let uses_certificate = given.choice("sslcertmode", &uses)?.flatten();
        let lists = ["sslcrl", "sslcrldir"]
            .into_iter()
            .filter_map(|key| given.text(key));
        let mut revoked: Vec<_> = lists.map(PathBuf::from).collect();
        if revoked.is_empty() && given.text("sslrootcert") != Some("system") {
            revoked.extend(file("sslcrl", "root.crl"));
        }
        Ok(Self {
            mode,
            roots: file("sslrootcert", "root.crt"),
            revoked,
            certificate: file("sslcert", "postgresql.crt")
                .filter(|_| uses_certificate != Some(false)),
            key: file("sslkey", "postgresql.key"),
            key_password: given.secret("sslpassword"),
            needs_certificate: uses_certificate == Some(true),
            versions: versions.into_iter().map(|(_, version)| version).collect(),
            is_direct,
            sends_name: given.choice("sslsni", &[("0", false), ("1", true)])? != Some(false),
        })
    }

    /// Asks the server for TLS. Returns false if it has none, and the mode allows that.
    pub(super) fn request(&self, transport: &mut Transport) -> Result<bool, Failure> {
        match self.is_direct || request(transport)? {
            false if self.mode != TlsMode::Prefer => Err(Failure::new(
                "the server does not support TLS, which sslmode requires",
                "turn on `ssl` on the server; or, if nobody can listen on the way to it, set sslmode=disable",
            )),
            has_tls => Ok(has_tls),
        }
    }

    /// Enforces `sslcertmode=require`.
    pub(super) fn check_certificate_use(&self, tls: Option<&Handshake>) -> Result<(), Failure> {
        let is_used = tls.is_some_and(|Handshake { certificate, .. }| {
            certificate.key.is_some() && certificate.is_requested.load(Ordering::Relaxed)
        });
        match self.needs_certificate && !is_used {
            true => Err(Failure::new(
                format!(
                    "no client certificate was used, which {} requires",
                    describe("sslcertmode")
                ),
                "check sslcert, and that the server asks for a certificate",
            )),
            false => Ok(()),
        }
    }

    /// Reads the files that the settings name.
    pub(super) fn prepare(&self, host: &str) -> Result<Handshake, Failure> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let checked_name = (self.mode == TlsMode::VerifyFull).then(|| host.to_owned());
        let verifier = Verifier::new(self.trust()?, checked_name, provider.clone(), &OPTIONS)?;
        let certificate = Arc::new(ClientCertificate {
            key: self.client_key(&provider)?.map(Arc::new),
            is_requested: AtomicBool::new(false),
        });
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&self.versions)
            .expect("the provider supports both versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_cert_resolver(certificate.clone());
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        config.enable_sni = self.sends_name;
        // The verifier compares the name itself, and no address is sent to a server.
        let unnamed = ServerName::from(std::net::IpAddr::from([0; 4]));
        Ok(Handshake {
            config: Arc::new(config),
            name: ServerName::try_from(host.to_owned()).unwrap_or(unnamed),
            is_direct: self.is_direct,
            certificate,
        })
    }

    /// Returns `None` if any certificate is accepted. As in libpq, every mode checks the issuer if there is a file of roots.
    fn trust(&self) -> Result<Option<Trust>, Failure> {
        let hint = "set sslrootcert to the file with the certificate of the server's authority, or to `system` for a public authority";
        let is_system = self.roots.as_deref() == Some(Path::new("system"));
        let roots = match &self.roots {
            _ if is_system => rustls_native_certs::load_native_certs().certs,
            Some(path) => {
                read_all(path, "root certificate").map_err(|f| Failure::new(f.message, hint))?
            }
            None if self.mode < TlsMode::VerifyCa => return Ok(None),
            None => {
                let message =
                    "sslmode needs a root certificate, and ~/.postgresql/root.crt does not exist";
                return Err(Failure::new(message, hint));
            }
        };
        let revoked = read_paths(&self.revoked, "list of revoked certificates")?;
        Ok(Some(Trust { roots, revoked }))
    }

    fn client_key(&self, provider: &CryptoProvider) -> Result<Option<CertifiedKey>, Failure> {
        // As in libpq, a certificate that does not exist is not sent. The server then says that it needs one.
        let Some(path) = self.certificate.as_ref().filter(|path| path.exists()) else {
            return Ok(None);
        };
        let chain: Vec<CertificateDer<'_>> = read_all(path, "client certificate")?;
        let path = self.key.as_ref().ok_or_else(|| {
            Failure::new(
                "the client certificate has no key",
                "set sslkey to its file",
            )
        })?;
        let unusable =
            |cause: &dyn std::fmt::Display| Failure::from(unreadable(path, "key", cause));
        let metadata = Status::of(path).map_err(|error| unusable(&error))?;
        let forbidden = if metadata.user == 0 { 0o037 } else { 0o077 };
        if metadata.mode & forbidden != 0 {
            return Err(unusable(&"other users can access it").with_hint("set its mode to 0600"));
        }
        let bytes = Zeroizing::new(fs::read(path).map_err(|error| unusable(&error))?);
        let key = decode_key(&text::decode_unless_binary(&bytes), self.key_password.as_ref()).ok_or_else(|| {
            unusable(&"it is malformed, encrypted in another format than PKCS #8, or sslpassword does not decrypt it").with_hint(
                "check sslpassword, or convert the key with `openssl pkcs8 -topk8`",
            )
        })?;
        let key = provider.key_provider.load_private_key(key);
        // This does not parse the certificate, so it also takes one of version 1.
        Ok(Some(CertifiedKey::new(
            chain,
            key.map_err(|e| unusable(&e))?,
        )))
    }
}

fn mode(given: &Parameters) -> Result<TlsMode, Failure> {
    let modes = [
        ("disable", TlsMode::Disable),
        ("allow", TlsMode::Allow),
        ("prefer", TlsMode::Prefer),
        ("require", TlsMode::Require),
        ("verify-ca", TlsMode::VerifyCa),
        ("verify-full", TlsMode::VerifyFull),
    ];
    match (given.choice("sslmode", &modes)?, given.text("sslrootcert")) {
        (None | Some(TlsMode::VerifyFull), Some("system")) => Ok(TlsMode::VerifyFull),
        (_, Some("system")) => Err(Failure::new(
            "sslrootcert=system protects nothing with this sslmode, because everybody can get a public certificate",
            "set sslmode=verify-full",
        )),
        (mode, _) => Ok(mode.unwrap_or(TlsMode::Prefer)),
    }
}

/// Returns true if the server agrees to TLS.
fn request(transport: &mut Transport) -> Result<bool, Failure> {
    transport.send(&REQUEST)?;
    let hint = "check the host and the port, and the log of the server";
    match transport.answer() {
        Ok(answer @ (b'S' | b'N')) => Ok(answer == b'S'),
        Err(error) if error.kind() != io::ErrorKind::InvalidData => Err(error.into()),
        _ => Err(Failure::new(
            "the server does not answer as PostgreSQL does",
            hint,
        )),
    }
}

impl Handshake {
    /// Turns on TLS for a further connection to the server.
    pub(super) fn repeat(&self, transport: &mut Transport) -> Result<(), Failure> {
        match self.is_direct || request(transport)? {
            true => self.run(transport),
            false => Err(Failure::plain("the server no longer supports TLS")),
        }
    }

    pub(super) fn run(&self, transport: &mut Transport) -> Result<(), Failure> {
        let connection = ClientConnection::new(self.config.clone(), self.name.clone());
        let connection = connection.map_err(|error| wire::explain(&error, &OPTIONS))?;
        transport.begin_tls(connection).map_err(explain)?;
        // Without the request, only this shows that the other side is PostgreSQL.
        let has_protocol = transport.with_tls(|tls| tls.alpn_protocol().is_some()) == Some(true);
        match self.is_direct && !has_protocol {
            true => Err(Failure::new(
                "the server does not support sslnegotiation=direct",
                "leave it out: it needs PostgreSQL 17",
            )),
            false => Ok(()),
        }
    }
}

impl ResolvesClientCert for ClientCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.is_requested.store(true, Ordering::Relaxed);
        self.key.clone()
    }

    fn has_certs(&self) -> bool {
        self.key.is_some()
    }
}

/// Converts an error of the connection that may come from TLS.
pub(super) fn explain(error: io::Error) -> Failure {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(error) => wire::explain(error, &OPTIONS).into(),
        None => error.into(),
    }
}
