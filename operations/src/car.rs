//! `souverain car`: exports and imports CAR files.

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Read, Write},
    path::{Path, PathBuf},
};

use cid::Cid;
use operations::{
    Error,
    input::{KeyOptions, SnapshotRef},
    output_file::OutputFile,
    session::{refuse_log, resolve_and_hold},
    text::Size,
};
use protocol::{car, log::entry::Action};
use serde::Serialize;
use snapshot::{
    blocks::Blocks,
    catalog::history::{copies_in, set_copies_in},
    home::Home,
    listing::{self, ReceivedRoots, Unlisted},
    transfer,
};
use store::Store;

use super::history;
use crate::context::Context;

/// Size of the read buffer, in bytes.
const BUFFER_SIZE: usize = 1 << 20;
/// Maximum number of printed warnings about snapshots that are not listed.
const WARNINGS_MAX: usize = 16;
const DELETED_LATER: &str =
    "`souverain prune` deletes blocks that belong to no listed snapshot after 7 days";

/// Export or import snapshots as CAR files
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Export(ExportArgs),
    Import(ImportArgs),
}

/// Write a snapshot to a CAR file (version 1)
#[derive(Debug, clap::Args)]
pub(crate) struct ExportArgs {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
    /// File to create, or - for standard output
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Add no log entry for standard output, because `souverain serve` has added one for the download
    #[arg(long = "logged", hide = true)]
    is_logged: bool,
}

/// Import the snapshots in CAR files (version 1 or 2), and print their CIDs
///
/// Every block is checked against its CID. If a file is damaged, its undamaged blocks are still imported and the exit code
/// is 3. The packs of a home are CAR files too: to recover a damaged home, import them into a new one with
/// `souverain --home NEW car import HOME/packs/*.car`.
#[derive(Debug, clap::Args)]
pub(crate) struct ImportArgs {
    /// Files to import, or - for standard input
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
}

#[derive(Serialize)]
struct Exported {
    cid: String,
    path: String,
    bytes: u64,
}

#[derive(Serialize)]
struct Imported {
    cid: String,
}

impl Command {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self {
            Self::Export(args) => args.run(context),
            Self::Import(args) => args.run(context),
        }
    }
}

impl ExportArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let to_stdout = self.file == Path::new("-");
        if to_stdout {
            context.ui.require_binary_stdout()?;
        }
        let store = context.open_store_to_read("car export")?;
        let (root, _held) = resolve_and_hold(&self.snapshot, &store)?;
        refuse_log(&store, &root)?;
        if to_stdout {
            let bar = context.step("writing");
            let out = BufWriter::new(io::stdout().lock());
            let bytes = write_car(&store, &root, out, &self.file, context)?;
            drop(bar);
            context.note(format!("{root}  {}", Size(bytes)));
            if self.is_logged {
                return Ok(());
            }
            return context
                .log_entry
                .record_copy(&context.open_home()?, &root, &self.file);
        }
        let file = OutputFile::create(&self.file)?;
        write_file(context, &store, &root, file, &self.file)
    }
}

/// Copies a snapshot to a CAR file, which replaces the copy of an earlier run there, and no other file.
pub(super) fn replace_copy(
    context: &Context,
    home: &Home,
    root: &Cid,
    path: &Path,
) -> Result<(), Error> {
    let store = context.open_store_to_write("run")?;
    let mut copies = copies_in(&store, path)?;
    if path.symlink_metadata().is_ok() {
        let file = File::open(path).map_err(|cause| Error::cannot_read(path, &cause))?;
        let found = car::Reader::new(BufReader::new(file)).ok();
        let found = found.and_then(|car| car.roots().first().map(Cid::to_string));
        copies.retain(|copy| Some(copy) == found.as_ref());
        if copies.is_empty() {
            let message = format!(
                "{} is not a copy that an earlier run wrote, and is not replaced",
                path.display()
            );
            return Err(Error::failed(message)
                .with_hint("choose another path for the copies, or move the file away"));
        }
    }
    copies.push(root.to_string());
    set_copies_in(&store, path, &copies)?;
    store.commit()?;
    drop(store);
    let store = Store::open_read(home.path(), "run")?;
    let _held = store.hold(root);
    write_file(context, &store, root, OutputFile::replacing(path)?, path)
}

/// Writes a snapshot to a file, and prints the path of the file.
fn write_file(
    context: &Context,
    store: &Store,
    root: &Cid,
    mut file: OutputFile,
    path: &Path,
) -> Result<(), Error> {
    let bar = context.step("writing");
    let bytes = write_car(store, root, file.writer(), path, context)?;
    file.publish()?;
    drop(bar);
    history::record_copy(context, root, &path.display().to_string());
    let exported = Exported {
        cid: root.to_string(),
        path: path.display().to_string(),
        bytes,
    };
    let printed = context.ui.print_result("car", &exported, path.display());
    context
        .log_entry
        .record_copy(&context.open_home()?, root, path)?;
    printed
}

