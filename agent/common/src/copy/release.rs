//! Releases the copies of forgotten snapshots, for `souverain forget` and `souverain prune`.

use std::collections::BTreeSet;

use cid::Cid;
use holders::copies::{Due, Records, Settings};
use snapshot::{catalog, clock, home::Home};
use store::Store;

use super::{is_left_to_agent, open};
use crate::{Error, Session, text::day};

/// Says which copies go with these snapshots, and when.
pub fn report_forgotten(
    session: &Session,
    home: &Home,
    roots: &BTreeSet<Cid>,
) -> Result<(), Error> {
    for settings in Settings::list(home.path())? {
        let records = Records::read(home.path(), &settings.name)?;
        let copies: Vec<_> = roots
            .iter()
            .filter_map(|root| records.get(root))
            .filter(|copy| copy.since.is_some())
            .collect();
        let last = copies
            .iter()
            .filter_map(|copy| copy.kept_until)
            .max()
            .filter(|until| *until > clock::now());
        let when =
            last.map(|until| format!(" when their minimum time ends, the last on {}", day(until)));
        let mut others = records.copies().filter(|(root, _)| !roots.contains(root));
        let rest = match others.any(|(_, copy)| !copy.is_forgotten)
            || settings.options.gets_every_export
        {
            true => "",
            false => "; it has no others",
        };
        if !copies.is_empty() {
            session.note(format!(
                "forgetting also deletes the copies at {} ({}){}{rest}",
                settings.name,
                copies.len(),
                when.unwrap_or_default()
            ));
        }
    }
    Ok(())
}

/// Notes at each holder that these snapshots are about to be forgotten. A copy is released only once its snapshot has left the list.
pub fn mark_forgotten(home: &Home, store: &Store, roots: &[Cid]) -> Result<(), Error> {
    let listed = catalog::listed(store)?;
    for name in Settings::names(home.path())? {
        Records::update(home.path(), &name, |records| {
            for root in roots {
                if let Some(copy) = records.get_mut(root) {
                    copy.is_forgotten = true;
                    if let Some(snapshot) = listed.iter().find(|snapshot| snapshot.root == *root) {
                        (copy.number, copy.was_bad) = (snapshot.number(), !snapshot.is_good());
                    }
                }
            }
        })?;
    }
    Ok(())
}

/// Lets each holder of a snapshot that was written again get the new one.
pub fn replace_wanted(home: &Home, changes: &[(Cid, Cid)]) -> Result<(), Error> {
    for name in Settings::names(home.path())? {
        Records::update(home.path(), &name, |records| {
            for (old, new) in changes {
                if records.get(old).is_some() {
                    records.want(new);
                }
            }
        })?;
    }
    Ok(())
}

/// Releases the copies whose minimum time is over. A holder that fails is tried again by the next call.
pub fn release_due(session: &Session, home: &Home, dry_run: bool) -> Result<(), Error> {
    for settings in Settings::list(home.path())? {
        let name = &settings.name;
        let Due {
            releases, withheld, ..
        } = Due::find(home.path(), &settings)?;
        if withheld > 0 {
            session.note(format!(
                "copies of forgotten snapshots stay at {name} ({withheld}): the clock may be wrong, so their minimum time may not \
                 be over. Once it is right, export again with `--accept-gap`"
            ));
        }
        let due = releases.len();
        if due > 0 && dry_run {
            session.note(format!(
                "this also deletes copies of forgotten snapshots at {name} ({due})"
            ));
        }
        if due == 0 || dry_run || is_left_to_agent(home, &settings) {
            continue;
        }
        let mut released = 0;
        let mut release = || -> Result<(), Error> {
            let mut copier = open(session, home, &settings)?;
            for root in copier.due()?.releases {
                released += usize::from(copier.release(&root)?);
            }
            // No data is lost, so these must not fail a plan.
            for warning in copier.take_warnings() {
                session.note(format!("{name}: {warning}"));
            }
            Ok(())
        };
        if let Err(error) = release() {
            session.stop_if_interrupted()?;
            session.note(format!(
                "cannot release the copies at {name} now; `souverain prune` tries again: {error}"
            ));
        }
        if released > 0 {
            session.note(format!(
                "released copies of forgotten snapshots at {name} ({released})"
            ));
        }
    }
    Ok(())
}
