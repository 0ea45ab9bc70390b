//! Options of an export.

use std::{ffi::OsString, path::PathBuf};

use super::{
    DialectOptions, EncryptionOptions, OneTimeOptions, RereadOptions, Selection, TenantOptions,
};
use crate::{
    copy::StorageOptions,
    input::secrets::has_key,
    pin::{KuboOptions, ServiceOptions},
    settings::{InvalidOption, conflict, in_range, required, text},
};

const LEVEL: i32 = protocol::seal::LEVEL_DEFAULT;
const STDIN_NAME: &str = "stdin";
const COMMIT_EVERY_MIB: u64 = 64;

#[derive(Clone, Debug, clap::Args, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Options {
    /// Directories, files, buckets and databases to export
    #[arg(value_name = "SOURCE", required_unless_present = "from")]
    #[serde(deserialize_with = "text::list")]
    pub sources: Vec<OsString>,
    #[command(flatten)]
    pub encryption: EncryptionOptions,
    /// Pad encrypted blocks to hide their exact sizes (adds up to 12%)
    #[arg(long)]
    pub pad: bool,
    /// Set the zstd compression level, from 1 (fast) to 19 (small)
    #[arg(long, value_name = "N", default_value_t = LEVEL, value_parser = clap::value_parser!(i32).range(1..=19))]
    pub level: i32,
    /// Write the snapshot to this new CAR file instead of the home; with -, to standard output, and the CID to standard error
    #[arg(long, value_name = "FILE", conflicts_with_all = ["backend", "pin_service"])]
    pub car: Option<PathBuf>,
    #[command(flatten)]
    pub backend: KuboOptions,
    #[command(flatten)]
    pub service: ServiceOptions,
    #[command(flatten)]
    pub one_time: OneTimeOptions,
    #[command(flatten)]
    pub reread: RereadOptions,
    /// Name of the file in the snapshot that contains standard input
    #[arg(long, value_name = "NAME", default_value = STDIN_NAME)]
    pub stdin_name: String,
    /// Leave out files that cannot be read, with a warning for each
    #[arg(long)]
    pub skip_unreadable: bool,
    /// Print how much would be read, reused and written, and write nothing
    #[arg(long, conflicts_with = "car")]
    pub dry_run: bool,
    /// Flush encrypted data to disk after this many MiB
    #[arg(long, value_name = "MIB", hide = true, default_value_t = COMMIT_EVERY_MIB,
          value_parser = clap::value_parser!(u64).range(1..=1024))]
    pub commit_every: u64,
    #[command(flatten)]
    pub storage: StorageOptions,
    // At the end, because its heading also applies to everything after it.
    #[command(flatten)]
    pub selection: Selection,
    #[command(flatten)]
    pub csv: DialectOptions,
    #[command(flatten)]
    pub tenant: TenantOptions,
}

impl Default for Options {
    fn default() -> Self {
        Self::new([""; 0])
    }
}

impl Options {
    /// Returns the default options for directories, files and databases, such as `sqlite:shop.sqlite`.
    pub fn new(sources: impl IntoIterator<Item = impl Into<OsString>>) -> Self {
        Self {
            sources: sources.into_iter().map(Into::into).collect(),
            encryption: EncryptionOptions::default(),
            pad: false,
            level: LEVEL,
            car: None,
            backend: KuboOptions::default(),
            service: ServiceOptions::default(),
            one_time: OneTimeOptions::default(),
            reread: RereadOptions::default(),
            stdin_name: STDIN_NAME.to_owned(),
            skip_unreadable: false,
            dry_run: false,
            commit_every: COMMIT_EVERY_MIB,
            storage: StorageOptions::default(),
            selection: Selection::default(),
            csv: DialectOptions::default(),
            tenant: TenantOptions::default(),
        }
    }

    /// Refuses what the command line refuses: values out of their range, and options that do not fit together.
    pub fn check(&self) -> Result<(), InvalidOption> {
        let (tenant, car) = (&self.tenant, ("car", self.car.is_some()));
        required(
            "a source",
            !self.sources.is_empty() || tenant.from.is_some(),
        )?;
        if tenant.from.is_some() && !self.sources.is_empty() {
            return Err(InvalidOption::new(
                "from",
                "'--from' cannot be used with sources",
            ));
        }
        if self.sources.iter().any(|source| has_key(source)) {
            return Err(InvalidOption::new(
                "sources",
                "a source contains a secret key",
            ));
        }
        in_range("level <N>", &self.level, 1..=19)?;
        in_range("commit-every <MIB>", &self.commit_every, 1..=1024)?;
        conflict(
            car,
            (
                "backend",
                self.backend.backend != KuboOptions::default().backend,
            ),
        )?;
        conflict(car, ("pin-service", self.service.pin_service.is_some()))?;
        conflict(car, ("dry-run", self.dry_run))?;
        conflict(("draft", tenant.draft), car)?;
        conflict(("draft", tenant.draft), ("dry-run", self.dry_run))?;
        conflict(
            ("files-from", self.selection.files_from.is_some()),
            tenant.any_tenant(),
        )?;
        conflict(
            ("table", !self.selection.tables.is_empty()),
            tenant.any_tenant(),
        )?;
        self.check_each_tenant()?;
        self.encryption.check()?;
        self.csv.check()?;
        tenant.check()
    }
}
