//! Options of a restore.

use std::{ffi::OsString, path::PathBuf};

use snapshot::{
    contents::PathPattern,
    import::Selection,
    target::{Existing, ImportOptions},
};

use super::{
    ConversionOptions, Format, ReplaceOptions, TrustOptions, tenant_options::PutBackOptions,
};
use crate::{
    copy::StorageOptions,
    erasures::ErasureOptions,
    input::{KeyOptions, SnapshotInput, path_pattern},
    place::HolderOptions,
    settings::{InvalidOption, conflict},
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Snapshot (see `souverain list --help`), or a CAR file
    // The field needs a value even with `--input`, which replaces it.
    #[arg(
        value_name = "CID|FILE.car",
        required = false,
        required_unless_present = "file",
        default_value_if("file", clap::builder::ArgPredicate::IsPresent, "-")
    )]
    pub input: SnapshotInput,
    /// Read this instead of a snapshot: a file of `export --format json`, a CAR file, or a folder of plain files; with -, JSON from standard input
    #[arg(long = "input", value_name = "FILE|DIR", conflicts_with = "input")]
    pub file: Option<PathBuf>,
    /// Import a JSON file or a folder although it was edited after the export; its SQL is then not trusted
    #[arg(long)]
    pub accept_edits: bool,
    /// Directory, bucket or database to restore to; or - to write one file or table to standard output. With SOURCE=, can be repeated
    #[arg(long, value_name = "[SOURCE=]TARGET", required = true)]
    pub into: Vec<OsString>,
    #[command(flatten)]
    pub settings: Settings,
    #[command(flatten)]
    pub holders: HolderOptions,
    #[command(flatten)]
    pub storage: StorageOptions,
    // At the end, because its heading also applies to everything after it.
    #[command(flatten)]
    pub tenant: PutBackOptions,
}

/// The data to restore, and the way to write it.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Settings {
    /// Restore only this stream, a table or a file tree (see `souverain show`); can be repeated
    #[arg(long = "stream", value_name = "NAME")]
    pub streams: Vec<String>,
    /// Restore only this source (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME")]
    pub sources: Vec<String>,
    /// Restore only this file, or this directory and everything in it (see `souverain ls`); can be a glob, and repeated
    #[arg(long = "path", value_name = "PATH", value_parser = path_pattern(), conflicts_with_all = ["streams", "replace"])]
    pub paths: Vec<PathPattern>,
    /// Write tables to a directory or to standard output in this plain format [default for PostgreSQL and MySQL: csv]
    #[arg(long, value_name = "FORMAT", value_enum)]
    pub format: Option<Format>,
    #[command(flatten)]
    pub keys: KeyOptions,
    /// Add to a target that is not empty, and replace files with the same names
    #[arg(long, conflicts_with = "replace")]
    pub merge: bool,
    #[command(flatten)]
    pub replace: ReplaceOptions,
    /// Leave out damaged parts, and list them; the exit code is then 3
    #[arg(long)]
    pub skip_damaged: bool,
    /// Restore the owners and privileges of a PostgreSQL database, as far as the roles exist
    #[arg(long)]
    pub grants: bool,
    /// Leave out the objects and tables that the server refuses, and list them; the exit code is then 3
    #[arg(long, conflicts_with = "replace")]
    pub keep_going: bool,
    /// Load tables and build indexes on this many connections to PostgreSQL or MySQL [default: several for a large database]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=32))]
    pub jobs: Option<u8>,
    #[command(flatten)]
    pub conversion: ConversionOptions,
    #[command(flatten)]
    pub trust: TrustOptions,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    /// Print what would be restored and deleted, and write nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Access to the targets in buckets, from the options of the use case.
    #[arg(skip)]
    pub(crate) buckets: connectors::Buckets,
}

impl Options {
    /// Restores all of a snapshot into a directory or database, which must be empty.
    pub fn new(input: SnapshotInput, target: impl Into<OsString>) -> Self {
        Self {
            input,
            file: None,
            accept_edits: false,
            into: vec![target.into()],
            settings: Settings::default(),
            holders: HolderOptions::default(),
            storage: StorageOptions::default(),
            tenant: PutBackOptions::default(),
        }
    }
}

impl Settings {
    /// Returns true if an option selects data, or changes what is written.
    pub(crate) fn is_any_given(&self) -> bool {
        !(self.streams.is_empty() && self.sources.is_empty() && self.paths.is_empty())
            || self.format.is_some()
            || self.merge
            || self.replace.data_only
            || !self.conversion.casts.is_empty()
            || self.skip_damaged
            || self.keep_going
            || self.jobs.is_some()
            || self.dry_run
    }

    /// Refuses the options that exclude each other. A caller of the library can set them together.
    pub(super) fn check(&self) -> Result<(), InvalidOption> {
        let (replace, paths) = (
            ("replace", self.replace.replace),
            ("path", !self.paths.is_empty()),
        );
        conflict(("merge", self.merge), replace)?;
        conflict(("keep-going", self.keep_going), replace)?;
        conflict(paths, replace)?;
        let needs_restore = [
            replace,
            paths,
            ("format", self.format.is_some()),
            ("skip-damaged", self.skip_damaged),
            ("grants", self.grants),
            ("keep-going", self.keep_going),
        ];
        for other in needs_restore {
            conflict(("data-only", self.replace.data_only), other)?;
        }
        conflict(paths, ("stream", !self.streams.is_empty()))?;
        self.erasures.check()
    }

    pub(super) fn selection(&self) -> Selection {
        Selection {
            sources: self.sources.clone(),
            streams: self.streams.clone(),
            format: self.format.map(Into::into),
        }
    }

    /// Returns the options of the targets, for a snapshot that is not trusted.
    pub(super) fn import_options(&self) -> ImportOptions {
        ImportOptions {
            existing: match (self.merge, self.replace.replace) {
                (true, _) => Existing::Merge,
                (_, true) => Existing::Replace,
                _ => Existing::Refuse,
            },
            skip_damaged: self.skip_damaged,
            restores_grants: self.grants,
            keeps_going: self.keep_going,
            jobs: self.jobs,
            ..ImportOptions::default()
        }
    }
}
