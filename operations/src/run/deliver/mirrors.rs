//! Brings the mirrors of the tenants up to date, once the round has its root. No delivery fails because of them.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Instant,
};

use delivery::{mirror::Publisher, rounds::RoundLog};
use holders::copies::{CopyState, Records, Settings};
use snapshot::{home::Home, name::Name};

use super::{
    copies::{SILENCE, Silences},
    turn::Turn,
};
use crate::{
    Error, Session, Silent,
    copy::shared,
    workers::{self, Lane, Worker},
};

/// Tenant of a round, with the holders that could not be updated.
pub(super) struct Mirrored {
    name: String,
    home: PathBuf,
    failures: Vec<(Name, Error)>,
}

impl Mirrored {
    pub(super) fn of(turn: &Turn) -> Option<Self> {
        let tenant = &turn.tenant;
        tenant.obstacle().is_none().then(|| Self {
            name: tenant.name.to_string(),
            home: tenant.path.clone(),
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
        for holder in current_holders(&session, &home, plan).ok()? {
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
            let sent = publisher.publish(session.caller(&home), &tenant.name, &holder);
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

/// Returns the holders that have the newest delivery. The failure of any other one is known already.
fn current_holders(session: &Session, home: &Home, plan: &str) -> Result<Vec<Settings>, Error> {
    let account = session.account(home);
    let Some(newest) = account.newest(plan)? else {
        return Ok(Vec::new());
    };
    let has_left = account.state()?.left().is_some();
    let mut names = Settings::names(home.path())?;
    names.retain(|name| {
        let has_it = |records: Records| {
            records
                .get(&newest.root)
                .is_some_and(|copy| records.state(copy) == CopyState::Copied)
        };
        !(has_left && Settings::is_of_tenant(home.path(), name))
            && Records::read(home.path(), name).is_ok_and(has_it)
    });
    Ok(names
        .iter()
        .flat_map(|name| Settings::find(home.path(), name))
        .collect())
}
