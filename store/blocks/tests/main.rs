//! Tests of the store through its public API: its guarantees with faults, damage, kills and many processes.

#![expect(clippy::unwrap_used, reason = "a test fails where it unwraps")]

mod durability;
mod log;
