//! The tenants that a request covers, and the tenants of the rows in one database.

use std::collections::{BTreeMap, BTreeSet};

use tables::{schema::Schema, values::Type};

use super::{limit::Claims, map::TableRule, ownership::Ownership, search::all_columns};
use crate::refusal;
use owners::{
    PrivacyError, Problem, Reason,
    error::printable,
    input::Input,
    map::Map,
    model::Model,
    subset::{Request, Scope, Tenant, row_tenants::RowTenants, schemas::Schemas},
    tenant::TenantName,
};

/// The tenants whose rows a command may touch.
#[derive(Clone, Debug, Default)]
pub enum TenantScope {
    /// The command fails if the person has rows in several tenants.
    #[default]
    Unspecified,
    One(TenantName),
    All,
}

impl TenantScope {
    #[must_use]
    pub fn limit(&self) -> Option<&TenantName> {
        match self {
            Self::One(tenant) => Some(tenant),
            _ => None,
        }
    }
}

/// The tenants that one command answers for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage {
    pub(crate) scope: TenantScope,
    /// Names of the columns that name tenants, with the type that decides which values are equal, for each database.
    pub(crate) keys: Vec<(BTreeSet<String>, Type)>,
    /// Tenants in which the person has rows.
    pub(crate) found: BTreeSet<TenantName>,
}

impl Coverage {
    /// Returns true if two names mean one tenant, such as `clinics.id=1` and `clinic_id=1`.
    pub(crate) fn is_same(&self, a: &TenantName, b: &TenantName) -> bool {
        let has = |names: &BTreeSet<String>, tenant: &TenantName| {
            tenant.column().is_some_and(|column| names.contains(column))
        };
        a == b
            || self.keys.iter().any(|(names, domain)| {
                has(names, a)
                    && has(names, b)
                    && domain.canonical(a.value()) == domain.canonical(b.value())
            })
    }

    /// Fails if the person has rows in several tenants, and the operator has not chosen among them.
    pub(crate) fn check(&self) -> Result<(), PrivacyError> {
        let has_rival = |tenant: &&TenantName| {
            let mut others = self.found.iter().filter(|other| other != tenant);
            others.any(|other| other.column() == tenant.column())
        };
        let several: Vec<&TenantName> = self.found.iter().filter(has_rival).collect();
        let (TenantScope::Unspecified, Some(first)) = (&self.scope, several.first()) else {
            return Ok(());
        };
        let option = match first {
            TenantName::Key { .. } => format!("--tenant {first}"),
            TenantName::Schema(name) => format!("--tenant-schema {name}"),
        };
        let names: Vec<String> = several.iter().map(ToString::to_string).collect();
        Err(refusal(
            Reason::SeveralTenants,
            printable(&format!(
                "the person has rows in several tenants: {}",
                names.join(", ")
            )),
            printable(&format!(
                "nothing was written or erased; name the tenant that received the request, as in `{option}`, or pass `--all-tenants`; if these are not tenants, write `tenant = \"\"` in the map"
            )),
        ))
    }
}

/// The tenants of one database, each with a number. The default knows none.
#[derive(Default)]
pub(crate) struct Tenants {
    owners: Option<RowTenants>,
    /// `None` unless the map has `[owners]`.
    pub(crate) ownership: Option<Ownership>,
    /// Tenant of each table, by its schema.
    of_tables: BTreeMap<usize, usize>,
    names: Vec<TenantName>,
    /// Tenants of the row that names each schema in the table of tenants.
    keys_of_schemas: BTreeMap<String, BTreeSet<usize>>,
    /// The only tenant of the request.
    limit: Option<usize>,
    /// The database does not have the tenant of the request.
    pub(crate) is_unknown: bool,
}

/// The descriptions of one database.
#[derive(Clone, Copy)]
pub(crate) struct Layout<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) map: &'a Map,
    pub(crate) model: &'a Model<'a>,
    pub(crate) rules: &'a [Option<TableRule>],
}

