//! `--input`: opens a JSON file or a folder of plain files as a temporary snapshot, so that it is restored like any other.
//!
//! The whole input is read and checked before a target is touched. The snapshot is in a file without a name, and its key exists
//! only in memory.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
    rc::Rc,
};

use cid::Cid;
use connectors::document::{Edits, FileSource, FolderSource, PACKAGE};
use protocol::block::raw_cid;
use snapshot::{blocks::Blocks, location, open::OpenSnapshot};

use super::Options;
use crate::{
    Error, Session,
    input::{KeyOptions, Located, SnapshotInput},
    place::{Place, PlaceOptions},
    portal_zip,
    session::HeldBlocks,
    settings::conflict,
    temporary_snapshot::{TemporaryBlocks, encrypt},
    text::Printable,
};

/// Number of bytes that tell a CAR file from JSON.
const START_LEN: u64 = 16;
/// Maximum number of edits, and of doubtful columns, that warnings name.
const NAMED_MAX: usize = 10;

/// Way to decrypt the input of a restore.
pub(crate) enum Opening {
    WithKeys(KeyOptions),
    AtPlace(Rc<Place>),
    File(Box<OpenSnapshot>),
    Folder(Box<OpenSnapshot>),
}

impl Opening {
    pub(crate) fn open(
        self,
        session: &Session,
        blocks: &dyn Blocks,
        root: &Cid,
    ) -> Result<OpenSnapshot, Error> {
        match self {
            Self::WithKeys(keys) => session.open_snapshot(blocks, root, &keys),
            Self::AtPlace(place) => {
                place.add_to_log_entry(session);
                place.open(root)
            }
            Self::File(snapshot) | Self::Folder(snapshot) => Ok(*snapshot),
        }
    }
}

/// Opens the blocks of a snapshot at holders, or without `--from` in the home or a CAR file.
pub(crate) fn hold_snapshot(
    session: &Session,
    input: &SnapshotInput,
    place: &PlaceOptions,
    keys: &KeyOptions,
    purpose: &str,
) -> Result<(HeldBlocks, Opening), Error> {
    let Some(place) = place.open(session, keys)?.map(Rc::new) else {
        return Ok((
            session.hold_blocks(input, keys, purpose)?,
            Opening::WithKeys(keys.clone()),
        ));
    };
    let root = place.resolve(session, input.at_holder()?);
    Ok((
        place.hold(root.map_err(|error| place.explain(error))?),
        Opening::AtPlace(place),
    ))
}

/// Opens the blocks of the input of a restore. The root of a file or folder is its id, by which the log knows it.
pub(crate) fn hold(session: &Session, options: &Options) -> Result<(HeldBlocks, Opening), Error> {
    let keys = &options.settings.keys;
    if !options.holders.from.is_empty() {
        conflict(("from", true), ("input", options.file.is_some()))?;
        conflict(("from", true), ("accept-edits", options.accept_edits))?;
        let place = PlaceOptions {
            holders: options.holders.clone(),
            storage: options.storage.clone(),
        };
        return hold_snapshot(session, &options.input, &place, keys, "import");
    }
    let edits = if options.accept_edits {
        Edits::Accept
    } else {
        Edits::Refuse
    };
    let path = match &options.file {
        Some(path) => Some(&**path),
        None => match session.locate(&options.input)? {
            Located::File(path) if is_plain(path) => Some(path),
            _ => None,
        },
    };
    let held = match path {
        Some(path) if path == Path::new("-") => {
            let name = "standard input".to_owned();
            return read_file(
                session,
                FileSource::open(Box::new(io::stdin()), name, None, edits)?,
                None,
            );
        }
        Some(path) if path.is_dir() => return read_folder(session, path, edits),
        Some(path) if is_package(path) => {
            let folder = path
                .parent()
                .filter(|folder| !folder.as_os_str().is_empty());
            return read_folder(session, folder.unwrap_or(Path::new(".")), edits);
        }
        Some(path) if is_car(path) || portal_zip::is_zip(path) => {
            let car = portal_zip::open_car(path)?;
            let root = car.root();
            HeldBlocks::new(car, root)
        }
        Some(path) => {
            let file = File::open(path).map_err(|cause| unreadable(path, &cause))?;
            let size = file.metadata().ok().map(|file| file.len());
            let source = FileSource::open(Box::new(file), path.display().to_string(), size, edits)?;
            return read_file(session, source, Some(path));
        }
        None => session.hold_blocks(&options.input, keys, "import")?,
    };
    if options.accept_edits {
        return Err(Error::usage("a snapshot cannot have edits").with_hint(
            "leave out `--accept-edits`, which is for a JSON file or a folder of plain files",
        ));
    }
    Ok((held, Opening::WithKeys(keys.clone())))
}

