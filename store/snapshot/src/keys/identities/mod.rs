//! Loads identities from every kind of file that `age -i` accepts.

use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use age::secrecy::ExposeSecret;
use age_core::format::{FileKey, Stanza};
use protocol::{keys::ClassIdentity, text};
use zeroize::Zeroizing;

use super::{
    Passphrase,
    key_file::{KEY_FILE_SIZE_MAX, read_key_file},
    prompt::{Callbacks, NoPrompt, Prompt, plugin_name},
    typo::Typo,
};

/// Maximum scrypt work factor, the same as in age: N = 2^22.
const SCRYPT_WORK_FACTOR_MAX: u8 = 22;
/// Maximum number of identities in one file.
const IDENTITIES_MAX: usize = 1024;

type Boxed = Box<dyn age::Identity + Send + Sync>;

/// Identities that open capsules.
#[derive(Clone)]
pub struct Identities {
    all: Arc<Vec<Boxed>>,
    has_plugin: bool,
}

/// Errors of loading identities.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("identity file {} does not exist", path.display())]
    Missing { path: PathBuf },
    #[error("cannot read identity file {}", path.display())]
    Unreadable {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("identity file {} is larger than {KEY_FILE_SIZE_MAX} bytes", path.display())]
    TooLarge { path: PathBuf },
    /// A line is not an identity. The error does not contain the line, because it may be secret.
    #[error("line {line} of {} is not an identity", path.display())]
    NotAnIdentity {
        path: PathBuf,
        /// Line number, from 1.
        line: usize,
    },
    #[error("line {line} of {} is not an identity: {typo}", path.display())]
    Mistyped {
        path: PathBuf,
        line: usize,
        typo: Typo,
    },
    #[error("line {line} of {} is not an identity: it has other text before the key, such as a quote", path.display())]
    Prefixed { path: PathBuf, line: usize },
    #[error("identity file {} is {kind}, not plain text", path.display())]
    Document { path: PathBuf, kind: &'static str },
    #[error("{} contains no identity", path.display())]
    Empty { path: PathBuf },
    #[error("cannot decrypt identity file {}", path.display())]
    Encrypted {
        path: PathBuf,
        #[source]
        cause: age::DecryptError,
    },
    #[error("wrong passphrase for {}", path.display())]
    WrongPassphrase { path: PathBuf },
    /// A passphrase is needed, but there is no terminal to ask for it.
    #[error("cannot decrypt {} without its passphrase", path.display())]
    NoPassphrase { path: PathBuf },
    /// An SSH key of a type that age cannot use.
    #[error("cannot use SSH key {}: {what}", path.display())]
    Ssh { path: PathBuf, what: String },
    #[error("cannot use {}: plugin {name} is not installed", path.display())]
    PluginMissing {
        path: PathBuf,
        /// Name of the plugin program.
        name: String,
    },
}

impl IdentityError {
    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Missing { .. } => "pass the file of your identity with `--identity FILE`",
            Self::NotAnIdentity { .. } | Self::Empty { .. } => {
                "an identity is a line `AGE-SECRET-KEY-1…`, `AGE-SECRET-KEY-PQ-1…` or \
                 `AGE-PLUGIN-…`, or an SSH private key; other lines must begin with `#`"
            }
            Self::Mistyped { .. } => Typo::HINT,
            Self::Prefixed { .. } => "put the key alone on its line",
            Self::Document { .. } => {
                "open it, and save the key as plain text; in TextEdit, choose Format > Make Plain Text first"
            }
            Self::NoPassphrase { .. } => {
                "run the command in a terminal, or pass the passphrase in a file or in SOUVERAIN_PASSPHRASE"
            }
            Self::PluginMissing { name, .. } => {
                return Some(format!("install `{name}` somewhere in PATH"));
            }
            _ => return None,
        };
        Some(hint.to_owned())
    }
}

impl Identities {
    /// Loads identities from age identity files and SSH private keys. An age identity file may be encrypted with a
    /// passphrase, in binary or armored form.
    ///
    /// The result also opens capsules that are sealed to a passphrase. `passphrase` replaces all passphrase
    /// prompts.
    ///
    /// # Errors
    /// Returns the error of the first file that cannot be used.
    pub fn load<P: AsRef<Path>>(
        paths: &[P],
        passphrase: Option<Passphrase>,
        prompt: Arc<dyn Prompt>,
    ) -> Result<Self, IdentityError> {
        let mut identities = Vec::new();
        let mut has_plugin = false;
        for path in paths {
            let mut file = File {
                path: path.as_ref(),
                passphrase: passphrase.as_ref(),
                prompt: &prompt,
                identities: &mut identities,
                has_plugin: &mut has_plugin,
            };
            file.load()?;
        }
        identities.push(Box::new(PassphraseIdentity::new(passphrase, prompt)));
        Ok(Self {
            all: Arc::new(identities),
            has_plugin,
        })
    }

    /// Returns an identity that opens only capsules sealed to this passphrase.
    #[must_use]
    pub fn passphrase(passphrase: Passphrase) -> Self {
        let silent = Arc::new(NoPrompt);
        Self::only(Box::new(PassphraseIdentity::new(Some(passphrase), silent)))
    }

