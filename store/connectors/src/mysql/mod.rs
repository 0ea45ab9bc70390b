//! MySQL and MariaDB, which are one engine with one format. An import adapts the SQL of either to the other.

mod address;
mod catalog;
mod client;
mod column;
mod connector;
mod convert;
mod definition;
pub(crate) mod failure;
mod lexer;
mod literal;
mod live;
mod load;
mod name_case;
mod object;
mod old_collation;
mod projection;
mod restore;
mod scratch;
mod script;
mod source;
pub(crate) mod syntax;
mod table;

pub(crate) use connector::Mysql;
use protocol::manifest::Engine;
use restore::equality::Equality;

const ENGINE: Engine = Engine::named("mysql");

/// Passes bytes to each decoder of this connector, for the fuzzer. Opens no connection and no file.
///
/// # Panics
/// A decoder has a fault.
#[doc(hidden)]
pub fn decode_all(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    client::packet::decode_all(input);
    client::binary::decode_all(input);
    address::decode_all(&text);
    drop(live::types::allowed(&text, true));
    drop(catalog::grant::Grant::parse(&text));
    drop(catalog::languages::normalise(&text, "", "a"));
    drop(old_collation::OldCollation::default().write_out(&text));
    drop(restore::schema::Schema::default().add(&text));
    drop(definition::Definition::parse(&text).map(|table| (table.columns(), table.keys())));
    if let Some(mut table) = definition::Definition::parse(&text) {
        restore::comparisons::write_out(&mut table, "a");
    }
    drop(restore::triggers::set_columns(
        &lexer::tokens(&text),
        &[].into(),
    ));
    let object = object::Object::parse(&text, object::Context::default());
    drop(object.map(|object| object.without_definer().disabled().renamed("a", None)));
    for equality in [
        Equality::Float,
        Equality::Time,
        Equality::Instant,
        Equality::Json,
        Equality::Identifier,
    ] {
        equality.canonical(input, &mut Vec::new());
    }
    literal::split(b"", input, &mut Vec::new());
    let read = match literal::Field::parse(literal::bytes(input).as_bytes()) {
        Some(literal::Field::Text(text)) => Some(literal::unescape(text).as_bytes().to_vec()),
        Some(literal::Field::Hex(digits)) => literal::unhex(digits),
        _ => None,
    };
    assert_eq!(read.as_deref(), Some(input));
}
