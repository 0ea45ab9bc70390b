//! Compares a restored database with its snapshot by meaning. An export that edits SQL or values spells them in its own way, and a
//! server prints them in another.

mod rows;
mod statements;

pub use self::{rows::equal_tables, statements::differing_statements};
