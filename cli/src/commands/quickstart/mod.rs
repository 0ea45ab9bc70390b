//! `souverain quickstart`: demos on sample data.
//!
//! Each step runs this program as a user would, so the demos cannot show anything that does not work.

mod burn;
mod compare;
mod deliveries;
mod full;
mod lost_server;
mod running_agent;
mod sample;
mod short;
mod stage;

use std::path::PathBuf;

use operations::Error;

use crate::context::Context;
use stage::Stage;

/// Run a demo with sample data: deliver to tenants, encrypt, copy, restore, prove, audit
///
/// The demo uses its own directory and its own homes, and deletes them at the end.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Run the long demo: three nodes, their audit logs, and the output of every command
    #[arg(long)]
    all: bool,

    /// Run the demo in this new directory, and keep it
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let (directory, temporary) = match self.keep {
            Some(directory) => {
                std::fs::create_dir(&directory).map_err(|cause| {
                    Error::failed(format!("cannot create {}", directory.display()))
                        .with_cause(&cause)
                        .with_hint("pass the path of a new directory")
                })?;
                (directory, None)
            }
            None => {
                let temporary = tempfile::Builder::new()
                    .prefix("souverain-quickstart-")
                    .tempdir()?;
                (temporary.path().to_owned(), Some(temporary))
            }
        };
        let retention = match temporary {
            Some(_) => "deleted at the end, unless you pass `--keep DIR`",
            None => "kept at the end",
        };
        let place = directory.display().to_string();
        let mut stage = Stage::new(context, directory)?;
        stage.print_text(&format!("Working in {place} ({retention})."))?;
        std::fs::create_dir(stage.path("data"))?;
        sample::write(&stage.path("data"))?;
        if self.all {
            stage.print_text("Sample data is in data/: a SQLite shop and a folder of files.")?;
            full::run(&mut stage)?;
        } else {
            short::run(&mut stage)?;
        }
        if let Some(temporary) = temporary {
            temporary.close()?;
        }
        Ok(())
    }
}
