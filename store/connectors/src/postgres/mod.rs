//! Code shared by the PostgreSQL source and target: addresses, connections, session settings, encodings, quoting,
//! and the check of SQL scripts.
//!
//! The modules [`crate::postgres::source`] and [`crate::postgres::restore`] contain the export and the
//! import.

pub(crate) mod address;
pub(crate) mod charset;
mod client;
mod connector;
pub(crate) mod convert;
pub(crate) mod endpoint;
pub(crate) mod failure;
mod live;
mod load;
pub(crate) mod name;
mod passfile;
pub mod restore;
mod scratch;
pub(crate) mod script;
mod session;
pub mod source;
pub mod state;
pub(crate) mod syntax;
mod types;

pub(crate) use connector::Postgres;

/// Start of the names of the schemas in which a large import builds its objects.
const STAGING_PREFIX: &str = "souverain_import_";

/// Makes the paths of certificates and other files in an address absolute. Returns `None` if none is relative, or if the address is
/// malformed or has a password.
#[must_use]
pub(crate) fn with_absolute_paths(address: &str) -> Option<String> {
    let mut given = address::Parameters::parse(address).ok()?;
    (given.make_paths_absolute() && !given.has_secret()).then(|| given.public_url())
}

/// Passes bytes to each decoder of this connector, for the fuzzer. Opens no connection.
///
/// # Panics
/// A decoder has a fault.
#[doc(hidden)]
pub fn decode_all(input: &[u8]) {
    let charset = charset::Charset::utf8();
    let text = charset.decode(input);
    assert_eq!(charset.encode(&text).ok().as_deref(), Some(input));
    client::message::decode_all(input);
    drop(client::scram::Challenge::parse(input));
    crate::wire::decode_certificate(input);
    address::parse_service_file(&text);
    load::rows::write_array(&text, 0, &mut String::new());
    live::types::is_ordered(&text);
    source::changes::event::decode_all(&text);
    if let Ok(given) = address::Parameters::parse(&text) {
        let url = given.public_url();
        let again = address::Parameters::parse(&url).map(|again| again.public_url());
        assert_eq!(again.ok(), Some(url));
    }
    drop(restore::source_encoding(input));
    restore::parallel::binary::convert_all(input);
    for range in script::statements(text.as_bytes()).unwrap_or_default() {
        drop(restore::statement::Statement::parse(text[range].to_owned()).title());
    }
}
