//! Form of the stream of a table: a transaction with one `INSERT` for each row.

use protocol::manifest::Column;

use super::{
    column::INVISIBLE,
    literal::{quote, quote_all},
};

pub(crate) const HEAD: &str = "BEGIN;\n";
pub(crate) const TAIL: &str = "COMMIT;\n";

/// Returns the start of each row. `columns` include the generated ones.
pub(crate) fn prefix(name: &str, columns: &[Column]) -> String {
    let is_special = |c: &Column| c.generated.is_some() || c.native_type.ends_with(INVISIBLE);
    match columns.iter().any(is_special) {
        true => format!("INSERT INTO {} ({}) VALUES(", quote(name), names(columns)),
        false => format!("INSERT INTO {} VALUES(", quote(name)),
    }
}

/// Returns the list of the columns that have a field.
pub(crate) fn names(columns: &[Column]) -> String {
    let stored = columns.iter().filter(|column| column.generated.is_none());
    quote_all(stored.map(|column| &column.name))
}
