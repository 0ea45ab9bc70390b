//! Recognizes one database under different names.

use std::{
    collections::BTreeMap,
    net::{IpAddr, ToSocketAddrs, UdpSocket},
    path::Path,
    sync::Mutex,
    time::{Duration, Instant},
};

use connectors::location::Location;
use system::Status;

use crate::{
    database::lock,
    tenants::{OWN_TENANT, Tenant},
};

/// Time for which the addresses of a host are remembered. The console lists the plans every few seconds.
const LOOKUP_LIFETIME: Duration = Duration::from_secs(300);

/// Source of a plan or a job, as the jobs of its tenant would find it.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) text: String,
    location: Option<Location>,
    /// Location for `souverain run` on the command line, which has variables such as `PGDATABASE`.
    by_hand: Option<Location>,
    /// Device and inode, which hard links and bind mounts keep.
    file: Option<(u64, u64)>,
}

impl Source {
    pub(super) fn new(tenant: &Tenant, text: &str) -> Self {
        let visit = tenant.visit_client_settings().ok().flatten();
        // See `Service::command`.
        let variables = |name: &str| match name {
            _ if tenant.name == OWN_TENANT => std::env::var(name).ok(),
            "HOME" if visit.is_some() => tenant.home.to_str().map(str::to_owned),
            _ => None,
        };
        let mut source = Self {
            text: text.to_owned(),
            location: Location::of(text, &variables),
            by_hand: Location::of(text, &|name| std::env::var(name).ok()),
            file: None,
        };
        let found = source.path().and_then(|path| Status::of(path).ok());
        source.file = found.map(|found| found.id());
        source
    }

    /// Returns the hosts and the name of each database on a server that the source can stand for.
    fn servers(&self) -> impl Iterator<Item = (&Vec<(String, u16)>, &String)> {
        let locations = self.location.iter().chain(&self.by_hand);
        locations.filter_map(|location| match location {
            Location::Server { hosts, database } => Some((hosts, database)),
            Location::Files(_) | Location::Tables(_) => None,
        })
    }

    pub(super) fn path(&self) -> Option<&Path> {
        match self.location.as_ref()? {
            Location::Files(path) | Location::Tables(path) => Some(path),
            Location::Server { .. } => None,
        }
    }

    pub(super) fn is_database(&self) -> bool {
        !matches!(self.location, Some(Location::Files(_)))
    }

    /// Returns the name in `env:NAME` if this process cannot tell which database it stands for.
    pub(super) fn unknown_variable(&self) -> Option<&str> {
        connectors::environment::variable(&self.text).filter(|_| self.location.is_none())
    }

    /// Returns true if an export of this source reads `other`: it is the same database, or a directory with its file.
    pub(super) fn covers(&self, other: &Self) -> bool {
        for (hosts, database) in self.servers() {
            for (others, _) in other.servers().filter(|(_, name)| *name == database) {
                if hosts
                    .iter()
                    .any(|host| others.iter().any(|other| is_same_server(host, other)))
                {
                    return true;
                }
            }
        }
        if self.location.is_none() || other.location.is_none() {
            return self.text == other.text;
        }
        let paths = self.path().zip(other.path());
        paths.is_some_and(|(own, path)| path.starts_with(own))
            || self.file.is_some() && self.file == other.file
    }
}

fn is_same_server((name, port): &(String, u16), (other, other_port): &(String, u16)) -> bool {
    let have_one_machine = || {
        let others = machines(other);
        machines(name).iter().any(|one| others.contains(one))
    };
    port == other_port && (name == other || have_one_machine())
}

#[derive(Clone, Copy, PartialEq)]
enum Machine {
    This,
    At(IpAddr),
}

/// Returns the machines that a host name stands for, or none if the name is unknown.
fn machines(host: &str) -> Vec<Machine> {
    static KNOWN: Mutex<BTreeMap<String, (Instant, Vec<Machine>)>> = Mutex::new(BTreeMap::new());
    let is_fresh = |time: &Instant| time.elapsed() < LOOKUP_LIFETIME;
    if let Some((_, known)) = lock(&KNOWN).get(host).filter(|(time, _)| is_fresh(time)) {
        return known.clone();
    }
    // Only an own address can be bound. This sends nothing.
    let machine = |ip: IpAddr| match ip.is_loopback() || UdpSocket::bind((ip, 0)).is_ok() {
        true => Machine::This,
        false => Machine::At(ip),
    };
    let addresses = (host, 0).to_socket_addrs().into_iter().flatten();
    let found: Vec<_> = addresses
        .map(|address| machine(address.ip().to_canonical()))
        .collect();
    let mut known = lock(&KNOWN);
    known.retain(|_, (time, _)| is_fresh(time));
    known.insert(host.to_owned(), (Instant::now(), found.clone()));
    found
}
