//! Checks where the data is, who can read it, and whether it can be restored.
//!
//! An audit also searches the usual directories below `$HOME` for identities.

pub mod backup;
mod files;
pub mod place;
pub mod state;

use std::{env, path::PathBuf};

use audit::{Inputs, RecordedAudit, Report, Status, envelope, quote, text::Language};
use cid::Cid;
use common::{
    Error, ErrorCode, Session,
    hosted::{Hosted, Needs},
};
use delivery::roster::Severity;
use operator::plan::{self, LastRun};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{clock, home::Home};

use self::files::ReportFiles;

/// Directories below HOME in which people usually keep identities.
const KEY_DIRECTORIES: [&str; 5] = ["", ".ssh", ".age", ".config/age", ".config/sops/age"];

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Write the results as OSCAL assessment results in JSON, and their signature to FILE.dsse; replaces earlier results
    #[arg(long, value_name = "FILE")]
    pub oscal: Option<PathBuf>,
    /// Write a report for people, in English and French; replaces an earlier report
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    #[command(flatten)]
    pub language: LanguageOption,
    /// True if the program finds the home without `--home`, so that the commands in a report need not name it.
    #[arg(skip)]
    pub is_default_home: bool,
}

#[derive(Clone, Copy, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct LanguageOption {
    /// Use this language first [default: fr if the locale is French, else en]
    #[arg(long, value_name = "LANGUAGE", value_enum)]
    pub lang: Option<LanguageArg>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
#[non_exhaustive]
pub enum LanguageArg {
    En,
    Fr,
}

/// Public key that signs the results of audits.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Key {
    pub peer: String,
    pub pem: String,
}

/// Findings of an audit. They are reported also if a later step fails.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// The findings are signed, and the log names them.
    Recorded(&'a RecordedAudit),
    /// The findings could not be recorded. The error follows.
    Unrecorded(&'a Report),
}

/// Runs all checks, records the results, and writes their files. Fails if a check fails.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let home = &open_home(session)?;
    // First, so that a wrong path does not leave an audit without its files.
    let files = ReportFiles::create(options.oscal.as_deref(), options.html.as_deref())?;
    let inputs = inputs(session, home, options.is_default_home)?;
    let report = audit::audit(&inputs)?;
    let alone = report
        .is_withheld()
        .then(|| audit::audit_alone(inputs))
        .transpose()?;
    session.stop_if_interrupted()?;
    let audit = session.logged(|| {
        // The full report comes second, so that it is the last audit.
        let first = alone.map(|alone| record(session, home, alone)).transpose();
        let recorded = first.and_then(|_| record(session, home, report.clone()));
        recorded.or_else(|error| {
            // The findings matter most when the log is forked or the disk is full.
            on_event(Event::Unrecorded(&report))?;
            Err(error.with_more_hints(
                "the findings above are not signed or recorded, and no file was written",
            ))
        })
    })?;
    let written = files.publish(home, &audit, options.language.get());
    on_event(Event::Recorded(&audit))?;
    written.map_err(|error| {
        error.with_more_hints("the audit is in the log; `souverain audit show` writes its files")
    })?;
    let message = match audit.report.with_status(Status::Fail).count() {
        0 => return Ok(()),
        1 => "1 check fails".to_owned(),
        count => format!("{count} checks fail"),
    };
    Err(Error::failed(message)
        .with_hint("each failure names its fix; replace the words in capitals there"))
}

/// Returns the audit with a digest, or the last one, and writes its files. This checks nothing, and adds no log entry.
pub fn show(
    session: &Session,
    options: &Options,
    digest: Option<&Cid>,
) -> Result<RecordedAudit, Error> {
    let home = &open_home(session)?;
    let audit = RecordedAudit::find(home, digest)?;
    let audit = audit.ok_or_else(|| {
        Error::failed("the log has no such audit").with_code(ErrorCode::NotFound).with_hint(
            "`souverain log show --action audit` lists the audits, and `souverain audit` makes one",
        )
    })?;
    let files = ReportFiles::create(options.oscal.as_deref(), options.html.as_deref())?;
    files.publish(home, &audit, options.language.get())?;
    Ok(audit)
}

pub fn key(session: &Session) -> Result<Key, Error> {
    let peer = session.open_home()?.peer_id();
    let pem = envelope::public_key_pem(&peer);
    Ok(Key {
        peer: peer.to_string(),
        pem: pem.ok_or_else(|| Error::failed("the node key is not an Ed25519 key"))?,
    })
}

