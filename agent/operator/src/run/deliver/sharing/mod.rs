//! Lets the other servers of a shared state deliver a part of a round.
//!
//! ```text
//! leader: divides the source -> offer -> batches in the queue ----------> results -> tally, stamps, seal
//!                                  \-> worker: joins -> claims a batch -> both passes -/
//! ```
//!
//! The leader does whatever a worker leaves undone or fails to do, so no failure in the roster is that of a worker's machine.

mod leader;
mod messages;
mod offer;
mod parcel;
mod queue;
mod worker;

pub(super) use self::{leader::Leader, offer::end_abandoned};
pub use self::{
    messages::recode_message,
    parcel::first_frame,
    queue::{leave, open_offers, prepare},
    worker::work,
};
