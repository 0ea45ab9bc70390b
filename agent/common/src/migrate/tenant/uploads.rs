//! Pairs the trees of a snapshot with the folders in the target's map, and adds the tenant's files there.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    path::{self, Path, PathBuf},
};

use connectors::{
    Buckets, is_bucket,
    tree::{FileContent, SharedFolder, TreeFiles},
};
use owners::{
    subset::Tenant,
    tenant::{
        FilePattern,
        put_back::{Placement, UploadFolder},
    },
};
use protocol::{
    content::{ContentHash, ContentKey},
    manifest::{Stream, StreamKind},
    migration::{Content, Migrated, Migration, Omitted},
};
use snapshot::{blocks::Blocks, import, open::OpenSnapshot, source_names::unique_names};
use tables::database::Database;

use crate::{Error, ErrorCode, Session, text::Printable};

/// Maximum number of paths that a message names.
const EXAMPLES_MAX: usize = 20;

/// Old path for each new one, by the folder.
pub(super) type Paths = BTreeMap<String, BTreeMap<String, String>>;

pub(super) struct Uploads<'a> {
    session: &'a Session,
    blocks: &'a dyn Blocks,
    snapshot: &'a OpenSnapshot,
    trees: Vec<Tree<'a>>,
    folders: Vec<Folder>,
}

struct Tree<'a> {
    name: &'a str,
    stream: &'a Stream,
    content: TreeFiles,
}

struct Folder {
    /// Absolute path, or the address in a bucket.
    place: String,
    storage: SharedFolder,
    /// Position of the tree with its files.
    tree: Option<usize>,
    /// Path of the folder in that tree. It is empty, or ends in a slash.
    prefix: String,
    rules: UploadFolder,
    /// Files that rows of the snapshot have named.
    named: BTreeSet<String>,
}

impl<'a> Uploads<'a> {
    /// Opens the outermost folders of some absolute patterns.
    pub(super) fn open(
        session: &'a Session,
        blocks: &'a dyn Blocks,
        snapshot: &'a OpenSnapshot,
        patterns: &[FilePattern],
        buckets: &Buckets,
    ) -> Result<Self, Error> {
        let mut folders = Vec::<Folder>::new();
        for directory in BTreeSet::from_iter(patterns.iter().map(FilePattern::directory)) {
            let place = directory.to_string_lossy().into_owned();
            if folders
                .iter()
                .any(|folder| below(&place, folder.place.as_ref()).is_some())
            {
                continue;
            }
            let storage = SharedFolder::open(directory.as_os_str(), buckets).map_err(|error| {
                Error::from(error).with_more_hints("the folders of the patterns for uploads must exist on this machine, or be in a bucket")
            })?;
            folders.push(Folder {
                place,
                storage,
                tree: None,
                prefix: String::new(),
                rules: UploadFolder {
                    name: directory
                        .file_name()
                        .unwrap_or_default()
                        .to_string_lossy()
                        .into_owned(),
                    patterns: patterns
                        .iter()
                        .filter_map(|pattern| below(pattern.as_str(), &directory))
                        .collect(),
                    files: BTreeSet::new(),
                },
                named: BTreeSet::new(),
            });
        }
        Ok(Self {
            session,
            blocks,
            snapshot,
            trees: Vec::new(),
            folders,
        })
    }

