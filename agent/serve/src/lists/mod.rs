//! Keeps what the lists of the API have computed, for as long as it stays true.
//!
//! Everything is kept for one token, so no answer can reach another one. Each request still checks its token.

mod answers;
mod changes;
mod rows;

pub(crate) use self::{answers::Answers, rows::ShownRows};
