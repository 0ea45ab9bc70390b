//! Writes log entries and their proofs to a file.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use audit::settings::Settings;
use delivery::{
    format::{audit::NAME_LEN_MAX, round::Label},
    rounds::{
        RoundLog,
        audit::{Disclosed, write_bundle},
    },
};
use protocol::text;
use serde::Serialize;
use snapshot::keys::Identities;
use tlog::OwnPolicy;

use super::log_option::LogOption;
use crate::{Error, Session, input::KeyOptions, output_file::OutputFile, text::Printable};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// File to create
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    #[command(flatten)]
    pub log: LogOption,
    /// Begin with the entry of this number
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub from: u64,
    /// End with the entry of this number [default: the latest entry]
    #[arg(long, value_name = "N")]
    pub to: Option<u64>,
    /// Disclose the details of this name, such as `source`, to everyone who has the file; can be repeated. With --all-tenants: `names`, or `name=TENANT`
    #[arg(long, value_name = "NAME")]
    pub disclose: Vec<String>,
    /// Name the operator in the bundle of all tenants [default: `name` in audit.toml]
    #[arg(long, value_name = "NAME", requires = "all_tenants")]
    pub operator: Option<String>,
    /// Include the encrypted details, which only the owner of the log and its auditors can decrypt
    #[arg(long)]
    pub details: bool,
    /// Include this witness policy (c2sp.org/tlog-policy) [default: that of the home, for its own log]
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Include this fork proof; can be repeated
    #[arg(long, value_name = "FILE")]
    pub fork: Vec<PathBuf>,
    #[command(flatten)]
    pub keys: KeyOptions,
}

impl Options {
    pub fn new(file: impl Into<PathBuf>) -> Self {
        Self {
            file: file.into(),
            log: LogOption::default(),
            from: 0,
            to: None,
            disclose: Vec::new(),
            operator: None,
            details: false,
            policy: None,
            fork: Vec::new(),
            keys: KeyOptions::default(),
        }
    }

    fn forks(&self) -> Result<Vec<String>, Error> {
        self.fork.iter().map(|path| read(path)).collect()
    }
}

/// Bundle with the entries `from` to `to` of a log of `size` entries, and the number of its encrypted details.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub path: String,
    pub origin: String,
    pub from: u64,
    pub to: u64,
    pub size: u64,
    pub sealed: u64,
}

pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    if options.log.all_tenants {
        return write_rounds(session, options);
    }
    let reader = options.log.open(session)?;
    let keys = tlog::key_history(&reader)?;
    let home = session.open_home()?;
    let identities: Option<Identities> = match options.disclose.is_empty() {
        true => None,
        false => Some(options.keys.load(Some(&home), &session.reporter)?),
    };
    let directory = options.log.directory(session)?;
    let inclusions = tlog::Inclusions {
        home: options.log.is_own().then(|| home.path()),
        directory: Some(&directory),
        sealed: options.details,
        disclose: identities
            .as_ref()
            .map(|identities| (&options.disclose[..], identities)),
        policy: match &options.policy {
            Some(path) => Some(read(path)?),
            None if options.log.is_own() => {
                OwnPolicy::read_home(home.path())?.map(|policy| policy.text().to_owned())
            }
            None => None,
        },
        forks: options.forks()?,
    };
    let size = reader.head().size;
    let to = options.to.unwrap_or(size.saturating_sub(1));
    let mut file = OutputFile::create(&options.file)?;
    let written = tlog::write_bundle(&reader, options.from..=to, &inclusions, file.writer())?;
    file.writer().flush()?;
    file.publish()?;
    if let Some(last) = written.times_left_out {
        session.caution("times-left-out", format!("the witnessed times up to entry {last} do not fit; a second bundle with `--to {last}` has them"))?;
    }
    Ok(Report {
        path: options.file.display().to_string(),
        origin: keys.origin().to_string(),
        from: options.from,
        to,
        size,
        sealed: written.sealed,
    })
}

/// Returns the name of the organisation in `audit.toml`.
pub(super) fn operator_name(home: &Path) -> Result<Option<String>, Error> {
    Ok(Settings::read(home)?.name)
}

fn write_rounds(session: &Session, options: &Options) -> Result<Report, Error> {
    if options.from > 0 || options.to.is_some() || options.details {
        return Err(
            Error::usage("the bundle of all tenants has all rounds, and no details")
                .with_hint("leave out `--from`, `--to` and `--details`"),
        );
    }
    let home = session.open_home()?;
    let log = RoundLog::open(home.path())?.ok_or_else(|| {
        Error::failed("this home has no rounds of its own")
            .with_hint("use the home of the server, after a run of a plan with `--each-tenant`")
    })?;
    let operator = match &options.operator {
        Some(name) => Some(name.clone()),
        None => operator_name(home.path())?,
    };
    if operator
        .as_ref()
        .is_some_and(|name| name.trim().is_empty() || name.len() > NAME_LEN_MAX)
    {
        return Err(Error::usage(format!(
            "the name of the operator must have 1 to {NAME_LEN_MAX} bytes"
        )));
    }
    let disclosed = Disclosed {
        operator,
        names: disclosed_names(&log, &options.disclose)?,
        policy: options
            .policy
            .as_deref()
            .map_or_else(
                || OwnPolicy::read_home(log.path()),
                |path| OwnPolicy::read(path).map(Some),
            )?
            .map(|policy| policy.text().to_owned()),
        forks: options.forks()?,
    };
    let mut file = OutputFile::create(&options.file)?;
    let size = write_bundle(&log, disclosed, file.writer())?;
    file.publish()?;
    Ok(Report {
        path: options.file.display().to_string(),
        origin: log.origin().to_owned(),
        from: 0,
        to: size - 1,
        size,
        sealed: 0,
    })
}

fn disclosed_names(log: &RoundLog, wanted: &[String]) -> Result<Vec<(Label, String)>, Error> {
    let covers = |wanted: &str, name: &str| {
        matches!(wanted, "names" | "name") || wanted.strip_prefix("name=") == Some(name)
    };
    let mut names = Vec::from_iter(log.names());
    if let Some(other) = wanted
        .iter()
        .find(|one| !names.iter().any(|(_, name)| covers(one, name)))
    {
        return Err(Error::usage(format!(
            "`--disclose {}` matches no tenant of the rounds",
            Printable(other)
        ))
        .with_hint("`--disclose names` discloses all names, and `--disclose name=TENANT` one"));
    }
    names.retain(|(_, name)| wanted.iter().any(|one| covers(one, name)));
    Ok(names)
}

fn read(path: &Path) -> Result<String, Error> {
    let text = std::fs::read(path).and_then(|bytes| Ok(text::decode(&bytes)?));
    let text = text.map_err(|cause| Error::cannot_read(path, &cause))?;
    Ok(format!("{}\n", text.trim_end_matches('\n')))
}
