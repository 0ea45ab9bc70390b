//! Proposes references without a constraint, and takes back those that the rows contradict.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::{Drafter, Proposal};
use crate::{
    PrivacyError,
    map::{DeclaredReference, Reference, Role},
    model::TableKind,
    subset::{
        Scope,
        columns::ColumnId,
        namesakes,
        objections::is_choice,
        paths::Path,
        trial::{Trial, Usage},
    },
};

impl Drafter<'_, '_> {
    pub(super) fn propose(&mut self, declared: DeclaredReference, reason: String) {
        if let Ok(resolved) = declared.resolve(self.schema) {
            self.proposals.push(Proposal {
                declared,
                resolved,
                reason,
            });
        }
    }

    /// Adds the guesses of the model, and finds the tenant columns.
    pub(super) fn propose_references(&mut self) -> Result<(), PrivacyError> {
        let schema = self.schema;
        let denied = self.request.map.not_tenant.iter();
        let denied: BTreeSet<ColumnId> = (denied.flat_map(|name| schema.columns_named(name)))
            .map(|(table, column)| (table.index, column))
            .collect();
        for guess in self.model.guesses.clone() {
            if !denied.contains(&guess.child) {
                self.propose(guess.reference, guess.reason);
            }
        }
        self.find_scope()?;
        // The schema of the tenant is complete anyway, and the map serves each tenant.
        let scope = &self.scope;
        (self.proposals).retain(|proposal| {
            !scope.is_own(proposal.resolved[0].child.table)
                || !scope.is_own(proposal.resolved[0].parents[0].table)
        });
        self.doubt_namesakes()?;
        self.settle_doubts();
        self.limit_ownership();
        self.find_scope()?;
        (self.scope).check_map(schema, &self.current().0, &self.request)
    }

    /// Takes back the guesses of tenant columns that can mean another table, so that they stay open.
    fn doubt_namesakes(&mut self) -> Result<(), PrivacyError> {
        let Some(key) = self.scope.columns.key else {
            return Ok(());
        };
        let child = |proposal: &Proposal| {
            let child = &proposal.resolved[0].child;
            (child.table, child.columns[0])
        };
        let columns = (self.proposals.iter().map(child)).filter(|&(table, column)| {
            self.scope.columns.by_table[table] == Some(column)
                && self.base.roles[table] == Role::Ordinary
        });
        let found = namesakes::find(&mut self.input, self.schema, key, columns)?;
        if found.is_empty() {
            return Ok(());
        }
        (self.proposals).retain(|proposal| !found.contains_key(&child(proposal)));
        self.find_scope()?;
        // Without a guess, a column can look like an ordinary one.
        let tables = &self.schema.tables;
        for ((table, column), others) in found {
            let names = [key.0].into_iter().chain(others);
            let names = Vec::from_iter(names.map(|table| tables[table].name()));
            let reason = format!("it can refer to {}", names.join(" or "));
            self.lines.open.add(&tables[table].label(column), &reason);
        }
        Ok(())
    }

    fn find_scope(&mut self) -> Result<(), PrivacyError> {
        let mut map = self.current().0;
        self.scope = Scope::find(
            &mut self.input,
            self.schema,
            &self.model,
            &mut map,
            &self.request,
        )?;
        self.base.roles = map.roles;
        Ok(())
    }

    /// Declares the columns that only their name connects to the tenants, or leaves them open.
    fn settle_doubts(&mut self) {
        let (tables, columns) = (&self.schema.tables, self.scope.columns.clone());
        let unproven = columns
            .unproven
            .iter()
            .filter_map(|&table| Some(((table, columns.by_table[table]?), None)));
        let doubts = (columns.doubts.iter()).map(|(id, doubt)| (*id, doubt.rivals.as_ref()));
        let mut seen = BTreeSet::new();
        for ((table, column), rivals) in unproven.chain(doubts) {
            let label = tables[table].label(column);
            match (columns.key, rivals) {
                _ if !seen.insert(label.clone()) => {}
                (Some(key), None) => self.propose(
                    DeclaredReference::new(label, tables[key.0].label(key.1)),
                    "it has the name of a tenant column".to_owned(),
                ),
                (_, Some(rivals)) => self.lines.open.add(&label, rivals),
                (None, None) => self
                    .lines
                    .open
                    .add(&label, "it has the name of a tenant column"),
            }
        }
    }

