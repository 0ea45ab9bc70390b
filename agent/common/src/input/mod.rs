//! Values of options, and the files with keys that they name.

mod age;
pub mod ipfs;
mod key_options;
mod multiaddr;
mod nearest;
mod or_name;
pub mod passphrase;
mod path_pattern;
mod percentage;
mod purge_age;
pub mod secrets;
mod signed_text;
mod since;
mod snapshot_ref;
mod source_ref;
mod time_limit;

pub use age::Age;
pub use key_options::KeyOptions;
pub use multiaddr::{listen_address, peer_address};
pub use nearest::nearest;
pub use or_name::OrName;
pub use path_pattern::path_pattern;
pub use percentage::Percentage;
pub use purge_age::PurgeAge;
pub use signed_text::read_signed;
pub use since::Since;
pub(crate) use snapshot_ref::UNDO_TAG;
pub use snapshot_ref::{CID_START, Located, SnapshotInput, SnapshotRef, new_tag};
pub use source_ref::SourceRef;
pub use time_limit::TimeLimit;
