//! The rules of deliveries, for the server and the subscriber alike. They use no files, sockets or clocks.

mod arrivals;
mod log;
mod loss;
mod retain;

pub use self::{
    arrivals::{
        Action, Arrival, Arrivals, Gap, Inspector, Lack, NEAR_GAP_MAX, Offer, Part, Question,
        Series, Shortfall, Sizes, Source, Spared, Verdict, next,
    },
    log::{Delivery, Promised, Subscribed, TenantLog},
    loss::{Explanation, Loss, Shrinkage, Summary, is_gap, is_loss, loss},
    retain::{ANY_TABLE, Holder, Holdings, Keep, Pin, Policy, Role, default_rules, retain},
};
