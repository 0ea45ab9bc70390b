//! Opens the bundle of all tenants, for each command that takes one.

use std::{fs::File, path::Path};

use delivery::rounds::{
    Replica,
    audit::{self, Audit, BundleReader, RoundState, RoundsSummary, Span},
};
use protocol::log::bundle::TrustedKeys;
use tlog::comparison::Shown;

use super::held_copy::{self, Held};
use crate::{Error, Session, text::first_few};

/// Verified bundle that agrees with the home.
pub(super) struct RoundsFile {
    pub(super) log: BundleReader<File>,
    pub(super) audit: Audit,
    pub(super) held: Held,
}

impl RoundsFile {
    pub(super) fn is_at(path: &Path) -> bool {
        // A pipe can be read only once.
        path.is_file() && open(path).is_ok_and(audit::is_bundle)
    }

    /// Requires no quorum: the audit shows the rounds that the witnesses have not seen.
    pub(super) fn verify(
        session: &Session,
        path: &Path,
        trust: TrustedKeys<'_>,
    ) -> Result<Self, Error> {
        let mut log = BundleReader::open(open(path)?, trust.vkey)?;
        let entry = |index: u64| {
            Some(
                audit::entries(open(path).ok()?)
                    .ok()?
                    .nth(index as usize)?
                    .ok()?
                    .into_bytes(),
            )
        };
        let shown = Shown {
            checkpoint: &log.checkpoint,
            signer: &log.vkey,
            tree: Some(&log.tree),
            range: 0..log.checkpoint.checkpoint().size(),
            entry: &entry,
        };
        let held = held_copy::compare(session, &shown)?;
        if log.proves_fork()? {
            return Err(held_copy::forked(log.vkey.name())
                .with_hint("trust none of its entries; the fork proof is in the bundle"));
        }
        log.held = session
            .home()
            .ok()
            .and_then(|home| Replica::in_home(&home, log.vkey.name()).ok());
        if let Some(copy) = &log.held {
            warn_of_dispute(session, copy)?;
        }
        let audit = log.audit(trust.policy, session.interrupted())?;
        warn_of_rounds(session, audit.summary())?;
        Ok(Self { log, audit, held })
    }
}

pub(super) fn open(path: &Path) -> Result<File, Error> {
    File::open(path).map_err(|cause| Error::cannot_read(path, &cause))
}

/// Fails if the audit may lack a tenant. That proves no lie: a restore can lose a new tenant.
pub(super) fn require_all_tenants(audit: &Audit) -> Result<(), Error> {
    let Some(first) = audit.unaccounted.first() else {
        return Ok(());
    };
    let hint = if first.is_denied {
        &format!(
            "a restore or a stolen key has this effect too; if the number of tenants agrees with the contracts, pass `--accept-lost-rounds {}` to `log deliveries` or `log verify`",
            first.round
        )
    } else {
        "ask the operator whether a restore has lost a tenant; the periods of the other tenants are verified"
    };
    Err(Error::failed(format!("the audit is incomplete: {first}")).with_hint(hint))
}

pub(super) fn warn_of_dispute(session: &Session, replica: &Replica) -> Result<(), Error> {
    if !replica.is_disputed().unwrap_or(false) {
        return Ok(());
    }
    session.caution("rounds-disputed", "the log of rounds has a second history, with a key that the operator has declared stolen; see `souverain log fork`")
}

/// Warns of the rounds that can hide something.
pub(super) fn warn_of_rounds(session: &Session, summary: &RoundsSummary) -> Result<(), Error> {
    if let Some(rounds) = name_rounds(summary, &[RoundState::Lost]) {
        session.caution(
            "rounds-lost",
            format!("the leaves of {rounds} are lost, so only later rounds show their deliveries, and only the operator says that they had no further tenant"),
        )?;
    }
    if let Some(rounds) = name_rounds(summary, &[RoundState::DatedEarly, RoundState::DatedAhead]) {
        session.caution(
            "round-misdated",
            format!("other rounds or witnesses contradict the date of {rounds}"),
        )?;
    }
    Ok(())
}

/// Returns a text such as `rounds 3, 7 to 9`, unless no round has one of these states.
pub(super) fn name_rounds(summary: &RoundsSummary, states: &[RoundState]) -> Option<String> {
    let spans = Vec::from_iter(
        summary
            .irregular
            .iter()
            .filter(|span| states.contains(&span.state)),
    );
    let noun = if spans.first()?.first == spans.last()?.last {
        "round"
    } else {
        "rounds"
    };
    let name = |Span { first, last, .. }: &Span| {
        if first == last {
            first.to_string()
        } else {
            format!("{first} to {last}")
        }
    };
    Some(format!("{noun} {}", first_few(spans.into_iter().map(name))))
}
