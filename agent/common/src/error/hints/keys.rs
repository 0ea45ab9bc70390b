//! Hints for homes, identities, recipients and encryption.

use age::DecryptError;
use protocol::{
    capsule::CapsuleError,
    seal::{OpenError, SealError},
};
use snapshot::{
    access::RecipientsError,
    home::HomeError,
    keys::{
        IdentityError, RecipientError, RecipientSealError, keyring::KeyringError,
        secret_file::SecretFileError,
    },
    rewrite::RewriteError,
};

use crate::{
    ErrorCode,
    error::advice::{
        Advice, Explain, LATER_VERSION, NO_HINT, OTHER_COPY, failed, unverified, usage,
    },
};

impl Explain for HomeError {
    fn advice(&self) -> Advice {
        match self {
            Self::Recipients(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
            Self::Io { cause, .. } => cause.advice(),
            _ => self.hint().map_or(NO_HINT, failed),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Recipients(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Io { cause, .. } => cause.code(),
            Self::Initialised { .. } => Some(ErrorCode::HomeExists),
            Self::NotInitialised { .. }
            | Self::Moved { .. }
            | Self::BrokenLink { .. }
            | Self::IncompleteCopy { .. } => Some(ErrorCode::NoHome),
            Self::Occupied { .. } => Some(ErrorCode::TargetExists),
            Self::Destination { .. } => Some(ErrorCode::UnsuitableTarget),
            Self::UnknownVersion { .. } => Some(ErrorCode::LaterVersion),
            Self::Permissions { .. } | Self::NoPermissions { .. } => {
                Some(ErrorCode::UnsafePermissions)
            }
            Self::Owner { .. } => Some(ErrorCode::PermissionDenied),
            Self::Damaged { .. } => Some(ErrorCode::Damaged),
            _ => None,
        }
    }
}

impl Explain for IdentityError {
    fn advice(&self) -> Advice {
        match self {
            Self::Unreadable { cause, .. }
            | Self::Encrypted {
                cause: DecryptError::Io(cause),
                ..
            } => cause.advice(),
            _ => self.hint().map_or(NO_HINT, failed),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Unreadable { cause, .. }
            | Self::Encrypted {
                cause: DecryptError::Io(cause),
                ..
            } => cause.code(),
            Self::Missing { .. } | Self::NoPassphrase { .. } => Some(ErrorCode::MissingKey),
            Self::WrongPassphrase { .. } => Some(ErrorCode::WrongKey),
            Self::PluginMissing { .. } => Some(ErrorCode::MissingProgram),
            _ => Some(ErrorCode::InvalidKey),
        }
    }
}

impl Explain for RecipientError {
    fn advice(&self) -> Advice {
        match self {
            Self::Unreadable { cause, .. } => cause.advice(),
            Self::Unknown { .. } | Self::Mistyped { .. } | Self::Secret => {
                self.hint().map_or(NO_HINT, usage)
            }
            _ => self.hint().map_or(NO_HINT, failed),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Unreadable { cause, .. } => cause.code(),
            Self::None => Some(ErrorCode::MissingKey),
            Self::PluginMissing { .. } => Some(ErrorCode::MissingProgram),
            Self::Line { cause, .. } => cause.code(),
            _ => Some(ErrorCode::InvalidKey),
        }
    }
}

impl Explain for KeyringError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            Self::Recipients(cause) => cause.advice(),
            Self::Seal(cause) => cause.advice(),
            Self::Capsule(cause) => cause.advice(),
            _ => self.hint().map_or(NO_HINT, failed),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Recipients(cause) => cause.code(),
            Self::Seal(cause) => cause.code(),
            Self::Capsule(cause) => cause.code(),
            Self::Damaged { .. } => Some(ErrorCode::Damaged),
            _ => None,
        }
    }
}

