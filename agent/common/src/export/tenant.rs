//! Options of an export of one tenant, and the sources that result from them.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    path::{self, PathBuf},
};

use connectors::{AllEngines, SourceOptions, files::source::StoredTree, has_prefix, is_bucket};
use owners::{
    map::{DeclaredReference, Map},
    subset::{OwnerCount, Request, TableCount},
    tenant::{EachTenant, FilePattern, TenantSource, Tree},
};
use persons::StoredMap;
use snapshot::source::Source;
use tables::database::Database;

use super::{RowOptions, binding, plan_map::Occasion};
use crate::{
    Error, Session,
    erasures::ErasureOptions,
    input::{KeyOptions, SnapshotInput},
    privacy_files::{self, Bucket, Disk},
    settings::{InvalidOption, conflict, requires, text},
    text::Printable,
};

#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[command(next_help_heading = "One tenant")]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct TenantOptions {
    #[command(flatten)]
    pub rows: RowOptions,
    /// Deliver to each hosted tenant its own rows, by a column such as tenants.id, or with `schema` by its schema of PostgreSQL or its database, as in mysql://HOST/shop_{id}
    #[arg(long, value_name = "COLUMN|schema", group = "any_tenant")]
    #[serde(deserialize_with = "text::option")]
    pub each_tenant: Option<EachTenant>,
    /// Directory with the homes of the tenants [default: SOUVERAIN_TENANTS, or that of `souverain serve`]
    #[arg(long, value_name = "DIR", requires = "each_tenant")]
    pub tenants: Option<PathBuf>,
    /// Names of the only tenants that get a delivery in this run of a plan.
    #[arg(skip)]
    #[serde(skip)]
    pub only: Vec<String>,
    /// Print a map with the owner of each table and the questions that matter, and export nothing
    #[arg(long, conflicts_with_all = ["car", "dry_run"])]
    pub draft: bool,
    /// Select the files of the tenant, as in 'uploads/{tenant_id}/**', or in 'uploads/{TABLE.COLUMN}' for paths in a column; can be repeated
    #[arg(long, value_name = "PATTERN", requires = "any_tenant")]
    #[serde(deserialize_with = "text::list")]
    pub files: Vec<FilePattern>,
    /// Select files that several tenants may get, with a pattern as for --files; can be repeated
    #[arg(long, value_name = "PATTERN", requires = "any_tenant")]
    #[serde(deserialize_with = "text::list")]
    pub shared_files: Vec<FilePattern>,
    /// True for the options of a saved plan, which goes on without a pattern that names no tenant.
    #[arg(skip)]
    #[serde(skip)]
    pub is_of_plan: bool,
    /// Name of that plan.
    #[arg(skip)]
    #[serde(skip)]
    pub plan: String,
    /// Read the rows and files from this snapshot or CAR file, instead of a SOURCE
    #[arg(
        long,
        value_name = "CID",
        requires = "any_tenant",
        conflicts_with = "sources"
    )]
    #[serde(deserialize_with = "text::option")]
    pub from: Option<SnapshotInput>,
    /// Read only this source of the snapshot (see `souverain show`); can be repeated
    #[arg(long = "source", value_name = "NAME", requires = "from")]
    #[serde(rename = "source")]
    pub source_names: Vec<String>,
    /// Decrypt the snapshot with the identities in this file, in addition to the home's own; can be repeated
    #[arg(long = "identity", short = 'i', value_name = "FILE", requires = "from")]
    #[serde(rename = "identity")]
    pub identities: Vec<PathBuf>,
    #[command(flatten)]
    pub erasures: ErasureOptions,
    /// References that a plan declares.
    #[arg(skip)]
    #[serde(skip)]
    pub references: Vec<DeclaredReference>,
    /// True if the rows go to a plain file, which can also take all rows of `from`.
    #[arg(skip)]
    #[serde(skip)]
    pub(super) is_for_file: bool,
}

