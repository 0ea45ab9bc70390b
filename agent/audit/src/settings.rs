//! Limits and declared recipients, from `audit.toml` in the home.

use std::{collections::BTreeSet, io, path::Path};

use jiff::{SignedDuration, Span, Timestamp};
use serde::Deserialize;
use snapshot::{keys::RecipientSet, places::read_settings};

use crate::AuditError;

pub const FILE: &str = "audit.toml";

const DAY: i64 = 24;
/// A century, so that every expiry date is in the calendar.
const HOURS_MAX: i64 = 36_500 * DAY;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub struct Settings {
    /// Name of the organisation in reports.
    pub name: Option<String>,
    /// Everybody who may decrypt snapshots. `None` stands for `recipients.txt`.
    pub recipients: Option<BTreeSet<String>>,
    /// True if all snapshots must have post-quantum keys.
    pub post_quantum: bool,
    /// Share of a source that an export may leave out.
    pub left_out_percent: f64,
    pub limits: Limits,
}

/// Maximum ages.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
pub struct Limits {
    pub export: Limit,
    pub verification: Limit,
    pub drill: Limit,
    /// If it is declared, the log must have witnesses.
    pub cosignature: Option<Limit>,
    pub key_backup: Limit,
    pub statement: Limit,
    /// Age at which any other result expires.
    pub audit: Limit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Limit {
    pub(crate) hours: i64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            export: Limit { hours: 26 },
            verification: Limit::days(30),
            drill: Limit::days(90),
            cosignature: None,
            key_backup: Limit::days(365),
            statement: Limit::days(365),
            audit: Limit::days(30),
        }
    }
}

impl Settings {
    /// Returns the defaults if the home has no such file.
    pub fn read(home: &Path) -> Result<Self, AuditError> {
        let path = home.join(FILE);
        let text = match read_settings(&path) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            Err(cause) => return Err(AuditError::Read { path, cause }),
            Ok(text) => text,
        };
        Self::parse(&text)
            .and_then(Self::with_canonical_recipients)
            .map_err(|problem| AuditError::Settings { path, problem })
    }

    /// The error describes the first problem.
    pub fn parse(text: &str) -> Result<Self, String> {
        let settings: Self = toml_edit::de::from_str(text).map_err(|error| {
            let before = text.get(..error.span().unwrap_or_default().start);
            let line = before.unwrap_or_default().matches('\n').count() + 1;
            format!("line {line}: {}", error.message().replace('\n', ", "))
        })?;
        match (0.0..=100.0).contains(&settings.left_out_percent) {
            true => Ok(settings),
            false => Err("left-out-percent must be from 0 to 100".to_owned()),
        }
    }

    fn with_canonical_recipients(mut self) -> Result<Self, String> {
        if let Some(declared) = &mut self.recipients {
            let set = RecipientSet::parse(&Vec::from_iter(declared.iter()));
            let set = set.map_err(|error| format!("recipients: {error}"))?;
            *declared = set.strings().map(str::to_owned).collect();
        }
        Ok(self)
    }
}

impl Limit {
    pub(crate) const fn days(days: i64) -> Self {
        Self { hours: days * DAY }
    }

    pub(crate) fn after(self, time: Timestamp) -> Timestamp {
        time.checked_add(SignedDuration::from_hours(self.hours))
            .unwrap_or(Timestamp::MAX)
    }
}

/// Counts a month as 30 days, and a year as 365.
impl From<Span> for Limit {
    fn from(span: Span) -> Self {
        let days = [
            (span.get_years().into(), 365),
            (span.get_months(), 30),
            (span.get_weeks(), 7),
            (span.get_days(), 1),
        ];
        let days: i64 = days
            .into_iter()
            .map(|(count, days)| i64::from(count) * days)
            .sum();
        Self {
            hours: HOURS_MAX.min(days * DAY + i64::from(span.get_hours())),
        }
    }
}

impl TryFrom<String> for Limit {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        // In other backup programs, `m` means months.
        let span = text
            .parse::<Span>()
            .ok()
            .filter(|span| span.get_minutes() == 0);
        let limit = span.map(Self::from).filter(|limit| limit.hours > 0);
        limit.ok_or("not an age, such as 26h, 30d, 6mo or 1y")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_limits_that_could_be_misread() {
        let drill = |limit: &str| {
            Settings::parse(&format!("[limits]\ndrill = '{limit}'")).map(|s| s.limits.drill)
        };
        assert_eq!(drill("1y 6mo"), Ok(Limit::days(545)));
        for bad in ["6m", "7", "-1d", "0d", "30s"] {
            assert!(drill(bad).expect_err(bad).starts_with("line 2: not an age"));
        }
        assert!(Settings::parse("left-out-percent = nan").is_err());
        assert!(Settings::parse("[limits]\ndril = '1d'").is_err());
    }
}
