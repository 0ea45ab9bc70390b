//! The way of a delivery from the server to its tenant. `docs/delivery-protocol.md` specifies the messages and the log entries.
//!
//! ```text
//! operator: homes -> account -> server  <== format ==  client <- application, follow, fetch :tenant
//!                       |-> roster
//!                       '-> log -> history -> periods: anybody
//! ```

pub mod abridged;
pub mod account;
mod account_state;
pub mod application;
pub mod client;
pub mod earlier;
mod error;
pub mod fetch;
mod files;
mod finding;
pub mod follow;
pub mod forgetting;
pub mod format;
mod give_back;
pub mod held_erasures;
mod history;
pub mod homes;
pub mod live_copy;
pub mod lost_erasures;
pub mod mirror;
mod misdated;
mod named;
mod news;
mod node;
mod pause;
pub mod periods;
mod recap;
pub mod rekey;
mod replica;
pub mod rollback;
pub mod roster;
pub mod rounds;
pub mod rules;
pub mod server;
mod server_holders;
mod sql_rows;
pub mod state;
pub mod subscription;
pub mod tail;
pub mod terms;

pub use self::{
    account::{Account, bucket},
    error::{DeliveryError, MirrorError},
    finding::{Finding, Severity},
    format::{
        contents::{Contents, OrphanCheck, Table},
        entries::Promise,
        fingerprint::Fingerprint,
        ticket::{Address, Ticket},
    },
    rules::TenantLog,
};
