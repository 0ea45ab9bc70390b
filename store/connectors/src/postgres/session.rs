//! Chooses a server, and begins transactions with settings that give each value a single lossless text form.
//!
//! All settings end with their transaction. Behind a pooler, the next transaction on the connection belongs to an application.

use std::{fmt::Write as _, sync::Arc, time::Duration};

use super::{
    charset::Charset,
    client::{self, Client, Stop},
    endpoint::{Endpoint, Host, ServerKind},
    failure::Failure,
    name::literal,
};
use crate::wire::SILENCE_MAX_S;

/// Settings for writing and reading values. The scripts, the source and the target all use them, because they
/// determine the text form of values.
const SETTINGS: [(&str, &str); 17] = [
    ("statement_timeout", "0"),
    ("lock_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
    ("standard_conforming_strings", "on"),
    ("check_function_bodies", "off"),
    ("client_min_messages", "warning"),
    ("row_security", "off"),
    ("xmloption", "content"),
    ("array_nulls", "on"),
    ("DateStyle", "ISO, MDY"),
    ("IntervalStyle", "postgres"),
    ("TimeZone", "UTC"),
    ("extra_float_digits", "3"),
    ("bytea_output", "hex"),
    ("lc_monetary", "C"),
    ("quote_all_identifiers", "off"),
    ("transform_null_equals", "off"),
];

/// Settings that reading the values of a snapshot does not need. An import keeps those of the target, as `pg_restore` does,
/// because checks and materialized views can depend on them.
const OUTPUT_SETTINGS: [&str; 5] = [
    "DateStyle",
    "IntervalStyle",
    "TimeZone",
    "extra_float_digits",
    "bytea_output",
];

/// Statement of the preamble that names the encoding of the source, if the script has another one.
pub(crate) const SOURCE_ENCODING: &str = "souverain.source_encoding";
pub(crate) const CLEAR_SEARCH_PATH: &str =
    "SELECT pg_catalog.set_config('search_path', '', false);";

/// Purpose of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Reads one state of the database.
    Export,
    /// Reads one state of the database, and changes rows.
    Edit,
    /// Reads and changes rows, and sees what other sessions commit meanwhile.
    Rewrite,
    /// Checks the target of an import. A standby refuses it, as it would refuse the import.
    Check,
    Import,
    /// Is one of several transactions of an import, and sees no objects that others create meanwhile.
    Stage,
}

/// Returns the statements at the start of each script. `encoding` is that of the script, and `source` that of the database.
pub(crate) fn preamble(encoding: &str, source: &str) -> String {
    let mut out = format!("SET client_encoding = {};\n", literal(encoding));
    let of_source = (source != encoding).then_some((SOURCE_ENCODING, source));
    for (name, value) in of_source.into_iter().chain(SETTINGS) {
        writeln!(out, "SET {name} = {};", literal(value)).expect("writing to a string");
    }
    format!("{out}{CLEAR_SEARCH_PATH}\n\n")
}

/// Returns true if [`begin`] decides a setting, so that an import does not take it from the script.
pub(crate) fn decides(setting: &str) -> bool {
    let names = SETTINGS.iter().map(|(name, _)| *name);
    let mut names = names.chain(["client_encoding", SOURCE_ENCODING]);
    names.any(|name| name.eq_ignore_ascii_case(setting))
}

