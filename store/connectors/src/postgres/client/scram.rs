//! The client's side of SCRAM-SHA-256 (RFC 5802 and RFC 7677).

use std::{borrow::Cow, num::NonZeroU32};

use aws_lc_rs::{digest, hmac, pbkdf2, rand};
use data_encoding::BASE64;
use zeroize::Zeroizing;

use crate::postgres::failure::Failure;

/// A server that has proved nothing yet chooses the number, and hashing cannot be interrupted. This many take seconds.
const ITERATIONS_MAX: u32 = 10_000_000;

pub(super) enum Binding {
    /// Hash of the server's certificate.
    EndPoint(Vec<u8>),
    NotOffered,
    Impossible,
}

pub(super) struct Scram {
    binding: Binding,
    nonce: String,
}

/// Proof of the client, and the means to check that of the server.
pub(super) struct Answer {
    pub(super) message: String,
    server_key: hmac::Key,
    transcript: String,
}

/// First message of the server.
pub(crate) struct Challenge<'a> {
    text: &'a str,
    nonce: &'a str,
    salt: Vec<u8>,
    iterations: NonZeroU32,
}

impl Scram {
    pub(super) fn new(binding: Binding) -> Result<Self, Failure> {
        let mut random = [0; 18];
        rand::fill(&mut random).map_err(|_| Failure::plain("cannot get random bytes"))?;
        let nonce = BASE64.encode(&random);
        Ok(Self { binding, nonce })
    }

    /// The name is empty, because PostgreSQL knows the user already.
    pub(super) fn first_message(&self) -> String {
        format!("{}n=,r={}", self.binding().0, self.nonce)
    }

    pub(super) fn answer(self, challenge: &[u8], password: &str) -> Result<Answer, Failure> {
        let challenge = Challenge::parse(challenge)
            .filter(|challenge| challenge.nonce.starts_with(&self.nonce))
            .ok_or_else(|| unproven("its challenge is invalid"))?;
        let salted = challenge.hash(password)?;
        let client_key = hmac::sign(&salted, b"Client Key");
        let stored_key = digest::digest(&digest::SHA256, client_key.as_ref());

        let (header, hash) = self.binding();
        let binding = BASE64.encode(&[header.as_bytes(), hash].concat());
        let start = format!("c={binding},r={}", challenge.nonce);
        let transcript = format!("n=,r={},{},{start}", self.nonce, challenge.text);
        let signature = hmac::sign(&key(stored_key.as_ref()), transcript.as_bytes());
        let pairs = client_key.as_ref().iter().zip(signature.as_ref());
        let proof: Vec<u8> = pairs.map(|(a, b)| a ^ b).collect();
        Ok(Answer {
            message: format!("{start},p={}", BASE64.encode(&proof)),
            server_key: key(hmac::sign(&salted, b"Server Key").as_ref()),
            transcript,
        })
    }

    fn binding(&self) -> (&str, &[u8]) {
        match &self.binding {
            Binding::EndPoint(hash) => ("p=tls-server-end-point,,", hash),
            Binding::NotOffered => ("y,,", &[]),
            Binding::Impossible => ("n,,", &[]),
        }
    }
}

impl Answer {
    /// Checks the last message of the server.
    pub(super) fn verify(&self, message: &[u8]) -> Result<(), Failure> {
        if let Some(error) = message.strip_prefix(b"e=") {
            return Err(unproven(&format!("it reports {}", error.escape_ascii())));
        }
        (message.strip_prefix(b"v="))
            .and_then(|text| BASE64.decode(text).ok())
            .and_then(|tag| hmac::verify(&self.server_key, self.transcript.as_bytes(), &tag).ok())
            .ok_or_else(|| unproven("its signature is wrong"))
    }
}

impl<'a> Challenge<'a> {
    pub(crate) fn parse(message: &'a [u8]) -> Option<Self> {
        let text = str::from_utf8(message).ok()?;
        let mut fields = text.splitn(3, ',');
        let mut field = |name: &str| fields.next()?.strip_prefix(name);
        Some(Self {
            text,
            nonce: field("r=")?,
            salt: BASE64.decode(field("s=")?.as_bytes()).ok()?,
            iterations: field("i=")?.parse().ok()?,
        })
    }

    fn hash(&self, password: &str) -> Result<hmac::Key, Failure> {
        let count = self.iterations;
        if count.get() > ITERATIONS_MAX {
            return Err(Failure::new(
                format!(
                    "the server asks to hash the password {count} times, and the limit is {ITERATIONS_MAX}"
                ),
                "lower scram_iterations on the server, and then set the password of the role again",
            ));
        }
        // PostgreSQL uses a password as it is if SASLprep refuses it, or leaves nothing of it.
        let prepared = stringprep::saslprep(password)
            .ok()
            .filter(|p| !p.is_empty());
        let password =
            Zeroizing::new(prepared.map_or_else(|| password.to_owned(), Cow::into_owned));
        let mut salted = Zeroizing::new([0; digest::SHA256_OUTPUT_LEN]);
        let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
        pbkdf2::derive(
            algorithm,
            count,
            &self.salt,
            password.as_bytes(),
            &mut *salted,
        );
        Ok(key(&*salted))
    }
}

fn key(bytes: &[u8]) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, bytes)
}

fn unproven(cause: &str) -> Failure {
    Failure::new(
        format!("the server cannot prove that it knows the password: {cause}"),
        "check that this is the right server",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(challenge: &str) -> Result<Answer, Failure> {
        let scram = Scram {
            binding: Binding::Impossible,
            nonce: "ours".into(),
        };
        scram.answer(challenge.as_bytes(), "sesame")
    }

    #[test]
    fn refuses_bad_challenges() {
        for (challenge, hint) in [
            ("r=other,s=c2FsdA==,i=1", "right server"),
            ("r=ours1,s=?,i=1", "right server"),
            ("r=ours1,s=c2FsdA==,i=0", "right server"),
            ("r=ours1,s=c2FsdA==,i=1,x=1", "right server"),
            ("r=ours1,s=c2FsdA==,i=2147483647", "scram_iterations"),
        ] {
            let failure = answer(challenge).err().expect(challenge);
            assert!(
                failure.hint().expect("a hint").contains(hint),
                "{challenge}"
            );
        }
    }

    #[test]
    fn refuses_a_server_without_the_password() {
        let answer = answer("r=ours1,s=c2FsdA==,i=1").expect("valid");
        let (_, proof) = answer.message.split_once(",p=").expect("a proof");
        for last in ["", "v=", "e=invalid-proof", &format!("v={proof}")] {
            assert!(answer.verify(last.as_bytes()).is_err(), "{last}");
        }
    }
}
