//! The tenant's side: subscriptions, their deliveries, and live copies.

mod further_keys;
pub mod live_copy;
mod mirrors;
mod shown_keys;
pub mod subscribe;
pub mod subscribed_keys;
pub mod sync;
