//! Hints for errors of deliveries.

use ::delivery::{
    DeliveryError, MirrorError,
    format::{ticket::TicketError, wire::Refusal},
};

use crate::{
    ErrorCode,
    error::advice::{Advice, Explain, LATER_VERSION, NO_HINT, failed, unverified, usage},
};

const NEW_TICKET: &str = "ask the operator for a new ticket";

impl Explain for DeliveryError {
    fn advice(&self) -> Advice {
        match self {
            Self::Home(error) => error.advice(),
            Self::Store(error) => error.advice(),
            Self::Catalog(error) => error.advice(),
            Self::Transfer(error) => error.advice(),
            Self::Log(error) => error.advice(),
            Self::Bundle(error) => error.advice(),
            Self::Recipients(error) => error.advice(),
            Self::Erasures(error) => error.advice(),
            Self::Copy(error) => error.advice(),
            Self::Start(error) => error.advice(),
            Self::Io { cause, .. } => cause.advice(),
            Self::Ticket(TicketError::LaterVersion) => failed(LATER_VERSION),
            Self::Ticket(_) => usage(
                "pass the whole output of `souverain tenant invite`, as in `souverain subscribe TICKET_FILE`",
            ),
            Self::Damaged(_) => failed("correct the file, or restore it from a backup"),
            Self::NotAllowed { hint, .. } => failed(*hint),
            Self::UnknownFingerprint(_) => {
                failed("`souverain tenant list` prints the fingerprints")
            }
            Self::Unreachable(_) => failed(
                "try again later; `souverain subscribe --address ADDRESS` names another way to the server",
            ),
            Self::Refused(refusal) => advice_on(*refusal),
            Self::Mirror(MirrorError::Invalid(_)) => unverified(
                "nothing of it was accepted; `souverain subscribe --from MIRROR` adds another mirror",
            ),
            Self::Mirror(MirrorError::Damaged(_)) => unverified(
                "wait for the operator's next round, or add another mirror; `souverain recover --from HOLDER` reads the deliveries without this file",
            ),
            Self::Mirror(MirrorError::WrongKey) => failed(
                "pass a current key of the tenant to `souverain subscribe --from MIRROR --identity FILE`, or run `souverain subscribe --confirm FINGERPRINT` on a node that is the mirror; if the key is right, the mirror is damaged; without the log, `souverain recover` reads a holder",
            ),
            Self::Mirror(MirrorError::NoLog) => failed(
                "check the mirror, and that `--vkey` is the key of the tenant's own log, not that for `--all-tenants`; a Kubo peer also needs `--from ipfs://CID`; without the log, `souverain recover` reads a holder",
            ),
            Self::Mirror(_) => failed(
                "check the mirror, or add another one with `souverain subscribe --from MIRROR`; a Kubo peer also needs `--from ipfs://CID`; without the log, `souverain recover` reads a holder",
            ),
            Self::Invalid(_) | Self::Round(_) => {
                unverified("nothing of it was accepted; tell the operator")
            }
            Self::FalseRound { .. } => {
                unverified("keep the file, and ask the operator to explain that round")
            }
            Self::FalseBundle(_) => {
                unverified("the file is cut off or altered; ask the operator for another")
            }
            Self::Forked => unverified(
                "`souverain log fork` prints the proof; earlier deliveries stay, and new ones need a new log and a ticket for it",
            ),
            Self::RolledBack { .. } => unverified(
                "tell the operator, who may have restored an old backup; `souverain log bundle --origin NAME FILE` writes the missing entries",
            ),
            Self::Statement(_) | Self::Seal(_) | Self::Random | Self::Interrupted => NO_HINT,
        }
    }

    fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Home(error) => error.code(),
            Self::Store(error) => error.code(),
            Self::Catalog(error) => error.code(),
            Self::Transfer(error) => error.code(),
            Self::Log(error) => error.code(),
            Self::Bundle(error) => error.code(),
            Self::Recipients(error) => error.code(),
            Self::Erasures(error) => error.code(),
            Self::Copy(error) => error.code(),
            Self::Start(error) => error.code(),
            Self::Io { cause, .. } => cause.code(),
            Self::Ticket(TicketError::LaterVersion) => Some(ErrorCode::LaterVersion),
            Self::Damaged(_) | Self::FalseBundle(_) | Self::Refused(Refusal::Damaged) => {
                Some(ErrorCode::Damaged)
            }
            Self::NotAllowed { .. } => Some(ErrorCode::Conflict),
            Self::UnknownFingerprint(_) => Some(ErrorCode::NotFound),
            Self::Unreachable(_) => Some(ErrorCode::Unreachable),
            Self::Refused(
                Refusal::Unknown | Refusal::Expired | Refusal::Revoked | Refusal::Used,
            ) => Some(ErrorCode::TicketRefused),
            Self::Refused(Refusal::Busy) => Some(ErrorCode::Busy),
            Self::Refused(Refusal::Gone) => Some(ErrorCode::NoSuchSnapshot),
            Self::Refused(Refusal::Recipients) => Some(ErrorCode::InvalidKey),
            Self::Mirror(error) => Some(match error {
                MirrorError::Unreachable(_) => ErrorCode::Unreachable,
                MirrorError::NoLog | MirrorError::Lacks(_) => ErrorCode::NotFound,
                MirrorError::WrongKey => ErrorCode::WrongKey,
                MirrorError::Invalid(_) | MirrorError::Damaged(_) => ErrorCode::Damaged,
            }),
            Self::Forked => Some(ErrorCode::LogForked),
            Self::RolledBack { .. } => Some(ErrorCode::LogBehind),
            Self::Interrupted => Some(ErrorCode::Interrupted),
            _ => None,
        }
    }
}

fn advice_on(refusal: Refusal) -> Advice {
    failed(match refusal {
        Refusal::Unknown => {
            "ask the operator for a new ticket; if `souverain status` then still lists the old subscription, `souverain subscribe --cancel --name FINGERPRINT` ends it"
        }
        Refusal::Expired | Refusal::Revoked => NEW_TICKET,
        Refusal::Used => {
            "if that was not you, somebody else has the ticket: tell the operator at once, who got an alert"
        }
        Refusal::Pending => "`souverain status` says who can confirm it",
        Refusal::NotPending => {
            "`souverain status` on the new node prints its fingerprint; no node can confirm its own"
        }
        Refusal::Recipients => {
            "recipients.txt can have up to 16 keys of age or SSH, without plugins; a tenant's keys are all post-quantum, or none is: `souverain init --post-quantum` makes a new home with such a key"
        }
        Refusal::TooMany => "the operator can end some with `souverain tenant revoke`",
        Refusal::Malformed => "ask the operator to upgrade the server",
        Refusal::Gone | Refusal::Damaged => "ask the operator for a new delivery",
        Refusal::Busy | Refusal::Failed => "try again later; if it stays so, tell the operator",
    })
}
