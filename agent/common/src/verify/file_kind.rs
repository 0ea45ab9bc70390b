//! Recognises the files and folders that this program writes, so that each is checked by its own rules.

use std::{fs::File, io::Read, path::Path};

use protocol::{
    car,
    log::{
        fork::FORK_HEADER,
        keys::ORIGIN_PREFIX,
        proof::{PROOF_HEADER, PROOF_SIZE_MAX},
    },
    migration::HEADER as STATEMENT_HEADER,
    note::VerifierKey,
    text,
};
use snapshot::{blocks::folder::SnapshotFolder, federation::Invite, keys::RecipientSet};
use tlog::statement::drill::HEADER as DRILL_HEADER;

use crate::{Error, input::secrets};

/// First lines of age files, in binary and as text.
const AGE_HEADERS: [&[u8]; 2] = [
    b"age-encryption.org/",
    b"-----BEGIN AGE ENCRYPTED FILE-----",
];

/// Size of the keys of a home that are plain random bytes: all but `node.key`.
const SEED_SIZE: usize = 32;
/// First bytes of `node.key`: an Ed25519 key in the protobuf encoding of libp2p.
const NODE_KEY_START: [u8; 4] = [0x08, 0x01, 0x12, 0x40];

/// Kind of a file or folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileKind {
    /// A CAR, or a file that is damaged from its first byte on.
    Car,
    /// A folder that `get` wrote.
    SnapshotFolder,
    /// A log, or a file made from one.
    Log,
    /// A fork proof.
    Fork,
    /// The statement of a migration.
    Statement,
    /// The OSCAL results of an audit.
    AuditResults,
    /// A DSSE envelope: the signature of an audit, or the statement of a person.
    Envelope,
    /// The statement of a drill.
    Drill,
    /// The statement that a tenant has left.
    Departure,
    /// A file without anything to check.
    Unverifiable(Unverifiable),
}

/// Files that carry neither a signature nor the hash of their content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unverifiable {
    Home,
    Pack,
    Invite,
    LogKey,
    SecretKey,
    HomeKey,
    HomeFile,
    Recipients,
    Sealed,
    /// A source of an export, with the noun and the prefix of its engine.
    Database {
        noun: &'static str,
        prefix: &'static str,
    },
    Policy,
    Folder,
    Text,
}

impl FileKind {
    /// Recognises a file or folder by its first bytes, or by the names in it.
    pub(super) fn of(path: &Path) -> Result<Self, Error> {
        if path.is_dir() {
            return Ok(Self::of_folder(path));
        }
        let mut start = Vec::new();
        File::open(path)
            .and_then(|file| file.take(PROOF_SIZE_MAX as u64).read_to_end(&mut start))
            .map_err(|cause| Error::cannot_read(path, &cause))?;
        if car::Reader::new(&start[..]).is_ok() {
            return Ok(match path {
                path if is_pack(path) => Self::Unverifiable(Unverifiable::Pack),
                _ if tlog::is_bundle(&start) => Self::Log,
                _ => Self::Car,
            });
        }
        if is_home_key(path, &start) {
            return Ok(Self::Unverifiable(Unverifiable::HomeKey));
        }
        let start = decoded(&start);
        // Only the start of a long file was read, which can end inside a character.
        let compact: Vec<u8> = start
            .iter()
            .copied()
            .filter(|byte| !byte.is_ascii_whitespace())
            .take(32)
            .collect();
        if compact.starts_with(br#"{"assessment-results""#) {
            return Ok(Self::AuditResults);
        }
        if compact.starts_with(br#"{"payload"#) {
            return Ok(Self::Envelope);
        }
        if AGE_HEADERS.iter().any(|header| start.starts_with(header)) {
            return Ok(Self::Unverifiable(Unverifiable::Sealed));
        }
        let mut engines = connectors::CONNECTORS
            .iter()
            .map(|connector| connector.about());
        if let Some(about) =
            engines.find(|about| !about.magic.is_empty() && start.starts_with(about.magic))
        {
            let (noun, prefix) = (about.noun, about.prefix.unwrap_or_default());
            return Ok(Self::Unverifiable(Unverifiable::Database { noun, prefix }));
        }
        let is_text = |text: &&str| !text.is_empty() && !text.contains('\0');
        let text = std::str::from_utf8(&start).ok().filter(is_text);
        Ok(
            match text.map_or(Self::Car, |text| Self::of_text(path, text)) {
                Self::Car | Self::Unverifiable(Unverifiable::Text) if is_home_file(path) => {
                    Self::Unverifiable(Unverifiable::HomeFile)
                }
                kind => kind,
            },
        )
    }

    fn of_folder(path: &Path) -> Self {
        let has = |name: &str| path.join(name).is_file();
        if SnapshotFolder::is_snapshot(path) {
            Self::SnapshotFolder
        } else if has("checkpoint") || has("entries") {
            Self::Log
        } else if is_home(path) {
            Self::Unverifiable(Unverifiable::Home)
        } else {
            Self::Unverifiable(Unverifiable::Folder)
        }
    }

