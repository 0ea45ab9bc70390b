//! Limits connections, in total and for each address. Idle connections make room for new ones. If all are
//! busy, the address with the most connections loses one to an address with fewer. CAR downloads have
//! separate limits.

use std::{
    collections::HashMap,
    hash::Hash,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
};

use tokio::sync::Notify;

use super::limits::{CARS_MAX, CARS_PER_ADDRESS_MAX, CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX};

/// Address of a client for counting. An IPv6 host has a whole /64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Network(IpAddr);

impl Network {
    pub fn of(address: IpAddr) -> Self {
        Self(match address.to_canonical() {
            IpAddr::V6(ip) => IpAddr::V6((u128::from(ip) >> 64 << 64).into()),
            v4 => v4,
        })
    }

    /// Returns the range of addresses that one owner is likely to have: an IPv4 /24, or an IPv6 /48.
    fn range(self) -> IpAddr {
        match self.0 {
            IpAddr::V4(ip) => IpAddr::V4((u32::from(ip) >> 8 << 8).into()),
            IpAddr::V6(ip) => IpAddr::V6((u128::from(ip) >> 80 << 80).into()),
        }
    }
}

/// Open connections, with their limits.
#[derive(Debug)]
pub struct Connections {
    open: Mutex<Open>,
    total_max: usize,
    per_address_max: usize,
}

impl Default for Connections {
    fn default() -> Self {
        Self {
            per_address_max: CONNECTIONS_PER_ADDRESS_MAX,
            ..Self::up_to(CONNECTIONS_MAX)
        }
    }
}

#[derive(Debug, Default)]
struct Open {
    /// Counter of connections and other events, which orders them by age.
    count: u64,
    connections: HashMap<u64, Entry>,
}

#[derive(Debug)]
struct Entry {
    network: Network,
    /// Number of requests in progress.
    busy: u32,
    /// Value of the counter when the connection became idle.
    since: u64,
    /// Value of the counter at the start of the CAR download, if there is one.
    download: Option<u64>,
    close_signal: Arc<Notify>,
}

/// Open connection. Dropping it makes room for another one.
#[derive(Debug)]
pub struct Connection {
    client: Client,
    close_signal: Arc<Notify>,
}

/// Client of a connection. The connection counts as idle and may be closed, unless the client is [`Busy`].
#[derive(Clone, Debug)]
pub struct Client {
    id: u64,
    network: Network,
    connections: Arc<Connections>,
}

/// Client with a request in progress. Its connection is kept open until this is dropped.
#[derive(Debug)]
pub struct Busy(Client);

/// Running CAR download. Dropping it makes room for another one.
#[derive(Debug)]
pub(super) struct Download {
    client: Client,
    began: u64,
}

impl Connections {
    /// Returns limits under which one address, such as that of a proxy, can have three quarters of the connections.
    #[must_use]
    pub fn up_to(total_max: usize) -> Self {
        Self {
            open: Mutex::default(),
            total_max,
            per_address_max: total_max / 4 * 3,
        }
    }

    /// Registers a connection from an address. Returns `None` if busy connections use all of its share, or if
    /// the clock has left the years of HTTP.
    pub fn accept(self: &Arc<Self>, address: IpAddr) -> Option<Connection> {
        snapshot::clock::check_http_date()
            .inspect_err(|error| tracing::warn!("{error}"))
            .ok()?;
        let network = Network::of(address);
        let mut open = self.open();
        let of_network = open.connections.values().filter(|e| e.network == network);
        if of_network.count() >= self.per_address_max {
            open.close_idle(|entry| entry.network == network)?;
        } else if open.connections.len() >= self.total_max {
            open.close_idle(|_| true)
                .or_else(|| open.close_of_largest(network))?;
        }
        let id = open.next();
        let close_signal = Arc::new(Notify::new());
        let entry = Entry {
            network,
            busy: 0,
            since: id,
            download: None,
            close_signal: close_signal.clone(),
        };
        open.connections.insert(id, entry);
        let connections = self.clone();
        let client = Client {
            id,
            network,
            connections,
        };
        Some(Connection {
            client,
            close_signal,
        })
    }

    fn open(&self) -> MutexGuard<'_, Open> {
        self.open.lock().expect("no panic while it is held")
    }
}

