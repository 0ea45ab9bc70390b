//! Finds out what each tenant may learn about a person, while the database still has her rows.

use std::collections::BTreeSet;

use snapshot::progress::Progress;
use tables::database::Writer;

use super::{
    Addressee, entry_map, former,
    held::Dependents,
    known::Known,
    list::Erasure,
    origin::Exports,
    own_map::OwnTables,
    parts::{references_in, unlinked_part, visible_part},
    renamed,
    unnoted::Described,
    versions::Shown,
    withheld,
};
use crate::{
    StoredMap, TenantName, TenantScope,
    finding::{files::Pattern, person::Person, search::Search},
};
use owners::PrivacyError;

/// State of a database before the erasure changes it.
pub(super) struct Before<'a> {
    pub(super) stored: &'a StoredMap,
    pub(super) database: &'a mut dyn Writer,
    pub(super) person: &'a Person,
    /// The person in earlier erasures.
    pub(super) former: &'a Person,
    /// Patterns of her files, from the map and the command.
    pub(super) patterns: &'a BTreeSet<Pattern>,
    /// Versions from the last run of the request, and afterwards for the next one.
    pub(super) known: &'a mut Known,
    /// See [`super::versions::Trail::follow`].
    pub(super) is_fully_known: bool,
    pub(super) progress: &'a Progress,
}

impl Before<'_> {
    fn search(&mut self, tenant: &TenantName) -> Result<Search<'_>, PrivacyError> {
        let scope = TenantScope::One(tenant.clone());
        let database = Box::new(&mut *self.database);
        let mut search = Search::new(self.stored, database, &scope, self.progress)?;
        for pattern in self.patterns {
            search.add_pattern(pattern)?;
        }
        Ok(search)
    }

    /// Returns for each of some tenants the references that its rows contain, if it holds erased rows. All have names of
    /// the same kind, which need not be the kind that the map knows.
    pub(super) fn held_parts<'t>(
        &mut self,
        addressees: &[&'t Addressee],
        limit: Option<&TenantName>,
    ) -> Result<Vec<(&'t Addressee, Option<Person>)>, PrivacyError> {
        let person = self.person.clone();
        let stored = self.stored;
        let first = &addressees[0].tenant;
        let mut search = self.search(limit.unwrap_or(first))?;
        let number_of_first = limit
            .is_none()
            .then(|| search.tenants.remove_limit())
            .flatten();
        let mut found = search.find(person)?;
        let mut dependents = Dependents::read(&mut search, &stored.map, &found)?;
        let mut parts = Vec::new();
        for &addressee in addressees {
            let numbers = match number_of_first {
                Some(number) if addressee.tenant == *first => vec![number],
                _ => search.tenants.numbers(&addressee.tenant),
            };
            let held = dependents.held(&mut search, &numbers, &addressee.reach)?;
            let mut is_concerned = false;
            for row in held.iter().filter(|&row| !found.spared.contains(row)) {
                // An entry names the tenant of its limit, which only a holder of that tenant's rows knows.
                is_concerned |=
                    limit.is_none() || search.tenants.claims(found.graph.locate(row))?.own;
            }
            if is_concerned {
                let mut part = references_in(&mut search, &found, &held)?;
                part.extend(unlinked_part(&mut search, &mut found, &held)?);
                parts.push((addressee, Some(part)));
            } else {
                parts.push((addressee, None));
            }
        }
        Ok(parts)
    }

    /// Returns the erasure as far as one tenant may know it. `known` has references that the tenant is known to hold.
    pub(super) fn erasures_for(
        &mut self,
        addressee: &Addressee,
        known: Option<Person>,
        shown: &Shown,
        limit: Option<&TenantName>,
    ) -> Result<(Vec<Erasure>, Described), PrivacyError> {
        let tenant = &addressee.tenant;
        let is_holder = known.is_some();
        let mut person = known.unwrap_or_default();
        // The tenant that received a request knows the name in it.
        let named = (limit == Some(tenant)).then(|| person.clone());
        let whole = self.person.clone();
        let stored = self.stored;
        let mut search = self.search(tenant)?;
        let found = search.find(whole)?;
        if is_holder && limit.is_none_or(|limit| limit == tenant) {
            person.extend(visible_part(&mut search, &found)?);
        }
        let held = person.clone();
        let mut keyed = withheld::remove(
            &mut search,
            &found,
            &stored.map,
            &addressee.reach,
            &mut person,
        )?;
        person.extend(named.unwrap_or_default());
        former::add(shown, &mut person, &mut keyed);
        let tables = OwnTables::new(&search, &stored.map, &found, tenant)?;
        let described = Described::new(&search, &held, shown, tables.names());
        for by_table in [&mut person.traces.keys, &mut person.traces.left] {
            by_table.retain(|table, _| tables.has(table));
        }
        let main = Erasure {
            map: tables.reduce_map(&entry_map::encode(stored, &search)?)?,
            tables: tables.names(),
            person,
            exports: Exports::default(),
            tenant: limit.cloned(),
            files: super::erased_files::ErasedFiles::of_patterns(&search, true)
                .of_tables(|table| tables.has(table)),
        };
        let mut old = Vec::from_iter(
            shown
                .tables
                .iter()
                .filter(|one| !one.is_current(&search.schema)),
        );
        let renamed = (!old.is_empty())
            .then(|| renamed::erasure(&search.schema, &old, &main))
            .transpose()?;
        let mut all = keyed
            .into_iter()
            .map(|rows| rows.erasure(renamed.as_ref().unwrap_or(&main)))
            .collect::<Result<Vec<_>, _>>()?;
        all.extend(renamed.filter(|_| old.iter().any(|one| !one.is_for_main(&search))));
        old.retain(|one| one.is_for_main(&search));
        all.push(if old.is_empty() {
            main
        } else {
            renamed::erasure(&search.schema, &old, &main)?
        });
        Ok((all, described))
    }
}
