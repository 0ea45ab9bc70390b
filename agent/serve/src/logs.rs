//! Reads the state of the logs in a home.

use std::path::Path;

use delivery::rounds::{Replica, RoundLog};
use operations::ErrorCode;
use protocol::{log::cosignature, note::UnverifiedNote};
use snapshot::home::Home;
use tlog::{LogError, OwnPolicy};

use crate::{
    Time,
    error::{Refusal, Result},
};

/// Returns the number of entries in the own log, and the time of the newest cosignature under its checkpoint.
pub(crate) fn size_and_cosignature(home: &Path) -> Result<(u64, Option<Time>)> {
    let Some(reader) = tlog::open_own(home)? else {
        return Ok((0, None));
    };
    let policy = OwnPolicy::read_home(home).map_err(LogError::Policy)?;
    let witnesses = policy.iter().flat_map(|policy| policy.policy().witnesses());
    let times = witnesses.filter_map(|witness| {
        cosignature::verify(
            &UnverifiedNote::parse(&reader.head().note).ok()?,
            &witness.key,
        )
        .ok()
    });
    Ok((
        reader.head().size,
        times.max().map(|time| Time(time.cast_signed())),
    ))
}

/// Fails if the own log is lost, rolled back or forked, or if a followed log is forked.
pub(crate) fn check(home: &Path) -> Result<()> {
    match tlog::open_own(home)? {
        Some(reader) => match tlog::check_may_sign(home, reader.head().size) {
            // The roster reports this once for all tenants.
            Err(LogError::Paused) => {}
            checked => checked?,
        },
        None => tlog::check_not_lost(&Home::open(home)?)?,
    }
    let forks = tlog::stored_forks(home)?;
    // In a log of rounds, a proof also stands after a change of the key.
    let accusing = forks.iter().find(|fork| {
        fork.accuses_log
            || Replica::in_home(home, fork.origin.as_str())
                .is_ok_and(|copy| copy.exists() && matches!(copy.fork(), Ok(Some(_))))
    });
    match accusing {
        Some(fork) => Err(Refusal::Conflict.with_code(
            ErrorCode::LogForked,
            format!(
                "the log {} is forked: it signed two different histories",
                fork.origin.as_str()
            ),
            "`souverain log fork` prints the proof",
        )),
        None => Ok(()),
    }
}

/// Fails if the server's log of rounds is forked, or cannot be read.
pub(crate) fn check_rounds(server: &Path) -> Result<()> {
    if let Some(log) = RoundLog::open(server)?
        && log.replica().fork()?.is_some()
    {
        return Err(Refusal::Conflict.with_code(ErrorCode::LogForked,
"the log of rounds is forked: it signed two different histories",
"stop any second copy of this server; the next run of a plan begins a new log, and `souverain log fork` prints the proof",
));
    }
    Ok(())
}
