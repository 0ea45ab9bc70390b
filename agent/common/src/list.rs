//! Lists the snapshots of the home, or of a holder.

use jiff::{Timestamp, tz::TimeZone};
use snapshot::{
    catalog::{self, ListedSnapshot},
    clock,
};
use store::Store;

use crate::{
    Error, Session,
    input::{KeyOptions, Since, SourceRef},
    place::PlaceOptions,
    text::SourceLabels,
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// List only snapshots of this source, given by its name or location
    #[arg(long, value_name = "SOURCE")]
    pub source: Option<String>,
    /// List only snapshots with this tag
    #[arg(long, value_name = "TAG")]
    pub tag: Option<String>,
    /// List only snapshots since this date, such as 2026-12-24, or of this age, such as 7d
    #[arg(long, value_name = "DATE|AGE")]
    pub since: Option<Since>,
    /// List only the last N of these snapshots
    #[arg(long, value_name = "N")]
    pub last: Option<usize>,
    #[command(flatten)]
    pub place: PlaceOptions,
    #[command(flatten)]
    pub keys: KeyOptions,
}

#[derive(Debug)]
#[non_exhaustive]
pub struct Report {
    /// Chosen snapshots, oldest first.
    pub snapshots: Vec<ListedSnapshot>,
    pub labels: SourceLabels,
}

pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    let Some(place) = options.place.open(session, &options.keys)? else {
        return select(&session.open_store_to_read("list")?, options);
    };
    place.logged(session, "list", || {
        place
            .all(session)?
            .with_catalog(|store| select(store, options))
    })
}

fn select(store: &Store, options: &Options) -> Result<Report, Error> {
    let labels = SourceLabels::read(store)?;
    let (now, zone) = (clock::now(), TimeZone::system());
    let mut snapshots = catalog::listed(store)?;
    if let Some(source) = &options.source {
        let source = SourceRef::find(source, store, &snapshots)?;
        snapshots.retain(|listed| source.is_in(&listed.record));
    }
    if let Some(tag) = &options.tag {
        snapshots.retain(|listed| listed.record.tags.contains(tag));
    }
    if let Some(since) = &options.since {
        let since = since.time(now, &zone);
        snapshots.retain(|listed| created(listed).is_some_and(|time| time >= since));
    }
    let skipped = (options.last).map_or(0, |last| snapshots.len().saturating_sub(last));
    snapshots.drain(..skipped);
    Ok(Report { snapshots, labels })
}

fn created(listed: &ListedSnapshot) -> Option<Timestamp> {
    listed.record.created.parse().ok()
}
