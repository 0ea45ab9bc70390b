//! Hints for the store, snapshots, exports and imports.

use std::io;

use protocol::{car::CarError, manifest::ManifestError, snapshot::Damage};
use snapshot::{
    blocks::{BlocksError, folder::SnapshotFolderError},
    catalog::CatalogError,
    contents::ContentsError,
    export::ExportError,
    forget::ForgetError,
    import::ImportError,
    open::OpenSnapshotError,
    prune::PruneError,
    source::SourceError,
    target::TargetError,
    transfer::TransferError,
};
use store::{COPY_SPACE_MIN, StoreError};
use tlog::statement::migration::StatementError;

use crate::{
    ErrorCode,
    error::advice::{
        Advice, Explain, LATER_VERSION, MAKE_ROOM, NO_HINT, OTHER_COPY, failed, over_quota,
        unverified, usage,
    },
    text::{Printable, Size},
};

const SOURCES: &str = "a SOURCE is a directory or file, `s3://BUCKET/PREFIX`, `sqlite:PATH`, `postgres://USER@HOST/DATABASE`, `mysql://…`, `csv:FILE`, `jsonl:FILE` or `json:FILE`";
const TARGETS: &str = "a TARGET is a directory, `s3://BUCKET/PREFIX`, or `sqlite:PATH`, `postgres://USER@HOST/DATABASE` or `mysql://…` for a database";
const SKIP_DAMAGED: &str = "nothing was restored; `souverain verify --all --repair` repairs a home from its holders; or pass \
     `--skip-damaged` to restore everything that is undamaged";
const UNDAMAGED_FILE: &str = "get an undamaged copy of the file";

impl Explain for StoreError {
    fn advice(&self) -> Advice {
        match self {
            Self::InUse { .. } => failed(
                "wait until that command ends, or use another `--home DIR`; restart an agent of an earlier version",
            ),
            Self::Missing { .. } => failed("run `souverain init` first"),
            Self::Leased => failed("wait until that command ends"),
            Self::Unavailable(_) => {
                failed("check the bucket and the state database, and try again")
            }
            Self::Erasable => failed("use `--mode portable`, or a server with a disk"),
            Self::Clock => failed("correct the system clock"),
            Self::NoCopy { .. } => failed("set TMPDIR to a directory with more free space"),
            Self::Full { .. } => failed(
                "free some disk space and run the same command again; data that is already stored is kept",
            ),
            Self::Schema { .. } => failed(LATER_VERSION),
            Self::OverQuota { .. } => over_quota(),
            Self::LogFull { .. } => failed(MAKE_ROOM),
            Self::ArchiveMissing { last, root, .. } => failed(format!(
                "put the archive back in its place: its CID is {root}. `souverain log show --from {}` shows the entries after it",
                last + 1
            )),
            Self::Damaged { path, .. } if path.ends_with("catalog") => {
                unverified(super::damage::LOST_OBJECT)
            }
            Self::Damaged { path, .. } => failed(super::damage::remedy(path)),
            Self::DamagedBlock { .. } => failed(OTHER_COPY),
            Self::Io { cause, .. } => cause.advice(),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io { cause, .. } => cause.code(),
            Self::InUse { .. } | Self::Leased => Some(ErrorCode::HomeLocked),
            Self::Missing { .. } => Some(ErrorCode::NoHome),
            Self::Clock => Some(ErrorCode::WrongClock),
            Self::Full { .. } | Self::LogFull { .. } => Some(ErrorCode::DiskFull),
            Self::Schema { .. } => Some(ErrorCode::LaterVersion),
            Self::OverQuota { .. } => Some(ErrorCode::OverQuota),
            Self::ArchiveMissing { .. } => Some(ErrorCode::NoSuchFile),
            Self::Damaged { .. } | Self::DamagedBlock { .. } => Some(ErrorCode::Damaged),
            _ => None,
        }
    }
}

impl Explain for CatalogError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            Self::Malformed { .. } => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Malformed { .. } => Some(ErrorCode::Damaged),
        }
    }
}

impl Explain for ForgetError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::Keyring(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Catalog(cause) => cause.code(),
            Self::Keyring(cause) => cause.code(),
        }
    }
}

