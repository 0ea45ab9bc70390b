//! Proposes the map for the exports of tenants.
//!
//! The draft adds the guesses of the model to the given map, tries them on the rows, and takes back those that the rows
//! contradict. A table that nothing links to a tenant stays empty.

mod references;
mod reverse;
mod tables;
mod text;

use std::collections::BTreeSet;

use ::tables::database::Database;
use ::tables::schema::{Schema, Table};
use snapshot::progress::Progress;

use self::text::{Entries, Lines};
use super::secrets::{self, Blank};
use crate::{
    PrivacyError,
    input::Input,
    map::{DeclaredReference, Reference, ResolvedMap, Role},
    model::Model,
    subset::{
        Request, Scope,
        paths::{self, Path},
        schemas::Schemas,
        trial::Trial,
    },
    toml_file::read_file,
};

/// Proposed map.
#[derive(Debug)]
pub struct MapDraft {
    pub text: String,
    /// Reasons why an export with this map would stop, or lack rows.
    pub cautions: Vec<String>,
}

/// Completes the map of a request. `file` is the file of that map, of which the draft keeps all entries.
pub fn draft(
    database: Box<dyn Database + '_>,
    mut request: Request,
    file: Option<&std::path::Path>,
    progress: &Progress,
) -> Result<MapDraft, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let (mut input, mut lines) = (Input::new(database, progress), Lines::new(&request.map));
    let shadows = schema.tables.iter().filter(|table| table.is_shadow);
    for name in shadows.map(Table::name).collect::<BTreeSet<_>>() {
        request.map.exclude.push(name.to_owned());
        (lines.exclude).add(name, "a virtual table: create it again after the import");
    }
    let mut drafter = Drafter {
        schema: &schema,
        base: request.map.resolve(&schema)?,
        model: Model::read(&mut input, &schema, &request.map)?,
        input,
        request,
        scope: Scope::default(),
        proposals: Vec::new(),
        lines,
        cautions: Vec::new(),
    };
    drafter.propose_references()?;
    drafter.follow_conventions();
    let (trial, origins) = drafter.try_out()?;
    drafter.correct_references(&trial, &origins)?;
    drafter.propose_reverse_references(&trial)?;
    drafter.decide_unlinked()?;
    drafter.find_secrets(&trial)?;
    drafter.suggest_schema(&trial)?;
    Ok(drafter.finish(&file.map(read_file).transpose()?.unwrap_or_default()))
}

struct Drafter<'a, 'd> {
    schema: &'a Schema,
    model: Model<'a>,
    input: Input<'d>,
    request: Request,
    /// Foreign keys and the references of the given map, with the roles that the draft has chosen so far.
    base: ResolvedMap,
    scope: Scope,
    proposals: Vec<Proposal>,
    lines: Lines,
    cautions: Vec<String>,
}

/// New `[[reference]]`.
struct Proposal {
    declared: DeclaredReference,
    /// The reference in each partition. Empty if the draft has taken it back.
    resolved: Vec<Reference>,
    reason: String,
}

impl Drafter<'_, '_> {
    /// Returns the map so far, and for each of its references the position of its proposal.
    fn current(&self) -> (ResolvedMap, Vec<Option<usize>>) {
        let roles = self.base.roles.clone();
        let given = self.base.references.iter().map(|given| (given, None));
        let proposed = (self.proposals.iter().enumerate())
            .filter(|(_, proposal)| self.is_usable(proposal))
            .flat_map(|(at, proposal)| proposal.resolved.iter().map(move |own| (own, Some(at))));
        let (references, origins) = (given.chain(proposed))
            .filter(|(reference, _)| roles[reference.child.table] != Role::Excluded)
            .map(|(reference, origin)| (reference.clone(), origin))
            .unzip();
        let map = ResolvedMap {
            references,
            roles,
            hides_keys: false,
        };
        (map, origins)
    }

    /// Returns true if a proposal connects tables that have rows in the copy.
    fn is_usable(&self, proposal: &Proposal) -> bool {
        let roles = &self.base.roles;
        proposal.resolved.iter().any(|reference| {
            roles[reference.child.table] == Role::Ordinary
                && (reference.parents.iter()).any(|key| roles[key.table] != Role::Excluded)
        })
    }

    fn paths(&self) -> Vec<Option<Path>> {
        paths::trace(&self.current().0, &self.scope)
    }

