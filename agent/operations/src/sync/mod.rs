//! Gets the deliveries of the subscriptions: `souverain sync`.

mod notice;

pub use subscriber::sync::*;

pub use self::notice::notify_of_problem;
