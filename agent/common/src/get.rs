//! Writes the encrypted files of a snapshot to a directory.

use std::{io::Write, path::PathBuf};

use cid::Cid;
use protocol::capsule::Mode;
use snapshot::{access, catalog, transfer};
use store::Store;

use crate::{
    Error, ErrorCode, Session,
    input::SnapshotRef,
    output_file::OutputFile,
    session::{refuse_log, resolve_and_hold},
};

pub use crate::car::Written;

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    pub snapshot: SnapshotRef,
    /// Directory to write to; it must be new or empty
    #[arg(value_name = "DIR")]
    pub directory: PathBuf,
    /// Write the keys of an erasable snapshot (its capsule) to this new file
    ///
    /// Pass this file to `recover.sh` as the third argument. To erase the snapshot, you also have to destroy this file.
    #[arg(long, value_name = "FILE")]
    pub capsule: Option<PathBuf>,
}

impl Options {
    pub fn new(snapshot: SnapshotRef, directory: impl Into<PathBuf>) -> Self {
        Self {
            snapshot,
            directory: directory.into(),
            capsule: None,
        }
    }
}

/// Writes the directory, passes the result to `on_written`, and then logs the copy.
pub fn run(
    session: &Session,
    options: &Options,
    on_written: &mut dyn FnMut(&Written) -> Result<(), Error>,
) -> Result<(), Error> {
    let Options {
        snapshot,
        directory,
        capsule,
    } = options;
    let store = session.open_store_to_read("get")?;
    let (root, _held) = resolve_and_hold(snapshot, &store)?;
    refuse_log(&store, &root)?;
    let capsule = capsule
        .as_ref()
        .map(|path| capsule_file(&store, &root, path));
    let capsule = capsule.transpose()?;
    let step = session.step("writing");
    let bytes = transfer::export_directory(&store, &root, directory, &session.progress)?;
    capsule.map_or(Ok(()), OutputFile::publish)?;
    drop(step);
    crate::car::finish_copy(session, &root, directory, bytes, on_written)
}

/// Creates the file for the capsule of an erasable snapshot.
fn capsule_file(store: &Store, root: &Cid, path: &std::path::Path) -> Result<OutputFile, Error> {
    let erasable =
        catalog::snapshot(store, root)?.is_some_and(|record| record.mode == Mode::Erasable);
    let kept = access::kept_capsule(store, root)?.filter(|_| erasable);
    let Some(capsule) = kept else {
        return Err(
            Error::failed(format!("this home has no capsule for {root}"))
                .with_code(ErrorCode::MissingKey)
                .with_hint(
                    "leave out `--capsule` for a portable snapshot, whose folder contains its \
                 capsule; the capsule of an erasable snapshot is only in the home that \
                 exported it",
                ),
        );
    };
    let mut file = OutputFile::create(path)?;
    let written = file.writer().write_all(&capsule);
    written.map_err(|cause| {
        Error::failed(format!("cannot write {}", path.display())).with_cause(&cause)
    })?;
    Ok(file)
}
