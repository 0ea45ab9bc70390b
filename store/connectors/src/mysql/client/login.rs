//! Connects to a server, turns on TLS, and logs in.

use std::{io, net::ToSocketAddrs};

use secrecy::ExposeSecret;
use socket2::SockAddr;
use zeroize::Zeroizing;

use super::{
    Client, Reader, Stop,
    packet::{FRAMING, Greeting, unexpected},
    password, tls,
};
use crate::{
    fault::Fault,
    mysql::{
        address::{Endpoint, TlsMode},
        failure::Failure,
    },
    wire::Transport,
};

/// Long passwords, found rows, long flags, protocol 4.1, transactions, its login, several results, and plugins. Not local files.
const CAPABILITIES: u32 = 0x1 | 0x2 | 0x4 | 0x200 | 0x2000 | 0x8000 | 0x2_0000 | 0x8_0000;
const WITH_DATABASE: u32 = 0x8;
const WITH_TLS: u32 = 0x800;
const UTF8MB4_GENERAL_CI: u8 = 45;
const NATIVE: &str = "mysql_native_password";
const CACHING_SHA2: &str = "caching_sha2_password";
const SHA256: &str = "sha256_password";
/// Maximum number of the server's messages in a login.
const STEPS_MAX: usize = 8;

/// State of a login.
struct Login<'a> {
    endpoint: &'a Endpoint,
    plugin: String,
    nonce: Vec<u8>,
    has_tls: bool,
}

impl Client {
    pub(super) fn log_in(endpoint: &Endpoint, stop: &Stop) -> Result<Self, Failure> {
        let mut client = Self {
            transport: open(endpoint, stop)?,
            sequence: 0,
            long: Vec::new(),
            is_ready: false,
            is_direct: false,
            version: String::new(),
            id: 0,
            query_len_max: usize::MAX,
        };
        let greeting = Greeting::parse(client.receive()?).ok_or_else(unexpected)?;
        (client.version, client.id) = (greeting.version, greeting.connection);
        let has_tls = uses_tls(endpoint, greeting.capabilities & WITH_TLS != 0)?;
        let has_database = !endpoint.database.is_empty();
        let flags = CAPABILITIES
            | (u32::from(has_tls) * WITH_TLS)
            | (u32::from(has_database) * WITH_DATABASE);
        let size_max = (1_u32 << 30).to_le_bytes();
        let start = [
            &flags.to_le_bytes()[..],
            &size_max,
            &[UTF8MB4_GENERAL_CI],
            &[0; 23],
        ]
        .concat();
        if has_tls {
            let connection = tls::prepare(endpoint)?;
            client.send(&start, &[])?;
            client
                .transport
                .begin_tls(connection)
                .map_err(explain_handshake)?;
        }
        // The server names the plugin of the account if it is another one.
        let plugin = if greeting.plugin == CACHING_SHA2 {
            CACHING_SHA2
        } else {
            NATIVE
        };
        let login = Login {
            endpoint,
            plugin: plugin.to_owned(),
            nonce: greeting.nonce,
            has_tls,
        };
        let proof = login.first_answer()?;
        let mut rest = [endpoint.user.as_bytes(), &[0, proof.len() as u8], &proof].concat();
        for text in [&endpoint.database, plugin]
            .into_iter()
            .filter(|text| !text.is_empty())
        {
            rest.extend(text.bytes().chain([0]));
        }
        client.send(&start, &rest)?;
        login.complete(&mut client)?;
        (client.transport.deadline, client.is_ready) = (None, true);
        Ok(client)
    }
}

