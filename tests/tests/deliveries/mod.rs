//! Deliveries: one plan for all tenants, tickets, subscriptions, and the promise.

mod each_tenant;
mod erasures;
mod faults;
mod gaps;
mod key_changes;
mod omissions;
mod proxies;
mod readme;
mod register;
mod restores;
mod retention;
mod service;
mod subscribers;
mod unattended;
