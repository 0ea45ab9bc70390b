//! `souverain recover --new-home --tenants DIR`: brings a lost server back from its state at a holder.

use std::{
    fs,
    io::{self, ErrorKind},
    path::Path,
};

use delivery::{
    homes,
    rounds::RoundLog,
    state::{self, Unpacked},
};
use holders::{copies::Settings, recovery};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{
    home::{Home, write_private},
    keys::RecipientSet,
};
use system::{access, disks};

use super::{
    Event, OnEvent, Options,
    state::{Authentic, Offered, StateKeys},
};
use crate::{Error, ErrorCode, Session, text::Printable};

/// File that marks a directory of an unfinished recovery. It has the path of the home.
const MARKER: &str = ".new-server";
const NEXT_STEPS: &str = "The server signs nothing for its tenants yet. Next:
  souverain serve                     # at its old addresses; each node then returns what the state lacks
  souverain tenant confirm-restore    # check the subscribers, and confirm
  souverain plan check                # the database and the files must be in their places";

#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct RecoveredServer {
    pub home: String,
    /// Directory of the tenants.
    pub directory: String,
    pub peer: String,
    pub tenants: usize,
    /// Time of the state.
    pub copied: String,
    pub holder: String,
    /// Key of the log of rounds.
    pub rounds: Option<String>,
    /// Paths in the settings that this machine lacks.
    pub missing: Vec<String>,
}

impl Options {
    pub(super) fn make_server(
        &self,
        session: &Session,
        tenants: &Path,
        on_event: &mut OnEvent<'_>,
    ) -> Result<(), Error> {
        let path = &homes::resolve(&session.home()?);
        let tenants = &homes::resolve(tenants);
        require_free(path, tenants)?;
        let recipients = (!self.home.to.is_empty())
            .then(|| RecipientSet::parse(&self.home.to))
            .transpose()?;
        let keys = StateKeys::load(session, &self.restore.keys, self.home.vkey.as_ref())?;
        let offered = Offered::open(session, &self.from, &keys)?;
        let scratch = path.ancestors().find(|one| one.is_dir()).unwrap_or(path);
        let state = offered.authenticate(session, &keys, self.node.as_deref(), scratch)?;
        let unpacked = self.write_homes(session, &state, path, tenants)?;
        let home = &session.open_home()?;
        if recipients.is_some() {
            home.set_default_recipients(recipients.as_ref())?;
        }
        on_event(Event::RecoveredServer(&RecoveredServer {
            home: path.display().to_string(),
            directory: tenants.display().to_string(),
            peer: state.found.server.clone(),
            tenants: unpacked.homes.len(),
            copied: format!("{:.0}", state.found.time),
            holder: unpacked.holder.clone(),
            rounds: RoundLog::open(path)?.map(|log| log.key().to_string()),
            missing: unpacked
                .missing
                .iter()
                .map(|path| path.display().to_string())
                .collect(),
        }))?;
        warn_of_gaps(session, &state, &unpacked)?;
        take_over(session, home)?;
        if let Some(rounds) = RoundLog::open(path)? {
            rounds.take_announced()?;
        }
        session.note(NEXT_STEPS);
        if let Some(holder) = unpacked
            .holder
            .parse()
            .ok()
            .and_then(|name| Settings::find(path, &name).ok())
            && let Err(error) = offered.source.adopt(path, &holder, &state.found.owner)
        {
            session.caution(
                "state-not-copied",
                format!("earlier states stay at {}: {error}", holder.name),
            )?;
        }
        // These are the operator's own snapshots. The server can start meanwhile.
        session.refill_once()
    }

    /// Adds a hint to the error of a recovery without `--tenants`, if the holder has the state of a server.
    pub(super) fn point_to_state(&self, session: &Session, error: Error) -> Error {
        let has_state = || {
            let offered = self
                .from
                .storage(session)
                .and_then(|storage| Offered::in_storage(session, storage));
            offered.is_ok_and(|offered| !offered.source.files.is_empty())
        };
        if matches!(
            error.code(),
            ErrorCode::WrongKey | ErrorCode::NoSuchSnapshot
        ) && has_state()
        {
            return error.with_more_hints("the holder has the state of a server, which its operator recovers with `--new-home --tenants DIR`");
        }
        error
    }

