//! Opens a connection to one host: negotiates TLS, and logs in.

use std::{
    collections::BTreeMap,
    net::{SocketAddr, ToSocketAddrs},
    sync::Arc,
    time::Duration,
};

use bytes::BytesMut;
use postgres_protocol::{
    authentication::{
        md5_hash,
        sasl::{SCRAM_SHA_256, SCRAM_SHA_256_PLUS},
    },
    message::frontend,
};
use secrecy::{ExposeSecret, SecretString};
use socket2::SockAddr;
use zeroize::Zeroizing;

use super::{
    Client, State, Stop, Transport, binding,
    message::{self, frame},
    message::{FRAMING, unexpected},
    scram::{Binding, Scram},
    tls::{Handshake, TlsMode},
};
use crate::{
    fault::Fault,
    postgres::{
        charset::Charset,
        endpoint::{Endpoint, Host},
        failure::{Failure, code},
    },
};

const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);
/// Code with which a request to cancel begins.
const CANCEL_REQUEST: u32 = 80_877_102;

/// Way to a server that has worked.
pub(super) struct Route {
    address: SockAddr,
    tls: Option<Handshake>,
}

/// Connects to the first address of a host that answers.
pub(crate) fn connect(endpoint: &Endpoint, host: &Host, stop: &Stop) -> Result<Client, Failure> {
    let open =
        |address: &SockAddr| Transport::connect(address, &FRAMING, endpoint.connect_timeout, stop);
    let mut last = Failure::plain("the host has no address").with_fault(Fault::Unreachable);
    for address in addresses(host)? {
        let attempt = Attempt {
            endpoint,
            host,
            address: &address,
        };
        let mode = match host.is_socket() {
            true => TlsMode::Disable,
            false => endpoint.tls.mode,
        };
        let first = match open(&address) {
            Ok(transport) => attempt.log_in(transport, mode >= TlsMode::Prefer),
            Err(error) => {
                last = error.into();
                continue;
            }
        };
        // These two modes try the other way too.
        return match (first, mode) {
            (Err(Refused::OneWay(failure)), TlsMode::Allow | TlsMode::Prefer) => {
                match attempt.log_in(open(&address)?, mode == TlsMode::Allow) {
                    Ok(client) => Ok(client),
                    Err(Refused::OneWay(_)) => Err(failure),
                    Err(Refused::Finally(failure)) => Err(failure),
                }
            }
            (Err(Refused::OneWay(failure) | Refused::Finally(failure)), _) => Err(failure),
            (Ok(client), _) => Ok(client),
        };
    }
    Err(last)
}

fn addresses(host: &Host) -> Result<Vec<SockAddr>, Failure> {
    if let Some(address) = host.address {
        return Ok(vec![SocketAddr::new(address, host.port).into()]);
    }
    if host.is_socket() {
        // `@` begins the name of an abstract socket.
        let directory = match host.name.strip_prefix('@') {
            Some(name) => format!("\0{name}"),
            None => host.name.clone(),
        };
        let path = format!("{directory}/.s.PGSQL.{}", host.port);
        return Ok(vec![SockAddr::unix(path)?]);
    }
    match (host.name.as_str(), host.port).to_socket_addrs() {
        Ok(found) => Ok(found.map(SockAddr::from).collect()),
        Err(error) => Err(
            Failure::new(error.to_string(), "check the name of the host")
                .with_fault(Fault::Unreachable),
        ),
    }
}

enum Refused {
    /// The server may accept the connection if TLS is turned on or off.
    OneWay(Failure),
    Finally(Failure),
}

struct Attempt<'a> {
    endpoint: &'a Endpoint,
    host: &'a Host,
    address: &'a SockAddr,
}

