//! Deliveries: one plan for all tenants, tickets, subscriptions, and the promise.

mod audit;
mod each_tenant;
mod erasures;
mod faults;
mod frequent;
mod gaps;
mod gossip;
mod key_changes;
pub(crate) mod liar;
mod live_copies;
mod lost_erasures;
mod lost_server;
mod mirrors;
mod omissions;
mod outdated_server;
mod proxies;
mod readme;
mod register;
mod replicas;
mod restores;
mod retention;
mod root;
mod service;
mod subscribers;
mod unattended;
mod verifiers;
