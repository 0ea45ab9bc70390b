//! The data with which the page checks that the log of its tenant is in the newest round.

use std::ops::RangeInclusive;

use data_encoding::BASE64;
use delivery::rounds::{RoundLog, reading};
use protocol::log::{bundle::BUNDLE_ENTRIES_MAX, proof::UnverifiedProof};
use serde::Serialize;
use store::log::LogReader;
use tlog::{Inclusions, LogError, ProveError, hosted};

use crate::{
    ServeError, Service,
    deliveries::with_account,
    downloads::FREQUENT_ENTRIES_MAX,
    error::{Refusal, Result},
    tenants::Tenant,
};

/// Number of entries in an excerpt that the leaf covers.
const COVERED_ENTRIES: u64 = 64;

/// Of other tenants, this has only the salted hashes in the proof.
#[derive(Default, Serialize)]
pub(crate) struct Evidence {
    /// Proof of the tenant's leaf in base64, unless the round lacks it.
    proof: Option<String>,
    /// Bundle in base64 with the entry of the round and the keys of its log. `None` before the first round.
    bundle: Option<String>,
    /// True if the server may have lost entries or leaves in a restore.
    behind: bool,
    /// Size of the tenant's log, so that the page fetches it only if it has grown.
    log_size: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    excerpt: Option<Excerpt>,
}

/// Bundles in base64 that stand for a long log.
#[derive(Serialize)]
struct Excerpt {
    /// Entries around the end of the leaf.
    end: String,
    /// Entry that names the log of rounds.
    join: String,
}

impl Evidence {
    pub(crate) fn of(service: &Service, tenant: &Tenant) -> Result<Self> {
        let Some(rounds) = RoundLog::open(&service.tenants.own_home)? else {
            return Ok(Self::default());
        };
        let Some(newest) = reading::newest_round(&rounds.reader()?)? else {
            return Ok(Self::default());
        };
        // A round can end at any time, so both logs are read again after the proof.
        let proof = service.prover.prove(&rounds, &tenant.home)?;
        let seq = match &proof {
            Some(proof) => UnverifiedProof::parse(proof.round.as_bytes())
                .map_err(ProveError::from)?
                .index_unverified(),
            None => newest.seq,
        };
        let is_lost = seq < newest.seq
            || !rounds.changes_file(seq).exists()
            || (proof.is_none() && rounds.changes(&newest)?.is_none());
        let log = tlog::open_own(&tenant.home)?.ok_or(LogError::Missing)?;
        let label = reading::label(rounds.key().name(), &log)?;
        let leaf = proof.as_ref().and_then(|proof| proof.open(&label).ok());
        Ok(Self {
            excerpt: Excerpt::of(service, tenant, leaf.map(|leaf| leaf.size))?,
            proof: proof.map(|proof| BASE64.encode(&proof.encode())),
            bundle: Some(round_bundle(&rounds, seq)?),
            behind: is_lost || rounds.is_paused()? || hosted::is_paused(&tenant.home)?,
            log_size: log.head().size,
        })
    }
}

impl Excerpt {
    /// Returns `None` if the page can read the whole log. `covered` is the size in the tenant's leaf.
    fn of(service: &Service, tenant: &Tenant, covered: Option<u64>) -> Result<Option<Self>> {
        let history = with_account(service, None, tenant, |account| account.history())?;
        let log = tlog::open_own(&tenant.home)?.ok_or(LogError::Missing)?;
        let size = log.head().size;
        let is_frequent = history.deliveries.iter().any(|one| one.is_frequent);
        if size <= FREQUENT_ENTRIES_MAX || (size <= BUNDLE_ENTRIES_MAX && !is_frequent) {
            return Ok(None);
        }
        let first = covered
            .unwrap_or(size)
            .min(size)
            .saturating_sub(COVERED_ENTRIES);
        let last = size.min(first + FREQUENT_ENTRIES_MAX) - 1;
        let joined = history.joined.unwrap_or(0);
        Ok(Some(Self {
            end: bundle(&log, first..=last, &Inclusions::default())?,
            join: bundle(&log, joined..=joined, &Inclusions::default())?,
        }))
    }
}

fn round_bundle(rounds: &RoundLog, seq: u64) -> Result<String> {
    let inclusions = Inclusions {
        forks: Vec::from_iter(rounds.replica().fork()?.map(|fork| fork.to_string())),
        ..Inclusions::default()
    };
    bundle(&rounds.reader()?, seq..=seq, &inclusions)
}

/// Returns a bundle in base64.
fn bundle(log: &LogReader, entries: RangeInclusive<u64>, with: &Inclusions<'_>) -> Result<String> {
    let mut bytes = Vec::new();
    tlog::write_bundle(log, entries, with, &mut bytes).map_err(|error| {
        ServeError::Refused(Refusal::Unavailable, operations::Error::from(error).into())
    })?;
    Ok(BASE64.encode(&bytes))
}
