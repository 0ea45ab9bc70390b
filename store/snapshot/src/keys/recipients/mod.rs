//! Sets of recipients, to which capsules and log details are sealed.

use std::{
    collections::{BTreeMap, HashSet},
    fmt,
    path::Path,
    sync::Arc,
};

use age_core::format::{FileKey, Stanza};
use protocol::{
    block::BLOCK_SIZE_MAX,
    capsule::Capsule,
    keys::{KeyKind, hybrid},
    log::detail::Details,
    seal::{SealError, Sealed},
    text,
};

use super::{
    Identities, Passphrase,
    key_file::read_key_file,
    prompt::{Callbacks, NoPrompt, Prompt, plugin_name},
    recipient::{RECIPIENTS_MAX, Recipient, RecipientError},
};

/// Recipients of a capsule: a set of public keys, or one passphrase.
#[derive(Clone)]
pub struct RecipientSet {
    set: Set,
    prompt: Callbacks,
}

#[derive(Clone)]
enum Set {
    /// Recipients by their canonical strings.
    Recipients(BTreeMap<String, Recipient>),
    Passphrase(Passphrase),
}

impl RecipientSet {
    /// Parses recipients. Each string is a recipient or the path of a file with recipients, in the format of
    /// `age -R`: one per line, with empty lines and `#` comments.
    ///
    /// # Errors
    /// Fails if a string is neither, if there are no or too many recipients, or if they cannot be combined.
    pub fn parse<S: AsRef<str>>(strings: &[S]) -> Result<Self, RecipientError> {
        let mut recipients = BTreeMap::new();
        for given in strings {
            add_argument(given.as_ref(), &mut recipients)?;
        }
        Self::from_map(recipients)
    }

    /// Parses a file of recipients, in the format of `age -R`.
    pub fn parse_file(path: &Path) -> Result<Self, RecipientError> {
        let mut recipients = BTreeMap::new();
        add_file(path, &mut recipients)?;
        Self::from_map(recipients)
    }

    /// Parses public keys from somebody who must not make this machine read a file or start a plugin.
    pub fn parse_untrusted<S: AsRef<str>>(strings: &[S]) -> Result<Self, RecipientError> {
        let mut recipients = BTreeMap::new();
        for given in strings {
            let recipient = Recipient::parse(given.as_ref())?;
            if recipient.kind().is_none() {
                return Err(RecipientError::Plugin);
            }
            add_recipient(recipient, &mut recipients)?;
        }
        Self::from_map(recipients)
    }

    /// Returns the text of a file with the recipients.
    pub(crate) fn to_lines(&self) -> String {
        self.strings().map(|line| format!("{line}\n")).collect()
    }

    fn from_map(recipients: BTreeMap<String, Recipient>) -> Result<Self, RecipientError> {
        if recipients.is_empty() {
            return Err(RecipientError::None);
        }
        check_combination(&recipients)?;
        Ok(Self::new(Set::Recipients(recipients)))
    }

    /// Creates a set that consists of a passphrase, which cannot be combined with recipients.
    #[must_use]
    pub fn passphrase(passphrase: Passphrase) -> Self {
        Self::new(Set::Passphrase(passphrase))
    }

    fn new(set: Set) -> Self {
        Self {
            set,
            prompt: Callbacks(Arc::new(NoPrompt)),
        }
    }

    /// Sets the prompt through which plugins ask the user when they seal.
    #[must_use]
    pub fn with_prompt(mut self, prompt: Arc<dyn Prompt>) -> Self {
        self.prompt = Callbacks(prompt);
        self
    }

    /// Returns a hash of the set. It is the same for all passphrases, because nothing derived from a passphrase may
    /// be stored.
    #[must_use]
    pub fn fingerprint(&self) -> [u8; 32] {
        let mut hash = blake3::Hasher::new_derive_key("souverain 1 recipient set");
        match &self.set {
            Set::Recipients(recipients) => {
                for line in recipients.keys() {
                    hash.update(line.as_bytes()).update(b"\n");
                }
            }
            Set::Passphrase(_) => {
                hash.update(PASSPHRASE_TEXT.as_bytes());
            }
        }
        hash.finalize().into()
    }

    /// Iterates over the canonical strings of the recipients, in order. The result is empty for a passphrase.
    pub fn strings(&self) -> impl Iterator<Item = &str> {
        let recipients = match &self.set {
            Set::Recipients(recipients) => Some(recipients),
            Set::Passphrase(_) => None,
        };
        recipients.into_iter().flatten().map(|(line, _)| &**line)
    }

    /// Returns the passphrase, if the set consists of one.
    #[must_use]
    pub(crate) fn as_passphrase(&self) -> Option<&Passphrase> {
        match &self.set {
            Set::Recipients(_) => None,
            Set::Passphrase(passphrase) => Some(passphrase),
        }
    }

    /// Returns the kind of class keys that the set requires: hybrid if the recipients are post-quantum. Returns
    /// `None` for a passphrase or if there are only plugins, which work with both kinds.
    #[must_use]
    pub fn kind(&self) -> Option<KeyKind> {
        let Set::Recipients(recipients) = &self.set else {
            return None;
        };
        recipients.values().find_map(Recipient::kind)
    }

