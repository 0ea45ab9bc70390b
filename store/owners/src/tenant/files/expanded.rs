//! Puts a tenant into a pattern, and refuses patterns that cannot work.

use std::{fs, path::Path};

use protocol::paths::PathKind;
use snapshot::source::SourceError;
use tables::{
    database::Description,
    schema::{Schema, UnknownName},
};

use super::{FileClaims, FilePattern, Tree, is_inside, row_pattern::RowPattern, tree::Glob};
use crate::{PrivacyError, Problem, subset::Request};

/// Maximum number of paths for which a check compares every path with every id.
const COMPARED_PATHS_MAX: usize = 1000;
/// Maximum number of tenants whose files a check compares with those of the others.
const COMPARED_TENANTS_MAX: usize = 100;

/// Pattern for one tenant.
pub(super) enum Expanded {
    Glob(Glob),
    Rows(RowPattern),
}

/// Name in a pattern that a database lacks.
enum Absence {
    Table(UnknownName),
    Column(UnknownName),
}

impl Expanded {
    /// `pattern` is relative to the tree. `names` has the names in braces that stand for the tenant, each with its value.
    pub(super) fn new(
        tree: &Tree<'_>,
        pattern: &str,
        names: &[(String, String)],
    ) -> Result<Self, Problem> {
        let name = &names[0].0;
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
        if let Some(rows) = RowPattern::parse(pattern, names).map_err(|what| invalid(&what))? {
            return Ok(Self::Rows(rows));
        }
        let escaped = names
            .iter()
            .fold(pattern.to_owned(), |text, (name, value)| {
                text.replace(name, &globset::escape(value))
            });
        Glob::new(&escaped)
            .map(Self::Glob)
            .map_err(|error| invalid(&error.kind().to_string()))
    }
}

impl Absence {
    fn find(pattern: &RowPattern, schema: &Schema, request: &Request) -> Option<Self> {
        let mut tables = schema.named(&pattern.table);
        if has_schemas(request) {
            tables.extend(schema.matching(&format!("*.{}", pattern.table)));
        }
        match tables.first() {
            None => schema.find(&pattern.table).err().map(Self::Table),
            Some(_) if tables.iter().any(|table| pattern.columns(table).is_ok()) => None,
            Some(table) => pattern.columns(table).err().map(Self::Column),
        }
    }
}

/// Returns true if each tenant may have a schema.
fn has_schemas(request: &Request) -> bool {
    (request.tenant.as_ref())
        .is_none_or(|tenant| tenant.column.to_ascii_lowercase().contains("schema"))
}

impl FileClaims {
    /// Removes the patterns whose table or column a migration has dropped. Returns a warning for each, with true if files may be
    /// missing: the rows of a table that has only lost a column or its name can still have files.
    pub fn skip_dropped(
        &mut self,
        database: &Description,
        request: &Request,
    ) -> Result<Vec<(String, bool)>, PrivacyError> {
        let names = Vec::from_iter(
            self.names
                .iter()
                .map(|name| (name.clone(), "ID".to_owned())),
        );
        let parse = |text: &FilePattern| {
            Some((
                text.clone(),
                RowPattern::parse(text.as_str(), &names).ok()??,
            ))
        };
        let patterns = Vec::from_iter(self.patterns.iter().chain(&self.shared).filter_map(parse));
        let mut warnings = Vec::new();
        if patterns.is_empty() || !request.map.is_lenient {
            return Ok(warnings);
        }
        let schema = Schema::read(database)?;
        let named = Vec::from_iter(patterns.iter().map(|(_, pattern)| pattern.table.clone()));
        for (text, pattern) in patterns {
            let mut others = schema
                .user_tables()
                .filter(|table| named.iter().all(|name| name != table.name()));
            let may_be_renamed = others.any(|table| {
                pattern
                    .columns(table)
                    .is_ok_and(|columns| columns != table.primary)
            });
            let (unknown, lacks_files) = match Absence::find(&pattern, &schema, request) {
                None => continue,
                Some(Absence::Table(unknown)) => (unknown, may_be_renamed),
                Some(Absence::Column(unknown)) => (unknown, true),
            };
            for list in [&mut self.patterns, &mut self.shared, &mut self.given] {
                list.retain(|one| one.as_str() != text.as_str());
            }
            warnings.push((
                format!(
                    "the pattern '{}' selects no files: {unknown}; correct or remove it",
                    text.as_str()
                ),
                lacks_files,
            ));
            self.without_column.extend(lacks_files.then_some(text));
        }
        Ok(warnings)
    }

    /// Returns the errors that the folders and patterns would cause for any tenant. `request` names one.
    #[must_use]
    pub fn problems(
        &self,
        database: Option<&Description>,
        request: &Request,
        trees: &[Tree<'_>],
    ) -> Vec<PrivacyError> {
        let has_schema = has_schemas(request);
        let names = self
            .names
            .iter()
            .filter(|name| has_schema || *name != "{schema}");
        let names = Vec::from_iter(names.map(|name| (name.clone(), "ID".to_owned())));
        let check = |tree: &Tree<'_>, pattern: &str| -> Result<(), PrivacyError> {
            if let Expanded::Rows(rows) = Expanded::new(tree, pattern, &names)?
                && let Some(database) = database
            {
                match Absence::find(&rows, &Schema::read(database)?, request) {
                    Some(Absence::Table(_)) if request.map.is_lenient => {}
                    Some(Absence::Table(unknown) | Absence::Column(unknown)) => {
                        return Err(unknown.into());
                    }
                    None => {}
                }
            }
            Ok(())
        };
        let mut problems = Vec::new();
        if self.has_unnamed {
            let problem = Problem::new(
                "a pattern of `--files` names no tenant, so no tenant gets its files",
                "put {id} or a column in the pattern; if each tenant may have these files, name them with `--shared-files` instead",
            );
            problems.push(problem.into());
        }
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
        for pattern in self.given.iter().chain(&self.shared) {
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
            let mut globs = Vec::new();
            for pattern in tree.relative(patterns, trees) {
                match Expanded::new(tree, &pattern, &names).ok()? {
                    Expanded::Glob(glob) => globs.push(glob),
                    Expanded::Rows(_) => return None,
                }
            }
            tree.find(&globs).ok()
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
        let found = tree.find(&[Glob::new(&any).ok()?]).ok()?;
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
