//! Ends a round: stores its changes, and only then signs its entry.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use protocol::log::{entry::Action, keys::ORIGIN_PREFIX};
use tlog::{Event, OwnLog, now_ms, statement::stored::digest};

use super::{
    Growths, RoundLog, change_files,
    collect::Collector,
    growth,
    hold::{self, Hold},
    reading,
    recall::recall_short_promises,
};
use crate::{
    DeliveryError,
    error::random,
    files,
    format::round::{Changes, FORMER_MAX, Round},
    homes,
    roster::{Heads, Roster, Tenant},
};

#[derive(Clone, Copy, Debug)]
pub enum Sealed {
    Round(Round),
    /// The log may be older than a copy of it, so nothing was signed. The next round covers the deliveries of this one.
    Held(Hold),
}

/// Adds one entry with the present state of all tenants of a roster.
pub fn seal(log: &RoundLog, roster: &Roster, session: [u8; 16]) -> Result<Sealed, DeliveryError> {
    seal_with(log, roster, &Growths::new(), session)
}

/// Works like [`seal()`], but opens no home whose growth is still current.
pub fn seal_with(
    log: &RoundLog,
    roster: &Roster,
    growths: &Growths,
    session: [u8; 16],
) -> Result<Sealed, DeliveryError> {
    let _lock = log.lock()?;
    // The labels depend on the origin, and a wrong one would stay in all later rounds.
    if RoundLog::open(log.server())?.is_none_or(|present| present.origin() != log.origin()) {
        return Ok(Sealed::Held(Hold::Replaced));
    }
    let time_ms = now_ms();
    recall_short_promises(roster)?;
    let tenants = roster.tenants()?;
    let directories = roster.directories()?;
    if let Some(hold) = hold::check(log, &tenants, &directories, session)? {
        return Ok(Sealed::Held(hold));
    }
    let home = log.home()?;
    let writer = OwnLog::new(&home, session).announced_by(log);
    // This publishes the entry of a run that was killed.
    let seq = writer.record(time_ms, &[])?.size;
    let mut leaves = log.leaves()?;
    let old_names = log.read_names();
    let mut names = old_names.clone();
    let mut plans = tenants.iter().flat_map(|tenant| &tenant.plans);
    let is_frequent = plans.any(|plan| plan.freshness.is_some());
    let mut collector = Collector {
        origin: log.origin(),
        leaves: &leaves,
        names: &mut names,
        unchanged: if is_frequent || homes::is_shared_server(log.server()) {
            roster.unchanged_heads()?
        } else {
            Heads::new()
        },
        growths,
        fresh: BTreeMap::new(),
    };
    let mut changes = Changes::new(random()?, collector.changes(&tenants)?);
    let fresh = collector.fresh;
    let base = leaves.seq;
    if base == 0 {
        changes.former = former_logs(log, &tenants, growths)?;
    }
    leaves.apply(seq, &changes)?;
    changes.fresh = leaves.freshen(&fresh)?;
    let bytes = changes.encode();
    change_files::write(log.path(), seq, &bytes)?;
    if names != old_names {
        files::write_state(&log.names_file(), &names)?;
    }
    let round = leaves.round(base, time_ms, digest(&bytes));
    writer.record(
        time_ms,
        &[Event {
            subject: round.subjects(),
            ..Event::success(Action::ROUND)
        }],
    )?;
    log.keep_spare_changes(&directories, seq);
    hold::update_spares(log, &directories);
    if (!is_frequent || log.needs_cache(seq))
        && let Err(error) = log.cache(&leaves)
    {
        tracing::info!(%error, "cannot cache the leaves of a round");
    }
    Ok(Sealed::Round(round))
}

/// Adds a round after the end of a promise, if the server has rounds. No run may follow, and auditors would wait for one.
pub fn seal_if_any(roster: &Roster, session: [u8; 16]) -> Result<(), DeliveryError> {
    RoundLog::open(roster.home())?.map_or(Ok(()), |log| seal(&log, roster, session).map(drop))
}

/// Returns the logs that this one has replaced. Only the tenants' logs still name one that is lost.
fn former_logs(
    log: &RoundLog,
    tenants: &[Tenant],
    growths: &Growths,
) -> Result<Vec<Cid>, DeliveryError> {
    let joined = |tenant: &Tenant| reading::joined(&tlog::open_own(&tenant.path).ok()??).ok();
    let mut origins = BTreeSet::new();
    for tenant in tenants {
        if growth::find(growths, log.origin(), tenant).is_some_and(|one| !one.may_name_former) {
            continue;
        }
        let _visit = homes::visit(&tenant.path)?;
        origins.extend(joined(tenant).into_iter().flatten());
    }
    origins.extend(log.former().iter().map(|one| one.origin().to_owned()));
    origins.remove(log.origin());
    Ok(origins
        .iter()
        .filter_map(|origin| origin.strip_prefix(ORIGIN_PREFIX)?.parse().ok())
        .take(FORMER_MAX)
        .collect())
}
