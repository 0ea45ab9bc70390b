//! Lets the children of a host use its cache. A confined child needs neither the secret nor the database for that.
//!
//! The first connection of a child carries no requests. When it closes, the host releases the guards of the child, or the child ends.

mod client;
mod message;
mod server;

pub use client::join_parent;
pub use message::is_request;
pub(crate) use server::listen;

const NAME: &str = "cache.sock";
