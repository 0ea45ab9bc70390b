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
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Ids {
    pub(super) known: HashSet<String>,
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

    /// Returns the ids with which a text can begin: known ones, and longer numbers `around` some ids.
    fn at_start<'t>(&self, text: &'t str, around: &[&str]) -> Vec<&'t str> {
        let starts = (1..=self.len_max.min(text.len())).filter_map(|len| text.get(..len));
        let mut ids = Vec::from_iter(starts.filter(|id| self.contains(id)));
        for id in around {
            let run = text.split(|one| !self.continues(id, one)).next();
            ids.extend(run.filter(|run| is_longer(run, id)));
        }
        ids
    }

    /// Returns true if a character beside an id can make it another id.
    fn continues(&self, id: &str, one: char) -> bool {
        let is_word = self.is_open && !id.bytes().all(|byte| byte.is_ascii_digit());
        one.is_ascii_digit() || is_word && one.is_alphanumeric()
    }
}

/// Returns true if a number or a word contains an id, and more than leading zeros.
fn is_longer(run: &str, id: &str) -> bool {
    run.contains(id) && run.trim_start_matches('0') != id.trim_start_matches('0')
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

    /// Returns true if the pattern selects this very path for an id, without taking a part of a longer number for it.
    pub(super) fn selects_by_whole_id(
        &mut self,
        path: &Path,
        kind: PathKind,
        ids: &Ids,
        id: &str,
    ) -> bool {
        let other_digit = if id.starts_with('9') { "8" } else { "9" };
        let ends = |one: char| !ids.continues(id, one);
        let mut masked = String::new();
        for piece in path.to_string_lossy().split_inclusive(ends) {
            let run = piece.trim_end_matches(ends);
            if is_longer(run, id) && !self.parts.iter().any(|part| part.contains(run)) {
                masked += &piece.replace(id, &other_digit.repeat(id.len()));
            } else {
                masked += piece;
            }
        }
        let compile = || Glob::new(&self.parts.join(&globset::escape(id))).ok();
        let glob = self.globs.entry(id.to_owned()).or_insert_with(compile);
        (glob.as_ref())
            .is_some_and(|glob| matches!(glob.selects(Path::new(&masked), kind), Ok(true)))
    }

    /// Returns another id than the `own` ones for which the pattern selects this very path. It is a known one, or a longer
    /// number `around` one of some ids.
    pub(super) fn rival(
        &mut self,
        path: &Path,
        kind: PathKind,
        ids: &Ids,
        own: &[&str],
        around: &[&str],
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
            let candidates = ids
                .at_start(rest, around)
                .into_iter()
                .filter(|id| !own.contains(id));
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
