//! `souverain man`: prints manual pages, from the same texts as `--help`.

use std::{fs, path::PathBuf};

use operations::Error;

use crate::context::Context;

/// Print the manual page, or write the pages of all commands to a directory
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain man | man -l -\n  \
    souverain man ~/.local/share/man/man1")]
pub(crate) struct Args {
    /// Directory for `souverain.1`, `souverain-export.1` and so on
    #[arg(value_name = "DIR")]
    directory: Option<PathBuf>,
}

impl Args {
    /// Prints or writes the manual of `program`.
    pub(super) fn run(self, context: &Context, program: clap::Command) -> Result<(), Error> {
        if let Some(directory) = self.directory {
            let failed = || {
                Error::failed(format!(
                    "cannot write manual pages to {}",
                    directory.display()
                ))
            };
            return fs::create_dir_all(&directory)
                .and_then(|()| clap_mangen::generate_to(program, &directory))
                .map_err(|cause| failed().with_cause(&cause));
        }
        let mut page = Vec::new();
        clap_mangen::Man::new(program).render(&mut page)?;
        context.ui.print_raw(&page)
    }
}
