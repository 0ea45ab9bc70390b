//! Options that decide which files an export reads although their times are unchanged.

use jiff::{Timestamp, tz::TimeZone};
use snapshot::{
    clock,
    export::{Destination, FullRead},
};

use crate::{Error, input::Age, settings::text};

#[derive(Clone, Copy, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct RereadOptions {
    /// Read all files if the last export that did so is older than this, such as 30d
    #[arg(long, value_name = "AGE")]
    #[serde(deserialize_with = "text::option")]
    pub reread_every: Option<Age>,
    /// Do not read files with unchanged times on FAT, FUSE, SMB and tmpfs either, although this can miss changes
    #[arg(long)]
    pub trust_times: bool,
}

impl RereadOptions {
    /// Returns true if `--reread-every` asks for reading all files now.
    pub(super) fn is_due(
        self,
        full_read: &FullRead,
        destination: &Destination<'_>,
    ) -> Result<bool, Error> {
        let (Some(age), Destination::Store(store) | Destination::DryRun(Some(store))) =
            (self.reread_every, destination)
        else {
            return Ok(false);
        };
        let now = clock::now();
        let oldest = now.to_zoned(TimeZone::UTC).checked_sub(age.0);
        let oldest = oldest.map_or(Timestamp::MIN, |oldest| oldest.timestamp());
        // A time in the future is from a wrong clock.
        let is_recent = |last: Timestamp| oldest < last && last <= now;
        Ok(!full_read.last(store)?.is_some_and(is_recent))
    }
}
