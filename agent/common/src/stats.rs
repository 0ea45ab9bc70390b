//! Measures the space that the snapshots of the home and of its tenants take.

use delivery::roster::Tenant;
use serde::Serialize;

use crate::{
    Error, Session,
    hosted::{Failures, Hosted, Needs, TenantDisk},
    prune::other_roots,
    text::SourceLabels,
};

pub use snapshot::prune::stats::{SnapshotStats, Stats};

#[derive(Debug)]
#[non_exhaustive]
pub struct Report {
    /// The sums include the tenants, but the lists do not.
    pub stats: Stats,
    pub labels: SourceLabels,
    /// `None` in a home without tenants.
    pub tenants: Option<Tenants>,
}

/// Sizes of the hosted homes.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Tenants {
    /// Names and sizes, largest first.
    pub each: Vec<(String, Sizes)>,
    pub total: Sizes,
    pub disks: Vec<TenantDisk>,
    /// Error that names the tenants that the sizes lack.
    pub problem: Option<Error>,
}

/// Number of snapshots, and the sums of [`Stats`].
#[derive(Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Sizes {
    pub snapshots: usize,
    pub data: u64,
    pub encrypted: u64,
    pub on_disk: u64,
    pub unused: u64,
    pub leftovers: u64,
}

/// Warns about each snapshot whose size is incomplete.
pub fn run(session: &Session) -> Result<Report, Error> {
    let mut report = of_home(session)?;
    if let Some(hosted) = Hosted::find(session.open_home()?.path())? {
        report.tenants = Some(of_tenants(session, &hosted, &mut report.stats)?);
    }
    Ok(report)
}

fn of_home(session: &Session) -> Result<Report, Error> {
    let store = session.open_store_to_read("stats")?;
    let stats = snapshot::prune::stats::stats(&store, &other_roots)?;
    for (root, directory) in &stats.incomplete {
        let text = format!(
            "the directory {directory} of the snapshot {root} is missing or damaged, so the sizes are incomplete; repair it \
             with `souverain pull {root}` or `souverain car import FILE`"
        );
        session.warn("incomplete-sizes", text)?;
    }
    let labels = SourceLabels::read(&store)?;
    Ok(Report {
        stats,
        labels,
        tenants: None,
    })
}

fn of_tenants(session: &Session, hosted: &Hosted, sums: &mut Stats) -> Result<Tenants, Error> {
    let mut all = Tenants::default();
    let mut failures = Failures::default();
    let measure = |session: &Session, _: &Tenant| Ok(of_home(session)?.stats);
    hosted.visit(session, Needs::Blocks, measure, |tenant, result| {
        match result {
            Ok(stats) => {
                let mut sizes = Sizes::default();
                sizes.add(&stats);
                all.total.add(&stats);
                all.each.push((tenant.name.clone(), sizes));
                for (monday, bytes) in stats.weeks {
                    *sums.weeks.entry(monday).or_default() += bytes;
                }
            }
            Err(error) => failures.add(&tenant.name, error),
        }
        Ok(())
    })?;
    sums.data += all.total.data;
    sums.encrypted += all.total.encrypted;
    sums.on_disk += all.total.on_disk;
    sums.unused += all.total.unused;
    sums.leftovers += all.total.leftovers;
    all.each
        .sort_by(|a, b| (b.1.on_disk, &a.0).cmp(&(a.1.on_disk, &b.0)));
    all.disks = hosted.disks()?;
    all.problem = failures
        .into_result("the sizes lack")
        .and(hosted.require_known())
        .err();
    Ok(all)
}

impl Sizes {
    fn add(&mut self, stats: &Stats) {
        self.snapshots += stats.snapshots.len();
        self.data += stats.data;
        self.encrypted += stats.encrypted;
        self.on_disk += stats.on_disk;
        self.unused += stats.unused;
        self.leftovers += stats.leftovers;
    }
}
