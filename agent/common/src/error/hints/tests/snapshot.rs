//! Failures of exports, imports, snapshots and keys.

use std::io;

use age::{DecryptError, EncryptError};
use holders::{pull::PullError, puller::PullerError};
use protocol::{
    capsule::CapsuleError,
    car::CarError,
    manifest::ManifestError,
    seal::{OpenError, SealError},
};
use snapshot::{
    access::RecipientsError,
    blocks::{BlocksError, folder::SnapshotFolderError},
    catalog::CatalogError,
    export::ExportError,
    home::HomeError,
    import::ImportError,
    keys::{
        IdentityError, RecipientError, RecipientSealError, keyring::KeyringError,
        secret_file::SecretFileError,
    },
    open::OpenSnapshotError,
    reading,
    source::SourceError,
    target::TargetError,
    transfer::TransferError,
};
use store::StoreError;

use super::{cid, damage, disk_full, entry, in_use};
use crate::migrate::MigrateError;

/// Returns each failure with its advice.
pub(super) fn table() -> Vec<String> {
    [
        keys(),
        store_and_blocks(),
        sources(),
        targets(),
        snapshots(),
        wrapped_snapshot_errors(),
    ]
    .concat()
}

#[rustfmt::skip]
fn keys() -> Vec<String> {
    let path = || "x".into();
    let unknown = || RecipientError::Unknown { given: "bob".into() };
    vec![
        entry(HomeError::Initialised { path: path() }),
        entry(HomeError::NotInitialised { path: path() }),
        entry(HomeError::Occupied { path: path(), found: "notes".into() }),
        entry(HomeError::UnknownVersion { found: "9".into() }),
        entry(HomeError::Permissions { path: path(), mode: 0o755, wanted: 0o700 }),
        entry(HomeError::Owner { path: path(), owner: 1000 }),
        entry(HomeError::Damaged { path: path() }),
        entry(HomeError::Recipients(RecipientError::None)),
        entry(HomeError::Recipients(unknown())),
        entry(HomeError::Io { verb: "read", path: path(), cause: disk_full() }),
        entry(IdentityError::Missing { path: path() }),
        entry(IdentityError::NotAnIdentity { path: path(), line: 1 }),
        entry(IdentityError::Empty { path: path() }),
        entry(IdentityError::NoPassphrase { path: path() }),
        entry(IdentityError::PluginMissing { path: path(), name: "age-plugin-x".into() }),
        entry(IdentityError::Unreadable { path: path(), cause: io::ErrorKind::PermissionDenied.into() }),
        entry(RecipientError::None),
        entry(unknown()),
        entry(RecipientError::Secret),
        entry(RecipientError::Line { path: path(), line: 1, cause: Box::new(unknown()) }),
        entry(RecipientError::Mixed { weak: "age1x".into() }),
        entry(RecipientError::NotPostQuantum { weak: "age1x".into() }),
        entry(RecipientError::ClassNotPostQuantum),
        entry(RecipientError::PluginMissing { name: "age-plugin-x".into() }),
        entry(RecipientError::Unreadable { path: path(), cause: io::ErrorKind::PermissionDenied.into() }),
        entry(KeyringError::Recipients(RecipientError::ClassNotPostQuantum)),
        entry(KeyringError::Seal(RecipientSealError::Recipients(RecipientError::ClassNotPostQuantum))),
        entry(KeyringError::Capsule(CapsuleError::Open(OpenError::NoMatchingIdentity))),
        entry(KeyringError::UnknownRecipients),
        entry(KeyringError::PassphraseNotCombinable),
        entry(KeyringError::NotARecipient { given: "age1x".into() }),
        entry(KeyringError::LastRecipient),
        entry(SecretFileError::Io { path: path(), cause: io::ErrorKind::NotFound.into() }),
        entry(SecretFileError::Permissions { path: path(), mode: 0o644 }),
        entry(SecretFileError::Malformed { path: path() }),
    ]
}

