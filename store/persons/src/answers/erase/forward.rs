//! Passes an erasure on to the tenants that get deliveries, through the lists of their hosted homes.
//!
//! A tenant can decrypt its entry, so the entry describes only rows and tables that its deliveries can hold.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::{Path, PathBuf},
};

use snapshot::home::Home;
use tables::schema::Schema;

use super::{
    DeliveredPersons,
    before::Before,
    delivered::{self, Note, NoteId},
    former, gaps,
    held::Reach,
    list::{Entry, Erasure, ErasureList, database_name, tag},
    origin::History,
    parts::visible_part,
    unnoted::Described,
    versions::{Shown, Trail},
};
use crate::{
    TenantName, TenantScope, Who, failure,
    finding::{
        person::{Digest, Person},
        search::Search,
        tenants::Coverage,
    },
};
use owners::{PrivacyError, Problem};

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

/// Result of offering the changed lists to their tenants.
pub struct Published {
    /// Homes whose tenants get the erasure without another command.
    pub reached: BTreeSet<PathBuf>,
    /// For these homes, the names of the tables in each delivery without notes.
    pub unnoted: BTreeMap<PathBuf, BTreeSet<BTreeSet<String>>>,
    /// False if any tenant may lack the erasure.
    pub is_complete: bool,
}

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
    /// See [`Shown::rivals`]. Only those of the current database.
    rivals: Vec<Note>,
    /// Tenants of the current database under the names of columns that it no longer has.
    outdated: Vec<&'a Addressee>,
    /// Homes that must get an entry, in this run or since an earlier one.
    pub(super) owed: BTreeSet<PathBuf>,
    described: Vec<(PathBuf, Described)>,
    /// Homes with a delivery that has no notes and lacks her table, in this run or in an earlier one.
    pub(super) missed: BTreeSet<PathBuf>,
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

impl<'a> Forwarding<'a> {
    pub(super) fn new(addressees: &'a [Addressee], who: &'a Who) -> Self {
        Self {
            addressees,
            who,
            parcels: BTreeMap::new(),
            failures: BTreeMap::new(),
            shown: BTreeMap::new(),
            living: BTreeSet::new(),
            rivals: Vec::new(),
            outdated: Vec::new(),
            owed: BTreeSet::new(),
            described: Vec::new(),
            missed: BTreeSet::new(),
            obsolete: BTreeMap::new(),
            third_parties: BTreeSet::new(),
        }
    }

    /// Returns the identifiers that the person has in the notes of a database, but no longer in its rows.
    pub(super) fn earlier_identifiers(
        mut self,
        mut before: Before<'_>,
        coverage: &Coverage,
    ) -> BTreeSet<Digest> {
        let name = database_name(before.database.description());
        let own = self.addressees.iter().filter(|one| one.database == name);
        self.trace(&mut before, own.collect(), coverage);
        &before.known.identifiers_of(true) - &before.known.identifiers
    }

    /// Keeps the operator's own entry for the current database from taking the rivals that the notes have shown.
    pub(super) fn spare_rivals(&self, person: &mut Person) {
        if self.addressees.iter().any(|one| one.is_confirmed) {
            former::trust_keys(person);
        }
        for note in &self.rivals {
            former::spare_key(person, note);
        }
    }