    /// Returns the recipients of both sets.
    ///
    /// # Errors
    /// Fails if there are too many recipients, or if they cannot be combined.
    pub fn union(&self, other: &Self) -> Result<Self, RecipientError> {
        let (Set::Recipients(mine), Set::Recipients(more)) = (&self.set, &other.set) else {
            let weak = PASSPHRASE_TEXT.to_owned();
            return Err(RecipientError::Mixed { weak });
        };
        let mut all = mine.clone();
        all.extend(more.iter().map(|(line, r)| (line.clone(), r.clone())));
        if all.len() > RECIPIENTS_MAX {
            return Err(RecipientError::TooMany);
        }
        check_combination(&all)?;
        Ok(Self {
            set: Set::Recipients(all),
            prompt: self.prompt.clone(),
        })
    }

    /// Seals a capsule to the set. `kind` is the kind of its class identities.
    pub fn seal(&self, capsule: &Capsule, kind: KeyKind) -> Result<Sealed, RecipientSealError> {
        let recipients = self.recipients(kind)?;
        let sealed = capsule.seal(recipients.iter().map(|r| &**r as &dyn age::Recipient))?;
        let size = sealed.bytes().len();
        if size > BLOCK_SIZE_MAX {
            return Err(RecipientSealError::TooLarge { size });
        }
        Ok(sealed)
    }

    /// Returns true if one of the identities can open capsules that are sealed to the set.
    pub fn includes_any_of(&self, identities: &Identities) -> Result<bool, RecipientSealError> {
        let kind = self.kind().unwrap_or(KeyKind::X25519);
        let sealed = self.seal(&Capsule::default(), kind)?;
        Ok(Capsule::open(identities.iter(), sealed.bytes()).is_ok())
    }

    /// Seals the details of a log entry to the set.
    pub fn seal_details(&self, details: &Details) -> Result<Sealed, RecipientSealError> {
        let recipients = self.recipients(self.kind().unwrap_or(KeyKind::X25519))?;
        Ok(details.seal(recipients.iter().map(|r| &**r as &dyn age::Recipient))?)
    }

    /// Encrypts bytes to the set, as a file that `age -d` decrypts.
    pub fn encrypt(&self, plain: &[u8]) -> Result<Vec<u8>, RecipientSealError> {
        let recipients = self.recipients(self.kind().unwrap_or(KeyKind::X25519))?;
        let recipients = recipients.iter().map(|r| &**r as &dyn age::Recipient);
        let encryptor = age::Encryptor::with_recipients(recipients).map_err(SealError::Encrypt)?;
        let mut writer = encryptor
            .wrap_output(Vec::new())
            .map_err(SealError::Write)?;
        std::io::Write::write_all(&mut writer, plain).map_err(SealError::Write)?;
        Ok(writer.finish().map_err(SealError::Write)?)
    }

    /// Returns the recipients in the form that age expects. For hybrid class keys, a guard makes age refuse
    /// recipients that are not post-quantum.
    fn recipients(
        &self,
        kind: KeyKind,
    ) -> Result<Vec<Box<dyn age::Recipient + Send + Sync>>, RecipientError> {
        let recipients = match &self.set {
            Set::Passphrase(passphrase) => {
                let recipient = age::scrypt::Recipient::new(passphrase.typed().clone());
                return Ok(vec![Box::new(recipient)]);
            }
            Set::Recipients(recipients) => recipients,
        };
        self.check_kind(kind)?;
        let mut boxed: Vec<Box<dyn age::Recipient + Send + Sync>> = Vec::new();
        let mut plugins = Vec::new();
        for recipient in recipients.values() {
            match recipient.clone() {
                Recipient::X25519(recipient) => boxed.push(Box::new(recipient)),
                Recipient::Hybrid(recipient) => boxed.push(Box::new(recipient)),
                Recipient::Tag(recipient) => boxed.push(Box::new(recipient)),
                Recipient::TagHybrid(recipient) => boxed.push(recipient),
                Recipient::Ssh(recipient) => boxed.push(Box::new(recipient)),
                Recipient::Plugin(recipient) => plugins.push(recipient),
            }
        }
        let names: std::collections::BTreeSet<&str> = plugins.iter().map(|p| p.plugin()).collect();
        for name in names {
            let plugin =
                age::plugin::RecipientPluginV1::new(name, &plugins, &[], self.prompt.clone());
            let missing = |err| RecipientError::PluginMissing {
                name: plugin_name(&err),
            };
            boxed.push(Box::new(plugin.map_err(missing)?));
        }
        if kind == KeyKind::Hybrid {
            boxed.push(Box::new(PostQuantumOnly));
        }
        Ok(boxed)
    }

