//! Points in time with whole seconds.

use std::{
    fmt,
    ops::{Add, Sub},
};

use jiff::{Span, Timestamp, tz::TimeZone};
use serde::{Deserialize, Serialize};
use snapshot::clock;
use utoipa::ToSchema;

pub(crate) const DAY: i64 = 24 * 60 * 60;

/// Time in UTC.
// The texts of times have the same order as the times, so SQL can compare them.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(into = "String", try_from = "String")]
#[schema(value_type = String, format = DateTime)]
pub struct Time(pub(crate) i64);

impl Time {
    #[must_use]
    pub fn now() -> Self {
        Self(clock::now().as_second())
    }

    /// Converts milliseconds since 1970.
    #[must_use]
    pub fn from_ms(time_ms: u64) -> Self {
        Self((time_ms / 1000).cast_signed())
    }

    pub(crate) fn timestamp(self) -> Timestamp {
        Timestamp::from_second(self.0.clamp(0, Timestamp::MAX.as_second()))
            .expect("it is in the range")
    }
}

/// Returns the number of seconds in an age such as `26h` or `6mo`, from now on.
pub(crate) fn seconds_in(age: &str) -> Option<i64> {
    let now = clock::now().to_zoned(TimeZone::UTC);
    let then = now.checked_add(age.parse::<Span>().ok()?).ok()?;
    Some(then.duration_since(&now).as_secs()).filter(|seconds| *seconds > 0)
}

/// Returns a new UUIDv7. Those of one process are in the order of their creation.
pub(crate) fn new_id() -> String {
    static CONTEXT: std::sync::Mutex<uuid::ContextV7> =
        std::sync::Mutex::new(uuid::ContextV7::new());
    let now = clock::now().as_duration().unsigned_abs();
    uuid::Uuid::new_v7(uuid::Timestamp::from_unix(
        &CONTEXT,
        now.as_secs(),
        now.subsec_nanos(),
    ))
    .to_string()
}

impl Add<i64> for Time {
    type Output = Self;

    fn add(self, seconds: i64) -> Self {
        Self(self.0.saturating_add(seconds))
    }
}

impl Sub for Time {
    type Output = i64;

    fn sub(self, earlier: Self) -> i64 {
        self.0 - earlier.0
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.timestamp().fmt(f)
    }
}

impl From<Time> for String {
    fn from(time: Time) -> Self {
        time.to_string()
    }
}

impl TryFrom<String> for Time {
    type Error = jiff::Error;

    fn try_from(text: String) -> Result<Self, jiff::Error> {
        Ok(Self(text.parse::<Timestamp>()?.as_second()))
    }
}

impl sql::ToValue for Time {
    fn to_value(&self) -> sql::Value {
        sql::Value::Text(self.to_string())
    }
}