/// Sources of an export, with the selected rows of a tenant.
pub(super) struct OpenSources<'a> {
    pub(super) sources: Vec<Box<dyn Source + 'a>>,
    pub(super) counts: Vec<TableCount>,
    /// Only a dry run has these.
    pub(super) owners: Vec<OwnerCount>,
}

impl TenantOptions {
    pub(crate) fn check(&self) -> Result<(), InvalidOption> {
        let (tenant, from) = (self.any_tenant(), ("from", self.from.is_some()));
        let each = ("each-tenant", self.each_tenant.is_some());
        conflict(each, self.rows.any_tenant())?;
        requires(("tenants", self.tenants.is_some()), each)?;
        requires(("files", !self.files.is_empty()), tenant)?;
        requires(("shared-files", !self.shared_files.is_empty()), tenant)?;
        requires((from.0, from.1 && !self.is_for_file), tenant)?;
        requires(("source", !self.source_names.is_empty()), from)?;
        requires(("identity", !self.identities.is_empty()), from)?;
        self.rows.check_with(tenant)?;
        self.erasures.check()
    }

    /// Returns the name of the option that chooses tenants, and true if it is set.
    pub(super) fn any_tenant(&self) -> (&'static str, bool) {
        match self.each_tenant {
            Some(_) => ("each-tenant", true),
            None => self.rows.any_tenant(),
        }
    }

    pub fn has_tenant(&self) -> bool {
        self.any_tenant().1
    }

    /// Opens the sources, and calls `f` with them. With `--tenant`, first selects the rows and the files.
    pub(super) fn with_sources<T>(
        &self,
        session: &Session,
        given: &[OsString],
        options: &SourceOptions,
        is_dry_run: bool,
        f: impl FnOnce(OpenSources<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        if !self.rows.has_tenant() {
            self.erasures.refuse()?;
            if self.rows.describes_references() || !self.references.is_empty() {
                return Err(Error::usage(
                    "a map, references and `--foreign-rows` have no effect without a tenant",
                )
                .with_hint("add `--tenant COLUMN=VALUE`"));
            }
            let opened = (0..)
                .zip(given)
                .map(|(index, source)| connectors::open_source(source, index, options));
            return f(OpenSources {
                sources: opened.collect::<Result<_, _>>()?,
                counts: Vec::new(),
                owners: Vec::new(),
            });
        }
        self.add_to_log(session);
        self.with_database_and_trees(session, given, options, |mut database, trees| {
            let occasion = Occasion {
                ids: &[],
                saves: !is_dry_run,
            };
            let mut request = self.mapped_request(session, &mut *database, options, occasion)?;
            // A dry run also counts the rows that no tenant gets.
            request.reads_all = is_dry_run;
            f(self.select(session, database, request, trees)?)
        })
    }

    /// Names the tenant in the log entry.
    pub(super) fn add_to_log(&self, session: &Session) {
        if let Some(tenant) = &self.rows.tenant {
            let tenant = format!("{}={}", tenant.column, tenant.value);
            session.log_entry.add_detail("tenant", &tenant);
        }
        if let Some(name) = &self.rows.tenant_schema {
            session.log_entry.add_detail("tenant-schema", name);
        }
    }

    /// Opens the database with the rows of all tenants, and calls `f` with it and with the directories of their files.
    pub(super) fn with_database_and_trees<T>(
        &self,
        session: &Session,
        given: &[OsString],
        options: &SourceOptions,
        f: impl for<'a> FnOnce(Box<dyn Database + 'a>, &[Tree<'a>]) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.with_database(session, given, options, |database, stored| {
            let (request, _) = self.request(session, &*database, options)?;
            let uploads = super::tenant_files::uploads(&request.map, None)?;
            let trees = match &self.from {
                None => self.open_trees(given, &uploads, options)?,
                Some(_) if stored.is_empty() && !self.has_files() && !uploads.is_empty() => {
                    session.warn(
                        "missing-file",
                        "the map has `uploads`, but the snapshot has no files",
                    )?;
                    Vec::new()
                }
                Some(_) if stored.is_empty() && self.has_files() => {
                    return Err(Error::usage("cannot select files: the snapshot has none")
                        .with_hint("leave out `--files`"));
                }
                Some(_) => privacy_files::stored(stored, options)
                    .into_iter()
                    .map(Tree::Stored)
                    .collect(),
            };
            f(database, &trees)
        })
    }

