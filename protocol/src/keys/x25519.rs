//! The X25519 stanza of age (<https://c2sp.org/age#x25519-recipient-stanza>), with the arithmetic of `aws-lc`.
//!
//! `aws-lc` is more than twice as fast as `age`. Each segment and each list needs a key agreement, so it decides the time
//! of a snapshot with many small tables.

use std::io;

use age::{
    DecryptError, EncryptError,
    x25519::{Identity, Recipient},
};
use age_core::{
    format::{FILE_KEY_BYTES, FileKey, Stanza},
    primitives::{aead_decrypt, aead_encrypt, hkdf},
};
use aws_lc_rs::agreement::{self, PrivateKey, PublicKey, UnparsedPublicKey, X25519};
use bech32::{Bech32, primitives::decode::CheckedHrpstring};
use data_encoding::BASE64_NOPAD;
use rand_core::{OsRng, RngCore};
use secrecy::ExposeSecret;
use zeroize::Zeroizing;

const TAG: &str = "X25519";
const LABEL: &[u8] = b"age-encryption.org/v1/X25519";
const KEY_LEN: usize = 32;
/// Length in bytes of an encrypted file key with its authentication tag.
const BODY_LEN: usize = FILE_KEY_BYTES + 16;

type Key = Zeroizing<[u8; KEY_LEN]>;

pub(super) fn wrap(recipient: &Recipient, file_key: &FileKey) -> Result<Stanza, EncryptError> {
    let recipient = decode(&recipient.to_string());
    let mut secret = Key::default();
    OsRng.fill_bytes(&mut *secret);
    let (ephemeral, share) = key_pair(&secret);
    let salt = [share.as_ref(), &recipient[..]].concat();
    let key = wrap_key(&ephemeral, &recipient[..], &salt)
        .ok_or_else(|| io::Error::other("the recipient is not a usable X25519 key"))?;
    Ok(Stanza {
        tag: TAG.to_owned(),
        args: vec![BASE64_NOPAD.encode(share.as_ref())],
        body: aead_encrypt(&key, file_key.expose_secret()),
    })
}

/// Returns `None` if the stanza is for somebody else.
pub(super) fn unwrap(
    identity: &Identity,
    stanza: &Stanza,
) -> Result<Option<FileKey>, DecryptError> {
    if stanza.tag != TAG {
        return Ok(None);
    }
    let [share] = &stanza.args[..] else {
        return Err(DecryptError::InvalidHeader);
    };
    let share = BASE64_NOPAD.decode(share.as_bytes()).unwrap_or_default();
    if share.len() != KEY_LEN || stanza.body.len() != BODY_LEN {
        return Err(DecryptError::InvalidHeader);
    }
    let (own, recipient) = key_pair(&decode(identity.to_string().expose_secret()));
    let salt = [&share[..], recipient.as_ref()].concat();
    let key = wrap_key(&own, &share, &salt).ok_or(DecryptError::InvalidHeader)?;
    let plain = aead_decrypt(&key, FILE_KEY_BYTES, &stanza.body).map(Zeroizing::new);
    Ok(plain
        .ok()
        .map(|plain| FileKey::init_with_mut(|key| key.copy_from_slice(&plain))))
}

/// Returns `None` if the other key has a low order, so that everybody would know the result.
fn wrap_key(own: &PrivateKey, other: &[u8], salt: &[u8]) -> Option<Key> {
    let derive = |shared: &[u8]| Ok(Key::new(hkdf(salt, LABEL, shared)));
    agreement::agree(own, UnparsedPublicKey::new(&X25519, other), (), derive).ok()
}

fn key_pair(secret: &Key) -> (PrivateKey, PublicKey) {
    let private =
        PrivateKey::from_private_key(&X25519, &secret[..]).expect("any 32 bytes are a key");
    let public = private.compute_public_key().expect("each key has one");
    (private, public)
}

/// Returns the bytes of a key, which `age` reveals only as text.
fn decode(text: &str) -> Key {
    let checked = CheckedHrpstring::new::<Bech32>(text).expect("`age` has encoded it");
    let mut key = Key::default();
    for (slot, byte) in key.iter_mut().zip(checked.byte_iter()) {
        *slot = byte;
    }
    key
}

#[cfg(test)]
mod tests {
    use age::{Identity as _, Recipient as _};

    use super::*;

    #[test]
    fn agrees_with_age_on_good_and_bad_stanzas() {
        let identity = Identity::generate();
        let recipient = identity.to_public();
        let file_key = FileKey::new(Box::new([7; FILE_KEY_BYTES]));
        let read = |stanza: &Stanza| {
            let results = [
                unwrap(&identity, stanza),
                identity.unwrap_stanza(stanza).transpose(),
            ];
            let [ours, theirs] =
                results.map(|result| Some(result.ok()?.map(|key| *key.expose_secret())));
            assert_eq!(ours, theirs, "{stanza:?}");
            ours.flatten()
        };
        let ours = || wrap(&recipient, &file_key).expect("wraps");
        let (theirs, _) = recipient.wrap_file_key(&file_key).expect("wraps");
        assert_eq!(
            [&ours(), &theirs[0]].map(read),
            [Some([7; FILE_KEY_BYTES]); 2]
        );
        assert_ne!(ours().args, ours().args);
        let changes: [fn(&mut Stanza); 10] = [
            |one| one.tag.make_ascii_lowercase(),
            |one| one.args.clear(),
            |one| one.args.push("more".to_owned()),
            |one| one.args[0].push('='),
            |one| one.args[0].push('A'),
            |one| one.args[0].replace_range(42.., "B"),
            |one| one.args[0] = "A".repeat(43),
            |one| one.args[0] = format!("AQ{}", "A".repeat(41)),
            |one| one.body.push(0),
            |one| one.body[0] ^= 1,
        ];
        for change in changes {
            let mut stanza = ours();
            change(&mut stanza);
            assert_eq!(read(&stanza), None);
        }
    }

    #[test]
    fn refuses_a_recipient_of_low_order() {
        let text =
            age_core::primitives::bech32_encode(bech32::Hrp::parse_unchecked("age"), &[0; KEY_LEN]);
        let file_key = FileKey::new(Box::new([7; FILE_KEY_BYTES]));
        assert!(wrap(&text.parse().expect("parses"), &file_key).is_err());
    }
}