impl Attempt<'_> {
    fn log_in(&self, mut transport: Transport, wants_tls: bool) -> Result<Client, Refused> {
        let (settings, mut tls) = (&self.endpoint.tls, None);
        if wants_tls && settings.request(&mut transport).map_err(Refused::OneWay)? {
            // A file that cannot be read is no reason to go on without TLS.
            let handshake = tls.insert(
                settings
                    .prepare(&self.host.name)
                    .map_err(Refused::Finally)?,
            );
            handshake.run(&mut transport).map_err(Refused::OneWay)?;
        }
        let is_only_way = wants_tls && tls.is_none();
        let address = self.address.clone();
        let mut client = Client {
            transport,
            route: Route { address, tls },
            cancel_key: Vec::new(),
            parameters: BTreeMap::new(),
            charset: Arc::new(Charset::utf8()),
            notices: Vec::new(),
            error: None,
            state: State::Busy,
            is_in_transaction: false,
            is_named: self.endpoint.application.is_some(),
        };
        match self.start(&mut client) {
            Ok(()) => Ok(client),
            // PgBouncer has one code for all refusals.
            Err(failure) if failure.is(&[code::INVALID_AUTHORIZATION, "08P01"]) && !is_only_way => {
                Err(Refused::OneWay(failure))
            }
            Err(failure) if failure.is(&[code::INVALID_PASSWORD]) => Err(Refused::Finally(
                failure.with_hint(self.endpoint.password_hint()),
            )),
            Err(failure) => Err(Refused::Finally(failure)),
        }
    }

    fn start(&self, client: &mut Client) -> Result<(), Failure> {
        let endpoint = self.endpoint;
        if self.host.is_socket() {
            endpoint.login.check_peer(&client.transport)?;
        }
        let mut parameters = vec![
            ("user", endpoint.user.as_str()),
            ("database", &endpoint.database),
        ];
        parameters.extend(
            endpoint
                .application
                .as_deref()
                .map(|name| ("application_name", name)),
        );
        parameters.extend(endpoint.options.as_deref().map(|text| ("options", text)));
        let mut startup = BytesMut::new();
        frontend::startup_message(parameters, &mut startup)?;
        client.send(&startup)?;
        self.authenticate(client)?;
        endpoint
            .tls
            .check_certificate_use(client.route.tls.as_ref())?;
        while let Some(kind) = client.next_of_login()? {
            if kind == b'K' {
                client.cancel_key = client.transport.body().to_vec();
            }
        }
        client.transport.deadline = None;
        Ok(())
    }

    fn authenticate(&self, client: &mut Client) -> Result<(), Failure> {
        let (rules, user) = (&self.endpoint.login, self.endpoint.user.as_bytes());
        match client.login_request()? {
            (0, _) => return rules.allow("none", false),
            (3, _) => {
                rules.allow("password", false)?;
                client.answer_login(&[self.password()?.expose_secret().as_bytes(), b"\0"])?;
            }
            (5, salt) => {
                rules.allow("md5", false)?;
                let salt = salt.try_into().map_err(|_| unexpected())?;
                let hash = md5_hash(user, self.password()?.expose_secret().as_bytes(), salt);
                client.answer_login(&[hash.as_bytes(), b"\0"])?;
            }
            (10, mechanisms) => self.scram(client, &mechanisms)?,
            _ => return Err(unsupported_method()),
        }
        client.expect_request(0).map(drop)
    }

    fn scram(&self, client: &mut Client, mechanisms: &[u8]) -> Result<(), Failure> {
        let rules = &self.endpoint.login;
        let offers = |name: &str| message::texts(mechanisms).any(|text| text == name.as_bytes());
        let tls = (client.transport)
            .with_tls(|tls| binding::end_point(tls.peer_certificates()?.first()?))
            .filter(|_| rules.binding != Some(false));
        let end_point = tls.clone().flatten();
        let (mechanism, binding) = match end_point {
            Some(hash) if offers(SCRAM_SHA_256_PLUS) => {
                (SCRAM_SHA_256_PLUS, Binding::EndPoint(hash))
            }
            _ if !offers(SCRAM_SHA_256) => return Err(unsupported_method()),
            Some(_) => (SCRAM_SHA_256, Binding::NotOffered),
            None => (SCRAM_SHA_256, Binding::Impossible),
        };
        rules.allow("scram-sha-256", mechanism == SCRAM_SHA_256_PLUS)?;
        let password = self.password()?;
        let scram = Scram::new(binding)?;
        let mut first = BytesMut::new();
        frontend::sasl_initial_response(mechanism, scram.first_message().as_bytes(), &mut first)?;
        client.send(&first)?;
        let answer = scram.answer(&client.expect_request(11)?, password.expose_secret())?;
        client.answer_login(&[answer.message.as_bytes()])?;
        answer.verify(&client.expect_request(12)?)
    }

    fn password(&self) -> Result<SecretString, Failure> {
        self.endpoint.password(self.host).ok_or_else(|| {
            Failure::new(
                "the server asks for a password, and none is set",
                self.endpoint.password_hint(),
            )
            .with_fault(Fault::LoginRefused)
        })
    }
}

fn unsupported_method() -> Failure {
    Failure::new(
        "the server asks for a method of login that is not supported, such as GSSAPI or OAuth",
        "use a role that logs in with a password or a client certificate",
    )
}

impl Client {
    /// Returns the kind of the next message. An error ends a login at once.
    fn next_of_login(&mut self) -> Result<Option<u8>, Failure> {
        let kind = match self.state {
            State::Busy => self.transport.next().map_err(super::tls::explain)?,
            _ => return Ok(None),
        };
        self.note(kind);
        self.error.take().map_or(Ok(Some(kind)), Err)
    }

    /// Returns the number and the content of the server's next step in a login.
    fn login_request(&mut self) -> Result<(u32, Vec<u8>), Failure> {
        loop {
            match (
                self.next_of_login()?,
                self.transport.body().split_first_chunk(),
            ) {
                (Some(b'R'), Some((number, rest))) => {
                    return Ok((u32::from_be_bytes(*number), rest.to_vec()));
                }
                (Some(b'N'), _) => {}
                _ => return Err(unexpected().into()),
            }
        }
    }

    fn expect_request(&mut self, expected: u32) -> Result<Vec<u8>, Failure> {
        match self.login_request()? {
            (number, content) if number == expected => Ok(content),
            _ => Err(unexpected().into()),
        }
    }

    fn answer_login(&mut self, parts: &[&[u8]]) -> Result<(), Failure> {
        let mut answer = Zeroizing::new(Vec::new());
        frame(b'p', parts, &mut answer);
        self.send(&answer)
    }
}

impl Route {
    /// Asks the server, on another connection, to cancel the statement of a session.
    pub(super) fn cancel(&self, key: &[u8]) -> Result<(), Failure> {
        let mut transport =
            Transport::connect(&self.address, &FRAMING, CANCEL_TIMEOUT, &Stop::default())?;
        if let Some(tls) = &self.tls {
            tls.repeat(&mut transport)?;
        }
        let mut request = Vec::new();
        frame(0, &[&CANCEL_REQUEST.to_be_bytes(), key], &mut request);
        // This message has no kind.
        transport.send(&request[1..])?;
        // The server closes the connection when it has passed the request on.
        while transport.next().is_ok() {}
        Ok(())
    }
}