impl Tenants {
    pub(crate) fn read(
        input: &mut Input<'_>,
        layout: Layout<'_>,
        scope: &TenantScope,
    ) -> Result<Self, PrivacyError> {
        let (mut tenants, schemas) = (Self::default(), Schemas::new(layout.schema, layout.model));
        match scope.limit() {
            Some(TenantName::Key { column, value }) => {
                tenants.add_keys(input, layout, Some((column, value)), None)?;
                tenants.refuse_schemas(&schemas)?;
            }
            Some(TenantName::Schema(name)) if schemas.of_tables.contains(name) => {
                tenants.add_keys(input, layout, None, Some(name))?;
            }
            Some(TenantName::Schema(_)) => {
                let mut others = twins(&schemas);
                others.extend(layout.schema.name.clone());
                tenants.add_schemas(&schemas.of_tables, others);
            }
            None if layout.map.tenant.as_deref() == Some("") => {}
            None => {
                let key = layout.model.tenant();
                let added = key
                    .map(|key| tenants.add_keys(input, layout, Some((&key.value, "VALUE")), None));
                match (added.transpose(), scope) {
                    (Ok(_), _) | (Err(PrivacyError::Rules(_)), TenantScope::All) => {
                        tenants.limit = None
                    }
                    (Err(PrivacyError::Rules(problems)), _) => return Err(offer_all(problems)),
                    (Err(error), _) => return Err(error),
                }
                tenants.add_schemas(&schemas.of_tables, twins(&schemas));
            }
        }
        if let (Some(wanted), None) = (scope.limit(), tenants.limit) {
            (tenants.limit, tenants.is_unknown) = (Some(tenants.names.len()), true);
            tenants.names.push(wanted.clone());
        }
        Ok(tenants)
    }

    pub(crate) fn is_limited(&self) -> bool {
        self.limit.is_some()
    }

    /// Makes a limited search cover all tenants of the same kind. Returns the number of the tenant of the limit.
    pub(crate) fn remove_limit(&mut self) -> Option<usize> {
        self.limit.take()
    }

    /// Returns the numbers of a tenant, whatever spelling its key has in the database. A tenant with a schema can have a key too.
    pub(crate) fn numbers(&self, tenant: &TenantName) -> Vec<usize> {
        if let Some(owners) = tenant.column().and(self.owners.as_ref()) {
            return Vec::from_iter(owners.find(tenant.value()));
        }
        let keys = self.keys_of_schemas.get(tenant.value()).into_iter();
        let own = self.names.iter().position(|name| name == tenant);
        keys.flatten().copied().chain(own).collect()
    }

