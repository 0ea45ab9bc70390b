//! Selects the streams to import, and their targets.

use std::{
    collections::BTreeSet,
    ffi::{OsStr, OsString},
    path::Path,
};

use protocol::manifest::{Engine, SourceMeta, Stream, StreamKind};

use super::{error::ImportError, targets::Targets};
use crate::disk::substitutes::{folded, substitute};
use crate::{
    blocks::Blocks,
    contents::{self, ContentsError, PathPattern, PlannedSource, SelectedFiles},
    location,
    open::OpenSnapshot,
    progress::Progress,
    target::{Placement, TableFormat, TargetError},
};

/// Sources and streams that the user selected.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Only these sources, by name; all if empty.
    pub sources: Vec<String>,
    /// Only these streams, by name; all if empty.
    pub streams: Vec<String>,
    /// Format of tables that are restored to a directory.
    pub format: Option<TableFormat>,
}

/// Plans imports by the rules of each engine. `connectors::PLANNER` has those of all connectors.
#[derive(Clone, Copy, Debug)]
pub struct Planner(pub fn(&Engine) -> Placement);

impl Planner {
    /// Selects the streams to import, and the target of each source.
    ///
    /// # Errors
    /// A name is unknown, there are several sources for a target that takes one, or a format is given although no table goes
    /// to a directory.
    pub fn plan<'a>(
        self,
        snapshot: &'a OpenSnapshot,
        into: &Targets,
        selection: &Selection,
    ) -> Result<Vec<PlannedSource<'a>>, ImportError> {
        let into = &into.for_sources(&snapshot.manifest.sources);
        with_targets(
            self.select_for(snapshot, into, selection)?,
            into,
            selection.format,
        )
    }

    /// Selects single files to import, and the target of each source with any of them.
    ///
    /// # Errors
    /// See [`Planner::plan`] and [`select_files`](contents::select_files).
    pub fn plan_files<'a>(
        self,
        blocks: &dyn Blocks,
        snapshot: &'a OpenSnapshot,
        into: &Targets,
        selection: &Selection,
        patterns: &[PathPattern],
        progress: &Progress,
    ) -> Result<Vec<PlannedSource<'a>>, ImportError> {
        let mut planned = self.select_for(snapshot, into, selection)?;
        let mut trees = contents::trees(&planned);
        let with_parents = into.locations() != ["-"];
        let select = |trees: &[contents::Item<'_>]| {
            contents::select_files(blocks, snapshot, trees, patterns, with_parents, progress)
        };
        let mut files = select(&trees);
        // The files of a single tree have no name of the source, but users often write it.
        if let (Err(ContentsError::NoMatch { .. }), [tree]) = (&files, &mut trees[..]) {
            let source = &snapshot.manifest.sources[tree.stream.meta.source as usize];
            tree.name = format!("{}/", source.name);
            if patterns
                .iter()
                .all(|pattern| pattern.to_string().starts_with(&tree.name))
            {
                files = select(&trees);
            }
        }
        let mut files = files?;
        planned.retain_mut(|part| {
            let is_own = |files: &mut SelectedFiles| {
                let source = files.excerpt().stream.meta.source;
                part.streams
                    .iter()
                    .any(|stream| stream.meta.source == source)
            };
            part.files = files.extract_if(.., is_own).next();
            part.files.is_some()
        });
        with_targets(planned, into, selection.format)
    }

    /// Selects the streams to import. Sources without a target are left out, unless the selection names them.
    fn select_for<'a>(
        self,
        snapshot: &'a OpenSnapshot,
        into: &Targets,
        selection: &Selection,
    ) -> Result<Vec<PlannedSource<'a>>, ImportError> {
        let mut selection = selection.clone();
        if let Targets::BySource(named) = into
            && selection.sources.is_empty()
        {
            selection.sources = named.iter().map(|(name, _)| name.clone()).collect();
        }
        self.select(snapshot, &selection)
    }

    /// Selects the streams to import, without targets.
    ///
    /// # Errors
    /// A name is unknown.
    pub fn select<'a>(
        self,
        snapshot: &'a OpenSnapshot,
        selection: &Selection,
    ) -> Result<Vec<PlannedSource<'a>>, ImportError> {
        let manifest = &snapshot.manifest;
        let sources = || manifest.sources.iter().map(|s| s.name.as_str());
        if let Some(name) = selection
            .sources
            .iter()
            .find(|&name| sources().all(|s| s != name))
        {
            return Err(ImportError::UnknownName {
                what: "source",
                name: name.clone(),
                known: join(sources()),
            });
        }
        let wanted: BTreeSet<&str> = selection
            .streams
            .iter()
            .map(|name| full_name(&manifest.streams, name))
            .collect();
        let mut unknown = wanted.clone();
        let mut planned = Vec::new();
        for (index, source) in manifest.sources.iter().enumerate() {
            if !selection.sources.is_empty() && !selection.sources.contains(&source.name) {
                continue;
            }
            let own: Vec<&Stream> = manifest
                .streams
                .iter()
                .filter(|s| s.meta.source as usize == index)
                .collect();
            if let Some((streams, partial)) =
                select_streams(self.0(&source.engine), own, &wanted, &mut unknown)
            {
                planned.push(PlannedSource {
                    source,
                    origin: &manifest.snapshot,
                    target: OsString::new(),
                    shares_directory: false,
                    format: None,
                    streams,
                    partial,
                    has_selected_streams: !wanted.is_empty(),
                    files: None,
                    placement_of: self.0,
                });
            }
        }
        if let Some(name) = unknown.first() {
            let known = manifest
                .streams
                .iter()
                .filter(|s| is_selectable(s.meta.kind));
            return Err(ImportError::UnknownName {
                what: "stream",
                name: (*name).to_owned(),
                known: join(known.map(|s| s.meta.name.as_str())),
            });
        }
        Ok(planned)
    }
}

