//! Gathers everything that the checks look at: the settings, the log, the snapshots, and their copies.

pub(crate) mod cache;
mod checksums;
pub(crate) mod copies;
pub(crate) mod log;
pub(crate) mod series;
pub(crate) mod snapshots;
pub(crate) mod tenant;

use std::{
    collections::BTreeSet,
    fmt,
    path::{Path, PathBuf},
};

use cid::Cid;
use holders::copies::Records;
use jiff::Timestamp;
use snapshot::{federation::Federation, home::Home, places::Places, progress::Progress};
use store::{Store, backing};
use tlog::statement::{drill::Drill, stored::stored};

use self::{
    copies::{Copies, Sharing},
    log::{DrillEntry, LogFacts},
    series::Series,
    snapshots::Snapshot,
    tenant::{Hosting, Tenants},
};
use crate::{
    AuditError, register,
    settings::{Limit, Settings},
};

/// The home, and facts that only the command line knows.
#[derive(Debug)]
pub struct Inputs<'a> {
    pub home: &'a Home,
    pub now: Timestamp,
    pub plans: Vec<Plan>,
    /// True for the home of a tenant to which a server delivers.
    pub is_hosted: bool,
    pub tenants: Tenants,
    /// Directories outside the home in which the user may keep identities.
    pub key_directories: Vec<PathBuf>,
    /// Command that runs this program on the home, quoted for a shell.
    pub program: String,
    pub progress: Progress,
}

#[derive(Clone, Debug)]
pub struct Plan {
    pub name: String,
    /// Replaces the limit for exports.
    pub max_age: Option<Limit>,
    /// Error of the last run, if that failed.
    pub error: Option<String>,
    /// True if the plan delivers to each tenant.
    pub delivers: bool,
    /// End of the last run of such a plan that delivered. Its snapshots are in the homes of the tenants.
    pub delivered: Option<Timestamp>,
    /// Tables that the last run of such a plan found.
    pub tables: Option<Vec<register::Table>>,
}

pub(crate) struct Evidence<'a> {
    pub(crate) inputs: &'a Inputs<'a>,
    pub(crate) settings: Settings,
    pub(crate) places: Places,
    pub(crate) federation: Federation,
    /// Recipients of the next export.
    pub(crate) default_recipients: BTreeSet<String>,
    pub(crate) log: LogFacts,
    /// Oldest first.
    pub(crate) snapshots: Vec<Snapshot>,
    pub(crate) series: Vec<Series>,
    pub(crate) sharing: Sharing,
    pub(crate) copies: Copies,
    /// Holders from `souverain copy add`.
    pub(crate) holders: Vec<(holders::copies::Settings, Records)>,
    /// `None` unless the audit of a server examines this home.
    pub(crate) hosting: Option<Hosting>,
}

impl<'a> Evidence<'a> {
    pub(crate) fn gather(inputs: &'a Inputs<'a>) -> Result<Self, AuditError> {
        let home = inputs.home;
        let (settings, places) = (Settings::read(home.path())?, Places::read(home.path())?);
        let default_recipients = if inputs.is_hosted && home.lacks_recipients() {
            BTreeSet::new()
        } else {
            home.default_recipients()?
                .strings()
                .map(str::to_owned)
                .collect()
        };
        let mut log = LogFacts::read(home, inputs.now, &inputs.progress)?;
        let store = Store::open_read(home.path(), "audit")?;
        let snapshots = snapshots::read(&store, &log)?;
        let sharing = Sharing::read(&store, &snapshots)?;
        let holders = Records::of_all(home.path())?;
        log.transfers.add_unreleased(&holders);
        Ok(Self {
            holders,
            hosting: None,
            series: series::find(&store, &inputs.plans, &snapshots)?,
            copies: std::mem::take(&mut log.transfers).into_copies(&snapshots, &sharing, &log),
            // Without it, findings only lack the names of peers.
            federation: Federation::load(home.path()).unwrap_or_default(),
            inputs,
            settings,
            places,
            default_recipients,
            log,
            snapshots,
            sharing,
        })
    }

