//! Turns the groups of failing tenants in the roster into findings for the operator.

use std::collections::BTreeSet;

use delivery::{
    account::State,
    roster::{self, Group, Overview},
};

use crate::{
    Failure, Service,
    alerts::{Cause, Finding, Key, Kind, Tracked},
    copies,
    tenants::Tenant,
    time::new_id,
};

/// Returns the findings of a group. `open` has the open incidents of the server.
pub(super) fn findings(
    service: &Service,
    overview: &Overview,
    group: &Group,
    open: &[Tracked],
) -> Vec<Finding> {
    let finding = |(wave, tenants): (String, BTreeSet<String>)| {
        let cause =
            shared_cause(service, group).unwrap_or_else(|| Cause::Group(group.key() + &wave));
        let failure = describe(overview, group, &tenants);
        Finding {
            cause: Some(cause),
            key: Some(Key::Roster {
                group: group.key(),
                wave,
            }),
            tenants,
            ..Finding::new(kind(group.cause), group.plan.clone(), failure)
        }
    };
    waves(group, open).into_iter().map(finding).collect()
}

/// Returns true if the tenants of an incident now fail at an earlier stage, so that its own cause may still exist.
pub(super) fn is_hidden(overview: &Overview, open: &Tracked) -> bool {
    let Some(Key::Roster { group, wave }) = &open.key else {
        return false;
    };
    let name = group.split('/').next();
    let mut causes = roster::Cause::ALL.into_iter();
    let Some(cause) = causes.find(|one| Some(one.name()) == name) else {
        return false;
    };
    let earlier = overview
        .groups
        .iter()
        .filter(|one| stage(one.cause) < stage(cause));
    let tenants = earlier.flat_map(|one| &one.tenants);
    let hidden = tenants.filter(|name| open.tenants.contains(*name)).count();
    // A shared cause has ended as soon as one tenant gets past it.
    hidden > 0 && (hidden == open.tenants.len() || !wave.is_empty())
}

/// Returns true for the incident of a group of tenants that are over their quotas.
pub(super) fn is_of_quota(open: &Tracked) -> bool {
    let quota = Some(roster::Cause::Quota.name());
    matches!(&open.key, Some(Key::Roster { group, .. }) if group.split('/').next() == quota)
}

/// Returns the order in which causes come to light.
fn stage(cause: roster::Cause) -> u8 {
    use roster::Cause::{
        AccountDamaged, AccountGone, Damage, Database, Descriptors, DiskFull, Export, Forget,
        Holder, HomeGone, Hook, Incomplete, Other, Overdue, OwnBucket, Quota, Rollback, Row,
        SameId, Unowned,
    };

    match cause {
        HomeGone | AccountGone | AccountDamaged => 0,
        Rollback => 1,
        Row | SameId => 2,
        Hook => 3,
        Database => 4,
        DiskFull | Descriptors | Other => 5,
        Quota | Damage | Export => 6,
        Holder => 7,
        Incomplete | Unowned | Forget | Overdue | OwnBucket => 8,
    }
}

/// Returns the cause that a home with an unreadable account shares with its group in the roster.
pub(super) fn damaged_account(tenant: &Tenant) -> Option<Cause> {
    (tenant.problem.is_some() && State::read(&tenant.home).is_err()).then_some(Cause::Accounts)
}

fn kind(cause: roster::Cause) -> Kind {
    use roster::Cause::{
        AccountDamaged, AccountGone, Damage, Holder, HomeGone, Overdue, Rollback, Row,
    };

    match cause {
        HomeGone | AccountGone | AccountDamaged => Kind::InvalidSettings,
        Row | Rollback => Kind::DeliveryStopped,
        Damage => Kind::Damage,
        Holder => Kind::CopyFailed,
        Overdue => Kind::DeliveryMissed,
        _ => Kind::RunFailed,
    }
}

/// Returns the cause of a group if other checks can find it too.
fn shared_cause(service: &Service, group: &Group) -> Option<Cause> {
    match group.cause {
        roster::Cause::HomeGone => Some(Cause::MissingHomes),
        roster::Cause::AccountDamaged => Some(Cause::Accounts),
        roster::Cause::Rollback => Some(Cause::Restore),
        roster::Cause::DiskFull => Some(Cause::DiskSpace),
        roster::Cause::Damage => Some(Cause::Damage),
        roster::Cause::Overdue => group.plan.clone().map(Cause::Plan),
        roster::Cause::Holder => {
            let tenant = service.tenants.find(group.tenants.first()?).ok()?;
            copies::findings(service, &tenant)
                .into_iter()
                .find_map(|finding| finding.cause)
        }
        _ => None,
    }
}

/// Divides a group by the time at which its tenants joined it, if each can have a cause of its own.
///
/// Otherwise, a tenant that waits for a decision for weeks would hide the next one.
fn waves(group: &Group, open: &[Tracked]) -> Vec<(String, BTreeSet<String>)> {
    use roster::Cause::{Export, Incomplete, Other, Quota, Row, SameId};

    let mut rest = BTreeSet::from_iter(group.tenants.iter().cloned());
    if rest.is_empty()
        || !matches!(
            group.cause,
            Export | Incomplete | Other | Quota | Row | SameId
        )
    {
        return vec![(String::new(), rest)];
    }
    let mut waves = Vec::new();
    for earlier in open {
        if let Some(Key::Roster { group: key, wave }) = &earlier.key
            && *key == group.key()
        {
            let tenants = earlier.tenants.iter().filter_map(|name| rest.take(name));
            waves.push((wave.clone(), BTreeSet::from_iter(tenants)));
        }
    }
    waves.push((new_id(), rest));
    waves.retain(|(_, tenants)| !tenants.is_empty());
    waves
}

fn describe(overview: &Overview, group: &Group, tenants: &BTreeSet<String>) -> Failure {
    let first = overview
        .tenants
        .iter()
        .find(|one| tenants.contains(&one.tenant.name));
    match first.filter(|_| tenants.len() < group.tenants.len()) {
        Some(first) => Failure::from_parts(
            format!(
                "tenants affected: {}, such as {}: {}",
                tenants.len(),
                first.tenant.name,
                first.text
            ),
            first.hint.clone(),
        ),
        None => Failure::new(&group.text, &group.hint),
    }
}
