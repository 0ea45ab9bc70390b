//! The map of a database: its references, the tables that are shared or excluded, and those with personal data.

mod check;
mod declared;
pub mod document;
mod drift;
mod labels;
mod lines;
mod links;
mod owners;
mod personal;
mod places;
mod print_personal;
mod reference;
pub mod seen;
mod summary;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::Path,
    sync::Arc,
};

use protocol::manifest::ForeignKey;
use serde::{Deserialize, Serialize};
use tables::schema::{Schema, Table};

pub use self::declared::DeclaredReference;
pub use self::personal::PersonalTable;
pub use self::personal::Treatment;
pub use self::places::Places;
pub use self::{
    drift::is_similar,
    labels::Labelled,
    links::NO_TABLE,
    reference::{Key, Reference, ReferenceKind, has_values},
};
pub use self::{
    labels::LabelLine,
    links::{Foreign, LinkLine},
    owners::{Missing, Owner, OwnerLine},
    seen::{CodeLine, New, Seen},
};
use crate::{PrivacyError, Problem, schema::by_table, toml_file};

/// Maximum number of lines under `[owners]`.
const OWNERS_MAX: usize = 50_000;

/// Facts about a database that its schema does not contain.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Map {
    /// Patterns for tables of which each tenant gets all rows.
    pub shared: Vec<String>,
    /// Tables that follow their lines, although `shared`, its option or `framework` selects them.
    #[serde(skip_serializing_if = "Vec::is_empty", rename = "not-shared")]
    pub not_shared: Vec<String>,
    /// Patterns for tables that stay empty.
    pub exclude: Vec<String>,
    #[serde(rename = "reference")]
    pub references: Vec<DeclaredReference>,
    /// Patterns for the tables of frameworks, which are shared, have no personal data, and are never masked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub framework: Vec<String>,
    /// Columns that have the name of a tenant column, but name no tenant.
    #[serde(skip_serializing_if = "Vec::is_empty", rename = "not-tenant")]
    pub not_tenant: Vec<String>,
    /// Owner of each table, by its name or a pattern.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owners: Option<BTreeMap<String, OwnerLine>>,
    /// Links by their `TABLE.COLUMN`. Parsing adds them to `references`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub links: BTreeMap<String, LinkLine>,
    /// Treatment of the links to other tenants that have none of their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub foreign: Option<Foreign>,
    /// Columns of which no tenant gets the values.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub withhold: Vec<String>,
    /// URL of the database, in the maps of a home. This field and the next ones do not change the selection of a tenant.
    #[serde(skip_serializing)]
    pub database: Option<String>,
    /// Variable that holds the URL with its password.
    #[serde(skip_serializing)]
    pub variable: Option<String>,
    /// Rules for the tables with personal data.
    #[serde(skip_serializing)]
    pub personal: BTreeMap<String, PersonalTable>,
    /// Patterns for tables without personal data.
    #[serde(skip_serializing, rename = "not-personal")]
    pub not_personal: Vec<String>,
    /// Column that names the tenants, as `--tenant` takes it.
    #[serde(skip_serializing)]
    pub tenant: Option<String>,
    /// Columns with secrets, besides those that their names show.
    #[serde(skip_serializing)]
    pub secret: Vec<String>,
    #[serde(skip_serializing, rename = "not-secret")]
    pub not_secret: Vec<String>,
    /// Patterns for the files of persons.
    #[serde(skip_serializing)]
    pub files: Vec<String>,
    /// Tables and columns that a draft could not decide.
    #[serde(skip_serializing)]
    pub open: Vec<String>,
    /// Patterns for the files of tenants.
    #[serde(skip_serializing)]
    pub uploads: Vec<String>,
    /// Names for the reader, by `TABLE`, `TABLE.COLUMN` or `TABLE.COLUMN=VALUE`.
    #[serde(skip_serializing)]
    pub labels: Option<BTreeMap<String, LabelLine>>,
    /// Decisions on code, by names such as `function price`.
    #[serde(skip_serializing)]
    pub code: BTreeMap<String, CodeLine>,
    /// `None` if nothing counts as new.
    #[serde(skip_serializing)]
    pub seen: Option<Seen>,
    #[serde(skip_serializing)]
    pub new: New,
    /// A migration must not stop the command: missing names give a note, and undecided tables are withheld.
    #[serde(skip)]
    pub is_lenient: bool,
    /// Text of the file with the owners.
    #[serde(skip)]
    pub text: Arc<str>,
    #[serde(skip)]
    pub places: Places,
}

/// Treatment of the rows of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    Ordinary,
    Shared,
    Excluded,
}

/// A map whose names were found in a schema.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ResolvedMap {
    /// Foreign keys and declared references, except for those of excluded tables.
    pub references: Vec<Reference>,
    /// Role of each table.
    pub roles: Vec<Role>,
    /// Messages name rows by their positions, because keys can be personal.
    pub hides_keys: bool,
}

