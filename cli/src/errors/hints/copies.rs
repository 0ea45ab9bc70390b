//! Hints for copies and their holders.

use agent::copies::{AddressError, CopyError};

use crate::errors::advice::{Advice, Explain, NO_HINT, failed, unverified, usage};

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

            Self::Store(cause) => cause.advice(),
            Self::Catalog(cause) => cause.advice(),
            Self::Transfer(cause) => cause.advice(),

            Self::Log(cause) => cause.advice(),
            Self::Damaged(_) => failed(
                "`souverain copy remove NAME` and `souverain copy add` set the holder up again; its copies stay",
            ),
            Self::Io { cause, .. } => cause.advice(),
            Self::Interrupted => NO_HINT,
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