impl Open {
    fn next(&mut self) -> u64 {
        self.count += 1;
        self.count
    }

    /// Closes the connection that has been idle for longest.
    fn close_idle(&mut self, among: impl Fn(&Entry) -> bool) -> Option<()> {
        let waiting = self
            .connections
            .iter()
            .filter(|(_, e)| e.busy == 0 && among(e));
        let (_, id) = waiting.map(|(id, entry)| (entry.since, *id)).min()?;
        self.close(id)
    }

    /// Closes the oldest connection of the address with the most, unless `network` would then have as many.
    fn close_of_largest(&mut self, network: Network) -> Option<()> {
        let largest = self.largest(|entry| Some(entry.network), network)?;
        let of_largest = self
            .connections
            .iter()
            .filter(|(_, e)| e.network == largest);
        let oldest = of_largest.map(|(id, _)| *id).min()?;
        self.close(oldest)
    }

    /// Makes room for one more download. If there are too many, the address range with the most downloads loses the
    /// newest one, unless the range of `network` would then have as many.
    fn reserve_download(&mut self, network: Network) -> Option<()> {
        let downloads = || self.connections.values().filter(|e| e.download.is_some());
        let own = downloads().filter(|e| e.network == network).count();
        if own >= CARS_PER_ADDRESS_MAX {
            return None;
        }
        if downloads().count() < CARS_MAX {
            return Some(());
        }
        let range = |entry: &Entry| entry.download.map(|_| entry.network.range());
        let largest = self.largest(range, network.range())?;
        let of_largest = self
            .connections
            .iter()
            .filter(|(_, e)| range(e) == Some(largest));
        let (newest, _) = of_largest.max_by_key(|(_, e)| e.download)?;
        self.close(*newest)
    }

    /// Returns the group with the most connections, if it has at least two more than the group `own`.
    fn largest<G: Copy + Eq + Hash>(
        &self,
        group: impl Fn(&Entry) -> Option<G>,
        own: G,
    ) -> Option<G> {
        let mut counts: HashMap<G, usize> = HashMap::new();
        for found in self.connections.values().filter_map(group) {
            *counts.entry(found).or_default() += 1;
        }
        let own = counts.get(&own).copied().unwrap_or_default();
        let (largest, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        (count > own + 1).then_some(largest)
    }

    fn close(&mut self, id: u64) -> Option<()> {
        self.connections.remove(&id)?.close_signal.notify_one();
        Some(())
    }
}

impl Connection {
    /// Waits until the connection has to make room for another one.
    pub async fn closed(&self) {
        self.close_signal.notified().await;
    }

    pub fn client(&self) -> Client {
        self.client.clone()
    }
}

impl Client {
    #[must_use]
    pub fn network(&self) -> Network {
        self.network
    }

    /// Keeps the connection open. Call this when the whole request has arrived.
    pub fn busy(self) -> Busy {
        if let Some(entry) = self.connections.open().connections.get_mut(&self.id) {
            entry.busy += 1;
        }
        Busy(self)
    }
}

impl Busy {
    pub(super) fn network(&self) -> Network {
        self.0.network
    }

