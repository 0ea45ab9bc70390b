//! Gossip about logs of rounds. It carries only [parts](crate::format::round::Part), and makes nobody a member of anything.
//!
//! ```text
//! following -> holder -> links (agent, server) == calls ==> responder -> holder
//!                    '-> meet (one command)
//! ```

mod following;
mod holder;
mod key;
mod links;
mod responder;

pub use self::{
    following::{Choice, Followed, choose, followed, is_forked, unfollow},
    holder::{Missed, meet},
    key::{read_witness_key, witness_key},
    links::Gossip,
    responder::{Responder, Role},
};
pub use super::peers::Dialer;
pub use crate::format::round::Call;
