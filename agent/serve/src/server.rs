//! Starts and stops all parts of the server.

use std::{
    fs::File,
    io::{self, Read},
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    thread,
    time::Duration,
};

use agent::http::HttpAddress;
use crossbeam_channel::Receiver;
use delivery::roster::{Cause, Roster};
use store::file_lock::try_lock;
use system::sockets;
use tokio::{
    net::{TcpListener, TcpSocket},
    runtime::{Builder, Runtime},
    task::JoinHandle,
};

use crate::{
    Failure, Service,
    alerts::outbox,
    api,
    config::{Config, read_text},
    deliveries::{
        node::{self, Node},
        state::StateSender,
        terms,
    },
    drain::Step,
    error::{Refusal, Result, at},
    http::{guard::Guard, listener},
    jobs::{self, JobRequest, confine},
    monitor, plans, runner,
    tenants::{OWN_TENANT, Tenant},
};

/// Maximum number of threads for operations. It is well above the number of requests of one tenant.
const BLOCKING_THREADS_MAX: usize = 128;
/// Number of connections that the kernel queues.
const BACKLOG: u32 = 4096;
const LOCK_RETRY_DELAY: Duration = Duration::from_secs(2);
/// Time for running operations at the end.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval for looking at a drain. It also lets a new connection send its request, and the last answer leave.
const DRAIN_INTERVAL: Duration = Duration::from_millis(200);

/// Server that answers requests and runs jobs. Its threads end with the process.
pub struct Server {
    pub service: Arc<Service>,
    pub url: String,
    node: Node,
    listener: JoinHandle<()>,
    runtime: Runtime,
}

impl Server {
    pub(crate) fn start(service: Service) -> Result<Self> {
        snapshot::clock::check_http_date()
            .map_err(|error| Refusal::Unavailable.with(error, "correct the system clock"))?;
        let (service, runtime) = (
            Arc::new(service),
            Builder::new_multi_thread()
                .max_blocking_threads(BLOCKING_THREADS_MAX)
                .enable_all()
                .build()?,
        );
        let (address, tls) = (
            check_config(&service.config)?,
            listener::tls(&service.config)?,
        );
        // A job that a killed server was just starting holds its locks for a moment.
        let locks = lock(&service).or_else(|_| {
            thread::sleep(LOCK_RETRY_DELAY);
            lock(&service)
        })?;
        let bound = runtime.block_on(async { bind(address) });
        let socket = bound.map_err(|cause| {
            Refusal::Unavailable.with(
                format!("cannot listen on {address}: {cause}"),
                "choose another address with `--listen`",
            )
        })?;
        let url = url(&service.config, socket.local_addr()?);
        let node = runtime.block_on(Node::start(&service))?;
        terms::offer(&service, &node, &url);
        let state = StateSender::spawn(service.tenants.own_home.clone(), service.session());
        if let Some(server) = &node.server {
            let state = state.clone();
            server
                .on_change
                .get_or_init(|| Box::new(move || state.flush()));
        }
        let is_shared = service.database.is_shared();
        // Links must outlive this one of several servers.
        let lasting = if is_shared {
            node::public_url(&service.config, url.clone())
        } else {
            url.clone()
        };
        service.remember_start(Some(lasting), node.announced(&service.config, &url))?;
        service.report(
            "mark the directory of the tenants",
            service.tenants.mark_directory(),
        );
        // Plans may have changed while no server ran. Of several servers, the leader looks after hosted tenants.
        service.database.write(|tables| {
            if is_shared {
                return monitor::synchronize(&service, tables, OWN_TENANT);
            }
            service
                .tenants
                .all()?
                .iter()
                .try_for_each(|tenant| monitor::synchronize(&service, tables, &tenant.name))
        })?;
        // No other server may start while a thread of this one still runs.
        std::mem::forget(locks);
        runner::spawn(service.clone())?;
        crate::round_workers::spawn(&service)?;
        // Earlier versions have bound no tenant. A silent database must not delay the start.
        let shared = service.clone();
        thread::spawn(move || {
            if shared.is_leading() {
                crate::deliveries::rows::bind(&shared, None);
            }
        });
        outbox::spawn(&service, || true);
        // The start can have made the key of the node.
        let first = state.clone();
        thread::spawn(move || first.flush());
        let guard = Guard::new(service.clone(), api::router(), node.server.clone(), state);
        let listener = runtime.spawn(listener::serve(socket, tls, Arc::new(guard)));
        warn_of_risks(&service.config, address);
        Ok(Self {
            service,
            url,
            node,
            listener,
            runtime,
        })
    }

    /// Returns the multiaddrs at which the nodes of tenants reach the server.
    #[must_use]
    pub fn addresses(&self) -> &[String] {
        &self.node.addresses
    }

    /// Runs until `stop` becomes readable. With a disk, running jobs continue, and the next server takes them over.
    /// With a shared state, other servers continue them.
    pub fn run(self, mut stop: sockets::Stream) {
        let (running, stopped) = crossbeam_channel::bounded(0);
        let service = self.service.clone();
        thread::spawn(move || {
            let _ = stop.read_exact(&mut [0]);
            service.drain.begin();
            drop(running);
        });
        if self.service.database.is_shared() {
            return self.run_and_drain(stopped);
        }
        monitor::run(&self.service, &stopped);
        self.runtime.shutdown_timeout(STOP_TIMEOUT);
    }

