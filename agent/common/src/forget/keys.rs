//! Says which keys of erasable snapshots are destroyed, and which stay.

use std::collections::{BTreeMap, BTreeSet};

use cid::Cid;
use snapshot::forget::KeyEffects;

use crate::{Error, Session, text::short_cids};

/// Returns the irreversible effect, such as `the keys of 2 erasable snapshots`, or `None` if no key would be destroyed.
pub(super) fn destroyed_keys(effects: &KeyEffects) -> Option<String> {
    match effects.destroyed.len() {
        0 => None,
        1 => Some("the keys of 1 erasable snapshot".to_owned()),
        count => Some(format!("the keys of {count} erasable snapshots")),
    }
}

/// Warns of the keys that would be destroyed.
pub(super) fn warn_of_destruction(session: &Session, effects: &KeyEffects) -> Result<(), Error> {
    let Some(keys) = destroyed_keys(effects) else {
        return Ok(());
    };
    session.warn(
        "destroys-keys",
        format!(
            "{keys} would be destroyed ({}): no copy could be decrypted any more",
            short_cids(&effects.destroyed)
        ),
    )
}

/// Names forgotten snapshots that stay readable, because others need their keys. This is a warning if the user named the
/// snapshots; with rules, it happens each time.
pub(super) fn report_kept_keys(
    session: &Session,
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
            true => session.note(text),
            false => session.warn("keys-stay", text)?,
        }
    }
    Ok(())
}
