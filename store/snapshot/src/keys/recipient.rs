//! A single recipient, in every form that age supports.

use std::{fmt, io, path::PathBuf};

use age::ssh::ParseRecipientKeyError;
use protocol::keys::{KeyKind, hybrid};

use super::{key_file::KEY_FILE_SIZE_MAX, typo::Typo};
use crate::location::may_be_passphrase;

/// Maximum number of recipients in a set.
pub(super) const RECIPIENTS_MAX: usize = 256;

/// Recipient of an age file.
#[derive(Clone)]
pub(super) enum Recipient {
    X25519(age::x25519::Recipient),
    Hybrid(hybrid::Recipient),
    Tag(age::tag::Recipient),
    TagHybrid(Box<age::tagpq::Recipient>),
    Ssh(age::ssh::Recipient),
    Plugin(age::plugin::Recipient),
}

impl Recipient {
    pub(super) fn parse(text: &str) -> Result<Self, RecipientError> {
        let upper = text.to_ascii_uppercase();
        if upper.starts_with("AGE-SECRET-KEY-") || upper.starts_with("AGE-PLUGIN-") {
            return Err(RecipientError::Secret);
        }
        let unknown = || {
            let given = describe(text);
            match Typo::find(text) {
                Some(typo) => RecipientError::Mistyped { given, typo },
                None => RecipientError::Unknown { given },
            }
        };
        if text.starts_with(hybrid::RECIPIENT_PREFIX) {
            return text.parse().map(Self::Hybrid).map_err(|_| unknown());
        }
        if let Ok(recipient) = text.parse() {
            return Ok(Self::X25519(recipient));
        }
        if let Ok(recipient) = text.parse() {
            return Ok(Self::Tag(recipient));
        }
        if let Ok(recipient) = text.parse() {
            return Ok(Self::TagHybrid(Box::new(recipient)));
        }
        match text.parse() {
            Ok(recipient) => return Ok(Self::Ssh(recipient)),
            Err(ParseRecipientKeyError::Invalid(_)) => {}
            Err(refused) => return Err(ssh_error(refused)),
        }
        text.parse().map(Self::Plugin).map_err(|_| unknown())
    }

    /// Returns the protection of the recipient. It is `None` for a plugin, which reveals its protection only when
    /// it seals.
    pub(super) fn kind(&self) -> Option<KeyKind> {
        match self {
            Self::Hybrid(_) | Self::TagHybrid(_) => Some(KeyKind::Hybrid),
            Self::X25519(_) | Self::Tag(_) | Self::Ssh(_) => Some(KeyKind::X25519),
            Self::Plugin(_) => None,
        }
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::X25519(recipient) => recipient.fmt(f),
            Self::Hybrid(recipient) => recipient.fmt(f),
            Self::Tag(recipient) => recipient.fmt(f),
            Self::TagHybrid(recipient) => recipient.fmt(f),
            Self::Ssh(recipient) => recipient.fmt(f),
            Self::Plugin(recipient) => recipient.fmt(f),
        }
    }
}

fn ssh_error(refused: ParseRecipientKeyError) -> RecipientError {
    let what = match refused {
        ParseRecipientKeyError::RsaModulusTooLarge => "the RSA modulus is too large".to_owned(),
        ParseRecipientKeyError::RsaModulusTooSmall => {
            "the RSA modulus has fewer than 2048 bits".to_owned()
        }
        ParseRecipientKeyError::Unsupported(kind) => {
            format!("{kind} is neither ssh-ed25519 nor ssh-rsa")
        }
        _ => "it is malformed".to_owned(),
    };
    RecipientError::Ssh { what }
}

/// Returns the start of an invalid recipient for an error message, unless it may be a passphrase.
fn describe(text: &str) -> String {
    const SHOWN: usize = 80;
    if may_be_passphrase(text) {
        return "the text given as RECIPIENT".to_owned();
    }
    match text.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{:?}", format!("{}…", &text[..end])),
        None => format!("{text:?}"),
    }
}

/// Errors of parsing and combining recipients.
#[derive(Debug, thiserror::Error)]
pub enum RecipientError {
    #[error("no recipient was given")]
    None,
    #[error("more than {RECIPIENTS_MAX} recipients were given")]
    TooMany,
    /// The text is neither a recipient nor the path of a file.
    #[error("{given} is neither a recipient nor a file of recipients")]
    Unknown {
        /// The start of the text in quotes, or a placeholder if the text may be a passphrase.
        given: String,
    },
    #[error("the recipient {given} is mistyped: {typo}")]
    Mistyped { given: String, typo: Typo },
    /// It is the secret half of a key. What was given is not repeated.
    #[error("expected a recipient, but got a secret key")]
    Secret,
    #[error("cannot encrypt to this SSH key: {what}")]
    Ssh { what: String },
    #[error("line {line} of {} is not a recipient", path.display())]
    Line {
        path: PathBuf,
        line: usize,
        #[source]
        cause: Box<RecipientError>,
    },
    #[error("cannot read {}", path.display())]
    Unreadable {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("recipients file {} is larger than {KEY_FILE_SIZE_MAX} bytes", path.display())]
    TooLarge { path: PathBuf },
    /// Post-quantum recipients were mixed with others, which would undo their protection.
    #[error("cannot combine {weak} with post-quantum recipients")]
    Mixed {
        /// One of the recipients that are not post-quantum.
        weak: String,
    },
    #[error("{weak} is not a post-quantum recipient")]
    NotPostQuantum { weak: String },
    /// All recipients are post-quantum, but the class key is not, which would undo their protection.
    #[error("cannot encrypt a class key that is not post-quantum to post-quantum recipients")]
    ClassNotPostQuantum,
    #[error("the recipient needs a plugin of age")]
    Plugin,
    #[error("plugin {name} is not installed")]
    PluginMissing { name: String },
}

impl RecipientError {
    /// Returns advice for the user.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::None => "pass `--to RECIPIENT`, or run `souverain init` to create a default one",
            Self::Unknown { .. } => {
                "a recipient is `age1…`, `age1pq1…`, `ssh-ed25519 …` or `ssh-rsa …`; \
                 a file contains one per line; `souverain peer list` lists the names of peers"
            }
            Self::Mistyped { .. } => Typo::HINT,
            Self::Secret => {
                "recipients are public keys; `age-keygen -y FILE` prints those of an identity file"
            }
            Self::Line { cause, .. } => return cause.hint(),
            Self::Mixed { .. } | Self::NotPostQuantum { .. } => {
                "use `age1pq1…` recipients only: `age-keygen -pq` of age 1.3 creates them"
            }
            Self::ClassNotPostQuantum => "request post-quantum protection for the snapshot too",
            Self::PluginMissing { name } => {
                return Some(format!("install `{name}` somewhere in PATH"));
            }
            _ => return None,
        };
        Some(hint.to_owned())
    }
}
