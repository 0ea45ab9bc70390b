//! Passes an erasure on to the tenants that get deliveries, through the lists of their hosted homes.
//!
//! A tenant can decrypt its entry, so the entry describes only that tenant's rows and tables.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use connectors::database::EditableDatabase;
use snapshot::{home::Home, progress::Progress};

use super::{
    list::{Entry, Erasure, ErasureList},
    origin::{Exports, History},
    own_map::OwnTables,
};
use crate::{
    PrivacyError,
    subject::{
        StoredMap, TenantName, TenantScope, Who,
        found::Found,
        person::{self, Person},
        search::Search,
        tenants::Coverage,
    },
};

/// Tenant that has got its rows of a database.
#[derive(Clone, Debug)]
pub struct Addressee {
    /// Home in which the operator keeps the deliveries of the tenant.
    pub home: PathBuf,
    /// Engine and name of the database, with a NUL between them.
    pub database: String,
    pub tenant: TenantName,
}

/// Homes of the tenants that an erasure concerns, each with the reason if its list did not get the erasure.
pub type Forwarded = BTreeMap<PathBuf, Result<(), PrivacyError>>;

/// Entries for the homes of tenants. An error concerns only its home, and stops no erasure.
pub(super) struct Forwarding<'a> {
    addressees: &'a [Addressee],
    who: &'a Who,
    parcels: BTreeMap<PathBuf, Parcel>,
    failures: BTreeMap<PathBuf, PrivacyError>,
}

/// Entries for one home.
struct Parcel {
    home: Home,
    /// See [`History::newest_ms`].
    newest_ms: i64,
    entries: Vec<Entry>,
}

/// State of a database before the erasure changes it.
pub(super) struct Before<'a> {
    pub(super) stored: &'a StoredMap,
    pub(super) database: &'a mut dyn EditableDatabase,
    pub(super) person: &'a Person,
    pub(super) progress: &'a Progress,
}

impl<'a> Forwarding<'a> {
    pub(super) fn new(addressees: &'a [Addressee], who: &'a Who) -> Self {
        Self {
            addressees,
            who,
            parcels: BTreeMap::new(),
            failures: BTreeMap::new(),
        }
    }

    /// Prepares an entry for each tenant that has rows of the person in a database, or to which the request is limited.
    pub(super) fn add(&mut self, mut before: Before<'_>, coverage: &Coverage) {
        let source = &before.database.description().source;
        let name = format!("{}\0{}", source.engine, source.name);
        let limit = coverage.scope.limit();
        let mut by_column = BTreeMap::<_, Vec<&Addressee>>::new();
        for addressee in self.addressees.iter().filter(|one| one.database == name) {
            if limit.is_none_or(|limit| coverage.is_same(limit, &addressee.tenant)) {
                let same_kind = by_column.entry(addressee.tenant.column());
                same_kind.or_default().push(addressee);
            }
        }
        for mut addressees in by_column.into_values() {
            // Without a result, each tenant gets a search of its own, and so its own error.
            if let Some(Ok(found)) = limit.is_none().then(|| before.having_rows(&addressees)) {
                addressees = found;
            }
            for addressee in addressees {
                if let Err(error) = self.add_entry(&mut before, addressee, limit.is_some()) {
                    self.failures.insert(addressee.home.clone(), error);
                }
            }
        }
    }

    /// Adds the entries to the lists of their homes, or gives them a later time.
    pub(super) fn record(&mut self) {
        for (path, parcel) in &self.parcels {
            let recorded = ErasureList::record(&parcel.home, &parcel.entries, parcel.newest_ms);
            if let Err(error) = recorded {
                self.failures.insert(path.clone(), error);
            }
        }
    }

    pub(super) fn finish(self) -> Forwarded {
        let done = self.parcels.into_keys().map(|path| (path, Ok(())));
        let failed = (self.failures.into_iter()).map(|(path, error)| (path, Err(error)));
        done.chain(failed).collect()
    }

