//! A subscriber's check that the rounds say about its log what the log says.
//!
//! A delivery arrives before its round ends, so a leaf can be older than the log. No clock of the operator decides how much: a round
//! must cover all that the node held before the round ahead of it existed.

use std::path::Path;

use protocol::log::{keys::Validity, tree};
use serde_bytes::ByteBuf;
use store::log::{BUNDLE_WIDTH, LogReader};
use tlog::now_ms;

use super::{Replica, claims, coverage, reading};
use crate::{
    DeliveryError, TenantLog,
    client::{Client, unexpected},
    follow,
    format::{
        round::{LeafOutcome, LeafProof, Part, ProvenLeaf, Summary},
        wire::{Answer, Ask, Refusal},
    },
    periods::time,
    subscription::{Sight, Standing, Subscription},
};

/// Minimum time for which a delivery may be in no round. The round of the next night covers one whose run was killed.
const PATIENCE_MIN_MS: u64 = 26 * 3_600_000;

/// Difference between two clocks above which the date of a round is reported.
const SKEW_MAX_MS: u64 = 3_600_000;

/// News for the tenant that accuses nobody.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    Replaced(String),
    Stranger(String),
    Misdated(String),
    Unproven(String),
    Weakened(String),
}

/// Answers of a server or a mirror.
struct Shown {
    /// Size of the log of rounds, and index of its newest round, before the proof was made.
    rounds: u64,
    newest: u64,
    proof: Option<ByteBuf>,
    is_behind: bool,
    /// True if the server itself says that it is behind.
    is_restored: bool,
}

struct Check<'a> {
    home: &'a Path,
    subscription: &'a Subscription,
    client: &'a Client,
    history: &'a TenantLog,
    replica: Replica,
    standing: Standing,
    notices: Vec<Notice>,
}

/// Updates the copy of the log of rounds, and checks the newest leaf. [`Standing::finding`] has the result.
pub fn check(
    home: &Path,
    subscription: &mut Subscription,
    client: &Client,
    log: &LogReader,
    history: &TenantLog,
) -> Result<Vec<Notice>, DeliveryError> {
    let Some(key) = history.rounds.last() else {
        return Ok(Vec::new());
    };
    let mut notices = Vec::new();
    let mut former = Vec::from_iter(history.rounds.iter().map(|one| one.name().to_owned()));
    former.dedup();
    former.pop();
    let mut standing = subscription.standing.clone();
    if standing.former != former {
        standing = Standing {
            former,
            ..Standing::default()
        };
        notices.push(Notice::Replaced(format!("the operator has moved {} to another log of rounds; ask why, and whether its auditors and witnesses have the key {key}", subscription.tenant)));
    }
    standing.log = Some(key.to_string());
    let mut check = Check {
        home,
        subscription,
        client,
        history,
        replica: Replica::in_home(home, key.name())?,
        standing,
        notices,
    };
    check.run(log)?;
    let Check {
        standing, notices, ..
    } = check;
    subscription.standing = standing;
    Ok(notices)
}

/// Offers the rounds to a server that does not serve the tenant, because it may have been restored.
pub fn give_back(home: &Path, subscription: &Subscription, client: &Client) {
    if let Some(origin) = subscription.standing.origin()
        && let Err(error) =
            Replica::in_home(home, origin).and_then(|replica| exchange(&replica, client))
    {
        tracing::debug!(%error, "cannot return rounds to the server");
    }
}

