//! Finds the newest data that a tenant has itself: by a download, on a node, or in its bucket.

use delivery::{
    format::round::Freshness,
    periods::Period,
    roster::{PlanRecord, Roster},
    rules::Delivery,
};
use snapshot::home::Home;

use crate::{
    Service, Time,
    deliveries::with_account,
    error::{Refusal, Result},
    snapshots::{self, Snapshot},
    tenants::Tenant,
    time::DAY,
};

/// Age from which the portal calls a copy old.
pub(crate) const AGE_MAX_S: i64 = 30 * DAY;

/// Copies of the plans that deliver to a tenant, oldest first. A copy has the time of its delivery.
pub(crate) struct OwnCopy(Vec<PlanCopy>);

struct PlanCopy {
    plan: String,
    /// Time of the newest delivery, if a present key opens it.
    delivered: Option<Time>,
    copy: Option<Time>,
    may_lack_data: bool,
    freshness: Option<Freshness>,
}

impl OwnCopy {
    pub(crate) fn read(service: &Service, tenant: &Tenant) -> Result<Self> {
        let roster = service.roster()?;
        // A tenant must get its data from a full disk too.
        service.report(
            "update the roster",
            roster.catch_up(&tenant.home).map_err(Into::into),
        );
        let known = roster
            .tenant(&tenant.name)?
            .filter(|known| known.path == tenant.home);
        Self::of(&roster, tenant, &known.unwrap_or_default().plans)
    }

    /// Opens neither the log nor the store of the tenant.
    pub(crate) fn of(roster: &Roster, tenant: &Tenant, plans: &[PlanRecord]) -> Result<Self> {
        // Unreadable records have their incident, and prove no copy.
        let bucket = if tenant.may_have_holders() {
            delivery::bucket::copies(&tenant.home).unwrap_or_default()
        } else {
            Vec::new()
        };
        let bucket: Vec<_> = bucket
            .iter()
            .map(|(root, time)| (root.to_string(), Time(time.as_second())))
            .collect();
        let (mut all, keys_ms) = (Vec::new(), keys_since_ms(tenant));
        let opens = |time: &Time| *time >= Time::from_ms(keys_ms);
        for record in current(plans) {
            let delivered = record.delivered_ms.map(Time::from_ms);
            let automatic = if record.is_received {
                delivered
            } else if record.received_ms.is_some() || !bucket.is_empty() {
                newest_automatic(
                    record,
                    &roster.periods(&tenant.name, tlog::now_ms())?,
                    &bucket,
                )
            } else {
                None
            };
            let downloaded = tenant.account.downloaded.get(&record.plan).copied();
            let failure = record
                .attempt
                .as_ref()
                .and_then(|last| last.failure.as_ref());
            all.push(PlanCopy {
                may_lack_data: failure.is_some_and(|one| one.cause.is_doubt()),
                plan: record.plan.clone(),
                freshness: record.freshness,
                delivered: delivered.filter(|_| record.delivered_ms >= Some(keys_ms)),
                copy: downloaded
                    .filter(|time_ms| *time_ms >= keys_ms)
                    .map(Time::from_ms)
                    .max(automatic.filter(opens)),
            });
        }
        all.sort_by_key(|one| one.copy);
        Ok(Self(all))
    }

    /// Returns the time up to which the tenant has the data of all plans.
    pub(crate) fn time(&self) -> Option<Time> {
        self.0.first()?.copy
    }

    /// Returns the time of the newest delivery.
    pub(crate) fn delivered(&self) -> Option<Time> {
        self.0.iter().filter_map(|one| one.delivered).max()
    }

    /// Returns true if the last run of a plan was incomplete. Its reason can name other tenants.
    pub(crate) fn may_lack_data(&self) -> bool {
        self.0.iter().any(|one| one.may_lack_data)
    }

    /// Returns the short promise of a plan, with the time up to which its newest delivery is current.
    pub(crate) fn freshness(&self, plan: &str) -> Option<Freshness> {
        self.0.iter().find(|one| one.plan == plan)?.freshness
    }