    /// Returns a command of this program.
    pub(crate) fn command(&self, arguments: impl fmt::Display) -> String {
        let hosting = self.hosting.as_ref();
        let of_server = hosting.and_then(|hosting| hosting.command(&arguments.to_string()));
        of_server.unwrap_or_else(|| format!("{} {arguments}", self.inputs.program))
    }

    /// Returns the command that prints a file of a shared state, which a shell cannot reach. Returns `None` for other files.
    pub(crate) fn file_command(&self, path: &Path) -> Option<String> {
        let server = backing::of(path)?.root().join(backing::SERVER);
        let (program, name) = match path.strip_prefix(self.inputs.home.path()) {
            Ok(name) => (&self.inputs.program, name),
            Err(_) => (
                &self.hosting.as_ref()?.program,
                path.strip_prefix(server).ok()?,
            ),
        };
        Some(format!("{program} home file {}", quote(name.display())))
    }

    /// Returns the command that copies a file to `OFFLINE_COPY`, and overwrites nothing.
    pub(crate) fn copy_command(&self, path: &Path) -> String {
        match self.file_command(path) {
            Some(print) => save_output(&print, "OFFLINE_COPY"),
            None => format!("cp -n {} OFFLINE_COPY", quote(path.display())),
        }
    }

    /// Returns the command that moves a file to `OFFLINE_DIRECTORY`, and overwrites nothing.
    pub(crate) fn move_command(&self, path: &Path) -> String {
        let Some(print) = self.file_command(path) else {
            return format!("mv -n {} OFFLINE_DIRECTORY/", quote(path.display()));
        };
        let [folder, file] = [path.parent().and_then(Path::file_name), path.file_name()]
            .map(|name| name.unwrap_or_default().display());
        let copy = quote(format!("OFFLINE_DIRECTORY/{folder}-{file}"));
        format!("{} && {print} --remove", save_output(&print, &copy))
    }

    /// Returns true if only a tenant can decrypt the snapshots.
    pub(crate) fn lacks_tenant_key(&self) -> bool {
        self.inputs.is_hosted && self.inputs.home.identity_path().is_none()
    }

    /// Returns the option that names an identity, if the home has none.
    pub(crate) fn identity_option(&self) -> &'static str {
        self.inputs
            .home
            .identity_path()
            .map_or(" -i IDENTITY", |_| "")
    }

    /// Returns the declared recipients.
    pub(crate) fn declared(&self) -> &BTreeSet<String> {
        self.settings
            .recipients
            .as_ref()
            .unwrap_or(&self.default_recipients)
    }

    /// Iterates over the snapshots that this home exported, newest first.
    pub(crate) fn exports(&self) -> impl Iterator<Item = &Snapshot> + Clone {
        self.snapshots
            .iter()
            .rev()
            .filter(|snapshot| snapshot.is_own())
    }

    /// Iterates over the drills of this home's exports whose statements are in the home, newest first.
    pub(crate) fn drills(&self) -> impl Iterator<Item = (&DrillEntry, Drill)> {
        let own = self
            .log
            .drills
            .iter()
            .rev()
            .filter(|drill| self.log.exports.contains_key(&drill.root));
        own.filter_map(|logged| Some((logged, self.statement_of(logged)?)))
    }

    pub(crate) fn statement_of(&self, logged: &DrillEntry) -> Option<Drill> {
        stored(self.inputs.home, &logged.statement?).ok()?
    }

    pub(crate) fn drill_command(&self, root: &Cid) -> String {
        self.command(format!("drill {root}{}", self.identity_option()))
    }

    /// Returns the end of the validity of an event, or `None` if it has ended. An event in the future proves nothing.
    pub(crate) fn valid_until(&self, time: Timestamp, limit: Limit) -> Option<Timestamp> {
        const CLOCK_ERROR_MAX: Limit = Limit { hours: 1 };
        let (now, end) = (self.inputs.now, limit.after(time));
        (now <= end && time <= CLOCK_ERROR_MAX.after(now)).then_some(end)
    }
}

/// Quotes a word for a shell, if necessary.
#[must_use]
pub fn quote(word: impl fmt::Display) -> String {
    let word = word.to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-:@=+,".contains(c);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word,
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

fn save_output(command: &str, file: &str) -> String {
    format!("(set -C; umask 077; {command} > {file})")
}
