//! Cosignatures: statements of a witness that a checkpoint is consistent with all earlier ones that it has seen.
//!
//! See <https://c2sp.org/tlog-cosignature>. This program verifies both types, and signs with Ed25519.

use aws_lc_rs::signature::{ML_DSA_44, UnparsedPublicKey};

use super::checkpoint::{Checkpoint, CheckpointError, SignedCheckpoint, UnverifiedCheckpoint};
use crate::note::{
    NoteError, PublicKey, SignatureLine, SignerKey, TYPE_ED25519, TypedKey, UnverifiedNote,
};

const TYPE_COSIGNATURE_V1: u8 = 4;
const TYPE_ML_DSA_44: u8 = 6;
/// Lengths of a key id, a time and a signature, with Ed25519 and with ML-DSA-44.
pub const COSIGNATURE_LENS: [usize; 2] = [4 + 8 + 64, 4 + 8 + 2420];
/// Latest possible time of a cosignature, in seconds since 1970.
pub const COSIGNATURE_TIME_MAX_S: u64 = i64::MAX as u64;

/// Public key of a witness.
pub type CosignerKey = SignerKey<WitnessPublicKey>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WitnessPublicKey {
    Ed25519(PublicKey),
    MlDsa44(Box<[u8; 1312]>),
}

impl From<PublicKey> for WitnessPublicKey {
    fn from(key: PublicKey) -> Self {
        Self::Ed25519(key)
    }
}

impl TypedKey for WitnessPublicKey {
    fn decode(kind: u8, bytes: &[u8]) -> Result<Self, NoteError> {
        match kind {
            TYPE_COSIGNATURE_V1 => PublicKey::decode(TYPE_ED25519, bytes).map(Self::Ed25519),
            TYPE_ML_DSA_44 => match bytes.try_into() {
                Ok(key) => Ok(Self::MlDsa44(Box::new(key))),
                Err(_) => Err(NoteError::Key("a key of ML-DSA-44 has 1,312 bytes")),
            },
            _ => Err(NoteError::Key("unexpected type")),
        }
    }

    fn parts(&self) -> (u8, &[u8]) {
        match self {
            Self::Ed25519(key) => (TYPE_COSIGNATURE_V1, key.as_bytes()),
            Self::MlDsa44(key) => (TYPE_ML_DSA_44, &key[..]),
        }
    }
}

/// Errors of creating and verifying cosignatures.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum CosignatureError {
    /// The witness did not sign, or its signature is invalid.
    #[error(transparent)]
    Note(#[from] NoteError),
    /// The checkpoint has no room for another signature.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    #[error("the time of the cosignature is out of range: {time_s} s")]
    Time {
        /// Time in seconds since 1970.
        time_s: u64,
    },
}

/// Cosigns a checkpoint. `sign` receives the message, and returns the signature that belongs to `key`.
///
/// Witnesses answer with the resulting line, which can be added to the checkpoint.
///
/// # Errors
/// Fails if the time is out of range, or if the signature is invalid.
pub fn cosign(
    checkpoint: &Checkpoint,
    key: &CosignerKey,
    time_s: u64,
    sign: impl FnOnce(&[u8]) -> [u8; 64],
) -> Result<SignatureLine, CosignatureError> {
    let message = message(&checkpoint.to_string(), time_s)?;
    let signature = sign(&message);
    if !matches!(key.public(), WitnessPublicKey::Ed25519(key) if key.has_signed(&message, &signature))
    {
        return Err(NoteError::Wrong(key.name().to_owned()).into());
    }
    let signature = [&time_s.to_be_bytes()[..], &signature].concat();
    Ok(SignatureLine::new(key, &signature))
}

/// Verifies the cosignature of a witness, and returns its time in seconds since 1970.
pub fn verify(note: &UnverifiedNote, key: &CosignerKey) -> Result<u64, CosignatureError> {
    let wrong = || NoteError::Wrong(key.name().to_owned());
    let signature = note.signature_of(key)?.split_first_chunk();
    let (time_s, signature) = signature.ok_or_else(wrong)?;
    let time_s = u64::from_be_bytes(*time_s);
    let is_signed = match key.public() {
        WitnessPublicKey::Ed25519(public) => {
            public.has_signed(&message(note.text_unverified(), time_s)?, signature)
        }
        WitnessPublicKey::MlDsa44(public) => {
            let checkpoint = UnverifiedCheckpoint::parse(note.only(key)?.to_string().as_bytes())?;
            let message = subtree_message(checkpoint.checkpoint_unverified(), key.name(), time_s)?;
            UnparsedPublicKey::new(&ML_DSA_44, &public[..])
                .verify(&message, signature)
                .is_ok()
        }
    };
    if !is_signed {
        return Err(wrong().into());
    }
    Ok(time_s)
}

