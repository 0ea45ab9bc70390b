//! Options of `migrate` that add a tenant to a database that has others.

use std::path::PathBuf;

use owners::{subset::Tenant, tenant::FilePattern};

use crate::put_back::PutBackOptions;

#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "One tenant into a shared database")]
#[non_exhaustive]
pub struct MoveOptions {
    /// Add the tenant with new keys to a database that has others, and its uploads to theirs; needs --trust-snapshot
    #[arg(long, requires = "tenant")]
    pub new_ids: bool,
    /// Select the tenant by its id in the snapshot, such as tenants.id=42
    #[arg(long, value_name = "COLUMN=VALUE", requires = "new_ids")]
    pub tenant: Option<Tenant>,
    /// Read the owners, links and uploads of the target from this TOML file [default: the map of the home]
    #[arg(long, value_name = "FILE", requires = "new_ids")]
    pub map: Option<PathBuf>,
    /// Treat the tables that match this pattern as shared, and never write to them; can be repeated
    #[arg(long, value_name = "TABLE", requires = "new_ids")]
    pub shared: Vec<String>,
    /// Add a pattern for the uploads of the target, such as '/srv/media/{id}/**'; can be repeated
    #[arg(long, value_name = "PATTERN", requires = "new_ids")]
    pub files: Vec<FilePattern>,
    /// Accept values in this column that only look like paths, such as titles; can be repeated
    #[arg(long, value_name = "TABLE.COLUMN", requires = "new_ids")]
    pub not_a_path: Vec<String>,
    /// Confirm that the tenant cannot upload during the move; needed for a bucket without conditional writes
    #[arg(long, requires = "new_ids")]
    pub uploads_paused: bool,
    /// Run no triggers and no cascades
    #[arg(long, requires = "new_ids")]
    pub without_triggers: bool,
    /// Accept the values that triggers set in the rows of the tenant
    #[arg(long, requires = "new_ids", conflicts_with = "without_triggers")]
    pub keep_trigger_values: bool,
    /// Set references to rows that the tenant does not bring to NULL
    #[arg(long, requires = "new_ids")]
    pub unlink_foreign_rows: bool,
    /// Write the old and new keys to this new CSV file
    #[arg(long, value_name = "FILE", requires = "new_ids")]
    pub key_table: Option<PathBuf>,
}

impl MoveOptions {
    pub(super) fn rows(&self) -> PutBackOptions {
        PutBackOptions {
            new_ids: self.new_ids,
            tenant: self.tenant.clone(),
            map: self.map.clone(),
            shared: self.shared.clone(),
            without_triggers: self.without_triggers,
            keep_trigger_values: self.keep_trigger_values,
            unlink_foreign_rows: self.unlink_foreign_rows,
            ..PutBackOptions::default()
        }
    }
}