impl Explain for PruneError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(StoreError::Full { .. }) => failed(format!(
                "run `souverain prune` again when {} are free on the disk of the home",
                Size(COPY_SPACE_MIN)
            )),
            Self::Store(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::Keyring(cause) => cause.advice(),
            Self::Temporary(cause) => cause.advice(),
            Self::Incomplete { root, .. } => failed(format!(
                "nothing was deleted that it needs; repair it with `souverain verify --all --repair`, `souverain pull {root}` or `souverain car import FILE`, \
                 or forget it with `souverain forget {root}`"
            )),
            Self::Roots(_) | Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Catalog(cause) => cause.code(),
            Self::Keyring(cause) => cause.code(),
            Self::Temporary(cause) => cause.code(),
            Self::Incomplete { .. } => Some(ErrorCode::Damaged),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for BlocksError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            Self::Folder(cause) => cause.advice(),
            Self::Car { cause, .. } => cause.advice(),
            Self::Io { cause, .. } => cause.advice(),
            Self::NoRoot { .. } => unverified(UNDAMAGED_FILE),
            Self::Holder { .. } => failed("run the command again, or read `--from` another holder"),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Folder(cause) => cause.code(),
            Self::Car { cause, .. } => cause.code(),
            Self::Io { cause, .. } => cause.code(),
            Self::NoRoot { .. } => Some(ErrorCode::Damaged),
            _ => None,
        }
    }
}

impl Explain for SnapshotFolderError {
    fn advice(&self) -> Advice {
        match self {
            Self::Io { cause, .. } => cause.advice(),
            Self::TooLarge { .. } | Self::Build(_) => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io { cause, .. } => cause.code(),
            _ => None,
        }
    }
}

impl Explain for SourceError {
    fn advice(&self) -> Advice {
        match self {
            Self::Snapshot(error) => error.advice(),
            // The crate of the sources does not know this type.
            Self::Rows(error) => (error.downcast_ref().map(owners::PrivacyError::advice))
                .or_else(|| (error.downcast_ref()).map(connectors::document::DocumentError::advice))
                .unwrap_or(NO_HINT),
            Self::Unknown(_) => usage(SOURCES),
            Self::Special { .. } => failed(SOURCES),
            Self::Malformed { .. } => {
                failed("correct the file, or export it unchanged by passing only its path")
            }
            Self::Home { .. } => failed(
                "to back it up, stop its agent and copy the directory with `cp -a`: docs/keys.md, \"Backups of a home\"",
            ),
            Self::Io { cause, .. } => match cause.kind() {
                io::ErrorKind::NotFound => failed(format!(
                    "check the path, and that its disk is mounted; {SOURCES}"
                )),
                io::ErrorKind::PermissionDenied => {
                    failed("run as a user who can read it, or pass `--skip-unreadable`")
                }
                io::ErrorKind::InvalidFilename => failed(
                    "paths below the source can have at most 4,092 bytes; `--skip-unreadable` skips longer ones",
                ),
                _ => cause.advice(),
            },
            _ => self.hint().map_or(NO_HINT, failed),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Snapshot(error) => error.code(),
            Self::Io { cause, .. } => cause.code(),
            Self::Rows(error) => match error.downcast_ref::<owners::PrivacyError>() {
                Some(error) => error.code(),
                None => error
                    .downcast_ref()
                    .and_then(connectors::document::DocumentError::code),
            },
            Self::Malformed { .. } | Self::Dialect { .. } | Self::EmptyInput => {
                Some(ErrorCode::MalformedInput)
            }
            Self::NoTable { .. } => Some(ErrorCode::NoSuchTable),
            Self::NoListedPath { .. } => Some(ErrorCode::NoSuchFile),
            Self::Database { cause, .. } => Some(super::database::code(&**cause)),
            _ => None,
        }
    }
}

