//! Opens snapshots: finds the capsule at the root, decrypts the class identities in it, and then the manifest.

mod erasures;

use cid::Cid;
use protocol::{
    capsule::{Capsule, CapsuleError},
    keys::ClassIdentity,
    manifest::{Manifest, ManifestError},
    seal::{OpenError, Opener},
    snapshot::{Damage, SnapshotFiles},
};

use crate::{
    blocks::{Blocks, BlocksError},
    derived_index::DerivedIndexes,
    erased::ErasedRows,
    keys::Identities,
    reading::SharedSegments,
    source_names,
};

/// A snapshot with its decrypted manifest.
#[derive(Debug)]
pub struct OpenSnapshot {
    pub root: Cid,
    pub manifest: Manifest,
    /// Class identities that decrypt the segments.
    pub identities: Vec<ClassIdentity>,
    pub(crate) erased: ErasedRows,
    pub(crate) shared_segments: SharedSegments,
    pub(crate) derived_indexes: DerivedIndexes,
}

/// Errors of opening a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum OpenSnapshotError {
    #[error(transparent)]
    Blocks(#[from] BlocksError),
    /// The root or a block below it is damaged or missing, or the root does not belong to a snapshot.
    #[error("cannot read {root} as a snapshot")]
    Layout {
        root: Cid,
        #[source]
        cause: Box<Damage>,
    },
    #[error("cannot open {root}: it is erasable, and its capsule is not in this home")]
    NoCapsule { root: Cid },
    #[error("cannot open the capsule of {root}")]
    Capsule {
        root: Cid,
        #[source]
        cause: CapsuleError,
    },
    #[error("cannot open {root} without its passphrase")]
    NoPassphrase { root: Cid },
    #[error("wrong passphrase for {root}")]
    WrongPassphrase { root: Cid },
    #[error("cannot open the manifest of {root}")]
    Manifest {
        root: Cid,
        #[source]
        cause: OpenError,
    },
    #[error("cannot read the manifest of {root}")]
    Malformed {
        root: Cid,
        #[source]
        cause: ManifestError,
    },
}

impl OpenSnapshotError {
    /// Returns true if the snapshot needs the identity of a recipient, or the home that created it. The snapshot
    /// itself may be undamaged. Returns false for a missing passphrase, because the caller can ask for it.
    #[must_use]
    pub fn is_identity_missing(&self) -> bool {
        use age::DecryptError as Decrypt;
        matches!(
            self,
            Self::NoCapsule { .. }
                | Self::Capsule {
                    cause: CapsuleError::Open(
                        OpenError::NoMatchingIdentity | OpenError::Decrypt(Decrypt::NoMatchingKeys)
                    ),
                    ..
                }
        )
    }
}

/// Reads the public files at the root of a snapshot.
pub fn layout(blocks: &dyn Blocks, root: &Cid) -> Result<SnapshotFiles, OpenSnapshotError> {
    enum Stop {
        Damage(Damage),
        Blocks(BlocksError),
    }
    impl From<Damage> for Stop {
        fn from(damage: Damage) -> Self {
            Self::Damage(damage)
        }
    }
    SnapshotFiles::read(root, &mut |cid| blocks.block(cid).map_err(Stop::Blocks)).map_err(|stop| {
        match stop {
            Stop::Damage(cause) => OpenSnapshotError::Layout {
                root: *root,
                cause: Box::new(cause),
            },
            Stop::Blocks(err) => err.into(),
        }
    })
}

/// Opens a snapshot. `kept_capsule` is the capsule of an erasable snapshot, whose blocks do not contain one.
pub fn open(
    blocks: &dyn Blocks,
    root: &Cid,
    identities: &Identities,
    kept_capsule: Option<Vec<u8>>,
) -> Result<OpenSnapshot, OpenSnapshotError> {
    let layout = layout(blocks, root)?;
    let sealed = layout
        .capsule
        .or(kept_capsule)
        .ok_or(OpenSnapshotError::NoCapsule { root: *root })?;
    let capsule = Capsule::open(identities.iter(), &sealed)
        .map_err(|cause| capsule_error(*root, &sealed, cause))?;
    let class = capsule.identities();
    let text = Opener::new(&class)
        .and_then(|mut opener| opener.open_bounded(&layout.manifest))
        .map_err(|cause| OpenSnapshotError::Manifest { root: *root, cause })?;
    let mut manifest = Manifest::parse(&text)
        .map_err(|cause| OpenSnapshotError::Malformed { root: *root, cause })?;
    // Other programs may have written duplicate names, and users could not choose between these.
    source_names::make_unique(&mut manifest.sources);
    Ok(OpenSnapshot {
        root: *root,
        manifest,
        identities: class,
        erased: ErasedRows::default(),
        shared_segments: SharedSegments::default(),
        derived_indexes: DerivedIndexes::default(),
    })
}

/// Distinguishes a missing or wrong passphrase from a missing identity.
fn capsule_error(root: Cid, sealed: &[u8], cause: CapsuleError) -> OpenSnapshotError {
    use age::DecryptError as Decrypt;
    // age never combines a passphrase with other recipients.
    let is_passphrase = sealed.starts_with(b"age-encryption.org/v1\n-> scrypt ");
    match cause {
        CapsuleError::Open(
            OpenError::NoMatchingIdentity | OpenError::Decrypt(Decrypt::NoMatchingKeys),
        ) if is_passphrase => OpenSnapshotError::NoPassphrase { root },
        CapsuleError::Open(OpenError::Decrypt(
            Decrypt::DecryptionFailed | Decrypt::KeyDecryptionFailed,
        )) if is_passphrase => OpenSnapshotError::WrongPassphrase { root },
        cause => OpenSnapshotError::Capsule { root, cause },
    }
}
