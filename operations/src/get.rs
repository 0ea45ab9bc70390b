//! `souverain get`: writes the encrypted files of a snapshot.

use std::{io::Write, path::PathBuf};

use cid::Cid;
use operations::{
    Error,
    input::SnapshotRef,
    output_file::OutputFile,
    session::{refuse_log, resolve_and_hold},
};
use protocol::capsule::Mode;
use serde::Serialize;
use snapshot::{access, catalog, transfer};
use store::Store;

use crate::context::Context;

/// Write the encrypted files of a snapshot, RECOVER.md and recover.sh to a directory
///
/// `ipfs get CID` writes the same files. `sh recover.sh IDENTITY_FILE OUT_DIR`, run in the directory, restores all data with
/// only `sh`, `age` and `zstd`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID")]
    snapshot: SnapshotRef,
    /// Directory to write to; it must be new or empty
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Write the keys of an erasable snapshot (its capsule) to this new file
    ///
    /// Pass this file to `recover.sh` as the third argument. To erase the snapshot, you also have to destroy this file.
    #[arg(long, value_name = "FILE")]
    capsule: Option<PathBuf>,
}

#[derive(Serialize)]
struct JsonFolder {
    cid: String,
    path: String,
    bytes: u64,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let store = context.open_store_to_read("get")?;
        let (root, _held) = resolve_and_hold(&self.snapshot, &store)?;
        refuse_log(&store, &root)?;
        let capsule = match &self.capsule {
            Some(path) => Some(capsule_file(&store, &root, path)?),
            None => None,
        };
        let bar = context.step("writing");
        let bytes = transfer::export_directory(&store, &root, &self.directory, &context.progress)?;
        capsule.map_or(Ok(()), OutputFile::publish)?;
        drop(bar);
        let path = self.directory.display().to_string();
        let folder = JsonFolder {
            cid: root.to_string(),
            path: path.clone(),
            bytes,
        };
        let printed = context.ui.print_result("folder", &folder, &path);
        context
            .log_entry
            .record_copy(&context.open_home()?, &root, &self.directory)?;
        printed
    }
}

/// Creates the file for the capsule of an erasable snapshot.
fn capsule_file(store: &Store, root: &Cid, path: &std::path::Path) -> Result<OutputFile, Error> {
    let erasable =
        catalog::snapshot(store, root)?.is_some_and(|record| record.mode == Mode::Erasable);
    let kept = access::kept_capsule(store, root)?.filter(|_| erasable);
    let Some(capsule) = kept else {
        return Err(
            Error::failed(format!("this home has no capsule for {root}")).with_hint(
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