impl Explain for ExportError {
    fn advice(&self) -> Advice {
        match self {
            Self::Source(cause) => cause.advice(),
            Self::Seal(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::Keyring(cause) => cause.advice(),
            Self::KeysDestroyed => failed("run the same command again; it uses new keys"),
            Self::Car(cause) => cause.advice(),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Source(cause) => cause.code(),
            Self::Seal(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Catalog(cause) => cause.code(),
            Self::Keyring(cause) => cause.code(),
            Self::Car(cause) => cause.code(),
            Self::KeysDestroyed => Some(ErrorCode::ChangedMeanwhile),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for ContentsError {
    fn advice(&self) -> Advice {
        match self {
            Self::Blocks(cause) => cause.advice(),
            Self::Damaged(_) | Self::Malformed { .. } | Self::Links { .. } => unverified(
                "`souverain verify --all --repair` repairs a home from its holders; `souverain import` without `--path` does not need the index",
            ),
            Self::TooLarge { .. } => {
                failed("`souverain import` without `--path` does not need the index")
            }
            Self::NoMatch { nearest, .. } => match nearest {
                Some(nearest) => failed(format!("the nearest name is {}", Printable(nearest))),
                None => failed("`souverain ls` lists the files of a snapshot"),
            },
            Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Blocks(cause) => cause.code(),
            Self::Damaged(_) | Self::Malformed { .. } | Self::Links { .. } => {
                Some(ErrorCode::Damaged)
            }
            Self::NoMatch { .. } => Some(ErrorCode::NoSuchFile),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for ImportError {
    fn advice(&self) -> Advice {
        match self {
            Self::Blocks(cause) => cause.advice(),
            Self::Contents(cause) => cause.advice(),
            Self::Target(cause) => cause.advice(),
            Self::Damaged(_) => unverified(SKIP_DAMAGED),
            Self::SchemaDamaged(_) => unverified(OTHER_COPY),
            Self::ManifestMismatch { .. } => unverified(
                "nothing was restored: the snapshot contradicts itself, by mistake or on purpose; ask its creator for another one",
            ),
            Self::UnknownName { .. } => {
                failed("`souverain show` lists the sources and streams of the snapshot")
            }
            Self::UnnamedTarget
            | Self::TwoTargets(_)
            | Self::NoTarget(_)
            | Self::UnusedTarget(_) => {
                usage("pass `--into SOURCE=TARGET` once for each source to restore")
            }
            Self::NoGrants => usage("leave out `--grants`, which is for imports into PostgreSQL"),
            Self::NamedOutput => usage("pass `--source NAME --into -`"),
            Self::SeveralSources { unfit, .. } if unfit.is_empty() => failed(
                "choose one with `--source NAME`, or restore all into a directory, or pass `--into SOURCE=TARGET` for each",
            ),
            Self::SeveralSources { .. } => failed("choose one with `--source NAME`"),
            Self::UnfitForDirectory { fit, .. } if fit.is_empty() => failed(
                "restore each source separately, with `--source NAME` and a target of the same kind",
            ),
            Self::UnfitForDirectory { fit, .. } => failed(format!(
                "restore each of these sources separately, with `--source NAME` and a target of the same kind; the directory can take: {fit}"
            )),
            Self::SharedDirectory { own, .. } => failed(format!(
                "pass `--into {}` to replace only this source",
                own.display()
            )),
            Self::PartlyDone { .. } => failed(
                "after solving the problem, restore the missing sources with `--source NAME`",
            ),
            Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Blocks(cause) => cause.code(),
            Self::Contents(cause) => cause.code(),
            Self::Target(cause) => cause.code(),
            Self::Damaged(_) | Self::SchemaDamaged(_) => Some(ErrorCode::Damaged),
            Self::UnknownName { what: "stream", .. } => Some(ErrorCode::NoSuchTable),
            Self::UnknownName { .. } => Some(ErrorCode::NotFound),
            Self::SeveralSources { .. }
            | Self::UnfitForDirectory { .. }
            | Self::SharedDirectory { .. } => Some(ErrorCode::UnsuitableTarget),
            Self::PartlyDone { .. } => Some(ErrorCode::PartlyRestored),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for TargetError {
    fn advice(&self) -> Advice {
        match self {
            Self::NotEmpty(_) => failed(
                "choose an empty target, delete everything in this one with `--replace`, or add files to it with `souverain import --merge`",
            ),
            Self::DatabaseNotEmpty(_) => failed(
                "choose a new or empty database, or delete everything in this one with `--replace`",
            ),
            Self::NotDirectory(_) => failed("pass a new or empty directory"),
            Self::TableNotEmpty(_) => failed(
                "only empty tables can be filled: restore into an empty database, and copy the rows from there; or delete the rows of the tables with `--data-only`",
            ),
            Self::OtherSchema(_) => {
                failed("restore into an empty database, and copy the data from there")
            }
            Self::SideFile(_) => failed("move that file, or choose another name for the database"),
            Self::IsDirectory(path) => failed(format!(
                "pass a file in this directory, such as `{}`",
                path.join("data.sqlite").display()
            )),
            Self::InTheWay { .. } => {
                failed("move or rename it, or restore into an empty directory")
            }
            Self::OtherTables { .. } => {
                failed("restore the selected tables into a new file, and copy them from there")
            }
            Self::Protected { .. } => failed("choose another target"),
            Self::Unknown(_) => usage(TARGETS),
            Self::Overlap(_) => failed("give each source a directory or database of its own"),
            Self::GrantsOfExisting => {
                failed("leave out `--grants`, or restore into an empty database")
            }
            Self::Unsuitable(_) => failed(TARGETS),
            Self::Hostile { .. } => unverified(
                "ask the creator of the snapshot for another one; souverain does not write such streams",
            ),
            Self::PowerfulRole { .. } => failed(
                "connect as a role that owns the database and has no other rights; or, if you trust the creator of the snapshot, pass `--trust-snapshot`",
            ),
            Self::TooLarge(_) => {
                unverified("if you trust the creator of the snapshot, pass `--trust-snapshot`")
            }
            Self::Referenced { .. } => failed(
                "replace both tables, drop the foreign key, or restore into an empty database",
            ),
            Self::NoSpace { .. } => failed(format!(
                "nothing was changed; {MAKE_ROOM}, or choose another target"
            )),
            // Nothing is damaged, and the cause has the advice.
            Self::Content { cause, .. } if cause.kind() == io::ErrorKind::OutOfMemory => NO_HINT,
            Self::Content { .. } => unverified(SKIP_DAMAGED),
            Self::Io { cause, .. } => cause.advice(),
            Self::Database { .. } => self.hint().map_or(NO_HINT, failed),
            Self::UnknownEngine(_) => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io { cause, .. } => cause.code(),
            Self::NotEmpty(_)
            | Self::DatabaseNotEmpty(_)
            | Self::TableNotEmpty(_)
            | Self::NotDirectory(_)
            | Self::IsDirectory(_)
            | Self::SideFile(_)
            | Self::InTheWay { .. } => Some(ErrorCode::TargetExists),
            Self::Unsuitable(_)
            | Self::OtherSchema(_)
            | Self::OtherTables { .. }
            | Self::Overlap(_)
            | Self::Protected { .. }
            | Self::Referenced { .. }
            | Self::PowerfulRole { .. }
            | Self::GrantsOfExisting => Some(ErrorCode::UnsuitableTarget),
            Self::NoSpace { .. } => Some(ErrorCode::DiskFull),
            Self::UnknownEngine(_) => Some(ErrorCode::LaterVersion),
            Self::Content { cause, .. } if cause.kind() != io::ErrorKind::OutOfMemory => {
                Some(ErrorCode::Damaged)
            }
            Self::Database { cause, .. } => Some(super::database::code(&**cause)),
            _ => None,
        }
    }
}

impl Explain for OpenSnapshotError {
    fn advice(&self) -> Advice {
        match self {
            Self::Blocks(cause) => cause.advice(),
            Self::Layout { cause, .. } => cause.advice(),
            Self::NoCapsule { .. } => {
                failed("an erasable snapshot opens only in the home that holds its keys")
            }
            Self::Capsule { cause, .. } => cause.advice(),
            Self::NoPassphrase { .. } | Self::WrongPassphrase { .. } => {
                failed("set SOUVERAIN_PASSPHRASE or pass `--passphrase-file FILE`")
            }
            Self::Manifest { cause, .. } => cause.advice(),
            Self::Malformed { cause, .. } => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Blocks(cause) => cause.code(),
            Self::Layout { cause, .. } => cause.code(),
            Self::Capsule { cause, .. } => cause.code(),
            Self::Manifest { cause, .. } => cause.code(),
            Self::Malformed { cause, .. } => cause.code(),
            Self::NoCapsule { .. } | Self::NoPassphrase { .. } => Some(ErrorCode::MissingKey),
            Self::WrongPassphrase { .. } => Some(ErrorCode::WrongKey),
        }
    }
}

impl Explain for TransferError {
    fn advice(&self) -> Advice {
        match self {
            Self::Blocks(cause) => cause.advice(),
            Self::Damaged { .. } => unverified(OTHER_COPY),
            Self::Write { cause, .. } => cause.advice(),
            Self::Car(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::NotEmpty { .. } => failed("pass a new or empty directory"),
            Self::Target(cause) => cause.advice(),
            Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Blocks(cause) => cause.code(),
            Self::Write { cause, .. } => cause.code(),
            Self::Car(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Catalog(cause) => cause.code(),
            Self::Target(cause) => cause.code(),
            Self::Damaged { .. } => Some(ErrorCode::Damaged),
            Self::NotEmpty { .. } => Some(ErrorCode::TargetExists),
            Self::Interrupted => Some(ErrorCode::Interrupted),
        }
    }
}

impl Explain for StatementError {}

impl Explain for Damage {
    fn advice(&self) -> Advice {
        unverified(OTHER_COPY)
    }

    fn code(&self) -> Option<ErrorCode> {
        Some(ErrorCode::Damaged)
    }
}

impl Explain for ManifestError {
    fn advice(&self) -> Advice {
        match self {
            Self::FutureVersion => failed(LATER_VERSION),
            _ => unverified(
                "ask the creator of the snapshot for another one; souverain does not write such manifests",
            ),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::FutureVersion => Some(ErrorCode::LaterVersion),
            _ => None,
        }
    }
}

impl Explain for CarError {
    fn advice(&self) -> Advice {
        match self {
            Self::Header { .. } => {
                unverified("pass a CAR file, such as one from `souverain car export`")
            }
            Self::Version { .. } => failed(LATER_VERSION),
            Self::CutOff { .. } | Self::Section { .. } | Self::Block { .. } => {
                unverified(UNDAMAGED_FILE)
            }
            Self::Io(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Io(cause) => cause.code(),
            Self::Header { .. } => Some(ErrorCode::MalformedInput),
            Self::Version { .. } => Some(ErrorCode::LaterVersion),
            Self::CutOff { .. } | Self::Section { .. } | Self::Block { .. } => {
                Some(ErrorCode::Damaged)
            }
        }
    }
}
