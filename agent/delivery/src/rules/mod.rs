//! The rules of deliveries, for the server and the subscriber alike. They use no files, sockets or clocks.

mod log;

pub use self::log::{Delivery, Promised, Subscribed, TenantLog};
