//! The way of a delivery from the server to its tenant. `docs/delivery-protocol.md` specifies the messages and the log entries.
//!
//! ```text
//! operator: homes -> account -> server  <== format ==  client <- application, follow, fetch :tenant
//!                       '-> log -> history -> periods: anybody
//! ```

pub mod account;
pub mod application;
pub mod client;
mod error;
pub mod fetch;
mod files;
pub mod follow;
pub mod format;
pub mod history;
pub mod homes;
pub mod periods;
pub mod server;
pub mod subscription;

pub use self::{
    account::{Account, bucket},
    error::DeliveryError,
    format::{
        contents::{Contents, Table},
        entries::Promise,
        fingerprint::Fingerprint,
        ticket::{Address, Ticket},
    },
    history::History,
};
