//! The audit of all tenants: rebuilds their periods from the rounds and their changes.
//!
//! ```text
//! server: writer ==bundle==> reader --.-> calendar: dates of the rounds --.-> verdict
//!         access ==changes=> fetch ---'-> ledger: facts of each tenant ---'-> watch
//! ```

pub mod access;
mod calendar;
mod census;
mod fetch;
mod lapses;
mod ledger;
mod progress;
mod reader;
mod skipped;
mod verdict;
pub mod watch;
mod writer;

pub use self::{
    calendar::{RoundState, RoundsSummary, Span},
    census::Unaccounted,
    lapses::{Lapse, ShortVerdict},
    ledger::EventKind,
    progress::reencode_cache,
    reader::{BundleReader, entries, is_bundle},
    verdict::{Audit, JudgedTenant, TenantEvent},
    writer::{Disclosed, write_bundle},
};
