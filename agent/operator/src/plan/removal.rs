//! Removes a plan with its timer and the results of its runs. Ends its promise. Snapshots and their copies stay.

use std::{
    fs,
    path::{Path, PathBuf},
};

use common::{Error, ErrorCode, Session, export::plan_map};
use protocol::manifest::is_tag;

use super::{
    edit::{document_with, in_form_of, open, write},
    file, lines, state,
    timer::{self, Units},
};

/// Removal of a plan that is not carried out yet.
#[derive(Debug)]
pub struct Removal {
    /// Path of `plans.toml`.
    pub path: PathBuf,
    /// Lines that are deleted.
    pub text: String,
    /// Files with the results of earlier runs.
    pub results: Vec<PathBuf>,
    /// Units of systemd that [`timer::run`] wrote for this plan and this home.
    pub timer: Vec<PathBuf>,
    name: String,
    units: Option<Units>,
}

/// Prepares the removal of a plan, which need not be valid. Without `unit_directory`, a timer stays.
pub fn prepare_remove(
    session: &Session,
    name: &str,
    unit_directory: Option<&Path>,
) -> Result<Removal, Error> {
    let home = session.open_home()?;
    let path = file::path(home.path());
    let (text, _) = cut(&path, &file::text(&path)?, name)?;
    let units = unit_directory.filter(|_| is_tag(name));
    let units = units
        .map(|directory| Units::new(session, name, directory))
        .transpose()?;
    Ok(Removal {
        path,
        text,
        results: existing(home.path(), name, &state::RESULTS),
        timer: units.iter().flat_map(Units::own_files).collect(),
        name: name.to_owned(),
        units,
    })
}

impl Removal {
    /// Waits until a run of the plan has ended, and deletes the lines and the files. Fails if the plan was changed meanwhile.
    pub fn apply(&mut self, session: &Session) -> Result<(), Error> {
        let (home, name) = (session.open_home()?, &self.name);
        let run = state::has_run(home.path(), name)
            .then(|| state::wait(session, home.path(), name))
            .transpose()?;
        let (path, _lock, before) = open(session, home.path())?;
        let (text, after) = cut(&path, &before, name)?;
        if text != self.text {
            return Err(
                Error::failed("the plan was changed meanwhile; nothing was removed")
                    .with_code(ErrorCode::ChangedMeanwhile)
                    .with_hint("run the same command again"),
            );
        }
        if is_tag(name) {
            super::promised::require_homes(home.path(), name)?;
            plan_map::bequeath_waits(home.path(), name)?;
            delivery::state::ask_once(&home, session.id.into_bytes());
        }
        write(&path, &in_form_of(&path, &after))?;
        // A later plan of this name must not inherit the result of a run, or the mark of a killed one.
        self.results = existing(home.path(), name, &state::RESULTS);
        let deleted = self.results.iter().try_for_each(fs::remove_file);
        (deleted.and_then(|()| run.map_or(Ok(()), |_lock| state::forget_start(home.path(), name))))
            .map_err(|cause| {
                Error::failed("the plan is removed, but not the result of its last run")
                    .with_cause(&cause)
            })?;
        let ended = match is_tag(name) {
            true => super::promised::end_promises(home.path(), name, session.id.into_bytes()),
            false => Ok(()),
        };
        let ended = ended.map_err(|error| error.within("the plan is removed, but not its promise"));
        let Some(units) = self.units.as_ref().filter(|_| !self.timer.is_empty()) else {
            return ended;
        };
        timer::remove(name, false, units)
            .map(drop)
            .map_err(|error| {
                let hint = format!("`souverain plan timer {name} --remove` tries again");
                error
                    .within("the plan is removed, but not its timer")
                    .with_hint(hint)
            })
            .and(ended)
    }
}

/// Returns the lines of a plan, and the file without them.
fn cut(path: &Path, text: &str, name: &str) -> Result<(String, String), Error> {
    Ok(lines::cut(
        text,
        document_with(path, text, name)?.as_table(),
        name,
    ))
}

fn existing(home: &Path, name: &str, extensions: &[&str]) -> Vec<PathBuf> {
    // The name of an invalid plan could be a path.
    let extensions = extensions.iter().filter(|_| is_tag(name));
    let files = extensions.map(|extension| state::path(home, name, extension));
    files.filter(|file| file.exists()).collect()
}