    /// Checks that the set can be used with class keys of `kind`.
    pub(crate) fn check_kind(&self, kind: KeyKind) -> Result<(), RecipientError> {
        match (kind, self.kind()) {
            (KeyKind::Hybrid, Some(KeyKind::X25519)) => Err(RecipientError::NotPostQuantum {
                weak: self.strings().next().unwrap_or_default().to_owned(),
            }),
            (KeyKind::X25519, Some(KeyKind::Hybrid)) => Err(RecipientError::ClassNotPostQuantum),
            _ => Ok(()),
        }
    }
}

impl fmt::Debug for RecipientSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RecipientSet({self})")
    }
}

impl fmt::Display for RecipientSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.set {
            Set::Recipients(recipients) => {
                let lines: Vec<&str> = recipients.keys().map(String::as_str).collect();
                f.write_str(&lines.join(", "))
            }
            Set::Passphrase(_) => f.write_str(PASSPHRASE_TEXT),
        }
    }
}

/// Errors of sealing a capsule or log details.
#[derive(Debug, thiserror::Error)]
pub enum RecipientSealError {
    #[error(transparent)]
    Recipients(#[from] RecipientError),
    #[error(transparent)]
    Seal(#[from] SealError),
    /// The recipients need more space than a block has. This can happen with plugins.
    #[error("the capsule of {size} bytes is larger than a block ({BLOCK_SIZE_MAX} bytes)")]
    TooLarge { size: usize },
}

const PASSPHRASE_TEXT: &str = "a passphrase";
/// Start of a line with a recipient in the output of `souverain init`.
const INIT_RECIPIENT: &str = "recipient: ";

/// Adds the recipient, or the recipients in the file, that an argument names.
fn add_argument(given: &str, into: &mut BTreeMap<String, Recipient>) -> Result<(), RecipientError> {
    let lines: Vec<&str> = given.lines().map(text::trim).collect();
    if lines.iter().any(|line| line.starts_with(INIT_RECIPIENT)) {
        let mut named = lines.into_iter().filter_map(recipient_in);
        return named.try_for_each(|text| add_recipient(Recipient::parse(text)?, into));
    }
    let unknown = match Recipient::parse(text::trim(given)) {
        Ok(recipient) => return add_recipient(recipient, into),
        Err(unknown @ (RecipientError::Unknown { .. } | RecipientError::Mistyped { .. })) => {
            unknown
        }
        Err(err) => return Err(err),
    };
    let path = Path::new(given);
    if !path.is_file() {
        return Err(unknown);
    }
    add_file(path, into)
}

/// Adds the recipients in a file.
fn add_file(path: &Path, into: &mut BTreeMap<String, Recipient>) -> Result<(), RecipientError> {
    let unreadable = |cause| RecipientError::Unreadable {
        path: path.to_owned(),
        cause,
    };
    let too_large = || RecipientError::TooLarge {
        path: path.to_owned(),
    };
    let bytes = read_key_file(path)
        .map_err(unreadable)?
        .ok_or_else(too_large)?;
    for (index, line) in bytes.split(|&b| b == b'\n').enumerate() {
        let malformed = |cause| RecipientError::Line {
            path: path.to_owned(),
            line: index + 1,
            cause: Box::new(cause),
        };
        let text = std::str::from_utf8(line).map_err(|_| {
            malformed(RecipientError::Unknown {
                given: "a line that is not UTF-8".to_owned(),
            })
        })?;
        if let Some(text) = recipient_in(text::trim(text)) {
            add_recipient(Recipient::parse(text).map_err(malformed)?, into)?;
        }
    }
    Ok(())
}

/// Returns the recipient in a line of a file or of the output of `souverain init`, unless the line has something else.
fn recipient_in(line: &str) -> Option<&str> {
    let is_other = |start: &&str| line.starts_with(start);
    (!line.is_empty() && !["#", "peer: ", "log: "].iter().any(is_other))
        .then(|| line.strip_prefix(INIT_RECIPIENT).unwrap_or(line))
}

fn add_recipient(
    recipient: Recipient,
    into: &mut BTreeMap<String, Recipient>,
) -> Result<(), RecipientError> {
    into.insert(recipient.to_string(), recipient);
    if into.len() > RECIPIENTS_MAX {
        return Err(RecipientError::TooMany);
    }
    Ok(())
}

fn check_combination(recipients: &BTreeMap<String, Recipient>) -> Result<(), RecipientError> {
    let of = |kind| recipients.iter().find(|(_, r)| r.kind() == Some(kind));
    match (of(KeyKind::Hybrid), of(KeyKind::X25519)) {
        (Some(_), Some((weak, _))) => Err(RecipientError::Mixed { weak: weak.clone() }),
        _ => Ok(()),
    }
}

/// Recipient without a stanza, whose label makes age refuse all recipients that are not post-quantum. This is the
/// only check for plugins, which reveal their protection only when they seal.
struct PostQuantumOnly;

impl age::Recipient for PostQuantumOnly {
    fn wrap_file_key(
        &self,
        _file_key: &FileKey,
    ) -> Result<(Vec<Stanza>, HashSet<String>), age::EncryptError> {
        Ok((vec![], HashSet::from([hybrid::LABEL.to_owned()])))
    }
}

#[cfg(test)]
mod tests;
