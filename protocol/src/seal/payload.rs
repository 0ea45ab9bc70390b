//! Encrypts and decrypts the payload of age files with `ring`, which is faster than the cipher in `age`.
//!
//! `age` still creates the file key and the nonce, and writes and verifies the header. See <https://c2sp.org/age#payload>.

use std::{cell::Cell, collections::HashSet, io, iter};

use age_core::{
    format::{FileKey, Stanza},
    primitives::hkdf,
};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use secrecy::ExposeSecret;
use zeroize::Zeroizing;

use super::{OpenError, SealError};
use crate::keys::ClassIdentity;

/// Length in bytes of the plaintext that one tag protects.
const CHUNK_LEN: usize = 64 << 10;
const TAG_LEN: usize = 16;
/// Length of the random bytes between the header and the first chunk.
const SALT_LEN: usize = 16;

/// Encrypts bytes to an age file.
pub(super) fn encrypt(recipient: &dyn age::Recipient, plain: &[u8]) -> Result<Vec<u8>, SealError> {
    let recorder = KeyRecorder::new(recipient);
    let encryptor =
        age::Encryptor::with_recipients(iter::once(&recorder as _)).map_err(SealError::Encrypt)?;
    let mut out = Vec::new();
    // An unfinished writer leaves the header and the salt.
    drop(encryptor.wrap_output(&mut out).map_err(SealError::Write)?);
    let key = recorder.payload_key(&out);
    out.reserve_exact(plain.len() + TAG_LEN * (plain.len() / CHUNK_LEN + 1));
    for (nonce, chunk) in with_nonces(plain, CHUNK_LEN) {
        let start = out.len();
        out.extend_from_slice(chunk);
        let tag = key.seal_in_place_separate_tag(nonce, Aad::empty(), &mut out[start..]);
        out.extend_from_slice(tag.expect("a chunk is short enough").as_ref());
    }
    Ok(out)
}

/// Decrypts an age file.
pub(super) fn decrypt(identities: &[ClassIdentity], sealed: &[u8]) -> Result<Vec<u8>, OpenError> {
    let recorder = KeyRecorder::new(identities);
    let mut payload = sealed;
    // This verifies the header, and moves `payload` behind the salt.
    age::Decryptor::new_buffered(&mut payload)
        .and_then(|header| header.decrypt(iter::once(&recorder as _)))
        .map_err(OpenError::of_header)?;
    let key = recorder.payload_key(&sealed[..sealed.len() - payload.len()]);
    let damaged = |why| OpenError::Damaged(io::Error::new(io::ErrorKind::InvalidData, why));
    let mut plain = Vec::with_capacity(payload.len());
    for (nonce, chunk) in with_nonces(payload, CHUNK_LEN + TAG_LEN) {
        let start = plain.len();
        plain.extend_from_slice(chunk);
        let opened = key.open_in_place(nonce, Aad::empty(), &mut plain[start..]);
        let len = opened.map_err(|_| damaged("decryption error"))?.len();
        if len == 0 && start > 0 {
            return Err(damaged("the last chunk is empty"));
        }
        plain.truncate(start + len);
    }
    Ok(plain)
}

/// Divides bytes into at least one chunk. A nonce is the number of its chunk, and a byte that marks the last one.
fn with_nonces(bytes: &[u8], chunk_len: usize) -> impl Iterator<Item = (Nonce, &[u8])> {
    let count = bytes.len().div_ceil(chunk_len).max(1);
    (0..count).map(move |number| {
        let mut nonce = [0; NONCE_LEN];
        nonce[3..11].copy_from_slice(&(number as u64).to_be_bytes());
        nonce[11] = u8::from(number + 1 == count);
        let rest = &bytes[number * chunk_len..];
        let chunk = &rest[..rest.len().min(chunk_len)];
        (Nonce::assume_unique_for_key(nonce), chunk)
    })
}

/// Recipient or identities that keep a copy of the file key.
struct KeyRecorder<T> {
    inner: T,
    file_key: Cell<Option<FileKey>>,
}

impl<T> KeyRecorder<T> {
    fn new(inner: T) -> Self {
        let file_key = Cell::new(None);
        Self { inner, file_key }
    }

