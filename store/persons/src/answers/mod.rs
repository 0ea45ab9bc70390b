//! Gives a person its data or erases it, and keeps the register of these requests.

pub(crate) mod access;
pub(crate) mod erase;
pub(crate) mod requests;
