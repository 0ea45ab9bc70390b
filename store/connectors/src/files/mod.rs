//! Connector for directories, files and folders in buckets, which are stored as a tar.

use std::{ffi::OsStr, path::Path};

use protocol::manifest::Engine;
use snapshot::{
    source::{Source, SourceError},
    target::{Placement, Target, TargetError},
};
use tables::{convert::Converter, rows::RowSyntax};

use crate::{
    SourceOptions,
    connector::{About, Connector, Dbms},
};

pub mod archive;
pub mod bucket;
pub mod compare;
mod path_list;
pub mod restore;
pub mod selection;
pub mod source;

/// First bytes of an SQLite database.
const SQLITE_MAGIC: &[u8; 16] = b"SQLite format 3\0";

pub(crate) struct Files;

impl Connector for Files {
    fn about(&self) -> About {
        About {
            engine: Engine::TREE,
            prefix: None,
            title: "files",
            noun: "a directory",
            format: "tar",
            placement: Placement {
                is_tree: true,
                format: None,
                suffix: "",
                partial_runs_after: false,
                takes_grants: false,
            },
            load_kind: Some("tar"),
            named_streams: &[],
            moves_rows: false,
            notes_are_warnings: false,
            has_types: true,
            side_files: &[],
            magic: &[],
            system_paths: &[],
            renaming_hint: None,
        }
    }

    fn open_source(
        &self,
        given: &OsStr,
        index: u32,
        options: &SourceOptions,
    ) -> Result<Box<dyn Source>, SourceError> {
        if bucket::is_bucket(given) {
            return Ok(Box::new(source::BucketSource::open(given, index, options)?));
        }
        let options = source::TreeOptions {
            home: options.home.clone(),
            skip_unreadable: options.skip_unreadable,
            trusts_times: options.trusts_times,
            rules: options.files.clone(),
            ..source::TreeOptions::default()
        };
        let opened = source::TreeSource::open(Path::new(given), index, options)?;
        Ok(Box::new(opened))
    }

    fn open_target(&self, given: &OsStr) -> Result<Box<dyn Target>, TargetError> {
        Ok(Box::new(restore::TreeTarget::open(Path::new(given))))
    }

    fn argument(&self, place: &[&str]) -> Option<String> {
        match place {
            [directory, ""] => Some((*directory).to_owned()),
            [directory, file] => Some(format!("{directory}/{file}")),
            _ => None,
        }
    }

    fn syntax(&self) -> Option<RowSyntax> {
        None
    }

    fn converter(&self) -> Option<&'static dyn Converter> {
        None
    }

    fn dbms(&self) -> Option<&dyn Dbms> {
        None
    }
}
