//! Home of a node: a directory with its keys and settings, readable only by its owner.
//!
//! All files are written atomically and durably, and only the recipients are ever replaced:
//!
//! - `node.key`: Ed25519 key of the node, in the protobuf encoding of libp2p
//! - `secret.key`: 32 bytes from which the keys for chunk boundaries and deduplication are derived
//! - `log-1.key`: first signing key of the log, 32 bytes; created with the log; later keys have other numbers
//! - `log-recovery-1.key`: key that recovers the log if `log-1.key` is stolen; should be moved offline
//! - `witness.key`: key that cosigns the logs of others, 32 bytes; created on first use if it is missing
//! - `identity.txt`: age identity; missing on a write-only node
//! - `recipients.txt`: default recipients of exports
//! - `version`: written last, marks the home as complete

mod error;
mod files;
pub mod log_keys;
pub mod relocation;
#[cfg(test)]
mod tests;

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use libp2p_identity::{Keypair, PeerId};
use protocol::{
    capsule::Epoch,
    keys::{ClassIdentity, KeyKind},
};
use secrecy::ExposeSecret;
use store::{backing::Visit, refuse_links};
use system::access;
use zeroize::{Zeroize, ZeroizeOnDrop, Zeroizing};

pub use self::{
    error::HomeError,
    files::{read_or_create_seed, read_seed, stage_private, write_private},
};
use self::{
    error::io_error,
    files::{
        TEMPORARY_PREFIX, check_owner, check_private, random, read_bounded, read_secret,
        sync_directory, write_once,
    },
};
pub use crate::disk::home_files::is_home;
use crate::disk::home_files::{NODE_KEY, SECRET_KEY, VERSION};
use crate::{clock, disk::durable_file, keys::RecipientSet};

const WITNESS_KEY: &str = "witness.key";
const IDENTITY: &str = "identity.txt";
const RECIPIENTS: &str = "recipients.txt";
/// Symbolic link in the old directory of a moved home.
const MOVED_TO: &str = "moved-to";
/// File in the new directory of a home, until its move has ended.
const MOVE_JOURNAL: &str = "move-journal";
const VERSION_1: &str = "souverain home 1\n";

/// An initialised home. It stays in the cache of a shared state for as long as this value lives.
pub struct Home {
    path: PathBuf,
    node: Keypair,
    secret: Zeroizing<[u8; 32]>,
    _visit: Visit,
}

/// Options for creating a home.
#[derive(Clone, Debug, Default)]
pub struct InitOptions {
    /// Recipients, or files with recipients. If there are any, no identity is created: the node is write-only.
    pub recipients_only: Vec<String>,
    /// Creates a post-quantum identity, or refuses recipients that are not post-quantum.
    pub post_quantum: bool,
}

/// Secrets for recognising unchanged data of one reuse domain.
#[derive(Clone, Zeroize, ZeroizeOnDrop)]
pub struct ClassSecrets {
    /// Key for the chunk boundaries.
    pub boundaries: [u8; 32],
    /// Key for the hashes that identify chunks and units.
    pub chunks: [u8; 32],
    /// Key for the fingerprints of small chunks.
    pub fingerprints: [u8; 32],
    /// Key for content hashes, which is in the manifest of each snapshot.
    pub content: [u8; 32],
    /// Secret key for files of this class that never leave the home.
    pub private: [u8; 32],
}

impl ClassSecrets {
    /// Returns random secrets, for an export without a home.
    pub fn generate() -> Result<Self, HomeError> {
        let mut secret = Zeroizing::new([0; 32]);
        getrandom::fill(&mut *secret).map_err(|_| HomeError::Random)?;
        Ok(Self::derive(&secret))
    }

    fn derive(secret: &[u8; 32]) -> Self {
        Self {
            boundaries: blake3::derive_key("souverain 2 chunk boundaries", secret),
            chunks: blake3::derive_key("souverain 2 chunk keys", secret),
            fingerprints: blake3::derive_key("souverain 2 fingerprints", secret),
            content: blake3::derive_key("souverain 2 content hashes", secret),
            private: blake3::derive_key("souverain 2 private files", secret),
        }
    }
}

impl fmt::Debug for ClassSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClassSecrets")
    }
}

impl Home {
    /// Creates a home. Completes a home that a crash left incomplete, and keeps its files.
    pub fn init(path: &Path, options: &InitOptions) -> Result<Self, HomeError> {
        // Otherwise the keys would be written, but neither a store nor a log.
        store::require_clock()?;
        let given = given_recipients(options)?;
        Self::create(path, || match &given {
            Some(set) => Ok(set.to_lines()),
            None => make_identity(&path.join(IDENTITY), options.post_quantum),
        })
    }

