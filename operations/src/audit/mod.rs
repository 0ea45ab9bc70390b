//! `souverain audit`: checks where the data is, who can read it, and whether it can be restored.

mod backup;
mod files;
mod place;
mod print;
mod state;

use std::{env, path::PathBuf};

use audit::{Inputs, RecordedAudit, Report, Status, envelope, quote, text::Language};
use cid::Cid;
use operations::Error;
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{clock, home::Home};

use self::files::ReportFiles;
use super::{plan, run::LastRun};
use crate::context::Context;

/// Directories below HOME in which people usually keep identities.
const KEY_DIRECTORIES: [&str; 5] = ["", ".ssh", ".age", ".config/age", ".config/sops/age"];

/// Check where the data is, who can read it, and whether it can be restored
///
/// Each check ends as pass, fail, stated (by a person), not checked, or not applicable. The audit needs no identity, and changes
/// nothing: it only adds a log entry, and keeps its results beside it. It reads places.toml and audit.toml in the home, which
/// docs/audit.md describes. The exit code is 1 if a check fails.
#[derive(Debug, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "Examples:\n  \
    souverain audit --html audit.html --oscal audit.json\n  \
    souverain audit place home --operator 'Our own rack' --country FR --controlled-from FR\n  \
    souverain audit state"
)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Print an earlier audit again, or write its files
    ///
    /// This checks nothing, and adds no log entry. The exit code is 0 even if a check failed.
    Show {
        /// Digest of the audit, as its report or its log entry names it [default: that of the last audit]
        #[arg(value_name = "DIGEST")]
        digest: Option<Cid>,
        #[command(flatten)]
        output: Output,
    },
    Place(place::Args),
    State(state::AnswerArgs),
    Deleted(state::DeletedArgs),
    Backup(backup::Args),
    /// Print the public key that signs the results, as PEM for other verifiers
    Key,
}

#[derive(Debug, clap::Args)]
struct Output {
    /// Write the results as OSCAL assessment results in JSON, and their signature to FILE.dsse; replaces earlier results
    #[arg(long, value_name = "FILE")]
    oscal: Option<PathBuf>,
    /// Write a report for people, in English and French; replaces an earlier report
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    #[command(flatten)]
    language: LanguageOption,
}

#[derive(Clone, Copy, Debug, clap::Args)]
struct LanguageOption {
    /// Use this language first [default: fr if the locale is French, else en]
    #[arg(long, value_name = "LANGUAGE", value_enum)]
    lang: Option<LanguageArg>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum LanguageArg {
    En,
    Fr,
}

#[derive(Serialize)]
struct JsonKey {
    peer: String,
    pem: String,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        // The commands in a report must work in any directory.
        let home = Home::open(&std::path::absolute(context.open_home()?.path())?)?;
        match self.command {
            None => self.output.audit(context, &home),
            Some(Command::Show { digest, output }) => output.show(context, &home, digest.as_ref()),
            Some(Command::Place(args)) => args.run(context, &home),
            Some(Command::State(args)) => args.run(context, &home),
            Some(Command::Deleted(args)) => args.run(context, &home),
            Some(Command::Backup(args)) => args.run(context, &home),
            Some(Command::Key) => {
                let pem = envelope::public_key_pem(&home.peer_id());
                let key = JsonKey {
                    peer: home.peer_id().to_string(),
                    pem: pem.ok_or_else(|| Error::failed("the node key is not an Ed25519 key"))?,
                };
                context.ui.print_result("audit_key", &key, &key.pem)
            }
        }
    }
}

impl Output {
    fn audit(&self, context: &Context, home: &Home) -> Result<(), Error> {
        // First, so that a wrong path does not leave an audit without its files.
        let files = ReportFiles::create(self.oscal.as_deref(), self.html.as_deref())?;
        let report = audit::audit(&inputs(context, home)?)?;
        context.stop_if_interrupted()?;
        let audit = record(context, home, report.clone()).or_else(|error| {
            // The findings matter most when the log is forked or the disk is full.
            print::findings(context, &report, self.language.get())?;
            Err(error.with_more_hints(
                "the findings above are not signed or recorded, and no file was written",
            ))
        })?;
        let written = files.publish(home, &audit, self.language.get());
        print::audit(context, &audit, self.language.get())?;
        written.map_err(|error| {
            error
                .with_more_hints("the audit is in the log; `souverain audit show` writes its files")
        })?;
        let message = match audit.report.with_status(Status::Fail).count() {
            0 => return Ok(()),
            1 => "1 check fails".to_owned(),
            count => format!("{count} checks fail"),
        };
        Err(Error::failed(message)
            .with_hint("each failure names its fix; replace the words in capitals there"))
    }

    fn show(&self, context: &Context, home: &Home, digest: Option<&Cid>) -> Result<(), Error> {
        let audit = RecordedAudit::find(home, digest)?;
        let audit = audit.ok_or_else(|| {
            Error::failed("the log has no such audit").with_hint("`souverain log show --action audit` lists the audits, and `souverain audit` makes one")
        })?;
        ReportFiles::create(self.oscal.as_deref(), self.html.as_deref())?.publish(
            home,
            &audit,
            self.language.get(),
        )?;
        print::audit(context, &audit, self.language.get())
    }
}

impl LanguageOption {
    fn get(self) -> Language {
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

/// Stores the results, and adds their log entry. Signed results that the log does not name must not exist.
fn record(context: &Context, home: &Home, report: Report) -> Result<RecordedAudit, Error> {
    context
        .log_entry
        .begin_with_late_check(home, Action::AUDIT)?;
    let audit = RecordedAudit::store(home, report)?;
    for digest in &audit.digests {
        context.log_entry.add_subject(digest);
    }
    context.log_entry.record_before_publishing()?;
    Ok(audit)
}

fn inputs<'a>(context: &Context, home: &'a Home) -> Result<Inputs<'a>, Error> {
    let plans = plan::read(home.path())?.into_iter().map(|plan| {
        Ok(audit::Plan {
            max_age: plan.max_age.map(|age| age.0.into()),
            error: LastRun::read(home.path(), &plan.name)?.and_then(|run| run.error),
            name: plan.name,
        })
    });
    let user = env::var_os("HOME")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute());
    let directories = user.iter().flat_map(|user| {
        KEY_DIRECTORIES.map(|name| user.join(name).components().collect::<PathBuf>())
    });
    Ok(Inputs {
        home,
        now: clock::now(),
        plans: plans.collect::<Result<_, Error>>()?,
        key_directories: directories
            .filter(|directory| directory.is_dir() && directory != home.path())
            .collect(),
        program: match context.is_default_home() {
            true => "souverain".to_owned(),
            false => format!("souverain --home {}", quote(home.path().display())),
        },
        progress: context.progress.clone(),
    })
}