    /// Reads the trees among `sources`, or all. Each goes to its directory in `given`, to the one with its name, or to the only one.
    pub(super) fn read(
        &mut self,
        database: &str,
        sources: &[String],
        given: &[(String, OsString)],
    ) -> Result<(), Error> {
        let manifest = &self.snapshot.manifest;
        let streams = manifest
            .streams
            .iter()
            .filter(|stream| stream.meta.kind == StreamKind::Tree);
        let mut trees = Vec::from_iter(
            streams.map(|stream| (&manifest.sources[stream.meta.source as usize].name, stream)),
        );
        trees.retain(|(name, _)| sources.is_empty() || sources.contains(name));
        let places = Vec::from_iter(
            self.folders
                .iter()
                .map(|folder| PathBuf::from(&folder.place)),
        );
        let names = unique_names(
            [database]
                .into_iter()
                .chain(self.folders.iter().map(|folder| &*folder.rules.name)),
        );
        for &(name, stream) in &trees {
            let by_name = places
                .iter()
                .zip(&names[1..])
                .find_map(|(place, own)| (own == name).then_some(&**place));
            let above = places
                .iter()
                .flat_map(|place| place.ancestors())
                .find(|path| path.file_name() == Some(name.as_ref()));
            let only = places
                .first()
                .filter(|_| places.len() == 1 && trees.len() == 1)
                .map(PathBuf::as_path);
            let directory = match given.iter().find(|(source, _)| source == name) {
                Some((_, place)) if is_bucket(place) => Some(PathBuf::from(place)),
                Some((_, place)) => Some(path::absolute(place)?),
                None => by_name.or(above).or(only).map(Path::to_owned),
            };
            let paired =
                Vec::from_iter(self.folders.iter_mut().filter_map(|folder| {
                    Some((below(&folder.place, directory.as_ref()?)?, folder))
                }));
            if paired.is_empty() || paired.iter().any(|(_, folder)| folder.tree.is_some()) {
                let name = Printable(name);
                return Err(Error::usage(format!("cannot tell where the files of {name} belong")).with_hint(format!(
                    "describe your uploads with `uploads` in the map or with `--files`, and choose among their folders with `--into {name}=FOLDER`; `--source {}` moves only the rows",
                    Printable(database)
                )));
            }
            let _step = self.session.step("reading the files");
            let content = import::read(
                self.blocks,
                self.snapshot,
                stream.into(),
                &self.session.progress,
                |content| TreeFiles::read(&stream.meta, content),
            )?;
            for (path, folder) in paired {
                folder.tree = Some(self.trees.len());
                folder.prefix = if path.is_empty() { path } else { path + "/" };
                folder.rules.files = content
                    .files
                    .keys()
                    .filter_map(|path| path.strip_prefix(&folder.prefix))
                    .map(str::to_owned)
                    .collect();
            }
            self.trees.push(Tree {
                name,
                stream,
                content,
            });
        }
        Ok(())
    }

    /// Call this before the erasures, and after them: a file whose rows are gone stays behind.
    pub(super) fn follow_rows(
        &mut self,
        database: &mut dyn Database,
        tenant: &Tenant,
    ) -> Result<(), Error> {
        for folder in &mut self.folders {
            let mut named = folder
                .rules
                .named(database, tenant, &self.session.progress)?;
            folder
                .rules
                .files
                .retain(|path| named.contains(path) || !folder.named.contains(path));
            folder.named.append(&mut named);
        }
        Ok(())
    }

    pub(super) fn rules(&self) -> Vec<UploadFolder> {
        self.folders
            .iter()
            .map(|folder| folder.rules.clone())
            .collect()
    }

    /// Fails if the tenant would replace or name an existing file, or lose one of a source that is not `allowed` to lose any.
    pub(super) fn check(
        &self,
        placements: Vec<Placement>,
        allowed: &[String],
    ) -> Result<Paths, Error> {
        let mut paths = Paths::new();
        let mut explained = BTreeSet::new();
        for (folder, placement) in self.folders.iter().zip(placements) {
            let mut conflicts = Vec::new();
            folder.storage.visit(&mut |path| {
                if conflicts.len() < EXAMPLES_MAX {
                    conflicts.extend(placement.conflict(path));
                }
            })?;
            if !conflicts.is_empty() {
                return Err(Error::failed(format!("the tenant would get files that are already in {}: {}", folder.place, examples(&conflicts)))
                    .with_code(ErrorCode::TargetExists)
                    .with_hint("nothing was changed; give each column with paths a pattern in the map, name the others with `--not-a-path`, and remove the files of deleted rows and tenants: docs/move-tenant.md"));
            }
            if let Some(path) = placement
                .files
                .keys()
                .find(|path| !folder.storage.can_store(path))
            {
                return Err(Error::failed(format!(
                    "{} cannot have the path {path:?}",
                    folder.place
                ))
                .with_hint("nothing was changed; the tenant must rename this file"));
            }
            explained.extend(
                placement
                    .files
                    .values()
                    .chain(&folder.named)
                    .map(|old| (folder.tree, folder.in_tree(old))),
            );
            paths.extend(
                (!placement.files.is_empty()).then(|| (folder.place.clone(), placement.files)),
            );
        }
        for (at, tree) in self.trees.iter().enumerate() {
            let unexplained = tree
                .content
                .files
                .keys()
                .filter(|&path| !explained.contains(&(Some(at), path.clone())));
            let lost = Vec::from_iter(unexplained.chain(&tree.content.others).cloned());
            if lost.is_empty() {
                continue;
            }
            let name = Printable(tree.name);
            let text = format!(
                "entries of {name} that are no regular files, or that no pattern gives to the tenant: {}, such as {}",
                lost.len(),
                examples(&lost)
            );
            if !allowed.iter().any(|source| source == tree.name) {
                return Err(Error::failed(text).with_hint(format!("nothing was changed; add patterns to the map, or leave these entries out with `--allow-loss {name}`")));
            }
            self.session.caution("allowed-loss", text)?;
        }
        Ok(paths)
    }

