//! Secret keys for logs: signing keys, recovery keys and witness keys.

use std::fmt;

use ed25519_dalek::{Signer, SigningKey};
use libp2p_identity::PeerId;
use protocol::{
    log::{
        checkpoint::Checkpoint,
        cosignature::{CosignatureError, CosignerKey, cosign},
        entry::{Entry, EntryError, EntryFields},
    },
    note::{NoteError, PublicKey, SignatureLine},
};
use zeroize::Zeroizing;

/// Prefix of the names of witness keys.
pub(crate) const WITNESS_PREFIX: &str = "souverain-witness/";
/// Number of characters of the peer id in a witness name, taken from its end. Names are short because every proof
/// contains them; the keys distinguish the peers.
const WITNESS_PEER_LEN: usize = 16;

/// Secret key of a log. The key is erased from memory on drop.
pub struct LogKey(SigningKey);

impl LogKey {
    /// Creates a key from its seed.
    #[must_use]
    pub fn new(seed: &Zeroizing<[u8; 32]>) -> Self {
        Self(SigningKey::from_bytes(seed))
    }

    /// Returns the public key.
    ///
    /// # Panics
    /// Panics if the public key is weak, which does not happen with random seeds.
    #[must_use]
    pub fn public(&self) -> PublicKey {
        let key = self.0.verifying_key();
        PublicKey::new(key.as_bytes()).expect("a public key that was computed is a good one")
    }

    pub fn sign_entry(&self, draft: EntryFields) -> Result<Entry, EntryError> {
        draft.sign_with(&self.0)
    }

    #[must_use]
    pub fn sign(&self, bytes: &[u8]) -> [u8; 64] {
        self.0.sign(bytes).to_bytes()
    }
}

impl fmt::Debug for LogKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LogKey")
    }
}

/// Returns the name of the witness key of a peer.
#[must_use]
pub fn witness_name(peer: &PeerId) -> String {
    let peer = peer.to_string();
    let end = peer.len().saturating_sub(WITNESS_PEER_LEN);
    format!("{WITNESS_PREFIX}{}", &peer[end..])
}

/// Secret key of a witness. The key is erased from memory on drop.
pub struct WitnessKey {
    secret: SigningKey,
    key: CosignerKey,
}

impl WitnessKey {
    /// Creates a witness key from its name and seed.
    ///
    /// # Errors
    /// Fails if the name is not valid for a signer.
    pub fn new(name: &str, seed: &Zeroizing<[u8; 32]>) -> Result<Self, NoteError> {
        let secret = SigningKey::from_bytes(seed);
        let key = CosignerKey::new(name, secret.verifying_key().as_bytes())?;
        Ok(Self { secret, key })
    }

    /// Returns the public key that verifies the cosignatures.
    #[must_use]
    pub fn key(&self) -> &CosignerKey {
        &self.key
    }

    /// Cosigns a checkpoint. `time_s` is in seconds since 1970. The caller must have checked that the checkpoint
    /// may be cosigned.
    ///
    /// # Errors
    /// Fails if the time is out of range for a cosignature.
    pub fn cosign(
        &self,
        checkpoint: &Checkpoint,
        time_s: u64,
    ) -> Result<SignatureLine, CosignatureError> {
        let sign = |message: &[u8]| self.secret.sign(message).to_bytes();
        cosign(checkpoint, &self.key, time_s, sign)
    }
}

impl fmt::Debug for WitnessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WitnessKey")
    }
}
