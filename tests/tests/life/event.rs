//! The events of the life test, and their seeded order.

use souverain_tests::program::Random;

macro_rules! events {
    ($($(#[$comment:meta])* $name:ident,)*) => {
        #[derive(Clone, Copy, Debug)]
        pub(super) enum Event {
            $($(#[$comment])* $name,)*
        }

        const ALL: &[Event] = &[$(Event::$name,)*];
    };
}

events! {
    Quiet,
    Arrival,
    /// The application gives a customer another id.
    Renaming,
    Merger,
    Departure,
    /// The application deletes a customer, and nobody tells the server.
    Deletion,
    /// Between two runs, a new customer gets the id and the primary key of a deleted one.
    ReusedId,
    /// A restore undoes the deletion of a customer without a time of creation, whose id has a new one.
    ForgottenDeletion,
    EmptiedCart,
    /// A migration adds a table without an owner, and renames a withheld column. A second one takes both back.
    Migration,
    KeyChange,
    Revocation,
    Silence,
    DoubledNode,
    /// A new home with a key of its own replaces a node, and shows the old key.
    ReplacedHome,
    /// Only the timer of the system looks after a node while nights are missed.
    Timer,
    HolderChange,
    AddressChange,
    FullDisk,
    VanishedDisk,
    VanishedUploads,
    /// The folder of one customer loses its files or their contents, and the application goes on writing to it.
    ReplacedUploads,
    /// Two fifths of a customer's files go, perhaps on purpose.
    ThinnedUploads,
    VanishedDatabase,
    /// The homes of the tenants come back from a backup.
    OlderDisk,
    /// The home of the server comes back with them.
    OlderServer,
    Rot,
    /// The operator deletes all deliveries of a tenant.
    Purge,
    ClockAhead,
    ClockBack,
    KilledRun,
    KilledSync,
    KilledServer,
    /// The homes of the server and of all tenants are gone, and come back from the bucket.
    LostServer,
    Mirror,
    /// The bucket lacks the one delivery that shows a loss of orders, and has it again later.
    GapAtMirror,
    /// A hosted home loses its store with the last delivery before a loss of orders, which no node has yet.
    LostStore,
}

impl Event {
    pub(super) fn named(name: &str) -> Self {
        let found = ALL.iter().find(|event| format!("{event:?}") == name);
        *found.expect("the name of an event")
    }

    pub(super) fn shuffled(random: &mut Random) -> Vec<Self> {
        let mut all = ALL.to_vec();
        all.sort_by_cached_key(|_| random.below(u64::MAX));
        all
    }

    pub(super) fn drawn(random: &mut Random, count: usize) -> Vec<Self> {
        (0..count).map(|_| ALL[index(random, ALL.len())]).collect()
    }
}

pub(super) fn index(random: &mut Random, len: usize) -> usize {
    usize::try_from(random.below(len as u64)).expect("below a length")
}
