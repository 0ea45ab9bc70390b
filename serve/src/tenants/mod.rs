//! Finds the homes of tenants, and reads their settings and plans again whenever the files change.

pub(crate) mod access;
pub(crate) mod databases;
mod settings;

use std::{
    collections::{BTreeMap, HashMap},
    fs::{self, File},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

pub(crate) use delivery::homes::REMOVED;
use delivery::{
    account::State, roster::Roster, rounds::audit::watch, rounds::gossip, subscription,
};
use rustix::fs::{FlockOperation, flock};
use snapshot::name::Name;
use store::private_file;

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

/// Home with its settings at one time.
#[derive(Debug, Default)]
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
}

/// Value that changes with a file.
pub(crate) type Stamp = Option<(u64, u64, i64, i64)>;

pub(crate) fn stamps(home: &Path, files: &[&str]) -> Vec<Stamp> {
    let stamp = |found: fs::Metadata| (found.ino(), found.len(), found.ctime(), found.ctime_nsec());
    files
        .iter()
        .map(|file| home.join(file).metadata().ok().map(stamp))
        .collect()
}

/// Waits for the lock of a file. Its holders only edit settings.
pub(crate) fn lock_file(path: &Path) -> Result<File> {
    let file = private_file()
        .create(true)
        .truncate(false)
        .open(path)
        .map_err(at(path))?;
    flock(&file, FlockOperation::LockExclusive).map_err(|errno| at(path)(errno.into()))?;
    Ok(file)
}

/// All homes that a server serves.
pub struct Tenants {
    /// Home of the server itself.
    pub(crate) own_home: PathBuf,
    pub(crate) directory: Option<PathBuf>,
    loaded: Mutex<HashMap<String, Arc<Tenant>>>,
    pub(crate) roster: Mutex<Option<Roster>>,
}

impl Tenants {
    pub(crate) fn new(own_home: PathBuf, directory: Option<PathBuf>) -> Self {
        Self {
            own_home,
            directory,
            loaded: Mutex::default(),
            roster: Mutex::default(),
        }
    }

    /// Returns one tenant or all, as far as `is_wanted` accepts their names, in the order of the names.
    pub(crate) fn matching(
        &self,
        only: Option<&str>,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<impl Iterator<Item = Arc<Tenant>>> {
        let mut names = vec![only.unwrap_or(OWN_TENANT).to_owned()];
        if let (None, Some(directory)) = (only, &self.directory) {
            let entries = fs::read_dir(directory).map_err(at(directory))?;
            names.extend(entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()));
            names.sort();
            names.dedup();
        }
        Ok(names
            .into_iter()
            .filter(move |name| is_wanted(name))
            .filter_map(|name| self.find(&name).ok()))
    }

    /// Returns all tenants in the order of their names.
    pub fn all(&self) -> Result<Vec<Arc<Tenant>>> {
        Ok(self.matching(None, |_| true)?.collect())
    }

    pub fn find(&self, name: &str) -> Result<Arc<Tenant>> {
        let home = match &self.directory {
            // A name has no slash, and does not begin with a dot.
            Some(directory) if name != OWN_TENANT && name.parse::<Name>().is_ok() => {
                directory.join(name)
            }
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

    /// Makes the home of the server a tenant, by an empty file of plans.
    pub(crate) fn include_own(&self) -> Result<()> {
        match self.find(OWN_TENANT) {
            Ok(_) => Ok(()),
            Err(_) => lock_file(&self.own_home.join(plans::FILE)).map(drop),
        }
    }

    /// Returns a tenant like [`Tenants::find`], or the home of the server even if it is no tenant.
    pub(crate) fn find_or_own(&self, name: &str) -> Result<Arc<Tenant>> {
        match name {
            OWN_TENANT => self.load(name, self.own_home.clone()),
            _ => self.find(name),
        }
    }

    /// Returns the tenants whose homes were moved out of the way. Each has the name of its new directory.
    fn removed(&self) -> Vec<Arc<Tenant>> {
        let directory = self.directory.iter().map(|all| all.join(REMOVED));
        let entries = directory.flat_map(fs::read_dir).flatten().flatten();
        let load = |entry: fs::DirEntry| {
            let name = format!("{REMOVED}/{}", entry.file_name().display());
            self.load(&name, entry.path()).ok()
        };
        entries.filter_map(load).collect()
    }

    pub(crate) fn load(&self, name: &str, home: PathBuf) -> Result<Arc<Tenant>> {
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
            tenant.stamps == stamps && tenant.has_subscriptions == has_subscriptions
        }) {
            return Ok(tenant.clone());
        }
        let settings = TenantSettings::read(&home);
        let plans = read_text(&home.join(plans::FILE)).and_then(|text| plans::parse(&text));
        let account = State::read(&home).map_err(ServeError::from);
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
        });
        // The cause of a problem can end without a change of the files.
        if tenant.problem.is_none() {
            lock(&self.loaded).insert(name.to_owned(), tenant.clone());
        }
        Ok(tenant)
    }
}

impl Tenant {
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

fn follows_an_operator(home: &Path) -> bool {
    subscription::has_any(home) || watch::watches_any(home)
}
