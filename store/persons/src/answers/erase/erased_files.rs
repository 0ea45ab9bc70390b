//! Finds the files of erased persons in the file trees of a snapshot.
//!
//! A snapshot knows only the name of a tree, so paths are compared from that name on.

use std::{
    cell::OnceCell,
    collections::{BTreeSet, HashMap},
    path::PathBuf,
};

use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use serde::{Deserialize, Serialize};
use tables::schema::{Schema, Table};

use super::recognise::Rows;
use crate::finding::{
    files::{Files, Kind},
    person::{Digest, digest},
    search::Search,
};
use owners::{
    PrivacyError,
    input::{Input, Row},
    path_field::Field,
};

/// What an entry of the list says about files.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ErasedFiles {
    /// Patterns for the files of erased rows, with the table in each name.
    patterns: BTreeSet<String>,
    /// Patterns for files that stay, whatever row names them.
    protecting: BTreeSet<String>,
    /// Digests of each ending of two or more names of the deleted paths.
    paths: BTreeSet<Digest>,
    /// Ids of the deleted large objects. A snapshot can have one that no row named yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) objects: BTreeSet<u32>,
}

/// The files that one row names.
pub(super) struct Target {
    /// Pattern in which the values are escaped.
    glob: String,
    values: Vec<String>,
    /// A name that each matching path has, or else the empty text.
    key: String,
    has_wildcards: bool,
    matcher: OnceCell<GlobSet>,
}

/// The files of erased persons, as far as they are known without the list of a tree.
#[derive(Default)]
pub(super) struct Suspects {
    pub(super) files: ErasedFiles,
    by_key: HashMap<String, Vec<Target>>,
}

impl ErasedFiles {
    /// Describes the patterns of a search. A tenant learns nothing above the directories that it gets.
    pub(super) fn of_patterns(search: &Search<'_>, is_for_tenant: bool) -> Self {
        let mut files = Self::default();
        let roots = Vec::from_iter(search.patterns.iter().flat_map(|one| one.pattern.roots()));
        for pattern in &search.patterns {
            let table = &search.schema.tables[pattern.table];
            let set = if pattern.only_protects {
                &mut files.protecting
            } else {
                &mut files.patterns
            };
            for root in pattern.pattern.roots() {
                let tree = roots.iter().filter(|outer| root.starts_with(outer)).min();
                let above = tree.and_then(|tree| tree.parent());
                let below = above.and_then(|above| root.strip_prefix(above).ok());
                let root = below
                    .filter(|_| is_for_tenant)
                    .unwrap_or(&root)
                    .to_string_lossy()
                    .replace(['{', '}', '*', '[', '\\'], "?");
                set.insert(format!("{root}/{}", pattern.below_root(table)));
            }
        }
        files
    }

    /// Adds the files that an erasure deletes, and the directories of which nothing stays.
    pub(super) fn add_paths(&mut self, files: &Files, kept: &BTreeSet<PathBuf>) {
        for (path, file) in files {
            let mut after = kept.range(path.clone()..);
            if file.kind != Kind::Link && after.next().is_none_or(|next| !next.starts_with(path)) {
                let path = path.to_string_lossy();
                let starts = path.rmatch_indices('/').skip(1);
                (self.paths).extend(starts.map(|(at, _)| digest(["file", &path[at + 1..]])));
            }
        }
    }

    pub(super) fn without_paths(self) -> Self {
        Self {
            paths: BTreeSet::new(),
            ..self
        }
    }

    /// Keeps only the patterns of some tables.
    pub(super) fn of_tables(mut self, has: impl Fn(&str) -> bool) -> Self {
        let is_known = |text: &String| {
            fields(text).all(|(field, _)| Field::parse(field).is_ok_and(|(table, _)| has(table)))
        };
        self.patterns.retain(is_known);
        self.protecting.retain(is_known);
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.patterns.is_empty() && self.paths.is_empty() && self.objects.is_empty()
    }