    /// Selects the rows of the tenant, without the tables that nothing links to it.
    fn try_out(&mut self) -> Result<(Trial, Vec<Option<usize>>), PrivacyError> {
        let (roles, paths) = (self.base.roles.clone(), self.paths());
        for (role, _) in (self.base.roles.iter_mut().zip(paths)).filter(|(_, path)| path.is_none())
        {
            *role = Role::Excluded;
        }
        let ((map, origins), mut scope) = (self.current(), self.scope.clone());
        self.base.roles = roles;
        let guessed = map
            .references
            .iter()
            .zip(&origins)
            .filter(|(_, origin)| origin.is_some());
        for Reference { child, .. } in guessed.map(|(reference, _)| reference) {
            if scope.columns.by_table[child.table] == Some(child.columns[0]) {
                scope.columns.unproven.insert(child.table);
            }
        }
        Ok((
            Trial::run(&mut self.input, self.schema, map, scope)?,
            origins,
        ))
    }

    /// Lists the secrets of the tables in which a tenant can get rows that it does not own.
    fn find_secrets(&mut self, trial: &Trial) -> Result<(), PrivacyError> {
        let (schema, paths, keys) = (
            self.schema,
            self.paths(),
            secrets::linked_columns(&self.current().0.references),
        );
        for table in schema.user_tables() {
            let Some(path) = paths[table.index].filter(|path| *path != Path::Excluded) else {
                continue;
            };
            let (model, map) = (&self.model, &self.request.map);
            let found = secrets::find(&mut self.input, model, map, schema, &trial.subset, table)?;
            for column in 0..table.columns.len() {
                let reason = match (model.secret(table, column), found.contains_key(&column)) {
                    (Some(kind), is_found) if is_found || !path.has_owners() => kind.reason,
                    // `secret` would blank the harmless settings too.
                    (None, true) if found[&column].has_settings() => continue,
                    (None, true) => "its JSON has secrets".to_owned(),
                    _ => continue,
                };
                let label = table.label(column);
                match Blank::of(schema, model, &keys, table, column) {
                    Some(_) => self.lines.secret.add(&label, &reason),
                    None => self.cautions.push(format!(
                        "a key, a CHECK or its type needs the secrets in {label}: an export stops at those that are not the tenant's alone, unless you exclude the table or list the column in `not-secret`"
                    )),
                }
            }
        }
        Ok(())
    }

    /// Points to `--tenant-schema` if the row of the tenant names a schema.
    fn suggest_schema(&mut self, trial: &Trial) -> Result<(), PrivacyError> {
        let schemas = Schemas::new(self.schema, &self.model);
        let key = self
            .scope
            .columns
            .key
            .filter(|_| self.scope.own_schema.is_none() && !schemas.is_empty());
        let Some(table) = key.map(|(table, _)| &self.schema.tables[table]) else {
            return Ok(());
        };
        for found in schemas.columns_with_names(&mut self.input, table)? {
            let own = found
                .rows
                .iter()
                .find(|(_, row)| trial.subset.owns_alone(table, **row));
            self.cautions.extend(own.map(|(name, _)| {
                let label = table.label(found.column.1);
                format!("{label} gives the tenant the schema {name}: pass `--tenant-schema {name}` for its tables")
            }));
        }
        Ok(())
    }

    fn finish(mut self, given: &str) -> MapDraft {
        let (schema, (map, _), paths) = (self.schema, self.current(), self.paths());
        let mut tables = Entries::default();
        for table in schema.user_tables() {
            let home = &self.scope.schemas[table.index];
            match paths[table.index] {
                _ if self.scope.is_of_other(table.index) => tables.add(
                    &format!("{home}.*"),
                    "left out: the schema of another tenant",
                ),
                Some(Path::Whole | Path::Excluded) if self.lines.lists(table.name()) => {}
                Some(path) => tables.add(table.name(), &path.reason(schema, &map, table)),
                None => tables.add(table.name(), "undecided"),
            }
        }
        let key = self.scope.columns.key;
        let tenant = match (key, &self.request.tenant) {
            (Some((table, column)), _) => {
                Some((schema.tables[table].label(column), "the key of the tenants"))
            }
            (None, Some(tenant)) => Some((
                tenant.column.clone(),
                "as in `--tenant`: no table holds the tenants",
            )),
            (None, None) => None,
        };
        let is_linked = |proposal: &&Proposal| {
            self.is_usable(proposal) && paths[proposal.resolved[0].child.table].is_some()
        };
        let proposed = self.proposals.iter().filter(is_linked);
        let references = proposed.map(|proposal| proposal.declared.to_toml(&proposal.reason));
        self.lines.references += &references.collect::<String>();
        if !self.lines.open.is_empty() {
            self.cautions
                .push("the export stops until you decide on the entries in `open`".to_owned());
        }
        let mut seen = BTreeSet::new();
        self.cautions.retain(|caution| seen.insert(caution.clone()));
        MapDraft {
            text: self.lines.to_toml(given, tenant, &tables),
            cautions: self.cautions,
        }
    }
}
