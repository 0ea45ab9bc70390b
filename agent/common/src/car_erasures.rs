//! The erasures in the last block of a CAR file: a list, its length in 8 bytes, big-endian, and [`MARK`].

use std::{
    fs::File,
    io::{Read, Seek, SeekFrom},
    path::Path,
};

use cid::Cid;
use connectors::{AllEngines, may_have_erasures};
use persons::ErasureList;
use protocol::{
    block::{BLOCK_SIZE_MAX, raw_cid, sha256},
    car,
};
use snapshot::catalog;
use store::Store;

use crate::{Error, ErrorCode, Session, input::KeyOptions, sources::sources_of};

const MARK: &[u8; 24] = b"souverain erasures ahead";
const TRAILER_LEN: usize = 8 + MARK.len();

/// Returns the bytes that follow the blocks of a snapshot. There are none unless a later erasure changes it.
pub(crate) fn section(session: &Session, store: &Store, root: &Cid) -> Result<Vec<u8>, Error> {
    let list = enclosed(session, store, root).and_then(|list| {
        let text = list
            .filter(|list| list.count() > 0)
            .map(|list| list.encode());
        match text {
            Some(text) if text.len() + TRAILER_LEN > BLOCK_SIZE_MAX => {
                Err(Error::failed("they are too many"))
            }
            text => Ok(text),
        }
    });
    let text = match list {
        Ok(Some(text)) => text,
        Ok(None) => return Ok(Vec::new()),
        Err(error) => {
            let text = format!(
                "the file lacks the erasures since this snapshot, so it can bring persons back: {error}; hand on a new export instead"
            );
            return session
                .warn("erasure-incomplete", text)
                .map(|()| Vec::new());
        }
    };
    let block = [text.as_bytes(), &(text.len() as u64).to_be_bytes(), MARK].concat();
    Ok([
        car::section_bytes(&raw_cid(&sha256(&block)), block.len()),
        block,
    ]
    .concat())
}

fn enclosed(session: &Session, store: &Store, root: &Cid) -> Result<Option<ErasureList>, Error> {
    let home = session.open_home()?;
    let Some(list) = ErasureList::of_home(&home)? else {
        return Ok(None);
    };
    // These entries are the tenant's own.
    if tlog::hosted::is_hosted(home.path()) {
        return Ok(Some(list));
    }
    let created = catalog::snapshot(store, root)?.and_then(|record| record.created.parse().ok());
    if created.is_some_and(|created| !list.has_any_since(created)) {
        return Ok(None);
    }
    let keys = KeyOptions::default();
    let snapshot = session.open_snapshot(store, root, &keys)?;
    let identities = keys.load(Some(&home), &session.reporter)?;
    let databases = sources_of(&snapshot, may_have_erasures);
    let progress = &session.progress;
    Ok(Some(list.enclosed_with(
        &AllEngines,
        store,
        &snapshot,
        &databases,
        &identities,
        progress,
    )?))
}

/// Returns `None` for a file that does not end with erasures.
pub(crate) fn read(path: &Path) -> Result<Option<ErasureList>, Error> {
    let from_end = |len: usize| {
        let (mut file, mut bytes) = (File::open(path).ok()?, vec![0; len]);
        file.seek(SeekFrom::End(-(len as i64))).ok()?;
        file.read_exact(&mut bytes).ok().map(|()| bytes)
    };
    let trailer = path.is_file().then(|| from_end(TRAILER_LEN)).flatten();
    let Some(len) = trailer
        .as_ref()
        .and_then(|all| all.strip_suffix(MARK)?.first_chunk())
    else {
        return Ok(None);
    };
    let len = u64::from_be_bytes(*len).min(BLOCK_SIZE_MAX as u64) as usize;
    let list = from_end(len + TRAILER_LEN).and_then(|bytes| ErasureList::parse(&bytes[..len]));
    let damaged = || Error::unverified(format!("the erasures in {} are damaged", path.display()));
    list.map(Some).ok_or_else(|| {
        damaged()
            .with_code(ErrorCode::Damaged)
            .with_hint("get the file again")
    })
}
