//! Answers for the hosted homes of a shared state without caching them.
//!
//! A *digest* is a record with all that lists and metrics need of a home, at one revision. The first server that finds it
//! outdated visits the home, and stores a new one for all.

use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
    sync::Arc,
};

use delivery::account::State;
use serde::{Deserialize, Serialize};
use store::backing::{self, Backing, Visit};

use super::{
    REGISTER, REMOVED, Tenant, TenantSettings, Tenants, databases::recent, figures::Figures,
    if_found, is_hosted,
};
use crate::{
    ServeError,
    config::read_text,
    database::{Database, Record, lock},
    error::Result,
    plans,
};

/// Number of digests that one query reads.
const PAGE_LEN: usize = 200;
/// Files in a home that can decide which database a URL names.
const CLIENT_SETTINGS: [&str; 2] = [".pg_service.conf", ".my.cnf"];

/// Facts that a [`Tenant`] without a visit cannot read from its home.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Extract {
    /// The plans, their last runs, and the recent databases, by path.
    pub(super) files: BTreeMap<String, String>,
    pub(crate) figures: Figures,
    pub(super) has_client_settings: bool,
    pub(crate) has_register: bool,
}

#[derive(Serialize, Deserialize)]
struct Digest {
    /// Path of the home in the directory of tenants.
    tenant: String,
    revision: u64,
    settings: TenantSettings,
    account: State,
    has_identity: bool,
    has_key: bool,
    extract: Extract,
}

impl Record for Digest {
    const TABLE: &str = "digests";
}

/// The hosted tenants of a shared state.
pub(super) struct Digests<'a> {
    pub(super) tenants: &'a Tenants,
    pub(super) backing: &'a dyn Backing,
    pub(super) directory: &'a Path,
}

