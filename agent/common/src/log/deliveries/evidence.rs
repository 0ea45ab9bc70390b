//! Reads one log with its witnessed times, from a bundle or from the home.

use std::path::Path;

use delivery::{
    TenantLog, format::round::Label, periods::Horizon, rounds::coverage::Coverage, subscription,
};
use protocol::log::{
    bundle::TrustedKeys,
    checkpoint::UnverifiedCheckpoint,
    entry::Action,
    fork::Blame,
    keys::{KeyHistory, Validity},
};
use snapshot::clock;
use tlog::{LogError, WitnessedTimes};

use super::Options;
use crate::{
    Error, ErrorCode, Session,
    log::{LogOption, held_copy, known_logs::is_known},
    types::VerifierKey,
};

/// Verified entries, and what is known about their log.
pub(super) struct Evidence {
    pub(super) history: TenantLog,
    pub(super) tenant: Option<String>,
    pub(super) label: Option<String>,
    pub(super) vkey: VerifierKey,
    pub(super) is_trusted: bool,
    pub(super) from: u64,
    pub(super) later_size: Option<u64>,
    pub(super) horizon: Horizon,
    times: WitnessedTimes,
    coverage: Coverage,
}

impl Evidence {
    /// Returns the time by which witnesses had seen an entry, in its own log or in a round.
    pub(super) fn witnessed_ms(&self, index: u64) -> Option<u64> {
        self.times
            .seen_ms(index)
            .into_iter()
            .chain(self.coverage.seen_ms(index))
            .min()
    }
}

impl Options {
    pub(super) fn read_bundle(&self, session: &Session, path: &Path) -> Result<Evidence, Error> {
        let vkey = self.requirements().key(session)?;
        let policy = self.requirements().read_policy()?;
        let (verified, bundle, _) = tlog::verify_bundle(
            path,
            TrustedKeys {
                vkey: vkey.as_ref(),
                policy: None,
            },
        )?;
        let (held, tree) = held_copy::compare_bundle(session, &verified, &bundle)?;
        let cosigned = held_copy::require_quorum(&verified.checkpoint, policy.as_ref())?;
        if verified.forks.contains(&Blame::Log) {
            return Err(forked());
        }
        if self.log.all_tenants
            || verified
                .entries
                .iter()
                .any(|(entry, _)| entry.fields().action == Action::ROUND)
        {
            return Err(
                Error::failed("the bundle lacks the leaves of all tenants").with_hint(
                    "ask the operator for the file of `souverain log bundle FILE --all-tenants`",
                ),
            );
        }
        let mut history = TenantLog::default();
        for (entry, _) in (verified.entries.iter()).filter(|(_, one)| *one == Validity::Valid) {
            history.apply(entry.cid(), entry.fields());
        }
        let earlier = tlog::bundled_cosignatures(&bundle);
        let times = policy.map(|policy| {
            WitnessedTimes::verify(&policy, verified.keys.origin(), &earlier, |size| {
                tree.root(size)
            })
        });
        let signed_ms = verified
            .signed_ms(&bundle)
            .unwrap_or(0)
            .min(clock::now_ms());
        Ok(Evidence {
            tenant: None,
            label: label(&history, &verified.keys),
            is_trusted: vkey.is_some() || held.is_known || is_known(session, verified.vkey.name()),
            vkey: verified.vkey,
            from: bundle.first,
            later_size: held.later_size,
            horizon: Horizon {
                complete_ms: history.end_ms.max(signed_ms),
                witnessed_ms: cosigned
                    .iter()
                    .map(|(_, time_s)| time_s.saturating_mul(1000))
                    .max(),
            },
            history,
            times: times.unwrap_or_default(),
            coverage: Coverage::default(),
        })
    }

    pub(super) fn read_home(
        &self,
        session: &Session,
        has_tenants: bool,
    ) -> Result<Vec<Evidence>, Error> {
        let mut subscriptions = subscription::list(session.open_home()?.path())?;
        let named = self.log.origin.as_deref();
        subscriptions.retain(|one| !one.is_pending && named.is_none_or(|name| one.has_name(name)));
        if subscriptions.is_empty() && !has_tenants {
            let now = self.log.is_own().then(clock::now_ms);
            return Ok(vec![self.read_log(session, &self.log, now)?]);
        }
        let read = |subscription: subscription::Subscription| {
            let log = self.read_log(
                session,
                &LogOption::followed(subscription.origin()),
                subscription.complete_ms(clock::now_ms()),
            )?;
            Ok(Evidence {
                tenant: Some(subscription.tenant),
                ..log
            })
        };
        subscriptions.into_iter().map(read).collect()
    }

    /// `complete_ms` is the last time at which the home is known to have had all entries.
    pub(super) fn read_log(
        &self,
        session: &Session,
        chosen: &LogOption,
        complete_ms: Option<u64>,
    ) -> Result<Evidence, Error> {
        let home = session.home()?;
        let log = chosen.open(session)?;
        let history = TenantLog::read(&log)?;
        let keys = tlog::key_history(&log)?;
        if tlog::stored_forks(&home)?
            .iter()
            .any(|fork| fork.accuses_log && fork.origin == *keys.origin())
        {
            return Err(forked());
        }
        let mut times = WitnessedTimes::default();
        let mut coverage = Coverage::default();
        if let Some(policy) = self.requirements().read_policy()? {
            times = WitnessedTimes::read(&policy, &chosen.directory(session)?, &log)?;
            coverage = Coverage::read(&home, &log, &history, &policy)?;
            // Witnesses of the rounds never cosign the log of a tenant.
            if coverage.seen_ms(0).is_none() {
                let checkpoint =
                    UnverifiedCheckpoint::parse(&log.head().note).map_err(LogError::from)?;
                policy.verify_quorum(keys.verify(&checkpoint).map_err(LogError::from)?.1)?;
            }
        }
        Ok(Evidence {
            tenant: None,
            label: label(&history, &keys),
            vkey: keys.key().clone(),
            is_trusted: true,
            from: 0,
            later_size: None,
            horizon: Horizon {
                complete_ms: complete_ms.unwrap_or(history.end_ms),
                witnessed_ms: None,
            },
            history,
            times,
            coverage,
        })
    }
}

pub(super) fn forked() -> Error {
    Error::unverified("the log is forked: it signed two different histories")
        .with_code(ErrorCode::LogForked)
        .with_hint("trust none of its entries; `souverain log fork` prints the proof")
}

/// Returns the label of a tenant in the log of rounds that its log names.
fn label(history: &TenantLog, keys: &KeyHistory) -> Option<String> {
    Some(
        Label::new(
            history.rounds.last()?.name(),
            keys.origin().as_str(),
            keys.tenant(),
        )
        .to_string(),
    )
}