    /// Registers a CAR download. Returns `None` if there are too many, and no address range has more than this
    /// one.
    pub(super) fn begin_download(&self) -> Option<Download> {
        let client = self.0.clone();
        let mut open = client.connections.open();
        open.reserve_download(client.network)?;
        let began = open.next();
        open.connections.get_mut(&client.id)?.download = Some(began);
        drop(open);
        Some(Download { client, began })
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        let mut open = self.client.connections.open();
        if let Some(entry) = open.connections.get_mut(&self.client.id)
            && entry.download == Some(self.began)
        {
            entry.download = None;
        }
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        let mut open = self.0.connections.open();
        let now = open.next();
        if let Some(entry) = open.connections.get_mut(&self.0.id) {
            entry.busy -= 1;
            entry.since = now;
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let Client {
            id, connections, ..
        } = &self.client;
        connections.open().connections.remove(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(n: u8) -> IpAddr {
        IpAddr::from([127, 0, 0, n])
    }

    fn is_closed(connection: &Connection) -> bool {
        let Client {
            id, connections, ..
        } = &connection.client;
        !connections.open().connections.contains_key(id)
    }

    #[test]
    fn evicts_longest_idle_connection() {
        let connections = Arc::new(Connections::default());
        let mut inside: Vec<Connection> = Vec::new();
        for n in 0..CONNECTIONS_MAX {
            let source = u8::try_from(n / CONNECTIONS_PER_ADDRESS_MAX).expect("few");
            inside.push(connections.accept(address(source)).expect("there is room"));
        }
        let busy = inside[0].client().busy();
        drop(inside[1].client().busy());
        let new = connections.accept(address(200)).expect("one makes room");
        assert!(is_closed(&inside[2]), "it waited longest");
        for stays in [&inside[0], &inside[1], &inside[3], &new] {
            assert!(!is_closed(stays));
        }
        drop(busy);
        let all: Vec<Busy> = inside
            .iter()
            .map(|connection| connection.client().busy())
            .collect();
        let newest = new.client().busy();
        drop((all, newest, inside, new));
        assert!(connections.open().connections.is_empty());
    }

    #[test]
    fn address_over_its_limit_loses_its_own_connections() {
        let connections = Arc::new(Connections::default());
        let other = connections.accept(address(1)).expect("there is room");
        let flood: Vec<Connection> = (0..3 * CONNECTIONS_PER_ADDRESS_MAX)
            .map(|_| connections.accept(address(2)).expect("one makes room"))
            .collect();
        assert!(!is_closed(&other));
        let left = flood
            .iter()
            .filter(|connection| is_closed(connection))
            .count();
        assert_eq!(left, 2 * CONNECTIONS_PER_ADDRESS_MAX);
        let _busy: Vec<Busy> = flood
            .iter()
            .map(|connection| connection.client().busy())
            .collect();
        assert!(connections.accept(address(2)).is_none());
        assert!(connections.accept(address(3)).is_some());
    }

    #[test]
    fn busy_addresses_leave_an_equal_share_to_others() {
        let connections = Arc::new(Connections::default());
        let crowd: Vec<Connection> = (0..CONNECTIONS_MAX)
            .map(|n| u8::try_from(n % 4).expect("few"))
            .map(|n| connections.accept(address(n)).expect("there is room"))
            .collect();
        let _busy: Vec<Busy> = crowd
            .iter()
            .map(|connection| connection.client().busy())
            .collect();
        let share = CONNECTIONS_MAX / 5;
        let enter = |_| {
            let connection = connections
                .accept(address(9))
                .expect("the largest makes room");
            let busy = connection.client().busy();
            (connection, busy)
        };
        let fifth: Vec<(Connection, Busy)> = (0..share).map(enter).collect();
        assert!(!fifth.iter().any(|(connection, _)| is_closed(connection)));
        assert!(
            connections.accept(address(9)).is_none(),
            "all have the same share"
        );
    }

    #[test]
    fn evicts_downloads_of_the_busiest_network() {
        let connections = Arc::new(Connections::default());
        let download = |ip: [u8; 4]| {
            let connection = connections.accept(ip.into()).expect("there is room");
            let busy = connection.client().busy();
            let download = busy.begin_download()?;
            Some((connection, busy, download))
        };
        let greedy: Vec<_> = (0..CARS_PER_ADDRESS_MAX)
            .map(|_| download([192, 0, 2, 1]).expect("there is room"))
            .collect();
        assert!(download([192, 0, 2, 1]).is_none(), "its share is used up");
        let neighbours: Vec<_> = (2..).map_while(|n| download([192, 0, 2, n])).collect();
        assert_eq!(greedy.len() + neighbours.len(), CARS_MAX);

        let others: Vec<_> = (0..).map_while(|n| download([198, 51, n, 1])).collect();
        assert_eq!(others.len(), CARS_MAX - 1, "every range keeps one");
        assert!(!is_closed(&greedy[0].0), "the newest ones make room");
        drop((greedy, neighbours, others));
        assert!(connections.open().connections.is_empty());
    }

    #[test]
    fn counts_an_ipv6_network_as_one_address() {
        let ip = |text: &str| Network::of(text.parse().expect("an address"));
        assert_eq!(ip("2001:db8::1"), ip("2001:db8::2:3:4:5"));
        assert_ne!(ip("2001:db8::1"), ip("2001:db8:0:1::1"));
        assert_eq!(ip("::ffff:127.0.0.1"), ip("127.0.0.1"));
    }
}
