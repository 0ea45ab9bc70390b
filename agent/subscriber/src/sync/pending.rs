//! Erasures and receipts, which a mirror can lack or cannot take.

use common::Error;
use delivery::{
    DeliveryError, MirrorError, TenantLog, fetch,
    format::{
        entries::Receipt,
        wire::{Ask, Refusal},
    },
    rules::Delivery,
};

use super::{Event, receive::Receiver};

impl Receiver<'_, '_> {
    /// Applies a new list of erasures, and keeps it for the other nodes of the tenant.
    pub(super) fn receive_erasures(&mut self, history: &TenantLog) -> Result<(), Error> {
        let Some((seq, digest)) = history.erasures else {
            return Ok(());
        };
        let home = self.home.path();
        if seq >= self.subscription.handled {
            let count = match fetch::erasures(self.client, self.home, &digest) {
                // The log has just got an entry for a longer list.
                Err(DeliveryError::Refused(Refusal::Gone)) if self.client.is_at_server() => {
                    return Ok(());
                }
                Err(DeliveryError::Refused(Refusal::Gone)) => {
                    Err(MirrorError::Lacks("the newest erasures").into())
                }
                Err(DeliveryError::Refused(Refusal::Failed)) if self.client.is_at_server() => {
                    return Err(Error::from(DeliveryError::from(Refusal::Failed))
                        .within("cannot get the erasures, without which no delivery is taken").with_hint("tell the operator: a restore of its server may have lost them. Until they arrive, your earlier deliveries can show erased persons"));
                }
                count => count,
            };
            let count = count.map_err(|error| self.client.attribute(error))?;
            if count > 0 {
                (self.on_event)(Event::Erasures {
                    tenant: &self.subscription.tenant,
                    count,
                })?;
            }
        } else if let Err(error) = fetch::file(self.client, home, &digest) {
            // Earlier releases applied the list without keeping it.
            tracing::debug!(%error, "cannot keep the erasures for other nodes");
        }
        let former = self
            .subscription
            .mirrors
            .erasures
            .replace(digest.to_string());
        if let Some(former) = former
            .and_then(|text| text.parse().ok())
            .filter(|former| *former != digest)
        {
            fetch::discard(home, &former)?;
        }
        Ok(())
    }

    /// Sends a receipt, or keeps it until the server answers again.
    pub(super) fn confirm(
        &mut self,
        delivery: &Delivery,
        time_ms: u64,
    ) -> Result<(), DeliveryError> {
        if self.client.is_at_server() {
            match self.send_receipt(delivery, time_ms) {
                // A restored server sends deliveries before it may sign again.
                Err(DeliveryError::Refused(Refusal::Failed)) => self
                    .session
                    .note("the server cannot record the receipt now; the next sync sends it again"),
                Ok(()) => return Ok(()),
                // The next sync asks for that delivery again, which it does not for one that has filled a gap.
                Err(error) if delivery.seq >= self.subscription.handled => return Err(error),
                Err(error) => tracing::debug!(%error, "cannot send a receipt"),
            }
        }
        if self.subscription.has_server() {
            self.subscription
                .mirrors
                .receipts
                .push((delivery.seq, time_ms));
        }
        Ok(())
    }

    fn send_receipt(&self, delivery: &Delivery, time_ms: u64) -> Result<(), DeliveryError> {
        let receipt = Receipt::sign(self.home.node_key(), &delivery.entry, time_ms);
        self.client.tell(Ask::Receipt {
            seq: delivery.seq,
            time: time_ms,
            signature: receipt.signature.into(),
        })
    }

    /// Sends the receipts that the server has not taken yet. A failure delays no new delivery.
    pub(super) fn send_kept_receipts(&mut self, history: &TenantLog) {
        while let Some(&(seq, time_ms)) = self.subscription.mirrors.receipts.first() {
            if let Some(delivery) = history.delivery(seq)
                && let Err(error) = self.send_receipt(delivery, time_ms)
            {
                tracing::debug!(%error, "cannot send a receipt");
                return;
            }
            self.subscription.mirrors.receipts.remove(0);
        }
    }
}
