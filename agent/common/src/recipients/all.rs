//! Changes the recipients of all snapshots that this home exported, and then forgets the old versions.

use std::collections::BTreeSet;

use cid::Cid;
use network::sharing;
use persons::ErasureList;
use protocol::log::entry::{Action, SUBJECTS_MAX};
use snapshot::{
    access,
    catalog::{self, ListedSnapshot, history},
    home::Home,
    keys::{Identities, RecipientSet, keyring::Change},
};
use store::Store;

use super::{Changed, Event, OnEvent};
use crate::{
    Error, Session, copy, forget,
    input::{KeyOptions, SnapshotRef},
    text::snapshots,
};

/// Snapshot whose recipients must change.
struct Outdated {
    root: Cid,
    /// Copy that already has the right recipients, for example after an interruption.
    replacement: Option<Cid>,
    /// Recipients to add or remove.
    recipients: Vec<String>,
    /// All recipients after the change.
    target: BTreeSet<String>,
}

/// Change of all snapshots, after which this home can still decrypt them.
pub struct Planned<'a> {
    session: &'a Session,
    home: Home,
    action: Action,
    identities: Identities,
    outdated: Vec<Outdated>,
    /// Number of snapshots whose recipients are unknown.
    unknown: usize,
}

/// Finds the snapshots that lack some of the recipients, and changes nothing.
pub fn prepare_addition<'a>(
    session: &'a Session,
    recipients: &[String],
    keys: &KeyOptions,
) -> Result<Planned<'a>, Error> {
    prepare(session, Action::RECIPIENTS_ADD, recipients, keys)
}

/// Finds the snapshots that have some of the recipients, and changes nothing.
pub fn prepare_removal<'a>(
    session: &'a Session,
    recipients: &[String],
    keys: &KeyOptions,
) -> Result<Planned<'a>, Error> {
    prepare(session, Action::RECIPIENTS_REMOVE, recipients, keys)
}

pub(super) fn prepare<'a>(
    session: &'a Session,
    action: Action,
    recipients: &[String],
    keys: &KeyOptions,
) -> Result<Planned<'a>, Error> {
    let given = strings(&session.recipients(recipients)?);
    let home = session.open_home()?;
    let identities = keys.load(Some(&home), &session.reporter)?;
    let is_removal = action == Action::RECIPIENTS_REMOVE;
    let store = session.open_store_to_read("recipients")?;
    let (mut outdated, mut unknown) = (Vec::new(), 0);
    for copies in catalog::listed(&store)?.chunk_by(ListedSnapshot::has_same_data) {
        unknown += find_outdated(&store, copies, &given, is_removal, &mut outdated)?;
    }
    drop(store);

    let own = strings(&home.default_recipients()?);
    if is_removal {
        refuse_lockout(&outdated, &identities)?;
        if !own.is_disjoint(&given) {
            let message = "later exports would still encrypt to a removed recipient";
            return Err(Error::failed(message).with_hint(
                "first delete it from recipients.txt in the home; nothing was changed",
            ));
        }
    } else if !own.is_superset(&given) {
        let message = "`--all` would let a stranger to this home read deleted data too";
        return Err(Error::failed(message).with_hint(
            "for a key of your own, first add it to recipients.txt in the home; for another party, name a snapshot instead of `--all`",
        ));
    }
    Ok(Planned {
        session,
        home,
        action,
        identities,
        outdated,
        unknown,
    })
}

