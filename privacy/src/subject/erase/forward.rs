//! Passes an erasure on to the tenants that get deliveries, through the lists of their hosted homes.
//!
//! A tenant can decrypt its entry, so the entry describes only rows and tables that its deliveries can hold.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::{Path, PathBuf},
};

use snapshot::{home::Home, progress::Progress};
use tables::database::Writer;

use super::{
    DeliveredPersons,
    delivered::{self, NoteId},
    entry_map, former, gaps,
    held::{Dependents, Reach},
    known::Known,
    list::{Entry, Erasure, ErasureList, database_name, tag},
    origin::{Exports, History},
    own_map::OwnTables,
    parts::{references_in, unlinked_part, visible_part},
    renamed,
    versions::{Shown, Trail},
    withheld,
};
use crate::{
    PrivacyError, Problem,
    subject::{
        StoredMap, TenantName, TenantScope, Who, failure, person::Person, search::Search,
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
    /// Ids that the tenant has in earlier deliveries.
    pub former_ids: Vec<String>,
    /// The operator says that the rows in doubt in its deliveries are the person's.
    pub is_confirmed: bool,
    pub reach: Reach,
}

/// Homes of the tenants that an erasure concerns, each with the reason if its list did not get the erasure.
pub type Forwarded = BTreeMap<PathBuf, Result<(), PrivacyError>>;

/// Entries for the homes of tenants. An error concerns only its home, and stops no erasure.
pub(super) struct Forwarding<'a> {
    addressees: &'a [Addressee],
    who: &'a Who,
    parcels: BTreeMap<PathBuf, Parcel>,
    failures: BTreeMap<PathBuf, PrivacyError>,
    /// Versions of the person in the deliveries from the current database.
    shown: BTreeMap<PathBuf, Shown>,
    /// Names of the rows that may be the person's, and stay in the current database.
    living: BTreeSet<String>,
    /// See [`Shown::obsolete`].
    obsolete: BTreeMap<PathBuf, BTreeSet<NoteId>>,
    /// Homes of the tenants that a request for another tenant concerns.
    pub(super) third_parties: BTreeSet<PathBuf>,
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
    pub(super) database: &'a mut dyn Writer,
    pub(super) person: &'a Person,
    /// The person in earlier erasures.
    pub(super) former: &'a Person,
    /// Versions from the last run of the request, and afterwards for the next one.
    pub(super) known: &'a mut Known,
    /// See [`Trail::follow`].
    pub(super) is_fully_known: bool,
    pub(super) progress: &'a Progress,
}

impl<'a> Forwarding<'a> {
    pub(super) fn new(addressees: &'a [Addressee], who: &'a Who) -> Self {
        Self {
            addressees,
            who,
            parcels: BTreeMap::new(),
            failures: BTreeMap::new(),
            shown: BTreeMap::new(),
            living: BTreeSet::new(),
            obsolete: BTreeMap::new(),
            third_parties: BTreeSet::new(),
        }
    }

