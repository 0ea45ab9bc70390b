//! Requests cosignatures from the witnesses in the policy of the home.

use std::{error::Error as _, time::Duration};

use delivery::rounds::{RoundLog, gossip::Dialer};
use protocol::log::{
    checkpoint::SignedCheckpoint,
    cosignature,
    policy::{Policy, PolicyWitness},
};
use serde::Serialize;
use tlog::{CosignError, OwnPolicy};

use super::log_option::LogOption;
use crate::{Error, ErrorCode, Session, text::Printable};

/// Time for which the command waits for the witnesses of the log of rounds.
const ROUNDS_TIMEOUT: Duration = Duration::from_secs(20);

const NO_QUORUM: &str = "check that the witnesses are running, and that they have the key that `souverain log vkey` prints; then run the same command \
                         again";
const REFUSED: &str = "ask the operator of the witness which key it has for this log, and whether it has a fork proof against it. `souverain log vkey` \
                       prints the key of the log, and `souverain log fork` lists the fork proofs in this home";

/// Answer of one witness.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Answer {
    pub witness: String,
    pub vkey: String,
    pub cosigned: bool,
    pub error: Option<String>,
    /// Size of the log that the witness cosigned before, if that log is longer or different.
    pub seen: Option<u64>,
}

/// Checkpoint of `size` entries, with the number of witnesses that cosigned it.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub origin: String,
    pub size: u64,
    pub cosigned: usize,
}

/// Asks all witnesses, and stores their cosignatures. Fails if these are not a quorum, or if a witness knows another log.
pub fn run(
    session: &Session,
    on_answer: &mut dyn FnMut(&Answer) -> Result<(), Error>,
) -> Result<Report, Error> {
    let home = session.open_home()?;
    let policy = OwnPolicy::read_home(home.path())?.ok_or_else(|| {
        Error::failed("this home has no witness policy").with_hint(
            "`souverain log policy FILE` sets one, in the format of c2sp.org/tlog-policy",
        )
    })?;
    let reader = LogOption::default().open(session)?;
    let (indices, asked): (Vec<_>, Vec<_>) = policy.reachable_witnesses().into_iter().unzip();
    let (checkpoint, answers) = tlog::cosign(&reader, &asked)?;
    tlog::record_witness_answers(home.path(), &asked, &answers)?;
    let lines = asked.iter().zip(&answers);
    let lines = lines.filter_map(|(witness, answer)| {
        let line = answer.as_ref().ok()?;
        Some((&witness.key, line.clone()))
    });
    let lines: Vec<_> = lines.collect();
    let kept = tlog::add_cosignatures(home.path(), &checkpoint, &lines)?;
    let kept = kept.ok_or_else(|| {
        Error::failed("the log grew while the witnesses were cosigning it")
            .with_code(ErrorCode::ChangedMeanwhile)
            .with_hint("run the same command again")
    })?;
    let witnesses = policy.policy().witnesses();
    let mut conflict = None;
    for (index, answer) in indices.iter().zip(&answers) {
        let (witness, error) = (&witnesses[*index], answer.as_ref().err());
        on_answer(&describe(witness, error))?;
        let conflict_error = error.filter(|error| error.is_log_mismatch());
        conflict = conflict.or(conflict_error.map(|error| conflict_with_witness(witness, error)));
    }
    let is_refused =
        |answer: &Result<_, CosignError>| answer.as_ref().is_err_and(CosignError::is_refusal);
    let hint = match answers.iter().any(is_refused) {
        true => REFUSED,
        false => NO_QUORUM,
    };
    match conflict {
        Some(error) => Err(error),
        None => check_quorum(policy.policy(), &kept, hint),
    }
}

/// Does the same as [`run`] for the server's log of rounds. A witness's claim counts only with a signature of that log.
pub fn run_for_rounds(
    session: &Session,
    on_answer: &mut dyn FnMut(&Answer) -> Result<(), Error>,
) -> Result<Report, Error> {
    let no_policy = || {
        Error::failed("the log of rounds has no witnesses")
            .with_hint("`souverain log policy FILE --all-tenants` sets them")
    };
    let log = RoundLog::open(session.open_home()?.path())?.ok_or_else(no_policy)?;
    let size = log.replica().size()?;
    let replies =
        log.ask_witnesses(&Dialer::new(session.progress.stop.clone())?, ROUNDS_TIMEOUT)?;
    session.stop_if_interrupted()?;
    for reply in &replies {
        on_answer(&Answer {
            cosigned: reply.error.is_none(),
            error: reply.error.clone(),
            ..describe(&reply.witness, None)
        })?;
    }
    if let Some(hold) = log.hold(&[])? {
        return Err(Error::unverified(hold));
    }
    let cosigned = replies.iter().filter(|reply| reply.error.is_none()).count();
    if log.replica().witnessed()?.ok_or_else(no_policy)? < size {
        let what = format!(
            "not enough cosignatures for the policy: {cosigned} witnesses cosigned the checkpoint of {size} entries"
        );
        return Err(Error::unverified(what).with_hint("deliveries go on. Check that the witnesses are running, and have the key that `souverain log vkey --all-tenants` prints"));
    }
    Ok(Report {
        origin: log.origin().to_owned(),
        size,
        cosigned,
    })
}

/// Returns the error for a witness that knows a longer or a different log.
fn conflict_with_witness(witness: &PolicyWitness, error: &CosignError) -> Error {
    let name = String::from_utf8_lossy(&witness.name);
    let name = Printable(&name);
    Error::unverified(format!(
        "the log differs from the one that the witness {name} cosigned before"
    ))
    .with_cause(error)
    .with_hint(
        "if this home was restored from an older backup, start `souverain agent run`: it \
         fetches the missing entries from members of the federation. Otherwise, somebody \
         else uses the key of this log: replace it with `souverain log key recover`. \
         Until then, this home cannot sign log entries",
    )
}

/// Counts the cosignatures. Fails if they are not a quorum.
fn check_quorum(
    policy: &Policy,
    checkpoint: &SignedCheckpoint,
    hint: &'static str,
) -> Result<Report, Error> {
    let witnesses = policy.witnesses();
    let has = |index: usize| cosignature::verify(checkpoint.note(), &witnesses[index].key).is_ok();
    let count = (0..witnesses.len()).filter(|index| has(*index)).count();
    let size = checkpoint.checkpoint().size();
    if !policy.is_quorum(has) {
        return Err(Error::unverified(format!(
            "not enough cosignatures for the policy: {count} witnesses cosigned the \
             checkpoint of {size} entries"
        ))
        .with_hint(hint));
    }
    Ok(Report {
        origin: checkpoint.checkpoint().origin().to_string(),
        size,
        cosigned: count,
    })
}

fn describe(witness: &PolicyWitness, error: Option<&CosignError>) -> Answer {
    let error_text = error.map(|error| {
        let causes = std::iter::successors(error.source(), |&cause| cause.source());
        causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
    });
    Answer {
        witness: String::from_utf8_lossy(&witness.name).into_owned(),
        vkey: witness.key.to_string(),
        cosigned: error.is_none(),
        seen: match error {
            Some(CosignError::Behind { seen, .. } | CosignError::Forked { seen, .. }) => {
                Some(*seen)
            }
            _ => None,
        },
        error: error_text,
    }
}