/// Begins a transaction. It has no snapshot yet.
pub(crate) fn begin(client: &mut Client, purpose: Purpose) -> Result<(), Failure> {
    let mut sql = String::from(match purpose {
        Purpose::Export => "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;",
        Purpose::Edit | Purpose::Stage => "BEGIN ISOLATION LEVEL REPEATABLE READ READ WRITE;",
        Purpose::Check => {
            "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; SET TRANSACTION READ ONLY;"
        }
        Purpose::Import | Purpose::Rewrite => "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE;",
    });
    let reads_rows = matches!(purpose, Purpose::Export | Purpose::Edit | Purpose::Rewrite);
    let encoding = client.parameter("server_encoding");
    let mut settings = vec![("client_encoding", encoding.as_str()), ("search_path", "")];
    let is_needed = |(name, _): &(&str, &str)| reads_rows || !OUTPUT_SETTINGS.contains(name);
    settings.extend(SETTINGS.into_iter().filter(is_needed));
    // Compiling a query of the catalog takes longer than running it.
    settings.extend([("synchronize_seqscans", "off"), ("jit", "off")]);
    if !client.is_named {
        settings.push(("application_name", "souverain"));
    }
    if client.major_version() >= 17 {
        settings.push(("transaction_timeout", "0"));
    }
    // Behind the locks of a frozen process, the next migration would wait for ever, and all queries behind that.
    let limit = format!("{SILENCE_MAX_S}s");
    if reads_rows {
        client.start_heartbeat()?;
        settings.push(("idle_in_transaction_session_timeout", &limit));
        if client.major_version() >= 12 {
            settings.push(("tcp_user_timeout", &limit));
        }
    }
    for (name, value) in settings {
        write!(sql, "SET LOCAL {name} = {};", literal(value)).expect("writing to a string");
    }
    client.execute(&sql)
}

/// Connects to the first suitable host, and removes the others from the endpoint. `charset` is that of an earlier connection.
pub(crate) fn connect(
    endpoint: &mut Endpoint,
    charset: Option<&Arc<Charset>>,
    stop: &Stop,
) -> Result<Client, Failure> {
    let (host, mut client) = choose(endpoint, stop, None)?;
    endpoint.hosts = vec![host];
    let charset = match charset {
        Some(known) if known.name() == client.parameter("server_encoding") => known.clone(),
        _ => {
            begin(&mut client, Purpose::Export)?;
            let loaded = Charset::load(&mut client)?;
            client.execute("ROLLBACK")?;
            Arc::new(loaded)
        }
    };
    client.set_charset(charset);
    Ok(client)
}

/// Connects to the first suitable host. With `silence_max`, a query fails if the server is silent for that long.
pub(super) fn choose(
    endpoint: &Endpoint,
    stop: &Stop,
    silence_max: Option<Duration>,
) -> Result<(Host, Client), Failure> {
    let mut hosts = endpoint.hosts.clone();
    if endpoint.is_balanced {
        fastrand::shuffle(&mut hosts);
    }
    let kinds = match &endpoint.wanted {
        ServerKind::PreferStandby => &[ServerKind::Standby, ServerKind::Any],
        kind => std::slice::from_ref(kind),
    };
    let mut failures = Vec::new();
    for kind in kinds {
        failures.clear();
        for host in &hosts {
            let connected = client::connect(endpoint, host, stop);
            match connected
                .and_then(|client| check_kind(client.with_silence_max(silence_max), *kind))
            {
                Ok(client) => return Ok((host.clone(), client)),
                Err(failure) => failures.push((host, failure)),
            }
        }
    }
    let (host, last) = failures.pop().expect("an endpoint has a host");
    let earlier = failures
        .iter()
        .map(|(host, why)| format!("{host}: {why}; "));
    Err(match earlier.collect::<String>() {
        earlier if earlier.is_empty() => last,
        earlier => last.within(&format!("{earlier}{host}")),
    })
}

fn check_kind(mut client: Client, kind: ServerKind) -> Result<Client, Failure> {
    let read_only = "pg_catalog.current_setting('transaction_read_only')::pg_catalog.bool";
    let standby = "pg_catalog.pg_is_in_recovery()";
    let (question, wanted, problem) = match kind {
        ServerKind::Any | ServerKind::PreferStandby => return Ok(client),
        ServerKind::ReadWrite => (read_only, false, "the session is read-only"),
        ServerKind::ReadOnly => (read_only, true, "the session is not read-only"),
        ServerKind::Primary => (standby, false, "the server is a standby"),
        ServerKind::Standby => (standby, true, "the server is not a standby"),
    };
    match client.value::<bool>(&format!("SELECT {question}"))? == wanted {
        true => Ok(client),
        false => Err(Failure::new(
            problem,
            "name a server that fits target_session_attrs, or change that parameter",
        )),
    }
}
