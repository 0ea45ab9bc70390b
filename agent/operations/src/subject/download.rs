//! Keeps the export of a person in the home: a ZIP file, encrypted to a key that only its link has.
//!
//! `subjects/downloads/ID.age` is the file. `ID.json` beside it has keyed hashes, by which an erasure finds and deletes it.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, BufReader, BufWriter, Read, Seek, Write},
    path::{Path, PathBuf},
};

use age::{secrecy::ExposeSecret, x25519};
use common::Error;
use jiff::tz::TimeZone;
use persons::{Language, PersonalData, TenantName};
use serde::{Deserialize, Serialize};
use snapshot::{clock, disk::durable_file, home::Home};
use store::{
    Disk,
    backing::{self, Access, Lease, Wait},
    private_file,
};
use system::locks;
use uuid::Uuid;
use zeroize::Zeroizing;
use zip::{CompressionMethod, DateTime, ZipWriter, write::SimpleFileOptions};

const DIRECTORY: &str = "subjects/downloads";
/// Start of each identity of age, which a link leaves out.
const KEY_PREFIX: &str = "AGE-SECRET-KEY-1";
/// Size in bytes from which a file needs ZIP64. Compression can make it slightly larger.
const LARGE_SIZE: u64 = 3 << 30;

/// Secret of one download.
pub struct Key(x25519::Identity);

/// The person and the tenant of a download.
#[derive(Serialize, Deserialize)]
struct Label {
    marks: BTreeSet<String>,
    tenant: Option<String>,
}

/// Lock that makes an erasure wait for an export that may have read the person's rows.
pub(super) struct Writer<'a> {
    home: &'a Home,
    id: Uuid,
    _lock: (Option<Lease>, File),
}

impl Key {
    pub fn generate() -> Self {
        Self(x25519::Identity::generate())
    }

    /// Reads the result of [`Key::to_text`].
    pub fn parse(text: &str) -> Option<Self> {
        let identity = Zeroizing::new([KEY_PREFIX, &text.to_ascii_uppercase()].concat());
        identity.parse().ok().map(Self)
    }

    /// Returns the secret in letters and digits.
    pub fn to_text(&self) -> Zeroizing<String> {
        let identity = self.0.to_string();
        Zeroizing::new(identity.expose_secret()[KEY_PREFIX.len()..].to_ascii_lowercase())
    }

    /// Returns the public part, which is enough to write the download.
    pub fn recipient(&self) -> String {
        self.0.to_public().to_string()
    }
}

/// Opens the ZIP file that the session `id` has written. Returns `None` if the home does not have it.
pub fn open(
    home: &Path,
    id: Uuid,
    key: &Key,
) -> io::Result<Option<impl Read + Seek + Send + use<>>> {
    let _visit = backing::visit(home)?;
    let file = match File::open(path(home, id, "age")) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let identities = std::iter::once(&key.0 as &dyn age::Identity);
    let reader =
        age::Decryptor::new(BufReader::new(file)).and_then(|file| file.decrypt(identities));
    reader.map(Some).map_err(io::Error::other)
}

/// Deletes a download, if the home has it.
pub fn delete(home: &Path, id: Uuid) -> io::Result<()> {
    let remove = |extension| match fs::remove_file(path(home, id, extension)) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    };
    let _visit = backing::visit(home)?;
    remove("age")?;
    remove("json")?;
    backing::commit(home)
}

/// Deletes the downloads of an erased person, except those for other tenants.
pub(super) fn delete_marked(
    home: &Home,
    marks: &BTreeSet<String>,
    tenant: Option<&TenantName>,
) -> Result<(), Error> {
    let (directory, tenant) = (home.path().join(DIRECTORY), tenant.map(value_of));
    let is_covered = |label: Label| {
        let tenants = tenant.as_ref().zip(label.tenant.as_ref());
        !label.marks.is_disjoint(marks) && tenants.is_none_or(|(own, other)| own == other)
    };
    let delete_all = || {
        let _lock = lock(&directory, Access::Exclusive)?;
        for entry in fs::read_dir(&directory)? {
            let name = entry?.file_name();
            let id = name
                .to_str()
                .and_then(|name| name.strip_suffix(".json")?.parse().ok());
            let Some(id) = id else { continue };
            let label = fs::read(directory.join(&name)).ok();
            // An unreadable label can be the person's.
            let label = label.and_then(|json| serde_json::from_slice(&json).ok());
            if label.is_none_or(is_covered) {
                delete(home.path(), id)?;
            }
        }
        io::Result::Ok(())
    };
    match delete_all() {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
            Err(Error::failed(format!("cannot clear {}", directory.display())).with_cause(&cause))
        }
        _ => Ok(()),
    }
}

impl<'a> Writer<'a> {
    /// Takes the lock. Call it before searching the databases.
    pub(super) fn new(home: &'a Home, id: Uuid) -> Result<Self, Error> {
        let directory = home.path().join(DIRECTORY);
        let created = Disk::default().create_dir(&directory);
        let lock = created.and_then(|()| lock(&directory, Access::Shared));
        Ok(Self {
            home,
            id,
            _lock: lock.map_err(cannot_write)?,
        })
    }

