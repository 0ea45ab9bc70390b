//! Compares a delivery that has come in its turn with the last good one.

use cid::Cid;
use delivery::{
    Contents, TenantLog,
    rules::{Delivery, Loss, Shrinkage},
};
use protocol::manifest::{Manifest, SourceWarning, WarningKind};
use snapshot::catalog;
use store::Store;

use super::{receive::Receiver, retention, sizes};
use crate::{Error, further_keys::FurtherKeys, text::Printable};

impl Receiver<'_, '_> {
    /// Records whether a delivery has lost data since the last good one. Returns false if the key of the home does not open it.
    pub(super) fn compare(
        &mut self,
        store: Store,
        history: &TenantLog,
        delivery: &Delivery,
        contents: &Contents,
    ) -> Result<bool, Error> {
        let session = self.session;
        let home = self.home;
        let root = &delivery.root;
        let good = self.subscription.good_before(history, delivery);
        let gaps = self.describe(&store, delivery, good)?;
        let is_readable = gaps.is_some();
        let gaps = gaps.unwrap_or_default();
        let has_new_gaps = self.report_omissions(&store, history, delivery)? || !gaps.is_empty();
        let Shrinkage {
            lost: losses,
            routine,
            ..
        } = self
            .subscription
            .shrinkage(home.path(), history, delivery)?;
        let series = self.subscription.series(delivery);
        let lacks_data = !is_readable || !losses.is_empty() || has_new_gaps;
        let mut smaller = catalog::delivered::join_series(
            &store,
            root,
            (&series, retention::tag(self.subscription)),
            delivery.seq,
            lacks_data,
        )?;
        if !lacks_data
            && !smaller.is_empty()
            && let Some(good) = good
            && self.is_routine(&store, [&good.root, root], &smaller, &routine)
        {
            catalog::circumstances::set_lacks_data(&store, root, false)?;
            smaller.clear();
        }
        store.commit()?;
        if let Some(good) = good {
            self.subscription.spare_for(good, &losses);
            for name in &smaller {
                self.subscription.spare_source(good, name.clone());
            }
            if !lacks_data && smaller.is_empty() {
                self.release_repaired(&store, good, contents, root)?;
                if self.subscription.has_received_after(good)
                    && let Some(name) =
                        sizes::still_smaller(&catalog::listed(&store)?, &good.root, root)
                {
                    self.subscription.spare_source(good, name);
                }
                self.report_unrepaired(&store, good, root)?;
            }
            // A second loss can follow before the tenant has seen the first.
            if let Some(last) = self.subscription.received.get(&delivery.plan)
                && (good.seq + 1..delivery.seq).contains(&last.seq)
                && let Some(last) = history.deliveries.iter().rfind(|one| one.seq == last.seq)
            {
                self.spare_second_loss(&store, history, last, delivery)?;
            }
        }
        let is_smaller = !smaller.is_empty() || !losses.is_empty() || has_new_gaps;
        // The tenant can have forgotten all good ones.
        let keeps_good = is_smaller
            && catalog::listed(&store)?
                .iter()
                .any(|one| one.is_good() && catalog::delivered::is_in_series(&one.record, &series));
        drop(store);
        for loss in &losses {
            let text = format!("in the delivery {root}, {loss}");
            session.warn("delivery-smaller", Printable(&text))?;
        }
        for name in smaller.iter().filter(|_| losses.is_empty()) {
            let text = format!(
                "in the delivery {root}, the source {name} is gone, or has less than half the size"
            );
            session.warn("delivery-smaller", Printable(&text))?;
        }
        for gap in &gaps {
            session.warn("delivery-smaller", Printable(&quote(root, gap)))?;
        }
        if keeps_good {
            session.note(
                "the last good delivery stays until you run `souverain sync --accept-smaller`",
            );
        } else if is_smaller {
            session.note(
                "this home has no good delivery of the plan; `souverain sync --accept-smaller` accepts this one",
            );
        } else if is_readable {
            self.subscription
                .set_good(history, delivery, contents, &routine);
            for loss in routine
                .iter()
                .filter(|_| !self.subscription.keep.is_empty())
            {
                session.note(Printable(&format!(
                    "{loss}; the rules keep one earlier delivery for it"
                )));
            }
        }
        Ok(is_readable)
    }

