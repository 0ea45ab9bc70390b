//! Remembers what exports of each source selected, so that no export reuses a block with data that it leaves out.
//!
//! Segments can only be decrypted as a whole. So exports of a source use parts of the same segments only if they belong to
//! one *series*: each of them selects at least as much as the one before it. An export that newly leaves something out
//! begins another series, and writes everything again that does not fill a segment.

use protocol::selection::Selection;
use serde::{Deserialize, Serialize};
use store::{Store, Table};

use super::{CatalogError, SourceId, circumstances::is_much_smaller};

/// Key prefix in [`Table::Config`] of the series of a source, by its id.
const KEY_SERIES: &[u8] = b"series/";
/// Maximum number of series to remember for a source. The one that was used first is forgotten.
const SERIES_MAX: usize = 32;

/// Series of exports of one source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Series {
    /// Number within the source, which is never used again.
    pub number: u32,
    /// Selection of the last export.
    selection: Selection,
    /// Size of the source in bytes in the last export whose size was accepted.
    pub last_bytes: Option<u64>,
    /// Size of the contents of its files in that export, without their headers.
    #[serde(default)]
    pub last_file_bytes: u64,
    /// Disks that were mounted in the source in that export, and had files.
    #[serde(default)]
    pub mounts: Vec<Mount>,
}

/// Directory in a source at which a disk is mounted, or was in the last accepted export.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// Path relative to the source.
    pub path: Vec<u8>,
    /// Size of the exported files below the path, with their headers.
    pub bytes: u64,
    pub state: MountState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MountState {
    Disk,
    /// A file system in memory, which is empty after each start.
    Memory,
    Unmounted,
}

impl Mount {
    /// Returns a warning that begins with the path, if the directory lacks the data that it had in `before`.
    pub(crate) fn loss(&self, before: &[Self]) -> Option<String> {
        let before = before.iter().find(|mount| mount.path == self.path)?.bytes;
        let what = match self.state {
            MountState::Unmounted if self.bytes == 0 => "is empty, and no longer a mount point",
            // A program can have written files into the bare directory.
            MountState::Unmounted if is_much_smaller(self.bytes, before) => {
                "is much smaller, and no longer a mount point"
            }
            // In a container, the directory stays a mount point if the host has lost the disk.
            MountState::Disk if self.bytes == 0 => "is empty, although it is a mount point",
            MountState::Disk | MountState::Memory | MountState::Unmounted => return None,
        };
        let path = String::from_utf8_lossy(&self.path);
        Some(format!(
            "{path} {what}: its disk had {before} bytes in the last export without this warning"
        ))
    }
}

/// Size of a source in a new snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportedSize {
    pub source: SourceId,
    /// Number of the series.
    pub series: u32,
    pub bytes: u64,
    pub files: FileSizes,
}

/// Sizes of the files that an export has read from a source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileSizes {
    /// Size of their contents.
    pub bytes: u64,
    pub mounts: Vec<Mount>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct History {
    /// Series in the order of their last use.
    series: Vec<Series>,
    /// Number of the next new series.
    next: u32,
}

/// Returns the series of the next export with this selection, without recording it.
pub fn find(
    store: &Store,
    source: &SourceId,
    selection: &Selection,
) -> Result<Series, CatalogError> {
    Ok(History::read(store, source)?.take(selection))
}

/// Returns the series of an export that begins now. Durable on return: if the export is interrupted after it has written data
/// that no earlier one selected, the next export must know.
pub fn begin(
    store: &Store,
    source: &SourceId,
    selection: &Selection,
) -> Result<Series, CatalogError> {
    let _turn = store.keep_turn()?;
    let mut history = History::read(store, source)?;
    let before = history.series.clone();
    let series = history.take(selection);
    history.put(series.clone());
    if history.series != before {
        history.write(store, source)?;
    }
    store.commit()?;
    Ok(series)
}