    pub(super) fn has_patterns(&self) -> bool {
        !self.patterns.is_empty()
    }

    pub(super) fn extend(&mut self, other: &Self) {
        self.patterns.extend(other.patterns.iter().cloned());
        self.protecting.extend(other.protecting.iter().cloned());
        self.paths.extend(&other.paths);
        self.objects.extend(&other.objects);
    }

    /// Returns true for the directory of a pattern, and for those above it. The application can need them when they are empty.
    pub(super) fn begins_in(&self, directory: &str) -> bool {
        let folder = format!("{directory}/");
        let mut starts = self
            .patterns
            .iter()
            .filter_map(|text| text.split('{').next());
        starts.any(|start| start.contains(&folder))
    }

    /// Returns true if an erasure has deleted a path, or a directory above it. The path begins with the name of its tree.
    pub(super) fn has_deleted(&self, path: &str) -> bool {
        !self.paths.is_empty()
            && with_parents(path).any(|path| self.paths.contains(&digest(["file", path])))
    }
}

impl Suspects {
    /// Adds the files that the `released` rows name.
    pub(super) fn add(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        (files, released): (&ErasedFiles, &Rows),
    ) -> Result<(), PrivacyError> {
        for text in &files.patterns {
            let is_wanted = |row| released.contains(&row);
            visit_targets(input, schema, text, is_wanted, |target| {
                self.by_key
                    .entry(target.key.clone())
                    .or_default()
                    .push(target);
            })?;
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_key.is_empty() && self.files.paths.is_empty()
    }

    /// The path begins with the name of its tree.
    pub(super) fn has(&self, path: &str) -> bool {
        let mut targets = path
            .split('/')
            .chain([""])
            .filter_map(|name| self.by_key.get(name));
        self.files.has_deleted(path) || targets.any(|all| all.iter().any(|one| one.matches(path)))
    }
}

/// Returns those of some paths that a remaining row names.
pub(super) fn still_named<'p>(
    input: &mut Input<'_>,
    schema: &Schema,
    (files, released): (&ErasedFiles, &Rows),
    paths: &[&'p str],
) -> Result<BTreeSet<&'p str>, PrivacyError> {
    let mut by_name = HashMap::<_, Vec<&str>>::new();
    for path in paths {
        for name in path.split('/').chain([""]) {
            by_name.entry(name).or_default().push(path);
        }
    }
    let mut named = BTreeSet::new();
    for text in files.patterns.union(&files.protecting) {
        let is_wanted = |row| !released.contains(&row) || !files.patterns.contains(text);
        visit_targets(input, schema, text, is_wanted, |target| {
            let near = by_name.get(&*target.key).into_iter().flatten();
            named.extend(near.filter(|path| target.matches(path)));
        })?;
    }
    Ok(named)
}

impl Target {
    /// Joins texts, each with true if it is a value. Returns `None` for a value with which the pattern would select the files of everybody.
    fn new(parts: &[(String, bool)]) -> Option<Self> {
        let values = parts.iter().filter(|(_, is_value)| *is_value);
        let values = Vec::from_iter(values.map(|(text, _)| {
            text.trim_start_matches("./")
                .trim_start_matches('/')
                .to_owned()
        }));
        let mut names = values.iter().flat_map(|value| value.split('/'));
        if names.any(|name| ["", ".", ".."].contains(&name)) {
            return None;
        }
        let (mut glob, mut plain, mut next) = (String::new(), String::new(), values.iter());
        for (text, is_value) in parts {
            if let Some(value) = is_value.then(|| next.next()).flatten() {
                glob += &globset::escape(value).replace('\\', "\\\\");
                plain += value;
            } else {
                glob += text;
                plain += &text.replace(['*', '?', '[', '\\'], "\0");
            }
        }
        let last = values.last()?.rsplit('/').next()?;
        let key = plain
            .rsplit('/')
            .find(|name| name.contains(last) && !name.contains('\0'));
        Some(Self {
            glob,
            key: key.unwrap_or_default().to_owned(),
            has_wildcards: plain.contains('\0'),
            values: Vec::from_iter(
                values
                    .iter()
                    .filter_map(|value| value.rsplit('/').next().map(str::to_owned)),
            ),
            matcher: OnceCell::new(),
        })
    }

