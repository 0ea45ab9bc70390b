//! Finds the homes of tenants, and reads their settings and plans again whenever the files change.

pub(crate) mod access;
pub(crate) mod databases;
mod digests;
pub(crate) mod figures;
mod settings;

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

pub(crate) use delivery::homes::REMOVED;
use delivery::{
    account::State, roster::Roster, rounds::audit::watch, rounds::gossip, subscription,
};
use snapshot::name::Name;
use store::{
    backing::{self, Visit},
    file_lock::FileLock,
    private_file,
};
use system::Status;

use self::digests::{Digests, Extract};
pub(crate) use self::settings::refuse_password;
pub use self::settings::{Maintenance, Quota, TenantSettings};
use crate::{
    Failure, ServeError,
    config::read_text,
    database::lock,
    error::{Missing, Refusal, Result, at, not_found},
    plans::{self, Plan},
};

/// Name of the home of the server as a tenant. Beside a directory of tenants, the home is one only if it has plans or subscriptions.
pub(crate) const OWN_TENANT: &str = "default";
/// File of a home with the requests of persons.
pub(crate) const REGISTER: &str = "subjects/requests.json";

/// Home with its settings at one time.
///
/// In a shared state, a tenant from [`Tenants::find`] keeps its home in the cache. One from a list needs [`Tenant::visit`].
#[derive(Clone, Debug, Default)]
pub struct Tenant {
    pub name: String,
    pub home: PathBuf,
    pub settings: TenantSettings,
    pub plans: BTreeMap<String, Plan>,
    pub has_identity: bool,
    /// False until a tenant that was added without a key has subscribed.
    pub has_key: bool,
    /// State of the deliveries to this tenant.
    pub account: State,
    /// True if the home of the server gets deliveries or rounds from other servers.
    pub(crate) has_subscriptions: bool,
    /// Reason for which the settings or the plans cannot be read. No job of such a tenant starts.
    pub problem: Option<Failure>,
    pub(crate) stamps: Vec<Stamp>,
    /// Revision of the home in a shared state. Its files can lag behind until the next refresh.
    pub(crate) revision: Option<u64>,
    /// Present if the tenant lacks the visit that its home needs.
    pub(crate) extract: Option<Extract>,
    pub(crate) _visit: Visit,
}

/// Value that changes with a file.
pub(crate) type Stamp = Option<(u64, u64, i64, u32)>;

pub(crate) fn stamps(home: &Path, files: &[&str]) -> Vec<Stamp> {
    let stamp = |found: Status| {
        (
            found.inode,
            found.size,
            found.changed.seconds,
            found.changed.nanos,
        )
    };
    files
        .iter()
        .map(|file| Status::of(home.join(file)).ok().map(stamp))
        .collect()
}

/// Waits for the lock of a file. Its holders only edit settings.
pub(crate) fn lock_file(path: &Path) -> Result<FileLock> {
    FileLock::wait(path).map_err(at(path))
}

/// All homes that a server serves.
pub struct Tenants {
    /// Home of the server itself.
    pub(crate) own_home: PathBuf,
    pub(crate) directory: Option<PathBuf>,
    /// None of these holds a visit.
    loaded: Mutex<HashMap<String, Arc<Tenant>>>,
    listing: Mutex<()>,
    pub(crate) roster: Mutex<Option<Roster>>,
}

impl Tenants {
    pub(crate) fn new(own_home: PathBuf, directory: Option<PathBuf>) -> Self {
        Self {
            own_home,
            directory,
            loaded: Mutex::default(),
            listing: Mutex::default(),
            roster: Mutex::default(),
        }
    }

