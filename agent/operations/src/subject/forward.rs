//! Tells the hosted tenants of an erasure, so that restores of their deliveries leave the person out too.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::{Path, PathBuf},
};

use common::{Error, Session, export::binding, text::Printable};
use delivery::{
    Account, DeliveryError,
    account::{Binding, Reaches},
    homes,
    roster::{Cause, Roster},
};
use persons::{Addressee, Forwarded, Published, StoredMap, TenantName};
use snapshot::home::{Home, lacks_recipients};
use tlog::LogError;

/// Maximum number of tenants that the warning about deliveries without notes names.
const NAMED_TENANTS_MAX: usize = 5;

/// The tenants that have got deliveries from a server's home.
#[derive(Default)]
pub(super) struct Tenants {
    pub(super) addressees: Vec<Addressee>,
    /// Homes whose logs have got the erasure, or whose mirrors must close because there is no key for it.
    pub(super) told: Vec<PathBuf>,
    /// Names of the tenants whose logs have got the erasure.
    pub(super) names: Vec<String>,
    bindings: BTreeMap<PathBuf, Binding>,
    /// Names of the tenants whose lists have the erasure, but whose logs wait for the confirmation of a restore.
    paused: Vec<String>,
    /// Homes whose deliveries the request covers, whether they get the erasure or not.
    covered: BTreeSet<PathBuf>,
    /// Names of their tenants, if they have deliveries without notes.
    pub(super) unnoted: Vec<String>,
    /// Tenants that may lack the erasure, each with the reason.
    failures: Vec<(String, Error)>,
}

impl Tenants {
    /// Never fails: the person's rows must be erased in any case.
    pub(super) fn read(home: &Home) -> Self {
        let list = || -> Result<_, DeliveryError> {
            // A server creates the directory with its first tenant.
            let directory = homes::directory(home.path(), None)?;
            let directory = directory.filter(|path| !matches!(path.try_exists(), Ok(false)));
            directory.map_or(Ok(Vec::new()), |directory| homes::list(&directory))
        };
        let mut tenants = Self::default();
        let all = list().unwrap_or_else(|error| {
            let whom = "the tenants".to_owned();
            tenants.failures.push((whom, error.into()));
            Vec::new()
        });
        for hosted in all {
            // If this fails, so does each read below.
            let _visit = store::backing::visit(&hosted.path);
            if hosted
                .state
                .as_ref()
                .is_ok_and(|state| !state.selections.is_empty())
            {
                tenants.covered.insert(hosted.path.clone());
            }
            match hosted
                .state
                .and_then(|state| Ok((state, Binding::of_home(&hosted.path)?)))
            {
                // An erasure by the id of this tenant can describe a person of another customer.
                Ok((state, binding)) if binding.loss.is_some() => {
                    if state.left().is_none() && !state.selections.is_empty() {
                        let error = Error::failed("its id no longer leads to its row");
                        tenants
                            .failures
                            .push((format!("the tenant {}", hosted.name), error));
                    }
                }
                Ok((state, binding)) => {
                    // The tenant still gets the erasure of its own rows.
                    let reaches = Reaches::read(&hosted.path).unwrap_or_else(|error| {
                        let whom = format!("the tenant {}", hosted.name);
                        tenants.failures.push((whom, error.into()));
                        Reaches::default()
                    });
                    let addressees = state.selections.into_iter().map(|selection| Addressee {
                        home: hosted.path.clone(),
                        reach: reaches.of(&selection.database),
                        database: selection.database,
                        tenant: selection.tenant,
                        former_ids: binding.former_ids.clone(),
                        is_confirmed: false,
                    });
                    tenants.addressees.extend(addressees);
                    if binding.rows.is_empty()
                        || binding.rows.values().any(|row| row.mark.column.is_some())
                    {
                        tenants.bindings.insert(hosted.path, binding);
                    }
                }
                Err(error) => {
                    let whom = format!("the tenant {}", hosted.name);
                    tenants.failures.push((whom, error.into()));
                }
            }
        }
        if let Err(error) = tenants.add_lost(home) {
            tenants
                .failures
                .push(("the tenants".to_owned(), error.into()));
        }
        tenants
    }

    /// Takes the rows in doubt in the deliveries of a tenant for the person's.
    pub(super) fn confirm(&mut self, name: &str) -> Result<(), Error> {
        let mut is_known = false;
        for one in self
            .addressees
            .iter_mut()
            .filter(|one| name_of(&one.home) == name)
        {
            one.is_confirmed = true;
            is_known = true;
        }
        if is_known {
            return Ok(());
        }
        Err(
            Error::usage(format!("no tenant with deliveries has the name {name:?}"))
                .with_hint("nothing was erased; `souverain tenant list` shows the names"),
        )
    }

