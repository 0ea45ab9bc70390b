//! `--replace`: lists the data in a target, and asks before deleting it.

use std::{
    env, fmt, fs,
    io::{self, IsTerminal},
    path::{Path, PathBuf},
};

use holders::copies::Settings;
use operations::{
    Error,
    text::{Printable, Size},
};
use serde::Serialize;
use snapshot::{
    disk::deletion::{list_objects, needed_file_error},
    target::{Deletion, Existing},
};

use crate::{context::Context, output::stderr_is_terminal};

#[derive(Debug, clap::Args)]
pub(crate) struct ReplaceOptions {
    /// Replace the target, and delete everything in it
    #[arg(long)]
    replace: bool,
    /// Do not ask before --replace deletes data; required without a terminal
    #[arg(long, requires = "replace")]
    yes: bool,
}

#[derive(Serialize)]
struct WouldDelete<'a> {
    target: &'a str,
    files: u64,
    directories: u64,
    bytes: u64,
    objects: &'a [String],
}

impl ReplaceOptions {
    /// Returns the way to treat a target that is not empty.
    pub(crate) fn existing(&self) -> Existing {
        if self.replace {
            Existing::Replace
        } else {
            Existing::Refuse
        }
    }

    /// Fails unless there is nothing to delete, or the user agrees to delete it. With `--yes`, prints what is deleted.
    pub(crate) fn confirm(&self, context: &Context, deletions: &[Deletion]) -> Result<(), Error> {
        if deletions.is_empty() {
            return Ok(());
        }
        let lost: Vec<String> = deletions.iter().map(|d| Contents(d).to_string()).collect();
        let lost = lost.join("; ");
        if self.yes {
            return context.ui.warn(format!("This deletes {lost}"));
        }
        if !(io::stdin().is_terminal() && stderr_is_terminal()) {
            return Err(Error::failed(format!("`--replace` would delete {lost}"))
                .with_hint("add `--yes` to delete this data, or choose an empty target"));
        }
        let question = format!("This deletes {lost}. Continue?");
        match context
            .reporter
            .prompt()
            .confirm(&question, "delete", Some("cancel"))
        {
            Some(true) => Ok(()),
            _ => Err(Error::failed("cancelled; nothing was deleted")
                .with_hint("choose an empty target to keep this data")),
        }
    }
}

/// Prints the data that an import would delete.
pub(crate) fn print_deletions(context: &Context, deletions: &[Deletion]) -> Result<(), Error> {
    for deletion in deletions {
        let object = WouldDelete {
            target: &deletion.target,
            files: deletion.files,
            directories: deletion.directories,
            bytes: deletion.bytes,
            objects: &deletion.objects,
        };
        let text = format!("would delete {}", Contents(deletion));
        context.ui.print_result("would_delete", &object, text)?;
    }
    Ok(())
}

/// Refuses to delete the home directory of the user, the directories and credentials of holders, and `inputs`, the files that
/// the command reads.
pub(crate) fn refuse_deletion_of_inputs(
    context: &Context,
    deletions: &[Deletion],
    inputs: &[PathBuf],
) -> Result<(), Error> {
    let user_home = env::var_os("HOME").and_then(|home| fs::canonicalize(home).ok());
    // A restore must also work without a home, or with a damaged one.
    let holders = context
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
struct Contents<'a>(&'a Deletion);

impl fmt::Display for Contents<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Deletion { objects, .. } = self.0;
        if self.0.path.is_some() {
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
