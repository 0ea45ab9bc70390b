//! The state that several servers share: files and leases in PostgreSQL, and objects in a bucket.
//!
//! A [`Host`] keeps a cache of that state in a directory, and installs it as the [`store::backing::Backing`] of its process.
//! Its children call [`join_parent`]. `docs/shared-state.md` has the design.
//!
//! ```text
//! Host ─▶ Keeper ─┬─▶ Cache ───┬─▶ Session ─▶ PostgreSQL
//! socket ─▶┘      ├─▶ Leases ──┘
//!                 └─▶ Objects ───▶ Bucket
//! ```

mod admission;
mod bucket;
mod cache;
mod deadline;
mod directory;
mod error;
mod host;
mod keeper;
mod keys;
mod leases;
mod marks;
mod objects;
mod pool;
mod restart;
mod revocations;
mod session;
mod setup;
mod socket;
mod upkeep;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use admission::CHILD_VARIABLE;
pub use bucket::BucketSettings;
pub use error::FleetError;
pub use host::{Host, Settings};
pub use socket::join_parent;

/// Decoders, for fuzzing.
#[doc(hidden)]
pub mod decoders {
    pub use crate::{cache::Header, socket::is_request};
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