    fn add_entry(
        &mut self,
        before: &mut Before<'_>,
        addressee: &Addressee,
        is_requested: bool,
    ) -> Result<(), PrivacyError> {
        let mut erasure = before.erasure_in(&addressee.tenant)?;
        if is_requested {
            // Earlier deliveries can have rows that the application has deleted since.
            erasure.person.extend(Person::named(self.who));
        }
        if erasure.person.is_empty() {
            return Ok(());
        }
        let home = Home::open(&addressee.home)?;
        let recipients = home.default_recipients()?;
        let entry = Entry::new(before.database.description(), &erasure, &recipients)?;
        let parcel = self.parcels.entry(addressee.home.clone());
        let parcel = parcel.or_insert_with(|| Parcel {
            // The time matters only if the clock has gone back, so a damaged store is no reason to leave the entry out.
            newest_ms: History::read(&home).map_or(0, |history| history.newest_ms),
            home,
            entries: Vec::new(),
        });
        parcel.entries.push(entry);
        Ok(())
    }
}

impl Before<'_> {
    fn search(&mut self, tenant: &TenantName) -> Result<Search<'_>, PrivacyError> {
        let scope = TenantScope::One(tenant.clone());
        let database = Box::new(&mut *self.database);
        Search::new(self.stored, database, &scope, self.progress)
    }

    /// Returns those of some tenants that have rows of the person. All have names of the same kind, which need not be the
    /// kind that the map knows.
    fn having_rows<'t>(
        &mut self,
        addressees: &[&'t Addressee],
    ) -> Result<Vec<&'t Addressee>, PrivacyError> {
        let (person, first) = (self.person.clone(), &addressees[0].tenant);
        let mut search = self.search(first)?;
        let name_of_first = search.tenants.remove_limit();
        let found = search.find(person)?.tenants(&mut search.tenants)?;
        let has_rows = |addressee: &&Addressee| {
            let name = match addressee.tenant == *first {
                true => name_of_first.as_ref(),
                false => search.tenants.as_stored(&addressee.tenant),
            };
            found.contains(name.unwrap_or(&addressee.tenant))
        };
        Ok(addressees.iter().copied().filter(has_rows).collect())
    }

    /// Returns the erasure as far as one tenant may know it.
    fn erasure_in(&mut self, tenant: &TenantName) -> Result<Erasure, PrivacyError> {
        let (person, stored) = (self.person.clone(), self.stored);
        let mut search = self.search(tenant)?;
        let found = search.find(person)?;
        let mut person = visible_part(&mut search, &found)?;
        let tables = OwnTables::new(&search, &stored.map, &found, tenant)?;
        for by_table in [&mut person.traces.keys, &mut person.traces.left] {
            by_table.retain(|table, _| tables.has(table));
        }
        Ok(Erasure {
            map: tables.reduce_map(&stored.text)?,
            tables: tables.names(),
            person,
            exports: Exports::default(),
            tenant: Some(tenant.clone()),
        })
    }
}

/// Returns the references to a person that the rows of the tenant of a limited search contain.
fn visible_part(search: &mut Search<'_>, found: &Found) -> Result<Person, PrivacyError> {
    let (mut part, mut rows) = (Person::default(), found.visible());
    if found.traced.orphans.iter().any(|row| rows.contains(row)) {
        part.traces = found.traced.used.clone();
    }
    rows.extend(found.naming.keys().copied());
    let mut identifiers = BTreeSet::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let Some(rule) = rule else { continue };
        let known = found.person.rows.get(table.name());
        Search::read(&mut search.input, &found.graph, table, &rows, |_, row| {
            identifiers.extend(person::matching_identifiers(row, &rule.identifiers)?);
            let key = person::key(row)?;
            if let Some(known) = known.and_then(|known| known.get(&key)) {
                let own = part.rows.entry(table.name().to_owned()).or_default();
                own.insert(key, known.clone());
                // The tenant must not learn that others still need the row, and its own copy no longer does.
                part.is_spared.insert(key, false);
            }
            Ok(())
        })?;
    }
    part.identifiers = &identifiers & &found.person.identifiers;
    Ok(part)
}
