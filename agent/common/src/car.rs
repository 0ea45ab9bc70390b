//! Writes snapshots to CAR files, and adds those in CAR files to the home.

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Read, Write},
    path::{Path, PathBuf},
};

use cid::Cid;
use protocol::{car, log::entry::Action};
use serde::Serialize;
use snapshot::{
    catalog::history::{copies_in, set_copies_in},
    home::Home,
    listing::{self, ReceivedRoots, Unlisted},
    transfer,
};
use store::Store;

use crate::{
    Error, ErrorCode, Session, car_erasures, car_part, history,
    input::{KeyOptions, SnapshotRef},
    output_file::OutputFile,
    portal_zip,
    session::{refuse_log, resolve_and_hold},
    text::Size,
};

/// Size of the read buffer, in bytes.
const BUFFER_SIZE: usize = 1 << 20;
/// Maximum number of warnings about snapshots that are not listed.
const WARNINGS_MAX: usize = 16;
const DELETED_LATER: &str =
    "`souverain prune` deletes blocks that belong to no listed snapshot after 7 days";

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct ExportOptions {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    pub snapshot: SnapshotRef,
    /// File to create, or - for standard output
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Add no log entry for standard output, because `souverain serve` has added one for the download
    #[arg(long = "logged", hide = true)]
    pub is_logged: bool,
    /// Write only the bytes from START to before END to standard output, for a download of `souverain serve`
    #[arg(long, hide = true, num_args = 2, value_names = ["START", "END"], requires = "is_logged")]
    pub part: Vec<u64>,
}

impl ExportOptions {
    pub fn new(snapshot: SnapshotRef, file: impl Into<PathBuf>) -> Self {
        Self {
            snapshot,
            file: file.into(),
            is_logged: false,
            part: Vec::new(),
        }
    }
}

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct ImportOptions {
    /// Files to import, or - for standard input
    #[arg(value_name = "FILE", required = true)]
    pub files: Vec<PathBuf>,
}

impl ImportOptions {
    pub fn new(files: Vec<PathBuf>) -> Self {
        Self { files }
    }
}

/// Copy of a snapshot in a file or directory.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Written {
    pub cid: String,
    pub path: String,
    pub bytes: u64,
}

/// Writes a new CAR file, passes the result to `on_written`, and then logs the copy.
pub fn export(
    session: &Session,
    options: &ExportOptions,
    on_written: &mut dyn FnMut(&Written) -> Result<(), Error>,
) -> Result<(), Error> {
    let store = session.open_store_to_read("car export")?;
    let (root, _held) = resolve_and_hold(&options.snapshot, &store)?;
    refuse_log(&store, &root)?;
    let file = OutputFile::create(&options.file)?;
    write_file(session, &store, &root, file, &options.file, on_written)
}

/// Writes the CAR file to `out`. [`ExportOptions::file`] only names it in errors and in the log.
pub fn export_to(session: &Session, options: &ExportOptions, out: impl Write) -> Result<(), Error> {
    // The server has fetched the snapshot of a download.
    if !options.part.is_empty() {
        session.skip_refill();
    }
    let store = session.open_store_to_read("car export")?;
    let (root, _held) = resolve_and_hold(&options.snapshot, &store)?;
    refuse_log(&store, &root)?;
    // A download has its length beforehand, and its erasures beside it.
    let erasures = match options.is_logged {
        true => Vec::new(),
        false => car_erasures::section(session, &store, &root)?,
    };
    let (step, mut out) = (session.step("writing"), BufWriter::new(out));
    let (name, progress) = (&options.file, &session.progress);
    let bytes = match options.part[..] {
        [start, end] => car_part::write(&store, &root, start..end, &mut out, name, progress)?,
        _ => transfer::export_car(&store, &root, &mut out, name, progress)?,
    };
    out.write_all(&erasures)?;
    out.flush()?;
    drop(step);
    session.note(format!("{root}  {}", Size(bytes)));
    if options.is_logged {
        return Ok(());
    }
    session
        .log_entry
        .record_copy(&session.open_home()?, &root, &options.file)
}

/// Copies a snapshot to a CAR file, which replaces the copy of an earlier run there, and no other file.
pub fn replace_copy(
    session: &Session,
    home: &Home,
    root: &Cid,
    path: &Path,
    on_written: &mut dyn FnMut(&Written) -> Result<(), Error>,
) -> Result<(), Error> {
    let store = session.open_store_to_write("run")?;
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
                .with_code(ErrorCode::TargetExists)
                .with_hint("choose another path for the copies, or move the file away"));
        }
    }
    copies.push(root.to_string());
    set_copies_in(&store, path, &copies)?;
    store.commit()?;
    drop(store);
    let store = Store::open_read(home.path(), "run")?;
    let _held = store.hold(root);
    write_file(
        session,
        &store,
        root,
        OutputFile::replacing(path)?,
        path,
        on_written,
    )
}

