//! Checkpoints: signed notes with the size and the root of a log at some time.
//!
//! The format is <https://c2sp.org/tlog-checkpoint>. See [`super::cosignature`] for the cosignatures of witnesses.

use std::fmt;

use data_encoding::BASE64;

use super::tree::{Hash, TREE_SIZE_MAX, empty_root};
use crate::block::{Block, CODEC_RAW};
use crate::note::{
    self, NoteError, SignatureLine, SignerKey, TypedKey, UnverifiedNote, VerifierKey,
};

/// Maximum size of a checkpoint with its signatures, in bytes. This is enough for 16 of the largest signatures.
pub const CHECKPOINT_SIZE_MAX: usize = 128 << 10;
/// Maximum length of an origin in bytes.
pub const ORIGIN_SIZE_MAX: usize = 255;

/// Errors of reading, signing and verifying checkpoints.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointError {
    #[error("the checkpoint is longer than {CHECKPOINT_SIZE_MAX} bytes")]
    TooLong,
    /// The text is malformed or not canonical.
    #[error("malformed checkpoint: {0}")]
    Malformed(&'static str),
    /// The size is 0, but the root is not that of an empty tree.
    #[error("malformed checkpoint: the root is not that of an empty tree")]
    RootWithoutLeaves,
    #[error("the checkpoint is from log {found}, not from {expected}")]
    OtherOrigin { expected: String, found: String },
    #[error(transparent)]
    Note(#[from] NoteError),
}

/// Name of a log, which is the first line of its checkpoints.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Origin(String);

impl Origin {
    /// Checks the name of a log.
    ///
    /// # Errors
    /// Fails if the name is empty or too long, or contains a control character.
    pub fn new(name: &str) -> Result<Self, CheckpointError> {
        if name.is_empty() || name.len() > ORIGIN_SIZE_MAX || name.contains(char::is_control) {
            return Err(CheckpointError::Malformed("the origin is invalid"));
        }
        Ok(Self(name.to_owned()))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Statement of a log about its number of entries and the root of its tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    origin: Origin,
    size: u64,
    root: Hash,
    /// Extension lines of other logs, which are not interpreted.
    extensions: Vec<String>,
}

impl Checkpoint {
    /// Creates a checkpoint without extension lines.
    ///
    /// # Errors
    /// Fails if the size is too large, or if it is 0 and the root is not that of an empty tree.
    pub fn new(origin: Origin, size: u64, root: Hash) -> Result<Self, CheckpointError> {
        if size > TREE_SIZE_MAX {
            return Err(CheckpointError::Malformed("the size is out of range"));
        }
        if size == 0 && root != empty_root() {
            return Err(CheckpointError::RootWithoutLeaves);
        }
        Ok(Self {
            origin,
            size,
            root,
            extensions: Vec::new(),
        })
    }

    #[must_use]
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Returns the number of entries.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns the root hash of the tree.
    #[must_use]
    pub fn root(&self) -> &Hash {
        &self.root
    }

    /// Returns the lines after the root. Only their log defines what they mean.
    #[must_use]
    pub fn extensions(&self) -> &[String] {
        &self.extensions
    }

    /// Signs the checkpoint. `sign` receives its text, and returns the signature of the log's key.
    ///
    /// # Errors
    /// Fails if `key` belongs to another log, or if the signature is invalid.
    pub fn sign(
        self,
        key: &VerifierKey,
        sign: impl FnOnce(&[u8]) -> [u8; 64],
    ) -> Result<SignedCheckpoint, CheckpointError> {
        let note = note::sign(&self.to_string(), key, sign)?;
        UnverifiedCheckpoint::parse(note.as_bytes())?.verify(key)
    }

    fn parse(text: &str) -> Result<Self, CheckpointError> {
        let malformed = CheckpointError::Malformed;
        let text = text.strip_suffix('\n');
        let mut lines = text
            .ok_or(malformed("the last newline is missing"))?
            .split('\n');
        let (Some(origin), Some(size), Some(root)) = (lines.next(), lines.next(), lines.next())
        else {
            return Err(malformed("it has fewer than three lines"));
        };
        let number = size.parse().ok();
        let number = number.filter(|number: &u64| number.to_string() == size);
        let root = note::decode_base64(root).and_then(|root| root.try_into().ok());
        let extensions: Vec<String> = lines.map(str::to_owned).collect();
        if extensions.iter().any(String::is_empty) {
            return Err(malformed("it contains an empty line"));
        }
        let checkpoint = Self::new(
            Origin::new(origin)?,
            number.ok_or(malformed("the size is not a number"))?,
            root.ok_or(malformed("the root is not 32 bytes in Base64"))?,
        )?;
        Ok(Self {
            extensions,
            ..checkpoint
        })
    }
}

/// Writes the text that is signed.
impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let root = BASE64.encode(&self.root);
        writeln!(f, "{}\n{}\n{root}", self.origin, self.size)?;
        self.extensions
            .iter()
            .try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// A checkpoint whose signatures have not been verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnverifiedCheckpoint {
    checkpoint: Checkpoint,
    note: UnverifiedNote,
}

impl UnverifiedCheckpoint {
    /// Parses a signed note with a checkpoint. Refuses texts that are not canonical.
    pub fn parse(note: &[u8]) -> Result<Self, CheckpointError> {
        if note.len() > CHECKPOINT_SIZE_MAX {
            return Err(CheckpointError::TooLong);
        }
        let note = UnverifiedNote::parse(note)?;
        Ok(Self {
            checkpoint: Checkpoint::parse(note.text_unverified())?,
            note,
        })
    }

    /// Returns the checkpoint without verifying a signature, for example to find the key of its log.
    #[must_use]
    pub fn checkpoint_unverified(&self) -> &Checkpoint {
        &self.checkpoint
    }

    #[must_use]
    pub fn note(&self) -> &UnverifiedNote {
        &self.note
    }

    /// Returns the checkpoint with only the first signature of a key.
    pub(super) fn only<K: TypedKey>(&self, key: &SignerKey<K>) -> Result<Self, NoteError> {
        Ok(Self {
            checkpoint: self.checkpoint.clone(),
            note: self.note.only(key)?,
        })
    }

    /// Verifies the signature of the log.
    ///
    /// # Errors
    /// Fails if the checkpoint belongs to another log, or if `key` did not sign it.
    pub fn verify(self, key: &VerifierKey) -> Result<SignedCheckpoint, CheckpointError> {
        if self.checkpoint.origin.as_str() != key.name() {
            return Err(CheckpointError::OtherOrigin {
                expected: key.name().to_owned(),
                found: self.checkpoint.origin.0,
            });
        }
        self.note.verify(key)?;
        Ok(SignedCheckpoint(self))
    }
}

/// Writes the note as it was read.
impl fmt::Display for UnverifiedCheckpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.note.fmt(f)
    }
}