    /// Creates a home for a tenant that has sent no key yet. It cannot export before [`Home::set_default_recipients`].
    pub fn init_without_keys(path: &Path) -> Result<Self, HomeError> {
        store::require_clock()?;
        Self::create(path, || Ok(String::new()))
    }

    fn create(
        path: &Path,
        recipients: impl FnOnce() -> Result<String, HomeError>,
    ) -> Result<Self, HomeError> {
        let _visit = files::visit(path)?;
        refuse_moved(path)?;
        make_directory(path)?;
        write_once(&path.join(NODE_KEY), || {
            let key = Keypair::ed25519_from_bytes(random()?).expect("any 32 bytes are a key");
            let encoded = key.to_protobuf_encoding();
            Ok(Zeroizing::new(encoded.expect("Ed25519 keys encode")))
        })?;
        for file in [SECRET_KEY, WITNESS_KEY] {
            write_once(&path.join(file), random)?;
        }
        let recipients = recipients()?;
        write_once(&path.join(RECIPIENTS), || {
            Ok(Zeroizing::new(recipients.into_bytes()))
        })?;
        write_once(&path.join(VERSION), || {
            Ok(Zeroizing::new(VERSION_1.as_bytes().to_vec()))
        })?;
        files::commit(path)?;
        tracing::info!(path = %path.display(), "home created");
        Self::open(path)
    }

    /// Opens a home.
    ///
    /// # Errors
    /// Fails if the home is damaged or has an unknown version, if others can read its secrets, or if a symbolic
    /// link could redirect writes to another place.
    pub fn open(path: &Path) -> Result<Self, HomeError> {
        let visit = files::visit(path)?;
        refuse_moved(path)?;
        check_version(path)?;
        check_private(path, 0o700)?;
        refuse_links(path)?;
        if path.join(IDENTITY).exists() {
            check_private(&path.join(IDENTITY), 0o600)?;
        }
        let node = read_secret(&path.join(NODE_KEY))?;
        let node = Keypair::from_protobuf_encoding(&node).map_err(|_| HomeError::Damaged {
            path: path.join(NODE_KEY),
        })?;
        let secret = read_seed(&path.join(SECRET_KEY))?;
        Ok(Self {
            path: path.to_owned(),
            node,
            secret,
            _visit: visit,
        })
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the ID of the node in the network.
    #[must_use]
    pub fn peer_id(&self) -> PeerId {
        self.node.public().to_peer_id()
    }

    #[must_use]
    pub fn node_key(&self) -> &Keypair {
        &self.node
    }

    /// Returns the default recipients of exports, from `recipients.txt`.
    pub fn default_recipients(&self) -> Result<RecipientSet, HomeError> {
        RecipientSet::parse_file(&self.path.join(RECIPIENTS)).map_err(HomeError::Recipients)
    }

    /// Returns true if the home has no recipient yet, or no longer.
    #[must_use]
    pub fn lacks_recipients(&self) -> bool {
        lacks_recipients(&self.path)
    }

    /// Replaces the default recipients. Durable on return.
    pub fn set_default_recipients(&self, set: Option<&RecipientSet>) -> Result<(), HomeError> {
        let (path, text) = (self.path.join(RECIPIENTS), set.map(RecipientSet::to_lines));
        durable_file::replace(&path, text.unwrap_or_default().as_bytes())
            .map_err(|cause| io_error("write", &path, cause))
    }

    /// Returns the path of the identity file. Returns `None` if the node is write-only, or if the owner moved the
    /// file away.
    #[must_use]
    pub fn identity_path(&self) -> Option<PathBuf> {
        let path = self.path.join(IDENTITY);
        path.exists().then_some(path)
    }

    /// Returns the secrets of a reuse domain; see [`crate::keys::keyring::ExportKeys::domain`]. All domains of an erasure
    /// class have the same key for content hashes, so that their snapshots can be compared.
    #[must_use]
    pub fn class_secrets(&self, domain: Epoch) -> ClassSecrets {
        let mut material = Zeroizing::new(self.secret.to_vec());
        material.extend_from_slice(domain.class.as_str().as_bytes());
        let class = Zeroizing::new(blake3::derive_key("souverain 2 erasure class", &material));
        let mut material = Zeroizing::new(class.to_vec());
        material.extend_from_slice(&domain.number.to_le_bytes());
        let secret = Zeroizing::new(blake3::derive_key("souverain 2 reuse domain", &material));
        let mut secrets = ClassSecrets::derive(&secret);
        secrets.content = ClassSecrets::derive(&class).content;
        secrets
    }
}

impl fmt::Debug for Home {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Home")
            .field("path", &self.path)
            .field("peer_id", &self.peer_id())
            .finish_non_exhaustive()
    }
}

