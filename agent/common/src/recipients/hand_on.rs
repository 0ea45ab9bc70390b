//! Gives a snapshot of another node, such as a delivery, to a further key.

use cid::Cid;
use connectors::{PLANNER, may_have_erasures};
use persons::ErasureList;
use snapshot::{
    access, catalog,
    import::Selection,
    isolation,
    keys::{Identities, RecipientSet},
    open::{self, OpenSnapshot},
};
use store::Store;

use crate::{Error, Session, erasures::ErasureOptions, input::KeyOptions};

/// Returns true for a listed snapshot that another home has exported. Excludes snapshots with a passphrase,
/// which cannot have a further key.
pub(super) fn is_foreign(
    session: &Session,
    store: &Store,
    root: &Cid,
    identities: &Identities,
) -> Result<bool, Error> {
    if catalog::snapshot(store, root)?.is_none_or(|record| record.epoch > 0) {
        return Ok(false);
    }
    let found = access::list(store, root)?;
    if found.known.is_none() {
        return Ok(found.stanzas != ["scrypt"]);
    }
    // The home knows the recipients of an earlier copy, but persons can have been erased since.
    let snapshot = open::open(store, root, identities, None)?;
    Ok(snapshot.manifest.snapshot.node != session.open_home()?.peer_id().to_string())
}

/// Writes a copy with keys of its own and without the erased persons, for `more` and for this home. Returns its root.
pub(super) fn copy(
    session: &Session,
    store: &Store,
    root: &Cid,
    keys: &KeyOptions,
    identities: &Identities,
    more: RecipientSet,
) -> Result<Cid, Error> {
    let _held = store.hold(root);
    let snapshot = open::open(store, root, identities, None)?;
    let home = session.open_home()?;
    let mut sources = snapshot.manifest.sources.iter();
    if !apply_erasures(session, store, &snapshot, keys)?
        && sources.any(|source| may_have_erasures(&source.engine))
    {
        session.warn("no-erasures", "no list of erasures: persons who were erased after this snapshot are copied too; `souverain subject erasures --add FILE` adds a list")?;
    }
    // Post-quantum keys cannot be combined with others.
    let own = home.default_recipients().ok();
    let both = own.and_then(|own| more.union(&own).ok());
    let readers = if both.is_some() {
        "the new recipients and this home"
    } else {
        "only the new recipients"
    };
    let step = session.step("copying");
    let copy = isolation::hand_on(store, &snapshot, &both.unwrap_or(more), &session.progress)?;
    drop(step);
    session.note(format!("made a copy with keys of its own, which {readers} can decrypt; `souverain car export {copy} FILE` saves it"));
    Ok(copy)
}

/// Keeps erased persons out of a copy of a snapshot. Returns false if there is no list of erasures.
pub(super) fn apply_erasures(
    session: &Session,
    store: &Store,
    snapshot: &OpenSnapshot,
    keys: &KeyOptions,
) -> Result<bool, Error> {
    if ErasureList::of_home(&session.open_home()?)?.is_none()
        && !session.is_delivery(&snapshot.root)
    {
        return Ok(false);
    }
    let planned = PLANNER.select(snapshot, &Selection::default())?;
    let erasures = ErasureOptions::default().load(session, keys)?;
    erasures.apply(session, store, snapshot, &planned)?;

    let mut streams = snapshot.manifest.streams.iter();
    if streams.any(|stream| !snapshot.linked_files(stream).is_empty()) {
        let root = snapshot.root;
        let text =
            format!("cannot copy {root}: a file in it is a hard link to that of an erased person");
        return Err(Error::failed(text)
            .with_hint("restore it with `souverain import`, and export the result"));
    }
    Ok(true)
}