    /// Returns a new identity that exists only in memory, and its recipient.
    #[must_use]
    pub fn ephemeral() -> (Self, String) {
        let identity = age::x25519::Identity::generate();
        let recipient = identity.to_public().to_string();
        (Self::only(Box::new(identity)), recipient)
    }

    /// Returns the identities in the capsule of a snapshot. Just its recipients have them.
    #[must_use]
    pub fn of_classes(classes: &[protocol::keys::ClassIdentity]) -> Self {
        Self {
            all: Arc::new(
                classes
                    .iter()
                    .map(|one| Box::new(one.clone()) as Boxed)
                    .collect(),
            ),
            has_plugin: false,
        }
    }

    fn only(identity: Boxed) -> Self {
        Self {
            all: Arc::new(vec![identity]),
            has_plugin: false,
        }
    }

    /// Returns true if using the identities can need a device or its user.
    #[must_use]
    pub fn has_plugin(&self) -> bool {
        self.has_plugin
    }

    /// Decrypts the result of [`RecipientSet::encrypt`](super::RecipientSet::encrypt).
    pub fn decrypt(&self, encrypted: &[u8]) -> Result<Zeroizing<Vec<u8>>, age::DecryptError> {
        let mut reader = age::Decryptor::new_buffered(encrypted)?.decrypt(self.iter())?;
        let mut plain = Zeroizing::new(Vec::with_capacity(encrypted.len()));
        io::Read::read_to_end(&mut reader, &mut plain)?;
        Ok(plain)
    }

    /// Iterates over the identities in the form that age expects.
    pub fn iter(&self) -> impl Iterator<Item = &dyn age::Identity> {
        self.all
            .iter()
            .map(|identity| &**identity as &dyn age::Identity)
    }
}

impl fmt::Debug for Identities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identities({})", self.all.len())
    }
}

/// An identity file that is being loaded.
struct File<'a> {
    path: &'a Path,
    passphrase: Option<&'a Passphrase>,
    prompt: &'a Arc<dyn Prompt>,
    identities: &'a mut Vec<Boxed>,
    has_plugin: &'a mut bool,
}

const ARMOR_BEGIN: &[u8] = b"-----BEGIN AGE ENCRYPTED FILE-----";
const AGE_BEGIN: &[u8] = b"age-encryption.org/";
const KEY_STARTS: [&str; 2] = ["AGE-SECRET-KEY-", "AGE-PLUGIN-"];
const PEM_BEGIN: &[u8] = b"-----BEGIN ";

