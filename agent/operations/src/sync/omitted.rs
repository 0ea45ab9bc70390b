//! Tells a subscriber what a new delivery lacks.

use delivery::{TenantLog, rules::Delivery, subscription::kept_contents};
use protocol::manifest::{Omission, OmissionKind};
use store::Store;

use super::receive::Receiver;
use crate::{Error, input::KeyOptions, omissions, text::short_cid};

impl Receiver<'_, '_> {
    /// Warns of each loss, and notes the decisions that are new since the last delivery.
    ///
    /// Returns true if a file is missing that the last good delivery can have.
    pub(super) fn report_omissions(
        &self,
        store: &Store,
        history: &TenantLog,
        delivery: &Delivery,
    ) -> Result<bool, Error> {
        let all = self.omissions(store, delivery)?;
        if all.is_empty() {
            return Ok(false);
        }
        let root = short_cid(&delivery.root);
        let (losses, mut others): (Vec<_>, Vec<_>) =
            all.iter().partition(|one| omissions::is_loss(one));
        for text in omissions::summarize(losses) {
            let text = format!("in the delivery {root}, {text}");
            // After the tenant's consent, only further missing files make a delivery smaller.
            if self.subscription.accepted.contains_key(&delivery.plan) {
                self.session.note(text);
            } else {
                self.session.warn("delivery-incomplete", text)?;
            }
        }
        // With a key, the manifest says more about them.
        others.retain(|one| !omissions::is_gap(one) || self.home.identity_path().is_none());
        if let Some(last) = self.subscription.received.get(&delivery.plan)
            && let Some(last) = history.deliveries.iter().find(|one| one.seq == last.seq)
            && let Some(known) = kept_contents(self.home.path(), &last.contents)?
        {
            others.retain(|one| !known.omissions.iter().any(|known| repeats(one, known)));
        }
        for text in omissions::summarize(others) {
            self.session.note(text);
        }
        let Some(good) = self.subscription.good_before(history, delivery) else {
            return Ok(false);
        };
        self.lacks_further_files(store, good, delivery)
    }

    /// Returns true if the later delivery lacks a file that the earlier one can have.
    pub(super) fn lacks_further_files(
        &self,
        store: &Store,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<bool, Error> {
        let all = self.omissions(store, later)?;
        let before = self.omissions(store, earlier)?;
        let mut files = all.iter().filter(|one| one.kind == OmissionKind::Files);
        Ok(files.any(|now| !before.iter().any(|before| were_missing(now, before))))
    }

    /// Returns the omissions in the signed contents, with keys and paths if the home can decrypt them.
    fn omissions(&self, store: &Store, delivery: &Delivery) -> Result<Vec<Omission>, Error> {
        let mut all = kept_contents(self.home.path(), &delivery.contents)?
            .unwrap_or_default()
            .omissions;
        if all.iter().any(|one| one.kind.has_private_items())
            && let Ok(identities) = KeyOptions::default().load_without_prompt(Some(self.home))
            && let Ok(open) = snapshot::open::open(store, &delivery.root, &identities, None)
        {
            for full in open
                .manifest
                .sources
                .iter()
                .flat_map(|source| &source.omissions)
            {
                let public = full.clone().for_contents();
                if let Some(signed) = all.iter_mut().find(|one| **one == public) {
                    signed.clone_from(full);
                }
            }
        }
        Ok(all)
    }
}

/// Returns true if an omission names no further table or column. The number of its rows can change every day.
fn repeats(now: &Omission, before: &Omission) -> bool {
    is_same_place(now, before) && (now.kind.has_private_items() || has_no_new_item(now, before))
}

fn were_missing(now: &Omission, before: &Omission) -> bool {
    let knows_all_paths = before.items.len() as u64 == before.count;
    is_same_place(now, before)
        && now.count <= before.count
        && (!knows_all_paths || has_no_new_item(now, before))
}

fn is_same_place(now: &Omission, before: &Omission) -> bool {
    now.kind == before.kind && now.name == before.name
}

fn has_no_new_item(now: &Omission, before: &Omission) -> bool {
    now.items.iter().all(|item| before.items.contains(item))
}