    /// Returns one tenant or all, as far as `is_wanted` accepts their names, in the order of the names.
    pub(crate) fn matching<'a>(
        &'a self,
        only: Option<&str>,
        is_wanted: impl Fn(&str) -> bool + 'a,
    ) -> Result<Box<dyn Iterator<Item = Arc<Tenant>> + 'a>> {
        if let Some(digests) = self.digests() {
            let mut all = Vec::from_iter(self.peek(only.unwrap_or(OWN_TENANT))?);
            all.retain(|tenant| is_wanted(&tenant.name));
            if only.is_none() {
                all.extend(digests.matching(|name| is_hosted(name) && is_wanted(name))?);
                all.sort_by(|a, b| a.name.cmp(&b.name));
            }
            return Ok(Box::new(all.into_iter()));
        }
        let mut names = vec![only.unwrap_or(OWN_TENANT).to_owned()];
        if let (None, Some(directory)) = (only, &self.directory) {
            let entries = fs::read_dir(directory).map_err(at(directory))?;
            names.extend(entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()));
            names.sort();
            names.dedup();
        }
        let wanted = names.into_iter().filter(move |name| is_wanted(name));
        Ok(Box::new(wanted.filter_map(|name| self.find(&name).ok())))
    }

    /// Returns all tenants in the order of their names.
    pub fn all(&self) -> Result<Vec<Arc<Tenant>>> {
        Ok(self.matching(None, |_| true)?.collect())
    }

    /// Returns all tenants. Those of a shared state can be outdated, because this fetches no changed home.
    pub(crate) fn last_known(&self) -> Result<Vec<Arc<Tenant>>> {
        let Some(digests) = self.digests() else {
            return self.all();
        };
        let mut all = digests.last_known()?;
        all.extend(self.peek(OWN_TENANT)?);
        Ok(all)
    }

    /// Returns a tenant like a list does, without a visit. An error does not mean that the tenant is missing.
    pub fn peek(&self, name: &str) -> Result<Option<Arc<Tenant>>> {
        match self.digests() {
            Some(digests) if is_hosted(name) => digests.one(name),
            _ => if_found(self.find(name)),
        }
    }

    pub fn find(&self, name: &str) -> Result<Arc<Tenant>> {
        let home = match &self.directory {
            Some(directory) if is_hosted(name) => directory.join(name),
            directory
                if name == OWN_TENANT
                    && (directory.is_none()
                        || self.own_home.join(plans::FILE).exists()
                        || follows_an_operator(&self.own_home)) =>
            {
                self.own_home.clone()
            }
            _ => return Err(not_found(Missing::Tenant)),
        };
        self.load(name, home)
    }

    /// Returns true if there is such a tenant. Caches no home, not even a changed one.
    pub(crate) fn exists(&self, name: &str) -> Result<bool> {
        Ok(match self.digests() {
            Some(all) if is_hosted(name) => {
                all.backing.revision(&all.directory.join(name))?.is_some()
            }
            _ => self.peek(name)?.is_some(),
        })
    }

    /// Makes the home of the server a tenant, by an empty file of plans.
    pub(crate) fn include_own(&self) -> Result<()> {
        if self.peek(OWN_TENANT)?.is_some() {
            return Ok(());
        }
        // Without the lock, the empty file could replace the first plan of another server.
        let _lock = lock_file(&self.own_home.join("plans.lock"))?;
        let path = self.own_home.join(plans::FILE);
        private_file()
            .create(true)
            .truncate(false)
            .open(&path)
            .map(drop)
            .map_err(at(&path))
    }

    /// Deletes what a shared state remembers of homes that are gone.
    pub(crate) fn clean_up(&self) -> Result<()> {
        self.digests().map_or(Ok(()), |digests| digests.clean_up())
    }

    fn digests(&self) -> Option<Digests<'_>> {
        let directory = self.directory.as_deref()?;
        Some(Digests {
            tenants: self,
            backing: backing::of(directory)?,
            directory,
        })
    }

    /// Returns a tenant like [`Tenants::find`], or the home of the server even if it is no tenant.
    pub(crate) fn find_or_own(&self, name: &str) -> Result<Arc<Tenant>> {
        match name {
            OWN_TENANT => self.load(name, self.own_home.clone()),
            _ => self.find(name),
        }
    }

    /// Returns the tenants whose homes were moved out of the way. Each has the name of its new directory.
    fn removed(&self) -> Result<Vec<Arc<Tenant>>> {
        if let Some(digests) = self.digests() {
            return digests.removed();
        }
        let directory = self.directory.iter().map(|all| all.join(REMOVED));
        let entries = directory.flat_map(fs::read_dir).flatten().flatten();
        let load = |entry: fs::DirEntry| {
            let name = format!("{REMOVED}/{}", entry.file_name().display());
            self.load(&name, entry.path()).ok()
        };
        Ok(entries.filter_map(load).collect())
    }

    pub(crate) fn load(&self, name: &str, home: PathBuf) -> Result<Arc<Tenant>> {
        let revision = backing::of(&home).map_or(Ok(None), |backing| backing.revision(&home))?;
        let visit = backing::visit(&home)?;
        let may_keep = name == OWN_TENANT || backing::of(&home).is_none();
        let stamps = stamps(
            &home,
            &[
                "node.key",
                "identity.txt",
                settings::FILE,
                "quota",
                plans::FILE,
                "recipients.txt",
                "delivery/account.json",
            ],
        );
        let follows = || gossip::followed(&home).is_ok_and(|logs| !logs.is_empty());
        let has_subscriptions = name == OWN_TENANT && (follows_an_operator(&home) || follows());
        if stamps[0].is_none() {
            lock(&self.loaded).remove(name);
            return Err(not_found(Missing::Tenant));
        }
        if let Some(tenant) = lock(&self.loaded).get(name).filter(|tenant| {
            may_keep
                && tenant.revision == revision
                && tenant.stamps == stamps
                && tenant.has_subscriptions == has_subscriptions
        }) {
            return Ok(tenant.clone());
        }
        let settings = TenantSettings::read(&home);
        let plans = read_text(&home.join(plans::FILE)).and_then(|text| plans::parse(&text));
        let account = match State::read(&home).map_err(ServeError::from) {
            Err(error) if error.is_outage() => return Err(error),
            read => read,
        };
        let tenant = Arc::new(Tenant {
            name: name.to_owned(),
            has_key: !snapshot::home::lacks_recipients(&home),
            home,
            problem: settings
                .as_ref()
                .err()
                .or(plans.as_ref().err())
                .or(account.as_ref().err())
                .map(ServeError::failure),
            settings: settings.unwrap_or_default(),
            plans: plans.unwrap_or_default(),
            account: account.unwrap_or_default(),
            has_subscriptions,
            has_identity: stamps[1].is_some(),
            stamps,
            revision,
            extract: None,
            _visit: visit,
        });
        // The cause of a problem can end without a change of the files.
        if may_keep && tenant.problem.is_none() {
            lock(&self.loaded).insert(name.to_owned(), tenant.clone());
        }
        Ok(tenant)
    }
}

