//! Finds the files that the patterns give to more than one tenant, also to one that gets no export.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

use protocol::paths::PathKind;
use snapshot::progress::Progress;
use tables::{
    database::Database,
    schema::{Schema, Table},
};

use super::{
    FilePattern, Tree,
    listing::Listing,
    mentions::Mentions,
    row_pattern::{RowPattern, Target},
    template::{Ids, Template},
    watch::ClaimSums,
};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::Role,
    model::Model,
    subset::{Request, columns::is_unique, schemas::Schemas},
};

/// Columns in the table of tenants after which applications name files.
pub(super) const LABELS: [&str; 5] = ["slug", "subdomain", "handle", "uuid", "name"];

/// Patterns for the files of tenants, with the facts about all tenants that show which files are disputed.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct FileClaims {
    pub(super) patterns: Vec<FilePattern>,
    /// Patterns that come from options, and not from the map.
    pub(super) given: Vec<FilePattern>,
    /// Former patterns whose table has lost their column.
    pub(super) without_column: Vec<FilePattern>,
    /// Patterns for files that several tenants may get.
    pub(super) shared: Vec<FilePattern>,
    /// True if a pattern was left out, because it would give the same files to each tenant.
    pub(super) has_unnamed: bool,
    /// Names in braces that stand for the tenant.
    pub(super) names: Vec<String>,
    /// True if each tenant has a database, which is read at another time.
    has_databases: bool,
    pub(super) ids: Ids,
    /// Ids of the tenants by their ids, slugs and names, in lower case.
    pub(super) labels: HashMap<String, Vec<String>>,
    /// Paths in the rows of all tenants, by the name of their tree.
    mentions: HashMap<String, Mentions>,
    pub(super) sums: ClaimSums,
    /// Directories that were searched for the rows of any tenant, by their tree and their path.
    #[serde(skip)]
    listings: Mutex<HashMap<(String, PathBuf), Arc<Listing>>>,
}

/// The other tenants, as one tenant meets them in one tree.
pub(super) struct Rivals<'a> {
    pub(super) claims: &'a FileClaims,
    templates: Vec<Template>,
    pub(super) own: Vec<&'a str>,
}

impl FileClaims {
    /// `request` names any one tenant. The `uploads` of its map count as patterns too.
    #[must_use]
    pub fn new(patterns: &[FilePattern], request: &Request) -> Self {
        let column = request.tenant.iter().map(|tenant| tenant.column.as_str());
        let names = column.chain(["schema", "id"]);
        let value = request.tenant.as_ref().map(|tenant| &tenant.value);
        let own = value.or(request.tenant_schema.as_ref()).map(String::as_str);
        let (unnamed, given): (Vec<_>, Vec<_>) = patterns
            .iter()
            .cloned()
            .partition(|pattern| pattern.is_unnamed(own));

        let uploads = request.map.uploads.iter().cloned().map(FilePattern);
        Self {
            patterns: given.iter().cloned().chain(uploads).collect(),
            given,
            has_unnamed: !unnamed.is_empty(),
            names: names.map(|name| format!("{{{name}}}")).collect(),
            ..Self::default()
        }
    }

    /// Adds files that several tenants may get.
    #[must_use]
    pub fn with_shared(mut self, patterns: &[FilePattern]) -> Self {
        self.shared = patterns.to_vec();
        self
    }

    /// Returns true if an option asks for files. A map also describes uploads that no tenant has yet.
    #[must_use]
    pub fn expects_files(&self) -> bool {
        !self.given.is_empty() || !self.shared.is_empty()
    }

    /// Returns true if a pattern has the id or the schema of the tenant.
    pub(in crate::tenant) fn names_tenant(&self, pattern: &str) -> bool {
        self.names.iter().any(|name| pattern.contains(name))
    }

    /// Takes the place of [`FileClaims::read`] if each tenant has a database. There can be more tenants than these.
    pub fn assume(&mut self, ids: &[String]) {
        ids.iter().for_each(|id| self.ids.insert(id));
        self.ids.is_open = true;
        self.has_databases = true;
        if !self.patterns.is_empty() {
            self.sums.add_names(ids);
        }
    }

