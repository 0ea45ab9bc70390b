//! Drills: restore a snapshot as if the home and some providers were gone, and describe the result in a statement.
//!
//! A drill fetches the snapshot into an empty store, and restores it twice in a private directory: with this program, and
//! with `recover.sh`. It compares both results with the manifest, and the first with the live source.

mod checks;
mod error;
mod fetch;
mod hints;
mod holders;
mod home;
mod live;
pub mod lost_server;
mod manifest;
mod options;
mod phases;
mod restore;
mod rows;
mod scratch;
mod server;
mod tool;

use std::{
    io::Write,
    path::{Path, PathBuf},
    sync::atomic::Ordering,
};

use snapshot::{home::Home, location, places::HOME, reading::error_chain};
use tlog::statement::stored;

use self::{
    checks::Checks,
    holders::{Added, Holder, HolderNames},
    home::Known,
    live::Live,
    phases::{Findings, Request},
};
use crate::{Error, Session, output_file::OutputFile, text::Printable};

pub use self::{
    error::DrillError,
    live::{Change, LiveReport, StreamDrift},
    options::Options,
};
pub use tlog::statement::{
    drill::{
        Comparison, Completeness, Drift, Drill, HolderShare, HomePart, Phase, PhaseResult,
        Restriction, SourceResult,
    },
    stored::digest,
};

/// Result of a drill. It comes before the error of a drill that failed.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// This earlier drill satisfies [`Options::every`].
    NotDue(&'a Drill),
    Drilled(&'a Report),
}

#[derive(Debug)]
#[non_exhaustive]
pub struct Report {
    pub drill: Drill,
    /// Differences from the live sources.
    pub live: Vec<LiveReport>,
    /// Signed text of `drill`.
    pub statement: String,
    /// File that has the statement.
    pub file: Option<PathBuf>,
}

/// Runs a drill, keeps its statement in the home, and logs it. Fails if the drill does not pass.
pub fn run(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    options.check()?;
    session.logged(|| drill_if_due(session, options, on_event))
}

fn drill_if_due(
    session: &Session,
    options: &Options,
    on_event: &mut dyn FnMut(Event<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    session.examine_name(&options.snapshot, &options.keys)?;
    let root = options
        .snapshot
        .root(|| session.open_store_to_read("drill"))?;
    let home = session.open_home_if_any()?;
    let known = Known::read(home.as_ref(), &root)?;
    if let Some(age) = options.every
        && let Some(last) = known.recent_drill(age)?
        && options.is_covered_by(&last)
    {
        return on_event(Event::NotDue(&last));
    }
    let out = options
        .statement
        .as_deref()
        .map(OutputFile::create)
        .transpose()?;
    let Findings {
        mut drill,
        errors,
        live,
    } = options
        .drill(session, root, &known)
        .map_err(|error| refuse(session, error))?;
    log_holders(session, &known, &drill);
    let mut errors = errors.into_iter().map(|(_, error)| Error::from(error));
    let first = match errors.next() {
        Some(_) if session.interrupted().load(Ordering::Relaxed) => {
            return Err(refuse(session, DrillError::Interrupted.into()));
        }
        Some(error) if error.is_usage() => return Err(refuse(session, error)),
        first => first,
    };
    drill.blocked.clone_from(&options.block);
    drill.full_bytes = drill.full_bytes.max(known.full_bytes);
    let note = drill.sign(home.as_ref().map(Home::node_key))?;
    let kept = home.as_ref().map(|home| keep(session, home, &drill, &note));
    let kept = kept.transpose();
    if let Some(mut out) = out {
        out.writer().write_all(note.as_bytes())?;
        out.publish()?;
    }
    let file = options
        .statement
        .clone()
        .or_else(|| kept.as_ref().ok()?.clone());
    let report = Report {
        drill,
        live,
        statement: note,
        file,
    };
    on_event(Event::Drilled(&report))?;
    kept?;
    note_unreached(session, &report.live);
    errors.try_for_each(|error| session.warn("drill-failed", error))?;
    first.map_or(Ok(()), Err)
}

/// Ends a drill that says nothing about the snapshot. It has no statement, and the audit ignores its log entry.
fn refuse(session: &Session, error: Error) -> Error {
    session.log_entry.mark_refused();
    error
}

/// Names the holders outside the home that delivered blocks, so that the audit knows their copies.
fn log_holders(session: &Session, known: &Known<'_>, drill: &Drill) {
    for share in drill.holders.iter().filter(|share| share.bytes > 0) {
        let path = Path::new(&share.holder);
        if share.holder == HOME || known.contains_any(&[path.to_owned()]) {
            continue;
        }
        match path.is_absolute() {
            true => session.log_entry.add_holder_path(path),
            false => session
                .log_entry
                .add_holder(&location::redact(&share.holder)),
        }
    }
}

/// Keeps the statement in the home, and names it in the log entry. The entry of a failed drill is recorded with its error.
fn keep(session: &Session, home: &Home, drill: &Drill, note: &str) -> Result<PathBuf, Error> {
    let path = stored::keep(home, note)?;
    session.log_entry.add_subject(&digest(note.as_bytes()));
    if drill.passed() {
        session.log_entry.record_success()?;
    }
    Ok(path)
}

/// Says which live sources cannot be read. The user has not named them.
fn note_unreached(session: &Session, live: &[LiveReport]) {
    for report in live {
        if let Err(error) = &report.streams {
            let reason = error_chain(error);
            let text = format!(
                "cannot compare with the live source {}: {reason}; `--against` names another one",
                report.location
            );
            session.note(Printable(&text));
        }
    }
}