    /// Adds a failure for each tenant with deliveries that only the roster still knows.
    fn add_lost(&mut self, home: &Home) -> Result<(), DeliveryError> {
        let Some(roster) = Roster::current(home.path())? else {
            return Ok(());
        };
        for tenant in roster.tenants()? {
            if matches!(tenant.defect, Some(Cause::HomeGone | Cause::AccountGone))
                && tenant.plans.iter().any(|plan| plan.deliveries > 0)
            {
                let error = Error::failed("its home or its account is gone");
                self.failures
                    .push((format!("the tenant {}", tenant.name), error));
            }
        }
        Ok(())
    }

    /// Leaves out the tenants whose ids have gone to other customers since the last round.
    pub(super) fn drop_replaced(&mut self, session: &Session, maps: &[StoredMap]) {
        // The erasure itself reports a database or a column that cannot be read.
        let search = |stored: &StoredMap| self.find_replaced(session, stored).ok();
        let has_tenants = self
            .addressees
            .iter()
            .any(|one| self.bindings.contains_key(&one.home));
        let found = maps.iter().filter(|_| has_tenants).filter_map(search);
        let replaced = BTreeSet::from_iter(found.flatten());
        self.addressees.retain(|one| !replaced.contains(&one.home));
        for home in replaced {
            let error = Error::failed("its id no longer leads to its row");
            self.failures
                .push((format!("the tenant {}", name_of(&home)), error));
        }
    }

    /// Returns the homes of the tenants whose ids lead to other rows in the database of a map.
    fn find_replaced(&self, session: &Session, stored: &StoredMap) -> Result<Vec<PathBuf>, Error> {
        let mut database = stored.open()?;
        let source = &database.description().source;
        let name = format!("{}\0{}", source.engine, source.name);
        let address = binding::database_name(&database.description().identity);
        let mut bound = Vec::new();
        let mut unbound = Vec::new();
        for one in &self.addressees {
            let Some(mut known) = self.bindings.get(&one.home).cloned() else {
                continue;
            };
            // An erasure finds its tenants by the name of the database, so also at an address that no run has read yet.
            if one.database == name && known.mark("", &address).is_none() {
                let addresses =
                    BTreeSet::from_iter(known.rows.values().map(|row| row.database.clone()));
                if addresses.len() == 1 {
                    for row in known.rows.values_mut() {
                        row.database.clone_from(&address);
                    }
                } else {
                    unbound.push((&one.tenant, one.home.as_path()));
                }
            }
            bound.push((one, known));
        }
        let marks = Vec::from_iter(bound.iter().map(|(one, known)| (&one.tenant, known)));
        let changed = binding::replaced(session, &mut *database, &stored.map, &marks)?;
        let mut found = Vec::from_iter(changed.into_iter().map(|at| bound[at].0.home.clone()));
        let late = binding::replaced_unbound(session, &mut *database, &stored.map, &unbound);
        found.extend(
            late.unwrap_or_default()
                .into_iter()
                .map(|at| unbound[at].1.to_path_buf()),
        );
        Ok(found)
    }

    /// Forgets the failures of the homes that would get no entry even if they were intact: the request is limited to another,
    /// intact tenant, and their own files show that they never had its id or rows of others.
    pub(super) fn excuse_others(&mut self, home: &Home, limit: Option<&TenantName>) {
        let Some(TenantName::Key { value, .. }) = limit else {
            return;
        };
        if self.failures.is_empty()
            || self
                .addressees
                .iter()
                .all(|one| one.tenant.value() != value.as_str())
        {
            return;
        }
        let Ok(Some(roster)) = Roster::current(home.path()) else {
            return;
        };
        let differs = |id: &String| bare_id(id) != bare_id(value);
        let mut is_excused = BTreeMap::new();
        for tenant in roster.tenants().unwrap_or_default() {
            let whom = format!("the tenant {}", name_of(&tenant.path));
            *is_excused.entry(whom).or_insert(true) &= tenant.id.as_ref().is_some_and(differs)
                && Reaches::read(&tenant.path).is_ok_and(|all| !all.may_have_foreign_rows())
                && Binding::of_home(&tenant.path)
                    .is_ok_and(|own| own.former_ids.iter().all(differs));
        }
        self.failures
            .retain(|(whom, _)| is_excused.get(whom) != Some(&true));
    }

    /// Narrows the covered homes to those that can have rows of one tenant.
    pub(super) fn cover_only(&mut self, limit: &TenantName) {
        let holders = self.addressees.iter().filter(|one| {
            one.reach.has_foreign_rows
                || one.tenant.value() == limit.value()
                || one.former_ids.iter().any(|id| id == limit.value())
        });
        self.covered = holders.map(|one| one.home.clone()).collect();
    }

