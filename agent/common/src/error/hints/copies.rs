//! Hints for copies and their holders.

use holders::copies::{AddressError, Cloud, CopyError, StorageError};

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, NO_HINT, failed, unverified, usage},
};

impl Explain for CopyError {
    fn advice(&self) -> Advice {
        match self {
            Self::Unknown(_) => {
                usage("`souverain copy list` lists the holders, and `souverain copy add` adds one")
            }
            Self::Exists(_) => {
                usage("choose another name; the same address changes the options of the holder")
            }
            Self::NotListed(_) => failed(
                "`souverain list` lists the snapshots, and `souverain pull` completes a partial one",
            ),
            Self::Missing(_) => unverified("try another holder; `souverain copy list` lists them"),
            Self::Kept(_) => {
                failed("the agent or a later `souverain prune` releases the copy after that time")
            }
            Self::Peer(cause) => cause.advice(),

            Self::Store(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::Transfer(cause) => cause.advice(),

            Self::Ipfs(cause) => cause.advice(),

            Self::Log(cause) => cause.advice(),
            Self::Damaged(_) => failed(
                "`souverain copy remove NAME` and `souverain copy add` set the holder up again; its copies stay",
            ),
            Self::Io { cause, .. } => cause.advice(),
            Self::DamagedBlock(_) => {
                unverified("`souverain verify --all --repair` fetches it from a holder")
            }
            Self::Address(cause) => cause.advice(),
            Self::Storage(cause) => cause.advice(),
            Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Peer(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Catalog(cause) => cause.code(),
            Self::Transfer(cause) => cause.code(),
            Self::Ipfs(cause) => cause.code(),
            Self::Log(cause) => cause.code(),
            Self::Io { cause, .. } => cause.code(),
            Self::Address(cause) => cause.code(),
            Self::Storage(cause) => cause.code(),
            Self::Unknown(_) => Some(ErrorCode::NoSuchHolder),
            Self::Exists(_) => Some(ErrorCode::NameTaken),
            Self::NotListed(_) => Some(ErrorCode::NoSuchSnapshot),
            Self::Missing(_) | Self::Damaged(_) | Self::DamagedBlock(_) => Some(ErrorCode::Damaged),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for StorageError {
    fn advice(&self) -> Advice {
        match self {
            Self::Credentials { .. } | Self::NoCredentials(Cloud::S3) => failed(
                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE; or pass `--credentials FILE` with such lines and mode 0600",
            ),
            Self::NoCredentials(Cloud::Google) => failed(
                "set GOOGLE_SERVICE_ACCOUNT_PATH, or GOOGLE_CREDENTIAL_TYPE=metadata for the account of this machine; `--credentials FILE` takes such lines too",
            ),
            Self::NoCredentials(Cloud::Azure) => failed(
                "set AZURE_STORAGE_ACCOUNT_NAME, and AZURE_STORAGE_ACCOUNT_KEY or AZURE_CREDENTIAL_TYPE=managed_identity; `--credentials FILE` takes such lines too",
            ),
            Self::Incomplete(_) => failed(
                "add what is missing, or remove the rest; no other credentials are tried in their place",
            ),
            Self::UnsupportedProfile { .. } => failed(
                "`aws configure export-credentials --format env` prints its keys, for the environment or for `--credentials FILE`",
            ),
            Self::Archived { .. } => failed(
                "restore the archived files, and take the folder out of the lifecycle rules of the bucket",
            ),
            Self::Region(region) => failed(format!("pass `--region {region}`")),
            Self::Endpoint(_) => usage(
                "pass a URL without a user or password, such as `--endpoint https://s3.fr-par.scw.cloud`",
            ),
            Self::Limit(_) => failed("run `souverain copy add` again with `--limit RATE`"),
            Self::Unmounted(_) => failed(
                "mount the disk, or correct the path; `souverain copy add` with the same name and path prepares a new disk",
            ),
            Self::Io { cause, .. } => match cause.advice() {
                Advice { hint: None, .. } => {
                    failed("check the disk, and run the same command again")
                }
                advice => advice,
            },
            Self::WrongKey { .. } => failed(
                "check the credentials and `--region`; keys in variables such as AWS_ACCESS_KEY_ID come before a profile",
            ),
            Self::Denied { .. } => {
                failed("check the credentials, their permissions and `--region`")
            }
            Self::Request { .. } => failed(
                "check the bucket, `--endpoint` and the network, and run the same command again",
            ),
            Self::Clock { .. } => {
                failed("correct the wrong clock: signatures and the dates of locks depend on both")
            }
            Self::NoLock | Self::NoExtension => {
                failed("create a bucket with object lock enabled, or leave out `--keep-at-least`")
            }
            Self::Changed(_) => unverified(
                "the credentials must allow reading; if they do, the holder loses data: use another one",
            ),
            Self::TooManyFiles => failed("pass an address with a longer prefix"),
            Self::Locked(_) | Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Credentials { .. }
            | Self::NoCredentials(_)
            | Self::Incomplete(_)
            | Self::WrongKey { .. } => Some(ErrorCode::LoginRefused),
            Self::Denied { .. } => Some(ErrorCode::PermissionDenied),
            Self::Request { cause, .. } => super::database::code_of_request(&**cause),
            Self::Unmounted(_) => Some(ErrorCode::NoSuchFile),
            Self::Clock { .. } => Some(ErrorCode::WrongClock),
            Self::Changed(_) => Some(ErrorCode::Damaged),
            Self::Io { cause, .. } => cause.code(),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for AddressError {
    fn advice(&self) -> Advice {
        match self {
            Self::Secret => {
                usage("put the credentials into a file of mode 0600, and pass `--credentials FILE`")
            }
            Self::Malformed(_) => usage(
                "write peer:NAME, a path with a slash, s3://BUCKET/PREFIX, gs://…, az://…, kubo:URL, pin:SERVICE or cluster:URL",
            ),
        }
    }
}
