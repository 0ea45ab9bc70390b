//! Brings the mirrors of the tenants up to date, once the round has its root. No delivery fails because of them.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::Instant,
};

use common::{
    Error, Session, Silent,
    copy::shared,
    hosted::Needs,
    workers::{self, Lane, Worker},
};
use delivery::{
    mirror::{self, Publisher},
    roster::{Roster, Tenant},
    rounds::RoundLog,
};
use holders::copies::{CopyState, Depth, Records, Settings};
use snapshot::{home::Home, name::Name};
use store::backing;
use system::Status;

use super::{
    copies::{SILENCE, Silences},
    glance,
    turn::Turn,
};
use crate::plan::{Plan, state};

/// Extension of the file of a plan with the [`Stamps`] at which the mirrors were last complete.
const MIRRORED: &str = "mirrored";

/// Stamp of the log of each tenant, by name.
type Stamps = BTreeMap<String, u64>;

/// Tenant of a round, with the holders that could not be updated.
pub(super) struct Mirrored {
    name: String,
    home: PathBuf,
    is_stopped: bool,
    /// Stamp of the log at the end of the round.
    stamp: Option<u64>,
    /// True if no holder still waits for the newest delivery.
    is_complete: bool,
    failures: Vec<(Name, Error)>,
}

impl Mirrored {
    pub(super) fn of(turn: &Turn) -> Option<Self> {
        Self::new(&turn.tenant)
    }

    /// Notes the state of the log at the end of a round. Later entries need another update, with the proof of their round.
    pub(super) fn as_sealed(tenant: &Tenant) -> Option<Self> {
        Some(Self {
            stamp: if backing::of(&tenant.path).is_some() {
                roster_stamp(tenant)
            } else {
                log_stamp(&tenant.path)
            },
            ..Self::new(tenant)?
        })
    }

    fn new(tenant: &Tenant) -> Option<Self> {
        Needs::Holders.check(tenant).is_ok().then(|| Self {
            name: tenant.name.to_string(),
            home: tenant.path.clone(),
            is_stopped: tenant.obstacle().is_some(),
            stamp: None,
            is_complete: false,
            failures: Vec::new(),
        })
    }
}

/// Warns once for each holder that fails. Those with an `outdated` state of the server get nothing.
///
/// A plan with `every` leaves out the tenants whose logs have not changed.
pub(super) fn update(
    session: &Session,
    server: &Path,
    plan: &Plan,
    outdated: &[String],
    mut tenants: Vec<Mirrored>,
) -> Result<(), Error> {
    let mut complete = Stamps::new();
    if plan.every.is_none() {
        return publish(
            session,
            server,
            &plan.name,
            outdated,
            tenants,
            &mut complete,
        );
    }
    if let Ok(json) = fs::read(state::path(server, &plan.name, MIRRORED)) {
        // Damage only costs an update of all mirrors.
        complete = serde_json::from_slice(&json).unwrap_or_default();
    }
    let mut earlier = if plan.export.tenant.only.is_empty() {
        std::mem::take(&mut complete)
    } else {
        complete.clone()
    };
    let is_shared = backing::of(server).is_some();
    let mut in_roster = Stamps::new();
    if is_shared && tenants.iter().any(|tenant| tenant.stamp.is_none()) {
        let all = Roster::open(server)?.tenants()?;
        in_roster.extend(
            all.iter()
                .filter_map(|one| Some((one.name.clone(), roster_stamp(one)?))),
        );
    }
    tenants.retain_mut(|tenant| {
        tenant.stamp = tenant.stamp.or_else(|| {
            if is_shared {
                in_roster.remove(&tenant.name)
            } else {
                log_stamp(&tenant.home)
            }
        });
        let unchanged = earlier
            .remove_entry(&tenant.name)
            .filter(|(_, stamp)| Some(*stamp) == tenant.stamp);
        let is_due = unchanged.is_none();
        complete.extend(unchanged);
        is_due
    });
    publish(
        session,
        server,
        &plan.name,
        outdated,
        tenants,
        &mut complete,
    )?;
    let json = serde_json::to_vec(&complete).expect("plain structures serialize");
    state::keep(server, &plan.name, MIRRORED, &json)
}

/// Takes the place of [`log_stamp`] in a shared state.
fn roster_stamp(tenant: &Tenant) -> Option<u64> {
    Some(u64::from_le_bytes(
        *tenant.checkpoint.as_ref()?.root.first_chunk()?,
    ))
}

fn log_stamp(home: &Path) -> Option<u64> {
    let file = tlog::paths::own_dir(home)
        .join("checkpoint")
        .metadata()
        .ok()?;
    let file = Status::from(&file);
    Some(file.changed.packed() ^ file.inode.rotate_left(44))
}

/// Updates the mirrors of these tenants, and adds those that then lack nothing to `complete`.
fn publish(
    session: &Session,
    server: &Path,
    plan: &str,
    outdated: &[String],
    mut tenants: Vec<Mirrored>,
    complete: &mut Stamps,
) -> Result<(), Error> {
    let holders = |home: &Path| {
        if glance::lacks_holders(home) {
            Ok(Default::default())
        } else {
            Settings::names(home)
        }
    };
    tenants.retain(|tenant| match holders(&tenant.home) {
        Ok(names) if names.is_empty() => {
            complete.extend(tenant.stamp.map(|stamp| (tenant.name.clone(), stamp)));
            false
        }
        names => names.is_ok(),
    });
    if tenants.is_empty() {
        return Ok(());
    }
    let publisher = Publisher::new(RoundLog::open(server).ok().flatten());
    let silences = Silences::default();
    let step = |worker: &Worker<'_>, tenant: &mut Mirrored| {
        let session = worker.open(&tenant.home, Silent);
        // The round has reported a home that cannot be read.
        let home = Home::open(&tenant.home).ok()?;
        let due = due_holders(&session, &home, plan, tenant.is_stopped).ok()?;
        tenant.is_complete =
            Settings::names(&tenant.home).is_ok_and(|names| names.len() == due.len());
        for holder in due {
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
            if tenant.is_complete && tenant.failures.is_empty() {
                complete.extend(tenant.stamp.map(|stamp| (tenant.name.clone(), stamp)));
            }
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
