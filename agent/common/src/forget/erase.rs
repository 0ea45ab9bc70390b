//! Gives the snapshots that stay new keys, and destroys the old ones.

use std::collections::BTreeSet;

use cid::Cid;
use delivery::forgetting;
use network::sharing::{self, Share};
use protocol::log::entry::{Action, SUBJECTS_MAX};
use snapshot::{
    access, catalog,
    home::Home,
    rewrite::{KeyErasure, Rewritten},
};
use store::Store;

use super::{Event, OnEvent, Planned, copies, pins::Pins, record_erased, unlogged};
use crate::{
    Error, Session, copy, share,
    text::{Size, short_cids, snapshots},
};

/// Work of `--erase`.
pub(super) struct Erasure {
    keys: KeyErasure,
    /// Snapshots that are erased, or written again.
    unreadable: BTreeSet<Cid>,
    pins: Pins,
    /// True if a snapshot that is written again has copies elsewhere.
    outdates_copies: bool,
    has_passphrase: bool,
}

impl Planned<'_> {
    /// Reports the decisions and the copies elsewhere. Returns `None` if there is no key to destroy.
    pub(super) fn plan_erasure(&self, on_event: OnEvent<'_>) -> Result<Option<Erasure>, Error> {
        let Self {
            session,
            options,
            home,
            roots,
            ..
        } = self;
        let store = Store::open_read(home.path(), "forget")?;
        let keys = KeyErasure::plan(&store, roots, options.snapshots.is_empty())?;
        let staying = keys.staying();
        let unreadable = &keys.erased | &staying;
        let pins = Pins::find(session, home, &options.backend, options.unpin, &unreadable)?;
        let copies = copies::find(home, &store, &unreadable)?;
        warn_of_isolated_copies(session, &store, roots, &unreadable)?;
        let has_passphrase = has_passphrase(&store, &staying)?;
        drop(store);
        on_event(Event::Decisions(&self.decisions))?;
        for copy in &copies {
            on_event(Event::OutsideCopy(copy))?;
        }
        if unreadable.is_empty() {
            session.note("this home has no keys of these snapshots");
            return Ok(None);
        }
        Ok(Some(Erasure {
            keys,
            unreadable,
            pins,
            outdates_copies: copies.iter().any(|copy| staying.contains(&copy.root)),
            has_passphrase,
        }))
    }

    pub(super) fn erase(&self, erasure: &Erasure, on_event: OnEvent<'_>) -> Result<(), Error> {
        let Self {
            session,
            options,
            home,
            roots,
            ..
        } = self;
        if options.dry_run {
            for root in erasure.keys.staying() {
                on_event(Event::WouldRewrite(&root))?;
            }
            session.note(format!("this {}; nothing was changed", erasure.effect()));
            return Ok(());
        }
        let (store, rewritten) = self.rewrite(&erasure.keys, erasure.has_passphrase)?;
        let erased = replace(session, home, store, &erasure.keys, &rewritten, roots)?;
        record_erased(session, home, &erased, on_event)?;
        for copy in &rewritten {
            let (old, new) = (&copy.old, &copy.new.root);
            on_event(Event::Rewritten { old, new })?;
        }
        if options.unpin {
            for some in Vec::from_iter(erasure.unreadable.clone()).chunks(SUBJECTS_MAX) {
                erasure.pins.remove(session, home, some, on_event)?;
            }
        }
        if erasure.outdates_copies {
            session.warn(
                "copies-outdated",
                "only this home has the snapshots with new CIDs: copy or pin them again, and let peers pull them",
            )?;
        }
        session.note("also destroy backups of the home, and capsules from `souverain get --capsule`: they contain the old keys");
        Ok(())
    }

    /// Writes the copies. No prune deletes their blocks while the returned store is open.
    fn rewrite(
        &self,
        erasure: &KeyErasure,
        has_passphrase: bool,
    ) -> Result<(Store, Vec<Rewritten>), Error> {
        let Self {
            session,
            options,
            home,
            ..
        } = self;
        let (identities, passphrase) = match has_passphrase {
            true => {
                let (identities, passphrase) = options
                    .keys
                    .load_with_passphrase(Some(home), &session.reporter)?;
                (identities, Some(passphrase))
            }
            false => (options.keys.load(Some(home), &session.reporter)?, None),
        };
        session.log_entry.begin(home, Action::ERASE)?;
        let store = session.open_store_to_write("forget")?;
        let _bar = session.step("encrypting again");
        let rewritten =
            erasure.rewrite(&store, &identities, passphrase.as_ref(), &session.progress)?;
        // Record this first: after a kill, a listed snapshot without an entry would not count as the home's own.
        for copy in &rewritten {
            session.log_entry.begin(home, Action::REWRITE)?;
            session.log_entry.add_subject(&copy.new.root);
            session.log_entry.add_subject(&copy.old);
            session.log_entry.record_success()?;
        }
        Ok((store, rewritten))
    }
}

/// Puts the copies in the place of their originals, with the same shares. Returns the roots whose keys are destroyed.
fn replace(
    session: &Session,
    home: &Home,
    store: Store,
    erasure: &KeyErasure,
    rewritten: &[Rewritten],
    roots: &BTreeSet<Cid>,
) -> Result<Vec<Cid>, Error> {
    session.stop_if_interrupted()?;
    session.log_entry.begin(home, Action::FORGET)?;
    let mut forgotten = Vec::from_iter(roots.iter().copied());
    for copy in rewritten {
        let share = sharing::share(&store, &copy.old)?;
        if !share.is_empty() {
            sharing::set_share(&store, &copy.new.root, &share)?;
        }
        forgotten.push(copy.old);
    }
    copy::mark_forgotten(home, &store, &forgotten)?;
    let is_hosted = tlog::hosted::is_hosted(home.path());
    if is_hosted {
        forgetting::begin(home.path(), &forgotten)?;
    }
    let erased = erasure.commit(&store, rewritten)?;
    let changes: Vec<_> = rewritten
        .iter()
        .map(|copy| (copy.old, copy.new.root))
        .collect();
    copy::replace_wanted(home, &changes)?;
    let mut was_shared = false;
    for root in &forgotten {
        if !sharing::share(&store, root)?.is_empty() {
            sharing::set_share(&store, root, &Share::default())?;
            was_shared = true;
        }
    }
    drop(store);
    unlogged::record(session, home, &forgotten)?;
    if is_hosted {
        forgetting::end(home.path())?;
    }
    if was_shared {
        share::refresh_agent(session)?;
    }
    Ok(erased)
}

impl Erasure {
    /// Describes the erasure, to follow the word "this".
    pub(super) fn effect(&self) -> String {
        let erasure = &self.keys;
        let erased = format!(
            "destroys the keys of {} ({}), so that no copy can be decrypted any more",
            snapshots(erasure.erased.len()),
            short_cids(&erasure.erased)
        );
        match erasure.staying().len() {
            0 => erased,
            count => format!(
                "{erased}; it writes {} with the same keys again ({}), whose old copies become unreadable too",
                snapshots(count),
                Size(erasure.bytes)
            ),
        }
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
    session: &Session,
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
            session.warn(
                "same-data-stays",
                format!(
                    "{} stays, and has the same data as {}: name it too to erase that data",
                    copy.root, erased.root
                ),
            )?;
        }
    }
    Ok(())
}
