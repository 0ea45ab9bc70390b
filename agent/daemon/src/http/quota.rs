//! Shares a limited resource among client addresses, so that no address can use it up.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard},
};

use tokio::sync::Notify;

use super::connections::Network;

/// Limited resource, such as memory or concurrent requests.
///
/// An address gets new units only if these and the ones it already has are together no more than the free
/// ones. One address can therefore use at most half of the resource, and the last units are left for
/// addresses that use few.
#[derive(Debug)]
pub(super) struct Quota {
    usage: Mutex<Usage>,
    released: Notify,
}

#[derive(Debug)]
struct Usage {
    free: usize,
    /// Units by address, without zeros.
    held: HashMap<Network, usize>,
}

/// Units in use by an address. Dropping this frees them.
#[derive(Debug)]
pub(super) struct Share {
    quota: Arc<Quota>,
    network: Network,
    units: usize,
}

impl Quota {
    pub(super) fn new(units: usize) -> Arc<Self> {
        Arc::new(Self {
            usage: Mutex::new(Usage {
                free: units,
                held: HashMap::new(),
            }),
            released: Notify::new(),
        })
    }

    /// Takes units for an address. Returns `None` if it cannot have that many now.
    pub(super) fn try_take(self: &Arc<Self>, network: Network, units: usize) -> Option<Share> {
        let mut usage = self.usage();
        let held = usage.held.get(&network).copied().unwrap_or(0);
        if held + units > usage.free {
            return None;
        }
        usage.free -= units;
        usage.held.insert(network, held + units);
        Some(Share {
            quota: self.clone(),
            network,
            units,
        })
    }

    /// Waits until an address can have all units, and takes them at once.
    pub(super) async fn take(self: &Arc<Self>, network: Network, units: usize) -> Share {
        loop {
            // Subscribe before the attempt, to notice units that are released in between.
            let released = self.released.notified();
            if let Some(share) = self.try_take(network, units) {
                return share;
            }
            released.await;
        }
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().expect("no panic while it is held")
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut usage = self.quota.usage();
        usage.free += self.units;
        if let Some(held) = usage.held.get_mut(&self.network) {
            *held -= self.units;
            if *held == 0 {
                usage.held.remove(&self.network);
            }
        }
        drop(usage);
        self.quota.released.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    fn address(n: u8) -> Network {
        Network::of(IpAddr::from([192, 0, 2, n]))
    }

    /// Takes single units until the address gets no more.
    fn take_all(quota: &Arc<Quota>, network: Network) -> Vec<Share> {
        std::iter::from_fn(|| quota.try_take(network, 1)).collect()
    }

    #[test]
    fn leaves_half_of_the_free_units_to_other_addresses() {
        let quota = Quota::new(16);
        let greedy: Vec<Vec<Share>> = (1..=4).map(|n| take_all(&quota, address(n))).collect();
        let counts: Vec<usize> = greedy.iter().map(Vec::len).collect();
        assert_eq!(counts, [8, 4, 2, 1]);
        let last = quota.try_take(address(5), 1);
        assert!(last.is_some(), "the last one is for an address without any");
        assert!(quota.try_take(address(6), 1).is_none());
        drop((greedy, last));
        assert_eq!(take_all(&quota, address(6)).len(), 8);
        assert!(quota.usage().held.is_empty());
    }

    #[tokio::test]
    async fn reserves_all_units_at_once() {
        let quota = Quota::new(16);
        let others = [(1, 8), (2, 1)].map(|(n, units)| quota.try_take(address(n), units));
        assert!(others.iter().all(Option::is_some));
        let mut waiting = Box::pin(quota.take(address(3), 8));
        tokio::select! {
            biased;
            _ = &mut waiting => panic!("there are only 7"),
            () = std::future::ready(()) => {}
        }
        assert_eq!(quota.usage().free, 7);
        drop(others);
        assert_eq!(waiting.await.units, 8);
    }
}
