//! A newest delivery whose entry has come back to a restored server, but not its data.

use delivery::{DeliveryError, TenantLog, format::wire::Refusal, rules::Delivery};

use super::receive::Receiver;
use crate::{Error, text::Printable};

impl Receiver<'_, '_> {
    /// Returns true if the server declares a restore that can have lost a delivery.
    pub(super) fn may_be_lost(&self, history: &TenantLog, delivery: &Delivery) -> bool {
        self.client.is_at_server()
            && (history.resumed > Some(delivery.seq) || self.subscription.standing.is_held)
    }

    /// Returns true if a delivery that the server is asked for is the newest of a plan with a promise.
    pub(super) fn is_irreplaceable(&self, history: &TenantLog, delivery: &Delivery) -> bool {
        let newest = (history.deliveries.iter()).rfind(|one| one.plan == delivery.plan);
        let promised = (history.promises.iter()).rfind(|one| one.plan == delivery.plan);
        self.client.is_at_server()
            && newest.is_some_and(|newest| newest.seq == delivery.seq)
            && promised.is_some_and(|last| last.promise.is_some())
    }

    /// Warns that the server no longer has such a delivery. It stays wanted, because the operator can put it back.
    pub(super) fn skip_irreplaceable(&mut self, delivery: &Delivery) -> Result<(), Error> {
        self.subscription.move_past(delivery, true);
        self.subscription.save(self.home.path())?;
        let Delivery { plan, root, .. } = delivery;
        let text = format!(
            "the server no longer has {root}, the newest delivery of the plan {}; ask the operator for a new one",
            Printable(plan)
        );
        self.session.warn("delivery-skipped", text)
    }

    /// Warns of a delivery, which stays wanted until a later one arrives. It gets no receipt, and keeps no promise.
    pub(super) fn skip_lost(&mut self, delivery: &Delivery) -> Result<(), Error> {
        self.subscription.move_past(delivery, true);
        self.subscription.save(self.home.path())?;
        // After this error, `sync` asks the mirrors, and succeeds if one answers.
        if !self.subscription.mirrors.places.is_empty() {
            let error = Error::from(DeliveryError::Refused(Refusal::Gone));
            return Err(error.within(format!("cannot fetch {}", delivery.root)));
        }
        let text = format!(
            "the server has lost the delivery {} in a restore; its next run replaces it",
            delivery.root
        );
        self.session.warn("delivery-skipped", text)
    }
}
