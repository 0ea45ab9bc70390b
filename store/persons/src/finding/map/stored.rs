//! The maps in a home, one for each database.

use std::{
    collections::BTreeMap,
    fs, io,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use snapshot::{home::Home, progress::Progress};
use tables::{
    database::{Database, Engines},
    schema::Schema,
};
use toml_edit::{Array, ArrayOfTables, DocumentMut, Item};

use super::{
    PersonalTable, SubjectMap,
    propose::{Records, propose},
    table_names, unclassified,
};
use crate::{failure, folder};
use owners::{
    PrivacyError, Problem,
    error::printable,
    input::Input,
    map::{DeclaredReference, Map},
    model::{Model, Open},
    toml_file::read_file,
};

/// Maximum time that [`classification`] waits for the schemas.
const SCHEMA_WAIT: Duration = Duration::from_secs(10);

const HEADER: &str = "# Map of personal data. docs/subjects.md describes its keys.\n\
                      # The rules were proposed from the schema: check them. An erasure deletes rows, unless their table has\n\
                      # `erase = \"overwrite\"`, or `erase = \"keep\"` with a legal ground and an end date.\n";

/// Map in a home.
#[derive(Clone, Debug)]
pub struct StoredMap {
    pub path: PathBuf,
    /// URL of the database, without a password.
    pub database: String,
    /// `env:NAME`, if the user has named the database so for this command.
    pub given: Option<String>,
    pub map: Map,
    /// Map that [`StoredMap::follow`] has added to `map`, but not to `text`.
    pub(crate) plan: Option<Map>,
    pub(crate) text: String,
    pub(crate) engines: &'static dyn Engines,
}

/// Facts about tables that the operator adds to the proposal.
#[derive(Clone, Debug, Default)]
pub struct Decisions {
    pub not_personal: Vec<String>,
    /// Identity columns, as `TABLE.COLUMN`.
    pub identifiers: Vec<String>,
    /// References without a constraint, from one `TABLE.COLUMN` to another.
    pub references: Vec<(String, String)>,
}

/// Result of [`StoredMap::update`].
#[derive(Debug)]
pub struct MapUpdate {
    pub path: PathBuf,
    /// Newly classified tables, each with a description of its rule.
    pub added: Vec<(String, String)>,
    pub unclassified: Vec<String>,
    /// Columns of these tables that look like references, each with the reason why its parent is not clear.
    pub doubts: Vec<String>,
    /// Column that names the tenants, if the map did not have it before.
    pub tenant: Option<String>,
    /// No column of the map names a person, so a request must name a row.
    pub lacks_identifiers: bool,
}

/// State of one map, compared with the live schema.
#[derive(Clone, Debug)]
pub struct Classification {
    /// URL of the database, without a password.
    pub database: String,
    pub map: PathBuf,
    /// Number of tables in the database, or 0 if it cannot be read.
    pub tables: usize,
    /// Tables that the map does not classify, or the reason why the schema cannot be read.
    pub unclassified: Result<Vec<String>, String>,
    /// The unclassified tables for which [`StoredMap::update`] has a proposal.
    pub proposed: Vec<String>,
}

/// Compares each map of a home with the schema of its database. Changes nothing, and needs no identity.
pub fn classification(
    home: &Home,
    engines: &'static dyn Engines,
) -> Result<Vec<Classification>, PrivacyError> {
    let start = |stored: StoredMap| {
        let (sender, receiver) = crossbeam_channel::bounded(1);
        let copy = stored.clone();
        // Nothing can interrupt a connection that hangs, so the thread is never joined.
        thread::spawn(move || sender.send(copy.classify().map_err(|error| with_causes(&error))));
        (stored, receiver)
    };
    let running: Vec<_> = StoredMap::all(home, engines)?
        .into_iter()
        .map(start)
        .collect();
    let deadline = Instant::now() + SCHEMA_WAIT;
    let results = running.into_iter().map(|(stored, receiver)| {
        let late = |_| {
            Err(format!(
                "the database did not answer within {} seconds",
                SCHEMA_WAIT.as_secs()
            ))
        };
        receiver
            .recv_deadline(deadline)
            .unwrap_or_else(late)
            .unwrap_or_else(|reason| Classification {
                database: stored.database,
                map: stored.path,
                tables: 0,
                unclassified: Err(reason),
                proposed: Vec::new(),
            })
    });
    Ok(results.collect())
}

impl StoredMap {
    /// Returns the maps of a home, by the names of their files.
    pub fn all(home: &Home, engines: &'static dyn Engines) -> Result<Vec<Self>, PrivacyError> {
        let directory = folder::path(home, "");
        let listed = fs::read_dir(&directory)
            .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut paths: Vec<PathBuf> = match listed {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(folder::cannot("read", &directory))?,
        };
        paths.retain(|path| {
            path.extension()
                .is_some_and(|extension| extension == "toml")
        });
        paths.sort();
        paths
            .into_iter()
            .map(|path| Self::parse(read_file(&path)?, path, engines))
            .collect()
    }

    /// Returns the map of the database with this [identity](tables::database::Location::identity), if the home has one.
    pub fn find(
        home: &Home,
        engines: &'static dyn Engines,
        identity: &[u8],
    ) -> Result<Option<Self>, PrivacyError> {
        let is_same = |stored: &Self| {
            engines
                .locate(&stored.database)
                .is_ok_and(|own| own.identity == identity)
        };
        Ok(Self::all(home, engines)?.into_iter().find(is_same))
    }

    /// Creates the map of a database, or adds rules for its unclassified tables. Keeps all other lines of the file, but
    /// for the rules that the map of the `plan` has outdated.
    pub fn update(
        home: &Home,
        engines: &'static dyn Engines,
        url: &str,
        decisions: &Decisions,
        plan: Option<&Map>,
    ) -> Result<MapUpdate, PrivacyError> {
        let location = engines.locate(url)?;
        let mut input = Input::new(engines.open(url)?, &Progress::default());
        let schema = Schema::read(input.database.description())?;
        let lock = folder::lock(home)?;
        let mut stored = match Self::find(home, engines, &location.identity)? {
            Some(stored) => stored,
            None => {
                let text = format!(
                    "{HEADER}database = {}\n",
                    toml_edit::Value::from(location.url)
                );
                Self::parse(
                    text,
                    free_path(home, &input.database.description().source.name),
                    engines,
                )?
            }
        };
        if let Some(plan) = plan {
            stored.follow(plan);
        }
        stored.map.check_personal(&schema)?;
        stored.remember_variable(url)?;
        for name in stored.outdated_rules(&schema)? {
            stored.edit(|document| document["personal"][&name] = Item::None)?;
        }

        let mut references = Vec::new();
        for (from, to) in &decisions.references {
            let model = Model::read(&mut input, &schema, &stored.map)?;
            references.extend(model.declare(&mut input, from, to)?);
        }
        let (named, mut added) = stored.decide(&schema, decisions, references)?;
        let model = Model::read(&mut input, &schema, &stored.map)?;
        let proposal = propose(&stored.map, &schema, &model, &named, Records::OfTenants)?;
        let tenant = model.tenant().filter(|_| stored.map.tenant.is_none());
        stored.edit(|document| {
            if let Some(tenant) = &tenant {
                document["tenant"] = toml_edit::value(&tenant.value);
            }
            extend_list(document, "framework", &proposal.framework);
            extend_list(document, "not-personal", &proposal.not_personal);
            add_references(document, &proposal.references);
        })?;
        let mut text = stored.text.clone();
        for (name, rule) in &proposal.personal {
            text += &rule.to_toml(name);
            added.push((name.clone(), rule.summary()));
        }
        let others = proposal.not_personal.into_iter().chain(proposal.framework);
        added.extend(others.map(|name| (name, NOT_PERSONAL.to_owned())));
        stored.replace(text)?;
        stored.resolve(&schema)?;
        lock.write(&stored.path, stored.text.as_bytes())?;
        let left = unclassified(&stored.map, &schema);
        let label = |open: &Open| schema.tables[open.table].label(open.column);
        let is_left = |open: &&Open| {
            let name = schema.tables[open.table].name();
            left.binary_search_by(|own| own.as_str().cmp(name)).is_ok()
        };
        let open = model.open_to_persons().filter(is_left);
        Ok(MapUpdate {
            doubts: open
                .map(|open| format!("{}: {}", label(open), open.reason))
                .collect(),
            tenant: tenant.map(|tenant| tenant.value),
            lacks_identifiers: stored.lacks_identifiers(),
            unclassified: left,
            path: stored.path,
            added,
        })
    }

    /// Returns true if the map has persons, but no column that names one.
    pub(crate) fn lacks_identifiers(&self) -> bool {
        let mut rules = self.map.personal.values();
        rules.len() > 0 && rules.all(|rule| rule.identifiers.is_empty())
    }

    /// Opens the database for reading.
    pub fn open(&self) -> Result<Box<dyn Database>, PrivacyError> {
        self.engines.locate(&self.database)?;
        Ok(self.engines.open(&self.address())?)
    }

    /// Returns the address to connect with. A variable counts only while it names the database of the map.
    pub(crate) fn address(&self) -> String {
        let identity = |address: &str| self.engines.locate(address).ok().map(|own| own.identity);
        let of_variable = self.map.variable.iter().map(|name| format!("env:{name}"));
        let mut addresses = self.given.iter().cloned().chain(of_variable);
        let same = addresses.find(|address| identity(address) == identity(&self.database));
        same.unwrap_or_else(|| self.database.clone())
    }

    /// Adds the name in `env:NAME` to the map, unless it has one.
    fn remember_variable(&mut self, address: &str) -> Result<(), PrivacyError> {
        let name = self.engines.variable(address);
        if let Some(name) = name.filter(|_| self.map.variable.is_none()) {
            // Keys at the start of the file belong to no table.
            let start = if self.text.starts_with(HEADER) {
                HEADER.len()
            } else {
                0
            };
            let mut text = self.text.clone();
            text.insert_str(
                start,
                &format!("variable = {}\n", toml_edit::Value::from(name)),
            );
            self.replace(text)?;
        }
        Ok(())
    }

    pub(crate) fn resolve(&self, schema: &Schema) -> Result<SubjectMap, PrivacyError> {
        self.map.check_personal(schema)?;
        SubjectMap::resolve(&self.map, schema)
    }

    fn parse(
        text: String,
        path: PathBuf,
        engines: &'static dyn Engines,
    ) -> Result<Self, PrivacyError> {
        let map = Map::parse(&text, &path)?;
        let missing = || {
            Problem::new(
                "the map names no database",
                "add `database = \"URL\"` as its first line",
            )
        };
        let database = map
            .database
            .clone()
            .ok_or_else(|| missing().at(path.display()))?;
        Ok(Self {
            path,
            database,
            given: None,
            map,
            plan: None,
            text,
            engines,
        })
    }

    fn classify(self) -> Result<Classification, PrivacyError> {
        let schema = Schema::read(self.open()?.description())?;
        let proposal = Model::new(&schema, &self.map)
            .and_then(|model| {
                propose(
                    &self.map,
                    &schema,
                    &model,
                    &BTreeMap::new(),
                    Records::OfTenants,
                )
            })
            .unwrap_or_default();
        let personal = proposal.personal.into_iter().map(|(name, _)| name);
        Ok(Classification {
            tables: table_names(&schema).len(),
            unclassified: Ok(unclassified(&self.map, &schema)),
            proposed: personal
                .chain(proposal.not_personal)
                .chain(proposal.framework)
                .collect(),
            database: self.database,
            map: self.path,
        })
    }

    /// Adds the operator's decisions. Returns the named columns by table, and the tables that are now classified.
    fn decide(
        &mut self,
        schema: &Schema,
        decisions: &Decisions,
        references: Vec<DeclaredReference>,
    ) -> Result<Decided, PrivacyError> {
        let left = unclassified(&self.map, schema);
        let classified = |name: &str| {
            failure(
                format!("the map already classifies the table {name}"),
                format!("edit {}", self.path.display()),
            )
        };
        let (mut named, mut not_personal) = (BTreeMap::<String, PersonalTable>::new(), Vec::new());
        for pattern in &decisions.not_personal {
            if let Some(table) = schema.named(pattern).first()
                && self.map.personal.contains_key(table.name())
            {
                return Err(classified(table.name()));
            }
            let mut tables = schema.matching(pattern);
            if tables.is_empty() {
                tables = schema.find(pattern)?;
            }
            for name in tables.into_iter().map(|table| table.name().to_owned()) {
                let is_new = left.binary_search(&name).is_ok() && !not_personal.contains(&name);
                not_personal.extend(is_new.then_some(name));
            }
        }
        let identifiers = decisions.identifiers.iter().map(|name| (name, true));
        for (name, is_identifier) in
            identifiers.chain(decisions.references.iter().map(|(from, _)| (from, false)))
        {
            let (table, column) = schema.find_column(name)?[0];
            if !left.iter().any(|left| left == table.name()) {
                return Err(classified(table.name()));
            }
            let rule = named.entry(table.name().to_owned()).or_default();
            let columns = if is_identifier {
                &mut rule.identifiers
            } else {
                &mut rule.via
            };
            columns.push(table.columns[column].name.clone());
        }
        let references: Vec<_> = references
            .into_iter()
            .map(|own| (own, String::new()))
            .collect();
        // The file will not have these lines if they are wrong.
        let given = Map {
            references: references.iter().map(|(own, _)| own.clone()).collect(),
            ..Map::default()
        };
        given.check_personal(schema)?;
        given.all_references(schema)?;
        self.edit(|document| {
            extend_list(document, "not-personal", &not_personal);
            add_references(document, &references);
        })?;
        Ok((
            named,
            not_personal
                .into_iter()
                .map(|name| (name, NOT_PERSONAL.to_owned()))
                .collect(),
        ))
    }

    fn edit(&mut self, change: impl FnOnce(&mut DocumentMut)) -> Result<(), PrivacyError> {
        let mut document: DocumentMut = self.text.parse().expect("the text was parsed as a map");
        change(&mut document);
        self.replace(document.to_string())
    }

    fn replace(&mut self, text: String) -> Result<(), PrivacyError> {
        let plan = self.plan.take();
        *self = Self::parse(text, self.path.clone(), self.engines)?;
        if let Some(plan) = plan {
            self.follow(&plan);
        }
        Ok(())
    }
}

fn extend_list(document: &mut DocumentMut, key: &str, names: &[String]) {
    if !names.is_empty() {
        let list = document
            .entry(key)
            .or_insert(toml_edit::value(Array::new()));
        let list = list.as_array_mut().expect("a map has a list there");
        list.extend(names);
    }
}

/// Adds references, each with its reason as a comment.
fn add_references(document: &mut DocumentMut, references: &[(DeclaredReference, String)]) {
    for (reference, reason) in references {
        let all = document.entry("reference");
        match all.or_insert(Item::ArrayOfTables(ArrayOfTables::new())) {
            Item::ArrayOfTables(tables) => {
                let mut table = reference.to_inline().into_table();
                if !reason.is_empty() {
                    let comment = format!("\n# No constraint, but {}.\n", printable(reason));
                    table.decor_mut().set_prefix(comment);
                }
                tables.push(table);
            }
            list => {
                let list = list.as_array_mut().expect("a map has a list there");
                list.push(reference.to_inline());
            }
        }
    }
}

type Decided = (BTreeMap<String, PersonalTable>, Vec<(String, String)>);

const NOT_PERSONAL: &str = "not personal";

/// Returns a path for a new map that is named after its database.
fn free_path(home: &Home, database: &str) -> PathBuf {
    let name: String = database
        .chars()
        .take(48)
        .map(|c| if c.is_alphanumeric() { c } else { '_' })
        .collect();
    let numbered = (2_u64..).map(|number| format!("{name}-{number}"));
    let mut paths = [name.clone()]
        .into_iter()
        .chain(numbered)
        .map(|name| folder::path(home, &format!("{name}.toml")));
    paths
        .find(|path| !path.exists())
        .expect("there are more numbers than maps")
}

fn with_causes(error: &dyn std::error::Error) -> String {
    let chain = std::iter::successors(Some(error), |error| error.source());
    printable(
        &chain
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(": "),
    )
}
