//! Selected streams and files of a source.

use std::ffi::OsString;

use protocol::manifest::{Engine, SnapshotMeta, SourceMeta, Stream};

use super::SelectedFiles;
use crate::{
    reading::Excerpt,
    target::{ImportOptions, Placement, TableFormat},
};

/// A source of the snapshot with its target and the selected streams.
#[derive(Debug)]
pub struct PlannedSource<'a> {
    pub source: &'a SourceMeta,
    /// Time and node of the export.
    pub origin: &'a SnapshotMeta,
    /// Path or URL of the target.
    pub target: OsString,
    /// True if the target is an entry in a directory for several sources.
    pub shares_directory: bool,
    /// Format of the tables if the target is a directory with a file for each, and not a database.
    pub format: Option<TableFormat>,
    /// Selected streams, in the order of the manifest.
    pub streams: Vec<&'a Stream>,
    /// True if streams of the source are left out.
    pub partial: bool,
    /// True if the user named the streams.
    pub has_selected_streams: bool,
    /// Files that the user named, if the source is a file tree. Only these are restored.
    pub files: Option<SelectedFiles>,
    pub(crate) placement_of: fn(&Engine) -> Placement,
}

impl PlannedSource<'_> {
    /// Returns the rules of the connector of the source.
    #[must_use]
    pub fn placement(&self) -> Placement {
        (self.placement_of)(&self.source.engine)
    }

    /// Returns the streams to restore, or the selected part of one.
    #[must_use]
    pub fn excerpts(&self) -> Vec<Excerpt<'_>> {
        match &self.files {
            Some(files) => vec![files.excerpt()],
            None => self.streams.iter().map(|&stream| stream.into()).collect(),
        }
    }

    pub(crate) fn options(&self, options: ImportOptions) -> ImportOptions {
        ImportOptions {
            partial: self.partial,
            has_selected_streams: self.has_selected_streams,
            ..options
        }
    }
}