    /// Offers the changed lists to the nodes of their tenants.
    pub(super) fn publish(&mut self, session: &Session, forwarded: Forwarded) -> Published {
        let mut reached = BTreeSet::new();
        for (path, recorded) in forwarded {
            let _visit = store::backing::visit(&path);
            let name = name_of(&path);
            match (recorded.map_err(Error::from)).and_then(|()| publish(session, &path)) {
                Ok(false) => {
                    self.paused.push(name);
                    reached.insert(path);
                }
                Ok(true) => {
                    self.names.push(name);
                    reached.insert(path.clone());
                    self.told.push(path);
                }
                Err(error) => {
                    self.failures.push((format!("the tenant {name}"), error));
                    self.told.extend(lacks_recipients(&path).then_some(path));
                }
            }
        }
        let unnoted = self.find_unnoted(session, &reached);
        Published {
            reached,
            unnoted,
            is_complete: self.failures.is_empty(),
        }
    }

    /// Gives a dry run the warning about deliveries without notes.
    pub(super) fn preview(
        mut self,
        session: &Session,
        limit: Option<&TenantName>,
    ) -> Result<(), Error> {
        if let Some(limit) = limit {
            self.cover_only(limit);
        }
        self.find_unnoted(session, &BTreeSet::new());
        self.warn_of_unnoted(session)
    }

    /// Records the tenants that have deliveries without notes. Returns the tables of these deliveries for the `reached` homes.
    fn find_unnoted(
        &mut self,
        session: &Session,
        reached: &BTreeSet<PathBuf>,
    ) -> BTreeMap<PathBuf, BTreeSet<BTreeSet<String>>> {
        let mut unnoted = BTreeMap::new();
        for path in reached.union(&self.covered) {
            let lists = unnoted_tables(session, path).unwrap_or_else(|_| {
                // A delivery of which nothing is known lists no tables. An unreadable reach is already a failure.
                let may_exist = Reaches::read(path).is_ok_and(|all| all.may_lack_notes());
                may_exist.then(BTreeSet::new).into_iter().collect()
            });
            if !lists.is_empty() {
                self.unnoted.push(name_of(path));
                if reached.contains(path) {
                    unnoted.insert(path.clone(), lists);
                }
            }
        }
        unnoted
    }

    fn warn_of_unnoted(&self, session: &Session) -> Result<(), Error> {
        if !self.unnoted.is_empty() {
            let text = format!(
                "the server cannot know whether, and with which identifiers, the person is in the deliveries that an earlier release made for {}; \
                 ask the person, or look into your own snapshots; if the person had another identifier or another tenant then, \
                 erase that too, with `--tenant` or `--tenant-schema`",
                count_and_names(&self.unnoted)
            );
            session.warn("personal-data", Printable(&text))?;
        }
        Ok(())
    }

    pub(super) fn report_failures(&self, session: &Session) -> Result<(), Error> {
        self.warn_of_unnoted(session)?;
        if !self.paused.is_empty() {
            let text = format!(
                "these tenants get the erasure as soon as `souverain tenant confirm-restore` has ended their pause: {}",
                self.paused.join(", ")
            );
            session.warn("erasure-waits", Printable(&text))?;
        }
        (self.failures.iter()).try_for_each(|(whom, error)| warn(session, whom, error))
    }
}

/// Returns the name of the tenant of a hosted home.
pub(super) fn name_of(home: &Path) -> String {
    home.file_name().unwrap_or_default().display().to_string()
}

/// Returns the number of some tenants and the first names, such as `2 tenants: acme, birch`.
pub(super) fn count_and_names(names: &[String]) -> String {
    let count = names.len();
    let first = names[..count.min(NAMED_TENANTS_MAX)].join(", ");
    if count == 1 {
        format!("1 tenant: {first}")
    } else if count <= NAMED_TENANTS_MAX {
        format!("{count} tenants: {first}")
    } else {
        format!(
            "{count} tenants: {first} and {} more",
            count - NAMED_TENANTS_MAX
        )
    }
}

fn unnoted_tables(session: &Session, path: &Path) -> Result<BTreeSet<BTreeSet<String>>, Error> {
    let home = Home::open(path)?;
    Ok(Account::new(&home, session.id.into_bytes()).unnoted_tables()?)
}

/// Returns an id without all that can differ between two spellings of one number or UUID.
fn bare_id(id: &str) -> String {
    id.to_lowercase()
        .replace(|one: char| one == '0' || !one.is_alphanumeric(), "")
}

/// Returns false if the tenant is paused.
fn publish(session: &Session, path: &Path) -> Result<bool, Error> {
    let home = Home::open(path)?;
    delivery::state::ask_for_hosted(path, session.id.into_bytes());
    match Account::new(&home, session.id.into_bytes()).publish_erasures() {
        Ok(()) => Ok(true),
        Err(DeliveryError::Log(LogError::Paused)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn warn(session: &Session, whom: &str, error: impl Display) -> Result<(), Error> {
    let text = format!(
        "cannot pass the erasure on to {whom}: {error}; restores of earlier deliveries can bring the person back; \
         remove the cause (see `souverain status`), and erase again with the same options; for deliveries of earlier releases, also repeat the command with `--tenant` or `--tenant-schema`"
    );
    session.warn("erasure-not-forwarded", Printable(&text))
}
