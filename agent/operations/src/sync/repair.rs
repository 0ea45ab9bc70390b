//! Tells a repair from new data: a delivery that is spared for a loss may go only if another one is known to have what it has.

use cid::Cid;
use delivery::{Contents, rules::Delivery, subscription::Spared};
use snapshot::catalog;
use store::Store;

use super::receive::Receiver;
use crate::{
    Error,
    diff::remains::{self, Part, Remains},
    further_keys::FurtherKeys,
    text::Printable,
};

/// One in this many rows or bytes may differ after a repair, because the work of the tenant goes on.
const CHANGED_ONE_IN: u64 = 10;

impl Receiver<'_, '_> {
    /// Stops sparing the last `good` delivery for the losses that the next good one has made up for.
    /// `holder` is that delivery, or a later good one if the rules have forgotten it.
    pub(super) fn release_repaired(
        &mut self,
        store: &Store,
        good: &Delivery,
        next: &Contents,
        holder: &Cid,
    ) -> Result<(), Error> {
        let losses = self.subscription.losses_after(&good.root);
        for one in Vec::from_iter(losses.filter(|one| one.is_refilled_in(next)).cloned()) {
            let part = if one.is_for_source() {
                Part::Source(&one.table.name)
            } else {
                Part::Table(&one.table.name)
            };
            let remains = self.remains(store, [&good.root, holder], part)?;
            if remains.is_some_and(|found| found.missing <= found.total / CHANGED_ONE_IN) {
                self.subscription.spared.retain(|other| *other != one);
            }
        }
        Ok(())
    }

    /// Says that the `next` good delivery is no repair, because the warnings that it is smaller end with it.
    pub(super) fn report_unrepaired(
        &self,
        store: &Store,
        good: &Delivery,
        next: &Cid,
    ) -> Result<(), Error> {
        let names = Spared::names(self.subscription.losses_after(&good.root));
        if names.is_empty() || catalog::snapshot(store, &good.root)?.is_none() {
            return Ok(());
        }
        let text = format!(
            "the delivery {next} is not known to have the lost data of {names} again; {} is from before the loss, and stays until you run `souverain sync --accept-smaller`",
            good.root
        );
        self.session.caution("earlier-loss", Printable(&text))
    }

    /// Returns true if a delivery that waits for the tenant's consent has all that this one has of a part.
    pub(super) fn is_kept_elsewhere(
        &self,
        store: &Store,
        delivery: &Delivery,
        part: Part<'_>,
    ) -> Result<bool, Error> {
        let (Part::Table(name) | Part::Source(name)) = part;
        // The latest is the most likely to have it.
        let other =
            self.subscription.spared.iter().rfind(|one| {
                one.needs_consent && one.plan == delivery.plan && one.table.name == name
            });
        let Some(other) = other.and_then(|one| one.root.parse().ok()) else {
            return Ok(false);
        };
        let remains = self.remains(store, [&delivery.root, &other], part)?;
        Ok(remains.is_some_and(|found| found.missing == 0))
    }

    /// Returns `None` if the home cannot read one of them.
    fn remains(
        &self,
        store: &Store,
        roots: [&Cid; 2],
        part: Part<'_>,
    ) -> Result<Option<Remains>, Error> {
        let Some(identities) = FurtherKeys::of(self.subscription).load_ready(self.home) else {
            return Ok(None);
        };
        let [Ok(first), Ok(second)] =
            roots.map(|root| snapshot::open::open(store, root, &identities, None))
        else {
            return Ok(None);
        };
        let measured = remains::measure(self.session, store, &[first, second], part);
        self.session.stop_if_interrupted()?;
        // Damage in an old delivery must not keep new ones from arriving.
        Ok(measured.unwrap_or(None))
    }
}
