//! `souverain forget --erase`: gives the snapshots that stay new keys, and destroys the old ones.

use std::collections::BTreeSet;

use cid::Cid;
use network::sharing::{self, Share};
use operations::{
    Error,
    text::{Size, short_cids},
};
use protocol::log::entry::{Action, SUBJECTS_MAX};
use serde::Serialize;
use snapshot::{
    access, catalog,
    home::Home,
    rewrite::{KeyErasure, Rewritten},
};
use store::Store;

use super::{Args, copies, keys, pins::Pins, report::Report, snapshots};
use crate::{
    commands::{copy, share},
    context::Context,
    output::is_confirmed,
};

#[derive(Serialize)]
struct JsonRewritten {
    /// `None` in a dry run.
    cid: Option<String>,
    before: String,
}

impl Args {
    pub(super) fn erase(
        &self,
        context: &Context,
        home: &Home,
        report: &Report,
        roots: &BTreeSet<Cid>,
    ) -> Result<(), Error> {
        let store = Store::open_read(home.path(), "forget")?;
        let erasure = KeyErasure::plan(&store, roots, self.snapshots.is_empty())?;
        let staying = erasure.staying();
        let unreadable = &erasure.erased | &staying;
        let pins = Pins::find(context, home, &self.backend, self.unpin, &unreadable)?;
        let copies = copies::find(home, &store, &unreadable)?;
        warn_of_isolated_copies(context, &store, roots, &unreadable)?;
        let has_passphrase = has_passphrase(&store, &staying)?;
        drop(store);
        report.print(context)?;
        copies::print(context, &copies)?;
        if unreadable.is_empty() {
            context.note("this home has no keys of these snapshots");
            return Ok(());
        }
        let effect = effect(&erasure, &staying);
        if self.dry_run {
            for root in &staying {
                print_rewritten(context, root, None)?;
            }
            context.note(format!("this {effect}; nothing was changed"));
            return Ok(());
        }
        if !self.yes && !is_confirmed(&context.ui, &effect, "erase") {
            return Err(Error::failed(format!("this {effect}"))
                .with_hint("add `--yes` to erase without a question; nothing was forgotten"));
        }
        let (store, rewritten) = self.rewrite(context, home, &erasure, has_passphrase)?;
        let erased = replace(context, home, store, &erasure, &rewritten, roots)?;
        keys::report_erased(context, home, &erased)?;
        for copy in &rewritten {
            print_rewritten(context, &copy.old, Some(&copy.new.root))?;
        }
        if self.unpin {
            for some in Vec::from_iter(unreadable).chunks(SUBJECTS_MAX) {
                pins.remove(context, home, some)?;
            }
        }
        if copies.iter().any(|copy| staying.contains(&copy.root)) {
            context.ui.warn(
                "only this home has the snapshots with new CIDs: copy or pin them again, and let peers pull them",
            )?;
        }
        context.note("also destroy backups of the home, and capsules from `souverain get --capsule`: they contain the old keys");
        Ok(())
    }

    /// Writes the copies. No prune deletes their blocks while the returned store is open.
    fn rewrite(
        &self,
        context: &Context,
        home: &Home,
        erasure: &KeyErasure,
        has_passphrase: bool,
    ) -> Result<(Store, Vec<Rewritten>), Error> {
        let (identities, passphrase) = match has_passphrase {
            true => {
                let (identities, passphrase) = self
                    .keys
                    .load_with_passphrase(Some(home), &context.reporter)?;
                (identities, Some(passphrase))
            }
            false => (self.keys.load(Some(home), &context.reporter)?, None),
        };
        context.log_entry.begin(home, Action::ERASE)?;
        let store = context.open_store_to_write("forget")?;
        let _bar = context.step("encrypting again");
        let rewritten =
            erasure.rewrite(&store, &identities, passphrase.as_ref(), &context.progress)?;
        // Record this first: after a kill, a listed snapshot without an entry would not count as the home's own.
        for copy in &rewritten {
            context.log_entry.begin(home, Action::REWRITE)?;
            context.log_entry.add_subject(&copy.new.root);
            context.log_entry.add_subject(&copy.old);
            context.log_entry.record_success()?;
        }
        Ok((store, rewritten))
    }
}