fn with_targets<'a>(
    mut planned: Vec<PlannedSource<'a>>,
    into: &Targets,
    format: Option<TableFormat>,
) -> Result<Vec<PlannedSource<'a>>, ImportError> {
    for part in &mut planned {
        let name = &part.source.name;
        let target = into
            .of(name)
            .ok_or_else(|| ImportError::NoTarget(name.clone()))?;
        part.target = target.to_owned();
        part.format = table_format(part.placement(), target, format);
    }
    if let Some(format) = format
        && planned.iter().all(|part| part.format.is_none())
    {
        return Err(TargetError::Unsuitable(format!(
            "cannot write {} files: this format is for tables that are restored to a directory",
            format.name()
        ))
        .into());
    }
    match into {
        Targets::Common(directory)
            if planned.len() > 1 || planned.iter().any(is_file_in_directory) =>
        {
            assign_paths(&mut planned, directory)?;
        }
        Targets::Common(_) => {}
        Targets::BySource(named) => {
            let is_planned = |name: &String| planned.iter().any(|part| part.source.name == *name);
            if let Some((name, _)) = named.iter().find(|(name, _)| !is_planned(name)) {
                return Err(ImportError::UnusedTarget(name.clone()));
            }
        }
    }
    Ok(planned)
}

/// Returns true if a target names a database, and not a directory.
fn is_address(target: &str) -> bool {
    location::scheme(target).is_some()
        || location::is_connection_string(target) && !Path::new(target).exists()
}

/// Returns the format of the tables if a source becomes a directory with a file for each.
fn table_format(
    placement: Placement,
    into: &OsStr,
    chosen: Option<TableFormat>,
) -> Option<TableFormat> {
    let is_url = into.to_str().is_some_and(is_address);
    if is_url || placement.is_tree {
        return None;
    }
    chosen.or(placement.format)
}

/// Returns the selected streams of a source, and true if others are left out. Returns `None` if none is selected.
fn select_streams<'a, 'n>(
    placement: Placement,
    own: Vec<&'a Stream>,
    wanted: &BTreeSet<&'n str>,
    unknown: &mut BTreeSet<&'n str>,
) -> Option<(Vec<&'a Stream>, bool)> {
    let named = |stream: &&&Stream| {
        wanted.contains(stream.meta.name.as_str()) && is_selectable(stream.meta.kind)
    };
    let count = own.iter().filter(named).count();
    for stream in own.iter().filter(named) {
        unknown.remove(stream.meta.name.as_str());
    }
    if !wanted.is_empty() && count == 0 {
        return None;
    }
    let all = own.iter().filter(|s| is_selectable(s.meta.kind)).count();
    let partial = !wanted.is_empty() && count < all;
    let streams = own
        .into_iter()
        .filter(|s| {
            let indexes = s.meta.kind == StreamKind::After && placement.partial_runs_after;
            !partial || s.meta.kind == StreamKind::Before || indexes || named(&s)
        })
        .collect();
    Some((streams, partial))
}

