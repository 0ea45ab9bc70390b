//! State that all parts of a server share. Commands open it too, with or without a running server.

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crossbeam_channel::{Receiver, Sender, bounded};
use delivery::rounds::Prover;
use protocol::log::entry::Action;
use serde::{Deserialize, Serialize};
use snapshot::home::Home;
use store::{Disk, backing};
use tlog::{Event, OwnLog, now_ms};
use uuid::Uuid;

use crate::{
    config::{Config, parse_toml, read_text},
    database::{self, Database},
    drain::Drain,
    error::{Refusal, Result, at},
    known_homes::KnownHomes,
    leadership::Leadership,
    lists::{Answers, ShownRows},
    tenants::{OWN_TENANT, Tenant, Tenants},
};

/// Maximum size of a detail of a log entry, in bytes.
const DETAIL_SIZE_MAX: usize = 16 << 10;
/// Variable and value with which a server should start. Each arena of glibc would keep the memory of a view of all tenants.
pub const FEW_ARENAS: (&str, &str) = ("GLIBC_TUNABLES", "glibc.malloc.arena_max=2");
/// Variable and value with which a round should start. The index of each tenant has tables of 2 MiB that it hardly uses. Fresh pages
/// for them cost nothing, whereas glibc would have to clear reused ones.
pub const FRESH_PAGES: (&str, &str) = (
    "GLIBC_TUNABLES",
    "glibc.malloc.mmap_threshold=2097152:glibc.malloc.trim_threshold=16777216",
);
/// Variables that the jobs of hosted tenants inherit. Others can contain the operator's passwords.
const ENVIRONMENT: [&str; 6] = [
    "PATH",
    "LANG",
    "TZ",
    "TMPDIR",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
];

pub struct Service {
    pub(crate) config: Config,
    pub tenants: Tenants,
    /// Path of this program, which runs the jobs.
    pub(crate) program: PathBuf,
    session: Uuid,
    pub(crate) database: Database,
    pub(crate) leadership: Leadership,
    pub(crate) shown_rows: ShownRows,
    pub(crate) answers: Answers,
    pub(crate) known_homes: KnownHomes,
    pub(crate) prover: Prover,
    pub(crate) drain: Drain,
    /// Tells the runner that a job may be ready to start.
    pub(crate) wake: (Sender<()>, Receiver<()>),
}

/// Settings of the last server, so that other commands need not repeat its options.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct LastStart {
    pub(crate) url: Option<String>,
    pub(crate) tenants: Option<PathBuf>,
    /// Multiaddrs and URLs for tickets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) addresses: Vec<String>,
}

impl LastStart {
    const FILE: &str = "serve/last-start.toml";

    pub(crate) fn read(home: &Path) -> Result<Self> {
        let path = home.join(Self::FILE);
        let mut start: Self = parse_toml(&path, &read_text(&path)?)?;
        start.tenants = start.tenants.as_deref().map(backing::local_path);
        Ok(start)
    }
}

impl Service {
    /// Opens the state in `HOME/serve`, or creates it.
    pub(crate) fn open(home: &Home, config: Config, session: Uuid) -> Result<Self> {
        delivery::state::ask_once(home, session.into_bytes());
        Self::open_with(home, config, session, Database::open)
    }

    pub(crate) fn open_with(
        home: &Home,
        config: Config,
        session: Uuid,
        open_database: fn(&Path) -> Result<Database>,
    ) -> Result<Self> {
        let create = |path: &Path| {
            Disk::default()
                .create_dir(path)
                .and_then(|()| path.canonicalize())
                .map_err(at(path))
        };
        let own_home = create(home.path())?;
        let database = open_database(&create(&own_home.join("serve"))?.join(database::FILE))?;
        let directory = match backing::of(&own_home) {
            Some(backing) => Some(backing.root().join(backing::TENANTS)),
            None => config.tenants.as_deref().map(create).transpose()?,
        };
        // A forgotten option must not stop the schedules of all tenants.
        let directory = directory.or(LastStart::read(&own_home)?.tenants);
        if let Some(path) = directory
            .iter()
            .map(|directory| directory.join(OWN_TENANT))
            .find(|path| path.exists())
        {
            return Err(Refusal::Conflict.with(
                format!("{} has a reserved name", path.display()),
                "rename it: the home of the server has this name",
            ));
        }
        let leadership = Leadership::new(own_home.join("serve/leader.lock"));
        let tenants = Tenants::new(own_home, directory);
        Ok(Self {
            config,
            tenants,
            program: std::env::current_exe()?,
            session,
            database,
            leadership,
            shown_rows: ShownRows::default(),
            answers: Answers::default(),
            known_homes: KnownHomes::default(),
            prover: Prover::default(),
            drain: Drain::default(),
            wake: bounded(1),
        })
    }

    /// Returns the directory with the homes of the tenants, unless the server serves only its own home.
    pub(crate) fn tenants_directory(&self) -> Option<&Path> {
        self.tenants.directory.as_deref()
    }