    fn of_text(path: &Path, text: &str) -> Self {
        let first = text.lines().next().unwrap_or_default();
        let words = text.trim();
        match first {
            PROOF_HEADER => Self::Log,
            FORK_HEADER => Self::Fork,
            STATEMENT_HEADER => Self::Statement,
            DRILL_HEADER => Self::Drill,
            delivery::account::DEPARTURE_HEADER => Self::Departure,
            _ if words.parse::<VerifierKey>().is_ok() => Self::Unverifiable(Unverifiable::LogKey),
            _ if words.parse::<Invite>().is_ok() => Self::Unverifiable(Unverifiable::Invite),
            // The first line of a checkpoint is the name of its log.
            _ if first.starts_with(ORIGIN_PREFIX) => Self::Log,
            _ if secrets::has_key(text.as_ref()) => Self::Unverifiable(Unverifiable::SecretKey),
            _ if RecipientSet::parse_file(path).is_ok() => {
                Self::Unverifiable(Unverifiable::Recipients)
            }
            _ if is_policy(text) => Self::Unverifiable(Unverifiable::Policy),
            _ => Self::Unverifiable(Unverifiable::Text),
        }
    }
}

impl Unverifiable {
    /// Explains why a file cannot be checked, and which command uses it.
    pub(super) fn error(self, path: &Path) -> Error {
        let (what, hint) = match self {
            Self::Home => (
                "the home of a node",
                "`souverain --home DIR verify CID` verifies a snapshot in it, and `souverain \
                 --home DIR log verify` its log",
            ),
            Self::Pack => (
                "a part of the store of a home, not a complete snapshot",
                "`souverain --home DIR verify CID` verifies a snapshot in that home",
            ),
            Self::Invite => (
                "an invite, which has no signature",
                "`souverain peer add \"$(cat FILE)\"` uses it; get it from a source that you trust",
            ),
            Self::LogKey => (
                "the public key of a log",
                "`souverain log verify LOG --vkey \"$(cat FILE)\"` verifies a log with it",
            ),
            Self::SecretKey => (
                "a file of secret keys",
                "`souverain verify CID --identity FILE` verifies a snapshot with it",
            ),
            Self::HomeKey => (
                "a secret key of a home",
                "keep it secret. The home uses it; `souverain log key recover \
                 --recovery-file FILE` uses a recovery key, and `souverain log vkey` prints \
                 the public key of the log",
            ),
            Self::HomeFile => (
                "an internal file of the home of a node, which cannot be verified alone",
                "`souverain --home DIR verify CID` verifies a snapshot in that home, and \
                 `souverain --home DIR log verify` its log",
            ),
            Self::Recipients => (
                "a list of recipients",
                "`souverain export SOURCE --to FILE` encrypts a snapshot to them",
            ),
            Self::Sealed => (
                "an encrypted file, such as the capsule of a snapshot",
                "`souverain verify CID` or `souverain verify DIR` verifies the snapshot that \
                 it belongs to",
            ),
            Self::Database { noun, prefix } => {
                let message = format!(
                    "cannot verify {}: it is {noun}, not a snapshot",
                    path.display()
                );
                return Error::failed(message).with_hint(format!(
                    "`souverain export {prefix}FILE` writes it to a snapshot, and `souverain verify CID` verifies that"
                ));
            }
            Self::Policy => (
                "a witness policy",
                "`souverain log verify --policy FILE` verifies a log with it",
            ),
            Self::Folder | Self::Text => (
                "not a file or folder that this program can verify",
                "`verify` accepts snapshots (a CID, a CAR file, a folder of `souverain \
                 get`), logs and files made from them, fork proofs and statements of \
                 `souverain migrate`",
            ),
        };
        let message = format!("cannot verify {}: it is {what}", path.display());
        let error = match self {
            // It may be the rest of a damaged file.
            Self::Text => Error::unverified(message),
            _ => Error::failed(message),
        };
        error.with_hint(hint)
    }
}

/// Returns the start of a text as this program writes it, and that of another file as it is.
fn decoded(start: &[u8]) -> Vec<u8> {
    if text::evident_encoding(start).is_none() {
        return text::as_written(start);
    }
    let mut decoded = Vec::new();
    // The text before a cut character is enough.
    let _ = text::Reader::new(start).read_to_end(&mut decoded);
    text::as_written(&decoded)
}

/// Returns true for the binary keys of a home, such as `log-1.key`, wherever they were moved.
fn is_home_key(path: &Path, bytes: &[u8]) -> bool {
    let is_key = path.extension().is_some_and(|extension| extension == "key");
    is_key && (bytes.len() == SEED_SIZE || bytes.starts_with(&NODE_KEY_START))
}

/// Returns true for witness policies, also for those with a mistake in a line.
fn is_policy(text: &str) -> bool {
    let lines = text.lines().map(str::trim);
    let mut lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut has_witnesses = false;
    let all = lines.all(|line| {
        let keyword = line.split_whitespace().next().unwrap_or_default();
        has_witnesses |= matches!(keyword, "witness" | "quorum");
        matches!(keyword, "log" | "witness" | "group" | "quorum")
    });
    all && has_witnesses
}

fn is_home(path: &Path) -> bool {
    path.join("version").is_file() && path.join("node.key").is_file()
}

/// Returns true for a file in a home, except for CAR files: these can be damaged ones.
fn is_home_file(path: &Path) -> bool {
    let is_car = path.extension().is_some_and(|extension| extension == "car");
    let path = path.canonicalize();
    !is_car && path.is_ok_and(|path| path.ancestors().skip(1).any(is_home))
}

/// Returns true for `HOME/packs/NUMBER.car`.
fn is_pack(path: &Path) -> bool {
    let packs = path.canonicalize().ok();
    let packs = packs.as_deref().and_then(Path::parent);
    packs.is_some_and(|packs| packs.ends_with("packs") && packs.parent().is_some_and(is_home))
}