    /// Keeps this thread away from the shared state, so that it also returns in time during an outage.
    fn run_and_drain(self, stopped: Receiver<()>) {
        let service = self.service.clone();
        let monitor = thread::spawn(move || monitor::run(&service, &stopped));
        let drain = &self.service.drain;
        while !drain.has_reached(Step::StopListening) {
            assert!(
                !monitor.is_finished() || drain.has_begun(),
                "the monitor has panicked"
            );
            thread::sleep(DRAIN_INTERVAL);
        }
        self.listener.abort();
        if let Some(server) = &self.node.server {
            server.stop_waiting();
        }
        thread::sleep(DRAIN_INTERVAL);
        let is_drained = || drain.is_idle() && monitor.is_finished();
        while !is_drained() && !drain.has_reached(Step::GiveUp) {
            thread::sleep(DRAIN_INTERVAL);
        }
        thread::sleep(DRAIN_INTERVAL);
        self.runtime.shutdown_timeout(DRAIN_INTERVAL);
    }
}

/// Checks the configuration, and returns the problem of each tenant that has one.
pub(crate) fn check(service: &Service) -> Result<Vec<(String, Failure)>> {
    check_config(&service.config)?;
    listener::tls(&service.config)?;
    node::check(service)?;
    let lost = lost_homes(service)?;
    for (name, channel) in &service.config.alerts {
        if channel.tenant.as_ref().is_some_and(|tenant| {
            service.tenants.find(tenant).is_err() && lost.iter().all(|(name, _)| name != tenant)
        }) {
            return Err(Refusal::Invalid.with(
                format!("the tenant of the channel {name} does not exist"),
                "`souverain tenant list` lists the tenants",
            ));
        }
    }
    let check = |tenant: &Tenant| {
        let explain = |error: crate::ServeError| error.failure();
        let _visit = tenant.visit().map_err(explain)?;
        operations::plan::parse(&read_text(&tenant.home.join(plans::FILE)).map_err(explain)?)?;
        tenant.problem.clone().map_or(Ok(()), Err)?;
        let mut plans = tenant.plans.keys().filter(|_| !tenant.settings.suspended);
        plans
            .try_for_each(|plan| {
                jobs::authorize(service, tenant, &JobRequest::of_task(plan), false).map(drop)
            })
            .map_err(explain)
    };
    Ok(service
        .tenants
        .all()?
        .iter()
        .filter_map(|tenant| Some((tenant.name.clone(), check(tenant).err()?)))
        .chain(lost)
        .collect())
}

fn lost_homes(service: &Service) -> Result<Vec<(String, Failure)>> {
    let Some(roster) = Roster::current(&service.tenants.own_home)? else {
        return Ok(Vec::new());
    };
    let lost = roster.tenants()?.into_iter().filter_map(|tenant| {
        let found = tenant
            .obstacle()
            .filter(|one| one.cause == Cause::HomeGone && !tenant.has_left)?;
        Some((tenant.name, Failure::from_parts(found.text, found.hint)))
    });
    Ok(lost.collect())
}

/// Returns the address to listen on.
fn check_config(config: &Config) -> Result<SocketAddr> {
    outbox::check(config)?;
    if config.hosts.iter().any(|host| host.contains([':', '/'])) {
        return Err(Refusal::Invalid.with(
            "a host has a scheme or a port",
            "write only the name, such as backup.example.org",
        ));
    }
    Ok(config
        .listen
        .parse::<HttpAddress>()
        .map_err(|error| Refusal::Invalid.with(error, "correct `listen`"))?
        .0)
}

fn warn_of_risks(config: &Config, address: SocketAddr) {
    if config.tls_cert.is_none() && !address.ip().is_loopback() {
        tracing::warn!("tokens travel in clear text to {address}: use TLS, or a proxy with TLS");
    }
    if store::backing::installed().is_some()
        && config.announce.is_empty()
        && config.hosts.is_empty()
    {
        tracing::warn!(
            "tickets and links name only the server that started last: pass the address of the balancer with `--announce`"
        );
    }
    if let Err(missing) = crate::pages::portal() {
        let Failure { error, hint, .. } = missing.failure();
        tracing::warn!("{error}: {}", hint.unwrap_or_default());
    }
    if !confine::is_supported() {
        tracing::warn!(
            "the kernel has no Landlock: a tenant that can create symbolic links in its roots could export other SQLite databases"
        );
    }
}

/// Keeps other servers away from the home and the tenants, because each would run the schedules. In a shared state, each server has its own cache.
fn lock(service: &Service) -> Result<Vec<File>> {
    let paths = [service.path("lock")].into_iter().chain(
        service
            .tenants_directory()
            .map(|directory| directory.join(".lock")),
    );
    paths
        .map(|path| match try_lock(&path).map_err(at(&path))? {
            (file, true) => Ok(file),
            (_, false) => Err(Refusal::Conflict.with(
                format!("another server has locked {}", path.display()),
                "stop that server first; its jobs continue",
            )),
        })
        .collect()
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

fn url(config: &Config, mut address: SocketAddr) -> String {
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    match (&config.tls_cert, config.hosts.first()) {
        (None, _) => format!("http://{address}"),
        (Some(_), None) => format!("https://{address}"),
        (Some(_), Some(host)) => format!("https://{host}:{}", address.port()),
    }
}
