//! Durable state of a node: encrypted blocks in packs, and an index with small tables.
//!
//! [`Store`] is the public interface. Blocks are in append-only packs, each of which is a CAR file. The index is a
//! sled database with the locations of the blocks and the tables. `docs/store.md` describes the files, and why a
//! crash does no harm. In a [shared state](backing), packs and index are objects in a bucket instead.
//!
//! Invariants, and the tests that check them:
//!
//! | invariant | test |
//! |---|---|
//! | only a `Block` can be stored, so plaintext cannot | the type of [`Store::put`] |
//! | a commit syncs the packs, then their directory, then the index, and then returns | `tests/durability/faults.rs` |
//! | committed data survives any crash undamaged | `tests/durability/faults.rs`, `tests/durability/kill.rs` |
//! | the changes of one commit survive a crash together, or not at all | `tests/durability/faults.rs`, `tests/durability/kill.rs` |
//! | opening the store removes uncommitted data, except blocks that the caller asks to keep | `tests/durability/model.rs`, `tests/durability/processes.rs` |
//! | a stored block is not written again | `tests/durability/model.rs` |
//! | a damaged copy of a block can be replaced | `tests/durability/damage.rs` |
//! | unknown or damaged state is an error, and never repaired | `tests/durability/damage.rs` |
//! | packs are never truncated because the index lost commits | `tests/durability/damage.rs` |
//! | only threads that commit wait for a sync | `tests/durability/concurrent.rs` |
//! | one process writes at a time, while others read committed data | `tests/durability/processes.rs` |
//! | writers take turns, and no transaction is interrupted | `tests/durability/turns.rs` |
//! | read-only processes never block a writer | `tests/durability/processes.rs` |
//! | a home that is not writable can be read | `src/index_copy.rs`, and `full_disk.rs` of the end-to-end tests |
//! | no fault of a prune loses a needed block | `tests/durability/prune.rs` |
//! | a destroyed secret is overwritten | `src/secrets.rs` |
//! | a full disk loses no data, and the store continues once there is space | `tests/durability/faults.rs`, `tests/durability/full.rs` |

pub mod backing;
mod bucket;
mod catalog;
mod commit_counter;
mod completion;
mod copy;
mod damage_note;
mod decay;
mod digests;
mod disk;
mod error;
#[cfg(feature = "fault")]
mod fault;
pub mod file_lock;
mod home_files;
mod index;
mod index_batch;
mod index_copy;
mod index_files;
mod limits;
mod links;
mod load;
mod lock;
pub mod log;
mod open_index;
mod pack;
mod pack_list;
mod prune;
pub mod quota;
mod scan;
mod secrets;
mod socket;
mod staged;
mod store;
mod stored_block;
mod turns;
mod uses;
mod waiting;
mod writer;

pub use bucket::{intact_blocks, recode_head};
pub use copy::{copy_store, require_shareable};
pub use digests::{Cursor, DigestSet, ShortDigest};
pub use disk::{Disk, free_space, private_file};
pub use error::{StoreError, is_unwritable};
#[cfg(feature = "fault")]
pub use fault::{FaultKind, Faults};
pub use home_files::is_store_file;
pub use index::{BlockTotals, Table, require_clock};
pub use limits::{
    KEY_SIZE_MAX, PACK_SIZE_MAX, PENDING_BLOCKS_MAX, PENDING_VALUES_SIZE_MAX, VALUE_SIZE_MAX,
};
pub use links::refuse_links;
pub use prune::{COPY_SPACE_MIN, Moved};
pub use scan::Scan;
pub use secrets::SECRET_SIZE;
pub use store::Store;
pub use stored_block::{PackedBlock, StoredBlock};
pub use turns::KeptTurn;
pub use uses::{InUse, InUseElsewhere, UsesReader};
pub use waiting::{WaitLimit, WaitNotice};
