//! Authenticates the parts of a state: anybody can encrypt one to the operator.

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use protocol::{keys::ClassIdentity, note::VerifierKey};
use secrecy::ExposeSecret;
use serde_bytes::ByteBuf;
use snapshot::{home::Home, keys::log::LogKey};
use zeroize::Zeroizing;

use super::format::{Content, PROOFS_MAX, Part};
use crate::{DeliveryError, files, rounds::RoundLog};

/// File with the secrets that were derived from the identity, which can be offline now. They decrypt nothing.
const SECRETS_FILE: &str = "state.key";
const IDENTITY_SIZE_MAX: usize = 1 << 20;
/// Three further proofs are signatures.
const SECRETS_MAX: usize = PROOFS_MAX - 3;

type Secrets = Zeroizing<Vec<[u8; 32]>>;

/// Means by which the operator recognises its own state.
pub enum Trust {
    Derived(Secrets),
    /// Present key of the server's log, or of its log of rounds.
    Key(Box<VerifierKey>),
}

pub(super) struct Signer<'a> {
    home: &'a Home,
    secrets: Secrets,
    logs: Vec<LogKey>,
}

/// Returns true if a server has no secret from its identity, so that only the key of a log authenticates its state.
#[must_use]
pub fn needs_vkey(server: &Path) -> bool {
    !files::path(server, SECRETS_FILE).exists()
}

impl Trust {
    /// Ignores files without a plain age identity.
    #[must_use]
    pub fn of_identities(files: &[PathBuf]) -> Self {
        Self::Derived(derive(files))
    }

    pub(super) fn accepts(&self, part: &Part) -> bool {
        let message = part.content.message();
        part.proofs.iter().any(|proof| match self {
            // Hashes are compared in constant time.
            Self::Derived(secrets) => secrets
                .iter()
                .any(|secret| blake3::keyed_hash(secret, &message) == proof[..]),
            Self::Key(key) => key.public().has_signed(&message, proof),
        })
    }
}

impl<'a> Signer<'a> {
    pub(super) fn of(home: &'a Home) -> Result<Self, DeliveryError> {
        let path = files::path(home.path(), SECRETS_FILE);
        let stored = Zeroizing::new(files::read(&path)?.unwrap_or_default());
        let mut secrets = derive(home.identity_path().as_slice());
        if secrets.is_empty() {
            secrets.extend_from_slice(stored.as_chunks().0);
        } else if secrets.as_flattened() != &stored[..] {
            files::write(&path, secrets.as_flattened())?;
        }
        secrets.truncate(SECRETS_MAX);
        // A log that has lost its key has its own alert.
        let key_of = |path: &Path| {
            let keys = tlog::key_history(&tlog::open_own(path).ok()??).ok()?;
            tlog::signing_key(&Home::open(path).ok()?, &keys).ok()
        };
        let logs = key_of(home.path())
            .into_iter()
            .chain(key_of(&RoundLog::path_in(home.path())));
        Ok(Self {
            home,
            secrets,
            logs: logs.collect(),
        })
    }

    pub(super) fn sign(&self, content: Content) -> Part {
        let content = Content {
            server: self.home.peer_id().to_string(),
            time_ms: tlog::now_ms(),
            ..content
        };
        let message = content.message();
        let mut proofs = Vec::from_iter(self.home.node_key().sign(&message).map(ByteBuf::from));
        proofs.extend(
            self.logs
                .iter()
                .map(|key| ByteBuf::from(key.sign(&message))),
        );
        proofs.extend(
            self.secrets
                .iter()
                .map(|secret| ByteBuf::from(*blake3::keyed_hash(secret, &message).as_bytes())),
        );
        Part { content, proofs }
    }
}

/// Returns true if a home, or a copy of it, has written a part.
pub(super) fn is_of(home: &Home, part: &Part) -> bool {
    let message = part.content.message();
    part.proofs
        .iter()
        .any(|proof| home.node_key().public().verify(&message, proof))
}

fn derive(files: &[PathBuf]) -> Secrets {
    let mut secrets = Secrets::default();
    // A pipe cannot be read a second time.
    for file in files.iter().filter(|file| file.is_file()) {
        let Ok(text) =
            File::open(file).and_then(|file| protocol::text::read(file, IDENTITY_SIZE_MAX))
        else {
            continue;
        };
        let identities = text
            .lines()
            .filter_map(|line| protocol::text::trim(line).parse::<ClassIdentity>().ok());
        secrets.extend(identities.map(|one| {
            blake3::derive_key(
                "souverain server state 1",
                one.to_secret_string().expose_secret().as_bytes(),
            )
        }));
    }
    secrets
}
