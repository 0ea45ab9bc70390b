//! Lists and changes who can decrypt a snapshot.

pub mod all;
mod hand_on;

use cid::Cid;
use protocol::{log::entry::Action, manifest::Format};
use serde::Serialize;
use snapshot::{
    access, isolation,
    keys::{Identities, RecipientSet, keyring::Change},
    open,
};
use store::Store;

use crate::{
    Error, Session, forget,
    input::{KeyOptions, SnapshotRef},
    text::as_text,
};

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct AddOptions {
    #[command(flatten)]
    pub change: ChangeOptions,
    /// Write a full copy with new keys, so that the new recipients can read this snapshot and nothing else [default without --all]
    #[arg(long, conflicts_with = "all")]
    pub isolate: bool,
}

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct ChangeOptions {
    /// Snapshot: a CID, its start, a tag, or `latest` (see `souverain list --help`)
    #[arg(value_name = "CID", required_unless_present = "all")]
    pub snapshot: Option<SnapshotRef>,
    /// Recipient: age1…, the name of a peer, an SSH public key, a recipient of an age plugin, or a file with recipients
    #[arg(value_name = "RECIPIENT", required_unless_present = "all")]
    pub recipients: Vec<String>,
    /// Change all snapshots that this home exported; the changed ones replace the old ones in the list
    #[arg(long, value_name = "RECIPIENT", num_args = 1.., conflicts_with_all = ["snapshot", "recipients"])]
    pub all: Vec<String>,
    #[command(flatten)]
    pub keys: KeyOptions,
}

/// Recipient of a snapshot. If another home exported the snapshot, only the type is known.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Recipient {
    pub recipient: Option<String>,
    /// Type of the age stanza, such as `X25519` or `scrypt`.
    pub kind: Option<String>,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct Changed {
    /// The same as before if the snapshot is erasable.
    #[serde(serialize_with = "as_text")]
    pub cid: Cid,
    #[serde(serialize_with = "as_text")]
    pub before: Cid,
}

#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    Changed(Changed),
    /// A change of all snapshots forgets their old versions.
    Forget(forget::Event<'a>),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

pub fn list(session: &Session, snapshot: &SnapshotRef) -> Result<Vec<Recipient>, Error> {
    let store = session.open_store_to_read("recipients list")?;
    let found = access::list(&store, &snapshot.resolve(&store)?)?;
    let new = |recipient, kind| Recipient { recipient, kind };
    Ok(match found.known.filter(|known| !known.is_empty()) {
        Some(known) => known.into_iter().map(|one| new(Some(one), None)).collect(),
        None => (found.stanzas.into_iter().map(|kind| new(None, Some(kind)))).collect(),
    })
}

/// Lets more recipients decrypt a snapshot, or all snapshots.
pub fn add(session: &Session, options: &AddOptions, on_event: OnEvent<'_>) -> Result<(), Error> {
    let AddOptions { change, isolate } = options;
    let action = Action::RECIPIENTS_ADD;
    if *isolate && change.snapshot.is_none() {
        return Err(Error::usage("`--isolate` needs one snapshot"));
    }
    change.run(
        session,
        action,
        on_event,
        |store, root, identities, more| {
            if hand_on::is_foreign(session, store, root, identities)? {
                return hand_on::copy(session, store, root, &change.keys, identities, more);
            }

            // With the keys of the original, a recipient could read other snapshots, and deleted data.
            let _held = store.hold(root);
            let snapshot = open::open(store, root, identities, access::kept_capsule(store, root)?)?;
            // The first format has no hashes from which erased rows could be subtracted.
            if snapshot.manifest.format() != Format::V1 {
                hand_on::apply_erasures(session, store, &snapshot, &change.keys)?;
            }
            let _step = session.step("copying");
            Ok(isolation::copy(
                store,
                &snapshot,
                &Change::Add(more),
                &session.progress,
            )?)
        },
    )
}

/// Removes recipients of a snapshot, or of all snapshots. They can still decrypt copies that they have kept.
pub fn remove(
    session: &Session,
    options: &ChangeOptions,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    let action = Action::RECIPIENTS_REMOVE;
    options.run(
        session,
        action,
        on_event,
        |store, root, identities, gone| {
            Ok(access::change(
                store,
                root,
                identities,
                &Change::Remove(gone),
            )?)
        },
    )
}

impl ChangeOptions {
    fn run(
        &self,
        session: &Session,
        action: Action,
        on_event: OnEvent<'_>,
        change: impl FnOnce(&Store, &Cid, &Identities, RecipientSet) -> Result<Cid, Error>,
    ) -> Result<(), Error> {
        let Some(snapshot) = &self.snapshot else {
            return all::prepare(session, action, &self.all, &self.keys)?.apply(on_event);
        };
        session.logged(|| {
            let set = session
                .recipients(&self.recipients)?
                .with_prompt(session.reporter.prompt());
            let home = session.open_home()?;
            session.log_entry.begin(&home, action)?;
            for recipient in set.strings() {
                session.log_entry.add_detail("recipient", recipient);
            }
            let identities = self.keys.load(Some(&home), &session.reporter)?;
            let store = session.open_store_to_write("recipients")?;
            let root = snapshot.resolve(&store)?;
            session.log_entry.add_subject(&root);
            let new_root = change(&store, &root, &identities, set)?;
            session.log_entry.add_subject(&new_root);
            let changed = Changed {
                cid: new_root,
                before: root,
            };
            session
                .log_entry
                .record_printed(on_event(Event::Changed(changed)))
        })
    }
}
