//! Reads the ZIP file that a tenant downloads from the portal. Its members are not compressed, so the delivery is read in place.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use persons::ErasureList;
use snapshot::blocks::CarFile;
use system::files::FileExt;
use zip::{CompressionMethod, ZipArchive, result::ZipError};

use crate::{Error, ErrorCode};

const SIGNATURE: [u8; 4] = *b"PK\x03\x04";
const DELIVERY: &str = "delivery.car";
const ERASURES: &str = "erasures.txt";
const MEMBERS_MAX: usize = 64;
/// Position of the name in the header before a member.
const NAME_OFFSET: u64 = 30;

/// Returns true for a regular file that begins like a ZIP file.
#[must_use]
pub fn is_zip(path: &Path) -> bool {
    let mut start = [0; 4];
    path.is_file()
        && File::open(path)
            .and_then(|mut file| file.read_exact(&mut start))
            .is_ok()
        && start == SIGNATURE
}

/// Opens a CAR file, or the delivery in a download.
pub fn open_car(path: &Path) -> Result<CarFile, Error> {
    if !is_zip(path) {
        return Ok(CarFile::open(path)?);
    }
    let mut archive = open(path)?;
    let member = archive.by_name(DELIVERY).map_err(|_| damaged(path))?;
    let start = member.data_start().ok_or_else(|| damaged(path))?;
    Ok(CarFile::open_part(path, start, member.compressed_size())?)
}

/// Returns the erasures of a download, which can be none, or `None` for a file that is no ZIP file.
pub fn erasures(path: &Path) -> Result<Option<ErasureList>, Error> {
    if !is_zip(path) {
        return Ok(None);
    }
    let mut archive = open(path)?;
    let member = match archive.by_name(ERASURES) {
        Err(ZipError::FileNotFound) => return Ok(Some(ErasureList::default())),
        found => found.map_err(|_| damaged(path))?,
    };
    let mut bytes = Vec::new();
    member
        .take(ErasureList::SIZE_MAX)
        .read_to_end(&mut bytes)
        .map_err(|_| damaged(path))?;
    ErasureList::parse_file(&bytes)
        .map(Some)
        .ok_or_else(|| damaged(path))
}

/// Compares the members beside the delivery with their checksums. Does nothing for a file that is no ZIP file.
pub fn check_other_members(path: &Path) -> Result<(), Error> {
    if !is_zip(path) {
        return Ok(());
    }
    let mut archive = open(path)?;
    for index in 0..archive.len() {
        let mut member = archive.by_index(index).map_err(|_| damaged(path))?;
        if member.name_raw() != DELIVERY.as_bytes() {
            io::copy(&mut member, &mut io::sink()).map_err(|_| damaged(path))?;
        }
    }
    Ok(())
}

/// Fails for a ZIP file, in a command that needs one of its members.
pub(crate) fn refuse(path: &Path) -> Result<(), Error> {
    if is_zip(path) {
        return Err(needs_unpacking(path, "which this command cannot read"));
    }
    Ok(())
}

fn open(path: &Path) -> Result<ZipArchive<File>, Error> {
    let unreadable = |cause| Error::cannot_read(path, &cause);
    let foreign = || needs_unpacking(path, "but not as the portal writes it");
    let file = File::open(path).map_err(unreadable)?;
    let mut archive =
        ZipArchive::new(file.try_clone().map_err(unreadable)?).map_err(|_| damaged(path))?;
    if archive.len() > MEMBERS_MAX || archive.index_for_name(DELIVERY).is_none() {
        return Err(foreign());
    }
    for index in 0..archive.len() {
        let member = archive.by_index_raw(index).map_err(|_| damaged(path))?;
        if member.compression() != CompressionMethod::Stored {
            return Err(foreign());
        }
        // No checksum covers the names, and a damaged one would hide the erasures. Each name is in the file twice.
        let mut name = vec![0; member.name_raw().len()];
        let read = file.read_exact_at(&mut name, member.header_start().saturating_add(NAME_OFFSET));
        if read.is_err() || name != member.name_raw() {
            return Err(damaged(path));
        }
    }
    Ok(archive)
}

fn needs_unpacking(path: &Path, reason: &str) -> Error {
    Error::failed(format!("{} is a ZIP file, {reason}", path.display())).with_hint(format!(
        "unpack it: in a download of the portal, {DELIVERY} is the snapshot, {ERASURES} the list for `--erasures`, and log.car the log"
    ))
}

fn damaged(path: &Path) -> Error {
    Error::unverified(format!(
        "the ZIP file {} is damaged or incomplete",
        path.display()
    ))
    .with_code(ErrorCode::Damaged)
    .with_hint("download or copy it again")
}