    /// Writes the download durably. After an error, call [`Writer::discard`].
    pub(super) fn write(
        &self,
        data: &PersonalData,
        language: Language,
        tenant: Option<&TenantName>,
        recipient: &str,
    ) -> Result<(), Error> {
        let recipient: x25519::Recipient = recipient.parse().map_err(Error::usage)?;
        let label = Label {
            marks: data.marks(self.home),
            tenant: tenant.map(value_of),
        };
        let label = serde_json::to_vec(&label).expect("plain structures serialize");
        let path = |extension| path(self.home.path(), self.id, extension);
        let create = || {
            // First the label: no file may exist that an erasure cannot find.
            durable_file::replace(&path("json"), &label)?;
            let file = private_file()
                .create(true)
                .truncate(true)
                .open(path("age"))?;
            let recipients = std::iter::once(&recipient as &dyn age::Recipient);
            let encryptor =
                age::Encryptor::with_recipients(recipients).map_err(io::Error::other)?;
            encryptor.wrap_output(BufWriter::new(file))
        };
        let mut encrypted = create().map_err(cannot_write)?;
        write_zip(data, language, &mut encrypted)?;
        let finish = || {
            let directory = self.home.path().join(DIRECTORY);
            backing::sync_before(&encrypted.finish()?.into_inner()?, &directory)?;
            backing::sync_directory_before(&directory)?;
            backing::commit(&directory)
        };
        finish().map_err(cannot_write)
    }

    pub(super) fn discard(&self) {
        // The server tries again when the job has ended.
        let _ = delete(self.home.path(), self.id);
    }
}

/// Output that takes no more bytes after an error. The writer of ZIP files tries to finish even then.
struct Fused<W> {
    out: W,
    has_failed: bool,
}

impl<W: Write> Write for Fused<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.has_failed {
            (self.out.write_all(bytes)).inspect_err(|_| self.has_failed = true)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn write_zip(data: &PersonalData, language: Language, out: impl Write) -> Result<(), Error> {
    let mut zip = ZipWriter::new_stream(Fused {
        out,
        has_failed: false,
    });
    let options = SimpleFileOptions::default()
        .compression_method(CompressionMethod::Deflated)
        .unix_permissions(0o600)
        .last_modified_time(now().unwrap_or_default());
    let mut names = BTreeSet::new();
    data.for_each_file(language, |file| {
        let name = free_name(file.name, &mut names);
        let options = options.large_file(file.size >= LARGE_SIZE);
        let started = zip.start_file(name, options).map_err(io::Error::from);
        let copied = started.and_then(|()| io::copy(file.content, &mut zip));
        copied.map(drop).map_err(cannot_write)
    })?;
    (zip.finish().map(drop)).map_err(|cause| cannot_write(cause.into()))
}

/// Returns a name that stays in its folder on each system, and that differs from the `taken` ones in more than its case.
fn free_name(path: &Path, taken: &mut BTreeSet<String>) -> String {
    let is_special = |c: char| c.is_control() || "\\:*?\"<>|".contains(c);
    let part = |part: &std::ffi::OsStr| {
        let text = part.to_string_lossy().replace(is_special, "_");
        // Windows drops dots and spaces at the end.
        match text.ends_with(['.', ' ']) {
            true => text + "_",
            false => text,
        }
    };
    let mut parts: Vec<String> = path.iter().map(part).collect();
    while !taken.insert(parts.join("/").to_lowercase()) {
        parts
            .last_mut()
            .into_iter()
            .for_each(|name| name.insert(0, '_'));
    }
    parts.join("/")
}

fn now() -> Option<DateTime> {
    let now = TimeZone::UTC.to_datetime(clock::now());
    let [month, day, hour, minute] =
        [now.month(), now.day(), now.hour(), now.minute()].map(i8::unsigned_abs);
    DateTime::from_date_and_time(now.year().unsigned_abs(), month, day, hour, minute, 0).ok()
}

fn value_of(tenant: &TenantName) -> String {
    let (TenantName::Key { value, .. } | TenantName::Schema(value)) = tenant;
    value.clone()
}

fn lock(directory: &Path, access: Access) -> io::Result<(Option<Lease>, File)> {
    // Another server may be writing the first download.
    if backing::of(directory).is_some() {
        Disk::default().create_dir(directory)?;
    }
    let file = locks::open_directory(directory)?;
    locks::lock(&file, access)?;
    Ok((
        backing::lease(&directory.join("lock"), access, Wait::Forever)?,
        file,
    ))
}

fn path(home: &Path, id: Uuid, extension: &str) -> PathBuf {
    home.join(DIRECTORY).join(format!("{id}.{extension}"))
}

fn cannot_write(cause: io::Error) -> Error {
    Error::failed("cannot write the download").with_cause(&cause)
}