/// Adds the cosignature of a witness to a checkpoint, and returns its time in seconds since 1970. Replaces an
/// earlier cosignature of the same witness.
///
/// # Errors
/// Fails if the cosignature is invalid, or if there is no room for it. The checkpoint is then unchanged.
pub fn add(
    checkpoint: &mut SignedCheckpoint,
    key: &CosignerKey,
    line: SignatureLine,
) -> Result<u64, CosignatureError> {
    let mut cosigned = checkpoint.clone();
    cosigned.replace(key, line)?;
    let time_s = verify(cosigned.note(), key)?;
    *checkpoint = cosigned;
    Ok(time_s)
}

fn message(text: &str, time_s: u64) -> Result<Vec<u8>, CosignatureError> {
    if time_s > COSIGNATURE_TIME_MAX_S {
        return Err(CosignatureError::Time { time_s });
    }
    Ok(format!("cosignature/v1\ntime {time_s}\n{text}").into_bytes())
}

/// Returns what a key of ML-DSA-44 signs. The time 0 would mean that the witness says nothing about when it saw the checkpoint.
fn subtree_message(
    checkpoint: &Checkpoint,
    name: &str,
    time_s: u64,
) -> Result<Vec<u8>, CosignatureError> {
    if !(1..=COSIGNATURE_TIME_MAX_S).contains(&time_s) {
        return Err(CosignatureError::Time { time_s });
    }
    let counted = |text: &str| match u8::try_from(text.len()) {
        Ok(len) => Ok([&[len], text.as_bytes()].concat()),
        Err(_) => Err(NoteError::Key("the name has more than 255 bytes")),
    };
    Ok([
        &b"subtree/v1\n\0"[..],
        &counted(name)?,
        &time_s.to_be_bytes(),
        &counted(checkpoint.origin().as_str())?,
        &0u64.to_be_bytes(),
        &checkpoint.size().to_be_bytes(),
        checkpoint.root(),
    ]
    .concat())
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer, SigningKey};

    use super::*;
    use crate::{
        log::{checkpoint::Origin, policy::Policy},
        note::VerifierKey,
    };

    fn secret(seed: u8) -> SigningKey {
        SigningKey::from_bytes(&[seed; 32])
    }

    fn witness(seed: u8) -> CosignerKey {
        let name = format!("witness.example/{seed}");
        CosignerKey::new(&name, secret(seed).verifying_key().as_bytes()).expect("a key")
    }

    fn checkpoint() -> SignedCheckpoint {
        let public = secret(1).verifying_key();
        let key = VerifierKey::new("example.com/log", public.as_bytes()).expect("a key");
        let origin = Origin::new(key.name()).expect("a name");
        let checkpoint = Checkpoint::new(origin, 7, [9; 32]).expect("a checkpoint");
        let sign = |text: &[u8]| secret(1).sign(text).to_bytes();
        checkpoint.sign(&key, sign).expect("signed")
    }

    fn cosigned(seed: u8, time_s: u64) -> SignatureLine {
        let sign = |message: &[u8]| secret(seed).sign(message).to_bytes();
        cosign(checkpoint().checkpoint(), &witness(seed), time_s, sign).expect("signed")
    }

    #[test]
    fn cosignature_verifies_only_with_its_time_and_key() {
        let mut checkpoint = checkpoint();
        for seed in [2, 3] {
            checkpoint
                .push(cosigned(seed, 1_679_315_147))
                .expect("room");
        }
        let note = checkpoint.to_string();
        let note = UnverifiedCheckpoint::parse(note.as_bytes()).expect("a checkpoint");
        assert_eq!(verify(note.note(), &witness(2)), Ok(1_679_315_147));
        assert_eq!(verify(note.note(), &witness(3)), Ok(1_679_315_147));
        let unsigned = NoteError::Unsigned("witness.example/4".into());
        assert_eq!(verify(note.note(), &witness(4)), Err(unsigned.into()));
    }

    #[test]
    fn later_cosignature_replaces_earlier_one() {
        let mut both = checkpoint();
        for (seed, time_s) in [(2, 5), (3, 6), (2, 7), (3, 8)] {
            let added = add(&mut both, &witness(seed), cosigned(seed, time_s));
            assert_eq!(added, Ok(time_s));
        }
        assert_eq!(both.note().signatures().len(), 3);
        assert_eq!(verify(both.note(), &witness(2)), Ok(7));
        let before = both.clone();
        // Cosignatures of another witness, or for another checkpoint.
        let unsigned = NoteError::Unsigned("witness.example/2".into());
        let other = add(&mut both, &witness(2), cosigned(4, 9));
        assert_eq!(other, Err(unsigned.into()));
        let origin = Origin::new("example.com/log").expect("a name");
        let larger = Checkpoint::new(origin, 8, [9; 32]).expect("a checkpoint");
        let sign = |message: &[u8]| secret(2).sign(message).to_bytes();
        let line = cosign(&larger, &witness(2), 9, sign).expect("cosigned");
        let wrong = NoteError::Wrong("witness.example/2".into());
        assert_eq!(add(&mut both, &witness(2), line), Err(wrong.into()));
        assert_eq!(both, before);
    }

    #[test]
    fn rejects_modified_cosignatures() {
        let wrong = || Err(NoteError::Wrong("witness.example/2".into()).into());
        let mut good = vec![0; 7];
        good.push(5);
        good.extend(
            secret(2)
                .sign(&message("text\n", 5).expect("a time"))
                .to_bytes(),
        );
        let verified = |text: &str, signature: &[u8]| {
            let line = SignatureLine::new(&witness(2), signature);
            let note = format!("{text}\n{line}\n");
            let note = UnverifiedNote::parse(note.as_bytes()).expect("a note");
            verify(&note, &witness(2))
        };
        assert_eq!(verified("text\n", &good), Ok(5));
        assert_eq!(verified("other\n", &good), wrong());
        for at in [7, 8, 40, 71] {
            let mut other = good.clone();
            other[at] ^= 1;
            assert_eq!(verified("text\n", &other), wrong(), "{at}");
        }
        assert_eq!(verified("text\n", &good[..71]), wrong());
        assert_eq!(verified("text\n", &good[..7]), wrong());
        assert_eq!(verified("text\n", &[&good[..], &[0]].concat()), wrong());
        good[0] = 0x80;
        let time_s = COSIGNATURE_TIME_MAX_S + 6;
        let time = Err(CosignatureError::Time { time_s });
        assert_eq!(verified("text\n", &good), time);
        // A signature of the other type belongs to another key.
        let plain = VerifierKey::new("witness.example/2", secret(2).verifying_key().as_bytes())
            .expect("a key");
        assert_ne!(plain.id(), witness(2).id());
        assert!(plain.to_string().parse::<CosignerKey>().is_err());
        assert_eq!(witness(2).to_string().parse(), Ok(witness(2)));
    }

    /// `@noble/post-quantum` has signed the vectors.
    #[test]
    fn verifies_ml_dsa_44_only_with_its_checkpoint_and_a_time() {
        let policy = include_bytes!("../../../tests/vectors/ml-dsa/policy.txt");
        let policy = Policy::parse(policy).expect("a policy");
        let key = &policy.witnesses()[0].key;
        assert_eq!(key.to_string().parse().as_ref(), Ok(key));
        let verified = |note: &str| {
            verify(
                &UnverifiedNote::parse(note.as_bytes()).expect("a note"),
                key,
            )
        };
        let good = include_str!("../../../tests/vectors/ml-dsa/checkpoint");
        assert_eq!(verified(good), Ok(1_767_323_060));
        let wrong = Err(NoteError::Wrong(key.name().to_owned()).into());
        assert_eq!(verified(&good.replacen("\n8\n", "\n9\n", 1)), wrong);
        assert_eq!(verified(&good.replacen("souverain/", "other/", 1)), wrong);
        let timeless = include_str!("../../../tests/vectors/ml-dsa/checkpoint-without-time");
        assert_eq!(
            verified(timeless),
            Err(CosignatureError::Time { time_s: 0 })
        );
    }

    #[test]
    fn rejects_signature_of_another_key() {
        let cosigned = cosign(checkpoint().checkpoint(), &witness(2), 5, |_| [0; 64]);
        let wrong = NoteError::Wrong("witness.example/2".into());
        assert_eq!(cosigned, Err(wrong.into()));
        let sign = |message: &[u8]| secret(2).sign(message).to_bytes();
        let late = cosign(checkpoint().checkpoint(), &witness(2), u64::MAX, sign);
        let time = CosignatureError::Time { time_s: u64::MAX };
        assert_eq!(late, Err(time));
    }
}