    /// Prepares an entry for each tenant whose deliveries can hold erased rows of a database, or to which the request is limited.
    /// Returns a gap for each tenant with rows in doubt.
    pub(super) fn add(
        &mut self,
        mut before: Before<'_>,
        coverage: &Coverage,
        history: &History,
    ) -> Vec<Problem> {
        let name = database_name(before.database.description());
        let limit = coverage.scope.limit();
        let known = before.known.clone();
        let own = self.addressees.iter().filter(|one| one.database == name);
        let mut gaps = self.trace(&mut before, own.collect(), coverage);
        let mut by_column = BTreeMap::<_, Vec<&Addressee>>::new();
        for addressee in self.addressees.iter().filter(|one| one.database == name) {
            match limit {
                Some(limit) if coverage.is_same(limit, &addressee.tenant) => {
                    // Earlier deliveries can have rows that the application has deleted since.
                    let named = Person::named(self.who);
                    self.add_entry(&mut before, addressee, Some(named), Some(&addressee.tenant));
                }
                Some(limit) if !addressee.can_hold_rows_of(limit, coverage) => {}
                _ => (by_column.entry(addressee.tenant.column()).or_default()).push(addressee),
            }
        }
        for addressees in by_column.into_values() {
            // Without a result, each tenant gets a search of its own, and so its own error.
            if self.add_holders(&mut before, &addressees, limit).is_err() {
                for addressee in addressees {
                    if let Err(error) = self.add_holders(&mut before, &[addressee], limit) {
                        self.failures.insert(addressee.home.clone(), error);
                    }
                }
            }
        }
        // A database without a map can be this one under an earlier name.
        let mut unmapped = BTreeMap::<_, Vec<&Addressee>>::new();
        for one in self.addressees.iter().filter(|one| one.database != name) {
            if one
                .database
                .split_once('\0')
                .is_some_and(|(engine, name)| !history.has_map(engine, name))
            {
                unmapped.entry(&one.database).or_default().push(one);
            }
        }
        for addressees in unmapped.into_values() {
            gaps.extend(self.trace(&mut before, addressees.clone(), coverage));
            for old in addressees {
                let now = self
                    .addressees
                    .iter()
                    .find(|one| one.home == old.home && one.database == name);
                let addressee = Addressee {
                    tenant: now.unwrap_or(old).tenant.clone(),
                    ..old.clone()
                };
                self.add_entry(&mut before, &addressee, None, limit.map(|_| &old.tenant));
            }
        }
        gaps.extend(gaps::left_behind(&std::mem::take(&mut self.living)));
        if gaps.is_empty() {
            *before.known = known;
        }
        gaps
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

    pub(super) fn finish(mut self) -> Forwarded {
        for (home, ids) in self.obsolete {
            if self.parcels.contains_key(&home)
                && !self.failures.contains_key(&home)
                && let Err(cause) = delivered::remove(&home, &ids)
            {
                let error = unusable_notes(&home, &cause);
                self.failures.insert(home, error);
            }
        }
        let done = self.parcels.into_keys().map(|path| (path, Ok(())));
        let failed = (self.failures.into_iter()).map(|(path, error)| (path, Err(error)));
        done.chain(failed).collect()
    }

    /// Finds the person in the notes of those of some tenants that the request covers. Returns the gaps in their deliveries.
    fn trace(
        &mut self,
        before: &mut Before<'_>,
        mut noted: Vec<&Addressee>,
        coverage: &Coverage,
    ) -> Vec<Problem> {
        if let Some(limit) = coverage.scope.limit() {
            // The column of the tenant can have had another name.
            let named = self
                .addressees
                .iter()
                .filter(|one| coverage.is_same(limit, &one.tenant));
            let homes = BTreeSet::from_iter(named.map(|one| &one.home));
            noted.retain(|one| homes.contains(&one.home));
        }
        noted.retain(|one| !matches!(DeliveredPersons::path(&one.home).try_exists(), Ok(false)));
        self.shown.clear();
        if let Err(error) = self.follow(before, &noted, &coverage.scope) {
            for one in noted {
                self.failures
                    .insert(one.home.clone(), unusable_notes(&one.home, &error));
            }
        }
        self.shown
            .iter()
            .flat_map(|(home, shown)| gaps::delivered(home, shown))
            .collect()
    }

    fn follow(
        &mut self,
        before: &mut Before<'_>,
        addressees: &[&Addressee],
        scope: &TenantScope,
    ) -> Result<(), PrivacyError> {
        if addressees.is_empty() {
            return Ok(());
        }
        let database = Box::new(&mut *before.database);
        let mut search = Search::new(before.stored, database, scope, before.progress)?;
        let found = search.find(before.person.clone())?;
        // A tenant must not learn by its own request who the person is elsewhere.
        let mut person = if scope.limit().is_some() {
            visible_part(&mut search, &found)?
        } else {
            before.person.clone()
        };
        person.extend(Person::named(self.who));
        let mut known = before.known.clone();
        known.add_rows(&person);
        known.identifiers.extend(person.identifiers);
        if !self.who.is_from_tenant() {
            known.add_rows(before.former);
        }
        let mut trail = Trail::read(&mut search, &found, addressees, known)?;
        self.shown = trail.follow(before.is_fully_known);
        self.living.extend(trail.left_behind(&mut search, &found)?);
        self.living
            .extend(self.shown.values().flat_map(|shown| shown.living.clone()));
        for (home, cause) in trail.unread {
            let error = unusable_notes(&home, &cause);
            self.failures.insert(home, error);
        }
        *before.known = trail.known;
        Ok(())
    }

    /// Gives those of some tenants that hold or have held erased rows an entry with the same limit as that of the operator.
    fn add_holders(
        &mut self,
        before: &mut Before<'_>,
        addressees: &[&Addressee],
        limit: Option<&TenantName>,
    ) -> Result<(), PrivacyError> {
        for (addressee, held) in before.held_parts(addressees, limit)? {
            // An entry names the tenant of its limit, which a former holder need not know.
            if held.is_none() && limit.is_some() {
                continue;
            }
            self.add_entry(before, addressee, held, limit);
            (self.third_parties).extend(limit.map(|_| addressee.home.clone()));
        }
        Ok(())
    }

    /// `known` is `None` if no present row of the tenant concerns the person.
    fn add_entry(
        &mut self,
        before: &mut Before<'_>,
        addressee: &Addressee,
        known: Option<Person>,
        limit: Option<&TenantName>,
    ) {
        let home = &addressee.home;
        let nothing = Shown::default();
        let shown = self.shown.get(home).unwrap_or(&nothing);
        if known.is_none() && shown.rows.is_empty() && shown.identifiers.is_empty() {
            return;
        }
        let erasures = before.erasures_for(addressee, known, shown, limit);
        if !shown.obsolete.is_empty() {
            self.obsolete
                .entry(home.clone())
                .or_default()
                .extend(&shown.obsolete);
        }
        let packed = erasures.and_then(|erasures| {
            for mut erasure in erasures {
                self.pack(before, addressee, &erasure)?;
                if limit == Some(&addressee.tenant) {
                    for id in &addressee.former_ids {
                        erasure.tenant = Some(addressee.tenant.with_value(id));
                        self.pack(before, addressee, &erasure)?;
                    }
                }
            }
            Ok(())
        });
        if let Err(error) = packed {
            self.failures.insert(addressee.home.clone(), error);
        }
    }

    fn pack(
        &mut self,
        before: &Before<'_>,
        addressee: &Addressee,
        erasure: &Erasure,
    ) -> Result<(), PrivacyError> {
        if erasure.person.is_empty() {
            return Ok(());
        }
        let home = Home::open(&addressee.home)?;
        let recipients = home.default_recipients()?;
        let mut entry = Entry::new(before.database.description(), erasure, &recipients)?;
        entry.source = tag(addressee.database.as_bytes());
        let parcel = self.parcels.entry(addressee.home.clone());
        let parcel = parcel.or_insert_with(|| Parcel {
            // The time matters only if the clock has gone back, so a damaged store is no reason to leave the entry out.
            newest_ms: History::read(&home, before.stored.engines)
                .map_or(0, |history| history.newest_ms),
            home,
            entries: Vec::new(),
        });
        parcel.entries.push(entry);
        Ok(())
    }
}

impl Addressee {
    /// Returns true if the deliveries can have rows of another tenant.
    fn can_hold_rows_of(&self, other: &TenantName, coverage: &Coverage) -> bool {
        let twin = |column: &str| TenantName::Key {
            column: column.to_owned(),
            value: other.value().to_owned(),
        };
        let is_same_kind = |column| coverage.is_same(other, &twin(column));
        self.reach.has_foreign_rows && self.tenant.column().is_some_and(is_same_kind)
    }
}

impl Before<'_> {
    fn search(&mut self, tenant: &TenantName) -> Result<Search<'_>, PrivacyError> {
        let scope = TenantScope::One(tenant.clone());
        let database = Box::new(&mut *self.database);
        Search::new(self.stored, database, &scope, self.progress)
    }

    /// Returns for each of some tenants the references that its rows contain, if it holds erased rows. All have names of
    /// the same kind, which need not be the kind that the map knows.
    fn held_parts<'t>(
        &mut self,
        addressees: &[&'t Addressee],
        limit: Option<&TenantName>,
    ) -> Result<Vec<(&'t Addressee, Option<Person>)>, PrivacyError> {
        let (person, stored, first) = (self.person.clone(), self.stored, &addressees[0].tenant);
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
    fn erasures_for(
        &mut self,
        addressee: &Addressee,
        known: Option<Person>,
        shown: &Shown,
        limit: Option<&TenantName>,
    ) -> Result<Vec<Erasure>, PrivacyError> {
        let tenant = &addressee.tenant;
        let is_holder = known.is_some();
        let mut person = known.unwrap_or_default();
        // The tenant that received a request knows the name in it.
        let named = (limit == Some(tenant)).then(|| person.clone());
        let (whole, stored) = (self.person.clone(), self.stored);
        let mut search = self.search(tenant)?;
        let found = search.find(whole)?;
        if is_holder && limit.is_none_or(|limit| limit == tenant) {
            person.extend(visible_part(&mut search, &found)?);
        }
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
        for by_table in [&mut person.traces.keys, &mut person.traces.left] {
            by_table.retain(|table, _| tables.has(table));
        }
        let main = Erasure {
            map: tables.reduce_map(&entry_map::encode(stored, &search)?)?,
            tables: tables.names(),
            person,
            exports: Exports::default(),
            tenant: limit.cloned(),
        };
        let old = Vec::from_iter(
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
        all.extend(renamed);
        all.push(main);
        Ok(all)
    }
}

fn unusable_notes(home: &Path, cause: &dyn Display) -> PrivacyError {
    failure(
        format!(
            "cannot use {}: {cause}",
            DeliveredPersons::path(home).display()
        ),
        "check the permissions of the file, or replace it with a copy",
    )
}