    /// Returns true if only former keys open the newest delivery of a plan.
    pub(crate) fn needs_delivery(&self) -> bool {
        self.0.iter().any(|one| one.delivered.is_none())
    }

    pub(crate) fn has_several_plans(&self) -> bool {
        self.0.len() > 1
    }

    /// Returns the plans without a copy, and those with an old copy that a newer delivery can replace.
    pub(crate) fn unsaved(&self, age_max_s: i64) -> Vec<String> {
        let limit = Some(Time::now() + -age_max_s);
        let lacking = self
            .0
            .iter()
            .filter(|one| one.copy < limit && one.copy < one.delivered);
        lacking.map(|one| one.plan.clone()).collect()
    }

    /// Returns the newest undamaged delivery of the plan whose copy is furthest behind, or else of any plan.
    pub(crate) fn next_download(&self, service: &Service, tenant: &Tenant) -> Result<Delivery> {
        let mut all = with_account(service, None, tenant, |account| account.history())?.deliveries;
        snapshots::refresh(service, tenant)?;
        let kept: Vec<Snapshot> = service.database.read().all("tenant = ?", &[&tenant.name])?;
        let keys_ms = keys_since_ms(tenant);
        all.retain(|delivery| delivery.time_ms >= keys_ms);
        all.retain(|delivery| {
            let cid = delivery.root.to_string();
            kept.iter().any(|one| one.cid == cid && !one.damaged)
        });
        let mut behind = self.0.iter().filter(|one| one.copy < one.delivered);
        let wanted = behind.find_map(|one| all.iter().rfind(|delivery| delivery.plan == one.plan));
        wanted.or(all.last()).cloned().ok_or_else(|| {
            Refusal::Conflict.with(
                "the tenant has no delivery to download",
                "send it to the portal, where it makes a key and asks for a delivery",
            )
        })
    }
}

/// Returns the time before which no delivery is encrypted to a present key. A copy from before is none: its key can be lost.
fn keys_since_ms(tenant: &Tenant) -> u64 {
    let subscribers = &tenant.account.subscribers;
    let since = subscribers
        .iter()
        .map(|one| if one.since == 0 { 0 } else { one.time_ms });
    let has_other_keys = || {
        let recipients = Home::open(&tenant.home).ok()?.default_recipients().ok()?;
        let is_subscribed = |key: &str| {
            subscribers
                .iter()
                .any(|one| one.recipients.iter().any(|own| own == key))
        };
        Some(!recipients.strings().all(is_subscribed))
    };
    since
        .min()
        .filter(|time_ms| *time_ms > 0 && has_other_keys() == Some(false))
        .unwrap_or(0)
}

/// Returns the plans that have delivered and still promise to, or else the one that has delivered last.
fn current(plans: &[PlanRecord]) -> Vec<&PlanRecord> {
    let used = || plans.iter().filter(|plan| plan.delivered_ms.is_some());
    let mut current: Vec<_> = used().filter(|plan| plan.promise.is_some()).collect();
    if current.is_empty() {
        current.extend(used().max_by_key(|plan| plan.delivered_ms));
    }
    current
}

/// Returns the time of the newest delivery of a plan that a node or the bucket has.
fn newest_automatic(
    record: &PlanRecord,
    periods: &[Period],
    bucket: &[(String, Time)],
) -> Option<Time> {
    let own = || periods.iter().filter(|period| period.plan == record.plan);
    let time = |period: &Period| Some(Time(period.delivered.or(period.due)?.as_second()));
    let is_held = |period: &&Period| {
        period.received.is_some()
            || bucket
                .iter()
                .any(|(cid, _)| Some(cid) == period.cid.as_ref())
    };
    own().filter(is_held).filter_map(time).max().or_else(|| {
        // The roster has only recent periods. Before them, the time of the transfer stands for that of the delivery.
        let is_cut = own().count() >= delivery::roster::PERIODS;
        let start = own().find_map(time).filter(|_| is_cut)?;
        let copied = bucket
            .iter()
            .map(|(_, time)| *time)
            .filter(|time| *time < start);
        copied
            .chain(
                record
                    .received_ms
                    .map(|time_ms| Time::from_ms(time_ms).min(start)),
            )
            .max()
    })
}
