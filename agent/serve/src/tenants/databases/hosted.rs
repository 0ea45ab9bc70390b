//! Lets commands that know only the home of a tenant find the other tenants of its server.

use std::{
    path::{self, Path, PathBuf},
    sync::Arc,
};

use delivery::homes::{self, SERVER_FILE};

use super::{Asker, Databases, Export};
use crate::{
    Failure,
    error::Result,
    plans,
    tenants::{Tenant, Tenants, settings},
};

/// Home of a hosted tenant, with the databases that all tenants use.
pub(crate) struct HostedHome {
    tenant: Arc<Tenant>,
    databases: Databases,
}

impl HostedHome {
    /// Returns `None` unless the home is in a directory of tenants.
    pub(crate) fn find(home: &Path) -> Result<Option<Self>> {
        // The home can be a link in that directory, or be named by a link to it.
        let paths = [path::absolute(home), home.canonicalize()];
        let found = paths.into_iter().flatten().find_map(|home| {
            let (directory, name) = (home.parent()?, home.file_name()?.to_str()?);
            let server = server_home(&home)?;
            let tenants = Tenants::new(server, Some(directory.to_owned()));
            Some((tenants.find(name).ok()?, tenants))
        });
        let hosted = |(tenant, tenants)| {
            let databases = Databases::of(&tenants)?;
            Ok(Self { tenant, databases })
        };
        found.map(hosted).transpose()
    }

    /// Fails if the new plan in a text would give the tenant a whole shared database, and does not say so.
    pub(crate) fn admit(&self, text: &str) -> Result<()> {
        plans::parse(text)?.values().try_for_each(|plan| {
            let export = Export::of_plan(&plan.settings);
            self.databases
                .admit(Asker::Operator, &self.tenant, &export, None)
        })
    }

    /// Does the same as [`Self::admit`] for a single command. `schema` is that of `--tenant-schema`.
    pub(crate) fn admit_sources(&self, sources: &[String], schema: Option<&str>) -> Result<()> {
        let export = Export {
            sources,
            filter: schema.map(|name| [None, Some(name), None]),
            options: None,
            whole_database: false,
            is_plan: false,
        };
        self.databases
            .admit(Asker::Operator, &self.tenant, &export, None)
    }

    /// Returns the warnings about a plan, and about the plans of others that export all of its databases.
    #[must_use]
    pub(crate) fn warnings(&self, plan: &str) -> Vec<Failure> {
        let (databases, tenant) = (&self.databases, &self.tenant);
        let mut warnings = databases.warnings(tenant, plan);
        warnings.extend(databases.unknown_variable(tenant, plan));
        if let Some(plan) = tenant.plans.get(plan) {
            warnings.extend(databases.warnings_of_others(tenant, &plan.settings.sources));
        }
        warnings
    }
}

impl Tenants {
    /// Writes the path of the server's home into the directory of the tenants.
    pub(crate) fn mark_directory(&self) -> Result<()> {
        let mark = |directory: &PathBuf| homes::mark(directory, &self.own_home);
        Ok(self.directory.iter().try_for_each(mark)?)
    }
}

/// Returns the home of the server that hosts `home`. That of an earlier release is unknown, and gets a path without plans.
fn server_home(home: &Path) -> Option<PathBuf> {
    let marker = home.with_file_name(SERVER_FILE);
    if let Some(server) = homes::server_of(home.parent()?) {
        return (home.canonicalize().ok()? != server).then_some(server);
    }
    // The server's own home can have settings too.
    (home.join(settings::FILE).exists() && !home.join("serve").exists()).then_some(marker)
}