#[rustfmt::skip]
fn store_and_blocks() -> Vec<String> {
    let path = || "x".into();
    vec![
        entry(in_use()),
        entry(StoreError::Missing { home: path() }),
        entry(StoreError::NoCopy { path: path(), cause: disk_full() }),
        entry(StoreError::Full { blocks_durable: 1, blocks_pending: 2, cause: disk_full() }),
        entry(StoreError::Schema { found: "9".into(), known: 1 }),
        entry(StoreError::LogFull { path: path(), cause: disk_full() }),
        entry(StoreError::ArchiveMissing { first: 0, last: 255, root: cid(), path: path() }),
        entry(StoreError::Damaged { path: path(), what: "a page".into() }),
        entry(StoreError::Io { what: "write", path: path(), cause: disk_full() }),
        entry(BlocksError::NoRoot { path: path() }),
        entry(CarError::Header { what: "no map" }),
        entry(CarError::Version { version: 9 }),
        entry(CarError::CutOff { offset: 9 }),
        entry(CarError::Section { offset: 9, what: "no CID" }),
        entry(CarError::Io(disk_full())),
        entry(io::Error::from(io::ErrorKind::BrokenPipe)),
        entry(disk_full()),
        entry(io::Error::from(io::ErrorKind::QuotaExceeded)),
        entry(io::Error::from(io::ErrorKind::ReadOnlyFilesystem)),
        entry(io::Error::from(io::ErrorKind::PermissionDenied)),
        entry(io::Error::from(io::ErrorKind::NotADirectory)),
        entry(io::Error::from(io::ErrorKind::NotFound)),
    ]
}

#[rustfmt::skip]
fn sources() -> Vec<String> {
    let io = |kind: io::ErrorKind| SourceError::Io { path: "x".into(), cause: kind.into() };
    let database = |hint| SourceError::Database { what: "cannot connect".into(), hint, cause: "refused".into() };
    vec![
        entry(database(Some("is the server running there?".into()))),
        entry(database(None)),
        entry(SourceError::TooLarge { what: "a row is too long".into() }),
        entry(SourceError::Malformed { path: "x".into(), problem: "line 1, column 1: no names".into() }),
        entry(SourceError::Unknown("mysql:x".into())),
        entry(SourceError::Special { path: "x".into() }),
        entry(SourceError::Home { path: "x".into() }),
        entry(io(io::ErrorKind::NotFound)),
        entry(io(io::ErrorKind::PermissionDenied)),
        entry(io(io::ErrorKind::InvalidFilename)),
        entry(io(io::ErrorKind::NotADirectory)),
    ]
}

fn damaged() -> reading::StreamDamage {
    reading::StreamDamage {
        stream: "s".into(),
        part: Some(0),
        cid: cid(),
        offset: 0,
        bytes: 1,
        reason: "missing".into(),
    }
}

#[rustfmt::skip]
fn targets() -> Vec<String> {
    let path = || "x".into();
    let name = || "x".to_owned();
    let several = |unfit: &str| ImportError::SeveralSources { known: "a, b".into(), unfit: unfit.into() };
    let unfit = |fit: &str| ImportError::UnfitForDirectory { unfit: "shop".into(), fit: fit.into() };
    let database = |hint| TargetError::Database { what: "cannot connect".into(), hint, cause: "refused".into() };
    vec![
        entry(ImportError::Damaged(damaged())),
        entry(ImportError::SchemaDamaged(damaged())),
        entry(ImportError::ManifestMismatch { stream: name(), what: "rows", expected: "1".into(), found: "2".into() }),
        entry(ImportError::UnknownName { what: "source", name: name(), known: "a, b".into() }),
        entry(several("")),
        entry(several("shop")),
        entry(unfit("")),
        entry(unfit("photos")),
        entry(ImportError::SharedDirectory {
            directory: path(), source_name: name(), restored: "a, b".into(), own: "x/a".into(),
        }),
        entry(ImportError::PartlyDone { done: 1, all: 2, cause: TargetError::NotEmpty(name()) }),
        entry(TargetError::NotEmpty(name())),
        entry(TargetError::DatabaseNotEmpty(name())),
        entry(TargetError::NotDirectory(path())),
        entry(TargetError::TableNotEmpty(name())),
        entry(TargetError::OtherSchema(name())),
        entry(TargetError::SideFile(path())),
        entry(TargetError::IsDirectory(path())),
        entry(TargetError::InTheWay { path: path(), problem: "is a file" }),
        entry(TargetError::OtherTables { database: name(), others: "table b".into() }),
        entry(TargetError::Protected { target: path(), reason: "it is the home".into() }),
        entry(TargetError::Unknown(name())),
        entry(TargetError::Unsuitable(name())),
        entry(TargetError::Hostile { stream: name(), what: "a link".into() }),
        entry(TargetError::PowerfulRole { role: name(), rights: "a superuser".into() }),
        entry(TargetError::TooLarge(path())),
        entry(TargetError::Referenced { table: "a".into(), by: "b".into() }),
        entry(TargetError::Content { stream: name(), cause: io::ErrorKind::InvalidData.into() }),
        entry(TargetError::Io { path: path(), cause: disk_full() }),
        entry(database(Some("create the database first".into()))),
        entry(database(None)),
    ]
}