impl ResolvedMap {
    pub fn is_ordinary(&self, table: &Table) -> bool {
        self.roles[table.index] == Role::Ordinary
    }

    /// Returns for each table the positions of the references that start at it.
    pub fn by_child(&self) -> Vec<Vec<usize>> {
        let children = self
            .references
            .iter()
            .map(|reference| [reference.child.table]);
        by_table(self.roles.len(), children)
    }

    /// Returns the columns that references lead to, each with its table.
    pub fn key_columns(&self) -> BTreeSet<(usize, usize)> {
        let forward = self
            .references
            .iter()
            .filter(|one| one.kind != ReferenceKind::Part);
        let keys = forward.flat_map(|reference| &reference.parents);
        keys.flat_map(|key| key.columns.iter().map(|column| (key.table, *column)))
            .collect()
    }
}

impl Map {
    pub fn read(path: &Path) -> Result<Self, PrivacyError> {
        Self::parse(&toml_file::read_file(path)?, path)
    }

    /// Parses the text of the file at `path`.
    pub fn parse(text: &str, path: &Path) -> Result<Self, PrivacyError> {
        let mut map: Self =
            toml_file::from_toml(text).map_err(|problem| problem.at(path.display()))?;
        if map.owners.as_ref().map_or(0, BTreeMap::len) > OWNERS_MAX {
            let problem = Problem::new(
                format!("[owners] has more than {OWNERS_MAX} lines"),
                "write one pattern, such as \"log_*\", for tables with the same owner",
            );
            return Err(problem.at(path.display()).into());
        }

        map.record_lines(text, &path.display().to_string());
        map.expand_lines();
        map.text = text.into();
        if let Some(name) = map.withhold.iter().find(|name| !name.contains('.')) {
            let problem = Problem::new(
                format!("{name:?} is not the name of a column"),
                "write TABLE.COLUMN, or *.COLUMN for all tables",
            );
            return Err(map.places.locate("withhold", name, problem).into());
        }
        Ok(map)
    }

    pub fn extend(&mut self, other: Self) {
        self.shared.extend(other.shared);
        self.not_shared.extend(other.not_shared);
        self.exclude.extend(other.exclude);
        self.references.extend(other.references);
        self.framework.extend(other.framework);
        self.not_tenant.extend(other.not_tenant);
        self.personal.extend(other.personal);
        self.not_personal.extend(other.not_personal);
        self.tenant = other.tenant.or(self.tenant.take());
        self.secret.extend(other.secret);
        self.not_secret.extend(other.not_secret);
        self.files.extend(other.files);
        self.open.extend(other.open);
        if let Some(owners) = other.owners {
            self.owners.get_or_insert_default().extend(owners);
            self.text = other.text;
        }
        if let Some(labels) = other.labels {
            self.labels.get_or_insert_default().extend(labels);
        }
        self.links.extend(other.links);
        self.foreign = other.foreign.or(self.foreign);
        self.withhold.extend(other.withhold);
        self.uploads.extend(other.uploads);
        self.code.extend(other.code);
        self.seen = other.seen.or(self.seen.take());
        if other.new == New::Deliver {
            self.new = New::Deliver;
        }
        self.is_lenient |= other.is_lenient;
        self.places.extend(other.places);
    }

    /// Returns the map without its text and the lines of its entries, which decide on nothing.
    #[must_use]
    pub fn without_text(self) -> Self {
        Self {
            text: Arc::default(),
            places: Places::default(),
            ..self
        }
    }

    pub fn document(&self) -> toml_edit::DocumentMut {
        self.text
            .parse()
            .expect("the map was parsed from this text")
    }

    /// Returns the line with this key.
    pub fn line(&self, table: &str) -> Option<&OwnerLine> {
        self.owners.as_ref()?.get(table)
    }

    /// Finds the names of the map in a schema, and fails if the map does not fit it.
    pub fn resolve(&self, schema: &Schema) -> Result<ResolvedMap, PrivacyError> {
        let resolved = self.with_roles(schema, self.roles(schema)?)?;
        self.check(schema)?;
        Ok(resolved)
    }

    /// Returns the references between all tables, whatever their roles. Leaves out foreign keys that it cannot follow.
    pub fn all_references(&self, schema: &Schema) -> Result<ResolvedMap, PrivacyError> {
        let role = |table: &Table| match table.is_internal || table.is_shadow {
            true => Role::Excluded,
            false => Role::Ordinary,
        };
        let roles: Vec<Role> = schema.tables.iter().map(role).collect();
        let constraints = constraints(schema, &roles).filter_map(Result::ok).collect();
        self.with_constraints(schema, roles, constraints)
    }

    pub fn with_roles(
        &self,
        schema: &Schema,
        roles: Vec<Role>,
    ) -> Result<ResolvedMap, PrivacyError> {
        // The lines decide on the owners, and the copy of a tenant lacks the foreign keys of generated columns.
        let usable = constraints(schema, &roles).filter(|key| key.is_ok() || !self.has_owners());
        let constraints = usable.collect::<Result<_, _>>()?;
        self.with_constraints(schema, roles, constraints)
    }

