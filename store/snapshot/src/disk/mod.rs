//! Files and directories: written completely or not at all, and deleted only if that is safe.

pub mod deletion;
pub mod dirs;
pub mod durable_file;
pub mod file_tree;
pub(crate) mod home_files;
pub mod names;
pub mod parents;
pub mod protected;
pub mod staging;
mod staging_marker;
pub mod substitutes;