    /// Returns true if the request is limited, and a table is in the schema of another tenant.
    pub(crate) fn is_of_other(&self, table: usize) -> bool {
        let tenants = self.of_tables.get(&table).zip(self.limit);
        tenants.is_some_and(|(tenant, limit)| *tenant != limit)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    pub(crate) fn name(&self, tenant: usize) -> &TenantName {
        &self.names[tenant]
    }

    /// Returns the names of the columns that name tenants.
    pub(crate) fn synonyms(&self) -> BTreeSet<String> {
        let owners = self.owners.as_ref();
        owners
            .map(|owners| owners.names.clone())
            .unwrap_or_default()
    }

    /// Returns the same names, with the type of their values.
    pub(crate) fn key(&self) -> Option<(BTreeSet<String>, Type)> {
        Some((self.synonyms(), self.owners.as_ref()?.domain.clone()))
    }

    /// Returns the tenants of a row, given by its table and its position.
    pub(crate) fn of(
        &mut self,
        (table, position): (usize, u64),
    ) -> Result<BTreeSet<usize>, PrivacyError> {
        match (self.of_tables.get(&table), &mut self.owners) {
            (Some(tenant), _) => Ok([*tenant].into()),
            (None, Some(owners)) => owners.of(table, position),
            (None, None) => Ok(BTreeSet::new()),
        }
    }

    /// Returns no claims unless the request is limited.
    pub(crate) fn claims(&mut self, row: (usize, u64)) -> Result<Claims, PrivacyError> {
        let Some(limit) = self.limit else {
            return Ok(Claims::default());
        };
        let tenants = self.of(row)?;
        Ok(Claims {
            own: tenants.contains(&limit),
            others: tenants.iter().any(|tenant| *tenant != limit),
        })
    }

    /// Returns true if the request is limited, and the row belongs only to other tenants.
    pub(crate) fn is_foreign(&mut self, row: (usize, u64)) -> Result<bool, PrivacyError> {
        self.claims(row).map(|claims| claims.others && !claims.own)
    }

    /// Returns true if a row has tenants, and none of them is among some others.
    pub(crate) fn is_apart(
        &mut self,
        row: (usize, u64),
        others: &BTreeSet<usize>,
    ) -> Result<bool, PrivacyError> {
        let own = self.of(row)?;
        Ok(!own.is_empty() && !others.is_empty() && own.is_disjoint(others))
    }

    /// Adds all tenants of the same kind as one, which is given by its column and value or by its schema, and makes it the limit.
    fn add_keys(
        &mut self,
        input: &mut Input<'_>,
        Layout {
            schema,
            map,
            model,
            rules,
        }: Layout<'_>,
        key: Option<(&str, &str)>,
        own_schema: Option<&String>,
    ) -> Result<(), PrivacyError> {
        let mut request = Request {
            map: map.clone(),
            tenant: key.map(|(column, value)| Tenant {
                column: column.to_owned(),
                value: value.to_owned(),
            }),
            tenant_schema: own_schema.cloned(),
            ..Request::default()
        };
        if !map.has_owners() {
            (request.map.references)
                .extend(model.guesses.iter().map(|guess| guess.reference.clone()));
        }
        let mut references = request.map.all_references(schema)?;
        let scope = Scope::find(input, schema, model, &mut references, &request)?;
        if let Some(Tenant { column, value }) = &scope.tenant {
            self.ownership = Ownership::apply(&scope, &mut references, rules)?;
            let mut owners = RowTenants::read(input, schema, references, &scope, |table| {
                rules[table].is_some()
            })?;
            drop_persons(input, schema, rules, &mut owners)?;
            let name = |value: &String| TenantName::Key {
                column: column.clone(),
                value: value.clone(),
            };
            (self.names, self.limit) = (owners.keys.iter().map(name).collect(), owners.find(value));
            if let Some(registry) = &scope.registry {
                for (name, position) in &registry.rows {
                    let keys = owners.of(registry.column.0, *position)?;
                    self.keys_of_schemas.insert(name.clone(), keys);
                }
            }
            self.owners = Some(owners);
        }
        if let Some(own) = own_schema {
            let limit = *self.limit.get_or_insert(self.names.len());
            self.names
                .extend((limit == self.names.len()).then(|| TenantName::Schema(own.clone())));
            let tables = (0..schema.tables.len()).filter(|&table| scope.is_own(table));
            self.of_tables.extend(tables.map(|table| (table, limit)));
            self.add_schemas(&scope.schemas, scope.other_schemas);
        }
        Ok(())
    }

    /// Adds a tenant for each of some schemas. `of_tables` has the schema of each table.
    fn add_schemas(&mut self, of_tables: &[String], schemas: BTreeSet<String>) {
        let numbers: BTreeMap<&String, usize> = schemas.iter().zip(self.names.len()..).collect();
        let tables = of_tables.iter().enumerate();
        (self.of_tables)
            .extend(tables.filter_map(|(table, name)| Some((table, *numbers.get(name)?))));
        self.names
            .extend(schemas.into_iter().map(TenantName::Schema));
    }

    /// Fails if tenants have schemas whose rows no key assigns to them. A request by key would miss these rows.
    fn refuse_schemas(&self, schemas: &Schemas<'_>) -> Result<(), Problem> {
        let (twins, has_tenants) = (
            twins(schemas),
            self.owners.iter().flat_map(|owners| &owners.has_tenants),
        );
        let is_keyed = has_tenants
            .zip(&schemas.of_tables)
            .any(|(has_tenants, name)| *has_tenants && twins.contains(name));
        match twins.first().filter(|_| !is_keyed) {
            Some(name) => Err(Problem::new(
                format!("the tenants of this database have schemas, such as {name}"),
                "name the tenant with `--tenant-schema NAME`",
            )),
            None => Ok(()),
        }
    }
}

/// Leaves only the ids of tenants, if their table also has persons. The map of a stored erasure has no owners to say so.
fn drop_persons(
    input: &mut Input<'_>,
    schema: &Schema,
    rules: &[Option<TableRule>],
    owners: &mut RowTenants,
) -> Result<(), PrivacyError> {
    let mut tenants = None::<BTreeSet<usize>>;
    for (table, rule) in schema.tables.iter().zip(rules) {
        let Some(rule) = rule.as_ref().filter(|rule| rule.has_tenants()) else {
            continue;
        };
        let tenants = tenants.get_or_insert_default();
        input.rows(table, &all_columns(table), |row| {
            if rule.is_tenant(row)? {
                tenants.extend(owners.of(table.index, row.number)?);
            }
            Ok(())
        })?;
    }
    if let Some(tenants) = tenants {
        owners.keep_only(&tenants);
    }
    Ok(())
}

/// Returns the schemas that look like another one.
pub(crate) fn twins(schemas: &Schemas<'_>) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for name in BTreeSet::from_iter(&schemas.of_tables) {
        if !all.contains(name) {
            let mut twins = schemas.twins(&[&**name].into());
            // A schema with the history of another one has no twin itself.
            let is_mutual = |twin: &String| schemas.twins(&[&**twin].into()).contains(name);
            if twins.iter().any(is_mutual) {
                all.insert(name.clone());
                all.append(&mut twins);
            }
        }
    }
    all
}

fn offer_all(problems: Vec<Problem>) -> PrivacyError {
    let extended = problems.into_iter().map(|problem| Problem {
        hint: format!(
            "{}; `--all-tenants` searches all rows, whatever their tenant",
            problem.hint
        ),
        ..problem
    });
    PrivacyError::Rules(extended.collect())
}