/// Puts the copies in the place of their originals, with the same shares. Returns the roots whose keys are destroyed.
fn replace(
    context: &Context,
    home: &Home,
    store: Store,
    erasure: &KeyErasure,
    rewritten: &[Rewritten],
    roots: &BTreeSet<Cid>,
) -> Result<Vec<Cid>, Error> {
    context.stop_if_interrupted()?;
    context.log_entry.begin(home, Action::FORGET)?;
    let mut forgotten = Vec::from_iter(roots.iter().copied());
    for copy in rewritten {
        let share = sharing::share(&store, &copy.old)?;
        if !share.is_empty() {
            sharing::set_share(&store, &copy.new.root, &share)?;
        }
        forgotten.push(copy.old);
    }
    copy::mark_forgotten(home, &store, &forgotten)?;
    let erased = erasure.commit(&store, rewritten)?;
    copy::replace_wanted(home, rewritten)?;
    let mut was_shared = false;
    for root in &forgotten {
        if !sharing::share(&store, root)?.is_empty() {
            sharing::set_share(&store, root, &Share::default())?;
            was_shared = true;
        }
    }
    drop(store);
    for some in forgotten.chunks(SUBJECTS_MAX) {
        context.log_entry.begin(home, Action::FORGET)?;
        some.iter()
            .for_each(|root| context.log_entry.add_subject(root));
        context.log_entry.record_success()?;
    }
    if was_shared {
        share::refresh_agent(context)?;
    }
    Ok(erased)
}

/// Describes an erasure, to follow the word "this".
fn effect(erasure: &KeyErasure, staying: &BTreeSet<Cid>) -> String {
    let erased = format!(
        "destroys the keys of {} ({}), so that no copy can be decrypted any more",
        snapshots(erasure.erased.len()),
        short_cids(&erasure.erased)
    );
    match staying.len() {
        0 => erased,
        count => format!(
            "{erased}; it writes {} with the same keys again ({}), whose old copies become unreadable too",
            snapshots(count),
            Size(erasure.bytes)
        ),
    }
}

fn print_rewritten(context: &Context, old: &Cid, new: Option<&Cid>) -> Result<(), Error> {
    let json = JsonRewritten {
        cid: new.map(ToString::to_string),
        before: old.to_string(),
    };
    match new {
        Some(new) => context
            .ui
            .print_result("rewritten", &json, format!("{new}  replaces {old}")),
        None => context.ui.print_result(
            "would_rewrite",
            &json,
            format!("{old}  would get new keys and a new CID"),
        ),
    }
}

fn has_passphrase(store: &Store, roots: &BTreeSet<Cid>) -> Result<bool, Error> {
    for root in roots {
        if access::list(store, root)?.stanzas == ["scrypt"] {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Warns of snapshots that have the same data as an erased one, but keys of their own.
fn warn_of_isolated_copies(
    context: &Context,
    store: &Store,
    roots: &BTreeSet<Cid>,
    unreadable: &BTreeSet<Cid>,
) -> Result<(), Error> {
    let listed = catalog::listed(store)?;
    for copies in listed.chunk_by(catalog::ListedSnapshot::has_same_data) {
        let Some(erased) = copies.iter().find(|copy| roots.contains(&copy.root)) else {
            continue;
        };
        for copy in copies
            .iter()
            .filter(|copy| !unreadable.contains(&copy.root))
        {
            context.ui.warn(format!(
                "{} stays, and has the same data as {}: name it too to erase that data",
                copy.root, erased.root
            ))?;
        }
    }
    Ok(())
}
