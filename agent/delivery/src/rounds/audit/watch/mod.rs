//! Watches the logs of rounds that a node follows by their keys, for missed promises.
//!
//! A subscriber does not watch: its own promise raises its alarm.

mod health;
mod watcher;

pub use self::{
    health::{Health, health, watches_any},
    watcher::{Watcher, look_once},
};
