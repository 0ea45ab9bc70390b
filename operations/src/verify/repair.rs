//! Repairs snapshots from holders, for `verify --repair` and `prune`.

use cid::Cid;
use holders::{copies::Settings, repair::give_up_lost_packs};
use operations::{
    Error,
    input::Located,
    repair::{self, Repaired},
};
use snapshot::{catalog, home::Home};

use super::Args;
use crate::context::Context;

const UNREPAIRED: &str = "if you have another copy, add its holder with `souverain copy add`, or import it with `souverain car import`; \
     to restore everything that is undamaged, use `souverain import … --skip-damaged`";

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
            true => repair::repair_held(context, &home, &mut |one| print_repaired(context, one)),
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
    repair::repair_snapshots(context, home, roots, &mut |one| {
        print_repaired(context, one)
    })
}

pub(in crate::commands) fn print_repaired(
    context: &Context,
    repaired: &Repaired,
) -> Result<(), Error> {
    let Repaired {
        cid,
        ok,
        blocks,
        holders,
    } = repaired;
    let outcome = if *ok { "repaired" } else { "still damaged" };
    let unit = if *blocks == 1 { "block" } else { "blocks" };
    let mut text = format!("{outcome}: {cid}, fetched {blocks} {unit}");
    if !holders.is_empty() {
        text += &format!(" from {}", holders.join(", "));
    }
    context.ui.print_result("repair", repaired, text)
}
