//! Hints for the audit log, and for evidence about logs.

use protocol::{
    log::{
        bundle::BundleError, checkpoint::CheckpointError, fork::ForkError, policy::PolicyError,
        proof::ProofError,
    },
    note::NoteError,
};
use store::StoreError;
use tlog::{
    ArchiveLogError, BundleFileError, ForgetError, LogError, PolicyFileError, ProveError,
    PublishLogError, SourceError, VerifyError, details::DetailsError,
};

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, LATER_VERSION, NO_HINT, failed, unverified, usage},
};

const DAMAGED_EVIDENCE: &str = "the file is damaged or was changed: ask for another copy";
const DAMAGED_COPY: &str = "this copy is damaged or was changed: check another copy, and keep this one until you know the cause";
const OTHER_LOG: &str = "check that the key belongs to this log: `souverain log vkey` prints it on the node that writes the log, and with `--all-tenants` that of all tenants";
const OTHER_KEY: &str = "if the log changed its key, use the key that the log had when the file was made, or ask for a new file";
const LOG_DAMAGED: &str = "make a copy of the home, then run `souverain log verify` to find the damaged entry; restore the folder `log` from \
                           a backup only if no other node has later entries of this log";

impl Explain for LogError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            Self::Key(cause) => cause.advice(),
            Self::Details(cause) => cause.advice(),
            Self::Federation(cause) => cause.advice(),
            Self::Policy(PolicyFileError::Policy { error, .. }) => error.advice(),
            Self::Policy(PolicyFileError::Read { cause, .. }) | Self::NotWritable { cause } => {
                cause.advice()
            }
            Self::Chain(_) | Self::Keys { .. } | Self::Entry { .. } | Self::Checkpoint(_) => {
                unverified(LOG_DAMAGED)
            }
            Self::Behind { .. } => unverified(
                "if this home was restored from an older backup, start `souverain agent run`, which fetches the missing entries from members of the federation, or restore the latest copy of the home. Otherwise, somebody else uses the key of this log. Until this is resolved, this home cannot sign log entries",
            ),
            Self::Copied => unverified(
                "start `souverain agent run`, and wait until a member of the federation or a witness can be reached. To continue offline, delete the file `log/own/created` in the home, but only if you are sure that no later copy of the home was ever used: otherwise, this forks the log permanently, and others can prove it",
            ),
            Self::Paused => unverified(
                "in the home of the server, `souverain tenant confirm-restore` lists the subscribers, and lets the deliveries continue",
            ),
            Self::Forked { .. } => unverified(
                "this log cannot be continued: `souverain log fork FILE` verifies the proof, and `souverain --home NEW init` creates a home with a new log",
            ),
            Self::OtherKey { .. } => {
                failed("restore the file `log-N.key` of this number from a backup of the home")
            }
            Self::ClaimedNewer { .. } | Self::ClaimedFork { .. } => unverified(
                "the witness gives no proof, so it may be wrong. If this home was restored from an older backup, start `souverain agent run`, which fetches the missing entries from members of the federation, or restore the latest copy of the home. Otherwise, ask the witness again with `souverain log cosign`, or remove it from the policy with `souverain log policy FILE`. Until this is resolved, this home cannot sign log entries",
            ),
            Self::NoKey { .. } => failed(
                "restore the file `log-N.key` of this number from a backup of the home; if it is lost, replace it with `souverain log key recover`",
            ),
            Self::NoRecovery { .. } | Self::OtherRecovery => {
                failed("pass the recovery key that you keep offline with `--recovery-file FILE`")
            }
            Self::Missing => failed(
                "put the folder `log` of the home back from a backup; or, to begin a new log, move all files `log-*.key` out of the home",
            ),
            Self::Empty => failed("the first operation that changes the home creates the log"),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Key(cause) => cause.code(),
            Self::Details(cause) => cause.code(),
            Self::Federation(cause) => cause.code(),
            Self::Policy(PolicyFileError::Policy { error, .. }) => error.code(),
            Self::Policy(PolicyFileError::Read { cause, .. }) | Self::NotWritable { cause } => {
                cause.code()
            }
            Self::Chain(_)
            | Self::Keys { .. }
            | Self::Entry { .. }
            | Self::Checkpoint(_)
            | Self::Missing => Some(ErrorCode::Damaged),
            Self::Behind { .. } | Self::Copied | Self::Paused | Self::ClaimedNewer { .. } => {
                Some(ErrorCode::LogBehind)
            }
            Self::Forked { .. } => Some(ErrorCode::LogForked),
            Self::OtherKey { .. } | Self::OtherRecovery => Some(ErrorCode::WrongKey),
            Self::NoKey { .. } | Self::NoRecovery { .. } => Some(ErrorCode::MissingKey),
            _ => None,
        }
    }
}

