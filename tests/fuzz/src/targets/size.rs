//! Sizes and rates: a number of bytes is read again as itself, and a rate is a schedule.

use protocol::{bitswap::Schedule, size};

pub(crate) fn run(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Ok(bytes) = size::parse(&text) {
        assert_eq!(size::parse(&bytes.to_string()), Ok(bytes));
    }
    let schedule = text.parse::<Schedule>();
    if let Ok(rate) = size::parse_rate(&text) {
        assert_eq!(schedule, Ok(Schedule::constant(rate)));
    }
}