/// Adds the schema to the name of a table, if only one schema has such a table.
fn full_name<'a>(streams: &'a [Stream], name: &'a str) -> &'a str {
    let names = || {
        streams
            .iter()
            .filter(|s| is_selectable(s.meta.kind))
            .map(|s| (s.meta.kind, s.meta.name.as_str()))
    };
    let is_qualified = |&(kind, full): &(StreamKind, &str)| {
        kind == StreamKind::Table && full.split_once('.').is_some_and(|(_, table)| table == name)
    };
    match names().filter(is_qualified).collect::<Vec<_>>()[..] {
        [(_, full)] if names().all(|(_, other)| other != name) => full,
        _ => name,
    }
}

fn is_selectable(kind: StreamKind) -> bool {
    matches!(kind, StreamKind::Table | StreamKind::Tree)
}

fn join<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.collect::<Vec<_>>().join(", ")
}

/// Returns true if a source becomes one file, and its target is written as a directory.
fn is_file_in_directory(part: &PlannedSource<'_>) -> bool {
    part.format.is_none()
        && !part.placement().suffix.is_empty()
        && part.target.as_encoded_bytes().ends_with(b"/")
        && !part.target.to_str().is_some_and(is_address)
}

/// Gives each of several sources its own target below a directory.
fn assign_paths(planned: &mut [PlannedSource<'_>], into: &OsStr) -> Result<(), ImportError> {
    let named = |fits: bool| {
        let parts = planned.iter().filter(|p| fits_directory(p.source) == fits);
        join(parts.map(|p| p.source.name.as_str()))
    };
    let (fit, unfit) = (named(true), named(false));
    if into.to_str().is_some_and(is_address) {
        let known = join(planned.iter().map(|p| p.source.name.as_str()));
        return Err(ImportError::SeveralSources { known, unfit });
    }
    // Sources without a name do not fit either. Check the sources, because `unfit` is then empty.
    if !planned.iter().all(|part| fits_directory(part.source)) {
        return Err(ImportError::UnfitForDirectory { unfit, fit });
    }
    let names = file_names(
        planned
            .iter()
            .map(|part| (part.source, part.placement(), part.format)),
    );
    for (part, name) in planned.iter_mut().zip(names) {
        part.target = Path::new(into).join(name).into_os_string();
        part.shares_directory = true;
    }
    Ok(())
}

/// Returns the name that each of several sources gets in a directory.
fn file_names<'a>(
    sources: impl Iterator<Item = (&'a SourceMeta, Placement, Option<TableFormat>)>,
) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let file_name = |(source, placement, format): (&SourceMeta, Placement, Option<TableFormat>)| {
        let suffix = format.map_or(placement.suffix, |_| "");
        let name = &source.name;
        let numbered = (2u64..).map(|number| format!("{name}-{number}{suffix}"));
        // A tree may already have the file name of a database.
        std::iter::once(format!("{name}{suffix}"))
            .chain(numbered)
            .map(|file| match system::names::is_storable(file.as_bytes()) {
                true => file,
                false => substitute(file.as_bytes()),
            })
            .find(|file| match system::names::OFTEN_IGNORE_CASE {
                true => taken.insert(folded(file.as_bytes())),
                false => taken.insert(file.clone()),
            })
            .expect("there are more numbers than sources")
    };
    sources.map(file_name).collect()
}

/// Refuses to replace a directory with one source if several sources of the snapshot were restored below it.
pub(super) fn refuse_shared_directory(
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
) -> Result<(), ImportError> {
    if part.shares_directory {
        return Ok(());
    }
    let directory = Path::new(&part.target);
    let sources = &snapshot.manifest.sources;
    let sources: Vec<_> = sources.iter().filter(|s| fits_directory(s)).collect();
    let names = file_names(
        sources
            .iter()
            .map(|source| (*source, (part.placement_of)(&source.engine), part.format)),
    );
    let own = sources.iter().position(|s| s.name == part.source.name);
    let is_there = |name: &&String| directory.join(name).symlink_metadata().is_ok();
    let restored: Vec<_> = names.iter().filter(is_there).collect();
    match own {
        Some(own) if restored.len() > 1 => Err(ImportError::SharedDirectory {
            directory: directory.to_owned(),
            source_name: part.source.name.clone(),
            restored: join(restored.into_iter().map(String::as_str)),
            own: directory.join(&names[own]),
        }),
        _ => Ok(()),
    }
}

/// Returns true if the source can be restored below a directory, under its own name.
fn fits_directory(source: &SourceMeta) -> bool {
    let name = source.name.as_str();
    !name.contains(['/', '\0']) && !matches!(name, "" | "." | "..")
}
