//! The server's part of the portal, which is the page of one tenant.

pub(crate) mod archive;
pub(crate) mod links;
pub(crate) mod orders;
pub(crate) mod overview;
pub(crate) mod own_copy;
pub(crate) mod round;
pub(crate) mod shared_transfers;
pub(crate) mod transfers;
mod zip;