fn write_car(
    blocks: &dyn Blocks,
    root: &Cid,
    out: impl Write,
    name: &Path,
    context: &Context,
) -> Result<u64, Error> {
    Ok(transfer::export_car(
        blocks,
        root,
        out,
        name,
        &context.progress,
    )?)
}

impl ImportArgs {
    fn run(self, context: &Context) -> Result<(), Error> {
        let inputs = self.files.iter().map(|file| Ok((file, open(file)?)));
        let inputs: Vec<_> = inputs.collect::<Result<_, Error>>()?;
        let store = context.open_store_and_log("car import", Action::CAR_IMPORT)?;
        for file in &self.files {
            context
                .log_entry
                .add_detail("file", &file.display().to_string());
            context.log_entry.add_holder_path(file);
        }
        let bar = context.step("reading");
        let (mut roots, mut damage) = (ReceivedRoots::default(), None);
        for (file, input) in inputs {
            let found = transfer::read_car(&store, input, &mut roots, &context.progress)?;
            if let Some(error) = found {
                if self.files.len() > 1 {
                    context
                        .ui
                        .warn(format!("{} is damaged: {error}", file.display()))?;
                }
                damage.get_or_insert(error);
            }
        }
        // List snapshots only after the last file: the blocks of one can be in several files.
        let listed = listing::list_received(&store, &roots, &context.now(), &context.progress)?;
        drop((bar, store));
        context.describe_imported(&listed.complete, &KeyOptions::default());
        let complete = listed.complete.iter();
        complete.for_each(|root| context.log_entry.add_subject(root));
        let printed = listed.complete.iter().try_for_each(|root| {
            let imported = Imported {
                cid: root.to_string(),
            };
            context.ui.print_result("snapshot", &imported, root)
        });
        let kept_some = !roots.is_empty() || self.files.len() > 1;
        let is_refused = !listed.refused.is_empty() || listed.complete.is_empty();
        let mut unlisted = listed.refused.into_iter().chain(listed.others);
        let error = match damage.map(Error::from) {
            Some(error) if kept_some => Some(error.with_more_hints(
                "the undamaged blocks were imported, and the complete snapshots are listed above",
            )),
            Some(error) => Some(error),
            None => is_refused.then(|| refusal(unlisted.next())),
        };
        warn_of_unlisted(context, unlisted)?;
        match error {
            None => context.log_entry.record_printed(printed),
            Some(error) => printed.and(Err(error)),
        }
    }
}

/// Returns an error for a root that is not listed, or for files without any root.
fn refusal(unlisted: Option<(Cid, Unlisted)>) -> Error {
    let Some((root, reason)) = unlisted else {
        return Error::unverified("the files complete no snapshot").with_hint(format!(
            "their blocks were imported: now import the other files of the snapshot; {DELETED_LATER}"
        ));
    };
    let error = match reason {
        Unlisted::Incomplete(_) => format!("snapshot {root} is incomplete: {reason}"),
        Unlisted::Malformed(_) => format!("snapshot {root} is malformed: {reason}"),
        _ => format!("{root} is not a snapshot: {reason}"),
    };
    Error::unverified(error).with_hint(advice(&root, &reason))
}

/// Warns of received data that no prune keeps.
fn warn_of_unlisted(
    context: &Context,
    mut unlisted: impl Iterator<Item = (Cid, Unlisted)>,
) -> Result<(), Error> {
    for (root, reason) in unlisted.by_ref().take(WARNINGS_MAX) {
        let advice = advice(&root, &reason);
        let text = format!("{root} is not listed: {reason}; {advice}");
        context.ui.warn(text)?;
    }
    match unlisted.count() {
        0 => Ok(()),
        more => context
            .ui
            .warn(format!("{more} more snapshots are not listed")),
    }
}

/// Returns the way to get a root listed.
fn advice(root: &Cid, reason: &Unlisted) -> String {
    match reason {
        Unlisted::Incomplete(_) => format!(
            "import the other files of the snapshot, or run `souverain pull {root}`; {DELETED_LATER}"
        ),
        Unlisted::Malformed(_) => "get another copy of the snapshot from its creator".to_owned(),
        Unlisted::NotSnapshot(_) | Unlisted::Log => DELETED_LATER.to_owned(),
    }
}

fn open(file: &Path) -> Result<Box<dyn Read>, Error> {
    if file == Path::new("-") {
        return Ok(Box::new(BufReader::new(io::stdin().lock())));
    }
    let opened = File::open(file).map_err(|cause| Error::cannot_read(file, &cause))?;
    Ok(Box::new(BufReader::with_capacity(BUFFER_SIZE, opened)))
}
