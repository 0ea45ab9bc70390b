//! The findings of a node about a log of rounds, and their meaning at the present time.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use snapshot::clock::now_ms;

use crate::{
    DeliveryError, files,
    format::round::Round,
    periods::time,
    rounds::{
        Replica,
        gossip::{self, Followed},
        reading,
    },
};

/// Time for which an authorised node may lack the leaves of a round.
const PATIENCE_MS: u64 = 3_600_000;

#[derive(Clone, Debug, Serialize)]
pub struct Health {
    pub origin: String,
    /// Index of the newest round.
    pub round: Option<u64>,
    /// Time at which the next round is due.
    pub due: Option<Timestamp>,
    /// Last time at which the server had no later round than this node.
    pub checked: Option<Timestamp>,
    /// Number of tenants. `None` unless the node gets the leaves.
    pub tenants: Option<usize>,
    /// Labels of the tenants whose promise is missed.
    pub missed: Vec<String>,
    pub problem: Option<String>,
    #[serde(skip)]
    pub hint: String,
    #[serde(skip)]
    pub is_forked: bool,
}

/// Stored result of the last look. Times are by the clock of the node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Findings {
    /// Index of the newest round, and the time from which its promise counts.
    pub(super) newest: Option<(u64, u64)>,
    pub(super) looked_ms: u64,
    /// See [`Health::checked`].
    pub(super) checked_ms: Option<u64>,
    /// True once the operator has authorised the node. The operator cannot silence the node by revoking that.
    pub(super) is_auditor: bool,
    pub(super) is_revoked: bool,
    /// Index of the last round whose leaves were judged.
    pub(super) audited: u64,
    pub(super) tenants: Option<usize>,
    /// Labels, each with the time at which its promise is missed unless another round comes.
    pub(super) at_risk: Vec<(String, u64)>,
    /// Reason for which that round is false.
    pub(super) fault: Option<String>,
    /// Number of reported findings about tenants that skipped rounds had.
    pub(super) unaccounted: usize,
    /// Time since which leaves are lacking.
    pub(super) lacking_ms: Option<u64>,
}

/// Returns true if a home follows a log of rounds by its key.
#[must_use]
pub fn watches_any(home: &Path) -> bool {
    watched(home).is_ok_and(|all| !all.is_empty())
}

/// Returns the state of each watched log. Needs no network.
pub fn health(home: &Path) -> Result<Vec<Health>, DeliveryError> {
    let mut all = Vec::new();
    for followed in watched(home)? {
        let replica = Replica::in_home(home, &followed.origin)?;
        let mut health =
            Findings::read(&replica)?.health(followed.origin, newest_round(&replica)?.as_ref());
        // The copy takes no round after a fork, so nothing else is known.
        if replica.fork()?.is_some() {
            health.is_forked = true;
            health.problem = Some(format!(
                "the log of rounds {} is forked: it signed two different histories",
                health.origin
            ));
            health.hint = "`souverain log fork` prints the proof, and `souverain status` how to end this alarm".into();
        }
        if replica.size()? == 0 {
            health.problem = Some(format!(
                "nothing is checked, because no peer has sent the log of rounds {}",
                health.origin
            ));
            health.hint = format!(
                "`souverain sync` asks again; the key must be that of `souverain log vkey --all-tenants`, and `souverain log forget {}` ends the watch",
                health.origin
            );
        }
        all.push(health);
    }
    Ok(all)
}

pub(super) fn watched(home: &Path) -> Result<Vec<Followed>, DeliveryError> {
    let mut all = gossip::followed(home)?;
    all.retain(|one| one.key.is_some());
    Ok(all)
}

pub(super) fn newest_round(replica: &Replica) -> Result<Option<Round>, DeliveryError> {
    replica
        .reader()?
        .as_ref()
        .map_or(Ok(None), reading::newest_round)
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "promises in {}: ", self.origin)?;
        match (&self.problem, self.round, self.due) {
            (Some(problem), ..) => return write!(f, "FAILED: {problem}"),
            (None, None, _) => return f.write_str("no round has arrived yet"),
            (None, Some(_), None) => f.write_str("the operator makes none at present")?,
            (None, Some(_), Some(due)) => write!(f, "the next round is due at {due}")?,
        }
        match self.tenants {
            Some(count) => write!(f, "; tenants checked: {count}"),
            None => f.write_str("; single tenants are not checked"),
        }
    }
}

