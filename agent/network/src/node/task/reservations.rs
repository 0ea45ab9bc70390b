//! Keeps a reservation at each relay that the node listens through. libp2p gives up when it loses one.

use std::{collections::VecDeque, fmt::Display};

use libp2p::{Multiaddr, PeerId, core::transport::ListenerId, multiaddr::Protocol};
use tokio::time::Instant;

use super::Task;
use crate::{
    node::limits::{REDIAL_FIRST, REDIAL_MAX},
    retry::Backoff,
};

#[derive(Debug, Default)]
pub(super) struct Reservations(Vec<Reservation>);

#[derive(Debug)]
struct Reservation {
    relay: PeerId,
    /// The first is in use. They take turns, because a second reservation at a relay would end the first.
    addresses: VecDeque<Multiaddr>,
    state: State,
    backoff: Backoff,
    /// True if the user knows that the reservation is missing.
    has_warned: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Requested(ListenerId),
    RetryAt(Instant),
}

/// Returns the relay that an address leads through.
#[must_use]
pub fn relay_of(address: &Multiaddr) -> Option<PeerId> {
    let mut pairs = address.iter().zip(address.iter().skip(1));
    pairs.find_map(|pair| match pair {
        (Protocol::P2p(relay), Protocol::P2pCircuit) => Some(relay),
        _ => None,
    })
}

impl Reservations {
    /// Remembers a listener if it uses a relay.
    pub(super) fn add(&mut self, listener: ListenerId, address: &Multiaddr) {
        self.0.extend(relay_of(address).map(|relay| Reservation {
            relay,
            addresses: [address.clone()].into(),
            state: State::Requested(listener),
            backoff: Backoff::new(REDIAL_FIRST, REDIAL_MAX),
            has_warned: false,
        }));
    }

    /// Keeps another address of a known relay for later attempts. Returns false for any other address.
    pub(super) fn add_spare(&mut self, address: &Multiaddr) -> bool {
        let relay = relay_of(address);
        let Some(known) = self.0.iter_mut().find(|one| Some(one.relay) == relay) else {
            return false;
        };
        known.addresses.push_back(address.clone());
        true
    }

    pub(super) fn accepted(&mut self, listener: ListenerId) {
        if let Some(reservation) = self.find(listener) {
            reservation.backoff.reset();
            reservation.has_warned = false;
        }
    }

    /// Schedules the next attempt. Returns false if the listener used no relay.
    pub(super) fn lost(&mut self, listener: ListenerId, reason: &dyn Display) -> bool {
        let Some(reservation) = self.find(listener) else {
            return false;
        };
        reservation.fail(reason);
        true
    }

    /// Returns the time of the next attempt.
    pub(super) fn next(&self) -> Option<Instant> {
        self.0.iter().filter_map(Reservation::retry_at).min()
    }

    fn find(&mut self, listener: ListenerId) -> Option<&mut Reservation> {
        self.0
            .iter_mut()
            .find(|one| one.state == State::Requested(listener))
    }
}

impl Reservation {
    fn retry_at(&self) -> Option<Instant> {
        match self.state {
            State::Requested(_) => None,
            State::RetryAt(time) => Some(time),
        }
    }

    fn fail(&mut self, reason: &dyn Display) {
        if !self.has_warned {
            tracing::warn!(address = %self.addresses[0], %reason, "nobody can reach this node through its relay: trying again");
            self.has_warned = true;
        }
        self.addresses.rotate_left(1);
        self.state = State::RetryAt(Instant::now() + self.backoff.next_delay());
    }
}

impl Task {
    pub(super) fn reserve_again(&mut self) {
        let now = Instant::now();
        for reservation in &mut self.reservations.0 {
            if reservation.retry_at().is_some_and(|time| time <= now) {
                match self.swarm.listen_on(reservation.addresses[0].clone()) {
                    Ok(listener) => reservation.state = State::Requested(listener),
                    Err(error) => reservation.fail(&error),
                }
            }
        }
    }
}
