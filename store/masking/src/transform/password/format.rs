//! Recognises the format and the cost of a password hash.

use argon2::Algorithm;
use serde::Deserialize;

/// Limits of the costs. They are above the defaults of the libraries, and keep a hash within seconds and 256 MiB.
const ITERATIONS_MAX: u32 = 2_000_000;
const BCRYPT_COST_MAX: u32 = 14;
const MEMORY_MAX_KIB: u32 = 256 << 10;
const PASSES_MAX: u32 = 10;
const LANES_MAX: u32 = 16;
/// Number of iterations for a hash that does not state its own.
const ITERATIONS: u32 = 600_000;

/// Values of the option `format`, each with the start of a hash in that format.
const NAMED: [(&str, &str); 16] = [
    ("bcrypt", "$2a$10$"),
    ("bcrypt-2b", "$2b$10$"),
    ("bcrypt-2y", "$2y$10$"),
    ("argon2", "$argon2id$v=19$m=65536,t=3,p=4$"),
    ("django", "pbkdf2_sha256$1000000$"),
    ("django-pbkdf2-sha1", "pbkdf2_sha1$1000000$"),
    (
        "django-argon2",
        "argon2$argon2id$v=19$m=102400,t=2,p=8$012345678901234567890123456789$",
    ),
    ("django-bcrypt-sha256", "bcrypt_sha256$$2b$12$"),
    ("django-bcrypt", "bcrypt$$2b$12$"),
    ("django-scrypt", "scrypt$16384$$8$5$"),
    ("django-md5", "md5$0123456789012345678901$"),
    ("werkzeug", "scrypt:32768:8:1$0123456789012345$"),
    ("werkzeug-pbkdf2", "pbkdf2:sha256:1000000$0123456789012345$"),
    ("passlib-sha256", "$pbkdf2-sha256$29000$"),
    ("passlib-sha512", "$pbkdf2-sha512$25000$"),
    ("passlib-sha1", "$pbkdf2$131000$"),
];

/// Everything in a password hash but its salt and its digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Format {
    pub(super) scheme: Scheme,
    /// Iterations; the cost of bcrypt; KiB, passes and lanes of Argon2; or log₂ N, r and p of scrypt.
    pub(super) cost: [u32; 3],
    /// Number of characters of the salt. A longer one than the old one may not fit the column.
    pub(super) salt_len: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scheme {
    /// bcrypt, with the letter of its version.
    Bcrypt(char),
    Argon2(Algorithm),
    DjangoPbkdf2(Digest),
    DjangoArgon2(Algorithm),
    DjangoBcrypt(char),
    DjangoBcryptSha256(char),
    DjangoScrypt,
    DjangoSalted(Digest),
    WerkzeugScrypt,
    WerkzeugPbkdf2(Digest),
    PasslibPbkdf2(Digest),
    Hexadecimal {
        digest: Digest,
        is_upper_case: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Digest {
    Md5,
    Sha1,
    Sha256,
    Sha512,
}

impl Format {
    /// Returns the format of a hash, with a cost within the limits, or `None` if it is unknown.
    #[must_use]
    pub fn of(hash: &str) -> Option<Self> {
        let fields: Vec<&str> = hash.splitn(8, '$').collect();
        let (scheme, cost, salt) = match fields[..] {
            [_] => (hexadecimal(hash)?, [0; 3], ""),
            ["", version @ ("2a" | "2b" | "2y"), cost, _] => bcrypt(Scheme::Bcrypt, version, cost)?,
            ["bcrypt", "", version, cost, _] => bcrypt(Scheme::DjangoBcrypt, version, cost)?,
            ["bcrypt_sha256", "", version, cost, _] => {
                bcrypt(Scheme::DjangoBcryptSha256, version, cost)?
            }
            ["", name, cost, salt, ..] if name.starts_with("pbkdf2") => {
                let digest = match name {
                    "pbkdf2" => Digest::Sha1,
                    _ => Digest::of_pbkdf2(name.strip_prefix("pbkdf2-")?)?,
                };
                (Scheme::PasslibPbkdf2(digest), iterations(cost)?, salt)
            }
            ["", ref rest @ ..] => argon2(Scheme::Argon2, rest)?,
            ["argon2", ref rest @ ..] => argon2(Scheme::DjangoArgon2, rest)?,
            ["scrypt", n, salt, r, p, _] => (Scheme::DjangoScrypt, scrypt(n, r, p)?, salt),
            [name @ ("md5" | "sha1"), salt, _] => {
                (Scheme::DjangoSalted(Digest::named(name)?), [0; 3], salt)
            }
            [name, cost, salt, ..] if name.starts_with("pbkdf2_") => {
                let digest = Digest::of_pbkdf2(&name["pbkdf2_".len()..])?;
                (Scheme::DjangoPbkdf2(digest), iterations(cost)?, salt)
            }
            [method, salt, _] => werkzeug(method).map(|(scheme, cost)| (scheme, cost, salt))?,
            _ => return None,
        };
        let salt_len = match salt.len() {
            0 => 22,
            len => len.clamp(8, 32),
        };
        Some(Self {
            scheme,
            cost,
            salt_len,
        })
    }
}

impl TryFrom<String> for Format {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        let example = match Digest::named(&name) {
            Some(digest) => Some("0".repeat(2 * digest.len())),
            None => (NAMED.iter().find(|(known, _)| *known == name))
                .map(|(_, start)| (*start).to_owned()),
        };
        example.as_deref().and_then(Self::of).ok_or_else(|| {
            let names = NAMED.map(|(name, _)| name).join(", ");
            format!("`format` must be one of {names}, md5, sha1, sha256 and sha512")
        })
    }
}

impl Digest {
    const ALL: [Self; 4] = [Self::Md5, Self::Sha1, Self::Sha256, Self::Sha512];

    fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|digest| digest.name() == name)
    }

    fn of_pbkdf2(name: &str) -> Option<Self> {
        Self::named(name).filter(|digest| *digest != Self::Md5)
    }

    pub(super) fn name(self) -> &'static str {
        ["md5", "sha1", "sha256", "sha512"][self as usize]
    }

    /// Returns the length of a digest in bytes.
    pub(super) fn len(self) -> usize {
        [16, 20, 32, 64][self as usize]
    }
}

