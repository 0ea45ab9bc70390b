//! The place of a subscription in the log of rounds, as its last check found it.

use std::{collections::BTreeMap, path::Path};

use serde::{Deserialize, Serialize};

use super::{Trouble, fresh::Claims};
use crate::{DeliveryError, Finding, format::round::Summary, periods::time, replica::Replica};

/// Result of the checks so far. Times are by the clock of the node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Standing {
    /// Key of the log of rounds that the tenant's log names.
    pub log: Option<String>,
    /// Origins of those that it named before.
    pub former: Vec<String>,
    /// Label of the tenant, as an auditor sees it.
    pub label: Option<String>,
    /// Index of the newest round with a true leaf.
    pub round: Option<u64>,
    /// Number of the tenant's entries that this leaf covers.
    pub covered: u64,
    /// Reason for which the newest round fails the check.
    pub fault: Option<String>,
    /// Index of the last round that appeared long after its date.
    pub misdated: Option<u64>,
    /// Facts of the covered entries, so that a check reads only new ones.
    pub(crate) summary: Summary,
    /// Oldest sight of entries that no round covers.
    pub(crate) uncovered: Option<Sight>,
    /// Oldest sight of a delivery that is in no round.
    pub(crate) unproven: Option<Sight>,
    /// Newest round of a server that has declared a restore.
    pub(crate) restored: Option<u64>,
    /// True while the server declares that restore, and has no later round.
    pub is_held: bool,
    /// First of the newest rounds that say that the tenant was removed.
    pub(crate) removed: Option<u64>,
    /// Number of reported receipts whose signers never subscribed.
    pub(crate) strangers: usize,
    pub(crate) last: Option<Sight>,
    /// Short promises, by plan.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) fresh: BTreeMap<String, Claims>,
    /// Start of the last attempt to sync under a short promise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) attempt_ms: Option<u64>,
    /// Start of the agent's last attempt, unless a timer has taken its place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) agent_ms: Option<u64>,
}

/// Sizes of both logs, as the server itself showed them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sight {
    pub(crate) time_ms: u64,
    pub(crate) entries: u64,
    pub(crate) rounds: u64,
    /// True if the server may have lacked rounds. One of these is older than the sight, although its index is higher.
    #[serde(default)]
    pub(crate) is_behind: bool,
}

impl Standing {
    #[must_use]
    pub fn origin(&self) -> Option<&str> {
        self.log.as_ref()?.split('+').next()
    }

    /// Returns the origin of a log of rounds of which the home has two histories.
    pub fn forked(&self, home: &Path) -> Result<Option<&str>, DeliveryError> {
        for origin in self
            .origin()
            .into_iter()
            .chain(self.former.iter().map(String::as_str))
        {
            if Replica::in_home(home, origin)?.fork()?.is_some() {
                return Ok(Some(origin));
            }
        }
        Ok(None)
    }

    /// Describes the deliveries that wait for a round because of a restore.
    #[must_use]
    pub fn delay(&self, tenant: &str) -> Option<String> {
        let since = self.unproven.filter(|sight| sight.entries > self.covered)?;
        (self.is_held && self.fault.is_none()).then(|| format!("the server says that it was restored, and shows no round with the deliveries for {tenant} since {}", time(since.time_ms)))
    }

    /// Describes a fault of the rounds. `forked` is the result of [`Standing::forked`].
    #[must_use]
    pub fn finding(&self, tenant: &str, forked: Option<&str>) -> Option<Finding<Trouble>> {
        if let Some(origin) = forked {
            let text = "the operator's log of rounds is forked: it signed two different histories";
            let hint = format!(
                "deliveries still arrive. `souverain log fork` prints the proof for the operator and its auditors; once the operator has begun a new log, `souverain log forget {origin}` ends this alarm"
            );
            return Some(Finding::new(Trouble::RoundsForked, text, hint));
        }

        let fault = self.fault.as_ref()?;
        Some(Finding::new(
            Trouble::FalseRound,
            format!("the operator's auditors do not see the true log of {tenant}: {fault}"),
            "deliveries still arrive. Tell the operator and its auditors; a correct round ends this alarm",
        ))
    }
}
