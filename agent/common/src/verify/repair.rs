//! `verify --repair`: repairs damaged snapshots from holders, and verifies them again.

use cid::Cid;
use holders::{copies::Settings, repair::give_up_lost_packs};
use snapshot::catalog;
use store::backing;

use super::{Event, Verifier};
use crate::{
    Error,
    input::Located,
    repair::{repair_held, repair_snapshots},
};

const UNREPAIRED: &str = "if you have another copy, add its holder with `souverain copy add`, or import it with `souverain car import`; \
     to restore everything that is undamaged, use `souverain import … --skip-damaged`";

impl Verifier<'_> {
    /// Verifies snapshots. If that fails, repairs them and verifies them again.
    pub(super) fn verify_and_repair(&self) -> Result<(), Error> {
        let session = self.session;
        let on_result = &mut |one: &_| self.emit(Event::Repaired(one));
        let home = session.open_home()?;
        // Without a holder, the better remedy is to put the file back.
        if !Settings::names(home.path())?.is_empty() {
            for pack in give_up_lost_packs(home.path(), &session.wait_limit())? {
                session.warn("lost-pack", format!(
                    "{} was deleted, truncated or overwritten; `souverain verify --all --repair` fetches its blocks for all snapshots",
                    pack.display()
                ))?;
            }
        }
        if backing::of(home.path()).is_some()
            && session.open_store_to_read("repair")?.needs_new_index()?
        {
            let store = session.open_store_to_write("repair")?;
            store.mend_index(&session.progress.stop)?;
            // This ends the note of damage, of which the next delivery would warn.
            store.mark_damage(&session.progress.stop)?;
            session.stop_if_interrupted()?;
            session.note("rebuilt the index from the packs in the bucket");
        }
        let roots = self.roots_to_repair()?;
        let mut result = self.verify();
        if result.as_ref().is_err_and(|error| !error.is_usage()) {
            session.stop_if_interrupted()?;
            if repair_snapshots(session, &home, &roots, on_result)? {
                session.progress.reset();
                result = self.verify();
            }
        }
        let held = match self.options.all {
            true => repair_held(session, &home, on_result),
            false => Ok(()),
        };
        result.map_err(|error| match error.is_unverified() {
            true => error.with_hint(UNREPAIRED),
            false => error,
        })?;
        held
    }

    fn roots_to_repair(&self) -> Result<Vec<Cid>, Error> {
        let session = self.session;
        let store = || session.open_store_to_read("verify");
        let listed = catalog::snapshots(&store()?)?.into_iter();
        let listed: Vec<Cid> = listed.map(|(root, _)| root).collect();
        let Some(input) = &self.options.input else {
            return Ok(listed);
        };
        let root = match session.locate(input)? {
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