fn write_file(
    session: &Session,
    store: &Store,
    root: &Cid,
    mut file: OutputFile,
    path: &Path,
    on_written: &mut dyn FnMut(&Written) -> Result<(), Error>,
) -> Result<(), Error> {
    let erasures = car_erasures::section(session, store, root)?;
    let step = session.step("writing");
    let bytes = transfer::export_car(store, root, file.writer(), path, &session.progress)?;
    file.writer().write_all(&erasures)?;
    file.publish()?;
    drop(step);
    history::record_copy(session, root, &path.display().to_string());
    finish_copy(session, root, path, bytes, on_written)
}

/// Reports a copy, and logs it even if `on_written` fails.
pub(crate) fn finish_copy(
    session: &Session,
    root: &Cid,
    path: &Path,
    bytes: u64,
    on_written: &mut dyn FnMut(&Written) -> Result<(), Error>,
) -> Result<(), Error> {
    let reported = on_written(&Written {
        cid: root.to_string(),
        path: path.display().to_string(),
        bytes,
    });
    session
        .log_entry
        .record_copy(&session.open_home()?, root, path)?;
    reported
}

/// Adds the blocks in the files to the home, and passes each complete snapshot to `on_snapshot`, also if others are damaged.
pub fn import(
    session: &Session,
    options: &ImportOptions,
    on_snapshot: &mut dyn FnMut(&Cid) -> Result<(), Error>,
) -> Result<(), Error> {
    session.logged(|| import_files(session, &options.files, on_snapshot))
}

fn import_files(
    session: &Session,
    files: &[PathBuf],
    on_snapshot: &mut dyn FnMut(&Cid) -> Result<(), Error>,
) -> Result<(), Error> {
    files.iter().try_for_each(|file| portal_zip::refuse(file))?;
    let inputs = files.iter().map(|file| Ok((file, open(file)?)));
    let inputs: Vec<_> = inputs.collect::<Result<_, Error>>()?;
    crate::forget::settle(session)?;
    let store = session.open_store_and_log("car import", Action::CAR_IMPORT)?;
    for file in files {
        session
            .log_entry
            .add_detail("file", &file.display().to_string());
        session.log_entry.add_holder_path(file);
    }
    let step = session.step("reading");
    let (mut roots, mut damage) = (ReceivedRoots::default(), None);
    for (file, input) in inputs {
        let found = transfer::read_car(&store, input, &mut roots, &session.progress)?;
        if let Some(error) = found {
            if files.len() > 1 {
                session.warn(
                    "damaged-file",
                    format!("{} is damaged: {error}", file.display()),
                )?;
            }
            damage.get_or_insert(error);
        }
    }
    for file in files {
        if let Ok(Some(_)) = car_erasures::read(file) {
            let file = file.display();
            session.note(format!(
                "{file} has erasures; pass `--erasures {file}` to each restore of its snapshot"
            ));
        }
    }
    // List snapshots only after the last file: the blocks of one can be in several files.
    let listed = listing::list_received(&store, &roots, &session.now(), &session.progress)?;
    drop((step, store));
    session.describe_imported(&listed.complete, &KeyOptions::default());
    let complete = listed.complete.iter();
    complete.for_each(|root| session.log_entry.add_subject(root));
    let reported = listed.complete.iter().try_for_each(on_snapshot);
    let kept_some = !roots.is_empty() || files.len() > 1;
    let is_refused = !listed.refused.is_empty() || listed.complete.is_empty();
    let mut unlisted = listed.refused.into_iter().chain(listed.others);
    let error = match damage.map(Error::from) {
        Some(error) if kept_some => Some(error.with_more_hints(
            "the undamaged blocks were imported, and the complete snapshots are listed above",
        )),
        Some(error) => Some(error),
        None => is_refused.then(|| refusal(unlisted.next())),
    };
    warn_of_unlisted(session, unlisted)?;
    match error {
        None => session.log_entry.record_printed(reported),
        Some(error) => reported.and(Err(error)),
    }
}

/// Returns an error for a root that is not listed, or for files without any root.
fn refusal(unlisted: Option<(Cid, Unlisted)>) -> Error {
    let Some((root, reason)) = unlisted else {
        return Error::unverified("the files complete no snapshot").with_code(ErrorCode::Damaged).with_hint(format!(
            "their blocks were imported: now import the other files of the snapshot; {DELETED_LATER}"
        ));
    };
    let error = match reason {
        Unlisted::Incomplete(_) => format!("snapshot {root} is incomplete: {reason}"),
        Unlisted::Malformed(_) => format!("snapshot {root} is malformed: {reason}"),
        _ => format!("{root} is not a snapshot: {reason}"),
    };
    Error::unverified(error)
        .with_code(ErrorCode::Damaged)
        .with_hint(advice(&root, &reason))
}

/// Warns of received data that no prune keeps.
fn warn_of_unlisted(
    session: &Session,
    mut unlisted: impl Iterator<Item = (Cid, Unlisted)>,
) -> Result<(), Error> {
    for (root, reason) in unlisted.by_ref().take(WARNINGS_MAX) {
        let advice = advice(&root, &reason);
        let text = format!("{root} is not listed: {reason}; {advice}");
        session.warn("not-listed", text)?;
    }
    match unlisted.count() {
        0 => Ok(()),
        more => session.warn(
            "not-listed",
            format!("{more} more snapshots are not listed"),
        ),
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