    /// Keeps references from deciding on the tenant if they only remember a choice, or another one names the tenant.
    fn limit_ownership(&mut self) {
        let (schema, (map, _), paths) = (self.schema, self.current(), self.paths());
        let key = self.scope.columns.key;
        let name = |reference: &Reference| {
            &schema.tables[reference.child.table].columns[reference.child.columns[0]].name
        };
        let is_single = |reference: &Reference| {
            reference.is_owned && reference.is_plain() && reference.child.columns.len() == 1
        };
        let names_tenant = |reference: &Reference| {
            let parent = &reference.parents[0];
            is_single(reference) && Some((parent.table, parent.columns[0])) == key
        };
        let mut counts = BTreeMap::<&String, usize>::new();
        let asked = self.request.tenant.as_ref().map(|tenant| &tenant.column);
        for reference in map.references.iter().filter(|found| names_tenant(found)) {
            let child = &reference.child;
            if Some(name(reference)) == asked
                || !is_choice(&schema.tables[child.table], child.columns[0])
            {
                *counts.entry(name(reference)).or_default() += 1;
            }
        }
        let usual = counts
            .iter()
            .max_by_key(|(name, count)| (Some(**name) == asked, **count));
        let usual = usual
            .filter(|(name, count)| **count > 1 || Some(**name) == asked)
            .map(|(name, _)| *name);
        let with_usual: BTreeSet<usize> = (map.references.iter())
            .filter(|found| names_tenant(found) && Some(name(found)) == usual)
            .map(|found| found.child.table)
            .collect();
        let objection = |reference: &Reference| {
            let (table, column) = (
                &schema.tables[reference.child.table],
                reference.child.columns[0],
            );
            let is_optional = !table.columns[column].domain.is_required;
            if !is_single(reference)
                || Some(name(reference)) == usual
                || !paths[reference.parents[0].table].is_some_and(Path::has_owners)
            {
                None
            } else if names_tenant(reference) && with_usual.contains(&table.index) {
                Some(format!("{} names the tenant of the row", usual?))
            } else if is_choice(table, column)
                && !with_usual.contains(&table.index)
                && !self.scope.is_own(table.index)
            {
                Some("it only remembers a choice".to_owned())
            } else {
                // A wrong guess would give a tenant a person, with all of her rows.
                let is_risky = is_optional && !reference.is_constraint && !names_tenant(reference);
                (is_risky && self.model.is(table, TableKind::Persons)).then(String::new)
            }
        };
        let guessed: Vec<bool> = (self.proposals.iter())
            .map(|proposal| objection(&proposal.resolved[0]).is_none())
            .collect();
        let keys: Vec<Option<String>> = (self.base.references.iter())
            .map(|reference| {
                objection(reference).filter(|_| {
                    reference.is_constraint
                        && self.base.roles[reference.child.table] == Role::Ordinary
                })
            })
            .collect();
        let (mut guessed, mut seen) = (guessed.into_iter(), BTreeSet::new());
        self.proposals.retain(|_| guessed.next().unwrap_or(true));
        for (reference, reason) in self.base.references.iter_mut().zip(keys) {
            let (Some(reason), parent) = (reason, &reference.parents[0]) else {
                continue;
            };
            let from = schema.tables[reference.child.table].label(reference.child.columns[0]);
            let mut declared = DeclaredReference::new(
                from.clone(),
                schema.tables[parent.table].label(parent.columns[0]),
            );
            (declared.owned, reference.is_owned) = (Some(false), false);
            if seen.insert(from) {
                self.lines.references += &declared.to_toml(&reason);
            }
        }
    }