#[rustfmt::skip]
fn snapshots() -> Vec<String> {
    let root = cid();
    let plugin = age::plugin::Identity::default_for_plugin("no plugin").err().expect("invalid name");
    vec![
        entry(OpenSnapshotError::NoCapsule { root }),
        entry(OpenSnapshotError::NoPassphrase { root }),
        entry(OpenSnapshotError::WrongPassphrase { root }),
        entry(OpenSnapshotError::Layout { root, cause: Box::new(damage()) }),
        entry(OpenSnapshotError::Capsule { root, cause: CapsuleError::Open(OpenError::NoMatchingIdentity) }),
        entry(OpenSnapshotError::Manifest { root, cause: OpenError::NotAFrame }),
        entry(OpenSnapshotError::Malformed { root, cause: ManifestError::FutureVersion }),
        entry(TransferError::Damaged { path: "s/a".into(), cid: root, reason: "missing".into() }),
        entry(TransferError::NotEmpty { path: "x".into() }),
        entry(TransferError::Write { path: "x".into(), cause: disk_full() }),
        entry(TransferError::Car(CarError::CutOff { offset: 9 })),
        entry(OpenError::NoMatchingIdentity),
        entry(OpenError::Decrypt(DecryptError::NoMatchingKeys)),
        entry(OpenError::Decrypt(DecryptError::DecryptionFailed)),
        entry(OpenError::Decrypt(DecryptError::KeyDecryptionFailed)),
        entry(OpenError::Decrypt(DecryptError::PluginResolve(plugin))),
        entry(OpenError::Decrypt(DecryptError::InvalidMac)),
        entry(OpenError::NotAFrame),
        entry(CapsuleError::Open(OpenError::NotAFrame)),
        entry(CapsuleError::FutureVersion),
        entry(CapsuleError::Malformed { line: 1 }),
        entry(ManifestError::FutureVersion),
        entry(ManifestError::Malformed { line: 1 }),
        entry(damage()),
        entry(Box::new(damage())),
        entry(SealError::Write(disk_full())),
        entry(SealError::Encrypt(EncryptError::Io(io::ErrorKind::BrokenPipe.into()))),
    ]
}

#[rustfmt::skip]
fn wrapped_snapshot_errors() -> Vec<String> {
    let unknown = || SourceError::Unknown("x".into());
    let folder = || SnapshotFolderError::Io { path: "x".into(), cause: io::ErrorKind::PermissionDenied.into() };
    let not_empty = || TargetError::NotEmpty("x".into());
    vec![
        entry(CatalogError::Store(in_use())),
        entry(BlocksError::Store(in_use())),
        entry(BlocksError::Folder(folder())),
        entry(BlocksError::Car { path: "x".into(), cause: CarError::CutOff { offset: 9 } }),
        entry(ExportError::Source(unknown())),
        entry(ExportError::Store(in_use())),
        entry(ExportError::Catalog(CatalogError::Store(in_use()))),
        entry(ExportError::Seal(SealError::Write(disk_full()))),
        entry(ExportError::Car(disk_full())),
        entry(ExportError::KeysDestroyed),
        entry(ImportError::Blocks(BlocksError::Store(in_use()))),
        entry(ImportError::Target(not_empty())),
        entry(TransferError::Blocks(BlocksError::Store(in_use()))),
        entry(TransferError::Store(in_use())),
        entry(TransferError::Catalog(CatalogError::Store(in_use()))),
        entry(TransferError::Target(not_empty())),
        entry(KeyringError::Store(in_use())),
        entry(KeyringError::Capsule(CapsuleError::FutureVersion)),
        entry(RecipientsError::Open(OpenSnapshotError::NoCapsule { root: cid() })),
        entry(RecipientsError::Keyring(KeyringError::LastRecipient)),
        entry(RecipientsError::Store(in_use())),
        entry(RecipientsError::Catalog(CatalogError::Store(in_use()))),
        entry(OpenSnapshotError::Blocks(BlocksError::Store(in_use()))),
        entry(MigrateError::Pull(PullerError::Pull(PullError::Missing { cid: cid() }))),
        entry(MigrateError::Import(ImportError::Damaged(damaged()))),
        entry(MigrateError::ReadBack(unknown())),
        entry(MigrateError::Blocks(BlocksError::Store(in_use()))),
    ]
}
