//! Remembers running exports, so that the log gets an entry for those that are killed.
//!
//! Each export has a file `HOME/running/SESSION` with its sources, and locks it until the log has an entry for the export.
//! A file without a lock belongs to a killed export.

use std::{
    fs::{self, File},
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

use protocol::log::entry::Action;
use store::file_lock::try_lock;
use system::{
    Status, access,
    locks::{self, Access},
};
use tlog::LogError;
use uuid::Uuid;

/// Maximum number of bytes of the sources that are read.
const SOURCES_SIZE_MAX: u64 = 4096;

/// Actions that count as exports, each with the end of the name of its file.
const ENDINGS: [(Action, &str); 2] = [(Action::EXPORT, ""), (Action::ANONYMIZE, ".anonymize")];

/// File of a running export, which is deleted when this value is dropped.
pub(super) struct RunningExport {
    path: PathBuf,
    file: File,
}

impl RunningExport {
    /// Creates the file. Returns `None` for other actions than exports, and if the disk is full: the export can still succeed.
    pub(super) fn begin(home: &Path, session: Uuid, action: &Action) -> Option<Self> {
        let (_, ending) = ENDINGS.into_iter().find(|(known, _)| known == action)?;
        let create = || -> io::Result<Self> {
            let directory = directory(home);
            if !directory.is_dir() {
                access::create_private_directory(&directory)?;
            }
            // Rename the file after it is locked: `take_killed` ignores other names.
            let path = directory.join(format!("{session}{ending}"));
            let new = path.with_extension("new");
            let (file, _) = try_lock(&new)?;
            system::files::rename(&new, &path)?;
            Ok(Self { path, file })
        };
        let created = create();
        created
            .inspect_err(|error| tracing::debug!(%error, "the log will not mention it if this export is killed"))
            .ok()
    }

    /// Adds a source. Without it, the entry of a killed export only lacks a detail.
    pub(super) fn add_source(&mut self, source: &str) {
        let _ = writeln!(self.file, "{source}");
    }
}

impl Drop for RunningExport {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

/// Calls `record` with the session, the action and the sources of each killed export, and then deletes its file.
pub(super) fn take_killed(
    home: &Path,
    record: impl Fn(Uuid, Action, &str) -> Result<(), LogError>,
) -> Result<(), LogError> {
    let Ok(entries) = fs::read_dir(directory(home)) else {
        return Ok(());
    };
    for entry in entries.flatten() {
        let name = entry.file_name();
        let parse =
            |(action, ending)| Some((name.to_str()?.strip_suffix(ending)?.parse().ok()?, action));
        let Some((session, action)) = ENDINGS.into_iter().find_map(parse) else {
            continue;
        };
        let Ok(file) = File::open(entry.path()) else {
            continue;
        };
        let is_free = locks::is_granted(&file, Access::Exclusive);
        // The export may have ended, and deleted the file, after it was opened here.
        if !is_free || Status::of_file(&file).is_ok_and(|found| found.links == 0) {
            continue;
        }
        let mut sources = Vec::new();
        let _ = file.take(SOURCES_SIZE_MAX).read_to_end(&mut sources);
        record(
            session,
            action,
            String::from_utf8_lossy(&sources).trim_end(),
        )?;
        let _ = fs::remove_file(entry.path());
    }
    Ok(())
}

fn directory(home: &Path) -> PathBuf {
    home.join("running")
}
