//! `--replace`: describes the data that a restore deletes, and protects the files that are still needed.

use std::{
    fmt, fs,
    path::{Path, PathBuf},
};

use holders::copies::Settings;
use snapshot::{
    disk::deletion::{list_objects, needed_file_error},
    target::Deletion,
};

use crate::{
    Error, Session,
    text::{Printable, Size},
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct ReplaceOptions {
    /// Replace the target, and delete everything in it
    #[arg(long, group = "replacing")]
    pub replace: bool,
    /// Load only rows into the tables that the application has created, and delete the rows that these have
    #[arg(long, group = "replacing")]
    pub data_only: bool,
    /// Do not ask before --replace or --data-only deletes data; required without a terminal
    #[arg(long, requires = "replacing")]
    pub yes: bool,
}

/// Refuses to delete the home directory of the user, the directories and credentials of holders, and `inputs`, the files that
/// the command reads.
pub(super) fn refuse_deletion_of_inputs(
    session: &Session,
    deletions: &[Deletion],
    inputs: &[PathBuf],
) -> Result<(), Error> {
    let user_home = system::users::home_folder().and_then(|home| fs::canonicalize(home).ok());
    // A restore must also work without a home, or with a damaged one.
    let holders = session
        .home()
        .ok()
        .and_then(|home| Settings::list(&home).ok());
    let of_holders = holders.iter().flatten().flat_map(Settings::paths);
    let of_holders: Vec<PathBuf> = of_holders.flat_map(fs::canonicalize).collect();
    for file in inputs.iter().chain(&user_home).chain(&of_holders) {
        let is_within = |path: &&Path| file.starts_with(path);
        let mut replaced = deletions.iter().filter_map(|d| d.path.as_deref());
        if let Some(target) = replaced.find(is_within) {
            return Err(needed_file_error(target, file).into());
        }
    }
    Ok(())
}

/// Summary of a deletion: `2 files and 1 directory (12 B) in /srv/data`.
#[derive(Debug)]
pub struct Contents<'a>(pub &'a Deletion);

impl fmt::Display for Contents<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Deletion { objects, .. } = self.0;
        if self.0.path.is_some() || self.0.files > 0 {
            let (files, directories) = (self.0.files, self.0.directories);
            let file = if files == 1 { "file" } else { "files" };
            write!(f, "{files} {file}")?;
            match directories {
                0 => {}
                1 => write!(f, " and 1 directory")?,
                _ => write!(f, " and {directories} directories")?,
            }
            write!(f, " ({})", Size(self.0.bytes))?;
            if !objects.is_empty() {
                write!(f, " with ")?;
            }
        }
        write!(f, "{}", Printable(&list_objects(objects)))?;
        write!(f, " in {}", Printable(&self.0.target))
    }
}
