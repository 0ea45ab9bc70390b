//! The data with which the page checks that the log of its tenant is in the newest round.

use data_encoding::BASE64;
use delivery::rounds::{RoundLog, reading};
use protocol::log::proof::UnverifiedProof;
use serde::Serialize;
use tlog::{Inclusions, LogError, ProveError, hosted};

use crate::{
    ServeError, Service,
    error::{Refusal, Result},
    tenants::Tenant,
};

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
        Ok(Self {
            proof: proof.map(|proof| BASE64.encode(&proof.encode())),
            bundle: Some(BASE64.encode(&bundle(&rounds, seq)?)),
            behind: is_lost || rounds.is_paused()? || hosted::is_paused(&tenant.home)?,
            log_size: log.head().size,
        })
    }
}

fn bundle(rounds: &RoundLog, seq: u64) -> Result<Vec<u8>> {
    let inclusions = Inclusions {
        forks: Vec::from_iter(rounds.replica().fork()?.map(|fork| fork.to_string())),
        ..Inclusions::default()
    };
    let mut bytes = Vec::new();
    tlog::write_bundle(&rounds.reader()?, seq..=seq, &inclusions, &mut bytes).map_err(|error| {
        ServeError::Refused(Refusal::Unavailable, operations::Error::from(error).into())
    })?;
    Ok(bytes)
}
