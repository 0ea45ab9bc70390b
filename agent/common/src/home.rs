//! Moves the home to another directory or disk.

use std::{
    fs,
    path::{Path, PathBuf},
};

use network::control::Client;
use protocol::log::entry::Action;
use snapshot::home::{Home, relocation::Relocation};
use system::files;

use crate::{Error, ErrorCode, Session};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// New or empty directory
    #[arg(value_name = "NEW_DIR")]
    pub to: PathBuf,
    /// Print what would be moved, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Report {
    pub from: PathBuf,
    pub to: PathBuf,
    /// Size of all files.
    pub bytes: u64,
}

/// Moves the home, and leaves a link to the new directory in its place.
///
/// `on_moved` gets the result before the log does, or in a dry run what would be moved.
pub fn run(
    session: &Session,
    options: &Options,
    on_moved: &mut dyn FnMut(&Report) -> Result<(), Error>,
) -> Result<(), Error> {
    session.logged(|| options.relocate(session, on_moved))
}

impl Options {
    pub fn new(to: impl Into<PathBuf>) -> Self {
        Self {
            to: to.into(),
            dry_run: false,
        }
    }

    fn relocate(
        &self,
        session: &Session,
        on_moved: &mut dyn FnMut(&Report) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let report = |relocation: &Relocation| Report {
            from: relocation.from.clone(),
            to: relocation.to.clone(),
            bytes: relocation.bytes,
        };
        // Without a trailing slash, which would hide that the path is a link.
        let home: PathBuf = session.home()?.components().collect();
        if Client::connect(&home).is_some() {
            return Err(
                Error::failed("cannot move the home while its agent is running")
                    .with_code(ErrorCode::HomeLocked)
                    .with_hint("stop `souverain agent run`, and start it again after the move"),
            );
        }
        let relocation = Relocation::plan(&home, &self.to)?;
        if self.dry_run {
            return on_moved(&report(&relocation));
        }
        let _lock = session.lock_home(&relocation.from)?;
        // Other commands may have added files meanwhile.
        drop(relocation);
        let relocation = Relocation::plan(&home, &self.to)?;
        let Relocation { from, to, .. } = &relocation;
        let bar = session.step("moving");
        let is_linked = relocation.run(&session.progress, || tlog::confirm_move(from, to))?;
        drop(bar);
        shorten_link(session, &home, to)?;
        let printed = on_moved(&report(&relocation));
        let (old, new) = (from.display().to_string(), to.display().to_string());
        match is_linked {
            true => session.note(format!("{old} is now a link to the new directory")),
            false => session.warn("home-not-linked", format!(
                "{old} cannot become a link, and keeps all files that differ from the new ones. Run `souverain --home {new} verify --all` before you delete them. Pass `--home {new}` from now on, also in timers"
            ))?,
        }
        // After the move, because the old disk may be full.
        session
            .log_entry
            .begin_with_late_check(&Home::open(to)?, Action::CONFIG)?;
        session.log_entry.add_detail("from", &old);
        session.log_entry.add_detail("home", &new);
        session.log_entry.record_printed(printed)
    }
}

/// Points the link of an earlier move at the new directory, so that the disk in between can be removed.
fn shorten_link(session: &Session, home: &Path, to: &Path) -> Result<(), Error> {
    if fs::read_link(home).is_ok_and(|target| target != to)
        && let Err(error) = fs::remove_file(home).and_then(|()| files::symlink(to, home))
    {
        session.warn(
            "home-not-linked",
            format!("cannot update the link {}: {error}", home.display()),
        )?;
    }
    Ok(())
}
