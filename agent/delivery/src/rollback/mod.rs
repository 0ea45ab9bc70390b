//! Keeps a server that went back in time from signing, until it has the missing entries and the operator has confirmed.
//!
//! `tlog::hosted` refuses each signature in a paused home. This module decides when a pause begins and ends. The home has
//! the record of it, so that it also binds confined jobs; the roster only shows it.

mod buckets;
mod copies;
mod first_use;
mod leftovers;
mod lost;
mod mirrors;
mod overtaken;
mod poll;
mod removal;
mod restore;
mod review;
mod shared;
pub(crate) mod subscribers;

pub use self::{
    buckets::ask_buckets,
    copies::ask_holders,
    lost::LostDeliveries,
    removal::{find_removals, record_removal},
    restore::{Decision, ask_mirrors, confirm, take_bundle},
    review::{Awaited, Review},
};
pub(crate) use self::{
    first_use::ask_once,
    overtaken::{is_unconfirmed, mark_outdated, pause_for_holder},
    review::awaits_review,
};
pub use crate::{
    roster::pauses::{HINT, check, is_stopped, removal_hint},
    server_holders::environment,
};
