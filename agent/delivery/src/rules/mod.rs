//! The rules of deliveries, for the server and the subscriber alike. They use no files, sockets or clocks.

mod guard;
mod log;
mod loss;
mod retain;

pub use self::{
    guard::{Awaited, Consent, Evidence, Signing, guard},
    log::{Delivery, Promised, Subscribed, TenantLog},
    loss::{Explanation, Loss, Shrinkage, Summary, loss},
    retain::{ANY_TABLE, Holder, Holdings, Keep, Pin, Policy, Role, default_rules, retain},
};