fn read_file(
    session: &Session,
    mut source: FileSource,
    path: Option<&Path>,
) -> Result<(HeldBlocks, Opening), Error> {
    let origin = source.origin().clone();
    let (blocks, snapshot) = encrypt(session, Box::new(&mut source), origin, path)?;
    warn_of_edits(session, source.accepted_edits())?;
    Ok(with_id(blocks, snapshot, source.id(), Opening::File))
}

fn read_folder(
    session: &Session,
    path: &Path,
    edits: Edits,
) -> Result<(HeldBlocks, Opening), Error> {
    let package = path.join(PACKAGE);
    if package.symlink_metadata().is_err() {
        return Err(without_package(path));
    }
    let mut source = FolderSource::open(path, edits)?;
    let origin = source.origin().clone();
    let (blocks, snapshot) = encrypt(session, Box::new(&mut source), origin, Some(&package))?;
    warn_of_edits(session, source.accepted_edits())?;
    if let doubtful @ [_, ..] = source.doubtful_columns() {
        let more = if doubtful.len() > NAMED_MAX {
            ", …"
        } else {
            ""
        };
        let names = doubtful[..doubtful.len().min(NAMED_MAX)].join(", ");
        let text = format!(
            "the plain files do not tell the exact type or spelling of some values in {}{more}; the snapshot, or a file of \
             `souverain export --format json`, has them all",
            Printable(&names)
        );
        session.caution("plain-format", text)?;
    }
    Ok(with_id(blocks, snapshot, source.id(), Opening::Folder))
}

fn with_id(
    blocks: TemporaryBlocks,
    mut snapshot: OpenSnapshot,
    id: [u8; 32],
    opening: fn(Box<OpenSnapshot>) -> Opening,
) -> (HeldBlocks, Opening) {
    let id = raw_cid(&id);
    snapshot.root = id;
    (HeldBlocks::new(blocks, id), opening(Box::new(snapshot)))
}

fn warn_of_edits(session: &Session, edits: &[String]) -> Result<(), Error> {
    for edit in edits.iter().take(NAMED_MAX) {
        session.warn("edited-input", Printable(edit))?;
    }
    match edits.len().saturating_sub(NAMED_MAX) {
        0 => Ok(()),
        more => session.warn("edited-input", format!("further edited parts: {more}")),
    }
}

/// Returns true for a file or folder that is certainly no CAR file, and may be an export.
fn is_plain(path: &Path) -> bool {
    let text = start(path);
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
    (text.trim_ascii_start().starts_with(b"{") && !is_car(path)) || path.join(PACKAGE).is_file()
}

/// Returns true for the description of a folder. An export as one file can have the same name.
fn is_package(path: &Path) -> bool {
    let is_export = || {
        let mut compact = start(path);
        compact.retain(|byte| !byte.is_ascii_whitespace());
        compact.starts_with(b"{\"format\"")
    };
    path.ends_with(PACKAGE) && path.is_file() && !is_export()
}

/// Returns true if a file begins with the length of a header, and then a map in CBOR.
fn is_car(path: &Path) -> bool {
    let start = start(path);
    let mut after_length = start.iter().skip_while(|byte| **byte >= 0x80).skip(1);
    matches!(after_length.next(), Some(0xa1 | 0xa2))
}

/// Returns the first bytes of a regular file. A pipe would not give them again.
fn start(path: &Path) -> Vec<u8> {
    let mut start = Vec::new();
    if path.is_file() {
        // The caller reports errors when it reads the file.
        let _ = File::open(path).and_then(|file| file.take(START_LEN).read_to_end(&mut start));
    }
    start
}

fn unreadable(path: &Path, cause: &io::Error) -> Error {
    let text = path.to_string_lossy();
    if text.starts_with("s3://") {
        return Error::usage("`--input` cannot read from a bucket")
            .with_hint("download the file first, or pipe a JSON file into `--input -`");
    }
    let is_json = path.extension().is_some_and(|found| found == "json");
    let is_secret =
        (!is_json && location::may_be_passphrase(&text)) || location::may_hold_password(&text);
    let shown = if is_secret {
        Path::new("the file of `--input`")
    } else {
        path
    };
    Error::cannot_read(shown, cause).with_hint(
        "`--input` takes a JSON file, a CAR file or a folder of plain files; name a snapshot of this home without `--input`",
    )
}

fn without_package(path: &Path) -> Error {
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    let inner = entries
        .map(|entry| entry.path())
        .filter(|inner| inner.join(PACKAGE).is_file());
    let hint = match inner.min() {
        Some(inner) => format!("name the folder of one source, such as {}", inner.display()),
        None => "restore the snapshot to a folder again, or import the snapshot itself; a single table can be exported as \
                 csv:FILE, jsonl:FILE or json:FILE"
            .to_owned(),
    };
    Error::failed(format!(
        "cannot import {}: it has no {PACKAGE}",
        path.display()
    ))
    .with_hint(hint)
}
