//! Decides which files and addresses a tenant may name.

use std::{
    path::{Component, Path, PathBuf},
    sync::Arc,
};

use snapshot::name::Name;

use super::{Tenant, Tenants, settings::refuse_password};
use crate::{
    error::{Refusal, Result},
    options::{
        Options,
        groups::{ExportOptions, PinOptions},
    },
    plans::PlanSettings,
};

/// Resources outside of the home that a job or a plan names.
#[derive(Default)]
pub(crate) struct Resources<'a> {
    pub(crate) sources: &'a [String],
    pub(crate) urls: Vec<&'a str>,
    /// Names of holders.
    pub(crate) holders: Vec<&'a str>,
    /// Description of an option that only the operator may use.
    pub(crate) privileged: Option<&'static str>,
}

impl<'a> Resources<'a> {
    pub(crate) fn of_export(sources: &'a [String], options: &ExportOptions) -> Self {
        let names_files =
            options.is_set("map") || options.is_set("files") || options.is_set("shared_files");
        let delivers = options.is_set("each_tenant").then_some("use `each_tenant`");
        Self {
            sources,
            privileged: delivers.or(names_files.then_some("use `files` and `map`")),
            ..Self::default()
        }
    }

    pub(crate) fn of_pin(options: &'a PinOptions) -> Self {
        let is_odd =
            (options.text("pin_service")).is_some_and(|name| name.parse::<Name>().is_err());
        Self {
            urls: Vec::from_iter(kubo_url(options)),
            privileged: is_odd.then_some("name such a pinning service"),
            ..Self::default()
        }
    }

    pub(crate) fn of_plan(plan: &'a PlanSettings) -> Self {
        let (export, pin) = (
            Self::of_export(&plan.sources, &plan.export),
            Self::of_pin(&plan.pin),
        );
        let hooks = plan
            .before
            .as_ref()
            .or(plan.after.as_ref())
            .map(|_| "let a plan run commands");
        Self {
            urls: pin.urls,
            holders: plan.copy.texts("to"),
            privileged: hooks.or(export.privileged).or(pin.privileged),
            ..export
        }
    }

    /// Returns the variables that sources name with `env:`.
    pub(crate) fn variables(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let sources = self.sources.iter();
        sources.filter_map(|source| connectors::environment::variable(source))
    }

    /// Refuses what not even the operator may name.
    pub(crate) fn check_syntax(&self) -> Result<()> {
        for source in self.sources {
            refuse_password(source)?;
            if path_of(source).is_some_and(|path| !path.is_absolute()) {
                return Err(Refusal::Invalid.with(
                    "a source is not an absolute path",
                    "write the whole path, as in /srv/data or sqlite:/srv/shop.db",
                ));
            }
        }
        self.urls.iter().try_for_each(|url| refuse_password(url))
    }
}

impl Tenants {
    /// Fails unless the settings of a tenant allow all resources.
    pub(crate) fn check_access(&self, tenant: &Tenant, resources: &Resources<'_>) -> Result<()> {
        // The variables of the server hold the operator's secrets.
        let of_variable = resources
            .variables()
            .next()
            .map(|_| "name a source with `env:`");
        // A bucket would be read with the credentials of the server, from its network.
        let mut sources = resources.sources.iter();
        let has_bucket = sources.any(|source| connectors::is_bucket(source.as_ref()));
        let of_bucket = has_bucket.then_some("name a bucket as a source");
        if let Some(what) = resources.privileged.or(of_variable).or(of_bucket) {
            let hint = "leave this out, or ask the operator; a plan with `restricted = true` has only the rights of its tenant";
            return Err(Refusal::Forbidden.with(format!("only the operator may {what}"), hint));
        }
        let refuse = |resource: &str, option| {
            let hint = format!(
                "the operator can give the tenant all of it with `souverain tenant set {} {option}`",
                tenant.name
            );
            Err(Refusal::Forbidden.with(format!("the tenant may not use {resource}"), hint))
        };
        // A holder that was removed must not stop the exports. The job reports it.
        if let Some(name) = resources
            .holders
            .iter()
            .find(|name| name.parse::<Name>().is_err())
        {
            return Err(Refusal::Forbidden.with(
                format!("{name:?} is not the name of a holder"),
                "the operator adds holders to the home of the tenant with `souverain copy add`",
            ));
        }
        let (roots, mut urls) = (self.roots(tenant), resources.urls.clone());
        for source in resources.sources {
            let Some(path) = path_of(source) else {
                urls.push(source);
                continue;
            };
            // The end of the path need not exist yet. With `..`, the answer would reveal which other directories exist.
            let real = path
                .ancestors()
                .find(|start| start.symlink_metadata().is_ok())
                .and_then(|start| start.canonicalize().ok());
            let is_inside =
                real.is_some_and(|real| roots.iter().any(|root| real.starts_with(root)));
            if !is_inside || path.components().any(|part| part == Component::ParentDir) {
                return refuse(source, "--root DIR");
            }
        }
        match urls
            .into_iter()
            .find(|url| !tenant.settings.urls.iter().any(|allowed| allowed == url))
        {
            Some(url) => refuse(url, "--url URL"),
            None => Ok(()),
        }
    }

