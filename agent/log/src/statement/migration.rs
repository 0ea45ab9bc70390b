//! Signed statement about a migration.

use libp2p_identity::{Keypair, PeerId, PublicKey};
use protocol::{
    migration::{Migration, MigrationError},
    note::{self, NoteError, UnverifiedNote, VerifierKey},
};

/// Error when a statement is signed or verified.
#[derive(Debug, thiserror::Error)]
pub enum StatementError {
    #[error(transparent)]
    Note(#[from] NoteError),
    #[error(transparent)]
    Migration(#[from] MigrationError),
    /// The named node has no Ed25519 key.
    #[error("{peer:?} is not the id of a node with an Ed25519 key")]
    Signer { peer: String },
}

/// Signs a statement with the key of a node.
///
/// # Errors
/// The key is not an Ed25519 key, or a name in the statement contains control characters.
pub fn sign(migration: &Migration, key: &Keypair) -> Result<String, StatementError> {
    sign_text(&migration.encode(), key)
}

/// Returns a text as a note that is signed under the peer id of a node.
pub fn sign_text(text: &str, key: &Keypair) -> Result<String, StatementError> {
    let signer = verifier(&key.public().to_peer_id().to_string())?;
    let signer_failed = || StatementError::Signer {
        peer: signer.name().to_owned(),
    };
    let signature = key.sign(text.as_bytes()).ok();
    let signature = signature.and_then(|signature| signature.try_into().ok());
    let signature = signature.ok_or_else(signer_failed)?;
    Ok(note::sign(text, &signer, |_| signature)?)
}

/// Verifies a statement with the key of the node that it names as the target.
///
/// # Errors
/// The signature is invalid, or the text is not a statement.
pub fn verify(note: &[u8]) -> Result<Migration, StatementError> {
    let note = UnverifiedNote::parse(note)?;
    let migration = Migration::parse(note.text_unverified())?;
    note.verify(&verifier(&migration.target)?)?;
    Ok(migration)
}

/// Returns the key for a node's signatures. The peer id contains the key, and is also its name.
pub fn verifier(peer: &str) -> Result<VerifierKey, StatementError> {
    let key = || {
        let id: PeerId = peer.parse().ok()?;
        let key = PublicKey::try_decode_protobuf(id.as_ref().digest()).ok()?;
        let is_same = key.to_peer_id() == id && id.to_string() == peer;
        key.try_into_ed25519().ok().filter(|_| is_same)
    };
    let key = key().ok_or_else(|| StatementError::Signer {
        peer: peer.to_owned(),
    })?;
    Ok(VerifierKey::new(peer, &key.to_bytes())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statement_has_one_encoding() {
        let key = Keypair::generate_ed25519();
        let peer = key.public().to_peer_id().to_string();
        let migration = Migration {
            root: "bafyroot".into(),
            source: "12D3source".into(),
            target: peer.clone(),
            began: "2026-01-02T03:04:05Z".into(),
            ended: "2026-01-02T03:04:06Z".into(),
            streams: Vec::new(),
            omitted: Vec::new(),
        };
        let note = sign(&migration, &key).expect("signs");
        assert_eq!(verify(note.as_bytes()).expect("holds"), migration);
        let other = Keypair::generate_ed25519();
        let other_peer = other.public().to_peer_id().to_string();
        for bad in [
            note.replace("bafyroot", "bafyroof"),
            note.replace(&peer, &other_peer),
            note.replace(&format!("target {peer}"), &format!("target {other_peer}")),
            note.replace(&format!("target {peer}"), "target 12D3target"),
        ] {
            assert!(verify(bad.as_bytes()).is_err(), "{bad}");
        }
        let in_the_name_of_another = sign(&migration, &other).expect("signs");
        assert!(matches!(
            verify(in_the_name_of_another.as_bytes()),
            Err(StatementError::Note(NoteError::Unsigned(_)))
        ));
    }
}