impl Findings {
    pub(super) fn read(replica: &Replica) -> Result<Self, DeliveryError> {
        Ok(files::read_state(&path(replica))?.unwrap_or_default())
    }

    pub(super) fn write(&self, replica: &Replica) -> Result<(), DeliveryError> {
        files::write_state(&path(replica), self)
    }

    /// Returns the date of the newest round, within the times between which it appeared. So no clock of the operator decides.
    pub(super) fn time_of(&self, newest: &Round) -> u64 {
        let time_ms = match self.newest {
            Some((seq, time_ms)) if seq == newest.seq => time_ms,
            _ => newest
                .time_ms
                .max(self.checked_ms.unwrap_or(self.looked_ms)),
        };
        time_ms.min(now_ms())
    }

    fn health(&self, origin: String, newest: Option<&Round>) -> Health {
        let promising = newest.filter(|round| round.max_age_s > 0);
        let due_ms = promising.map(|round| {
            self.time_of(round)
                .saturating_add(round.max_age_s.saturating_mul(1000))
        });
        let known_ms = self
            .checked_ms
            .filter(|_| self.lacking_ms.is_none())
            .unwrap_or(0);
        let missed = self
            .at_risk
            .iter()
            .filter(|(_, due_ms)| *due_ms <= known_ms);
        let missed = Vec::from_iter(missed.map(|(label, _)| label.clone()));
        let (problem, hint) = self.problem(&origin, due_ms, &missed).unzip();
        Health {
            origin,
            round: newest.map(|round| round.seq),
            due: due_ms.map(time),
            checked: self.checked_ms.map(time),
            tenants: self.tenants,
            missed,
            problem,
            hint: hint.unwrap_or_default(),
            is_forked: false,
        }
    }

    /// Returns the most important problem, and its hint.
    fn problem(
        &self,
        origin: &str,
        due_ms: Option<u64>,
        missed: &[String],
    ) -> Option<(String, String)> {
        let forget = format!(
            "`souverain log forget {origin}` deletes the copy of the log, and ends the watch"
        );
        if let Some(fault) = &self.fault {
            return Some((
                fault.clone(),
                "ask the operator to explain it; this home keeps the signed round and its leaves"
                    .to_owned(),
            ));
        }
        if let Some(due_ms) = due_ms.filter(|due_ms| *due_ms < now_ms()) {
            let due = time(due_ms);
            return Some(if self.checked_ms > Some(due_ms) {
                (
                    format!(
                        "the operator has missed its promise: a round was due at {due}, and its server has none"
                    ),
                    "tell the operator; its next round ends this alarm".to_owned(),
                )
            } else {
                (
                    format!(
                        "a round was due at {due}, but none has arrived: this node is cut off, or the service has stopped"
                    ),
                    format!(
                        "`souverain sync` asks the peers again; if the service has ended, {forget}"
                    ),
                )
            });
        }
        if self.is_revoked {
            return Some((
                "the operator no longer lets this node see the promise to each tenant".to_owned(),
                format!(
                    "ask it for `souverain log auditor add PEER_ID --all-tenants`; if your audit is over, {forget}"
                ),
            ));
        }
        if let Some(first) = missed.first() {
            let all = self.tenants.unwrap_or(0);
            return Some((
                format!(
                    "the operator has missed its promise to {} of {all} tenants, such as {first:.16}",
                    missed.len()
                ),
                format!(
                    "`souverain log deliveries --origin {origin}` prints their periods, with `--until now` also after the last round; a round that delivers to them ends this alarm"
                ),
            ));
        }
        let since_ms = self
            .lacking_ms
            .filter(|since_ms| now_ms().saturating_sub(*since_ms) > PATIENCE_MS)?;
        Some((
            format!(
                "no tenant is checked since {}, because the leaves of new rounds do not arrive",
                time(since_ms)
            ),
            "`souverain sync` asks the server again; if this node can reach it, tell the operator"
                .to_owned(),
        ))
    }
}

fn path(replica: &Replica) -> PathBuf {
    replica.directory().join("watch.json")
}
