//! Key and locks of a shared round, in `offers/` of the server's home.
//!
//! `ID` has the secret of the round. Its leader locks `ID.leader.lock`, and its workers share `ID.lock`. The next round of the
//! plan waits for that lock, so no worker of a dead leader delivers an older state after a newer one.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use common::{Error, Session};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::{Deserialize, Serialize};
use snapshot::disk::durable_file;
use store::{
    backing::{self, Access, Backing, ObjectId, Wait},
    file_lock::FileLock,
};

use super::queue::Queue;

const DIRECTORY: &str = "offers";
const LEADER_LOCK: &str = "leader.lock";
const WORKERS_LOCK: &str = "lock";
/// Time for which a leader waits for its workers to stop. After that, the next round does.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// Ids of the offers that this process leads.
static LED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

pub(super) struct Offer {
    id: String,
    pub(super) plan: String,
    pub(super) server: PathBuf,
    pub(super) backing: &'static dyn Backing,
    key: LessSafeKey,
}

/// Offer that ends when this is dropped.
pub(super) struct OwnOffer {
    pub(super) offer: Offer,
    _lock: FileLock,
}

#[derive(Serialize, Deserialize)]
struct Record {
    plan: String,
    secret: [u8; 32],
}

/// Ends the offers of dead leaders. Waits for the workers of `plan`, whose lock the caller must have.
pub(in crate::run::deliver) fn end_abandoned(
    session: &Session,
    server: &Path,
    plan: &str,
) -> Result<(), Error> {
    for path in list(&server.join(DIRECTORY))? {
        let id = path.file_name().unwrap_or_default().to_string_lossy();
        let Some(offer) = Offer::find(server, &id)?.filter(|offer| !led().contains(&offer.id))
        else {
            continue;
        };
        if offer.plan != plan {
            offer.end_if_abandoned()?;
        } else if !offer.end(Wait::AtMost(STOP_TIMEOUT))? {
            drop(session.take_lock(&offer.path(WORKERS_LOCK), "a worker of an earlier round")?);
            offer.delete()?;
        }
    }
    Ok(())
}

impl OwnOffer {
    pub(super) fn create(server: &Path, plan: &str) -> io::Result<Self> {
        let record = Record {
            plan: plan.to_owned(),
            secret: random()?,
        };
        let offer = Offer::new(server, &ObjectId(random()?).to_string(), &record)?;
        fs::create_dir_all(server.join(DIRECTORY))?;
        fs::create_dir_all(server.join(ObjectId::DIRECTORY))?;
        let own = Self {
            _lock: FileLock::wait(&offer.path(LEADER_LOCK))?,
            offer,
        };
        led().insert(own.offer.id.clone());
        durable_file::replace(&own.offer.path(""), &serde_json::to_vec(&record)?)?;
        Ok(own)
    }
}

impl Drop for OwnOffer {
    fn drop(&mut self) {
        if let Err(error) = self.offer.end(Wait::AtMost(STOP_TIMEOUT)) {
            tracing::warn!(%error, "cannot end a shared round, so the next one does");
        }
        led().remove(&self.offer.id);
    }
}

impl Offer {
    /// Returns `None` if the offer has ended.
    pub(super) fn find(server: &Path, id: &str) -> io::Result<Option<Self>> {
        if ObjectId::parse(id).is_none() {
            return Ok(None);
        }
        match fs::read(server.join(DIRECTORY).join(id)) {
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
            json => Self::new(server, id, &serde_json::from_slice(&json?)?).map(Some),
        }
    }

