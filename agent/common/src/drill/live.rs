//! Compares restored sources with the live ones, which it only reads.

use std::{
    error::Error,
    ffi::{OsStr, OsString},
    fs,
    path::Path,
};

use connectors::{
    Buckets,
    files::bucket::BucketTree,
    is_bucket, is_tree,
    tree::{Aspect, compare, compare_with_bucket},
    with_prefix,
};
use protocol::manifest::{Engine, SourceMeta};
use snapshot::{import::Targets, location, progress::Progress, reading::error_chain};

use super::{Drift, DrillError, error::at, manifest::Expected, restore::Restored, rows};
use crate::migrate::only_file;

/// Location that stands for no comparison.
const NONE: &str = "none";

/// Locations of the live sources.
#[derive(Debug, Default)]
pub(super) struct Live {
    /// Locations that the user named. They replace the known ones, and `none` leaves a source out.
    pub named: Option<Targets>,
    /// In the order of the manifest: as an export names them, or as the home has recorded them.
    pub known: Vec<Option<String>>,
    pub buckets: Buckets,
}

/// Path or URL of a live source, as an export names it.
#[derive(Clone, Debug)]
pub(super) struct Location {
    text: OsString,
    /// True if the user named it. Then it must be readable.
    pub(super) is_named: bool,
    buckets: Buckets,
}

/// Result of the comparison of one source.
#[derive(Debug)]
#[non_exhaustive]
pub struct LiveReport {
    pub source: String,
    /// Path or URL, without secrets.
    pub location: String,
    /// Streams that differ, or the reason why the source cannot be read.
    pub streams: Result<Vec<StreamDrift>, DrillError>,
}

/// Differences in one table or file tree.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct StreamDrift {
    pub stream: String,
    pub counts: Drift,
    /// The first rows, by their primary keys, or the first files. They can be personal data.
    pub named: Vec<(Change, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Changed,
    OnlySnapshot,
    OnlyLive,
}

/// Settings for the comparison of one source.
#[derive(Clone, Copy)]
pub(super) struct Limits<'a> {
    /// Maximum number of rows or files to name for each stream.
    pub(super) names_max: usize,
    /// False if the export left out a part of the source. Nothing tells then whether a row is new, or was left out.
    pub(super) counts_only_live: bool,
    pub(super) progress: &'a Progress,
}

impl Live {
    /// Returns the location of each source, if it is known. Fails if a named one cannot be opened.
    pub(super) fn locations(
        &self,
        sources: &[SourceMeta],
    ) -> Result<Vec<Option<Location>>, DrillError> {
        let mut locations = vec![None; sources.len()];
        if self.known.len() == sources.len() {
            let known = sources.iter().zip(&self.known).map(|(source, text)| {
                let text = recorded(&source.engine, text.as_deref()?)?;
                Some(Location {
                    text: with_prefix(&source.engine, &text),
                    is_named: false,
                    buckets: self.buckets.clone(),
                })
            });
            locations = known.collect();
        }
        match &self.named {
            None => {}
            Some(Targets::Common(text)) if text == NONE => locations.fill(None),
            Some(Targets::Common(text)) => {
                let index = choose(sources, text)?;
                locations[index] = Some(Location::open(&sources[index], text, &self.buckets)?);
            }
            Some(Targets::BySource(named)) => {
                for (name, text) in named {
                    let index = sources.iter().position(|source| source.name == *name);
                    let index = index.ok_or(DrillError::UnknownSource { name: name.clone() })?;
                    let location = (text != NONE)
                        .then(|| Location::open(&sources[index], text, &self.buckets));
                    locations[index] = location.transpose()?;
                }
            }
        }
        Ok(locations)
    }
}

impl Location {
    /// Tries a named location, so that a typing error stops the drill before the restores.
    fn open(source: &SourceMeta, text: &OsStr, buckets: &Buckets) -> Result<Self, DrillError> {
        let engine = &source.engine;
        let options = connectors::SourceOptions::as_recorded(source.dialect.as_ref());
        let text = with_prefix(engine, text);
        let location = Self {
            text,
            is_named: true,
            buckets: buckets.clone(),
        };
        let text = &location.text;
        match is_tree(engine) {
            true if is_bucket(text) => BucketTree::open(text, buckets)
                .map(drop)
                .map_err(|cause| location.unreadable(&cause))?,
            true => fs::metadata(text)
                .map(drop)
                .map_err(|cause| location.unreadable(&cause))?,
            false => connectors::open_database_with(text, &options)
                .map(drop)
                .map_err(|cause| location.unreadable(&cause))?,
        }
        Ok(location)
    }

