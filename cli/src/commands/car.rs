//! `souverain car`: exports and imports CAR files.

use std::{io, path::Path};

use operations::{
    Error,
    car::{self, ExportOptions, ImportOptions, Written},
};
use serde::Serialize;

use crate::context::Context;

/// Export or import snapshots as CAR files
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Write a snapshot to a CAR file (version 1)
    Export(ExportOptions),
    /// Import the snapshots in CAR files (version 1 or 2), and print their CIDs
    ///
    /// Every block is checked against its CID. If a file is damaged, its undamaged blocks are still imported and the exit code
    /// is 3. The packs of a home are CAR files too: to recover a damaged home, import them into a new one with
    /// `souverain --home NEW car import HOME/packs/*.car`.
    Import(ImportOptions),
}

#[derive(Serialize)]
struct Imported {
    cid: String,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Export(options) if options.file == Path::new("-") => {
                context.ui.require_binary_stdout()?;
                car::export_to(context, &options, io::stdout().lock())
            }
            Self::Export(options) => {
                car::export(context, &options, &mut |file| print(context, file))
            }
            Self::Import(options) => car::import(context, &options, &mut |root| {
                let cid = root.to_string();
                context.ui.print_result("snapshot", &Imported { cid }, root)
            }),
        }
    }
}

pub(super) fn print(context: &Context, file: &Written) -> Result<(), Error> {
    context.ui.print_result("car", file, &file.path)
}
