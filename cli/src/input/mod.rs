//! Everything that the program reads from its arguments, its environment and the terminal.

mod age;
mod key_options;
mod multiaddr;
mod nearest;
mod or_name;
pub(crate) mod passphrase;
mod path_pattern;
mod percentage;
mod purge_age;
pub(crate) mod secrets;
mod signed_text;
mod since;
mod snapshot_ref;
mod source_ref;
mod terminal;
mod time_limit;
mod usage_error;

pub(crate) use age::Age;
pub(crate) use key_options::KeyOptions;
pub(crate) use multiaddr::{listen_address, peer_address};
pub(crate) use nearest::nearest;
pub(crate) use or_name::OrName;
pub(crate) use path_pattern::path_pattern;
pub(crate) use percentage::Percentage;
pub(crate) use purge_age::PurgeAge;
pub(crate) use signed_text::read_signed;
pub(crate) use since::Since;
pub(crate) use snapshot_ref::{CID_START, Located, SnapshotInput, SnapshotRef, new_tag};
pub(crate) use source_ref::SourceRef;
pub(crate) use terminal::{is_confirmed, terminal_prompt};
pub(crate) use time_limit::TimeLimit;
pub(crate) use usage_error::usage_error;
