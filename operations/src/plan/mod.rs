//! Plans: named exports with their verification, copies, drills and retention, in `plans.toml` of the home.

mod schedule;

pub use self::schedule::{Schedule, ScheduleError};
