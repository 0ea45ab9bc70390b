//! Everything that the portal shows of its tenant.

use std::{cmp::Reverse, collections::HashMap};

use delivery::periods::{self, Horizon, OpenPromise};
use serde::Serialize;
use snapshot::home::Home;
use tlog::LogError;

use super::{
    orders::{self, Orders},
    own_copy::{AGE_MAX_S, OwnCopy},
};
use crate::{
    ServeError, Service, Time,
    deliveries::{LeavingStatus, SubscriberStatus, watch, with_account},
    error::{Refusal, Result},
    snapshots::{self, Snapshot},
    tasks,
    tenants::{OWN_TENANT, Tenant},
    tokens::portal::Application,
};

/// Number of periods after which only those are listed whose delivery the server still has.
const PERIODS_MAX: usize = 400;

#[derive(Serialize)]
pub(crate) struct Overview {
    tenant: String,
    application: Application,
    now: Time,
    last_download: Option<Time>,
    /// Time of the data that the tenant has itself.
    copy: Option<Time>,
    /// Plans of which the tenant has no recent copy, with the oldest copy first.
    unsaved: Vec<String>,
    may_lack_data: bool,
    /// True if only former keys open the newest delivery of a plan.
    needs_delivery: bool,
    suspended: bool,
    /// Public keys to which the next delivery is encrypted.
    recipients: Vec<String>,
    subscribers: Vec<SubscriberStatus>,
    promises: Vec<Promise>,
    /// Newest first.
    periods: Vec<Period>,
    orders: Orders,
    log_key: String,
    has_erasures: bool,
    bucket: Option<Bucket>,
    bucket_endpoints: Vec<String>,
    leaving: Option<LeavingStatus>,
    /// CIDs of the last deliveries of a tenant that leaves, until it has them.
    unconfirmed: Vec<String>,
}

#[derive(Serialize)]
struct Promise {
    plan: String,
    max_age_seconds: u64,
    /// `None` until the log of the tenant has the promise.
    due: Option<Time>,
    next_run: Option<Time>,
    /// Time up to which the newest delivery is current, if the plan has a short promise.
    current: Option<Time>,
    /// True if that promise is broken.
    stale: bool,
}

#[derive(Serialize)]
struct Period {
    plan: String,
    state: periods::State,
    /// Time of the delivery, or else the time at which it was due.
    time: Time,
    count: u64,
    snapshot: Option<String>,
    /// True if the server still has the delivery, without damage.
    available: bool,
    rows: Option<u64>,
    bytes: Option<u64>,
    /// Fingerprints of the present subscribers whose keys are newer than the delivery.
    closed_to: Vec<String>,
}

#[derive(Serialize)]
struct Bucket {
    bucket: String,
    endpoint: Option<String>,
}

impl Overview {
    pub(crate) fn of(service: &Service, tenant: &Tenant, application: Application) -> Result<Self> {
        // The jobs come first: if they have ended, the log has their deliveries.
        let jobs = orders::recent(service.database.read(), tenant)?;
        let history = with_account(service, None, tenant, |account| account.history())?;
        let horizon = Horizon {
            complete_ms: tlog::now_ms(),
            witnessed_ms: None,
        };
        let report = periods::judge(&history, horizon);
        let log = tlog::open_own(&tenant.home)?.ok_or(LogError::Missing)?;
        let unconfirmed = with_account(service, None, tenant, |account| account.unconfirmed())?;
        let copy = OwnCopy::read(service, tenant)?;
        Ok(Self {
            tenant: tenant.name.clone(),
            application,
            last_download: tenant.last_download(),
            copy: copy.time(),
            unsaved: copy.unsaved(AGE_MAX_S),
            may_lack_data: copy.may_lack_data(),
            needs_delivery: copy.needs_delivery(),
            now: Time::now(),
            suspended: tenant.settings.suspended,
            recipients: recipients(tenant)?,
            subscribers: tenant.subscribers(),
            promises: promises(service, &report.open, &copy)?,
            periods: list(service, tenant, report.periods)?,
            orders: Orders::of(&jobs, tenant, &history),
            log_key: tlog::key_history(&log)?.key().to_string(),
            has_erasures: history.erasures.is_some(),
            bucket: delivery::bucket::find(&tenant.home)?.map(|settings| Bucket {
                bucket: settings.address.to_string(),
                endpoint: settings.options.endpoint,
            }),
            bucket_endpoints: service.config.bucket_endpoints.clone(),
            leaving: tenant.leaving(),
            unconfirmed: unconfirmed.iter().map(ToString::to_string).collect(),
        })
    }
}

