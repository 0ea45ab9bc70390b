//! The state of a server at its holders: everything but the blocks. `docs/lost-server.md` describes its use and its format.
//!
//! ```text
//! homes, roster -> contents -> scan -> writer ==> holder ==> find -> unpack -> relocate -> refill
//!                     ledger <-> save <- guard
//! ```
//!
//! A holder has a *chain* of *parts*. The first *update* of a chain has the whole state, and each later one what has changed.

mod contents;
mod find;
pub mod format;
mod keys;
mod ledger;
pub mod refill;
mod relocate;
mod rivals;
mod save;
mod scan;
mod succession;
mod survey;
mod unpack;
mod writer;

pub use self::{
    find::{Found, Search, find},
    keys::{Trust, needs_vkey},
    ledger::{LastCopy, last_copies, send_anew},
    rivals::{ask_for_hosted, ask_once},
    save::{Extent, claim, save},
    survey::{holders, stamp},
    unpack::{Destination, Unpacked, is_row},
};
pub use crate::server_holders::holders_of_plan;