    /// Reads the ids and the paths of all tenants, as far as the patterns need them. `uploads/{id}/**` needs neither.
    pub fn read(
        &mut self,
        database: &mut dyn Database,
        request: &Request,
        trees: &[Tree<'_>],
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let (needs_ids, by_column) = self.needs(trees);
        if !needs_ids && by_column.is_empty() {
            return Ok(());
        }
        let schema = Schema::read(database.description())?;
        let roles = request.map.resolve(&schema)?.roles;
        let is_read = |(table, _): &(&Table, usize)| roles[table.index] != Role::Excluded;
        let schemas = Schemas::new(&schema, &Model::new(&schema, &request.map)?);
        let mut input = Input::new(Box::new(database), progress);
        if request.tenant_schema.is_some() {
            schemas.names().for_each(|name| self.ids.insert(name));
            self.ids.is_open = !schema.syntax.features().has_schemas;
        }
        if let Some(tenant) = &request.tenant {
            let named = schema.find_column(&tenant.column).unwrap_or_else(|_| {
                let tables = schema.user_tables();
                (tables.filter_map(|table| Some((table, table.column(&tenant.column).ok()?))))
                    .collect()
            });
            for (table, column) in named.into_iter().filter(is_read) {
                let is_of_tenants = is_unique(table, &[column]);
                if !needs_ids && !is_of_tenants {
                    continue;
                }
                let labels = LABELS.iter().filter_map(|name| table.column(name).ok());
                let labels = labels.filter(|_| is_of_tenants).chain([column]);
                let columns = Vec::from_iter(BTreeSet::from_iter(labels));
                input.rows(table, &columns, |row| {
                    let Some(id) = row.value(column)? else {
                        return Ok(());
                    };
                    let id = id.text.trim_end();
                    if needs_ids {
                        self.ids.insert(id);
                    }
                    for &label in columns.iter().filter(|_| is_of_tenants) {
                        if let Ok(Some(label)) = row.value(label) {
                            self.labels
                                .entry(label.text.to_lowercase())
                                .or_default()
                                .push(id.to_owned());
                        }
                    }
                    Ok(())
                })?;
            }
        }
        if needs_ids {
            self.sums.add_names(&self.ids.known);
        }
        for (tree, pattern) in by_column {
            self.sums.has_folders |= pattern.is_folder;
            let names = schemas
                .names()
                .map(|own| format!("{own}.{}", pattern.table));
            let tables = names
                .chain([pattern.table.clone()])
                .flat_map(|name| schema.named(&name));
            for table in BTreeSet::from_iter(tables.map(|table| table.index)) {
                if roles[table] != Role::Excluded {
                    self.count_mentions(&mut input, &schema.tables[table], tree, &pattern)?;
                }
            }
        }
        Ok(())
    }

    /// Returns true if a change in the rows of one tenant can take a file from another.
    #[must_use]
    pub fn has_rivals(&self, trees: &[Tree<'_>]) -> bool {
        let (needs_ids, by_column) = self.needs(trees);
        needs_ids || !by_column.is_empty()
    }

    /// Returns true if the patterns need the ids of all tenants, and the patterns that need the rows of all.
    fn needs<'t, 'a>(&self, trees: &'t [Tree<'a>]) -> (bool, Vec<(&'t Tree<'a>, RowPattern)>) {
        let mut needs_ids = false;
        let mut by_column = Vec::new();
        for tree in trees {
            let patterns = tree.relative(&self.patterns, trees);
            let templates = self.templates(&patterns);
            needs_ids |= may_overlap(&templates);
            for pattern in patterns {
                // The selection reports an invalid pattern.
                if !self.names_tenant(&pattern)
                    && super::is_inside(Path::new(&pattern))
                    && let Ok(Some(pattern)) = RowPattern::parse(&pattern, &[])
                {
                    needs_ids |= templates.iter().any(|one| one.reaches(&pattern.start()));
                    by_column.push((tree, pattern));
                }
            }
        }
        (needs_ids, by_column)
    }

    fn count_mentions(
        &mut self,
        input: &mut Input<'_>,
        table: &Table,
        tree: &Tree<'_>,
        pattern: &RowPattern,
    ) -> Result<(), PrivacyError> {
        let Ok(columns) = pattern.columns(table) else {
            return Ok(());
        };
        let mut mentions = self.mentions.remove(&tree.name()).unwrap_or_default();
        let seed = super::watch::tree_key(tree);
        // Many rows with the same value need one search.
        let mut searches = BTreeMap::<Target, u64>::new();
        input.rows(
            table,
            &Vec::from_iter(BTreeSet::from_iter(columns.clone())),
            |row| {
                for target in pattern.targets_of(row, &columns)? {
                    if pattern.has_wildcards() {
                        *searches.entry(target).or_default() += 1;
                    } else if let Some(path) = pattern.path(tree, &target) {
                        mentions.add(&path, pattern.is_folder, 1);
                        self.sums.add(seed, &path, pattern.is_folder, 1);
                    }
                }
                Ok(())
            },
        )?;
        for (target, rows) in searches {
            for path in self.locate(tree, pattern, &target)? {
                mentions.add(&path, pattern.is_folder, rows);
                self.sums.add(seed, &path, pattern.is_folder, rows);
            }
        }
        self.mentions.insert(tree.name(), mentions);
        Ok(())
    }

    /// Discards a listing that is older than the rows of a tenant, and lacks one of their targets.
    pub(super) fn refresh<'t>(
        &self,
        tree: &Tree<'_>,
        pattern: &RowPattern,
        mut targets: impl Iterator<Item = &'t Target>,
    ) {
        let key = (tree.name(), pattern.start());
        let mut listings = self.listings.lock().unwrap_or_else(PoisonError::into_inner);
        if self.has_databases
            && pattern.has_wildcards()
            && let Some(listing) = listings.get(&key)
            && targets.any(|target| listing.find(&target.parts, pattern.is_folder).is_empty())
        {
            listings.remove(&key);
        }
    }

