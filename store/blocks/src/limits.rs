//! Limits of the store.

/// Maximum size of a pack in bytes. If a block does not fit, it begins a new pack.
pub const PACK_SIZE_MAX: u64 = 1 << 30;
/// Maximum number of blocks, and of records that describe blocks, that wait for a commit. Before a further one is stored,
/// these become durable. During a commit, sled needs several KiB of memory for each.
pub const PENDING_BLOCKS_MAX: usize = 4 << 10;
/// Maximum size in bytes of the keys and values that wait for a commit. Before it is exceeded, the same data
/// becomes durable as for [`PENDING_BLOCKS_MAX`].
pub const PENDING_VALUES_SIZE_MAX: usize = 16 << 20;

/// Maximum size of a key in bytes.
pub const KEY_SIZE_MAX: usize = 256;
/// Maximum size of a value in bytes.
pub const VALUE_SIZE_MAX: usize = 4 << 20;
