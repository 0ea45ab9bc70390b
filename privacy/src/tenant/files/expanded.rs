//! Puts a tenant into a pattern, and refuses patterns that cannot work.

use std::{fs, path::Path};

use protocol::paths::PathKind;
use snapshot::source::SourceError;
use tables::{database::Description, schema::Schema};

use super::{FileClaims, FilePattern, SPECIAL, Tree, Wanted, is_inside, split_column, tree::Glob};
use crate::{PrivacyError, Problem, subset::Request};

/// Maximum number of paths for which a check compares every path with every id.
const COMPARED_PATHS_MAX: usize = 1000;
/// Maximum number of tenants whose files a check compares with those of the others.
const COMPARED_TENANTS_MAX: usize = 100;

/// Pattern for one tenant.
pub(super) enum Expanded {
    Glob(Glob),
    Column {
        before: String,
        column: String,
        after: String,
    },
}

impl Expanded {
    /// `pattern` is relative to the tree. `names` has the names in braces that stand for the tenant, each with its value.
    pub(super) fn new(
        tree: &Tree<'_>,
        pattern: &str,
        names: &[(String, String)],
    ) -> Result<Self, Problem> {
        let name = &names[0].0;
        let replaced = |encode: fn(&str) -> String| {
            let start = pattern.to_owned();
            (names.iter()).fold(start, |text, (name, value)| {
                text.replace(name, &encode(value))
            })
        };
        let invalid = |what: &str| {
            Problem::new(
                format!("cannot select files with {pattern:?}: {what}"),
                format!(
                    "write a pattern such as 'uploads/{name}/**' or 'uploads/{{TABLE.COLUMN}}'"
                ),
            )
        };
        if names.iter().any(|(name, value)| {
            pattern.contains(name)
                && (value.contains(['/', '{', '}', '\\']) || value == "." || value == "..")
        }) {
            return Err(invalid("the tenant is not the name of a file"));
        }
        if !is_inside(Path::new(pattern)) {
            return Err(invalid(&format!("it is not below {}", tree.name())));
        }
        let plain = replaced(str::to_owned);
        let Some((before, column, after)) = split_column(&plain) else {
            let glob = Glob::new(&replaced(globset::escape));
            return glob
                .map(Self::Glob)
                .map_err(|error| invalid(&error.kind().to_string()));
        };
        if !column.contains('.') || before.contains(SPECIAL) || after.contains(SPECIAL) {
            return Err(invalid(
                "it has an unknown name, or a column and another wildcard",
            ));
        }
        Ok(Self::Column {
            before: before.to_owned(),
            column: column.to_owned(),
            after: after.to_owned(),
        })
    }
}

impl FileClaims {
    /// Returns the errors that the folders and patterns would cause for any tenant. `request` names one.
    #[must_use]
    pub fn problems(
        &self,
        database: Option<&Description>,
        request: &Request,
        trees: &[Tree<'_>],
    ) -> Vec<PrivacyError> {
        let has_schema = (request.tenant.as_ref())
            .is_none_or(|tenant| tenant.column.to_ascii_lowercase().contains("schema"));
        let names = self
            .names
            .iter()
            .filter(|name| has_schema || *name != "{schema}");
        let names = Vec::from_iter(names.map(|name| (name.clone(), "ID".to_owned())));
        let check = |tree: &Tree<'_>, pattern: &str| -> Result<(), PrivacyError> {
            if let Expanded::Column { column, .. } = Expanded::new(tree, pattern, &names)?
                && let Some(database) = database
            {
                let schema = Schema::read(database)?;
                if !has_schema || schema.columns_named(&format!("*.{column}")).is_empty() {
                    schema.find_column(&column)?;
                }
            }
            Ok(())
        };
        let mut problems = Vec::new();
        for tree in trees {
            if let Tree::Live(root, _) = tree
                && let Err(cause) = fs::read_dir(root)
            {
                problems.push(SourceError::unreadable(root)(cause).into());
            }
            for patterns in [&self.patterns, &self.shared] {
                let patterns = tree.relative(patterns, trees);
                problems.extend(
                    patterns
                        .iter()
                        .filter_map(|pattern| check(tree, pattern).err()),
                );
            }
        }
        problems
    }