    /// Takes back the proposals that the trial speaks against. `origins` has the proposal of each reference of the trial.
    pub(super) fn correct_references(
        &mut self,
        trial: &Trial,
        origins: &[Option<usize>],
    ) -> Result<(), PrivacyError> {
        let (schema, subset) = (self.schema, &trial.subset);
        let (references, owners) = (subset.references(), &subset.owners);
        let mut is_linked: Vec<bool> = self
            .scope
            .columns
            .by_table
            .iter()
            .map(Option::is_some)
            .collect();
        let mut links = HashMap::<usize, Vec<&Reference>>::new();
        for reference in references.iter().filter(|found| {
            found.is_constraint && found.is_owned && subset.has_owners(found.parents[0].table)
        }) {
            is_linked[reference.child.table] = true;
            links
                .entry(reference.child.table)
                .or_default()
                .push(reference);
        }
        let mut evidence = BTreeMap::<usize, (Usage, bool)>::new();
        for (index, origin) in origins.iter().enumerate() {
            let Some(origin) = origin else { continue };
            let (usage, crosses) = evidence.entry(*origin).or_default();
            usage.found += trial.usage[index].found;
            usage.dangling += trial.usage[index].dangling;
            *crosses |=
                trial.crossings.contains_key(&index) || owners.conflicts.contains_key(&index);
        }
        let mut is_changed = false;
        for (origin, (Usage { found, dangling }, crosses)) in evidence {
            let reference = &self.proposals[origin].resolved[0];
            let (table, column) = (
                &schema.tables[reference.child.table],
                reference.child.columns[0],
            );
            let (label, parent) = (
                table.label(column),
                schema.tables[reference.parents[0].table].name(),
            );
            let names_tenant = self.scope.columns.by_table[table.index] == Some(column);
            if names_tenant && found == 0 && dangling > 0 {
                self.lines
                    .not_tenant
                    .add(&label, "none of its values is the key of a tenant");
                self.request.map.not_tenant.push(label);
            } else if names_tenant && owners.contradicted.contains_key(&table.index) {
                self.lines.open.add(&label, "its name says that it holds the tenant, but the foreign keys of its table lead to others; if it does not, list it in `not-tenant`");
            } else if names_tenant {
                continue;
            } else if crosses && !is_linked[table.index] {
                self.lines.open.add(
                    &label,
                    &format!("it seems to refer to {parent}, but then rows belong to two tenants"),
                );
            } else if crosses && let Some(reason) = self.dispute(reference, links.get(&table.index))
            {
                self.lines.open.add(&label, &reason);
                continue;
            } else if !crosses && (dangling <= found || !reference.is_plain()) {
                continue;
            } else if !is_linked[table.index] && subset.has_owners(reference.parents[0].table) {
                self.lines.open.add(
                    &label,
                    &format!(
                        "its name suggests {parent}, but most of its values are no keys there"
                    ),
                );
            }
            self.proposals[origin].resolved.clear();
            is_changed = true;
        }
        self.avoid_crossings(trial, origins);
        if is_changed {
            self.find_scope()
        } else {
            Ok(())
        }
    }

    /// Describes a guess that leads to other tenants than the foreign keys of its table do, unless they clearly outrank it.
    ///
    /// A key to a person can name the author of a comment as well as the owner of a bookmark.
    fn dispute(&self, guess: &Reference, keys: Option<&Vec<&Reference>>) -> Option<String> {
        let keys = keys.filter(|_| self.scope.columns.by_table[guess.child.table].is_none())?;
        let is_person = |key: &&Reference| {
            (self.model).is(
                &self.schema.tables[key.parents[0].table],
                TableKind::Persons,
            )
        };
        (!guess.is_plain() || keys.iter().all(is_person)).then(|| {
            let keys = Vec::from_iter(keys.iter().map(|key| key.label(self.schema)));
            format!(
                "it leads to other tenants than {}; declare the one that does not decide with `owned = false`",
                keys.join(" and ")
            )
        })
    }

    /// Excludes the tables that only link tenants to each other, and announces the other references to rows of others.
    fn avoid_crossings(&mut self, trial: &Trial, origins: &[Option<usize>]) {
        let (schema, references) = (self.schema, trial.subset.references());
        let mut children = HashMap::<usize, usize>::new();
        for key in references.iter().flat_map(|reference| &reference.parents) {
            *children.entry(key.table).or_default() += 1;
        }
        let tenants = self.scope.columns.key.map(|(table, _)| table);
        for (&index, &is_nullable) in trial
            .crossings
            .iter()
            .filter(|(index, _)| origins[**index].is_none())
        {
            let (reference, label) = (&references[index], references[index].label(schema));
            let table = &schema.tables[reference.child.table];
            let is_link =
                Some(reference.parents[0].table) == tenants && !children.contains_key(&table.index);
            if is_nullable && trial.disputes.contains(&index) {
                self.cautions.push(format!("{label} and another reference give a row to two tenants: declare the one that does not decide with `owned = false`; then the export needs `--foreign-rows unlink`"));
            } else if is_nullable {
                self.cautions.push(format!("{label} leads to rows of other tenants: the export needs `--foreign-rows unlink`"));
            } else if is_link && self.base.roles[table.index] != Role::Shared {
                let name = table.name();
                (self.cautions).push(format!(
                    "the draft excludes {name}, whose rows link the tenant to others"
                ));
                self.assign(
                    table,
                    Role::Excluded,
                    &format!("review: {label} leads to other tenants, and cannot become NULL"),
                );
            } else {
                self.cautions.push(format!("{label} leads to rows of other tenants, and cannot become NULL: the export will stop, and name the rows"));
            }
        }
    }
}