impl Login<'_> {
    fn complete(mut self, client: &mut Client) -> Result<(), Failure> {
        for _ in 0..STEPS_MAX {
            let answer = match (client.receive()?, &*self.plugin) {
                ([0, ..], _) => return Ok(()),
                ([0xfe, request @ ..], _) => {
                    let mut request = Reader(request);
                    (self.plugin, self.nonce) = (request.text(), request.0.to_vec());
                    self.first_answer()?
                }
                // The cache of the server has the password.
                ([1, 3], CACHING_SHA2) => continue,
                ([1, 4], CACHING_SHA2) => self.whole_password(self.is_private(), 2)?,
                ([1, key @ ..], CACHING_SHA2 | SHA256) if self.endpoint.public_key.is_none() => {
                    password::encrypted(self.password(), &self.nonce, key)?
                }
                _ => break,
            };
            client.send(&[], &Zeroizing::new(answer))?;
        }
        Err(unexpected())
    }

    fn password(&self) -> &[u8] {
        self.endpoint.password.expose_secret().as_bytes()
    }

    fn is_private(&self) -> bool {
        self.has_tls || self.endpoint.socket.is_some()
    }

    fn first_answer(&self) -> Result<Vec<u8>, Failure> {
        let (password, nonce) = (self.password(), &self.nonce);
        match &*self.plugin {
            NATIVE | CACHING_SHA2 | SHA256 if password.is_empty() => Ok(Vec::new()),
            NATIVE => Ok(password::native(password, nonce)),
            CACHING_SHA2 => Ok(password::caching_sha2(password, nonce)),
            SHA256 => self.whole_password(self.has_tls, 1),
            "client_ed25519" => Ok(password::ed25519(password, nonce)),
            "mysql_clear_password" => match self.endpoint.allows_cleartext && self.is_private() {
                true => Ok([password, &[0]].concat()),
                false => Err(Failure::new(
                    "the server asks for the password in clear text",
                    "if the account needs that, add enable-cleartext-plugin=1 and ssl-mode=VERIFY_IDENTITY",
                )),
            },
            other => Err(Failure::new(
                format!("the account needs the plugin {other:?}, which this program lacks"),
                "use an account with caching_sha2_password, mysql_native_password, ed25519 or unix_socket",
            )),
        }
    }

    /// Returns the password if nobody can listen. Otherwise encrypts it, or returns the `request` for the key of the server.
    fn whole_password(&self, is_private: bool, request: u8) -> Result<Vec<u8>, Failure> {
        match &self.endpoint.public_key {
            _ if is_private => Ok([self.password(), &[0]].concat()),
            Some(path) => {
                let unreadable = |error| crate::wire::unreadable(path, "public key", &error);
                let key = std::fs::read(path).map_err(unreadable)?;
                password::encrypted(self.password(), &self.nonce, &key)
            }
            None => Ok(vec![request]),
        }
    }
}

fn uses_tls(endpoint: &Endpoint, is_offered: bool) -> Result<bool, Failure> {
    match endpoint.tls.mode {
        TlsMode::Disabled => Ok(false),
        TlsMode::Preferred => Ok(is_offered && endpoint.socket.is_none()),
        _ if is_offered => Ok(true),
        _ => Err(Failure::new(
            "the server does not support TLS, which ssl-mode requires",
            "give the server a certificate; or, if nobody can listen on the way to it, set ssl-mode=DISABLED",
        )),
    }
}

/// Does not go on without TLS, even with `ssl-mode=PREFERRED`: the stock client would encrypt, with older ciphers.
fn explain_handshake(error: io::Error) -> Failure {
    use rustls::{AlertDescription as Alert, Error as Tls};
    let lacks_cipher = match error
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<Tls>())
    {
        Some(Tls::AlertReceived(alert)) => {
            matches!(
                alert,
                Alert::HandshakeFailure | Alert::ProtocolVersion | Alert::InsufficientSecurity
            )
        }
        Some(other) => matches!(other, Tls::PeerIncompatible(_) | Tls::InvalidMessage(_)),
        None => matches!(
            error.kind(),
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset
        ),
    };
    if !lacks_cipher {
        return error.into();
    }
    Failure::new(
        format!("TLS failed: {error}"),
        "the server must offer TLS 1.3, or TLS 1.2 with ECDHE, which many builds of MySQL 5.7 lack. Use its socket; \
         or, in a tunnel or a network where nobody can listen, set ssl-mode=DISABLED",
    )
}

fn open(endpoint: &Endpoint, stop: &Stop) -> Result<Transport, Failure> {
    let addresses = match &endpoint.socket {
        Some(path) => vec![SockAddr::unix(path)?],
        None => {
            let unknown = |e: io::Error| {
                Failure::new(e.to_string(), "check the name of the host")
                    .with_fault(Fault::Unreachable)
            };
            let found = (&*endpoint.host, endpoint.port).to_socket_addrs();
            found.map_err(unknown)?.map(SockAddr::from).collect()
        }
    };
    let mut opened = Err(io::ErrorKind::NotFound.into());
    for address in &addresses {
        opened = opened.or_else(|_| Transport::connect(address, &FRAMING, endpoint.timeout, stop));
    }
    Ok(opened?)
}