    /// Returns the first delivery that the home could not open when it came, and can now, as after an upgrade.
    pub(super) fn first_opened_since(&self, history: &TenantLog) -> Result<Option<u64>, Error> {
        let subscription = &*self.subscription;
        let waits = |one: &&Delivery| {
            let newest = subscription.received.get(&one.plan);
            (subscription.mirrors.wanted_from()..subscription.handled).contains(&one.seq)
                && newest.is_none_or(|newest| newest.seq < one.seq)
                && !self.is_for_earlier_key(one)
        };
        let mut waiting = history.deliveries.iter().filter(waits).peekable();
        let identities = waiting
            .peek()
            .and_then(|_| FurtherKeys::of(subscription).load_ready(self.home));
        let Some(identities) = identities else {
            return Ok(None);
        };

        let store = self.session.open_store_to_write("sync")?;
        let listed = catalog::listed(&store)?;
        let opens = |root: &Cid| {
            listed.iter().any(|one| one.root == *root)
                && snapshot::open::open(&store, root, &identities, None).is_ok()
        };
        Ok(waiting.find(|one| opens(&one.root)).map(|one| one.seq))
    }

    /// Stages what the manifest says, and returns the gaps that are new since the last `good` delivery.
    /// Returns `None` if the home has a key that should open the snapshot, and does not.
    pub(super) fn describe(
        &self,
        store: &Store,
        delivery: &Delivery,
        good: Option<&Delivery>,
    ) -> Result<Option<Vec<String>>, Error> {
        let root = &delivery.root;
        let keys = FurtherKeys::of(self.subscription);
        let Some(identities) = keys.load_ready(self.home) else {
            return Ok(Some(Vec::new()));
        };
        match snapshot::open::open(store, root, &identities, None) {
            Ok(open) => {
                catalog::delivered::describe(store, root, &open.manifest)?;
                let is_new = |gap: &SourceWarning| match good {
                    Some(good) => !snapshot::open::open(store, &good.root, &identities, None)
                        .is_ok_and(|old| gaps_of(&old.manifest).contains(gap)),
                    // A new subscriber has no files to lose.
                    None => gap.kind == WarningKind::HiddenObjects,
                };
                let (new, known): (Vec<_>, Vec<_>) =
                    gaps_of(&open.manifest).into_iter().partition(is_new);
                for gap in &known {
                    self.session.note(Printable(&quote(root, gap)));
                }
                Ok(Some(new.iter().map(ToString::to_string).collect()))
            }
            Err(_) => {
                let recipients = self.home.default_recipients()?;
                let should_open = !self.is_for_earlier_key(delivery)
                    && (keys.are_ready() || self.subscription.has_server())
                    && recipients.includes_any_of(&identities).unwrap_or(false);
                Ok((!should_open).then(Vec::new))
            }
        }
    }

    /// Returns true if the schema and routine losses explain why some sources have shrunk from one delivery to another.
    pub(super) fn is_routine(
        &self,
        store: &Store,
        roots: [&Cid; 2],
        sources: &[String],
        routine: &[Loss],
    ) -> bool {
        let Some(identities) = FurtherKeys::of(self.subscription).load_ready(self.home) else {
            return false;
        };
        let [Ok(old), Ok(new)] =
            roots.map(|root| snapshot::open::open(store, root, &identities, None))
        else {
            return false;
        };
        (sources.iter())
            .all(|name| sizes::keeps_its_rows(&old.manifest, &new.manifest, name, routine))
    }
}

pub(super) fn gaps_of(manifest: &Manifest) -> Vec<SourceWarning> {
    let warnings = manifest.sources.iter().flat_map(|one| &one.warnings);
    warnings
        .filter(|one| one.kind.gap().is_some())
        .cloned()
        .collect()
}

fn quote(root: &Cid, gap: &str) -> String {
    format!("the operator's export of the delivery {root} says: {gap}")
}