impl Check<'_> {
    fn run(&mut self, log: &LogReader) -> Result<(), DeliveryError> {
        let time_ms = now_ms();
        let label = reading::label(self.replica.origin(), log)?;
        self.standing.label = Some(label.to_string());
        let Shown {
            rounds,
            newest,
            proof,
            is_behind,
            is_restored,
        } = match self.ask() {
            // An earlier release, or a server that has another log of rounds by now.
            Err(DeliveryError::Refused(Refusal::Malformed | Refusal::Gone | Refusal::Failed)) => {
                Shown {
                    rounds: 0,
                    newest: self.newest()?,
                    proof: None,
                    is_behind: true,
                    is_restored: false,
                }
            }
            asked => asked?,
        };
        self.forget_revoked()?;
        let leaf = proof
            .map(|bytes| LeafProof::parse(&bytes)?.open(&label))
            .transpose();
        let leaf = leaf.map(|leaf| leaf.filter(|leaf| leaf.round.seq >= newest));
        self.check_receipts();
        if !self.client.is_at_server() {
            return leaf
                .ok()
                .flatten()
                .map_or(Ok(()), |leaf| self.judge_at_mirror(&leaf, log));
        }
        let is_expected = self.standing.round.is_some() || self.owed(newest) > 0;
        match &leaf {
            Err(error) => self.standing.fault = Some(error.to_string()),
            Ok(Some(leaf)) => self.standing.fault = self.judge(leaf, log)?,
            Ok(None) if is_expected && !is_behind => {
                self.standing.fault = Some(format!(
                    "the server does not show that it is in round {newest}"
                ));
            }
            Ok(None) => {}
        }
        if !is_behind {
            self.check_dates()?;
        }
        let sight = Sight {
            time_ms,
            entries: log.head().size,
            rounds,
            is_behind,
        };
        self.standing.last = (!is_behind).then_some(sight);
        // A server that is behind can get rounds back, but it cannot prove them.
        let sights = [self.standing.uncovered, (rounds > 0).then_some(sight)];
        self.standing.uncovered = sights
            .into_iter()
            .flatten()
            .find(|one| one.entries > self.standing.covered);
        self.check_delay(newest, sight, is_behind, is_restored);
        Ok(())
    }

    /// Counts only what the operator has signed about entries that the node has. A mirror ends no alarm.
    fn judge_at_mirror(&mut self, leaf: &ProvenLeaf, log: &LogReader) -> Result<(), DeliveryError> {
        if self.standing.fault.is_none() && leaf.size <= log.head().size && self.is_signed(leaf)? {
            self.standing.fault = self.judge(leaf, log)?;
        }
        Ok(())
    }

    /// Reports a receipt of a stranger. Auditors see no signers, and would count it.
    fn check_receipts(&mut self) {
        let TenantLog {
            deliveries,
            subscribers,
            ..
        } = self.history;
        let signers = deliveries
            .iter()
            .flat_map(|one| &one.receipts)
            .map(|receipt| &receipt.node);
        let strangers =
            Vec::from_iter(signers.filter(|node| subscribers.iter().all(|one| one.node != **node)));
        // Thinned deliveries take their receipts out of the history.
        self.standing.strangers = self.standing.strangers.min(strangers.len());
        if let Some(node) = strangers.get(self.standing.strangers) {
            self.standing.strangers = strangers.len();
            self.notices.push(Notice::Stranger(format!("the operator's log has a receipt of {node}, which never subscribed; tell its auditors")));
        }
    }

    fn ask(&self) -> Result<Shown, DeliveryError> {
        exchange(&self.replica, self.client)?;
        let rounds = self.replica.size()?;
        let newest = self.newest()?;
        let Answer::Leaf { proof, behind } = self.client.ask(Ask::Leaf {
            rounds: self.replica.origin().to_owned(),
        })?
        else {
            return Err(unexpected());
        };
        let is_later = proof
            .as_ref()
            .is_some_and(|proof| LeafProof::is_later(proof));
        Ok(Shown {
            rounds,
            newest,
            proof: proof.filter(|_| !is_later),
            is_behind: behind || is_later,
            is_restored: behind,
        })
    }

    fn newest(&self) -> Result<u64, DeliveryError> {
        let round = self
            .replica
            .reader()?
            .as_ref()
            .map(reading::newest_round)
            .transpose()?;
        Ok(round.flatten().map_or(0, |round| round.seq))
    }

    /// Forgets the accepted leaf if its round is revoked: an earlier round is the newest again, and covers less.
    fn forget_revoked(&mut self) -> Result<(), DeliveryError> {
        if let (Some(seq), Some(rounds)) = (self.standing.round, self.replica.reader()?)
            && seq < rounds.head().size
            && is_revoked(&rounds, seq)?
        {
            self.standing.round = None;
            self.standing.covered = 0;
            self.standing.summary = Summary::default();
        }
        Ok(())
    }

    /// Returns the number of entries that a round must cover. The first one after a sight may have begun before it.
    fn owed(&self, round: u64) -> u64 {
        self.standing
            .uncovered
            .filter(|sight| round > sight.rounds)
            // A mirror can still prove a round that a restore has taken from the server.
            .filter(|sight| self.client.is_at_server() || !sight.is_behind)
            .map_or(0, |sight| sight.entries)
    }

    /// Returns the fault of a leaf. Accepts one that has none.
    fn judge(
        &mut self,
        leaf: &ProvenLeaf,
        log: &LogReader,
    ) -> Result<Option<String>, DeliveryError> {
        let seq = leaf.round.seq;
        if !self.is_signed(leaf)? {
            return Ok(Some(format!(
                "the proof has another round {seq} than the log of rounds, or a revoked one"
            )));
        }
        let longer = (leaf.size > log.head().size)
            .then(|| follow::update(self.home, self.subscription, self.client))
            .transpose()?;
        let log = longer.as_ref().map_or(log, |(log, _)| log);
        let Some(summary) = self.true_summary(leaf, log)? else {
            // A restore can have lost entries that this node never saw. Then only a later round can be judged.
            let may_be_lost = leaf.size > log.head().size
                || self
                    .history
                    .resumed
                    .is_some_and(|at| (self.standing.covered..leaf.size).contains(&at));
            let is_excused =
                may_be_lost && (self.owed(seq) == 0 || leaf.outcome == Some(LeafOutcome::Stopped));
            return Ok(
                (!is_excused).then(|| format!("round {seq} has other entries or promises for it"))
            );
        };
        // A tenant that was taken back has such a leaf until the next round.
        let is_removed = leaf.outcome == Some(LeafOutcome::Removed);
        self.standing.removed = is_removed.then(|| self.standing.removed.unwrap_or(seq));
        if is_removed && (self.owed(seq) > 0 || self.standing.removed < Some(seq)) {
            return Ok(Some(format!(
                "round {seq} says that the tenant was removed"
            )));
        }
        if leaf.outcome != Some(LeafOutcome::Stopped)
            && leaf.size < self.owed(seq).max(self.standing.covered)
        {
            return Ok(Some(format!("round {seq} has an outdated state of it")));
        }

        if leaf.size > self.standing.covered {
            coverage::record(&self.replica, log, seq, leaf.size)?;
        }
        self.standing.round = Some(seq);
        self.standing.covered = leaf.size;
        self.standing.summary = summary;
        let weakened = claims::take(
            self.subscription,
            &mut self.standing,
            self.client,
            leaf,
            log,
        )?;
        self.notices
            .extend(weakened.into_iter().map(Notice::Weakened));
        Ok(None)
    }

    /// Returns true if the log of rounds has the entry of a proof, unrevoked. Another entry in its place proves a fork.
    fn is_signed(&self, leaf: &ProvenLeaf) -> Result<bool, DeliveryError> {
        let seq = leaf.round.seq;
        if seq >= self.replica.size()? {
            exchange(&self.replica, self.client)?;
        }
        self.replica.take(&Part {
            first: seq,
            entries: vec![leaf.entry.bytes().to_vec().into()],
            ..Part::default()
        })?;
        let rounds = self
            .replica
            .reader()?
            .filter(|rounds| seq < rounds.head().size);
        rounds.map_or(Ok(false), |rounds| {
            Ok(rounds.entry(seq)? == leaf.entry.bytes() && !is_revoked(&rounds, seq)?)
        })
    }

    /// Returns the facts that a leaf covers, if it states them.
    fn true_summary(
        &self,
        leaf: &ProvenLeaf,
        log: &LogReader,
    ) -> Result<Option<Summary>, DeliveryError> {
        if leaf.size > log.head().size {
            return Ok(None);
        }
        let root = tree::root(leaf.size, |level, index| log.node(level, index))?;
        // The second attempt keeps a damaged file of this home from accusing the operator.
        for (from, mut summary) in [
            (self.standing.covered, self.standing.summary.clone()),
            (0, Summary::default()),
        ] {
            for first in (from..leaf.size).step_by(BUNDLE_WIDTH as usize) {
                for fact in reading::facts(log, first..leaf.size.min(first + BUNDLE_WIDTH))? {
                    summary.add(&fact);
                }
            }
            if from <= leaf.size && leaf.states(root, summary.clone()) {
                return Ok(Some(summary));
            }
        }
        Ok(None)
    }

    /// Reports a round that is dated before a time at which the server did not have it.
    fn check_dates(&mut self) -> Result<(), DeliveryError> {
        let (Some(last), Some(log)) = (
            self.standing.last.filter(|last| last.time_ms <= now_ms()),
            self.replica.reader()?,
        ) else {
            return Ok(());
        };
        let found = reading::newest_round_where(&log, last.rounds, |round| {
            last.time_ms.saturating_sub(round.time_ms) > SKEW_MAX_MS
        })?;
        if let Some(round) = found {
            self.standing.misdated = Some(round.seq);
            self.notices.push(Notice::Misdated(format!("round {} is dated {}, but the server did not have it at {}: it is backdated, unless a clock is wrong or its run was killed", round.seq, time(round.time_ms), time(last.time_ms))));
        }
        Ok(())
    }

    /// Limits the time for which an excuse of the server holds.
    fn check_delay(&mut self, newest: u64, now: Sight, is_behind: bool, is_restored: bool) {
        let standing = &mut self.standing;
        let deliveries = &self.history.deliveries;
        let waiting =
            deliveries.len() - deliveries.partition_point(|one| one.seq < standing.covered);
        let lacks_proof = standing
            .round
            .map_or(is_behind && newest > 0 && waiting > 0, |round| {
                round < newest
            });
        let earlier = standing
            .unproven
            .filter(|one| one.entries > standing.covered && one.time_ms <= now.time_ms);
        standing.unproven = (waiting > 0).then_some(earlier.unwrap_or(now));
        let since_ms = standing.unproven.unwrap_or(now).time_ms;
        let patience_ms = PATIENCE_MIN_MS.max(
            standing
                .summary
                .max_age_s()
                .unwrap_or(0)
                .saturating_mul(1000),
        );
        // Without further deliveries, the broken promise raises the alarm.
        let is_overdue = waiting > 1 && now.time_ms - since_ms > patience_ms;
        // Until then, a further round can be one that another node has returned.
        standing.restored = standing
            .restored
            .filter(|_| is_overdue)
            .or(is_restored.then_some(newest));
        standing.is_held = is_restored && standing.restored == Some(newest);
        if standing.fault.is_some() {
            return;
        }
        if let Some(text) = standing.delay(&self.subscription.tenant) {
            self.notices.push(Notice::Unproven(text));
        } else if is_overdue {
            standing.fault = Some(format!(
                "its deliveries since {} are in no round",
                time(since_ms)
            ));
        } else if lacks_proof {
            self.notices.push(Notice::Unproven(format!("the server cannot show that the log of {} is in round {newest}; it may have been restored", self.subscription.tenant)));
        }
    }
}

fn is_revoked(rounds: &LogReader, seq: u64) -> Result<bool, DeliveryError> {
    Ok(tlog::key_history(rounds)?.validity(seq) != Validity::Valid)
}

fn exchange(replica: &Replica, client: &Client) -> Result<(), DeliveryError> {
    replica.exchange(|part| match client.ask(Ask::Rounds(part))? {
        Answer::Rounds(part) => Ok(part),
        _ => Err(unexpected()),
    })
}