impl Tenant {
    /// Keeps the home in the cache of a shared state, so that its files can be used.
    pub fn visit(&self) -> Result<Visit> {
        Ok(backing::visit(&self.home)?)
    }

    /// Returns the text of a last run or of the recent databases. Needs no visit.
    pub(crate) fn read_record(&self, path: &str) -> Option<String> {
        match &self.extract {
            Some(extract) => extract.files.get(path).cloned(),
            None => read_text(&self.home.join(path)).ok(),
        }
    }

    pub(crate) fn may_have_holders(&self) -> bool {
        self.extract
            .as_ref()
            .is_none_or(|extract| !extract.figures.copies.is_empty())
    }

    /// Visits the home, unless it is known to have no settings for the clients of databases.
    fn visit_client_settings(&self) -> Result<Option<Visit>> {
        let may_have_some = self
            .extract
            .as_ref()
            .is_none_or(|extract| extract.has_client_settings);
        may_have_some.then(|| self.visit()).transpose()
    }

    pub(crate) fn job_seconds_max(&self) -> Option<u32> {
        self.settings
            .quota
            .job_seconds
            .or((self.name != OWN_TENANT).then_some(12 * 60 * 60))
    }

    /// Fails unless jobs can run, and plans can change.
    pub(crate) fn require_active(&self) -> Result<()> {
        match &self.problem {
            Some(problem) => Err(ServeError::Refused(
                crate::Refusal::Conflict,
                problem.clone(),
            )),
            None if self.settings.suspended => Err(crate::Refusal::Conflict.with(
                "the tenant is suspended",
                format!(
                    "the operator can run `souverain tenant resume {}`",
                    self.name
                ),
            )),
            None => Ok(()),
        }
    }
}

pub(crate) fn check_name(name: &str) -> Result<()> {
    name.parse::<Name>()
        .map(drop)
        .map_err(|error| Refusal::Invalid.with("the name is invalid", error))
}

/// Tells a missing tenant from a failure to look for it.
pub(crate) fn if_found(result: Result<Arc<Tenant>>) -> Result<Option<Arc<Tenant>>> {
    match result {
        Err(ServeError::Refused(Refusal::NotFound, _)) => Ok(None),
        result => result.map(Some),
    }
}

/// Returns true if a hosted tenant can have this name. It then has no slash, and does not begin with a dot.
fn is_hosted(name: &str) -> bool {
    name != OWN_TENANT && name.parse::<Name>().is_ok()
}

fn follows_an_operator(home: &Path) -> bool {
    subscription::has_any(home) || watch::watches_any(home)
}