/// Accepts the sizes of an export, so that the next exports are compared with them. Durable on return.
pub fn accept_sizes(store: &Store, sizes: &[ExportedSize]) -> Result<(), CatalogError> {
    let _turn = store.keep_turn()?;
    for size in sizes {
        let mut history = History::read(store, &size.source)?;
        let mut series = history.series.iter_mut();
        if let Some(series) = series.find(|series| series.number == size.series) {
            let before = series.clone();
            series.last_bytes = Some(size.bytes);
            let has_data = |mount: &&Mount| mount.state != MountState::Unmounted && mount.bytes > 0;
            series.last_file_bytes = size.files.bytes;
            series.mounts = size.files.mounts.iter().filter(has_data).cloned().collect();
            if *series != before {
                history.write(store, &size.source)?;
            }
        }
    }
    Ok(store.commit()?)
}

impl History {
    fn read(store: &Store, source: &SourceId) -> Result<Self, CatalogError> {
        let value = store.value(Table::Config, &key(source))?;
        let malformed = |_| CatalogError::Malformed { table: "config" };
        value.map_or(Ok(Self::default()), |value| {
            serde_json::from_slice(&value).map_err(malformed)
        })
    }

    fn write(&self, store: &Store, source: &SourceId) -> Result<(), CatalogError> {
        let value = serde_json::to_vec(self).expect("plain structures serialize");
        Ok(store.set(Table::Config, &key(source), &value)?)
    }

    /// Removes and returns the series that an export with this selection can continue, or returns a new one.
    fn take(&mut self, selection: &Selection) -> Series {
        // Prefer the same selection: a single export of a few tables must not end the series of nightly exports.
        let same = self.series.iter().position(|s| s.selection == *selection);
        let smaller = self.series.iter().enumerate();
        let smaller = smaller.filter(|(_, s)| selection.includes(&s.selection));
        let largest = smaller.max_by_key(|(_, s)| s.last_bytes);
        let found = same.or(largest.map(|(place, _)| place));
        let Some(found) = found.map(|place| self.series.remove(place)) else {
            return Series {
                number: self.next,
                selection: selection.clone(),
                ..Series::default()
            };
        };
        Series {
            selection: selection.clone(),
            ..found
        }
    }

    fn put(&mut self, series: Series) {
        self.next = self.next.max(series.number.saturating_add(1));
        self.series.push(series);
        if self.series.len() > SERIES_MAX {
            self.series.remove(0);
        }
    }
}

fn key(source: &SourceId) -> Vec<u8> {
    [KEY_SERIES, source.0.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn only(rules: &[&str]) -> Selection {
        Selection {
            only: rules.iter().map(|&rule| rule.to_owned()).collect(),
            ..Selection::default()
        }
    }

    #[test]
    fn a_series_ends_only_if_an_export_leaves_out_more() {
        let home = tempfile::tempdir().expect("temp");
        let store = Store::open(home.path(), "test").expect("opens");
        let source = SourceId::new(b"shop");
        let number = |selection: &Selection| {
            let found = find(&store, &source, selection).expect("finds").number;
            let begun = begin(&store, &source, selection).expect("begins").number;
            assert_eq!(found, begun);
            begun
        };
        let (all, one, two) = (only(&[]), only(&["a"]), only(&["a", "b"]));
        assert_eq!(number(&all), 0);
        assert_eq!(number(&all), 0);
        assert_eq!(number(&one), 1);
        assert_eq!(number(&all), 0);
        // This adds data to a series.
        assert_eq!(number(&two), 1);
        assert_eq!(number(&one), 2);
        assert_eq!(number(&two), 1);
        for rule in 0..2 * SERIES_MAX {
            number(&only(&[&rule.to_string()]));
        }
        // Numbers are not used again, even if a series was forgotten.
        assert_eq!(number(&only(&["new"])), 3 + 2 * SERIES_MAX as u32);
    }
}
