//! Keeps the requests of persons with their tenant when an id changes hands.

use persons::{Register, requests_unchecked};
use snapshot::home::Home;

use super::Binding;
use crate::{
    DeliveryError,
    homes::is_same_id,
    periods::time,
    roster::{Roster, StopKind, Tenant},
};

impl Binding {
    /// Updates the tenant ids in the server's register of requests. `moves` pairs each tenant, still with its old id, with its new id.
    pub fn move_requests(roster: &Roster, moves: &[(&Tenant, &str)]) -> Result<(), DeliveryError> {
        let home = Home::open(roster.home())?;
        if moves.is_empty() || requests_unchecked(&home)?.is_empty() {
            return Ok(());
        }
        Ok(Register::open(&home)?.change_tenants(|id, received| {
            let (tenant, new) = moves
                .iter()
                .find(|(tenant, _)| tenant.id.as_deref().is_some_and(|old| is_same_id(old, id)))?;
            // Requests received after the stop belong to the new owner of the id.
            let stop = tenant.stop(StopKind::Row);
            stop.is_none_or(|stop| received <= time(stop.since_ms))
                .then(|| (*new).to_owned())
        })?)
    }

    /// Hides the requests of a tenant that has lost its row from the next one with its id.
    pub fn retire_requests(roster: &Roster, name: &str) -> Result<(), DeliveryError> {
        match roster.tenant(name)? {
            Some(tenant) if Self::of(&tenant).is_ok_and(|binding| binding.loss.is_some()) => {
                let id = format!(
                    "{} (until {name} left)",
                    tenant.id.as_deref().unwrap_or_default()
                );
                Self::move_requests(roster, &[(&tenant, &id)])
            }
            _ => Ok(()),
        }
    }
}
