//! `souverain stats`: prints how much space snapshots take.

use std::collections::BTreeMap;

use operations::{
    Error,
    stats::{self, Report, Sizes, Tenants},
    text::{Printable, Size, snapshots, tenants},
};
use serde::Serialize;

use super::status::tenants::print_disk;
use crate::{context::Context, output::ShortList};

/// Print how much disk space the snapshots of this home take
///
/// For each snapshot, prints the size of the data that no other snapshot shares: `souverain forget` and `souverain prune`
/// free that much. `unused` is the size of data that no snapshot needs. The part of it that interrupted or running exports and
/// pulls stored in the last 7 days is also printed as `leftovers`: only `souverain prune --leftovers` frees it. The last lines show how much data was added in each week, by its Monday.
///
/// A server also prints its largest tenants, and its sums include all tenants.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {}

#[derive(Serialize)]
struct Total {
    /// `None` if the size of no snapshot is known.
    data: Option<u64>,
    encrypted: u64,
    on_disk: u64,
    unused: u64,
    leftovers: u64,
    weeks: BTreeMap<String, u64>,
}

#[derive(Serialize)]
struct OfSnapshot<'a> {
    cid: String,
    created: &'a str,
    sources: &'a [String],
    bytes: Option<u64>,
    unique: u64,
}

#[derive(Serialize)]
struct OfTenant<'a> {
    tenant: &'a str,
    #[serde(flatten)]
    sizes: &'a Sizes,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        let Report {
            stats,
            labels,
            tenants,
            ..
        } = stats::run(context)?;
        for snapshot in &stats.snapshots {
            let record = &snapshot.record;
            let shown = OfSnapshot {
                cid: snapshot.root.to_string(),
                created: &record.created,
                sources: &record.sources,
                bytes: record.data_size(),
                unique: snapshot.unique,
            };
            let line = format!(
                "{}  {}  {} only here  {}",
                shown.cid,
                shown.created,
                Size(shown.unique),
                Printable(&labels.of(record).join(", "))
            );
            context
                .ui
                .print_result("snapshot", &shown, line.trim_end())?;
        }
        if let Some(all) = &tenants {
            print_tenants(context, all)?;
        }
        let is_known = stats.unknown == 0 || stats.unknown < stats.snapshots.len();
        let data = match stats.unknown {
            0 => Size(stats.data).to_string(),
            _ if !is_known => "unknown, because the snapshots were imported".to_owned(),
            _ => format!("{} without imported snapshots", Size(stats.data)),
        };
        let mut lines = vec![
            format!("data       {data}"),
            format!("encrypted  {}", Size(stats.encrypted)),
            format!("on disk    {}", Size(stats.on_disk)),
            format!("unused     {}", Size(stats.unused)),
            format!("leftovers  {}", Size(stats.leftovers)),
        ];
        let weeks = stats.weeks.iter();
        lines.extend(
            weeks.map(|(monday, bytes)| format!("{monday}  {} added in this week", Size(*bytes))),
        );
        let total = Total {
            data: is_known.then_some(stats.data),
            encrypted: stats.encrypted,
            on_disk: stats.on_disk,
            unused: stats.unused,
            leftovers: stats.leftovers,
            weeks: stats.weeks,
        };
        context.ui.print_result("stats", &total, lines.join("\n"))?;
        tenants.and_then(|all| all.problem).map_or(Ok(()), Err)
    }
}

fn print_tenants(context: &Context, all: &Tenants) -> Result<(), Error> {
    let ui = &context.ui;
    let line = |name: &str, sizes: &Sizes| {
        format!(
            "{name}  {}  {} on disk",
            snapshots(sizes.snapshots),
            Size(sizes.on_disk)
        )
    };
    let mut list = ShortList::default();
    for (tenant, sizes) in all.each.iter().filter(|_| list.admits(ui)) {
        ui.print_result(
            "tenant_stats",
            &OfTenant { tenant, sizes },
            line(tenant, sizes),
        )?;
    }
    list.finish(ui, "`--json`")?;
    ui.print_result(
        "tenants_stats",
        &all.total,
        line(&tenants(all.each.len()), &all.total),
    )?;
    all.disks
        .iter()
        .try_for_each(|disk| print_disk(context, disk))
}
