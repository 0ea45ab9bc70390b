//! Spares the last delivery before a loss, if deliveries arrive out of turn.

use delivery::{History, Table, fetch, format::contents::Loss, history::Delivery};
use snapshot::catalog::{ListedSnapshot, delivered};
use store::Store;

use super::{
    backlog::loses,
    receive::{Receiver, gaps_of},
};
use crate::{Error, further_keys::FurtherKeys, text::Printable};

pub(super) const SHRUNK: &str = "a source is gone, or has less than half of its size in";
const INCOMPLETE: &str = "the export lacks data that it had in";

impl Receiver<'_, '_> {
    /// Compares a missed delivery with its neighbours in the home. A loss between them does not show in the newest one, if new data has come since.
    pub(super) fn spare_around(
        &mut self,
        store: &Store,
        history: &History,
        late: &Delivery,
        listed: &[ListedSnapshot],
    ) -> Result<(), Error> {
        if let Some(next) = self
            .subscription
            .arrived_after(self.home.path(), history, late)?
        {
            self.spare_tables(history, late, next)?;
        }
        let held = history
            .deliveries
            .iter()
            .filter(|one| one.plan == late.plan);
        let held =
            held.filter_map(|one| Some((one, listed.iter().find(|own| own.root == one.root)?)));
        let held = Vec::from_iter(held);
        for pair in held.windows(2) {
            let [(earlier, old), (later, new)] = *pair else {
                continue;
            };
            if earlier.seq != late.seq && later.seq != late.seq {
                continue;
            }
            let has_lost_rows = self.spare_tables(history, earlier, later)?;
            if has_shrunk(new, old) {
                self.spare_source(earlier, old, later, SHRUNK)?;
            } else if !has_lost_rows && self.has_new_gaps(store, earlier, later) {
                self.spare_source(earlier, old, later, INCOMPLETE)?;
            }
        }
        Ok(())
    }

    /// Returns true if the earlier delivery now stays until the tenant consents.
    pub(super) fn spare_tables(
        &mut self,
        history: &History,
        earlier: &Delivery,
        later: &Delivery,
    ) -> Result<bool, Error> {
        let home = self.home.path();
        for loss in self
            .subscription
            .spare_late(home, history, earlier, later)?
        {
            let text = format!(
                "an older delivery has come late, and shows that by {}, {loss}; the last one before that stays until you run `souverain sync --accept-smaller`",
                later.root
            );
            self.session.warn("delivery-smaller", Printable(&text))?;
        }
        let root = earlier.root.to_string();
        let mut spared = self.subscription.spared.iter();
        Ok(spared.any(|one| one.needs_consent && one.root == root))
    }

    /// `what` describes the later delivery, and ends before the name of the earlier one.
    pub(super) fn spare_source(
        &mut self,
        earlier: &Delivery,
        listed: &ListedSnapshot,
        later: &Delivery,
        what: &str,
    ) -> Result<(), Error> {
        let name = listed.record.sources.join(", ");
        let text = format!(
            "in the delivery {}, {what} {} ({name}); that one stays until you run `souverain sync --accept-smaller`",
            later.root, earlier.root
        );
        let table = Table {
            name,
            rows: u64::MAX,
        };
        let count = self.subscription.spared.len();
        self.subscription
            .spare_for(earlier, &[Loss { table, rows: None }]);
        if self.subscription.spared.len() == count {
            return Ok(());
        }
        self.session.warn("delivery-smaller", Printable(&text))
    }

    /// Returns true if the operator says that the later delivery lacks something which the earlier one has.
    fn has_new_gaps(&self, store: &Store, earlier: &Delivery, later: &Delivery) -> bool {
        let contents =
            |one: &Delivery| fetch::contents(self.client, self.home.path(), &one.contents).ok();
        let keys = FurtherKeys::of(self.subscription).load_ready(self.home);
        let gaps = |one: &Delivery| {
            let open = snapshot::open::open(store, &one.root, keys.as_ref()?, None).ok()?;
            Some(gaps_of(&open.manifest))
        };
        contents(later)
            .zip(contents(earlier))
            .is_some_and(|(new, old)| loses(&new, &old))
            || gaps(later)
                .zip(gaps(earlier))
                .is_some_and(|(new, old)| new.iter().any(|gap| !old.contains(gap)))
    }
}

/// Returns false if the later one came while the home had no key, so that its sizes are unknown.
pub(super) fn has_shrunk(later: &ListedSnapshot, earlier: &ListedSnapshot) -> bool {
    delivered::sizes(later).next().is_some() && delivered::has_shrunk(later, earlier)
}
