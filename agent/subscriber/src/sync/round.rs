//! Checks that the tenant's log is in the operator's root over all tenants.

use std::path::Path;

use common::{Error, ErrorCode, text::Printable};
use delivery::{
    DeliveryError, TenantLog, mirror,
    rounds::standing::{self, Notice},
    subscription::Subscription,
};
use store::log::LogReader;

use super::receive::Receiver;

impl Receiver<'_, '_> {
    pub(super) fn check_round(
        &mut self,
        log: &LogReader,
        history: &TenantLog,
    ) -> Result<(), Error> {
        let home = self.home.path();
        for notice in standing::check(home, self.subscription, self.client, log, history)? {
            match notice {
                Notice::Replaced(text) => {
                    self.session.caution("rounds-replaced", Printable(&text))?
                }
                Notice::Stranger(text) => {
                    self.session.caution("other-subscriber", Printable(&text))?
                }
                Notice::Misdated(text) => {
                    self.session.caution("round-misdated", Printable(&text))?
                }
                Notice::Weakened(text) => {
                    self.session.caution("promise-changed", Printable(&text))?
                }
                Notice::Unproven(text) => {
                    self.session.caution("round-unproven", Printable(&text))?
                }
            }
        }
        mirror::keep_proof(home, self.subscription, self.client)?;
        // The fault of a round is not that of a mirror, so it is reported after the last one.
        if self.client.is_at_server() {
            verdict(home, self.subscription)?;
        }
        Ok(())
    }

    /// Returns the rounds to a server whose refusal can mean a restore.
    pub(super) fn give_back_rounds(&self, error: &DeliveryError) {
        if matches!(
            error,
            DeliveryError::Refused(_) | DeliveryError::RolledBack { .. } | DeliveryError::Forked
        ) {
            standing::give_back(self.home.path(), self.subscription, self.client);
        }
    }
}

/// Fails if a round has not passed its check.
pub(super) fn verdict(home: &Path, subscription: &Subscription) -> Result<(), Error> {
    let standing = &subscription.standing;
    let forked = standing.forked(home)?;
    let Some(finding) = standing.finding(&subscription.tenant, forked) else {
        return Ok(());
    };
    let error = Error::unverified(Printable(&finding.text)).with_hint(finding.hint);
    Err(if forked.is_some() {
        error.with_code(ErrorCode::LogForked)
    } else {
        error
    })
}