impl Explain for RecipientsError {
    fn advice(&self) -> Advice {
        match self {
            Self::Open(cause) => cause.advice(),
            Self::Keyring(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::Blocks(cause) => cause.advice(),
            Self::Seal(cause) => cause.advice(),
            Self::Damaged(_) | Self::PathIndex(_) | Self::Contents(_) => unverified(OTHER_COPY),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Open(cause) => cause.code(),
            Self::Keyring(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Catalog(cause) => cause.code(),
            Self::Blocks(cause) => cause.code(),
            Self::Seal(cause) => cause.code(),
            Self::Unlisted { .. } => Some(ErrorCode::NoSuchSnapshot),
            Self::Damaged(_) | Self::PathIndex(_) => Some(ErrorCode::Damaged),
            Self::Contents(cause) => cause.code(),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for RewriteError {
    fn advice(&self) -> Advice {
        match self {
            Self::Portable { .. } => failed(
                "only snapshots of `export --mode erasable` can be erased; leave out `--erase` to forget it; nothing was forgotten",
            ),
            Self::Foreign { .. } => failed(
                "erase it in that home, and forget it here without `--erase`; nothing was forgotten",
            ),
            Self::Copy { cause, .. } if matches!(**cause, RecipientsError::Damaged(_)) => {
                unverified(
                    "repair it with `souverain car import` or `pull`, or name it too, which destroys its data; nothing was forgotten",
                )
            }
            Self::BadCopy { .. } => unverified("check the disk of the home; nothing was forgotten"),
            Self::Changed => failed("run the same command again; nothing was forgotten"),
            Self::Copy { cause, .. } => cause.advice(),
            Self::Forget(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Copy { cause, .. } => cause.code(),
            Self::Forget(cause) => cause.code(),
            Self::Catalog(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::BadCopy { .. } => Some(ErrorCode::Damaged),
            Self::Changed => Some(ErrorCode::ChangedMeanwhile),
            _ => None,
        }
    }
}

impl Explain for RecipientSealError {
    fn advice(&self) -> Advice {
        match self {
            Self::Recipients(cause) => cause.advice(),
            Self::Seal(cause) => cause.advice(),
            Self::TooLarge { .. } => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Recipients(cause) => cause.code(),
            Self::Seal(cause) => cause.code(),
            _ => None,
        }
    }
}

impl Explain for SecretFileError {
    fn advice(&self) -> Advice {
        failed(self.hint())
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io { cause, .. } => cause.code(),
            Self::Permissions { .. } => Some(ErrorCode::UnsafePermissions),
            Self::Malformed { .. } => Some(ErrorCode::InvalidKey),
        }
    }
}

impl Explain for SealError {
    fn advice(&self) -> Advice {
        match self {
            Self::Compress(cause) | Self::Write(cause) => cause.advice(),
            // A broken pipe to a plugin must not be taken for a closed standard output, which is not reported.
            Self::Encrypt(_) => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Compress(cause) | Self::Write(cause) => cause.code(),
            _ => None,
        }
    }
}

impl Explain for OpenError {
    fn advice(&self) -> Advice {
        match self {
            Self::NoMatchingIdentity
            | Self::Decrypt(
                DecryptError::NoMatchingKeys
                | DecryptError::DecryptionFailed
                | DecryptError::KeyDecryptionFailed,
            ) => failed("pass `--identity FILE` with the identity of one of its recipients"),
            Self::Decrypt(DecryptError::PluginResolve(_)) => {
                failed("install the plugin somewhere in PATH")
            }
            _ => unverified(OTHER_COPY),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::NoMatchingIdentity
            | Self::Decrypt(
                DecryptError::NoMatchingKeys
                | DecryptError::DecryptionFailed
                | DecryptError::KeyDecryptionFailed,
            ) => Some(ErrorCode::WrongKey),
            Self::Decrypt(DecryptError::PluginResolve(_)) => Some(ErrorCode::MissingProgram),
            _ => Some(ErrorCode::Damaged),
        }
    }
}

impl Explain for CapsuleError {
    fn advice(&self) -> Advice {
        match self {
            Self::Open(cause) => cause.advice(),
            Self::FutureVersion => failed(LATER_VERSION),
            Self::Malformed { .. } => unverified(OTHER_COPY),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Open(cause) => cause.code(),
            Self::FutureVersion => Some(ErrorCode::LaterVersion),
            Self::Malformed { .. } => Some(ErrorCode::Damaged),
        }
    }
}
