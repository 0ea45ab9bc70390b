//! Everything about HTTP that does not depend on the operation.

pub(crate) mod caller;
pub(crate) mod console;
pub(crate) mod guard;
mod idempotency;
pub(crate) mod input;
pub(crate) mod limits;
pub(crate) mod listener;
pub(crate) mod pages;
pub(crate) mod portal_paths;
mod probes;
pub(crate) mod problem;
pub(crate) mod range;