    pub(super) fn unreadable(&self, cause: &(dyn Error + 'static)) -> DrillError {
        DrillError::Live {
            location: self.redacted(),
            reason: error_chain(cause),
        }
    }

    fn redacted(&self) -> String {
        location::redact(&self.text.to_string_lossy())
    }
}

impl LiveReport {
    /// Compares the source with this position in the manifest.
    pub(super) fn new(
        expected: Expected<'_>,
        index: usize,
        restored: &Restored,
        location: &Location,
        limits: Limits<'_>,
    ) -> Self {
        let source = &expected.snapshot.manifest.sources[index];
        let live = &location.text;
        let streams = match is_tree(&source.engine) {
            true => compare_trees(&source.name, restored.location.as_ref(), location, limits),
            false => rows::compare(expected, index, live, limits),
        };
        Self {
            source: source.name.clone(),
            location: location.redacted(),
            streams: streams.map(|mut streams| {
                streams.retain(|stream| !stream.counts.is_empty());
                streams
            }),
        }
    }

    /// Returns the sum of all streams, or `None` if the source cannot be read.
    #[must_use]
    pub fn drift(&self) -> Option<Drift> {
        let mut sum = Drift::default();
        for StreamDrift { counts, .. } in self.streams.as_ref().ok()? {
            sum.changed += counts.changed;
            sum.only_snapshot += counts.only_snapshot;
            sum.only_live += counts.only_live;
        }
        Some(sum)
    }
}

impl StreamDrift {
    /// Counts a difference. Returns false if it does not count.
    pub(super) fn count(&mut self, change: Change, limits: Limits<'_>) -> bool {
        match change {
            Change::Changed => self.counts.changed += 1,
            Change::OnlySnapshot => self.counts.only_snapshot += 1,
            Change::OnlyLive if limits.counts_only_live => self.counts.only_live += 1,
            Change::OnlyLive => return false,
        }
        true
    }
}

/// Returns the position of the only source that a location can belong to.
fn choose(sources: &[SourceMeta], location: &OsStr) -> Result<usize, DrillError> {
    let text = location.to_string_lossy();
    let fits = |source: &SourceMeta| match location::scheme(&text) {
        _ if sources.len() == 1 => true,
        _ if is_bucket(location) => is_tree(&source.engine),
        _ if connectors::is_remote(location) => {
            connectors::engine_of(location).is_none_or(|engine| source.engine == engine)
        }
        Some(scheme) => source.engine.to_string() == scheme,
        None => is_tree(&source.engine),
    };
    let fitting: Vec<usize> = (0..sources.len())
        .filter(|&index| fits(&sources[index]))
        .collect();
    match fitting[..] {
        [only] => Ok(only),
        _ => Err(DrillError::Ambiguous {
            what: "the live source",
            count: sources.len(),
        }),
    }
}

/// Converts a known location. Returns `None` for standard input, and for a snapshot that was the source of another one.
fn recorded(engine: &Engine, text: &str) -> Option<OsString> {
    if connectors::has_prefix(text.as_ref()) || is_bucket(text.as_ref()) {
        return Some(text.into());
    }
    match connectors::server_of(engine) {
        Some(_) if text.starts_with("snapshot of ") => None,
        Some(server) => server.recorded_address(text).map(OsString::from),
        None => text.starts_with('/').then(|| text.into()),
    }
}

fn compare_trees(
    name: &str,
    restored: &Path,
    live: &Location,
    limits: Limits<'_>,
) -> Result<Vec<StreamDrift>, DrillError> {
    let mut differences = if is_bucket(&live.text) {
        BucketTree::open(&live.text, &live.buckets)
            .and_then(|tree| compare_with_bucket(restored, &tree))
            .map_err(|cause| live.unreadable(&cause))?
    } else {
        let live = fs::canonicalize(&live.text).map_err(at(Path::new(&live.text)))?;
        // A single file is restored into a directory.
        let file = only_file(restored).filter(|_| live.is_file());
        compare(file.as_deref().unwrap_or(restored), &live).map_err(at(&live))?
    };
    differences.retain(|difference| !matches!(difference.aspect, Aspect::Modified | Aspect::Mode));
    let mut drift = StreamDrift {
        stream: name.to_owned(),
        ..StreamDrift::default()
    };
    for difference in differences {
        let change = match difference.aspect {
            Aspect::Missing => Change::OnlySnapshot,
            Aspect::Added => Change::OnlyLive,
            _ => Change::Changed,
        };
        if drift.count(change, limits) && drift.named.len() < limits.names_max {
            let path = difference.path.to_string_lossy();
            let path = if path.is_empty() { name } else { &path };
            drift.named.push((change, path.to_owned()));
        }
    }
    Ok(vec![drift])
}