/// Scheme, cost and salt.
type Parts<'a> = (Scheme, [u32; 3], &'a str);

fn number(digits: &str, min: u32, max: u32) -> Option<u32> {
    let number: u64 = digits.parse().ok()?;
    Some(number.clamp(min.into(), max.into()) as u32)
}

fn iterations(digits: &str) -> Option<[u32; 3]> {
    Some([number(digits, 1, ITERATIONS_MAX)?, 0, 0])
}

fn hexadecimal(hash: &str) -> Option<Scheme> {
    let mut digests = Digest::ALL.into_iter();
    let digest = digests.find(|digest| 2 * digest.len() == hash.len())?;
    (hash.bytes().all(|byte| byte.is_ascii_hexdigit())).then(|| Scheme::Hexadecimal {
        digest,
        is_upper_case: hash.bytes().any(|byte| byte.is_ascii_uppercase()),
    })
}

fn bcrypt(scheme: fn(char) -> Scheme, version: &str, cost: &str) -> Option<Parts<'static>> {
    let letter = ['a', 'b', 'y']
        .into_iter()
        .find(|letter| version.strip_suffix(*letter) == Some("2"))?;
    let cost = number(cost, 4, BCRYPT_COST_MAX)?;
    Some((scheme(letter), [cost, 0, 0], ""))
}

fn argon2<'a>(scheme: fn(Algorithm) -> Scheme, fields: &[&'a str]) -> Option<Parts<'a>> {
    let mut fields = fields.iter().filter(|field| !field.starts_with("v="));
    let (algorithm, costs) = (fields.next()?.parse().ok()?, fields.next()?);
    let cost = |name: &str| costs.split(',').find_map(|cost| cost.strip_prefix(name));
    let lanes = number(cost("p=")?, 1, LANES_MAX)?;
    let memory = number(cost("m=")?, 8 * lanes, MEMORY_MAX_KIB)?;
    let passes = number(cost("t=")?, 1, PASSES_MAX)?;
    Some((scheme(algorithm), [memory, passes, lanes], fields.next()?))
}

fn scrypt(n: &str, r: &str, p: &str) -> Option<[u32; 3]> {
    let (r, p) = (number(r, 1, 32)?, number(p, 1, PASSES_MAX)?);
    // The memory is 128 × N × r bytes, and RFC 7914 requires N < 2^(16 r).
    let log_n = number(n, 2, 8 * MEMORY_MAX_KIB / r)?.ilog2();
    Some([log_n.min(16 * r - 1), r, p])
}

fn werkzeug(method: &str) -> Option<(Scheme, [u32; 3])> {
    let pbkdf2 = |name| Digest::of_pbkdf2(name).map(Scheme::WerkzeugPbkdf2);
    Some(match method.splitn(5, ':').collect::<Vec<_>>()[..] {
        ["scrypt", n, r, p] => (Scheme::WerkzeugScrypt, scrypt(n, r, p)?),
        ["pbkdf2", name, cost] => (pbkdf2(name)?, iterations(cost)?),
        ["pbkdf2", name] => (pbkdf2(name)?, [ITERATIONS, 0, 0]),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cost_from_the_data_has_a_limit() {
        let format = Format::of;
        for (limit, above) in [
            ("$2b$14$x", "$2b$31$x"),
            (
                "pbkdf2_sha256$2000000$salt$x",
                "pbkdf2_sha256$99999999999$salt$x",
            ),
            (
                "scrypt:262144:8:10$salt$x",
                "scrypt:1073741824:8:999$salt$x",
            ),
            (
                "$argon2id$v=19$m=262144,t=10,p=16$salt$x",
                "$argon2id$v=19$m=4000000000,t=999,p=999$salt$x",
            ),
        ] {
            assert!(
                format(limit).is_some() && format(limit) == format(above),
                "{above}"
            );
        }
    }

    #[test]
    fn each_name_has_a_format() {
        for (name, _) in NAMED {
            assert!(Format::try_from(name.to_owned()).is_ok(), "{name}");
        }
    }
}
