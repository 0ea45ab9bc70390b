//! `souverain recipients add --all` and `remove --all`: changes the recipients of all snapshots.

use std::{collections::BTreeSet, ffi::OsString};

use cid::Cid;
use network::sharing;
use operations::{Error, input::KeyOptions};
use protocol::log::entry::{Action, SUBJECTS_MAX};
use snapshot::{
    access,
    catalog::{self, ListedSnapshot, history},
    home::Home,
    keys::{Identities, RecipientSet, keyring::Change},
};
use store::Store;

use super::Changed;
use crate::{
    commands::{
        forget::{self, snapshots},
        plan::Stage,
    },
    context::Context,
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

/// Adds recipients to all snapshots that this home exported, or removes them. Then forgets the old versions.
pub(super) fn change(
    context: &Context,
    action: &Action,
    recipients: &[String],
    keys: &KeyOptions,
) -> Result<(), Error> {
    let given = strings(&context.recipients(recipients)?);
    let home = context.open_home()?;
    let identities = keys.load(Some(&home), &context.reporter)?;
    let is_removal = *action == Action::RECIPIENTS_REMOVE;
    let store = context.open_store_to_read("recipients")?;
    let (mut outdated, mut unknown) = (Vec::new(), 0);
    for copies in catalog::listed(&store)?.chunk_by(ListedSnapshot::has_same_data) {
        unknown += find_outdated(&store, copies, &given, is_removal, &mut outdated)?;
    }
    drop(store);
    if is_removal {
        refuse_lockout(&outdated, &identities)?;
    }
    let mut old = Vec::new();
    // A log entry names each snapshot and its new version.
    for some in outdated.chunks(SUBJECTS_MAX / 2) {
        context.stop_if_interrupted()?;
        change_some(context, &home, action, some, &identities, &mut old)?;
    }
    context.note(format!("changed {}", snapshots(outdated.len())));
    if unknown > 0 {
        context.ui.warn(format!(
            "the recipients of {} cannot change: another home exported it, or only a passphrase decrypts it",
            snapshots(unknown)
        ))?;
    }
    if is_removal && !strings(&home.default_recipients()?).is_disjoint(&given) {
        context.ui.warn(
            "later exports still encrypt to a removed recipient: delete it from recipients.txt in the home",
        )?;
    }
    if old.is_empty() {
        return Ok(());
    }
    let mut arguments: Vec<OsString> = old.iter().map(|root| root.to_string().into()).collect();
    arguments.push("--yes".into());
    let forget: Result<forget::Args, _> = Stage::Forget.parse(arguments);
    forget.map_err(Error::failed)?.run(context)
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

/// Changes some snapshots, with one log entry. Adds the old versions to `old`.
fn change_some(
    context: &Context,
    home: &Home,
    action: &Action,
    outdated: &[Outdated],
    identities: &Identities,
    old: &mut Vec<Cid>,
) -> Result<(), Error> {
    context.log_entry.begin(home, action.clone())?;
    let recipients = outdated.iter().flat_map(|outdated| &outdated.recipients);
    for recipient in recipients.collect::<BTreeSet<_>>() {
        context.log_entry.add_detail("recipient", recipient);
    }
    let store = context.open_store_to_write("recipients")?;
    for Outdated {
        root,
        replacement,
        recipients,
        ..
    } in outdated
    {
        let set = RecipientSet::parse(recipients)?.with_prompt(context.reporter.prompt());
        let change = match *action == Action::RECIPIENTS_REMOVE {
            true => Change::Remove(set),
            false => Change::Add(set),
        };
        let new_root = match replacement {
            Some(replacement) => *replacement,
            None => access::change(&store, root, identities, &change)?,
        };
        context.log_entry.add_subject(root);
        context.log_entry.add_subject(&new_root);
        // The root of an erasable snapshot stays the same.
        if new_root != *root {
            replace(&store, root, &new_root)?;
            old.push(*root);
        }
        let changed = Changed {
            cid: new_root.to_string(),
            before: root.to_string(),
        };
        context.ui.print_result("snapshot", &changed, new_root)?;
    }
    drop(store);
    context.log_entry.record_success()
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