    /// Returns the tenants of a database under names that still fit it. A tenant without such a name is a failure.
    fn current(&mut self, before: &Before<'_>, coverage: &Coverage) -> Vec<&'a Addressee> {
        let description = before.database.description();
        let name = database_name(description);
        // The erasure itself reports a schema that cannot be read.
        let schema = Schema::read(description).ok();
        let exists = |(schema, column): (&Schema, &str)| {
            schema.find_column(column).is_ok()
                || schema
                    .tables
                    .iter()
                    .any(|table| table.column(column).is_ok())
        };
        let own = self.addressees.iter().filter(|one| one.database == name);
        let (current, outdated): (Vec<_>, Vec<_>) =
            own.partition(|one| schema.as_ref().zip(one.tenant.column()).is_none_or(exists));
        for old in &outdated {
            let may_be_meant = coverage.scope.limit().is_none_or(|limit| {
                old.reach.has_foreign_rows
                    || limit.value() == old.tenant.value()
                    || !current
                        .iter()
                        .any(|one| coverage.is_same(limit, &one.tenant))
            });
            if may_be_meant && current.iter().all(|one| one.home != old.home) {
                let error = failure(
                    format!(
                        "the column of `{}` is gone, and it has no delivery by a new one yet",
                        old.tenant
                    ),
                    "run its plan with the new column",
                );
                self.failures.insert(old.home.clone(), error);
            }
        }
        self.outdated = outdated;
        current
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
        self.rivals.clear();
        let current = self.current(&before, coverage);
        let mut gaps = self.trace(&mut before, current.clone(), coverage);
        let mut by_column = BTreeMap::<_, Vec<&Addressee>>::new();
        for &addressee in &current {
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
                let now = current.iter().copied().find(|one| one.home == old.home);
                let addressee = Addressee {
                    tenant: now.unwrap_or(old).tenant.clone(),
                    ..old.clone()
                };
                self.add_entry(&mut before, &addressee, None, limit.map(|_| &old.tenant));
            }
        }
        gaps.extend(gaps::left_behind(&std::mem::take(&mut self.living)));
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

    /// Publishes the lists, and only then removes the notes that a second run would need. Returns the gaps.
    pub(super) fn finish(&mut self, publish: impl FnOnce(Forwarded) -> Published) -> Vec<Problem> {
        let done = self.parcels.keys().map(|path| (path.clone(), Ok(())));
        let failed = std::mem::take(&mut self.failures)
            .into_iter()
            .map(|(path, error)| (path, Err(error)));
        let Published {
            reached,
            unnoted,
            is_complete,
        } = publish(done.chain(failed).collect());
        self.owed.retain(|home| !reached.contains(home));
        let mut gaps = if is_complete {
            Vec::from_iter(self.owed.iter().map(|home| gaps::owed(home)))
        } else {
            vec![gaps::not_forwarded()]
        };
        for (home, described) in &self.described {
            let own = self.addressees.iter().filter(|one| one.home == *home);
            let databases = BTreeSet::from_iter(own.map(|one| &one.database));
            let mut lists = unnoted.get(home).into_iter().flatten();
            if lists.any(|tables| described.misses(tables, databases.len() > 1)) {
                self.missed.insert(home.clone());
            }
        }
        gaps.extend(self.missed.iter().map(|home| gaps::unnoted(home)));
        for (home, ids) in &self.obsolete {
            if reached.contains(home)
                && let Err(cause) = delivered::remove(home, ids)
            {
                gaps.push(gaps::notes(&DeliveredPersons::path(home), &cause));
            }
        }
        gaps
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
        noted.retain(|one| DeliveredPersons::may_exist(&one.home));
        self.shown.clear();
        if let Err(error) = self.follow(before, &noted, &coverage.scope) {
            if noted.is_empty() {
                return vec![Problem::new(
                    format!("the search for earlier identifiers failed: {error}"),
                    gaps::AGAIN,
                )];
            }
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
        if addressees.is_empty() && before.known.elsewhere.is_empty() {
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
        self.rivals
            .extend(self.shown.values().flat_map(|shown| shown.rivals.clone()));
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
        let outdated = self.outdated.iter().filter(|one| one.home == *home);
        let mut names = BTreeSet::new();
        for tenant in outdated.map(|one| &one.tenant).chain([&addressee.tenant]) {
            names.insert(tenant.clone());
            names.extend(addressee.former_ids.iter().map(|id| tenant.with_value(id)));
        }
        names.remove(&addressee.tenant);
        let packed = erasures.and_then(|(erasures, described)| {
            self.described.push((home.clone(), described));
            for mut erasure in erasures {
                self.pack(before, addressee, &erasure)?;
                if limit == Some(&addressee.tenant) {
                    for name in &names {
                        erasure.tenant = Some(name.clone());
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
        self.owed.insert(addressee.home.clone());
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

fn unusable_notes(home: &Path, cause: &dyn Display) -> PrivacyError {
    failure(
        format!(
            "cannot use {}: {cause}",
            DeliveredPersons::path(home).display()
        ),
        "check the permissions of the file, or replace it with a copy",
    )
}
