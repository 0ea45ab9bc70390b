//! Brings the mirrors of the tenants up to date, once the round has its root. No delivery fails because of them.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Instant,
};

use delivery::{
    mirror::{self, Publisher},
    rounds::RoundLog,
};
use holders::copies::{CopyState, Depth, Records, Settings};
use snapshot::{home::Home, name::Name};

use super::{
    copies::{SILENCE, Silences},
    turn::Turn,
};
use crate::{
    Error, Session, Silent,
    copy::shared,
    hosted::Needs,
    workers::{self, Lane, Worker},
};

/// Tenant of a round, with the holders that could not be updated.
pub(super) struct Mirrored {
    name: String,
    home: PathBuf,
    is_stopped: bool,
    failures: Vec<(Name, Error)>,
}

impl Mirrored {
    pub(super) fn of(turn: &Turn) -> Option<Self> {
        let tenant = &turn.tenant;
        Needs::Holders.check(tenant).is_ok().then(|| Self {
            name: tenant.name.to_string(),
            home: tenant.path.clone(),
            is_stopped: tenant.obstacle().is_some(),
            failures: Vec::new(),
        })
    }
}

/// Warns once for each holder that fails. Those with an `outdated` state of the server get nothing.
pub(super) fn update(
    session: &Session,
    server: &Path,
    plan: &str,
    outdated: &[String],
    mut tenants: Vec<Mirrored>,
) -> Result<(), Error> {
    tenants.retain(|tenant| Settings::names(&tenant.home).is_ok_and(|names| !names.is_empty()));
    if tenants.is_empty() {
        return Ok(());
    }
    let publisher = Publisher::new(RoundLog::open(server).ok().flatten());
    let silences = Silences::default();
    let step = |worker: &Worker<'_>, tenant: &mut Mirrored| {
        let session = worker.open(&tenant.home, Silent);
        // The round has reported a home that cannot be read.
        let home = Home::open(&tenant.home).ok()?;
        for holder in due_holders(&session, &home, plan, tenant.is_stopped).ok()? {
            let is_shared = !shared::is_overridden(&home, &holder.name);
            if is_shared && silences.is_given_up(&holder.name) {
                tenant
                    .failures
                    .push((holder.name, Error::failed("it does not answer")));
                continue;
            }
            if is_shared && outdated.iter().any(|name| name == holder.name.as_str()) {
                tenant.failures.push((
                    holder.name,
                    Error::failed("it lacks the present state of the server"),
                ));
                continue;
            }
            let began = Instant::now();
            let sent =
                publisher.publish(session.caller(&home), &tenant.name, &holder, Depth::Sample);
            if is_shared {
                // These requests give up sooner than a copy does.
                silences.add(
                    &holder.name,
                    sent.is_err() && began.elapsed() >= SILENCE / 4,
                );
            }
            tenant
                .failures
                .extend(sent.err().map(|error| (holder.name, error.into())));
        }
        None
    };
    let mut failed = BTreeMap::new();
    workers::run(
        session,
        tenants.into_iter().map(|tenant| (Lane::Remote, tenant)),
        step,
        |tenant| {
            for (holder, error) in tenant.failures {
                failed
                    .entry(holder)
                    .or_insert_with(|| (0_usize, tenant.name.clone(), error))
                    .0 += 1;
            }
            Ok(())
        },
    )?;
    for (holder, (count, first, error)) in failed {
        let others = if count > 1 {
            format!(" and {} more", count - 1)
        } else {
            String::new()
        };
        session.caution("mirror-behind", format!("the mirror at {holder} stays behind for {first}{others} until the next round: {error}"))?;
    }
    Ok(())
}

/// Returns the holders that have the newest delivery, and any other mirror that lacks an erasure.
fn due_holders(
    session: &Session,
    home: &Home,
    plan: &str,
    is_stopped: bool,
) -> Result<Vec<Settings>, Error> {
    let path = home.path();
    let account = session.account(home);
    let state = account.state()?;
    let newest = account.newest(plan)?;
    let is_current = |holder: &Settings| {
        if is_stopped || (state.left().is_some() && Settings::is_of_tenant(path, &holder.name)) {
            return false;
        }
        Records::read(path, &holder.name).is_ok_and(|records| {
            let copy = newest.as_ref().and_then(|newest| records.get(&newest.root));
            copy.is_some_and(|copy| records.state(copy) == CopyState::Copied)
        })
    };
    let (mut due, others): (Vec<_>, Vec<_>) = Settings::names(path)?
        .iter()
        .flat_map(|name| Settings::find(path, name))
        .partition(is_current);
    if !others.is_empty() && state.erasures.is_some() {
        let history = &account.history()?;
        due.extend(others.into_iter().filter(|holder| {
            // The update reports records that cannot be read.
            mirror::lacks_erasures(path, holder, history)
                && mirror::is_mirror(path, holder, history).unwrap_or(true)
        }));
    }
    Ok(due)
}
