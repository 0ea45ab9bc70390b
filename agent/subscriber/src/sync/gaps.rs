//! Records the deliveries that no source has sent, and tells the tenant.

use common::{Error, ErrorCode, text::Printable};
use delivery::{
    DeliveryError, MirrorError, TenantLog,
    format::wire::{Answer, Ask, Refusal},
    rules::{Delivery, Gap, Offer, Source},
};

use super::{
    receive::Receiver,
    sources::{Sources, lacks_only_list},
};

impl Receiver<'_, '_> {
    /// Goes on without a delivery. Fails for the newest one, unless a restore of the server has lost it.
    pub(super) fn skip(
        &mut self,
        sources: &mut Sources,
        history: &TenantLog,
        delivery: &Delivery,
        cause: DeliveryError,
        gap: Gap,
    ) -> Result<(), Error> {
        let Delivery { plan, root, .. } = delivery;
        let is_newest = history.is_newest(delivery);
        let is_gone = matches!(cause, DeliveryError::Refused(Refusal::Gone));
        let is_damaged = matches!(
            cause,
            DeliveryError::Refused(Refusal::Damaged)
                | DeliveryError::Invalid(_)
                | DeliveryError::Mirror(MirrorError::Damaged(_))
        );
        if is_gone && is_newest && self.may_be_lost(history, delivery) {
            return self.skip_lost(delivery);
        }

        if matches!(cause, DeliveryError::Refused(Refusal::Failed))
            && matches!(self.client.ask(Ask::Awaited), Ok(Answer::Wanted(_)))
        {
            let text = "the server was restored, and sends no delivery until its operator has confirmed that, and the other nodes have synced";
            let hint = "try again later; if it stays so, tell the operator";
            return Err(Error::failed(text)
                .with_code(ErrorCode::Busy)
                .with_hint(hint));
        }

        // The operator can put such a delivery back.
        let is_promised = self.client.is_at_server() && history.keeps_promise(delivery);
        let is_known = self.subscription.arrivals.gap(delivery).is_some()
            && (is_damaged || matches!(cause, DeliveryError::Refused(_)))
            && !is_promised
            && !self.is_for_earlier_key(delivery);
        if is_known {
            // The tenant was told the first time.
        } else if is_newest || !(is_gone || is_damaged) {
            return Err(self.client.attribute(cause).into());
        } else if is_damaged {
            let error = self.client.attribute(cause);
            let text = format!("the delivery {root} is skipped: {error}");
            self.session.warn("delivery-skipped", text)?;
        } else if is_promised {
            let text = format!(
                "the server no longer has {root}, the newest delivery of the plan {}; ask the operator for a new one",
                Printable(plan)
            );
            self.session.warn("delivery-skipped", text)?;
        } else if !self.client.is_at_server()
            && lacks_only_list(self.client, self.home.path(), delivery)
        {
            self.report_lost_list(sources, delivery)?;
        } else {
            sources.gone += 1;
        }

        // Its list of tables can still show a loss, so the gap stays open until the source has answered.
        let is_settled = delivery.is_thinned() || !matches!(self.contents(delivery), Offer::Failed);
        let gap = if is_promised || !is_settled {
            Gap::Open
        } else {
            gap
        };
        self.subscription.arrivals.miss(delivery, gap);
        Ok(())
    }

    pub(super) fn note_gone(&self, sources: &Sources) {
        let lack = if self.client.is_at_server() {
            "the server no longer has"
        } else {
            "the mirror does not have"
        };
        if sources.gone > 0 {
            let text = format!("older deliveries that {lack}: {}", sources.gone);
            self.session.note(text);
        }
    }

    /// Returns true if the server declares a restore that can have brought back the entry of a delivery, but not its data.
    fn may_be_lost(&self, history: &TenantLog, delivery: &Delivery) -> bool {
        self.client.is_at_server()
            && (history.resumed > Some(delivery.seq) || self.subscription.standing.is_held)
    }

    /// Warns of a delivery, which stays wanted until a later one arrives. It gets no receipt, and keeps no promise.
    fn skip_lost(&mut self, delivery: &Delivery) -> Result<(), Error> {
        self.subscription.arrivals.miss(delivery, Gap::Open);
        self.subscription.handled = self.subscription.handled.max(delivery.seq + 1);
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