impl LanguageOption {
    /// Returns the chosen language, or that of the locale.
    pub fn get(self) -> Language {
        let mut locales = ["LC_ALL", "LC_MESSAGES", "LANG"]
            .into_iter()
            .flat_map(env::var);
        match self.lang {
            Some(LanguageArg::Fr) => Language::French,
            None if locales
                .find(|locale| !locale.is_empty())
                .is_some_and(|locale| locale.starts_with("fr")) =>
            {
                Language::French
            }
            _ => Language::English,
        }
    }
}

/// Opens the home by its absolute path: the commands in a report must work in any directory.
fn open_home(session: &Session) -> Result<Home, Error> {
    Ok(Home::open(&std::path::absolute(
        session.open_home()?.path(),
    )?)?)
}

/// Stores the results, and adds their log entry. Signed results that the log does not name must not exist.
fn record(session: &Session, home: &Home, report: Report) -> Result<RecordedAudit, Error> {
    session
        .log_entry
        .begin_with_late_check(home, Action::AUDIT)?;
    let audit = RecordedAudit::store(home, report)?;
    for digest in &audit.digests {
        session.log_entry.add_subject(digest);
    }
    session.log_entry.record_before_publishing()?;
    Ok(audit)
}

fn inputs<'a>(
    session: &Session,
    home: &'a Home,
    is_default_home: bool,
) -> Result<Inputs<'a>, Error> {
    let user = system::users::home_folder();
    let directories = user.iter().flat_map(|user| {
        KEY_DIRECTORIES.map(|name| user.join(name).components().collect::<PathBuf>())
    });
    let hosted = Hosted::find(home.path())?;
    let mut tenants = hosted.as_ref().map(tenants).unwrap_or_default();
    for subscription in delivery::subscription::list(home.path())? {
        let found = crate::status::Node::read(home.path(), &subscription)?.findings;
        tenants
            .problems
            .extend(found.into_iter().map(|one| one.text));
    }

    Ok(Inputs {
        home,
        now: clock::now(),
        plans: read_plans(home.path(), hosted.as_ref())?,
        tenants,
        is_hosted: delivery::account::State::read(home.path())
            .is_ok_and(|state| state.id.is_some()),
        key_directories: directories
            .filter(|directory| directory.is_dir() && directory != home.path())
            .collect(),
        program: match is_default_home {
            true => "souverain".to_owned(),
            false => format!(
                "souverain --home {}",
                quote(store::backing::portable_path(home.path()).display())
            ),
        },
        progress: session.progress.clone(),
    })
}

fn tenants(hosted: &Hosted) -> audit::Tenants {
    let mut homes = Vec::from_iter(hosted.tenants().map(|tenant| {
        audit::Tenant {
            name: tenant.name.clone(),
            home: tenant.path.clone(),
            defect: Needs::Log
                .check(tenant)
                .err()
                .map(|error| error.to_string()),
        }
    }));
    homes.sort_by(|a, b| a.name.cmp(&b.name));
    let mut plans = hosted.tenants().flat_map(|tenant| &tenant.plans);
    let groups = hosted.overview.groups.iter();
    let serious = groups.filter(|group| group.severity == Severity::Problem);
    audit::Tenants {
        homes,
        has_deliveries: plans.any(|plan| plan.deliveries > 0),
        problems: serious.map(|group| group.text.clone()).collect(),
    }
}

fn read_plans(home: &std::path::Path, hosted: Option<&Hosted>) -> Result<Vec<audit::Plan>, Error> {
    let plans = plan::read(home)?.into_iter().map(|plan| {
        let mut last_run = LastRun::read(home, &plan.name)?;
        if let Some(hosted) = hosted {
            last_run = last_run.map(|run| run.amended(hosted, &plan.name));
        }
        Ok(audit::Plan {
            delivered: last_run
                .as_ref()
                .and_then(|run| run.delivered.as_ref()?.parse().ok()),
            max_age: plan.max_age.map(|age| age.0.into()),
            error: last_run.and_then(|run| run.error),
            delivers: plan.delivers(),
            tables: crate::register::delivered_tables(home, &plan.name)?,
            name: plan.name,
        })
    });
    plans.collect()
}
