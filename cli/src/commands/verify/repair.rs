//! Repairs snapshots from holders, for `verify --repair` and `prune`.

use cid::Cid;
use holders::{
    copies::Settings,
    holding::{self, Account},
    repair::{Repair, Repairer, give_up_lost_packs},
};
use operations::{Error, input::Located};
use serde::Serialize;
use snapshot::{catalog, home::Home};

use super::Args;
use crate::context::Context;

const UNREPAIRED: &str = "if you have another copy, add its holder with `souverain copy add`, or import it with `souverain car import`; \
     to restore everything that is undamaged, use `souverain import … --skip-damaged`";

#[derive(Serialize)]
struct JsonRepair<'a> {
    cid: String,
    ok: bool,
    blocks: u64,
    holders: Vec<&'a str>,
}

impl Args {
    /// Verifies snapshots. If that fails, repairs them and verifies them again.
    pub(super) fn verify_and_repair(&self, context: &Context) -> Result<(), Error> {
        let home = context.open_home()?;
        // Without a holder, the better remedy is to put the file back.
        if !Settings::names(home.path())?.is_empty() {
            for pack in give_up_lost_packs(home.path(), &context.wait_limit())? {
                context.ui.warn(format!(
                    "{} was deleted, truncated or overwritten; `souverain verify --all --repair` fetches its blocks for all snapshots",
                    pack.display()
                ))?;
            }
        }
        let roots = self.roots_to_repair(context)?;
        let mut result = self.verify(context);
        if result.as_ref().is_err_and(|error| !error.is_usage()) {
            context.stop_if_interrupted()?;
            if repair_snapshots(context, &home, &roots)? {
                context.progress.reset();
                result = self.verify(context);
            }
        }
        let held = match self.all {
            true => repair_held(context, &home),
            false => Ok(()),
        };
        result.map_err(|error| match error.is_unverified() {
            true => error.with_hint(UNREPAIRED),
            false => error,
        })?;
        held
    }

    fn roots_to_repair(&self, context: &Context) -> Result<Vec<Cid>, Error> {
        let store = || context.open_store_to_read("verify");
        let listed = catalog::snapshots(&store()?)?.into_iter();
        let listed: Vec<Cid> = listed.map(|(root, _)| root).collect();
        let Some(input) = &self.input else {
            return Ok(listed);
        };
        let root = match context.locate(input)? {
            Located::Snapshot(snapshot) => Some(snapshot.root(store)?),
            Located::File(_) => None,
        };
        match root.filter(|root| listed.contains(root)) {
            Some(root) => Ok(vec![root]),
            None => Err(
                Error::usage("only snapshots in this home can be repaired").with_hint(
                    "`souverain list` lists them; `souverain car import` adds those in a file",
                ),
            ),
        }
    }
}

/// Repairs those of some snapshots that are damaged, and prints the results. Returns true if any block was repaired.
pub(in crate::commands) fn repair_snapshots(
    context: &Context,
    home: &Home,
    roots: &[Cid],
) -> Result<bool, Error> {
    if Settings::names(home.path())?.is_empty() {
        context.note("this home has no holder to repair from");
        return Ok(false);
    }
    let mut repairer = Repairer::new(context.caller(home), context.wait_limit());
    let mut has_repaired = false;
    for root in roots {
        context.progress.reset();
        let bar = context.step("repairing");
        let repair = repairer.repair(root)?;
        drop(bar);
        if let Some(repair) = repair {
            has_repaired |= repair.repaired > 0;
            print(context, root, repair)?;
        }
    }
    Ok(has_repaired)
}

/// Verifies and repairs the copies that this node holds for peers.
fn repair_held(context: &Context, home: &Home) -> Result<(), Error> {
    let mut result = Ok(());
    for account in Account::list(home.path())? {
        let roots = account.roots().unwrap_or_else(|error| {
            result = Err(error.into());
            Vec::new()
        });
        for root in roots {
            context.stop_if_interrupted()?;
            match holding::repair(context.caller(home), &root) {
                Ok(0) => {}
                Ok(blocks) => print_repaired(context, &root, blocks, Vec::new(), true)?,
                Err(error) => {
                    let error = Error::from(error);
                    context.ui.warn(format!("cannot repair {root}: {error}"))?;
                    result = Err(Error::unverified(
                        "a copy that this node holds for a peer is damaged",
                    )
                    .with_hint("run the same command again when its owner is online"));
                }
            }
        }
    }
    result
}

fn print(context: &Context, root: &Cid, repair: Repair) -> Result<(), Error> {
    for (holder, error) in repair.failures {
        let error = Error::from(error);
        context
            .ui
            .warn(format!("cannot repair {root} from {holder}: {error}"))?;
    }
    let holders = repair.sources.iter().map(|holder| holder.name.as_str());
    let is_ok = repair.damaged.is_empty();
    print_repaired(context, root, repair.repaired, holders.collect(), is_ok)
}

fn print_repaired(
    context: &Context,
    root: &Cid,
    blocks: u64,
    holders: Vec<&str>,
    ok: bool,
) -> Result<(), Error> {
    let outcome = if ok { "repaired" } else { "still damaged" };
    let unit = if blocks == 1 { "block" } else { "blocks" };
    let mut text = format!("{outcome}: {root}, fetched {blocks} {unit}");
    if !holders.is_empty() {
        text += &format!(" from {}", holders.join(", "));
    }
    let json = JsonRepair {
        cid: root.to_string(),
        ok,
        blocks,
        holders,
    };
    context.ui.print_result("repair", &json, text)
}
