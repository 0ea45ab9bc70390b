//! Records of a hosted home: the reasons for its pause, and the evidence that the operator has overruled.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use store::log::LogReader;
use tlog::{LogError, excerpt::Excerpt, hosted};

use crate::{DeliveryError, Fingerprint, files};

const OVERRULED_FILE: &str = "overruled.json";
/// Maximum number of checkpoints that a pause remembers.
const CHECKPOINTS_MAX: usize = 256;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Pause {
    /// Identity of the log's files. A backup of a paused home has another identity, which invalidates the
    /// recorded answers and the confirmation.
    identity: String,
    /// Size of the log when the pause began.
    pub(crate) from: u64,
    /// Size of the longest copy that a node, the bucket or a bundle has proven.
    pub(crate) proven: u64,
    /// Roots of the checkpoints of these proofs.
    pub(crate) checkpoints: BTreeSet<String>,
    pub(crate) is_forked: bool,
    /// Node whose unproven claim began the pause.
    pub(crate) claimant: Option<String>,
    /// Log size that each node claims to have.
    pub(crate) heard: BTreeMap<String, u64>,
    pub(crate) has_read_bucket: bool,
    /// Holders whose mirrors could not be read at the last attempt.
    pub(crate) unread_mirrors: BTreeSet<String>,
    /// Holder whose later copy began the pause.
    pub(crate) holder: Option<String>,
    pub(crate) rival: Option<Rival>,
    /// Subscribers of the restored account that have been removed again.
    pub(crate) revoked: BTreeSet<Fingerprint>,
    pub(crate) is_confirmed: bool,
    /// Token that confirmed the restore.
    pub(crate) actor: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    Older,
    Forked,
    Copy,
    Claim,
    Holder,
    Rival(Rival),
}

/// Finding at a holder that no returned entry mends, so that a confirmation needs force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Rival {
    Successor,
    LaterState,
}

/// Evidence that the operator has overruled, and that must not pause the home again.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Overruled {
    /// Nodes whose unproven claims are ignored.
    pub(crate) nodes: BTreeSet<String>,
    /// Time up to which removals of the tenant do not count.
    pub(crate) taken_back_ms: u64,
    pub(crate) checkpoints: BTreeSet<String>,
}

impl Pause {
    /// Reads the recorded pause. Without a valid record, returns a new pause that begins now.
    pub(crate) fn read(home: &Path) -> Result<Self, DeliveryError> {
        let _visit = files::visit(home)?;
        let identity = hosted::log_identity(home)?;
        match files::read_state::<Self>(&hosted::pause_file(home)) {
            Ok(Some(pause)) if pause.identity == identity => Ok(pause),
            Ok(_) | Err(DeliveryError::Damaged(_)) => Ok(Self {
                identity,
                from: own_log(home)?.head().size,
                ..Self::default()
            }),
            Err(error) => Err(error),
        }
    }

    /// Pauses the home durably.
    pub(crate) fn write(&self, home: &Path) -> Result<(), DeliveryError> {
        let path = hosted::pause_file(home);
        if files::read_state::<Self>(&path).is_ok_and(|old| old.as_ref() == Some(self)) {
            return Ok(());
        }
        let _lease = hosted::lease_pause_file(home)?;
        files::write_state(&path, self)
    }

    pub(crate) fn hear(&mut self, node: &str, size: u64) {
        let known = self.heard.entry(node.to_owned()).or_default();
        *known = size.max(*known);
    }

    pub(crate) fn remember(&mut self, excerpt: &Excerpt) {
        if self.checkpoints.len() < CHECKPOINTS_MAX {
            self.checkpoints.insert(HEXLOWER.encode(excerpt.root()));
        }
    }

    pub(crate) fn reason(&self, home: &Path) -> Result<Reason, DeliveryError> {
        Ok(if self.is_forked {
            Reason::Forked
        } else if let Some(rival) = self.rival {
            Reason::Rival(rival)
        } else if self.proven == 0 && hosted::is_copied(home)? {
            Reason::Copy
        } else if self.proven == 0 && self.claimant.is_some() {
            Reason::Claim
        } else if self.proven == 0 && self.holder.is_some() {
            Reason::Holder
        } else {
            Reason::Older
        })
    }
}

impl Reason {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::Rival(rival) => rival.text(),
            Self::Older => "the home went back in time",
            Self::Forked => "the tenant has another history of the log than its home",
            Self::Copy => "the home is a copy, and may be out of date",
            Self::Holder => "a holder has a later delivery than the home",
            Self::Claim => "a subscriber claims a longer log, without a proof",
        }
    }
}

impl Rival {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::Successor => "a successor has replaced this server",
            Self::LaterState => "a holder has a later state than the recovered one",
        }
    }

    pub(crate) fn hint(self) -> &'static str {
        match self {
            Self::Successor => {
                "stop this server, and use its successor: two servers fork the logs. If the successor is lost too, recover it into empty directories. Only if that is impossible, run `souverain tenant confirm-restore --force`"
            }
            Self::LaterState => {
                "recover from another holder, into empty directories: this state can lack revocations and erasures. If no later state is intact, run `souverain tenant confirm-restore --force`, and repeat those changes before the next run"
            }
        }
    }
}

impl Overruled {
    pub(crate) fn read(home: &Path) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&files::path(home, OVERRULED_FILE))?.unwrap_or_default())
    }

    pub(crate) fn write(&self, home: &Path) -> Result<(), DeliveryError> {
        files::write_state(&files::path(home, OVERRULED_FILE), self)
    }

    pub(crate) fn covers(&self, excerpt: &Excerpt) -> bool {
        self.checkpoints.contains(&HEXLOWER.encode(excerpt.root()))
    }
}

pub(crate) fn own_log(home: &Path) -> Result<LogReader, DeliveryError> {
    Ok(tlog::open_own(home)?.ok_or(LogError::Empty)?)
}