    fn with_constraints(
        &self,
        schema: &Schema,
        roles: Vec<Role>,
        references: Vec<Reference>,
    ) -> Result<ResolvedMap, PrivacyError> {
        let is_included = |table: usize| roles[table] != Role::Excluded;
        let children = references.iter().map(|reference| [reference.child.table]);
        let mut by_child = by_table(roles.len(), children);
        // A declared reference replaces an equal one.
        let mut references: Vec<Option<Reference>> = references.into_iter().map(Some).collect();
        for declared in &self.references {
            let resolved = match declared.resolve(schema) {
                Err(_) if self.can_skip(schema, declared) => continue,
                resolved => resolved.map_err(|problem| declared.locate(problem))?,
            };
            for mut reference in resolved {
                let is_same = |known: &Reference| {
                    (&known.child, &known.parents, &known.path, &known.when)
                        == (
                            &reference.child,
                            &reference.parents,
                            &reference.path,
                            &reference.when,
                        )
                };
                let own = &mut by_child[reference.child.table];
                let only_links = self.has_owners() || declared.kind != ReferenceKind::Plain;
                if only_links
                    && own
                        .iter()
                        .any(|&known| references[known].as_ref().is_some_and(is_same))
                {
                    continue;
                }
                own.retain(|&known| references[known].take_if(|known| is_same(known)).is_none());
                // With `[owners]`, the lines choose among the references later.
                reference.is_owned &= self.has_owners() || !only_links;
                own.push(references.len());
                references.push(is_included(reference.child.table).then_some(reference));
            }
        }
        Ok(ResolvedMap {
            references: references.into_iter().flatten().collect(),
            roles,
            hides_keys: false,
        })
    }

    /// Returns for each table whether each tenant gets all its rows.
    pub(crate) fn for_everybody(&self, schema: &Schema) -> Vec<bool> {
        let roles = self.roles(schema).unwrap_or_default();
        let lines = self.owner_lines(schema).into_iter().enumerate();
        lines
            .map(|(at, line)| match roles.get(at) {
                Some(Role::Shared) => true,
                Some(Role::Excluded) => false,
                _ => line.is_some_and(|(_, line)| line.owner == Owner::Everybody),
            })
            .collect()
    }

    fn roles(&self, schema: &Schema) -> Result<Vec<Role>, Problem> {
        let mut roles: Vec<Role> = schema
            .tables
            .iter()
            .map(|table| {
                if table.is_internal || (table.is_shadow && (self.has_owners() || self.is_lenient))
                {
                    Role::Excluded
                } else {
                    Role::Ordinary
                }
            })
            .collect();
        for (key, patterns, role) in [
            ("framework", &self.framework, Role::Shared),
            ("shared", &self.shared, Role::Shared),
            ("exclude", &self.exclude, Role::Excluded),
        ] {
            for text in patterns {
                let mut tables = schema.matching(text);
                if tables.is_empty() && !self.is_lenient {
                    let found = schema.find(text);
                    tables = found.map_err(|name| self.places.locate(key, text, name.into()))?;
                }
                tables.iter().for_each(|table| roles[table.index] = role);
            }
        }

        for table in self.not_shared.iter().flat_map(|name| schema.named(name)) {
            if roles[table.index] == Role::Shared {
                roles[table.index] = Role::Ordinary;
            }
        }
        Ok(roles)
    }
}

/// Returns the foreign keys of the tables that are not excluded. One that only some partitions have counts for all.
fn constraints(
    schema: &Schema,
    roles: &[Role],
) -> impl Iterator<Item = Result<Reference, Problem>> {
    let mut by_table = HashMap::<&str, Vec<&ForeignKey>>::new();
    for table in &schema.tables {
        let known = by_table.entry(table.name()).or_default();
        for key in &table.description.keys.foreign {
            // A key to a partitioned table can appear again for each partition of the parent.
            if known.iter().all(|other| other.columns != key.columns) {
                known.push(key);
            }
        }
    }
    let included = (schema.tables.iter()).filter(|table| roles[table.index] != Role::Excluded);
    included.flat_map(move |table| {
        let name = table.name();
        if table.is_shadow {
            return vec![Err(Problem::new(
                format!("cannot select or mask the rows of the virtual table {name}"),
                format!("pass `--exclude-table {name}`, and create it again after the import"),
            ))];
        }
        let own = &table.description.keys.foreign;
        let lacks = |key: &&ForeignKey| own.iter().all(|other| other.columns != key.columns);
        let keys = own
            .iter()
            .chain(by_table[name].iter().copied().filter(lacks));
        keys.filter_map(|key| Reference::of_constraint(schema, table, key).transpose())
            .collect()
    })
}