    pub(super) fn live_trees<'a>(
        &self,
        given: &[OsString],
        options: &SourceOptions,
    ) -> Result<Vec<Tree<'a>>, Error> {
        self.open_trees(given, &self.uploads_of_map_file()?, options)
    }

    /// `uploads` are the patterns of the map.
    pub(super) fn open_trees<'a>(
        &self,
        given: &[OsString],
        uploads: &[FilePattern],
        options: &SourceOptions,
    ) -> Result<Vec<Tree<'a>>, Error> {
        let directories = given.iter().filter(|source| !has_prefix(source));
        let open = |root: PathBuf| {
            if is_bucket(root.as_os_str()) {
                return Ok(Tree::Bucket(Box::new(Bucket::open(
                    root.as_os_str(),
                    options,
                )?)));
            }
            Ok(Tree::Live(root, Box::new(Disk(options.clone()))))
        };
        self.roots(directories.collect(), uploads)?
            .into_iter()
            .map(open)
            .collect()
    }

    /// Opens the database with the rows of all tenants, and calls `f` with it and with the files of its snapshot.
    pub(super) fn with_database<T>(
        &self,
        session: &Session,
        given: &[OsString],
        options: &SourceOptions,
        f: impl for<'a> FnOnce(Box<dyn Database + 'a>, Vec<StoredTree<'a>>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        if let Some(snapshot) = &self.from {
            let keys = KeyOptions::with_identities(&self.identities);
            let erasures = self.erasures.load(session, &keys)?;
            return session.with_stored_database(
                snapshot,
                &self.source_names,
                &keys,
                |blocks, snapshot, source| {
                    erasures.apply_to_origin(session, blocks, snapshot, source)
                },
                f,
            );
        }
        self.erasures.refuse()?;
        let databases: Vec<&OsString> = given.iter().filter(|source| has_prefix(source)).collect();
        let [database] = databases[..] else {
            return Err(
                Error::usage("an export of a tenant needs exactly one database").with_hint(
                    "name it as postgres://…, mysql://… or sqlite:PATH, or pass `--from CID`",
                ),
            );
        };
        f(
            connectors::open_database_with(database, options)?,
            Vec::new(),
        )
    }

    /// Returns the request, and the file of its map: that of `--map`, or the one that the home has for the database.
    pub(super) fn request(
        &self,
        session: &Session,
        database: &dyn Database,
        options: &SourceOptions,
    ) -> Result<(Request, Option<PathBuf>), Error> {
        self.request_for(session, &database.description().identity, options)
    }

    /// Does the same as [`TenantOptions::request`] for the identity of a database.
    pub(super) fn request_for(
        &self,
        session: &Session,
        identity: &[u8],
        options: &SourceOptions,
    ) -> Result<(Request, Option<PathBuf>), Error> {
        let mut file = self.rows.map_file();
        let mut map = Map::default();
        if let Some(home) = session.open_home_if_any()?.filter(|_| file.is_none())
            && let Some(stored) = StoredMap::find(&home, &AllEngines, identity)?
        {
            (map, file) = (stored.map, Some(stored.path));
        }
        let exclude = options.tables.without.iter();
        map.extend(Map {
            exclude: exclude.map(|pattern| pattern.text().to_owned()).collect(),
            references: self.references.clone(),
            ..Map::default()
        });
        let mut request = self.rows.request(map)?;
        request.map.is_lenient = self.is_of_plan;
        self.add_stored(session, &mut request.map, file.as_deref())?;
        let uploads = super::tenant_files::uploads(&request.map, file.as_deref())?;
        // A plain file takes only rows, and a draft repeats the patterns as they are.
        if self.is_for_file {
            request.map.uploads.clear();
        } else if !self.draft {
            request.map.uploads = uploads.iter().map(|one| one.as_str().to_owned()).collect();
        }
        Ok((request, file))
    }

    /// Returns the directories and buckets among the sources or, if there are none, those with which the patterns begin. A
    /// pattern that begins with a bucket always counts, and so do the `uploads` of the map.
    fn roots(
        &self,
        directories: Vec<&OsString>,
        uploads: &[FilePattern],
    ) -> Result<Vec<PathBuf>, Error> {
        if !directories.is_empty() && !self.has_files() && uploads.is_empty() {
            let name = match (&self.each_tenant, &self.rows.tenant) {
                (Some(each), _) => each.to_string(),
                (None, Some(tenant)) => tenant.column.clone(),
                (None, None) => "schema".to_owned(),
            };
            return Err(
                Error::usage("cannot tell which files belong to the tenant").with_hint(format!(
                    "add a pattern, such as `--files 'uploads/{{{name}}}/**'`; `souverain export DATABASE FOLDER --draft` proposes patterns"
                )),
            );
        }
        let starts = self.file_patterns().map(FilePattern::directory);
        let starts = starts.filter(|start| directories.is_empty() || is_bucket(start.as_os_str()));
        let roots: BTreeSet<PathBuf> = starts
            .chain(directories.iter().map(PathBuf::from))
            .chain(uploads.iter().map(FilePattern::directory))
            .collect();
        let absolute = |root: &PathBuf| match path::absolute(root) {
            Ok(path) if !is_bucket(root.as_os_str()) => path,
            _ => root.clone(),
        };
        let all = BTreeSet::from_iter(roots.iter().map(absolute));
        let mut seen = BTreeSet::new();
        let outermost = roots.into_iter().filter(|root| {
            let root = absolute(root);
            // `a/../b` is not in `a`.
            let mut above = root
                .ancestors()
                .take_while(|step| step.file_name().is_some())
                .filter_map(|step| step.parent());
            !above.any(|step| all.contains(step)) && seen.insert(root.clone())
        });
        Ok(outermost.collect())
    }

    pub(super) fn select<'a>(
        &self,
        session: &Session,
        mut database: Box<dyn Database + 'a>,
        request: Request,
        trees: &[Tree<'a>],
    ) -> Result<OpenSources<'a>, Error> {
        if self.from.is_none() {
            binding::admit(session, &mut *database, &request)?;
            binding::admit_database(session, &mut *database, &request)?;
        }
        let mut claims = self.file_claims(session, &request)?;
        let bar = session.step("selecting rows");
        claims.read(&mut *database, &request, trees, &session.progress)?;
        let is_dry_run = request.reads_all;
        let name = binding::database_name(&database.description().identity);
        let mut source = TenantSource::select(database, request, &session.progress)?;
        if self.from.is_none() {
            binding::admit_rows(session, &name, &mut source)?;
        }
        let owners = if is_dry_run {
            source.owner_counts()?
        } else {
            Vec::new()
        };
        super::gaps::record_hidden(session, &mut source);
        let mut files = source.select_files(trees, &claims)?;
        drop(bar);
        let mut sources = super::tenant_files::undisputed(session, &mut source, &mut files)?;
        session.progress.reset();
        source
            .warnings()
            .iter()
            .try_for_each(|warning| session.warn(warning.kind.code(), Printable(warning)))?;
        (source.cautions().iter())
            .try_for_each(|text| session.caution("tenant", Printable(text)))?;
        let counts = source.counts();
        session.log_entry.add_counts(&counts);
        sources.insert(0, Box::new(source));
        Ok(OpenSources {
            sources,
            counts,
            owners,
        })
    }
}
