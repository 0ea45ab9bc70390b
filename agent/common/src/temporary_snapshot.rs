//! Snapshot in a file without a name, whose key exists only in memory.

use std::{
    collections::HashMap,
    env,
    fs::File,
    io::{self, Write},
    path::{Path, PathBuf},
};

use cid::Cid;
use connectors::document::Origin;
use protocol::{
    block::{Block, UnverifiedBlock},
    capsule::Mode,
    keys::KeyKind,
    manifest::SnapshotMeta,
};
use snapshot::{
    blocks::{Blocks, BlocksError},
    export::{self, Destination, ExportError, ExportOptions},
    home::ClassSecrets,
    keys::{Identities, RecipientSet, keyring::ExportKeys},
    open::OpenSnapshot,
    source::Source,
};
use system::files::FileExt;

use crate::{Error, Session};

/// Compression level of the temporary snapshot, which is read only once.
const LEVEL: i32 = -1;

/// Exports a source with the time and the node of its own export, and opens the result. A restore may not delete `path`.
pub(crate) fn encrypt(
    session: &Session,
    source: Box<dyn Source + '_>,
    origin: Origin,
    path: Option<&Path>,
) -> Result<(TemporaryBlocks, OpenSnapshot), Error> {
    let no_room = |cause: io::Error| {
        let directory = env::temp_dir();
        Error::failed(format!(
            "cannot write an encrypted copy of the input to {}",
            directory.display()
        ))
        .with_cause(&cause)
        .with_hint("set TMPDIR to a directory with more room; nothing was changed")
    };
    let (identities, recipient) = Identities::ephemeral();
    let keys = ExportKeys::once(
        KeyKind::X25519,
        &RecipientSet::parse_untrusted(&[recipient])?,
    )?;
    let meta = SnapshotMeta {
        created: origin.created,
        mode: Mode::Portable,
        node: origin.node,
        program: origin.program,
        session: origin.session,
        key: String::new(),
        tags: Vec::new(),
    };
    let options = ExportOptions {
        level: LEVEL,
        is_reusable: false,
        ..ExportOptions::default()
    };
    let mut blocks = TemporaryBlocks {
        file: tempfile::tempfile().map_err(no_room)?,
        places: HashMap::new(),
        len: 0,
        input: path.map(Path::to_owned),
    };
    let (step, secrets) = (session.step("reading"), ClassSecrets::generate()?);
    let destination = Destination::Car(&mut |block| blocks.put(block));
    let progress = &session.progress;
    let exported = export::export(
        vec![source],
        &keys,
        &secrets,
        destination,
        meta,
        &options,
        progress,
    );
    let report = exported.map_err(|error| match error {
        ExportError::Car(cause) => no_room(cause),
        error => error.into(),
    })?;
    drop(step);
    progress.reset();
    let root = report.root.expect("only a dry run has no root");
    let snapshot = snapshot::open::open(&blocks, &root, &identities, None)?;
    Ok((blocks, snapshot))
}

/// Blocks in a file without a name, which the system deletes when the program ends in any way.
#[derive(Debug)]
pub(crate) struct TemporaryBlocks {
    file: File,
    places: HashMap<Cid, (u64, usize)>,
    len: u64,
    input: Option<PathBuf>,
}

impl TemporaryBlocks {
    fn put(&mut self, block: &Block) -> io::Result<()> {
        self.file.write_all(block.bytes())?;
        self.places
            .insert(*block.cid(), (self.len, block.bytes().len()));
        self.len += block.bytes().len() as u64;
        Ok(())
    }
}

impl Blocks for TemporaryBlocks {
    fn block(&self, cid: &Cid) -> Result<Option<UnverifiedBlock>, BlocksError> {
        let Some(&(offset, len)) = self.places.get(cid) else {
            return Ok(None);
        };
        let mut bytes = vec![0; len];
        let read = self.file.read_exact_at(&mut bytes, offset);
        read.map_err(|cause| BlocksError::Io {
            path: env::temp_dir(),
            cause,
        })?;
        Ok(Some(UnverifiedBlock { cid: *cid, bytes }))
    }

    fn file(&self) -> Option<&Path> {
        self.input.as_deref()
    }
}
