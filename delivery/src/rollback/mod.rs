//! Keeps a server that went back in time from signing, until it has the missing entries and the operator has confirmed.
//!
//! `tlog::hosted` refuses each signature in a paused home. This module decides when a pause begins and ends. The home has
//! the record of it, so that it also binds confined jobs; the roster only shows it.

mod buckets;
mod copies;
mod lost;
mod poll;
mod restore;
mod review;
pub(crate) mod subscribers;

pub use self::{
    buckets::ask_buckets,
    copies::ask_holders,
    lost::LostDeliveries,
    restore::{Decision, confirm, take_bundle},
    review::{Awaited, Review},
};
pub use crate::roster::guard::{HINT, check, is_stopped, removal_hint};