    fn write_homes(
        &self,
        session: &Session,
        state: &Authentic,
        home: &Path,
        tenants: &Path,
    ) -> Result<Unpacked, Error> {
        let failed = |cause: io::Error| Error::failed("cannot write the homes").with_cause(&cause);
        access::create_private_directories(home).map_err(failed)?;
        access::set_mode(home, 0o700).map_err(failed)?;
        let _lock = session.lock_home(home)?;
        require_free(home, tenants)?;
        for directory in [home, tenants] {
            write_private(&directory.join(MARKER), home.as_os_str().as_encoded_bytes())?;
            for entry in contents(directory, tenants).map_err(failed)? {
                fs::remove_file(entry.path())
                    .or_else(|_| fs::remove_dir_all(entry.path()))
                    .map_err(failed)?;
            }
        }
        let unpacked = state.unpack(session, home, tenants)?;
        // A write-only server stays so.
        if unpacked.had_identity
            && self.home.to.is_empty()
            && let Some(identity) = recovery::plain_identities(self.restore.keys.identity_files())
        {
            write_private(&home.join("identity.txt"), identity.as_bytes())?;
        }
        for directory in [home, tenants] {
            disks::Tree::open(directory)
                .and_then(|tree| tree.flush())
                .map_err(failed)?;
        }
        unpacked.complete()?;
        for directory in [tenants, home] {
            fs::remove_file(directory.join(MARKER)).map_err(failed)?;
        }
        Ok(unpacked)
    }
}

/// Accepts directories that are missing, empty, or left by an interrupted recovery into the same home.
fn require_free(home: &Path, tenants: &Path) -> Result<(), Error> {
    if home.starts_with(tenants) {
        return Err(
            Error::usage("the home cannot be in the directory of the tenants")
                .with_hint("pass another directory with `--tenants`"),
        );
    }
    let is_unfinished = home.join(MARKER).exists() && !home.join("version").exists();
    for directory in [home, tenants] {
        let is_ours = is_unfinished
            && fs::read(directory.join(MARKER))
                .is_ok_and(|named| named == home.as_os_str().as_encoded_bytes());
        if !is_ours
            && !contents(directory, tenants)
                .map_err(|cause| Error::cannot_read(directory, &cause))?
                .is_empty()
        {
            return Err(Error::failed(format!("cannot recover a server into {}: it is not empty", directory.display()))
                .with_code(ErrorCode::Conflict)
                .with_hint("pass new directories with `--home` and `--tenants`; `souverain drill --server` only rehearses"));
        }
    }
    Ok(())
}

/// Returns the entries of a directory, without those that an empty one can have.
fn contents(directory: &Path, tenants: &Path) -> io::Result<Vec<fs::DirEntry>> {
    let mut entries = match fs::read_dir(directory) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries?.collect::<io::Result<_>>()?,
    };
    entries.retain(|entry| {
        entry.path() != tenants && entry.file_name() != MARKER && entry.file_name() != "lost+found"
    });
    Ok(entries)
}

fn warn_of_gaps(session: &Session, state: &Authentic, unpacked: &Unpacked) -> Result<(), Error> {
    if state.found.has_later_parts {
        session.warn("state-outdated", "a later state at the holder is unfinished, damaged or forged; repeat your changes since the time above")?;
    }
    for home in &unpacked.incomplete {
        session.warn(
            "state-outdated",
            format!(
                "the state lacks {}, which the server could not read",
                Printable(&home.display().to_string())
            ),
        )?;
    }
    for path in &unpacked.missing {
        session.note(format!(
            "the settings name {}, which this machine lacks",
            Printable(&path.display().to_string())
        ));
    }
    Ok(())
}

/// Tells the holders and the log of the server that it has moved. The homes are complete without that.
fn take_over(session: &Session, home: &Home) -> Result<(), Error> {
    for (holder, problem) in state::claim(session.caller(home))? {
        session.caution(
            "state-not-copied",
            format!("check the holder {holder}: {problem}"),
        )?;
    }
    let logged = session
        .log_entry
        .begin(home, Action::RECOVER)
        .and_then(|()| session.log_entry.record_success());
    logged.or_else(|error| {
        session.warn(
            "not-logged",
            format!("cannot record the recovery in the log: {error}"),
        )
    })
}
