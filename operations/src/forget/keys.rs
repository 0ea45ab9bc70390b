//! Says which keys of erasable snapshots `souverain forget` destroys.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use operations::{Error, text::short_cids};
use protocol::log::entry::{Action, SUBJECTS_MAX};
use serde::Serialize;
use snapshot::{forget::KeyEffects, home::Home};

use crate::{commands::status, context::Context};

#[derive(Serialize)]
struct Erased {
    cids: Vec<String>,
}

/// Returns the irreversible effect, such as `the keys of 2 erasable snapshots`, or `None` if no key would be destroyed.
pub(super) fn destroyed_keys(effects: &KeyEffects) -> Option<String> {
    match effects.destroyed.len() {
        0 => None,
        1 => Some("the keys of 1 erasable snapshot".to_owned()),
        count => Some(format!("the keys of {count} erasable snapshots")),
    }
}

/// Warns of the keys that would be destroyed.
pub(super) fn warn_of_destruction(context: &Context, effects: &KeyEffects) -> Result<(), Error> {
    let Some(keys) = destroyed_keys(effects) else {
        return Ok(());
    };
    context.ui.warn(format!(
        "{keys} would be destroyed ({}): no copy could be decrypted any more",
        short_cids(&effects.destroyed)
    ))
}

/// Names forgotten snapshots that stay readable, because others need their keys. This is a warning if the user named the
/// snapshots; with rules, it happens each time.
pub(super) fn report_kept_keys(
    context: &Context,
    effects: &KeyEffects,
    has_rules: bool,
) -> Result<(), Error> {
    let mut kept_for: BTreeMap<&BTreeSet<Cid>, BTreeSet<Cid>> = BTreeMap::new();
    for (root, needing) in &effects.kept {
        kept_for.entry(needing).or_default().insert(*root);
    }
    for (needing, roots) in kept_for {
        let roots = short_cids(&roots);
        let text = match needing.is_empty() {
            // An export that is running or was interrupted uses them.
            true => format!("the keys of {roots} stay, so copies stay readable"),
            false => format!(
                "the keys of {roots} stay, so copies stay readable: {} need the same keys; to destroy the keys, forget these \
                 too, or give them new keys with `--erase`; both make their copies unreadable as well",
                short_cids(needing)
            ),
        };
        match has_rules {
            true => context.note(text),
            false => context.ui.warn(text)?,
        }
    }
    Ok(())
}

/// Records the destruction of keys in the log, and prints it.
pub(in crate::commands) fn report_erased(
    context: &Context,
    home: &Home,
    erased: &[Cid],
) -> Result<(), Error> {
    for some in erased.chunks(SUBJECTS_MAX) {
        context.log_entry.begin(home, Action::ERASE)?;
        some.iter()
            .for_each(|root| context.log_entry.add_subject(root));
        context.log_entry.record_success()?;
    }
    let erased = Erased {
        cids: erased.iter().map(ToString::to_string).collect(),
    };
    if erased.cids.is_empty() {
        return Ok(());
    }
    if context.ui.is_json() {
        context.ui.print_object("keys_destroyed", &erased)?;
    } else {
        for cid in &erased.cids {
            context.note(format!(
                "destroyed the keys of {cid}: no copy of it can be decrypted any more"
            ));
        }
    }
    // The rest of the command must run even if the copy of a member's log is damaged.
    status::erasures::print(context, home).or_else(|error| {
        context.ui.warn(format!(
            "cannot list the members that have to confirm the erasure: {error}"
        ))
    })
}
