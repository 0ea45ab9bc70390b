//! Patterns that name the tenant, and the tenants to which they give a path.

use std::{
    collections::{HashMap, HashSet},
    path::{Path, PathBuf},
};

use protocol::paths::PathKind;

use super::{FilePattern, Glob, SPECIAL, normal};

/// Pattern relative to a tree. It has `*` in place of a column, and of other names for the tenant than its first.
pub(super) struct Template {
    /// Texts around the id. There are at least two.
    parts: Vec<String>,
    /// Compiled pattern of each id that was tried.
    globs: HashMap<String, Option<Glob>>,
}

/// Values that name tenants in paths.
#[derive(Debug, Default)]
pub(super) struct Ids {
    known: HashSet<String>,
    len_max: usize,
    /// True if the database lists no tenants, so that any word can name one.
    pub(super) is_open: bool,
}

impl Ids {
    pub(super) fn insert(&mut self, id: &str) {
        if !id.is_empty() && !id.contains('/') && !self.contains(id) {
            self.len_max = self.len_max.max(id.len());
            self.known.insert(id.to_owned());
        }
    }

    pub(super) fn contains(&self, id: &str) -> bool {
        self.known.contains(id)
    }

    /// Returns the ids with which a text can begin. A longer number around the `own` id counts too, because the files of a
    /// deleted tenant can outlast its rows.
    fn at_start<'t>(&self, text: &'t str, own: &[&str]) -> Vec<&'t str> {
        let starts = (1..=self.len_max.min(text.len())).filter_map(|len| text.get(..len));
        let mut ids = Vec::from_iter(starts.filter(|id| self.contains(id)));
        for id in own {
            let is_word = self.is_open && !id.bytes().all(|byte| byte.is_ascii_digit());
            let ends = |one: char| !(one.is_ascii_digit() || is_word && one.is_alphanumeric());
            ids.extend(text.split(ends).next().filter(|run| run.contains(*id)));
        }
        ids.retain(|id| !own.contains(id));
        ids
    }
}

impl Template {
    /// Returns `None` if the pattern has none of the `names` of the tenant, which include their braces.
    pub(super) fn new(pattern: &str, names: &[String]) -> Option<Self> {
        let used = names.iter().filter(|name| pattern.contains(name.as_str()));
        let first = used.min_by_key(|name| pattern.find(name.as_str()))?;
        let without_names = |part: &str| {
            let pieces = part.split('{');
            let pieces = pieces.map(|piece| piece.split_once('}').map_or(piece, |(_, rest)| rest));
            Vec::from_iter(pieces).join("*")
        };
        let parts = pattern.trim_start_matches("./").split(first.as_str());
        Some(Self {
            parts: parts.map(without_names).collect(),
            globs: HashMap::new(),
        })
    }

    /// Returns false if the two patterns, which can be the same, never give a path to different tenants.
    pub(super) fn may_overlap(&self, other: &Self) -> bool {
        let (before, after) = self.head();
        let name = before.rsplit('/').next().unwrap_or_default();
        let is_exact =
            !(before.contains("**") || name.contains(SPECIAL) || after.contains(SPECIAL));
        self.reaches(&other.start()) && !(is_exact && self.head() == other.head())
    }

    /// Returns true if the pattern can find an id in the entries of a directory, or further below.
    pub(super) fn looks_below(&self, directory: &Path) -> bool {
        let pattern = self.parts.join("*");
        let pattern = pattern.trim_end_matches("/**").trim_end_matches('/');
        self.reaches(directory)
            && (pattern.contains("**") || pattern.split('/').count() > directory.iter().count())
    }

    /// Returns another id than the `own` ones for which the pattern selects this very path.
    pub(super) fn rival(
        &mut self,
        path: &Path,
        kind: PathKind,
        ids: &Ids,
        own: &[&str],
    ) -> Option<String> {
        // Compiling a pattern is slow, so the plain texts beside the id rule out most ids first.
        let is_special = |one: char| SPECIAL.contains(&one) || one == ']';
        let before = self.parts[0].rsplit(is_special).next().unwrap_or_default();
        let after = self.parts[1].split(is_special).next().unwrap_or_default();
        let is_anchored = before == self.parts[0];
        let text = format!("/{}/", path.to_string_lossy());
        for (at, _) in text.char_indices().skip(1) {
            let (start, rest) = text.split_at(at);
            if !start.ends_with(before) || (is_anchored && at != before.len() + 1) {
                continue;
            }
            let candidates = ids.at_start(rest, own).into_iter();
            for id in candidates.filter(|id| rest[id.len()..].starts_with(after)) {
                let compile = || Glob::new(&self.parts.join(&globset::escape(id))).ok();
                let glob = self.globs.entry(id.to_owned()).or_insert_with(compile);
                if (glob.as_ref()).is_some_and(|glob| matches!(glob.selects(path, kind), Ok(true)))
                {
                    return Some(id.to_owned());
                }
            }
        }
        None
    }

    /// Returns the text before the id, and the rest of the name that contains it.
    fn head(&self) -> (&str, &str) {
        let after = self.parts[1].split('/').next().unwrap_or_default();
        (&self.parts[0], after)
    }

    fn start(&self) -> PathBuf {
        normal(&FilePattern(self.parts[0].clone()).directory())
    }

    /// Returns true if a directory can contain a match, or be in one.
    pub(super) fn reaches(&self, directory: &Path) -> bool {
        let start = self.start();
        start.starts_with(directory) || directory.starts_with(start)
    }
}
