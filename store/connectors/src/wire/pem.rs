//! Reads files with certificates and keys.

use std::{
    fs,
    path::{Path, PathBuf},
};

use protocol::text;
use rustls::pki_types::{
    PrivateKeyDer, PrivatePkcs8KeyDer,
    pem::{self, PemObject},
};
use secrecy::{ExposeSecret, SecretString};

use super::Problem;

/// Larger files in a directory are not read.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// Reads all objects in files and directories. As for OpenSSL, a directory may also have other files.
pub(crate) fn read_paths<T: PemObject + From<Vec<u8>>>(
    paths: &[PathBuf],
    what: &str,
) -> Result<Vec<T>, Problem> {
    let mut found = Vec::new();
    for path in paths {
        let Ok(entries) = fs::read_dir(path) else {
            found.extend(read_all(path, what)?);
            continue;
        };
        for file in entries.flatten().map(|entry| entry.path()) {
            if fs::metadata(&file).is_ok_and(|m| m.is_file() && m.len() <= FILE_BYTES_MAX) {
                found.extend(read_all(&file, what).unwrap_or_default());
            }
        }
    }
    match paths.first() {
        Some(path) if found.is_empty() => Err(unreadable(
            path,
            what,
            &"no readable file in this directory has one",
        )),
        _ => Ok(found),
    }
}

/// Reads all objects in a PEM file, or the only one in a DER file.
pub(crate) fn read_all<T: PemObject + From<Vec<u8>>>(
    path: &Path,
    what: &str,
) -> Result<Vec<T>, Problem> {
    let bytes = fs::read(path).map_err(|error| unreadable(path, what, &error))?;
    if bytes.starts_with(b"\x30\x82") {
        return Ok(vec![bytes.into()]);
    }
    let text = text::decode_unless_binary(&bytes);
    let found: Result<Vec<T>, pem::Error> = T::pem_slice_iter(&text).collect();
    let found = found.ok().filter(|found| !found.is_empty());
    found.ok_or_else(|| unreadable(path, what, &"it contains none in the PEM format"))
}

/// Decodes a key in PEM or DER. An encrypted one must be in PKCS #8.
pub(crate) fn decode_key(
    bytes: &[u8],
    password: Option<&SecretString>,
) -> Option<PrivateKeyDer<'static>> {
    let plain = PrivateKeyDer::from_pem_slice(bytes).ok();
    let plain = plain.or_else(|| Some(PrivateKeyDer::try_from(bytes).ok()?.clone_key()));
    let decrypted = || {
        let text = String::from_utf8_lossy(bytes);
        let armored = text.split_once("-----BEGIN ENCRYPTED PRIVATE KEY-----");
        let der = match armored.and_then(|(_, rest)| rest.split_once("-----")) {
            Some((base64, _)) => {
                let base64: String = base64.split_whitespace().collect();
                data_encoding::BASE64.decode(base64.as_bytes()).ok()?
            }
            None => bytes.to_vec(),
        };
        let encrypted = pkcs8::EncryptedPrivateKeyInfo::try_from(der.as_slice()).ok()?;
        let key = encrypted.decrypt(password?.expose_secret()).ok()?;
        Some(PrivatePkcs8KeyDer::from(key.as_bytes().to_vec()).into())
    };
    plain.or_else(decrypted)
}

pub(crate) fn unreadable(path: &Path, what: &str, cause: &dyn std::fmt::Display) -> Problem {
    Problem::new(
        format!("cannot read the {what} {}: {cause}", path.display()),
        "check the path in the address, and the content of the file",
    )
}
