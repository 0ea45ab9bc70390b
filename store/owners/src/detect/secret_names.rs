//! Recognises the names of secrets.

use super::column_name::{has_word, singular, words};

pub(crate) const PASSWORDS: &str =
    "password passwd pwd pw passphrase passwordhash mdp motdepasse passwort kennwort";

/// Words, and pairs of words, that name a secret.
const SECRETS: &str = "secret token apikey salt otp totp hotp cvv cvv2 cvc passcode credential jwt bearer authorization \
    cookie hmac nonce psk dsn encrypted ciphertext mnemonic codechallenge codeverifier securityanswer securitystamp \
    connectionstring authheader sessiondata sharedkey magiclink";

/// Endings of names without separators, such as `accesstoken`.
const ENDINGS: [&str; 5] = ["token", "secret", "password", "passwort", "kennwort"];

/// Words before `key` or `code` that make it a secret.
const KEY_KINDS: &str = "api access secret private priv signing encryption decryption license licence session auth \
    authentication master client consumer app application webhook deploy ssh crypt activation reset recovery backup \
    verification verify confirmation confirm invite invitation login unlock security mfa 2fa twofa factor time sms magic stream write";

/// Last words of names such as `token_type`, which only describe a secret.
const QUALIFIERS: &str = "id ids at on count type kind name status state method algorithm algo alg date time timestamp ts ms \
    expiry expires expiration expire lifetime ttl length len size limit version enabled required used usage attempts \
    timestep scope scopes policy endpoint changed sent by format consent";

/// Words that can follow `password` in the name of its hash.
pub(crate) const HASHES: &str = "hash hashed digest crypt crypted encrypted bcrypt md5 sha1";

/// Returns true if the name of a member of JSON, of a header or of a setting suggests a secret.
pub fn is_secret_member(name: &str) -> bool {
    let words = words(name);
    secret_word(&words).is_some() || matches!(&words[..], [word] if has_word("auth pass", word))
}

/// Returns the word or the pair of words that makes a name that of a secret.
pub(crate) fn secret_word(words: &[String]) -> Option<String> {
    let last = words.last()?;
    if has_word(QUALIFIERS, last) || has_word("is has public num max", &words[0]) {
        return None;
    }
    let words: Vec<String> = words.iter().map(|word| singular(word)).collect();
    let is_secret = |word: &str| {
        let is_key = |ending| {
            let kind = word.strip_suffix(ending);
            kind.is_some_and(|kind| has_word(KEY_KINDS, kind))
        };
        has_word(PASSWORDS, word) || has_word(SECRETS, word) || is_key("key") || is_key("code")
    };
    let single = words.iter().enumerate().find(|(position, word)| {
        // `pin` and `pass` have other meanings in names such as `pin_position` and `pass_rate`.
        let is_last = |word: &String| has_word(HASHES, word) || has_word("code number", word);
        is_secret(word)
            || ENDINGS.iter().any(|ending| word.ends_with(ending))
            || (has_word("pin pass", word) && words[position + 1..].iter().all(is_last))
    });
    let mut groups = (words.windows(2).chain(words.windows(3))).map(<[String]>::concat);
    (single.map(|(_, word)| word.clone()))
        .or_else(|| groups.find(|group| is_secret(group) || group == "motdepasse"))
}
