//! Options of `import` that write one tenant into a database that has others.

use std::{ffi::OsString, path::PathBuf};

use owners::{subset::Tenant, tenant::put_back::Mode};

use super::Settings;
use crate::{
    Error,
    export::{ForeignRowsAction, RowOptions},
    settings::{InvalidOption, conflict, requires},
};

#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "One tenant in a live database")]
#[command(group(clap::ArgGroup::new("tenant_mode").requires("one_tenant").conflicts_with_all(["replace", "merge"])))]
#[command(group(clap::ArgGroup::new("one_tenant").multiple(true).requires("tenant_mode")))]
#[non_exhaustive]
pub struct PutBackOptions {
    /// Return the tenant to its state in the snapshot, and leave all others as they are
    #[arg(long, group = "tenant_mode")]
    pub put_back: bool,
    /// Add the tenant to a database that has other tenants; keys that collide get new values
    #[arg(long, group = "tenant_mode")]
    pub new_ids: bool,
    /// Select the tenant, such as tenant_id=42 or tenants.id=42
    #[arg(long, value_name = "COLUMN=VALUE", group = "one_tenant")]
    pub tenant: Option<Tenant>,
    /// Select the tenant that has this schema of PostgreSQL
    #[arg(
        long,
        value_name = "NAME",
        group = "one_tenant",
        conflicts_with = "new_ids"
    )]
    pub tenant_schema: Option<String>,
    /// Treat the tables that match this pattern as shared, and never write to them; can be repeated
    #[arg(long, value_name = "TABLE", requires = "tenant_mode")]
    pub shared: Vec<String>,
    /// Read shared tables, excluded tables and references without a constraint from this TOML file [default: the map of the home]
    #[arg(long, value_name = "FILE", requires = "tenant_mode")]
    pub map: Option<PathBuf>,
    /// Directory with the homes of the tenants, for their deliveries [default: SOUVERAIN_TENANTS, or that of `souverain serve`]
    #[arg(long, value_name = "DIR", requires = "tenant_mode")]
    pub tenants: Option<PathBuf>,
    /// Run no triggers and no cascades
    #[arg(long, requires = "tenant_mode")]
    pub without_triggers: bool,
    /// Accept the values that triggers set in the rows of the tenant, such as the time of the last change
    #[arg(long, requires = "tenant_mode", conflicts_with = "without_triggers")]
    pub keep_trigger_values: bool,
    /// With --put-back, overwrite the row of the tenant even if it seems to be another customer
    #[arg(long, requires = "put_back")]
    pub accept_row: bool,
    /// With --put-back, also delete rows that can have come from another tenant
    #[arg(long, requires = "put_back")]
    pub delete_older_rows: bool,
    /// With --put-back, also restore the passwords, tokens and keys that were deleted or changed since the snapshot
    #[arg(long, requires = "put_back")]
    pub with_credentials: bool,
    /// With --new-ids, set references to rows of other tenants or of excluded tables to NULL
    #[arg(long, requires = "new_ids")]
    pub unlink_foreign_rows: bool,
    /// With --new-ids, write the old and new keys to this new CSV file instead of standard output
    #[arg(long, value_name = "FILE", requires = "new_ids")]
    pub key_table: Option<PathBuf>,
}

impl PutBackOptions {
    /// Returns true if the options ask for `put_back::run` instead of a restore.
    #[must_use]
    pub fn is_given(&self) -> bool {
        self.put_back || self.new_ids || self.tenant.is_some() || self.tenant_schema.is_some()
    }

    pub(crate) fn mode(&self) -> Mode {
        match self.new_ids {
            true => Mode::NewIds,
            false => Mode::PutBack,
        }
    }

    pub(crate) fn rows(&self) -> RowOptions {
        RowOptions {
            tenant: self.tenant.clone(),
            tenant_schema: self.tenant_schema.clone(),
            shared: self.shared.clone(),
            map: self.map.clone(),
            foreign_rows: self
                .unlink_foreign_rows
                .then_some(ForeignRowsAction::Unlink),
            ..RowOptions::default()
        }
    }

    /// Refuses the options that exclude each other. A caller of the library can set them together.
    pub(crate) fn check(&self, settings: &Settings) -> Result<(), InvalidOption> {
        let (put_back, new_ids) = (("put-back", self.put_back), ("new-ids", self.new_ids));
        let mode = if self.new_ids { new_ids } else { put_back };
        conflict(put_back, new_ids)?;
        requires(("tenant", true), mode)?;
        requires(mode, ("tenant", self.rows().has_tenant()))?;
        conflict(new_ids, ("tenant-schema", self.tenant_schema.is_some()))?;
        // A part of the snapshot would look like a tenant with fewer rows.
        let others = [
            ("replace", settings.replace.replace),
            ("merge", settings.merge),
            ("data-only", settings.replace.data_only),
            ("cast", !settings.conversion.casts.is_empty()),
            ("stream", !settings.streams.is_empty()),
            ("path", !settings.paths.is_empty()),
            ("format", settings.format.is_some()),
            ("skip-damaged", settings.skip_damaged),
            ("keep-going", settings.keep_going),
            ("jobs", settings.jobs.is_some()),
            ("grants", settings.grants),
        ];
        (others.into_iter()).try_for_each(|other| conflict(mode, other))?;
        settings.erasures.check()
    }
}

/// Returns the only target.
pub(crate) fn target(into: &[OsString]) -> Result<&str, Error> {
    let only = into.first().filter(|_| into.len() == 1);
    only.and_then(|url| url.to_str()).ok_or_else(|| {
        Error::usage("a tenant goes into exactly one database")
            .with_hint("pass `--into URL` once; `--source NAME` chooses a database of the snapshot")
    })
}