    /// Returns the patterns that select nothing for any of these tenants. Tries no column, and lists no bucket.
    #[must_use]
    pub fn unmatched(&self, ids: &[&str], trees: &[Tree<'_>]) -> Vec<String> {
        let mut unmatched = Vec::new();
        for pattern in self.patterns.iter().chain(&self.shared) {
            let is_used = trees.iter().any(|tree| {
                let relative = tree.relative(std::slice::from_ref(pattern), trees);
                relative
                    .iter()
                    .any(|text| self.has_match(tree, text, ids) != Some(false))
            });
            if !is_used {
                unmatched.push(pattern.as_str().to_owned());
            }
        }
        unmatched
    }

    /// Returns the error for a file on a disk that the patterns give to one of the `tried` tenants, and to another one among `all`.
    #[must_use]
    pub fn overlap(
        mut self,
        tried: &[&str],
        all: &[&str],
        trees: &[Tree<'_>],
    ) -> Option<PrivacyError> {
        all.iter().for_each(|id| self.ids.insert(id));
        let mut on_disks = trees.iter().filter(|tree| matches!(tree, Tree::Live(..)));
        on_disks.find_map(|tree| {
            let mut ids = tried.iter().take(COMPARED_TENANTS_MAX);
            ids.find_map(|id| self.overlap_of(id, tree, trees))
        })
    }

    fn overlap_of(&self, id: &str, tree: &Tree<'_>, trees: &[Tree<'_>]) -> Option<PrivacyError> {
        // The name of a schema need not be the id.
        let names = self.names.iter().filter(|name| *name != "{schema}");
        let names = Vec::from_iter(names.map(|name| (name.clone(), id.to_owned())));
        let find = |patterns: &[FilePattern]| {
            let mut wanted = Wanted::default();
            for pattern in tree.relative(patterns, trees) {
                match Expanded::new(tree, &pattern, &names).ok()? {
                    Expanded::Glob(glob) => wanted.globs.push(glob),
                    Expanded::Column { .. } => return None,
                }
            }
            tree.find(&wanted).ok()
        };
        let mut own = self.patterns.clone();
        own.retain(|pattern| {
            names
                .iter()
                .any(|(name, _)| pattern.as_str().contains(name))
        });
        let mut rivals = self.rivals(&tree.relative(&own, trees), vec![id]);
        if !rivals.may_overlap() {
            return None;
        }
        rivals
            .refuse_overlap(tree, &find(&own)?, &find(&self.shared)?)
            .err()
    }

    /// Returns `None` if only an export can tell.
    fn has_match(&self, tree: &Tree<'_>, pattern: &str, ids: &[&str]) -> Option<bool> {
        let with = |value: &str| {
            self.names
                .iter()
                .fold(pattern.to_owned(), |text, name| text.replace(name, value))
        };
        let any = with("?*");
        if any.contains('{') || !is_inside(Path::new(pattern)) || matches!(tree, Tree::Bucket(_)) {
            return None;
        }
        let wanted = Wanted {
            globs: vec![Glob::new(&any).ok()?],
            ..Wanted::default()
        };
        let found = tree.find(&wanted).ok()?;
        // The name of a schema need not be the id.
        if any == pattern
            || pattern.contains("{schema}")
            || ids.is_empty()
            || found.len() > COMPARED_PATHS_MAX
        {
            return Some(!found.is_empty());
        }
        Some(found.iter().any(|path| {
            let text = path.to_string_lossy();
            ids.iter().any(|id| {
                text.contains(*id)
                    && Glob::new(&with(&globset::escape(id))).is_ok_and(|glob| {
                        matches!(glob.selects(path, PathKind::Directory), Ok(true))
                    })
            })
        }))
    }
}