impl Explain for DetailsError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(cause) => cause.advice(),
            Self::Recipients(cause) => cause.advice(),
            Self::Seal(cause) => cause.advice(),
            Self::Home(cause) => cause.advice(),
            Self::Write { cause, .. } | Self::Io { cause, .. } => cause.advice(),
            Self::Damaged { .. } => {
                unverified("restore them from a backup of the home, or ask an auditor for them")
            }
            Self::Open { .. } => {
                failed("pass `--identity FILE` with the identity of one of their recipients")
            }
            Self::Detail(_) | Self::Missing { .. } => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Recipients(cause) => cause.code(),
            Self::Seal(cause) => cause.code(),
            Self::Home(cause) => cause.code(),
            Self::Write { cause, .. } | Self::Io { cause, .. } => cause.code(),
            Self::Damaged { .. } => Some(ErrorCode::Damaged),
            Self::Open { .. } => Some(ErrorCode::WrongKey),
            Self::Missing { .. } => Some(ErrorCode::NotFound),
            _ => None,
        }
    }
}

impl Explain for ForgetError {
    fn advice(&self) -> Advice {
        match self {
            Self::Followed(_) => failed("stop following it first, with `souverain peer remove`"),
            Self::Unknown(_) => failed(
                "`souverain peer list` lists the logs that this home follows, and `souverain log fork` the fork proofs that it has",
            ),
            Self::Log(cause) => cause.advice(),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Log(cause) => cause.code(),
            Self::Unknown(_) => Some(ErrorCode::NotFound),
            _ => None,
        }
    }
}

impl Explain for ArchiveLogError {
    fn advice(&self) -> Advice {
        match self {
            Self::Log(cause) => cause.advice(),
            Self::Details(cause) => cause.advice(),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Log(cause) => cause.code(),
            Self::Details(cause) => cause.code(),
            _ => None,
        }
    }
}

impl Explain for PublishLogError {
    fn advice(&self) -> Advice {
        match self {
            Self::Log(cause) => cause.advice(),
            Self::Store(cause) => cause.advice(),
            Self::Sharing(cause) => cause.advice(),
            Self::Tile(_) | Self::Build(_) => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Log(cause) => cause.code(),
            Self::Store(cause) => cause.code(),
            Self::Sharing(cause) => cause.code(),
            _ => None,
        }
    }
}

impl Explain for ProveError {
    fn advice(&self) -> Advice {
        match self {
            Self::Log(cause) => cause.advice(),
            Self::Proof(cause) => cause.advice(),
            Self::NoAction { .. } => failed("`souverain log show --about CID` lists the entries"),
            Self::NotFound { .. } | Self::Beyond { .. } => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Log(cause) => cause.code(),
            Self::Proof(cause) => cause.code(),
            Self::NoAction { .. } | Self::NotFound { .. } | Self::Beyond { .. } => {
                Some(ErrorCode::NotFound)
            }
        }
    }
}

impl Explain for SourceError {
    fn advice(&self) -> Advice {
        match self {
            Self::Store(StoreError::Damaged { .. }) => unverified(DAMAGED_COPY),
            Self::Store(cause) => cause.advice(),
            Self::Blocks(cause) => cause.advice(),
            Self::Io { cause, .. } | Self::Threads(cause) => cause.advice(),
            _ => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Store(cause) => cause.code(),
            Self::Blocks(cause) => cause.code(),
            Self::Io { cause, .. } | Self::Threads(cause) => cause.code(),
            _ => None,
        }
    }
}