/// A checkpoint with a valid signature of its log. Other signatures have not been verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedCheckpoint(UnverifiedCheckpoint);

impl SignedCheckpoint {
    #[must_use]
    pub fn checkpoint(&self) -> &Checkpoint {
        &self.0.checkpoint
    }

    #[must_use]
    pub fn note(&self) -> &UnverifiedNote {
        &self.0.note
    }

    /// Returns the checkpoint as a raw block.
    #[must_use]
    pub fn block(&self) -> Block {
        Block::log(CODEC_RAW, self.to_string().into_bytes())
    }

    /// Returns the checkpoint with only the first signature of a key.
    ///
    /// # Errors
    /// Fails if there is no signature of the key.
    pub fn only<K: TypedKey>(&self, key: &SignerKey<K>) -> Result<Self, NoteError> {
        self.0.only(key).map(Self)
    }

    /// Adds a signature line without verifying it.
    ///
    /// # Errors
    /// Fails if there are too many signatures, or if the checkpoint would be too long.
    pub fn push(&mut self, line: SignatureLine) -> Result<(), CheckpointError> {
        let mut note = self.0.note.clone();
        note.push(line)?;
        self.keep(note)
    }

    /// Replaces the signatures of a key by another line, without verifying it.
    pub(super) fn replace<K: TypedKey>(
        &mut self,
        key: &SignerKey<K>,
        line: SignatureLine,
    ) -> Result<(), CheckpointError> {
        let mut note = self.0.note.without(key);
        note.push(line)?;
        self.keep(note)
    }

    /// Replaces all signatures.
    fn keep(&mut self, note: UnverifiedNote) -> Result<(), CheckpointError> {
        if note.to_string().len() > CHECKPOINT_SIZE_MAX {
            return Err(CheckpointError::TooLong);
        }
        self.0.note = note;
        Ok(())
    }
}