    /// Returns the matches of a target with wildcards, or else its path, which need not exist.
    pub(super) fn locate(
        &self,
        tree: &Tree<'_>,
        pattern: &RowPattern,
        target: &Target,
    ) -> Result<Vec<PathBuf>, PrivacyError> {
        if !pattern.has_wildcards() || !target.is_valid {
            return Ok(Vec::from_iter(pattern.path(tree, target)));
        }
        let key = (tree.name(), pattern.start());
        let mut listings = self.listings.lock().unwrap_or_else(PoisonError::into_inner);
        if !listings.contains_key(&key) {
            listings.insert(key.clone(), Arc::new(Listing::read(tree, &key.1)?));
        }
        let listing = Arc::clone(&listings[&key]);
        drop(listings);
        Ok(listing.find(&target.parts, pattern.is_folder))
    }

    /// `patterns` are relative to a tree, and `own` has the values that name the tenant.
    pub(super) fn rivals<'a>(&'a self, patterns: &[String], own: Vec<&'a str>) -> Rivals<'a> {
        Rivals {
            claims: self,
            templates: self.templates(patterns),
            own,
        }
    }

    /// Counts the rows of all tenants that name a path by a pattern without the tenant.
    pub(super) fn mentions(&self, tree: &str, path: &Path, is_folder: bool) -> u64 {
        self.mentions
            .get(tree)
            .map_or(0, |all| all.count(path, is_folder))
    }

    fn templates(&self, patterns: &[String]) -> Vec<Template> {
        let template = |pattern: &String| Template::new(pattern, &self.names);
        patterns.iter().filter_map(template).collect()
    }
}

impl Rivals<'_> {
    /// Returns the id of another tenant that gets a path, or a directory above it.
    pub(super) fn of(&mut self, path: &Path, kind: PathKind) -> Option<String> {
        self.rival(path, kind, false)
    }

    /// Also returns an id that no tenant has, if a wildcard has taken a part of it for the own one: the files of a deleted
    /// tenant can outlast its rows.
    fn of_match(&mut self, path: &Path, kind: PathKind) -> Option<String> {
        let is_whole = with_directories(path, kind).any(|(path, kind)| {
            self.templates.iter_mut().any(|one| {
                (self.own.iter())
                    .any(|id| one.selects_by_whole_id(path, kind, &self.claims.ids, id))
            })
        });
        self.rival(path, kind, !is_whole)
    }

    fn rival(&mut self, path: &Path, kind: PathKind, may_be_deleted: bool) -> Option<String> {
        let around = if may_be_deleted { &self.own[..] } else { &[] };
        with_directories(path, kind).find_map(|(path, kind)| {
            let mut templates = self.templates.iter_mut();
            templates.find_map(|one| one.rival(path, kind, &self.claims.ids, &self.own, around))
        })
    }

    pub(super) fn may_overlap(&self) -> bool {
        may_overlap(&self.templates)
    }

    /// Fails if another tenant gets one of the `found` paths, or anything below them, unless it is `shared`.
    pub(super) fn refuse_overlap(
        &mut self,
        tree: &Tree<'_>,
        found: &BTreeSet<PathBuf>,
        shared: &BTreeSet<PathBuf>,
    ) -> Result<(), PrivacyError> {
        if !self.may_overlap() {
            return Ok(());
        }
        let is_deep =
            (found.iter()).any(|path| self.templates.iter().any(|one| one.looks_below(path)));
        let mut first = None;
        tree.visit(found, is_deep, |path, kind| {
            if first.is_none() && !super::covers(shared, path) {
                first = self.of_match(path, kind).map(|id| (path.to_owned(), id));
            }
        })?;
        first.map_or(Ok(()), |(path, id)| Err(disputed(tree, &path, &id)))
    }
}

/// Returns a path, and the directories above it.
fn with_directories(path: &Path, kind: PathKind) -> impl Iterator<Item = (&Path, PathKind)> {
    let above = path.ancestors().skip(1);
    std::iter::once((path, kind)).chain(above.map(|path| (path, PathKind::Directory)))
}

fn may_overlap(templates: &[Template]) -> bool {
    (templates.iter()).any(|one| templates.iter().any(|other| one.may_overlap(other)))
}

fn disputed(tree: &Tree<'_>, path: &Path, id: &str) -> PrivacyError {
    Problem::new(
        format!("`--files` gives {path:?} in {} also to a tenant with the id {id:?}", tree.name()),
        "write a pattern that fits only one tenant, such as 'uploads/{id}/**'; if several may have these files, name them with `--shared-files`",
    )
    .into()
}
