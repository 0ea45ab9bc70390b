//! Computes a password hash with a random salt, and writes it as its library does.

use std::num::NonZeroU32;

use argon2::{Algorithm, Argon2, Version};
use data_encoding::{BASE64, BASE64_NOPAD, HEXLOWER, HEXUPPER};
use md5::{Digest as _, Md5};
use ring::{digest, pbkdf2};
use tables::rows::memory;
use zeroize::Zeroizing;

use super::format::{Digest, Format, Scheme};
use owners::{Problem, sort::random_key};

/// Characters of salts. All libraries accept them.
const ALPHABET: &[u8] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";

pub(super) fn compute(format: &Format, password: &[u8]) -> Result<String, Problem> {
    let random = random_key().map_err(failed)?;
    let salt: String = random[..format.salt_len]
        .iter()
        .map(|byte| char::from(ALPHABET[usize::from(*byte) % ALPHABET.len()]))
        .collect();
    // These bytes have the same length in Base64.
    let raw_salt = &random[..(format.salt_len * 3 / 4).max(argon2::MIN_SALT_LEN)];
    let [cost, r, p] = format.cost;
    let stretch = |digest, salt| pbkdf2(digest, cost, salt, password);
    let phc = |algorithm| argon2(algorithm, format.cost, raw_salt, password);
    Ok(match format.scheme {
        Scheme::Bcrypt(version) => bcrypt(version, cost, &random, password)?,
        Scheme::DjangoBcrypt(version) => {
            format!("bcrypt${}", bcrypt(version, cost, &random, password)?)
        }
        Scheme::DjangoBcryptSha256(version) => {
            let digits = Zeroizing::new(HEXLOWER.encode(&plain(Digest::Sha256, password)));
            let hash = bcrypt(version, cost, &random, digits.as_bytes())?;
            format!("bcrypt_sha256${hash}")
        }
        Scheme::Argon2(algorithm) => phc(algorithm)?,
        Scheme::DjangoArgon2(algorithm) => format!("argon2{}", phc(algorithm)?),
        Scheme::DjangoPbkdf2(digest) => {
            let hash = BASE64.encode(&stretch(digest, salt.as_bytes()));
            format!("pbkdf2_{}${cost}${salt}${hash}", digest.name())
        }
        Scheme::WerkzeugPbkdf2(digest) => {
            let hash = HEXLOWER.encode(&stretch(digest, salt.as_bytes()));
            format!("pbkdf2:{}:{cost}${salt}${hash}", digest.name())
        }
        Scheme::PasslibPbkdf2(digest) => {
            let name = format!("pbkdf2-{}", digest.name()).replace("-sha1", "");
            let [salt, hash] = [raw_salt, &stretch(digest, raw_salt)]
                .map(|bytes| BASE64_NOPAD.encode(bytes).replace('+', "."));
            format!("${name}${cost}${salt}${hash}")
        }
        Scheme::DjangoScrypt => {
            let hash = BASE64.encode(&scrypt(format.cost, &salt, password)?);
            format!("scrypt${}${salt}${r}${p}${hash}", 1_u32 << cost)
        }
        Scheme::WerkzeugScrypt => {
            let hash = HEXLOWER.encode(&scrypt(format.cost, &salt, password)?);
            format!("scrypt:{}:{r}:{p}${salt}${hash}", 1_u32 << cost)
        }
        Scheme::DjangoSalted(digest) => {
            let salted = Zeroizing::new([salt.as_bytes(), password].concat());
            let hash = HEXLOWER.encode(&plain(digest, &salted));
            format!("{}${salt}${hash}", digest.name())
        }
        Scheme::Hexadecimal {
            digest,
            is_upper_case,
        } => if is_upper_case { HEXUPPER } else { HEXLOWER }.encode(&plain(digest, password)),
    })
}

fn failed(cause: impl std::fmt::Display) -> Problem {
    Problem::new(
        format!("cannot hash the password: {cause}"),
        "add another `format` to the rule",
    )
}

fn plain(digest: Digest, bytes: &[u8]) -> Vec<u8> {
    let algorithm = match digest {
        Digest::Md5 => return Md5::digest(bytes).to_vec(),
        Digest::Sha1 => &digest::SHA1_FOR_LEGACY_USE_ONLY,
        Digest::Sha256 => &digest::SHA256,
        Digest::Sha512 => &digest::SHA512,
    };
    digest::digest(algorithm, bytes).as_ref().to_vec()
}

fn pbkdf2(digest: Digest, iterations: u32, salt: &[u8], password: &[u8]) -> Vec<u8> {
    let algorithm = match digest {
        Digest::Md5 => unreachable!("no format has PBKDF2 with MD5"),
        Digest::Sha1 => pbkdf2::PBKDF2_HMAC_SHA1,
        Digest::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
        Digest::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
    };
    let iterations = NonZeroU32::new(iterations).expect("a format has iterations");
    let mut hash = vec![0; digest.len()];
    pbkdf2::derive(algorithm, iterations, salt, password, &mut hash);
    hash
}

fn bcrypt(version: char, cost: u32, random: &[u8; 32], password: &[u8]) -> Result<String, Problem> {
    let salt = std::array::from_fn(|position| random[position]);
    let hash = bcrypt::hash_with_salt(password, cost, salt).map_err(failed)?;
    Ok(hash.format_for_version(match version {
        'a' => bcrypt::Version::TwoA,
        'y' => bcrypt::Version::TwoY,
        _ => bcrypt::Version::TwoB,
    }))
}

fn argon2(
    algorithm: Algorithm,
    [m, t, p]: [u32; 3],
    salt: &[u8],
    password: &[u8],
) -> Result<String, Problem> {
    memory::check(u64::from(m) << 10).map_err(failed)?;
    let parameters = argon2::Params::new(m, t, p, None).map_err(failed)?;
    let mut hash = [0; 32];
    Argon2::new(algorithm, Version::V0x13, parameters)
        .hash_password_into(password, salt, &mut hash)
        .map_err(failed)?;
    let [salt, hash] = [salt, &hash].map(|bytes| BASE64_NOPAD.encode(bytes));
    Ok(format!("${algorithm}$v=19$m={m},t={t},p={p}${salt}${hash}"))
}

fn scrypt([log_n, r, p]: [u32; 3], salt: &str, password: &[u8]) -> Result<[u8; 64], Problem> {
    memory::check((128 * u64::from(r)) << log_n).map_err(failed)?;
    let mut hash = [0; 64];
    let parameters = scrypt::Params::new(log_n as u8, r, p, hash.len()).map_err(failed)?;
    scrypt::scrypt(password, salt.as_bytes(), &parameters, &mut hash).map_err(failed)?;
    Ok(hash)
}
