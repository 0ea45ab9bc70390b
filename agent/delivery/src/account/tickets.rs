//! Issues and revokes tickets.

use std::time::Duration;

use data_encoding::HEXLOWER;
use ed25519_dalek::SigningKey;
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{clock::now_ms, name::Name};
use tlog::OwnLog;

use super::{Account, IssuedTicket, State};
use crate::{Address, DeliveryError, Ticket, error::random, format::ticket::ADDRESSES_MAX};

/// Maximum number of tickets that a tenant's state remembers, and of open ones.
const TICKETS_MAX: usize = 64;
/// Number of open tickets from which the tenant gets no more in the portal.
const PORTAL_TICKETS_MAX: usize = 16;

/// Numbers of what a revocation ends.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Revoked {
    pub tickets: usize,
    pub requests: usize,
}

impl State {
    /// Returns what [`Account::revoke_tickets`] would end.
    #[must_use]
    pub fn revocable(&self) -> Revoked {
        let open = self.tickets.iter().filter(|one| one.is_open(now_ms()));
        Revoked {
            tickets: open.count(),
            requests: self.pending.len(),
        }
    }
}

impl Account<'_> {
    /// Returns a ticket with the first [`ADDRESSES_MAX`] addresses. The home keeps only its public key.
    pub fn issue_ticket(
        &self,
        tenant: Name,
        addresses: Vec<Address>,
        lifetime: Duration,
    ) -> Result<Ticket, DeliveryError> {
        self.issue(tenant, addresses, lifetime, |state| {
            state.misuse = None;
            Ok(())
        })
    }

    /// Returns a ticket that the tenant has asked for. Only the operator ends the incident of a reused ticket.
    pub fn issue_ticket_in_portal(
        &self,
        tenant: Name,
        addresses: Vec<Address>,
        lifetime: Duration,
    ) -> Result<Ticket, DeliveryError> {
        self.issue(tenant, addresses, lifetime, |state| {
            if state.revocable().tickets < PORTAL_TICKETS_MAX {
                return Ok(());
            }
            let what = format!("the tenant has {PORTAL_TICKETS_MAX} open tickets");
            let hint = "use one of them, or ask the operator to revoke them";
            Err(DeliveryError::not_allowed(what, hint))
        })
    }

    fn issue(
        &self,
        tenant: Name,
        mut addresses: Vec<Address>,
        lifetime: Duration,
        prepare: impl FnOnce(&mut State) -> Result<(), DeliveryError>,
    ) -> Result<Ticket, DeliveryError> {
        addresses.truncate(ADDRESSES_MAX);
        let now = now_ms();
        let ticket = Ticket {
            tenant,
            log: OwnLog::new(self.home, self.session).vkey(now)?,
            addresses,
            expires_ms: now.saturating_add(lifetime.as_millis().try_into().unwrap_or(u64::MAX)),
            secret: SigningKey::from_bytes(&random()?),
        };
        self.change(|state| {
            prepare(state)?;
            if state.tickets.len() >= TICKETS_MAX {
                let closed = state.tickets.iter().position(|one| !one.is_open(now));
                state.tickets.remove(closed.ok_or_else(|| {
                    let what = format!("the tenant has {TICKETS_MAX} open tickets");
                    DeliveryError::not_allowed(what, "`souverain tenant revoke NAME` revokes them")
                })?);
            }
            self.record(vec![self.event(Action::TICKET, Vec::new())])?;
            state.tickets.push(IssuedTicket {
                id: HEXLOWER.encode(&ticket.id()),
                expires_ms: ticket.expires_ms,
                is_revoked: false,
                used_by: None,
                refused: Vec::new(),
            });
            Ok(())
        })?;
        Ok(ticket)
    }

    /// Revokes the open tickets, and refuses the requests that wait for a confirmation.
    pub fn revoke_tickets(&self) -> Result<Revoked, DeliveryError> {
        self.change(|state| {
            let revoked = state.revocable();
            self.record(vec![self.event(Action::TICKET_REVOKE, Vec::new())])?;
            for ticket in &mut state.tickets {
                let is_pending = |by| state.pending.iter().any(|one| one.fingerprint == by);
                ticket.is_revoked |= ticket.used_by.is_none_or(is_pending);
            }
            (state.pending, state.misuse) = (Vec::new(), None);
            Ok(revoked)
        })
    }
}