fn recipients(tenant: &Tenant) -> Result<Vec<String>> {
    if !tenant.has_key {
        return Ok(Vec::new());
    }
    let recipients = Home::open(&tenant.home)?.default_recipients()?;
    Ok(recipients.strings().map(str::to_owned).collect())
}

/// Returns the promises in the log, and those of the plans that have not stated theirs yet.
fn promises(service: &Service, stated: &[OpenPromise], copy: &OwnCopy) -> Result<Vec<Promise>> {
    let mut all = match watch::promises(service) {
        // The error of an invalid plan is for the operator.
        Err(ServeError::Refused(Refusal::Conflict, _)) => Default::default(),
        read => read?,
    };
    all.extend(stated.iter().map(|open| (open.plan.clone(), open.promise)));
    let plans = match service.tenants.find(OWN_TENANT) {
        Ok(own) => tasks::plan_statuses(service.database.read(), &own, Time::now(), |plan| {
            all.contains_key(plan)
        })?,
        Err(_) => Vec::new(),
    };
    let describe = |(plan, promise): (String, delivery::Promise)| Promise {
        max_age_seconds: copy
            .freshness(&plan)
            .map_or(promise.max_age_s, |one| one.max_age_s),
        due: (stated.iter().find(|open| open.plan == plan)).map(|open| Time(open.due.as_second())),
        next_run: (plans.iter().find(|one| one.name == plan)).and_then(|one| one.next_run),
        current: copy
            .freshness(&plan)
            .map(|one| Time::from_ms(one.current_ms)),
        stale: copy
            .freshness(&plan)
            .is_some_and(|one| one.due_ms() <= tlog::now_ms()),
        plan,
    };
    Ok(all.into_iter().map(describe).collect())
}

fn list(service: &Service, tenant: &Tenant, mut all: Vec<periods::Period>) -> Result<Vec<Period>> {
    snapshots::refresh(service, tenant)?;
    let kept: Vec<Snapshot> = (service.database.read()).all("tenant = ?", &[&tenant.name])?;
    let kept = kept.iter().filter(|snapshot| !snapshot.damaged);
    let kept: HashMap<_, _> = kept.map(|snapshot| (&snapshot.cid, snapshot)).collect();
    all.sort_by_key(|period| Reverse((period.delivered.or(period.due), period.entry)));
    let describe = |period: periods::Period| {
        let snapshot = period.cid.as_ref().and_then(|cid| kept.get(cid));
        let later = tenant.account.subscribers.iter();
        let later = later.filter(|one| period.entry.is_some_and(|entry| entry < one.since));
        Period {
            time: Time((period.delivered.or(period.due)).map_or(0, |time| time.as_second())),
            available: snapshot.is_some(),
            rows: snapshot.and_then(|snapshot| snapshot.rows),
            bytes: snapshot.and_then(|snapshot| snapshot.bytes),
            closed_to: later.map(|one| one.fingerprint.to_string()).collect(),
            plan: period.plan,
            state: period.state,
            count: period.count,
            snapshot: period.cid,
        }
    };
    let listed = all.into_iter().map(describe).enumerate();
    let listed = listed.filter(|(position, period)| *position < PERIODS_MAX || period.available);
    Ok(listed.map(|(_, period)| period).collect())
}