    fn record(&self, key: &FileKey) {
        let copy = FileKey::init_with_mut(|copy| copy.copy_from_slice(key.expose_secret()));
        self.file_key.set(Some(copy));
    }

    /// Derives the key of the chunks that follow `head`.
    fn payload_key(self, head: &[u8]) -> LessSafeKey {
        let file_key = self.file_key.take().expect("a header needs the file key");
        let salt = &head[head.len() - SALT_LEN..];
        let key = Zeroizing::new(hkdf(salt, b"payload", file_key.expose_secret()));
        LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &*key).expect("a key has 32 bytes"))
    }
}

impl age::Recipient for KeyRecorder<&dyn age::Recipient> {
    fn wrap_file_key(
        &self,
        file_key: &FileKey,
    ) -> Result<(Vec<Stanza>, HashSet<String>), age::EncryptError> {
        self.record(file_key);
        self.inner.wrap_file_key(file_key)
    }
}

impl age::Identity for KeyRecorder<&[ClassIdentity]> {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, age::DecryptError>> {
        self.unwrap_stanzas(std::slice::from_ref(stanza))
    }

    fn unwrap_stanzas(&self, stanzas: &[Stanza]) -> Option<Result<FileKey, age::DecryptError>> {
        let mut identities = self.inner.iter();
        let found = identities.find_map(|identity| identity.unwrap_stanzas(stanzas))?;
        Some(found.inspect(|key| self.record(key)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{keys::KeyKind, seal};

    #[test]
    fn agrees_with_age_at_the_ends_of_chunks() {
        let keys = [KeyKind::X25519, KeyKind::Hybrid, KeyKind::X25519].map(ClassIdentity::generate);
        let lens = [0, 1, CHUNK_LEN - 1, CHUNK_LEN, CHUNK_LEN + 1, 3 * CHUNK_LEN];
        for (len, key) in lens.into_iter().zip(keys.iter().cycle()) {
            let plain = Vec::from_iter((0..=250).cycle().take(len));
            let ours = encrypt(&key.to_public(), &plain).expect("encrypts");
            assert!(age::decrypt(key, &ours).expect("decrypts") == plain);
            let theirs = seal::encrypt(iter::once(&key.to_public() as _), &plain);
            assert!(decrypt(&keys, theirs.expect("encrypts").bytes()).expect("decrypts") == plain);
        }
    }

    #[test]
    fn refuses_changed_missing_and_moved_bytes() {
        let keys = [ClassIdentity::generate(KeyKind::X25519)];
        let good = encrypt(&keys[0].to_public(), &vec![7; 3 * CHUNK_LEN]).expect("encrypts");
        let (head, payload) = good.split_at(good.len() - 3 * (CHUNK_LEN + TAG_LEN));
        let chunks = Vec::from_iter(payload.chunks(CHUNK_LEN + TAG_LEN));
        for parts in [
            &[head][..],
            &[head, chunks[0], chunks[1]],
            &[head, chunks[1], chunks[0], chunks[2]],
            &[&good[..good.len() - 1]],
            &[&good, &[0]],
            &[&good, chunks[2]],
        ] {
            let result = decrypt(&keys, &parts.concat());
            assert!(matches!(result, Err(OpenError::Damaged(_))));
        }
        for at in (0..=head.len()).chain([good.len() - 1]) {
            let mut changed = good.clone();
            changed[at] ^= 1;
            assert!(decrypt(&keys, &changed).is_err(), "byte {at}");
        }
    }

    #[test]
    fn refuses_an_empty_chunk_after_others() {
        let keys = [ClassIdentity::generate(KeyKind::X25519)];
        let recipient = keys[0].to_public();
        for last_len in [0, 1] {
            let recorder = KeyRecorder::new(&recipient as &dyn age::Recipient);
            let mut file = encrypt(&recorder, &[]).expect("encrypts");
            file.truncate(file.len() - TAG_LEN);
            let key = recorder.payload_key(&file);
            for ((nonce, _), len) in with_nonces(&[0; 2], 1).zip([CHUNK_LEN, last_len]) {
                let mut chunk = vec![0; len];
                key.seal_in_place_append_tag(nonce, Aad::empty(), &mut chunk)
                    .expect("encrypts");
                file.extend(chunk);
            }
            assert_eq!(decrypt(&keys, &file).is_ok(), last_len > 0);
        }
    }
}