impl Planned<'_> {
    /// Returns the snapshots whose recipients change.
    pub fn snapshots(&self) -> impl Iterator<Item = &Cid> {
        self.outdated.iter().map(|outdated| &outdated.root)
    }

    pub fn apply(self, on_event: OnEvent<'_>) -> Result<(), Error> {
        self.session.logged(|| self.change(on_event))
    }

    fn change(&self, on_event: OnEvent<'_>) -> Result<(), Error> {
        let Self {
            session,
            outdated,
            unknown,
            ..
        } = self;
        if self.action == Action::RECIPIENTS_ADD && !outdated.is_empty() {
            self.open_erasures_to_new_keys()?;
        }

        let mut replaced = Vec::new();
        // A log entry names each snapshot and its new version.
        for some in outdated.chunks(SUBJECTS_MAX / 2) {
            session.stop_if_interrupted()?;
            self.change_some(some, &mut replaced, on_event)?;
        }
        session.note(format!("changed {}", snapshots(outdated.len())));
        if *unknown > 0 {
            session.warn("recipients-unchanged", format!(
            "the recipients of {} cannot change: another home exported it, or only a passphrase decrypts it",
            snapshots(*unknown)
        ))?;
        }
        if replaced.is_empty() {
            return Ok(());
        }

        // Forgetting deletes the old copies.
        copy::send_successors(session, &self.home, &replaced).map_err(|error| {
            error.with_more_hints("the old versions stay until you repeat this command")
        })?;
        let options = forget::Options {
            snapshots: replaced
                .iter()
                .map(|(old, _)| SnapshotRef::Cid(*old))
                .collect(),
            // Each has a new version, and none may stay for a removed recipient.
            all: true,
            ..forget::Options::default()
        };
        forget::run(session, &options, &mut |event| {
            on_event(Event::Forget(event))
        })
    }

    /// Without this, a new key would open the snapshots, but not the erasures that each restore needs.
    fn open_erasures_to_new_keys(&self) -> Result<(), Error> {
        // The log of a hosted home signs its list.
        if tlog::hosted::is_hosted(self.home.path()) {
            return Ok(());
        }
        let Some(list) = ErasureList::of_home(&self.home)? else {
            return Ok(());
        };

        let recipients = self.home.default_recipients()?;
        let twins = list.encrypted_again(&self.identities, &recipients)?;
        twins.add_to(&self.home)?;
        copy::erasures::exchange_with_all(self.session, &self.home)
    }

    /// Changes some snapshots, with one log entry. Adds each old version with its new one to `replaced`.
    fn change_some(
        &self,
        outdated: &[Outdated],
        replaced: &mut Vec<(Cid, Cid)>,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let Self {
            session,
            home,
            action,
            identities,
            ..
        } = self;
        session.log_entry.begin(home, action.clone())?;
        let recipients = outdated.iter().flat_map(|outdated| &outdated.recipients);
        for recipient in recipients.collect::<BTreeSet<_>>() {
            session.log_entry.add_detail("recipient", recipient);
        }
        let store = session.open_store_to_write("recipients")?;
        for Outdated {
            root,
            replacement,
            recipients,
            ..
        } in outdated
        {
            let set = RecipientSet::parse(recipients)?.with_prompt(session.reporter.prompt());
            let change = match *action == Action::RECIPIENTS_REMOVE {
                true => Change::Remove(set),
                false => Change::Add(set),
            };
            let new_root = match replacement {
                Some(replacement) => *replacement,
                None => access::change(&store, root, identities, &change)?,
            };
            session.log_entry.add_subject(root);
            session.log_entry.add_subject(&new_root);
            // The root of an erasable snapshot stays the same.
            if new_root != *root {
                replace(&store, root, &new_root)?;
                replaced.push((*root, new_root));
            }
            on_event(Event::Changed(Changed {
                cid: new_root,
                before: *root,
            }))?;
        }
        drop(store);
        session.log_entry.record_success()
    }
}

/// Fails if no identity could decrypt a changed snapshot: its old version is forgotten, so its data would be lost.
fn refuse_lockout(outdated: &[Outdated], identities: &Identities) -> Result<(), Error> {
    let targets: BTreeSet<&BTreeSet<String>> = outdated.iter().map(|one| &one.target).collect();
    for target in targets {
        let target: Vec<&String> = target.iter().collect();
        if target.is_empty() || !RecipientSet::parse(&target)?.includes_any_of(identities)? {
            let message = "this home could no longer decrypt its snapshots";
            return Err(Error::failed(message).with_hint(
                "add another recipient first, whose identity this home has or `--identity` names; nothing was changed",
            ));
        }
    }
    Ok(())
}

fn strings(recipients: &RecipientSet) -> BTreeSet<String> {
    recipients.strings().map(str::to_owned).collect()
}

/// Finds the outdated snapshots among the copies of one. Returns the number of snapshots whose recipients are unknown.
fn find_outdated(
    store: &Store,
    copies: &[ListedSnapshot],
    given: &BTreeSet<String>,
    is_removal: bool,
    outdated: &mut Vec<Outdated>,
) -> Result<usize, Error> {
    let mut known = Vec::new();
    // The home knows the recipients of the snapshots that it exported.
    for copy in copies.iter().filter(|copy| copy.record.epoch > 0) {
        let recipients = access::list(store, &copy.root)?.known.unwrap_or_default();
        if !recipients.is_empty() {
            known.push((copy.root, recipients.into_iter().collect::<BTreeSet<_>>()));
        }
    }
    for (root, had) in &known {
        let changed: BTreeSet<String> = match is_removal {
            true => had.intersection(given).cloned().collect(),
            false => given.difference(had).cloned().collect(),
        };
        if changed.is_empty() {
            continue;
        }
        let target: BTreeSet<String> = had.symmetric_difference(&changed).cloned().collect();
        let replacement = known.iter().find(|(_, other)| *other == target);
        outdated.push(Outdated {
            root: *root,
            replacement: replacement.map(|(root, _)| *root),
            recipients: changed.into_iter().collect(),
            target,
        });
    }
    Ok(copies.len() - known.len())
}

/// Gives the new version of a snapshot the access rights and the known damage of the old one, which is forgotten next.
fn replace(store: &Store, old: &Cid, new: &Cid) -> Result<(), Error> {
    let _turn = store.keep_turn()?;
    history::copy_verification(store, old, new)?;
    store.commit()?;
    let old = sharing::share(store, old)?;
    if old.is_empty() {
        return Ok(());
    }
    let mut share = sharing::share(store, new)?;
    share.public |= old.public;
    share.peers.extend(old.peers);
    share.groups.extend(old.groups);
    Ok(sharing::set_share(store, new, &share)?)
}