    pub(super) fn queue(&self) -> Queue<'_> {
        Queue(&self.id)
    }

    /// Keeps the next round from beginning. The caller then checks that the offer is still open.
    pub(super) fn lock_as_worker(&self) -> io::Result<Option<FileLock>> {
        FileLock::take(&self.path(WORKERS_LOCK), Access::Shared, Wait::Never)
    }

    pub(super) fn is_led_elsewhere(&self) -> io::Result<bool> {
        self.backing.is_leased_elsewhere(&self.path(LEADER_LOCK))
    }

    pub(super) fn end_if_abandoned(&self) -> io::Result<()> {
        if FileLock::take(&self.path(LEADER_LOCK), Access::Shared, Wait::Never)?.is_some() {
            self.end(Wait::Never)?;
        }
        Ok(())
    }

    /// Deletes the files of the locks, which each cache has for itself.
    pub(super) fn remove_locks(&self) -> io::Result<()> {
        remove(&self.path(WORKERS_LOCK))?;
        remove(&self.path(LEADER_LOCK))
    }

    /// Encrypts bytes. Only [`Offer::open`] with the same `purpose` accepts them.
    pub(super) fn seal(&self, purpose: &str, mut bytes: Vec<u8>) -> io::Result<Vec<u8>> {
        let nonce = random()?;
        self.key
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(purpose),
                &mut bytes,
            )
            .expect("a message is shorter than the limit of AES-GCM");
        bytes.extend(nonce);
        Ok(bytes)
    }

    pub(super) fn open(&self, purpose: &str, mut bytes: Vec<u8>) -> io::Result<Vec<u8>> {
        let len = bytes
            .split_last_chunk_mut::<NONCE_LEN>()
            .and_then(|(sealed, nonce)| {
                let opened = self.key.open_in_place(
                    Nonce::assume_unique_for_key(*nonce),
                    Aad::from(purpose),
                    sealed,
                );
                Some(opened.ok()?.len())
            });
        bytes.truncate(len.ok_or_else(|| {
            io::Error::other(format!("{purpose} of a shared round is not authentic"))
        })?);
        Ok(bytes)
    }

    /// Uploads ciphertext. It stays from the next commit until [`Offer::discard`], or the end of the offer.
    pub(super) fn upload(&self, sealed: Vec<u8>) -> io::Result<ObjectId> {
        let object = self.backing.put_object(&self.server, sealed)?;
        // A commit of another thread must not find an empty marker.
        let marker = object.marker(&self.server);
        fs::write(marker.with_extension("new"), self.mark())?;
        system::files::rename(marker.with_extension("new"), marker)?;
        Ok(object)
    }

    pub(super) fn discard(&self, object: ObjectId) -> io::Result<()> {
        remove(&object.marker(&self.server))
    }

    fn new(server: &Path, id: &str, record: &Record) -> io::Result<Self> {
        let backing = backing::of(server)
            .ok_or_else(|| io::Error::other("the home is not in a shared state"))?;
        let of_release =
            backing.derive_key(concat!("shared rounds of ", env!("CARGO_PKG_VERSION")))?;
        let key = blake3::keyed_hash(&of_release, &record.secret);
        Ok(Self {
            id: id.to_owned(),
            plan: record.plan.clone(),
            server: server.to_owned(),
            backing,
            key: LessSafeKey::new(
                UnboundKey::new(&AES_256_GCM, key.as_bytes()).expect("the key has 32 bytes"),
            ),
        })
    }

    /// Stops the workers. Returns false if one is still at work after `wait`.
    fn end(&self, wait: Wait) -> io::Result<bool> {
        super::prepare()?;
        self.queue().close()?;
        let Some(_lock) = FileLock::take(&self.path(WORKERS_LOCK), Access::Exclusive, wait)? else {
            return Ok(false);
        };
        self.delete().map(|()| true)
    }

    /// Deletes the objects and the key.
    fn delete(&self) -> io::Result<()> {
        let mark = self.mark();
        for marker in list(&self.server.join(ObjectId::DIRECTORY))? {
            if fs::read(&marker).is_ok_and(|content| content == mark.as_bytes()) {
                remove(&marker)?;
            }
        }
        remove(&self.path(""))?;
        self.remove_locks()?;
        backing::commit(&self.server)
    }

    /// Returns the content of the markers of its objects.
    fn mark(&self) -> String {
        format!("round {}", self.id)
    }

    fn path(&self, extension: &str) -> PathBuf {
        self.server
            .join(DIRECTORY)
            .join(&self.id)
            .with_extension(extension)
    }
}

fn led() -> MutexGuard<'static, BTreeSet<String>> {
    LED.lock().unwrap_or_else(PoisonError::into_inner)
}

fn list(directory: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(directory) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes)
        .map_err(|cause| io::Error::other(format!("cannot get random bytes: {cause}")))?;
    Ok(bytes)
}
