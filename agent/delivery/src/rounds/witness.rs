//! The operator's side of the witnesses. A claim without a signature of the log has no effect.

use std::{sync::Arc, time::Duration};

use protocol::log::policy::PolicyWitness;
use snapshot::home::Home;
use tlog::{LogError, OwnPolicy, now_ms};

use super::{
    Replica, RoundLog,
    peers::{self, Dialer, Peer},
};
use crate::{
    DeliveryError, files,
    format::round::{Part, WITNESSES_MAX, WitnessList},
    replica::Take,
};

/// Time for which a round waits for its witnesses.
pub const ROUND_TIMEOUT: Duration = Duration::from_secs(3);

/// Result of asking one witness.
#[derive(Debug)]
pub struct Reply {
    pub witness: PolicyWitness,
    /// Reason for which the checkpoint lacks its cosignature.
    pub error: Option<String>,
}

impl RoundLog {
    pub fn policy(&self) -> Result<Option<OwnPolicy>, DeliveryError> {
        Ok(OwnPolicy::read_home(self.path()).map_err(LogError::Policy)?)
    }

    /// Replaces the witnesses, and signs their list for all who follow the log.
    pub fn set_policy(&self, policy: &OwnPolicy) -> Result<(), DeliveryError> {
        let _lock = self.lock()?;
        self.sign_list(policy)?;
        Ok(policy.write(self.path()).map_err(LogError::Policy)?)
    }

    /// Asks all witnesses at once for the latest checkpoint. Returns the replies in the order of the policy.
    pub fn ask_witnesses(
        &self,
        dialer: &Dialer,
        timeout: Duration,
    ) -> Result<Vec<Reply>, DeliveryError> {
        self.renew_list()?;
        let replica = self.replica();
        let size = replica.size()?;
        Ok(peers::at_once(&self.witnesses()?, |witness| {
            let error = match Peer::of_witness(witness)
                .map(|peer| self.meet(dialer, &peer, timeout))
            {
                _ if replica.cosigned_by(&witness.key) >= size => None,
                Some(Err(error)) => Some(peers::reason(&error)),
                Some(Ok(_)) => {
                    Some("it answers, but gives no cosignature with this key".to_owned())
                }
                None => Some("it has no address, and has not fetched this round yet".to_owned()),
            };
            Reply {
                witness: witness.clone(),
                error,
            }
        }))
    }

    /// Returns the logs that this one has replaced.
    #[must_use]
    pub fn former(&self) -> Vec<Replica> {
        let homes = files::path(self.server(), "former-rounds")
            .read_dir()
            .into_iter()
            .flatten()
            .flatten();
        homes
            .filter_map(|home| {
                let keys = tlog::key_history(&tlog::open_own(&home.path()).ok()??).ok()?;
                Some(Replica::at(
                    tlog::paths::own_dir(&home.path()),
                    keys.origin().as_str(),
                ))
            })
            .collect()
    }

    pub(super) fn witnesses(&self) -> Result<Vec<PolicyWitness>, DeliveryError> {
        Ok(self
            .policy()?
            .map(|own| own.policy().witnesses().to_vec())
            .unwrap_or_default())
    }

    /// Signs the list again if the log has another key, or another policy, by now.
    pub(super) fn renew_list(&self) -> Result<(), DeliveryError> {
        if self.policy()?.is_none() || self.is_paused()? {
            return Ok(());
        }
        let _lock = self.lock()?;
        self.policy()?
            .map_or(Ok(()), |policy| self.sign_list(&policy))
    }

    /// Does the same as [`Peer::meet`], and submits the checkpoint to a witness with a URL.
    pub(super) fn meet(
        &self,
        dialer: &Dialer,
        peer: &Peer,
        timeout: Duration,
    ) -> Result<Option<Part>, DeliveryError> {
        let replica = self.replica();
        let compare = || peer.meet(dialer, &replica, &|part| self.take_back(part), timeout);
        // A paused log may be outdated, so its checkpoint must not get the time of today.
        let (Peer::Witness(witness), false) = (peer, self.is_paused()?) else {
            return compare();
        };
        let log = self.reader()?;
        let (_, answers) =
            tlog::cosign_with_timeout(&log, std::slice::from_ref(&**witness), timeout)?;
        for answer in answers {
            match answer {
                Ok(line) => replica.add_cosignature(&log, &witness.key, &line)?,
                Err(error) => {
                    if error.is_log_mismatch()
                        && let Err(error) = compare()
                    {
                        tracing::debug!(%error, "a witness does not prove its claim");
                    }
                    return Err(peers::unreachable(&error));
                }
            }
        }
        Ok(None)
    }

    fn sign_list(&self, policy: &OwnPolicy) -> Result<(), DeliveryError> {
        let replica = self.replica();
        let keys = tlog::key_history(&self.reader()?)?;
        let secret = tlog::signing_key(&Home::open(self.path())?, &keys)?;
        let old = replica
            .witness_list()?
            .filter(|old| old.is_signed_by(keys.key()));
        let serial = now_ms().max(old.as_ref().map_or(0, |old| old.serial.saturating_add(1)));
        let new = WitnessList::sign(policy.text(), serial, keys.key(), |text| secret.sign(text)).ok_or_else(|| {
            DeliveryError::not_allowed(format!("the policy of a log of rounds has at most {WITNESSES_MAX} witnesses and 8 KiB"), "remove some witnesses")
        })?;
        if old.is_none_or(|old| old.policy != new.policy) {
            replica.take(&Part {
                witnesses: Some(new.to_string()),
                ..Part::default()
            })?;
        }
        Ok(())
    }
}

/// Asks the witnesses of a restored log for what it has lost. One that is down holds nothing up.
pub(super) fn consult(log: &RoundLog, take: Take<'_>) -> Result<(), DeliveryError> {
    let all = Vec::from_iter(log.witnesses()?.iter().filter_map(Peer::of_witness));
    let dialer = Dialer::new(Arc::default())?;
    peers::at_once(&all, |peer| {
        if let Err(error) = peer.meet(&dialer, &log.replica(), take, ROUND_TIMEOUT) {
            tracing::info!(%peer, error = peers::reason(&error), "cannot ask a witness for lost rounds");
        }
    });
    Ok(())
}