/// Writes the note as it is served and stored.
impl fmt::Display for SignedCheckpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<SignedCheckpoint> for UnverifiedCheckpoint {
    fn from(signed: SignedCheckpoint) -> Self {
        signed.0
    }
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer, SigningKey};

    use super::*;

    fn signer(name: &str) -> (SigningKey, VerifierKey) {
        let secret = SigningKey::from_bytes(&[1; 32]);
        let key = VerifierKey::new(name, secret.verifying_key().as_bytes());
        (secret, key.expect("a key"))
    }

    fn signed(text: &str) -> String {
        let (secret, key) = signer("example.com/log");
        note::sign(text, &key, |text| secret.sign(text).to_bytes()).expect("signs")
    }

    fn text(size: u64) -> String {
        format!("example.com/log\n{size}\n{}\n", BASE64.encode(&[9; 32]))
    }

    #[test]
    fn reads_the_example_of_the_specification() {
        let note = "example.com/behind-the-sofa\n20852163\n\
            CsUYapGGPo4dkMgIAUqom/Xajj7h2fB2MPA3j2jxq2I=\n\n\
            \u{2014} example.com/behind-the-sofa Az3grlgtzPICa5OS8npVmf1Myq/5IZniMp+ZJurmRDeOoRDe4URYN7u5/Zhcyv2q1gGzGku9nTo+zyWE+xeMcTOAYQ8=\n";
        let parsed = UnverifiedCheckpoint::parse(note.as_bytes()).expect("a checkpoint");
        let checkpoint = parsed.checkpoint_unverified();
        assert_eq!(checkpoint.origin().as_str(), "example.com/behind-the-sofa");
        assert_eq!((checkpoint.size(), checkpoint.root()[0]), (20_852_163, 10));
        assert_eq!(parsed.to_string(), note);
    }

    #[test]
    fn signed_checkpoint_verifies_and_keeps_extensions() {
        let (secret, key) = signer("example.com/log");
        let origin = Origin::new("example.com/log").expect("a name");
        let checkpoint = Checkpoint::new(origin, 7, [9; 32]).expect("a checkpoint");
        let sign = |text: &[u8]| secret.sign(text).to_bytes();
        let good = checkpoint.clone().sign(&key, sign).expect("signed");
        assert_eq!(good.to_string(), signed(&text(7)));
        assert_eq!(good.checkpoint(), &checkpoint);
        assert!(checkpoint.clone().sign(&key, |_| [0; 64]).is_err());
        let extended = signed(&format!("{}one\ntwo\n", text(7)));
        let extended = UnverifiedCheckpoint::parse(extended.as_bytes()).expect("a checkpoint");
        let extended = extended.verify(&key).expect("signed");
        assert_eq!(extended.checkpoint().extensions(), ["one", "two"]);
        assert_ne!(extended.checkpoint(), &checkpoint);
    }

    #[test]
    fn rejects_a_checkpoint_of_another_log_or_key() {
        let parsed =
            UnverifiedCheckpoint::parse(signed(&text(7)).as_bytes()).expect("a checkpoint");
        let other = parsed.clone().verify(&signer("example.com/other").1);
        assert!(matches!(other, Err(CheckpointError::OtherOrigin { .. })));
        let secret = SigningKey::from_bytes(&[2; 32]);
        let key = VerifierKey::new("example.com/log", secret.verifying_key().as_bytes());
        let other = parsed.verify(&key.expect("a key"));
        let unsigned = NoteError::Unsigned("example.com/log".into());
        assert_eq!(other, Err(unsigned.into()));
    }

    #[test]
    fn rejects_what_it_would_not_write() {
        let empty = BASE64.encode(&empty_root());
        let good = text(7);
        let root = BASE64.encode(&[9; 32]);
        let with = |from: &str, to: &str| good.replacen(from, to, 1);
        assert!(UnverifiedCheckpoint::parse(signed(&good).as_bytes()).is_ok());
        let nothing = format!("example.com/log\n0\n{empty}\n");
        assert!(UnverifiedCheckpoint::parse(signed(&nothing).as_bytes()).is_ok());
        for bad in [
            with("example.com/log", ""),
            with("example.com/log", &"x".repeat(ORIGIN_SIZE_MAX + 1)),
            with("\n7\n", "\n07\n"),
            with("\n7\n", "\n+7\n"),
            with("\n7\n", "\n-7\n"),
            with("\n7\n", "\n\n"),
            with("\n7\n", "\n7 \n"),
            with("\n7\n", "\n0x7\n"),
            with("\n7\n", "\n0\n"),
            with("\n7\n", "\n9223372036854775808\n"),
            with("\n7\n", "\n18446744073709551616\n"),
            with(&root, &root[..root.len() - 1]),
            with(&root, &BASE64.encode(&[9; 31])),
            with(&root, &BASE64.encode(&[9; 33])),
            with(&root, &root.replace("k=", "l=")),
            with(&root, &format!("{root} ")),
            with(&root, &(BASE64.encode(&[9]) + &BASE64.encode(&[9; 31]))),
            with(&format!("{root}\n"), ""),
            format!("{good}\n"),
            format!("{good}\nextension\n"),
            "\n".to_owned(),
        ] {
            let parsed = UnverifiedCheckpoint::parse(signed(&bad).as_bytes());
            assert!(parsed.is_err(), "{bad}");
        }
        let long = signed(&format!("{good}{}\n", "x".repeat(CHECKPOINT_SIZE_MAX)));
        let long = UnverifiedCheckpoint::parse(long.as_bytes());
        assert_eq!(long, Err(CheckpointError::TooLong));
    }
}
