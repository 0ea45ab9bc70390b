//! Parts that only Windows needs.

mod access_lists;
mod calls;
pub(crate) mod console;
pub(crate) mod offsets;
pub(crate) mod sharing;

pub(crate) use access_lists::{is_private, make_private};
pub(crate) use calls::{LockRequest, identity, lock, rename_to_free, space, unlock};