    /// Fails if a write to one of these paths could replace a simultaneous upload.
    pub(super) fn require_safe_writes(&self, paths: &Paths) -> Result<(), Error> {
        let files = self
            .trees
            .iter()
            .flat_map(|tree| tree.content.files.values());
        let size = files.map(|file| file.size).max().unwrap_or(0);
        for folder in self
            .folders
            .iter()
            .filter(|folder| paths.contains_key(&folder.place))
        {
            if !folder.storage.keeps_existing(size)? {
                let text = format!(
                    "the provider of {} has no conditional writes, so the move could replace a new upload",
                    folder.place
                );
                return Err(Error::failed(text).with_hint("nothing was changed; keep the tenant from uploading until the move is complete, and pass `--uploads-paused`"));
            }
        }
        Ok(())
    }

    /// Adds the files that are missing, reads all back, and describes them in the statement.
    pub(super) fn write(&self, paths: &Paths, migration: &mut Migration) -> Result<(), Error> {
        if let Some(place) = paths.keys().find(|place| {
            !self
                .folders
                .iter()
                .any(|folder| folder.place == **place && folder.tree.is_some())
        }) {
            return Err(Error::failed(format!(
                "the move has begun with files for {place}, which the options no longer name"
            )));
        }
        let key = self.snapshot.manifest.content_key();
        for (at, tree) in self.trees.iter().enumerate() {
            let mut expected = Vec::new();
            let mut found = Vec::new();
            for folder in self.folders.iter().filter(|folder| folder.tree == Some(at)) {
                let files = paths
                    .get(&folder.place)
                    .into_iter()
                    .flatten()
                    .filter(|(_, old)| folder.rules.files.contains(*old));
                let (new, old): (Vec<&str>, Vec<String>) = files
                    .map(|(new, old)| (new.as_str(), folder.in_tree(old)))
                    .unzip();
                let mut copies = BTreeMap::<&str, Vec<&str>>::new();
                for (new, old) in new.iter().zip(&old) {
                    copies
                        .entry(tree.content.with_data(old))
                        .or_default()
                        .push(new);
                }
                import::read(
                    self.blocks,
                    self.snapshot,
                    tree.stream.into(),
                    &self.session.progress,
                    |content| folder.storage.add(&tree.stream.meta, content, &copies),
                )?;
                for ((new, old), read) in new.iter().zip(old).zip(folder.storage.read(&new)?) {
                    let wanted = tree.content.files[&old];
                    // A file with another content is somebody else's, so the statement does not describe it.
                    if read == Some(wanted) {
                        found.push((old.clone(), wanted));
                    } else {
                        self.session.warn("restore-differs", format!("{new:?} in {} is not the tenant's file; move it away, and run the same command again", folder.place))?;
                    }
                    expected.push((old, wanted));
                }
            }
            let source = tree.name;
            let kind = StreamKind::Tree;
            let left = tree.content.files.len() + tree.content.others.len()
                - BTreeSet::from_iter(expected.iter().map(|(old, _)| old)).len();
            migration
                .omitted
                .retain(|one| one.source != source || one.kind != kind);
            migration.omitted.extend((left > 0).then(|| Omitted {
                source: source.to_owned(),
                kind,
                name: format!("{} (files: {left})", tree.stream.meta.name),
            }));
            migration.streams.push(Migrated {
                source: source.to_owned(),
                kind,
                name: tree.stream.meta.name.clone(),
                snapshot: content(&key, &expected),
                erased: 0,
                restored: Some(content(&key, &found)),
                converted: None,
            });
        }
        Ok(())
    }
}

impl Folder {
    fn in_tree(&self, path: &str) -> String {
        format!("{}{path}", self.prefix)
    }
}

/// Returns a path or a pattern relative to a directory that contains it.
fn below(path: &str, directory: &Path) -> Option<String> {
    let rest = Path::new(path)
        .strip_prefix(directory)
        .ok()
        .filter(|rest| rest.iter().all(|name| name != ".."))?;
    Some(rest.to_string_lossy().into_owned())
}

fn examples(cases: &[String]) -> String {
    Printable(&cases[..cases.len().min(EXAMPLES_MAX)].join(", ")).to_string()
}

fn content(key: &ContentKey, files: &[(String, FileContent)]) -> Content {
    let mut sum = ContentHash::default();
    for (path, file) in files {
        sum += key.entry(path.as_bytes(), &file.hash);
    }
    Content {
        bytes: files.iter().map(|(_, file)| file.size).sum(),
        rows: None,
        hash: sum.to_string(),
    }
}