impl Explain for VerifyError {
    fn advice(&self) -> Advice {
        match self {
            Self::Source(cause) => cause.advice(),
            Self::OtherLog { .. } | Self::Checkpoint(CheckpointError::OtherOrigin { .. }) => {
                unverified(OTHER_LOG)
            }
            Self::OtherKey { .. } | Self::OtherCheckpointKey { .. } => unverified(OTHER_KEY),
            Self::Interrupted => NO_HINT,
            _ => unverified(DAMAGED_COPY),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Source(cause) => cause.code(),
            Self::OtherLog { .. } | Self::OtherKey { .. } | Self::OtherCheckpointKey { .. } => {
                Some(ErrorCode::WrongKey)
            }
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

impl Explain for ProofError {
    fn advice(&self) -> Advice {
        match self {
            Self::Malformed { .. } | Self::TooLong => {
                unverified("pass a file that `souverain log prove` wrote")
            }
            Self::Checkpoint(CheckpointError::Note(NoteError::Unsigned(_))) => unverified(
                "a proof is checked with the key that the log had when the proof was made: if the log changed its key, pass that \
                 one, or ask for a new proof from `souverain log prove`",
            ),
            Self::Checkpoint(CheckpointError::OtherOrigin { .. }) => unverified(OTHER_LOG),
            Self::Policy(cause) => cause.advice(),
            _ => unverified(DAMAGED_EVIDENCE),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Policy(cause) => cause.code(),
            _ => None,
        }
    }
}

impl Explain for BundleFileError {
    fn advice(&self) -> Advice {
        match self {
            Self::Log(cause) => cause.advice(),
            Self::Bundle(cause) => cause.advice(),
            Self::Details(cause) => cause.advice(),
            Self::Write(cause) | Self::Read { cause, .. } => cause.advice(),
            Self::Range { .. } => usage("choose fewer entries with `--from N` and `--to N`"),
            Self::Car(_) | Self::Block { .. } | Self::Entry { .. } | Self::CutOff { .. } => {
                unverified(DAMAGED_EVIDENCE)
            }
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Log(cause) => cause.code(),
            Self::Bundle(cause) => cause.code(),
            Self::Details(cause) => cause.code(),
            Self::Write(cause) | Self::Read { cause, .. } => cause.code(),
            Self::Car(_) | Self::Block { .. } | Self::Entry { .. } | Self::CutOff { .. } => {
                Some(ErrorCode::Damaged)
            }
            _ => None,
        }
    }
}

impl Explain for BundleError {
    fn advice(&self) -> Advice {
        match self {
            Self::LaterVersion { .. } => failed(LATER_VERSION),
            Self::OtherLog { .. } => unverified(OTHER_LOG),
            Self::OtherKey { .. } => unverified(OTHER_KEY),
            Self::Policy(cause) => cause.advice(),
            _ => unverified(DAMAGED_EVIDENCE),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Policy(cause) => cause.code(),
            Self::LaterVersion { .. } => Some(ErrorCode::LaterVersion),
            Self::OtherLog { .. } | Self::OtherKey { .. } => Some(ErrorCode::WrongKey),
            _ => None,
        }
    }
}

impl Explain for ForkError {
    fn advice(&self) -> Advice {
        unverified("the file does not prove a fork; ask for another copy")
    }
}

impl Explain for PolicyError {
    fn advice(&self) -> Advice {
        match self {
            Self::TooLong | Self::Line { .. } | Self::Key { .. } | Self::NoQuorum => {
                usage("write the policy in the format of c2sp.org/tlog-policy")
            }
            _ => unverified(
                "ask the log's owner for a checkpoint that enough witnesses have cosigned",
            ),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::TooLong | Self::Line { .. } | Self::Key { .. } | Self::NoQuorum => {
                Some(ErrorCode::InvalidSettings)
            }
            _ => None,
        }
    }
}

impl Explain for PolicyFileError {
    fn advice(&self) -> Advice {
        match self {
            Self::Read { .. } => {
                failed("pass a file with a policy in the format of c2sp.org/tlog-policy")
            }
            Self::Write { cause, .. } => cause.advice(),
            Self::Policy { error, .. } => error.advice(),
            Self::NotText { .. } => usage("save the file as UTF-8"),
            Self::Url { .. } => usage(
                "write a witness as `witness NAME VKEY URL`; the URL is the part before /add-checkpoint, or for `--all-tenants` a multiaddr that ends in /p2p/ID",
            ),
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Write { cause, .. } => cause.code(),
            Self::Policy { error, .. } => error.code(),
            Self::NotText { .. } | Self::Url { .. } => Some(ErrorCode::InvalidSettings),
            _ => None,
        }
    }
}