impl File<'_> {
    fn load(&mut self) -> Result<(), IdentityError> {
        let path = || self.path.to_owned();
        let bytes = read_key_file(self.path)
            .map_err(|cause| match cause.kind() {
                io::ErrorKind::NotFound => IdentityError::Missing { path: path() },
                _ => IdentityError::Unreadable {
                    path: path(),
                    cause,
                },
            })?
            .ok_or_else(|| IdentityError::TooLarge { path: path() })?;
        let start = bytes.trim_ascii_start();
        if start.starts_with(ARMOR_BEGIN) || start.starts_with(AGE_BEGIN) {
            let plain = self.decrypt(start)?;
            self.lines(&text::decode_unless_binary(&plain))
        } else if start.starts_with(PEM_BEGIN) {
            self.ssh(start)
        } else if let Some(kind) = text::document_kind(start) {
            Err(IdentityError::Document { path: path(), kind })
        } else {
            self.lines(&bytes)
        }
    }

    fn ask(&self) -> Result<Passphrase, IdentityError> {
        if let Some(passphrase) = self.passphrase {
            return Ok(passphrase.clone());
        }
        let description = format!("Passphrase for {}", self.path.display());
        self.prompt
            .passphrase(&description)
            .map(|typed| typed.expose_secret().into())
            .ok_or_else(|| IdentityError::NoPassphrase {
                path: self.path.to_owned(),
            })
    }

    fn wrong_passphrase(&self) -> IdentityError {
        IdentityError::WrongPassphrase {
            path: self.path.to_owned(),
        }
    }

    /// Decrypts an age file that is encrypted with a passphrase.
    fn decrypt(&self, bytes: &[u8]) -> Result<Zeroizing<Vec<u8>>, IdentityError> {
        let encrypted = |cause| IdentityError::Encrypted {
            path: self.path.to_owned(),
            cause,
        };
        let decryptor = || age::Decryptor::new_buffered(age::armor::ArmoredReader::new(bytes));
        if !decryptor().map_err(encrypted)?.is_scrypt() {
            return Err(encrypted(age::DecryptError::NoMatchingKeys));
        }
        let opened = self.ask()?.try_forms(|form| {
            decryptor()?.decrypt(std::iter::once(&scrypt(form) as &dyn age::Identity))
        });
        let mut reader = opened.map_err(|cause| match cause {
            age::DecryptError::KeyDecryptionFailed => self.wrong_passphrase(),
            cause => encrypted(cause),
        })?;
        let mut plain = Zeroizing::new(Vec::with_capacity(bytes.len()));
        io::Read::read_to_end(&mut reader, &mut plain).map_err(|cause| encrypted(cause.into()))?;
        Ok(plain)
    }

    fn ssh(&mut self, bytes: &[u8]) -> Result<(), IdentityError> {
        let unsupported = |what: &str| IdentityError::Ssh {
            path: self.path.to_owned(),
            what: what.to_owned(),
        };
        let identity = age::ssh::Identity::from_buffer(bytes, None)
            .map_err(|_| unsupported("it is damaged, or not an OpenSSH key"))?;
        let identity = match identity {
            age::ssh::Identity::Encrypted(key) => match self
                .ask()?
                .try_forms(|form| key.decrypt(form))
            {
                Ok(key) => age::ssh::Identity::from(key),
                Err(age::DecryptError::KeyDecryptionFailed) => return Err(self.wrong_passphrase()),
                Err(err) => return Err(unsupported(&err.to_string())),
            },
            age::ssh::Identity::Unsupported(key) => return Err(unsupported(&ssh_reason(&key))),
            clear => clear,
        };
        self.identities.push(Box::new(identity));
        Ok(())
    }

    fn lines(&mut self, bytes: &[u8]) -> Result<(), IdentityError> {
        let before = self.identities.len();
        for (index, line) in bytes.split(|&b| b == b'\n').enumerate() {
            let malformed = || IdentityError::NotAnIdentity {
                path: self.path.to_owned(),
                line: index + 1,
            };
            let line = text::trim(std::str::from_utf8(line).map_err(|_| malformed())?);
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            if self.identities.len() - before == IDENTITIES_MAX {
                return Err(malformed());
            }
            if KEY_STARTS.iter().any(|start| line.find(start) > Some(0)) {
                return Err(IdentityError::Prefixed {
                    path: self.path.to_owned(),
                    line: index + 1,
                });
            }
            let identity: Boxed = if line.starts_with("AGE-PLUGIN-") {
                *self.has_plugin = true;
                self.plugin(&line.parse().map_err(|_| malformed())?)?
            } else {
                let mistyped = |typo| IdentityError::Mistyped {
                    path: self.path.to_owned(),
                    line: index + 1,
                    typo,
                };
                let identity: ClassIdentity = line
                    .parse()
                    .map_err(|_| Typo::find(line).map_or_else(malformed, mistyped))?;
                Box::new(identity)
            };
            self.identities.push(identity);
        }
        if self.identities.len() == before {
            return Err(IdentityError::Empty {
                path: self.path.to_owned(),
            });
        }
        Ok(())
    }

    fn plugin(&self, identity: &age::plugin::Identity) -> Result<Boxed, IdentityError> {
        let identities = std::slice::from_ref(identity);
        let callbacks = Callbacks(self.prompt.clone());
        age::plugin::IdentityPluginV1::new(identity.plugin(), identities, callbacks)
            .map(|plugin| Box::new(plugin) as Boxed)
            .map_err(|err| IdentityError::PluginMissing {
                path: self.path.to_owned(),
                name: plugin_name(&err),
            })
    }
}

pub(super) fn scrypt(passphrase: secrecy::SecretString) -> age::scrypt::Identity {
    let mut identity = age::scrypt::Identity::new(passphrase);
    identity.set_max_work_factor(SCRYPT_WORK_FACTOR_MAX);
    identity
}

fn ssh_reason(key: &age::ssh::UnsupportedKey) -> String {
    use age::ssh::UnsupportedKey as Key;
    match key {
        Key::EncryptedPem => "its encryption is outdated: `ssh-keygen -o -p` renews it".to_owned(),
        Key::EncryptedSsh(cipher) => format!("it is encrypted with {cipher}"),
        Key::Hardware(kind) => format!("{kind} keys can only sign"),
        Key::Type(kind) => format!("{kind} is neither ssh-ed25519 nor ssh-rsa"),
    }
}

/// Identity for files that are encrypted with a passphrase. Asks for the passphrase once, when the first such file
/// is opened.
struct PassphraseIdentity {
    passphrase: OnceLock<Option<Passphrase>>,
    prompt: Arc<dyn Prompt>,
}

impl PassphraseIdentity {
    fn new(passphrase: Option<Passphrase>, prompt: Arc<dyn Prompt>) -> Self {
        let cell = OnceLock::new();
        if passphrase.is_some() {
            cell.get_or_init(|| passphrase);
        }
        Self {
            passphrase: cell,
            prompt,
        }
    }
}

impl age::Identity for PassphraseIdentity {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, age::DecryptError>> {
        if stanza.tag != "scrypt" {
            return None;
        }
        let asked = || {
            let typed = self.prompt.passphrase("Passphrase of the snapshot")?;
            Some(typed.expose_secret().into())
        };
        let passphrase = self.passphrase.get_or_init(asked).as_ref()?;
        let unwrapped = passphrase.try_forms(|form| scrypt(form).unwrap_stanza(stanza).transpose());
        unwrapped.transpose()
    }
}

#[cfg(test)]
mod tests;
