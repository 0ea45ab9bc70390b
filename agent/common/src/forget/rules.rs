//! Rules for the snapshots to keep.

use std::collections::BTreeSet;

use snapshot::{
    catalog::ListedSnapshot,
    retention::{Period, Rules},
};

use crate::{
    Error, ErrorCode,
    input::Age,
    settings::{InvalidOption, text},
    text::Printable,
};

/// Number of existing tags that an error names.
const NAMED_TAGS_MAX: usize = 10;

/// Rules for the snapshots to keep. A snapshot stays if one of them keeps it.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[command(next_help_heading = "Rules")]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct RuleOptions {
    /// Keep the last N snapshots
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_last: Option<u32>,
    /// Keep the newest snapshot of each of the last N hours that have any
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_hourly: Option<u32>,
    /// Keep the newest snapshot of each of the last N days that have any
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_daily: Option<u32>,
    /// Keep the newest snapshot of each of the last N weeks that have any; weeks begin on Monday
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_weekly: Option<u32>,
    /// Keep the newest snapshot of each of the last N months that have any
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_monthly: Option<u32>,
    /// Keep the newest snapshot of each of the last N years that have any
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_yearly: Option<u32>,
    /// Keep snapshots that are at most this much older than the newest one, such as 12h, 30d, 6mo or 1y
    #[arg(long, value_name = "AGE")]
    #[serde(deserialize_with = "text::option")]
    pub keep_within: Option<Age>,
    /// Keep all snapshots with this label; can be repeated
    #[arg(long, value_name = "TAG")]
    pub keep_tag: Vec<String>,
}

impl RuleOptions {
    pub fn check(&self) -> Result<(), InvalidOption> {
        let counts = [
            ("keep-last <N>", self.keep_last),
            ("keep-hourly <N>", self.keep_hourly),
            ("keep-daily <N>", self.keep_daily),
            ("keep-weekly <N>", self.keep_weekly),
            ("keep-monthly <N>", self.keep_monthly),
            ("keep-yearly <N>", self.keep_yearly),
        ];
        match counts.iter().find(|(_, count)| *count == Some(0)) {
            Some((option, _)) => Err(InvalidOption::value(
                option,
                0,
                "a rule must keep at least 1 snapshot",
            )),
            None => Ok(()),
        }
    }

    /// Returns true if there is no rule.
    pub fn is_empty(&self) -> bool {
        self.rules(None).is_empty()
    }

    /// Fails if no snapshot has one of the tags to keep, because a typing error would forget the tagged snapshots.
    pub(super) fn refuse_unknown_tags(&self, snapshots: &[&ListedSnapshot]) -> Result<(), Error> {
        let tags = snapshots.iter().flat_map(|snapshot| &snapshot.record.tags);
        let tags: BTreeSet<&String> = tags.collect();
        let Some(unknown) = self.keep_tag.iter().find(|tag| !tags.contains(tag)) else {
            return Ok(());
        };
        if snapshots.is_empty() {
            return Ok(());
        }
        let hint = match tags.is_empty() {
            true => "`souverain export --tag TAG` adds tags; nothing was forgotten".to_owned(),
            false => {
                let more = tags.len().saturating_sub(NAMED_TAGS_MAX);
                let named = tags.into_iter().take(NAMED_TAGS_MAX);
                let named: Vec<&str> = named.map(String::as_str).collect();
                let more = match more {
                    0 => String::new(),
                    more => format!(" and {more} more"),
                };
                let named = named.join(", ");
                format!("existing tags: {named}{more}; nothing was forgotten")
            }
        };
        let message = format!("no snapshot has the tag {}", Printable(unknown));
        Err(Error::failed(message)
            .with_code(ErrorCode::NoSuchSnapshot)
            .with_hint(Printable(&hint)))
    }

    /// Returns the rules for all snapshots, or for those with a tag.
    pub fn rules(&self, only_tag: Option<&String>) -> Rules {
        let periods = [
            (Period::Snapshot, self.keep_last),
            (Period::Hour, self.keep_hourly),
            (Period::Day, self.keep_daily),
            (Period::Week, self.keep_weekly),
            (Period::Month, self.keep_monthly),
            (Period::Year, self.keep_yearly),
        ];
        let periods = periods.into_iter();
        Rules {
            periods: periods
                .filter_map(|(period, n)| Some((period, n?)))
                .collect(),
            within: self.keep_within.map(|age| age.0),
            tags: self.keep_tag.iter().cloned().collect(),
            only_tag: only_tag.cloned(),
        }
    }
}
