//! Proofs of a password for the plugins of the servers.

use aws_lc_rs::{
    digest::{Algorithm, Context, SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA256, SHA512},
    rsa::{OAEP_SHA1_MGF1SHA1, OaepPublicEncryptingKey, PublicEncryptingKey},
};
use curve25519_dalek::{EdwardsPoint, Scalar, scalar::clamp_integer};
use rustls::pki_types::{SubjectPublicKeyInfoDer, pem::PemObject};
use zeroize::Zeroizing;

use crate::mysql::failure::Failure;

pub(super) fn native(password: &[u8], nonce: &[u8]) -> Vec<u8> {
    let once = hash(&SHA1, &[password]);
    xor(&once, &hash(&SHA1, &[short(nonce), &hash(&SHA1, &[&once])]))
}

pub(super) fn caching_sha2(password: &[u8], nonce: &[u8]) -> Vec<u8> {
    let once = hash(&SHA256, &[password]);
    xor(
        &once,
        &hash(&SHA256, &[&hash(&SHA256, &[&once]), short(nonce)]),
    )
}

/// Encrypts a password with the RSA key of a server, in PEM.
pub(super) fn encrypted(password: &[u8], nonce: &[u8], key: &[u8]) -> Result<Vec<u8>, Failure> {
    let encrypt = || {
        let key = SubjectPublicKeyInfoDer::from_pem_slice(key).ok()?;
        let key = OaepPublicEncryptingKey::new(PublicEncryptingKey::from_der(&key).ok()?).ok()?;
        let plain = Zeroizing::new(xor(
            &Zeroizing::new([password, &[0]].concat()),
            short(nonce),
        ));
        let mut sealed = vec![0; key.ciphertext_size()];
        key.encrypt(&OAEP_SHA1_MGF1SHA1, &plain, &mut sealed, None)
            .ok()?;
        Some(sealed)
    };
    let message = "cannot encrypt the password with the public key of the server";
    encrypt().ok_or_else(|| Failure::new(message, "connect with TLS, or through a socket"))
}

/// Signs as in RFC 8032. MariaDB takes the password for the seed, whatever its length.
pub(super) fn ed25519(password: &[u8], nonce: &[u8]) -> Vec<u8> {
    let expanded = hash(&SHA512, &[password]);
    let (halves, _) = expanded.as_chunks();
    let secret = Scalar::from_bytes_mod_order(clamp_integer(halves[0]));
    let point = |scalar| EdwardsPoint::mul_base(&scalar).compress().to_bytes();
    let scalar =
        |parts: &[&[u8]]| Scalar::from_bytes_mod_order_wide(&hash(&SHA512, parts).as_chunks().0[0]);
    let blinding = scalar(&[&halves[1], nonce]);
    let challenge = scalar(&[&point(blinding), &point(secret), nonce]);
    [point(blinding), (challenge * secret + blinding).to_bytes()].concat()
}

/// Removes the zero after a nonce of 20 bytes.
fn short(nonce: &[u8]) -> &[u8] {
    nonce.get(..20).unwrap_or(nonce)
}

fn hash(algorithm: &'static Algorithm, parts: &[&[u8]]) -> Zeroizing<Vec<u8>> {
    let mut context = Context::new(algorithm);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().to_vec().into()
}

fn xor(bytes: &[u8], mask: &[u8]) -> Vec<u8> {
    let pairs = bytes.iter().zip(mask.iter().cycle());
    pairs.map(|(byte, mask)| byte ^ mask).collect()
}