/// Does the same as [`Home::lacks_recipients`] without opening the home.
#[must_use]
pub fn lacks_recipients(home: &Path) -> bool {
    let _visit = files::visit(home);
    (home.join(RECIPIENTS).metadata()).is_ok_and(|file| file.len() == 0)
}

/// Parses the recipients that were passed to `init`.
fn given_recipients(options: &InitOptions) -> Result<Option<RecipientSet>, HomeError> {
    if options.recipients_only.is_empty() {
        return Ok(None);
    }
    let set = RecipientSet::parse(&options.recipients_only).map_err(HomeError::Recipients)?;
    if options.post_quantum {
        set.check_kind(KeyKind::Hybrid)
            .map_err(HomeError::Recipients)?;
    }
    Ok(Some(set))
}

/// Creates the directory, or accepts one that is empty or contains an incomplete home.
fn make_directory(path: &Path) -> Result<(), HomeError> {
    let failed = |verb| move |cause| io_error(verb, path, cause);
    access::create_private_directories(path).map_err(failed("create"))?;
    check_owner(path, &std::fs::metadata(path).map_err(failed("read"))?)?;
    if path.join(VERSION).exists() {
        return Err(HomeError::Initialised {
            path: path.to_owned(),
        });
    }
    let ours = [NODE_KEY, SECRET_KEY, WITNESS_KEY, IDENTITY, RECIPIENTS];
    for entry in std::fs::read_dir(path).map_err(failed("read"))? {
        let name = entry.map_err(failed("read"))?.file_name();
        let name = name.to_string_lossy();
        if !ours.contains(&&*name) && !name.starts_with(TEMPORARY_PREFIX) {
            return Err(HomeError::Occupied {
                path: path.to_owned(),
                found: name.into_owned(),
            });
        }
    }
    files::make_private(path)?;
    sync_directory(path.parent().unwrap_or(path))
}

/// Creates the identity file, and returns the text of the recipients file.
fn make_identity(path: &Path, post_quantum: bool) -> Result<String, HomeError> {
    write_once(path, || {
        let kind = if post_quantum {
            KeyKind::Hybrid
        } else {
            KeyKind::X25519
        };
        let identity = ClassIdentity::generate(kind);
        let line = identity.to_secret_string();
        let header = format!(
            "# created: {}\n# public key: {}\n",
            clock::now_text(),
            identity.to_public()
        );
        let mut text = Zeroizing::new(Vec::with_capacity(
            header.len() + line.expose_secret().len() + 1,
        ));
        text.extend_from_slice(header.as_bytes());
        text.extend_from_slice(line.expose_secret().as_bytes());
        text.push(b'\n');
        Ok(text)
    })?;
    let damaged = || HomeError::Damaged {
        path: path.to_owned(),
    };
    let text = protocol::text::decode(&read_secret(path)?).map_err(|_| damaged())?;
    let mut lines = text.lines().map(str::trim);
    let line = lines.find(|line| !line.is_empty() && !line.starts_with('#'));
    let identity: ClassIdentity = line.ok_or_else(damaged)?.parse().map_err(|_| damaged())?;
    Ok(format!("{}\n", identity.to_public()))
}

/// Fails if the home is now in another place, which `path` does not lead to.
fn refuse_moved(path: &Path) -> Result<(), HomeError> {
    let path = path.to_owned();
    if path.join(VERSION).exists() {
        return Ok(());
    }
    if path.join(MOVE_JOURNAL).exists() {
        return Err(HomeError::IncompleteCopy { path });
    }
    if let Ok(to) = std::fs::read_link(path.join(MOVED_TO)) {
        return Err(HomeError::Moved { path, to });
    }
    match std::fs::read_link(&path) {
        Ok(to) if matches!(path.try_exists(), Ok(false)) => Err(HomeError::BrokenLink { path, to }),
        _ => Ok(()),
    }
}

fn check_version(path: &Path) -> Result<(), HomeError> {
    let file = path.join(VERSION);
    let found = match read_bounded(&file) {
        Ok(found) => found,
        Err(cause)
            if matches!(
                cause.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
            ) =>
        {
            return Err(HomeError::NotInitialised {
                path: path.to_owned(),
            });
        }
        Err(cause) => return Err(io_error("read", &file, cause)),
    };
    if found.as_slice() == VERSION_1.as_bytes() {
        return Ok(());
    }
    let found: String = String::from_utf8_lossy(&found)
        .trim()
        .chars()
        .take(80)
        .collect();
    Err(HomeError::UnknownVersion { found })
}
