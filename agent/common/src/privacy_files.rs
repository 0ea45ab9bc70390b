//! Gives the rules for rows and persons the files of the connectors.

use std::{ffi::OsStr, io, path::Path};

use connectors::{
    SourceOptions,
    files::{
        bucket::BucketTree,
        selection::{FileRules, PathList},
        source::{BucketSource, StoredTree},
    },
    plain,
};
use owners::files::{BucketFiles, DiskFiles, EntryVisitor, Paths, StoredFiles, Workbook};
use protocol::paths::PathKind;
use snapshot::source::{Source, SourceError};
use system::names;
use tables::rows::Value;

#[derive(Debug)]
pub(crate) struct Disk(pub(crate) SourceOptions);

impl DiskFiles for Disk {
    fn source(
        &self,
        root: &Path,
        only: &Paths,
        index: u32,
    ) -> Result<Box<dyn Source>, SourceError> {
        // The dot keeps a name from counting as an address.
        connectors::open_source(
            Path::new(".").join(root).as_os_str(),
            index,
            &limited(&self.0, only),
        )
    }
}

#[derive(Debug)]
pub(crate) struct Bucket {
    tree: BucketTree,
    options: SourceOptions,
}

impl Bucket {
    pub(crate) fn open(url: &OsStr, options: &SourceOptions) -> Result<Self, SourceError> {
        Ok(Self {
            tree: BucketTree::open(url, &options.buckets)?,
            options: options.clone(),
        })
    }
}

impl BucketFiles for Bucket {
    fn url(&self) -> &str {
        self.tree.url()
    }

    fn visit(
        &self,
        start: &Path,
        visit: &mut dyn FnMut(&Path, PathKind),
    ) -> Result<(), SourceError> {
        self.tree.visit(start, visit)
    }

    fn versions(&self, visit: &mut dyn FnMut(&Path, &[u8])) -> Result<(), SourceError> {
        self.tree
            .versions(|path, version| visit(path, format!("{version:?}").as_bytes()))
    }

    fn has_file(&self, path: &Path) -> Result<bool, SourceError> {
        self.tree.has_file(path)
    }

    fn source(&self, only: &Paths, index: u32) -> Result<Box<dyn Source>, SourceError> {
        let options = limited(&self.options, only);
        Ok(Box::new(BucketSource::new(
            self.tree.clone(),
            index,
            &options,
        )?))
    }
}

/// Returns trees whose sources follow the rules for files in `options`.
pub(crate) fn stored<'a>(
    trees: Vec<StoredTree<'a>>,
    options: &SourceOptions,
) -> Vec<Box<dyn StoredFiles + 'a>> {
    let boxed = |tree| -> Box<dyn StoredFiles + 'a> {
        Box::new(Stored {
            tree,
            rules: options.files.clone(),
        })
    };
    trees.into_iter().map(boxed).collect()
}

#[derive(Debug)]
struct Stored<'a> {
    tree: StoredTree<'a>,
    rules: FileRules,
}

impl StoredFiles for Stored<'_> {
    fn name(&self) -> &str {
        self.tree.name()
    }

    fn list(&self, visit: &mut dyn FnMut(&Path, PathKind)) -> Result<(), SourceError> {
        self.tree
            .list(|path, found| visit(names::path(path), found.entry.kind))
    }

    fn read_entries(&self, visit: &mut EntryVisitor<'_>) -> Result<(), SourceError> {
        self.tree
            .read_entries(|_, headers, content| visit(headers, content))
    }

    fn source<'a>(&self, only: Option<&Paths>, index: u32) -> Box<dyn Source + 'a>
    where
        Self: 'a,
    {
        let rules = FileRules {
            only: only.map(path_list),
            ..self.rules.clone()
        };
        Box::new(self.tree.clone().select(rules, index))
    }
}

#[derive(Default)]
pub struct Xlsx {
    workbook: plain::Workbook,
    content: Vec<u8>,
}

impl Workbook for Xlsx {
    fn add_table(
        &mut self,
        name: &str,
        columns: &[(&str, &str)],
        rows: &[Vec<Option<Value<'_>>>],
    ) -> io::Result<String> {
        self.workbook
            .add_table(name, columns.iter().copied(), rows, &mut self.content)
    }

    fn finish(mut self) -> io::Result<(Vec<u8>, Vec<String>)> {
        let remarks = self.workbook.finish(&mut self.content)?;
        Ok((self.content, remarks))
    }
}

fn limited(options: &SourceOptions, only: &Paths) -> SourceOptions {
    let mut options = options.clone();
    options.files.only = Some(path_list(only));
    options
}

fn path_list(paths: &Paths) -> PathList {
    let bytes = paths
        .iter()
        .flat_map(|path| path.as_os_str().as_encoded_bytes().iter().chain(&[0]));
    PathList::parse(&Vec::from_iter(bytes.copied()))
}