    /// Returns the roots of a tenant that exist and overlap no home, without symbolic links.
    pub(crate) fn roots(&self, tenant: &Tenant) -> Vec<PathBuf> {
        let all = &tenant.settings.roots;
        // The tenant could replace a root inside another one by a link.
        let outermost = all.iter().map(Path::new).filter(|root| {
            !root
                .parent()
                .is_some_and(|parent| all.iter().any(|other| parent.starts_with(other)))
        });
        outermost
            .filter_map(|root| root.canonicalize().ok())
            .filter(|root| !self.overlaps_homes(root))
            .collect()
    }

    /// Returns true if a path without symbolic links contains a home of this server, or is in one.
    pub(crate) fn overlaps_homes(&self, path: &Path) -> bool {
        let cache = store::backing::installed().map(|backing| backing.root().to_owned());
        let mut homes = self.directory.iter().chain([&self.own_home]).chain(&cache);
        homes.any(|homes| homes.starts_with(path) || path.starts_with(homes))
    }
}

impl Tenant {
    /// Describes settings that are valid, but probably a mistake.
    pub(crate) fn doubts(&self, all: &[Arc<Self>]) -> Vec<String> {
        let own = &self.settings;
        let paths = own
            .roots
            .iter()
            .chain(self.sources())
            .filter_map(|source| path_of(source));
        let mut doubts: Vec<_> = paths
            .filter(|path| !path.exists())
            .map(|path| format!("{} does not exist", path.display()))
            .collect();
        let may_read = |source: &&String| {
            path_of(source).map_or(own.urls.contains(source), |path| {
                own.roots
                    .iter()
                    .any(|root| path.starts_with(root) || Path::new(root).starts_with(path))
            })
        };
        for other in all.iter().filter(|other| other.name != self.name) {
            let shared = other
                .settings
                .roots
                .iter()
                .chain(other.sources())
                .find(may_read);
            doubts.extend(
                shared.map(|source| {
                    format!("the tenant can read data of {} in {source}", other.name)
                }),
            );
        }
        let selecting = self
            .plans
            .values()
            .filter(|plan| plan.settings.export.row_filter().is_some());
        let shared = selecting
            .flat_map(|plan| &plan.settings.sources)
            .filter(|source| connectors::has_prefix(source.as_ref()))
            .find(may_read);
        doubts.extend(shared.map(|source| {
            format!("a plan selects rows of {source}, but the tenant can read all of them")
        }));
        doubts
    }

    fn sources(&self) -> impl Iterator<Item = &String> {
        self.plans.values().flat_map(|plan| &plan.settings.sources)
    }
}

/// Returns the address in the option `backend`.
pub(crate) fn kubo_url(options: &Options) -> Option<&str> {
    let backend = options.text("backend")?;
    Some(backend.strip_prefix("kubo=").unwrap_or(backend))
}

/// Returns the path in a source, or `None` for a database server or a bucket.
fn path_of(source: &str) -> Option<&Path> {
    match source
        .split_once(':')
        .filter(|_| connectors::has_prefix(source.as_ref()))
    {
        _ if connectors::is_remote(source.as_ref()) || connectors::is_bucket(source.as_ref()) => {
            None
        }
        Some((_, rest)) if rest.starts_with("//") => None,
        Some((_, path)) => Some(Path::new(path)),
        None => Some(Path::new(source)),
    }
}