impl Digests<'_> {
    pub(super) fn one(&self, name: &str) -> Result<Option<Arc<Tenant>>> {
        match self.backing.revision(&self.directory.join(name))? {
            Some(revision) => Ok(self.page(&[(name.to_owned(), revision)])?.pop()),
            None => Ok(None),
        }
    }

    pub(super) fn matching(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<Arc<Tenant>>> {
        // Concurrent lists would visit the same changed homes.
        let _turn = lock(&self.tenants.listing);
        let mut homes = Vec::from_iter(self.backing.revisions(self.directory)?);
        homes.retain(|(name, _)| is_wanted(name));
        self.all(&homes)
    }

    /// Returns all tenants at any revision. Visits only the homes that have no digest.
    pub(super) fn last_known(&self) -> Result<Vec<Arc<Tenant>>> {
        let names = self.backing.revisions(self.directory)?.into_keys();
        self.all(&Vec::from_iter(
            names.filter(|name| is_hosted(name)).map(|name| (name, 0)),
        ))
    }

    pub(super) fn removed(&self) -> Result<Vec<Arc<Tenant>>> {
        self.all(&self.removed_homes()?)
    }

    /// Deletes the digests of homes that are gone.
    pub(super) fn clean_up(&self) -> Result<()> {
        let database = Database::shared(self.backing)?;
        let stored: Vec<String> = database.read().column("SELECT tenant FROM digests", &[])?;
        let mut homes = self.backing.revisions(self.directory)?;
        homes.extend(self.removed_homes()?);
        for name in stored.iter().filter(|name| !homes.contains_key(*name)) {
            database.write_cache(|tables| tables.delete::<Digest>("tenant = ?", &[name]))?;
            lock(&self.tenants.loaded).remove(name);
        }
        Ok(())
    }

    fn removed_homes(&self) -> Result<Vec<(String, u64)>> {
        let homes = self.backing.revisions(&self.directory.join(REMOVED))?;
        Ok(homes
            .into_iter()
            .map(|(name, revision)| (format!("{REMOVED}/{name}"), revision))
            .collect())
    }

    fn all(&self, homes: &[(String, u64)]) -> Result<Vec<Arc<Tenant>>> {
        let mut all = Vec::with_capacity(homes.len());
        for page in homes.chunks(PAGE_LEN) {
            all.extend(self.page(page)?);
        }
        Ok(all)
    }

    /// Returns the tenants at these revisions or later ones: from memory, else from their digests, else from their homes.
    fn page(&self, homes: &[(String, u64)]) -> Result<Vec<Arc<Tenant>>> {
        let known = |(name, revision): &(String, u64)| {
            let loaded = lock(&self.tenants.loaded);
            loaded
                .get(name)
                .filter(|tenant| tenant.revision >= Some(*revision))
                .cloned()
        };
        let outdated = homes.iter().filter(|home| known(home).is_none());
        let stored = self.read(&Vec::from_iter(outdated.map(|(name, _)| name)))?;
        lock(&self.tenants.loaded).extend(stored);
        let mut all = Vec::new();
        for home in homes {
            match known(home) {
                Some(tenant) => all.push(tenant),
                None => all.extend(if_found(self.renew(&home.0))?),
            }
        }
        Ok(all)
    }

    fn read(&self, names: &[&String]) -> Result<HashMap<String, Arc<Tenant>>> {
        if names.is_empty() {
            return Ok(HashMap::new());
        }
        let condition = "tenant = ANY (ARRAY(SELECT jsonb_array_elements_text(?1)))";
        let names = serde_json::json!(names).to_string();
        let digests: Vec<Digest> = match Database::shared(self.backing)?
            .read()
            .all(condition, &[&names])
        {
            // Another release can have other members.
            Err(ServeError::Database(sql::Error::Conversion(_))) => Vec::new(),
            read => read?,
        };
        let tenants = digests
            .into_iter()
            .filter_map(|digest| digest.into_tenant(self.directory));
        Ok(tenants
            .map(|tenant| (tenant.name.clone(), Arc::new(tenant)))
            .collect())
    }

    fn renew(&self, name: &str) -> Result<Arc<Tenant>> {
        let home = self.directory.join(name);
        let before = self.backing.revision(&home)?;
        self.backing.refresh()?;
        let _visit = match backing::visit(&home).map_err(ServeError::from) {
            // One damaged home must not hide the other tenants.
            Err(error) if !error.is_outage() => {
                return Ok(Arc::new(Tenant {
                    name: name.to_owned(),
                    home,
                    problem: Some(error.failure()),
                    revision: before,
                    extract: Some(Extract::default()),
                    ..Tenant::default()
                }));
            }
            visit => visit?,
        };
        let visited = self.tenants.load(name, home)?;
        let extract = Extract::read(&visited);
        let tenant = Arc::new(Tenant {
            extract: Some(extract.clone()),
            _visit: Visit::default(),
            ..Tenant::clone(&visited)
        });
        // The files can have had changes that a crash would undo. A commit of these gives another revision.
        self.backing.commit(&tenant.home)?;
        if let Some(revision) = self.backing.revision(&tenant.home)?
            && before == Some(revision)
            && tenant.problem.is_none()
        {
            let digest = Digest {
                tenant: name.to_owned(),
                revision,
                settings: tenant.settings.clone(),
                account: tenant.account.clone(),
                has_identity: tenant.has_identity,
                has_key: tenant.has_key,
                extract,
            };
            Database::shared(self.backing)?.write_cache(|tables| tables.put(&digest))?;
            lock(&self.tenants.loaded).insert(name.to_owned(), tenant.clone());
        }
        Ok(tenant)
    }
}

impl Digest {
    fn into_tenant(self, directory: &Path) -> Option<Tenant> {
        Some(Tenant {
            home: directory.join(&self.tenant),
            name: self.tenant,
            settings: self.settings,
            plans: plans::parse(self.extract.files.get(plans::FILE)?).ok()?,
            has_identity: self.has_identity,
            has_key: self.has_key,
            account: self.account,
            revision: Some(self.revision),
            extract: Some(self.extract),
            ..Tenant::default()
        })
    }
}

impl Extract {
    fn read(tenant: &Tenant) -> Self {
        let runs = tenant.plans.keys().map(|plan| format!("plans/{plan}.json"));
        let paths = runs.chain([plans::FILE, recent::FILE].map(str::to_owned));
        let read = |path: String| {
            let text = read_text(&tenant.home.join(&path)).ok()?;
            Some((path, text))
        };
        Self {
            files: paths.filter_map(read).collect(),
            figures: Figures::of(tenant),
            has_register: tenant.home.join(REGISTER).exists(),
            has_client_settings: CLIENT_SETTINGS
                .iter()
                .any(|name| tenant.home.join(name).exists()),
        }
    }
}