    fn matches(&self, path: &str) -> bool {
        let tree = globset::escape(path.split('/').next().unwrap_or_default());
        // The matcher has each ending of the pattern that begins with a plain name, which can be that of a tree.
        let compile = || {
            let glob = self.glob.strip_suffix("/**").unwrap_or(&self.glob);
            let starts = glob.match_indices('/').map(|(at, _)| at + 1).chain([0]);
            let mut set = GlobSetBuilder::new();
            for ending in starts.map(|at| &glob[at..]) {
                if ending
                    .split_once('/')
                    .is_some_and(|(first, _)| !first.contains('*'))
                    && let Ok(glob) = GlobBuilder::new(ending).literal_separator(true).build()
                {
                    set.add(glob);
                }
            }
            set.build().unwrap_or_default()
        };
        // A row that names a directory must not bring in the files of others.
        let depth = if self.has_wildcards { usize::MAX } else { 1 };
        self.glob.contains(&tree)
            && self.values.iter().all(|value| path.contains(value))
            && with_parents(path)
                .take(depth)
                .any(|path| self.matcher.get_or_init(compile).is_match(path))
    }
}

/// Iterates over a path and the directories above it, without the tree itself.
pub(super) fn with_parents(path: &str) -> impl Iterator<Item = &str> {
    let parents = path.rmatch_indices('/').map(|(at, _)| &path[..at]);
    [path]
        .into_iter()
        .chain(parents)
        .filter(|path| path.contains('/'))
}

/// Iterates over the texts in the braces of a pattern, each with the text after it.
fn fields(pattern: &str) -> impl Iterator<Item = (&str, &str)> {
    pattern
        .split('{')
        .skip(1)
        .filter_map(|part| part.split_once('}'))
}

/// Visits what the wanted rows name by a pattern. A pattern that does not fit the schema names nothing.
fn visit_targets(
    input: &mut Input<'_>,
    schema: &Schema,
    pattern: &str,
    is_wanted: impl Fn((usize, u64)) -> bool,
    mut visit: impl FnMut(Target),
) -> Result<(), PrivacyError> {
    let parse = |(text, after)| Some((Field::parse(text).ok()?, after));
    let fields: Vec<_> = fields(pattern)
        .map(parse)
        .collect::<Option<_>>()
        .unwrap_or_default();
    let start = pattern.split('{').next().unwrap_or_default();
    let tables = fields.first().map(|((table, _), _)| schema.named(table));
    for table in tables.unwrap_or_default() {
        let column =
            |((_, field), _): &((&str, Field), &str)| Table::column(table, &field.column).ok();
        let Some(columns) = fields.iter().map(column).collect::<Option<Vec<_>>>() else {
            continue;
        };
        let read = Vec::from_iter(BTreeSet::from_iter(columns.clone()));
        input.rows(table, &read, |row: Row<'_>| {
            if !is_wanted((table.index, row.number)) {
                return Ok(());
            }
            let mut paths = vec![vec![(start.to_owned(), false)]];
            for (((_, field), after), column) in fields.iter().zip(&columns) {
                let values = row.value(*column)?.map(|value| field.paths(&value.text));
                let longer = |start: &Vec<_>, value: &String| {
                    [
                        start,
                        &[(value.clone(), true), ((*after).to_owned(), false)][..],
                    ]
                    .concat()
                };
                let values = values.unwrap_or_default();
                paths = (paths.iter())
                    .flat_map(|start| values.iter().map(|value| longer(start, value)))
                    .collect();
            }
            paths
                .iter()
                .filter_map(|parts| Target::new(parts))
                .for_each(&mut visit);
            Ok(())
        })?;
    }
    Ok(())
}