    /// Returns true on one server of a shared state at a time, and always with a disk. Takes the lead if nobody has it.
    pub(crate) fn is_leading(&self) -> bool {
        self.leadership.is_held()
    }

    /// Returns the id of this process in the log.
    pub(crate) fn session(&self) -> [u8; 16] {
        self.session.into_bytes()
    }

    pub(crate) fn last_start(&self) -> Result<LastStart> {
        LastStart::read(&self.tenants.own_home)
    }

    pub(crate) fn remember_start(&self, url: Option<String>, addresses: Vec<String>) -> Result<()> {
        let text = toml_edit::ser::to_string(&LastStart {
            url,
            tenants: self.tenants_directory().map(backing::portable_path),
            addresses,
        })
        .map_err(std::io::Error::other)?;
        let path = self.tenants.own_home.join(LastStart::FILE);
        // A server must be able to start on a full disk, to report it.
        match read_text(&path)? == text {
            true => Ok(()),
            false => {
                snapshot::disk::durable_file::replace(&path, text.as_bytes()).map_err(at(&path))
            }
        }
    }

    /// Returns a path in the directory of the server.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.tenants.own_home.join("serve").join(name)
    }

    pub(crate) fn wake_runner(&self) {
        // A full channel wakes it already.
        let _ = self.wake.0.try_send(());
    }

    /// Logs the error of work that nobody waits for, and that is tried again later.
    pub(crate) fn report<T>(&self, work: &str, result: Result<T>) -> Option<T> {
        result
            .inspect_err(|error| tracing::error!(error = error.failure().error, "cannot {work}"))
            .ok()
    }

    /// Returns a command line for the home of a tenant.
    pub(crate) fn command(&self, tenant: &Tenant) -> Result<Command> {
        self.job_command(tenant, false)
    }

    /// Returns a command line like [`Service::command`]. Of a shared state, a hosted or confined command reaches only its home.
    pub(crate) fn job_command(&self, tenant: &Tenant, is_confined: bool) -> Result<Command> {
        let mut command = Command::new(&self.program);
        connectors::state_database::withhold(&mut command);
        // The threads of an export would wait for each other.
        let (variable, value) = FEW_ARENAS;
        if std::env::var_os(variable).is_some_and(|found| found == value) {
            command.envs([FRESH_PAGES]);
        }
        if tenant.name != OWN_TENANT {
            delivery::state::ask_for_hosted(&tenant.home, self.session());
            // A confined job cannot read the roster. It finds the pause in the home, and reports it if it must sign.
            let _ = delivery::rollback::check(&tenant.home);
            let inherited = ENVIRONMENT
                .iter()
                .filter_map(|name| Some((name, std::env::var_os(name)?)));
            command
                .env_clear()
                .envs(inherited)
                .env("HOME", &tenant.home);
        } else if let Some(directory) = self.tenants_directory() {
            // For plans that deliver. It takes the place of a relative path in the environment of the server.
            command.env("SOUVERAIN_TENANTS", directory);
        }
        command
            .arg("--home")
            .arg(&tenant.home)
            .current_dir("/")
            .stdin(Stdio::null());
        if let Some(backing) = backing::of(&tenant.home) {
            let only = (is_confined || tenant.name != OWN_TENANT).then_some(tenant.home.as_path());
            command.envs(backing.child_environment(only)?);
        }
        Ok(command)
    }

    /// Appends entries to the log of a home. Callers make their change afterwards, so that no change lacks its entry.
    pub(crate) fn record(&self, home: &Path, events: &[Event]) -> Result<()> {
        if events
            .iter()
            .flat_map(|event| &event.details)
            .any(|(_, text)| text.len() > DETAIL_SIZE_MAX)
        {
            return Err(Refusal::Invalid.with(
                "the change is larger than the 16 KiB that the log can record",
                "use fewer or shorter values",
            ));
        }
        let _visit = backing::visit(home)?;
        delivery::state::ask_for_hosted(home, self.session());
        delivery::rollback::check(home)?;
        let home = Home::open(home)?;
        let has_followers = tlog::confirm_log(&home)?;
        tlog::check_disk_space(&home)?;
        OwnLog::new(&home, self.session()).record(now_ms(), events)?;
        if has_followers && !events.is_empty() {
            self.report(
                "submit new log entries",
                tlog::submit_log(&home).map_err(Into::into),
            );
        }
        Ok(())
    }
}

/// Returns an entry with one detail. `token` is `None` on the command line.
pub(crate) fn event(
    action: Action,
    token: Option<&str>,
    name: &'static str,
    detail: &impl Serialize,
) -> Event {
    let text = serde_json::to_string(detail).expect("plain structures serialize");
    Event {
        peer: token.map(str::to_owned),
        details: vec![(name, text)],
        ..Event::success(action)
    }
}
