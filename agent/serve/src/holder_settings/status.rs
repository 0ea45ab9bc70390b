//! Holder with the state of its copies, as the API shows it.

use holders::copies::{Address, Cloud, CopyRecord, CopyState, Records, Settings};
use jiff::Timestamp;
use serde::Serialize;
use snapshot::name::Name;
use utoipa::ToSchema;

use super::request::HolderExports;
use crate::{ServeError, Time, tenants::Tenant, tokens::Token};

/// Place that keeps copies of the snapshots of a tenant.
#[derive(Serialize, ToSchema)]
#[schema(as = Holder)]
pub(crate) struct HolderStatus {
    pub(crate) name: String,
    /// Null if the settings are damaged.
    kind: Option<HolderKind>,
    /// Others than the operator see the address, the endpoint and the region only of the holders of the tenant.
    address: Option<String>,
    endpoint: Option<String>,
    region: Option<String>,
    exports: HolderExports,
    keep_at_least: Option<String>,
    limit: Option<String>,
    /// True if the tenant has added the holder, and may change it.
    of_tenant: bool,
    /// Plans of the tenant that copy to the holder.
    plans: Vec<String>,
    copies: CopyCounts,
    /// Time at which the newest copy became complete.
    last_copy: Option<Time>,
    /// Time of the last check that a copy passed.
    last_check: Option<Time>,
    /// Cause of the oldest failure that has not ended.
    problem: Option<String>,
    /// Findings of the test of the holder. Only the answer to PUT has any.
    pub(crate) warnings: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum HolderKind {
    Directory,
    S3,
    Gs,
    Az,
    Peer,
    Kubo,
    Pin,
    Cluster,
}

/// Numbers of the copies at a holder, by their states.
#[derive(Default, Serialize, ToSchema)]
struct CopyCounts {
    copied: u64,
    pending: u64,
    failed: u64,
    /// Complete copies whose holder did not answer the last check.
    unconfirmed: u64,
    /// Copies of forgotten snapshots, which the holder may delete.
    released: u64,
}

impl HolderStatus {
    pub(crate) fn of(token: &Token, tenant: &Tenant, name: &Name) -> Self {
        let read = Settings::find(&tenant.home, name)
            .and_then(|settings| Ok((settings, Records::read(&tenant.home, name)?)));
        let (settings, records, damage) = match read {
            Ok((settings, records)) => (Some(settings), records, None),
            Err(error) => (None, Records::default(), Some(ServeError::from(error))),
        };
        let (address, options) = settings.map(|found| (found.address, found.options)).unzip();
        let (options, of_tenant) = (
            options.unwrap_or_default(),
            super::is_of_tenant(tenant, name),
        );
        let is_shown = of_tenant || token.is_operator();
        let newest = |time: fn(&CopyRecord) -> Option<Timestamp>| {
            let times = records.copies().filter_map(|(_, copy)| time(copy));
            times.max().map(|time| Time(time.as_second()))
        };
        let plans = (tenant.plans.iter())
            .filter(|(_, plan)| plan.settings.copy.texts("to").contains(&name.as_str()));
        let problem = records.first_problem().or(records.failed_check());
        Self {
            name: name.to_string(),
            kind: address.as_ref().map(HolderKind::of),
            address: address.filter(|_| is_shown).map(String::from),
            endpoint: options.endpoint.filter(|_| is_shown),
            region: options.region.filter(|_| is_shown),
            exports: match options.gets_every_export {
                true => HolderExports::All,
                false => HolderExports::Named,
            },
            keep_at_least: options.keep_at_least.map(|span| format!("{span:#}")),
            limit: options.limit,
            of_tenant,
            plans: plans.map(|(name, _)| name.clone()).collect(),
            copies: CopyCounts::of(&records),
            last_copy: newest(|copy| copy.since),
            last_check: newest(|copy| copy.checked),
            problem: (damage.map(|error| error.failure().error))
                .or(problem.map(|problem| problem.reason.clone()))
                .map(|text| {
                    if is_shown {
                        text
                    } else {
                        crate::copies::CONCEALED.to_owned()
                    }
                }),
            warnings: Vec::new(),
        }
    }
}

impl HolderKind {
    fn of(address: &Address) -> Self {
        match address {
            Address::Directory(_) => Self::Directory,
            Address::Bucket(bucket) => match bucket.cloud {
                Cloud::S3 => Self::S3,
                Cloud::Google => Self::Gs,
                Cloud::Azure => Self::Az,
            },
            Address::Peer(_) => Self::Peer,
            Address::Kubo(_) => Self::Kubo,
            Address::Service(_) => Self::Pin,
            Address::Cluster(_) => Self::Cluster,
        }
    }
}

impl CopyCounts {
    fn of(records: &Records) -> Self {
        let mut counts = Self::default();
        for (_, copy) in records.copies() {
            *match records.state(copy) {
                CopyState::Copied => &mut counts.copied,
                CopyState::Pending => &mut counts.pending,
                CopyState::Failed => &mut counts.failed,
                CopyState::Unconfirmed => &mut counts.unconfirmed,
                CopyState::Released => &mut counts.released,
            } += 1;
        }
        counts
    }
}
