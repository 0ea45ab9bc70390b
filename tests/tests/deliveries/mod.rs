//! Deliveries: one plan for all tenants, tickets, subscriptions, and the promise.

mod each_tenant;
mod erasures;
mod faults;
mod proxies;
mod readme;
mod register;
mod retention;
mod service;
mod subscribers;
