//! Keeps a converted table, so that programs can read it in any order.
//!
//! Full chunks go to a temporary file without a name. They are compressed, and encrypted with a key that exists only in memory.

use std::{
    cell::RefCell,
    env,
    fs::File,
    io::{self, Write},
    ops::Range,
    path::PathBuf,
    rc::Rc,
};

use protocol::{
    keys::ClassIdentity,
    seal::{Opener, Sealer},
};
use snapshot::seeking::Cache;
use system::files::FileExt;

use crate::Error;

const CHUNK_LEN: usize = 512 << 10;
/// Level of zstd.
const LEVEL: i32 = 1;

pub(super) struct Spool {
    len: u64,
    identity: age::x25519::Identity,
    file: Option<File>,
    /// Places of the full chunks in the file.
    chunks: Vec<Range<u64>>,
    /// Plaintext after the last full chunk.
    tail: Vec<u8>,
    /// Reason why chunks are lost. The length is still right.
    failure: Option<Error>,
    opened: Cache<usize, Vec<u8>>,
}

/// Writer that a target can own, while the caller keeps a clone.
#[derive(Clone, Default)]
pub(super) struct SpoolWriter(Rc<RefCell<Spool>>);

impl Default for Spool {
    fn default() -> Self {
        Self {
            len: 0,
            identity: age::x25519::Identity::generate(),
            file: None,
            chunks: Vec::new(),
            tail: Vec::new(),
            failure: None,
            opened: Cache::new(2),
        }
    }
}

impl Spool {
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    /// Returns an error if the content could not be kept.
    pub(super) fn if_complete(mut self) -> Result<Self, Error> {
        self.failure.take().map_or(Ok(self), Err)
    }

    /// Returns `len` bytes, or fewer at the end.
    pub(super) fn read(&self, offset: u64, len: u32) -> Result<Vec<u8>, Error> {
        let len = self.len.saturating_sub(offset).min(len.into()) as usize;
        let mut bytes = Vec::with_capacity(len);
        while bytes.len() < len {
            let at = offset + bytes.len() as u64;
            let number = (at / CHUNK_LEN as u64) as usize;
            let open = |place| self.opened.load(number, 1, || self.open(place));
            let full = self.chunks.get(number).map(open).transpose();
            let full = full.map_err(|cause| failed("read", &cause))?;
            let rest = &full.as_deref().unwrap_or(&self.tail)[(at % CHUNK_LEN as u64) as usize..];
            bytes.extend_from_slice(&rest[..rest.len().min(len - bytes.len())]);
        }
        Ok(bytes)
    }

    fn open(&self, place: &Range<u64>) -> io::Result<Vec<u8>> {
        let mut sealed = vec![0; (place.end - place.start) as usize];
        let file = self.file.as_ref().expect("the first chunk creates it");
        file.read_exact_at(&mut sealed, place.start)?;
        Opener::new(&[ClassIdentity::X25519(self.identity.clone())])
            .and_then(|mut opener| opener.open(&sealed, CHUNK_LEN))
            .map_err(io::Error::other)
    }

    fn store_tail(&mut self) -> io::Result<()> {
        let sealed = Sealer::new(Box::new(self.identity.to_public()), LEVEL, false)
            .and_then(|mut sealer| sealer.seal(&self.tail))
            .map_err(io::Error::other)?;
        // An error closes the file, which frees its space.
        let mut file = (self.file.take()).map_or_else(|| tempfile::tempfile_in(directory()), Ok)?;
        file.write_all(sealed.bytes())?;
        self.file = Some(file);
        let start = self.chunks.last().map_or(0, |last| last.end);
        self.chunks.push(start..start + sealed.bytes().len() as u64);
        Ok(())
    }
}

impl SpoolWriter {
    pub(super) fn finish(self) -> Spool {
        self.0.take()
    }
}

impl Write for SpoolWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let spool = &mut *self.0.borrow_mut();
        let len = bytes.len().min(CHUNK_LEN - spool.tail.len());
        spool.tail.extend_from_slice(&bytes[..len]);
        spool.len += len as u64;
        if spool.tail.len() == CHUNK_LEN {
            if spool.failure.is_none() {
                spool.failure = spool.store_tail().err().map(|e| failed("write", &e));
            }
            spool.tail.clear();
        }
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Avoids `/tmp`, which is often in memory.
fn directory() -> PathBuf {
    let named = env::var_os("TMPDIR").filter(|path| !path.is_empty());
    named.map_or_else(|| "/var/tmp".into(), PathBuf::from)
}

fn failed(action: &str, cause: &io::Error) -> Error {
    let directory = directory();
    Error::failed(format!(
        "cannot {action} a temporary file in {}",
        directory.display()
    ))
    .with_cause(cause)
    .with_hint(
        "set TMPDIR to a directory with room for the compressed table, or use `souverain dump`",
    )
}
