//! Helpers for commands whose home is in a state that several servers share.

use std::{
    fmt,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use holders::copies::{Address, Bucket};
use snapshot::{disk::durable_file, name::Name};
pub use store::backing::PORTABLE_ROOT;
use store::{
    Disk,
    backing::{self, Access, Lease, Wait},
};
use zeroize::Zeroizing;

use crate::Error;

/// Directory of a home with copies of the files that its settings name.
pub const FILES: &str = "files";
/// Maximum size of such a file in bytes. Each server keeps it in its cache.
pub const FILE_SIZE_MAX: u64 = 16 << 20;

static BLOCKS: OnceLock<Bucket> = OnceLock::new();

/// Records the address of the state database, and the variable that holds it. Neither then reaches an export or another program.
pub fn protect(address: &str, variable: Option<&str>) {
    let identity = connectors::database::locate(address)
        .ok()
        .map(|found| found.identity);
    connectors::state_database::remember(identity, variable);
}

/// Records the URL of the blocks for [`refuse_blocks`].
pub fn protect_blocks(url: &str) {
    if let Ok(Address::Bucket(bucket)) = url.parse() {
        BLOCKS.get_or_init(|| bucket);
    }
}

/// Fails for a holder inside or around the prefix of the blocks: whoever deletes one would delete the other.
///
/// Ignores the endpoints, because one server can have several. Only the host of a cache knows the prefix.
pub fn refuse_blocks(holder: &Address) -> Result<(), Error> {
    let is_inside = |inner: &Bucket, outer: &Bucket| {
        inner.cloud == outer.cloud
            && inner.name == outer.name
            && Path::new(&inner.prefix).starts_with(&outer.prefix)
    };
    match (holder, BLOCKS.get()) {
        (Address::Bucket(bucket), Some(blocks)) if is_inside(bucket, blocks) || is_inside(blocks, bucket) => {
            Err(Error::usage("the holder overlaps the prefix in which the server keeps its blocks")
                .with_hint("give each a bucket of its own, or prefixes of which neither contains the other"))
        }
        _ => Ok(()),
    }
}

/// Says how to edit the first file with settings of the server that a message names.
#[must_use]
pub fn hint_to_edit(message: &str) -> Option<String> {
    let home = format!("{PORTABLE_ROOT}/{}/", backing::SERVER);
    let name = message
        .split(&home)
        .skip(1)
        .filter_map(|rest| rest.split([' ', '\n', ':', ',', ';', ')', '`', '"']).next())
        .find(|name| name.starts_with(FILES) || name.ends_with(".toml"))?;
    (is_used() && !message.contains("souverain home file")).then(|| {
        format!("`souverain home file {name}` prints that file, and with `--from FILE` replaces it")
    })
}

/// Returns true if this process uses a shared state.
#[must_use]
pub fn is_used() -> bool {
    backing::installed().is_some()
}

/// Makes all changes in a home of the shared state durable. Does nothing for other homes.
pub fn commit(home: &Path) -> Result<(), Error> {
    backing::commit(home)
        .map_err(|cause| Error::failed("cannot write to the shared state").with_cause(&cause))
}

/// Keeps other servers from creating a home at the same time.
pub fn lease_for_creation(home: &Path) -> Result<Option<Lease>, Error> {
    Ok(backing::lease(
        &home.join("init.lock"),
        Access::Exclusive,
        Wait::Forever,
    )?)
}

/// Returns the error for something that cannot work with `--state`.
pub fn needs_local_home(what: impl fmt::Display) -> Error {
    Error::usage(format!(
        "{what} needs a local home, and does not work with `--state`"
    ))
}

/// Reads a file that is to be copied into a home.
pub fn read_file(path: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    let mut content = Zeroizing::new(Vec::new());
    File::open(path)
        .and_then(|file| file.take(FILE_SIZE_MAX + 1).read_to_end(&mut content))
        .map_err(|cause| Error::cannot_read(path, &cause))?;
    if content.len() as u64 > FILE_SIZE_MAX {
        return Err(Error::failed(format!(
            "{} is larger than the {} MiB that a file with settings may have",
            path.display(),
            FILE_SIZE_MAX >> 20
        )));
    }
    Ok(content)
}

/// Replaces a file in a home durably, and creates its directory.
pub fn write_file(path: &Path, content: &[u8]) -> Result<(), Error> {
    Disk::default()
        .create_dir(&path.with_file_name(""))
        .and_then(|()| durable_file::replace(path, content))
        .map_err(|cause| {
            Error::failed(format!("cannot write {}", path.display())).with_cause(&cause)
        })
}

/// Returns the place for the credentials of a holder. No plan has a dot in its name.
#[must_use]
pub fn credentials_file(home: &Path, holder: &Name) -> PathBuf {
    home.join(FILES).join(format!("{holder}.credentials"))
}
