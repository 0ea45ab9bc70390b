//! Conditions that a login must meet: `require_auth`, `channel_binding`, `requirepeer` and `gssencmode`.

use system::sockets;

use crate::postgres::{
    address::{Parameters, describe},
    endpoint::user_name,
    failure::Failure,
};
use crate::wire::Transport;

const METHODS: [&str; 7] = [
    "none",
    "password",
    "md5",
    "scram-sha-256",
    "gss",
    "sspi",
    "oauth",
];

#[derive(Clone, Debug)]
pub(crate) struct LoginRules {
    /// Methods that the server may ask for.
    methods: Vec<&'static str>,
    /// True if channel binding is required, false if it is disabled.
    pub(super) binding: Option<bool>,
    /// User that must run the server behind a Unix socket.
    peer: Option<String>,
}

impl LoginRules {
    pub(crate) fn new(given: &Parameters) -> Result<Self, Failure> {
        let gss = [("disable", false), ("prefer", false), ("require", true)];
        if given.choice("gssencmode", &gss)? == Some(true) {
            return Err(Failure::new(
                format!(
                    "{} requires GSSAPI, which is not supported",
                    describe("gssencmode")
                ),
                "protect the connection with sslmode=verify-full, and set gssencmode=disable",
            ));
        }
        given.choice("min_protocol_version", &[("3.0", ())])?;
        let bindings = [
            ("disable", Some(false)),
            ("prefer", None),
            ("require", Some(true)),
        ];
        Ok(Self {
            methods: given
                .text("require_auth")
                .map_or(Ok(METHODS.into()), methods)?,
            binding: given.choice("channel_binding", &bindings)?.flatten(),
            peer: given.text("requirepeer").map(str::to_owned),
        })
    }

    /// Checks a method that the server asks for, before the password is used.
    pub(super) fn allow(&self, method: &str, is_bound: bool) -> Result<(), Failure> {
        if !self.methods.contains(&method) {
            return Err(Failure::new(
                format!(
                    "{} forbids the server's method of login: {method}",
                    describe("require_auth")
                ),
                "check that this is the right server, and its pg_hba.conf",
            ));
        }
        if self.binding == Some(true) && !is_bound {
            return Err(Failure::new(
                format!(
                    "{} is required, but the server does not offer it",
                    describe("channel_binding")
                ),
                "channel binding needs TLS and the method scram-sha-256; check that this is the right server, and its pg_hba.conf",
            ));
        }
        Ok(())
    }

    pub(super) fn check_peer(&self, transport: &Transport) -> Result<(), Failure> {
        let Some(wanted) = &self.peer else {
            return Ok(());
        };
        let uid = sockets::peer_user(transport.socket())?;
        match user_name(uid).unwrap_or_else(|| uid.to_string()) {
            name if name == *wanted => Ok(()),
            name => Err(Failure::new(
                format!(
                    "the server runs as {name}, but {} names {wanted}",
                    describe("requirepeer")
                ),
                "check that this is the socket of the right server",
            )),
        }
    }
}

/// Parses the value of `require_auth`: methods to allow, or methods with `!` to forbid.
fn methods(list: &str) -> Result<Vec<&'static str>, Failure> {
    let is_negated = list.starts_with('!');
    let name = |item| match is_negated {
        true => str::strip_prefix(item, '!'),
        false => Some(item),
    };
    let named = list.split(',').map(name);
    let named: Option<Vec<&str>> = named.map(|n| n.filter(|n| METHODS.contains(n))).collect();
    let named = named.ok_or_else(|| {
        Failure::new(
            format!("{} is malformed", describe("require_auth")),
            format!(
                "list some of {}, all with or all without `!`",
                METHODS.join(", ")
            ),
        )
    })?;
    let is_allowed = |method: &&str| named.contains(method) != is_negated;
    Ok(METHODS.into_iter().filter(is_allowed).collect())
}
