//! An IPFS Cluster of three peers on loopback, built from its Go module. Each peer has a Kubo node, and pins have two replicas.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr},
    process::{Child, Stdio},
    thread,
};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{child, federation::wait_until, kubo::Kubo, namespace, ports, tools};

/// User and password of the REST API.
pub const LOGIN: (&str, &str) = ("souverain", "cluster-s3cret");
const PEERS: usize = 3;

/// A running cluster. Dropping it kills its processes.
#[derive(Debug)]
pub struct Cluster {
    peers: Vec<Peer>,
}

#[derive(Debug)]
struct Peer {
    daemon: Child,
    kubo: Kubo,
    api: SocketAddr,
    /// Address for other peers.
    address: String,
    _directory: TempDir,
}

impl Cluster {
    /// Builds the programs, which needs the network.
    pub fn install() {
        for module in ["kubo", "cluster"] {
            let _ = tools::go(module);
        }
    }

    /// Starts the cluster, and waits until its first peer can allocate pins to all peers.
    ///
    /// # Panics
    ///
    /// Outside of [`namespace::isolated`]: a peer always looks for a router with UPnP and NAT-PMP.
    #[must_use]
    pub fn start() -> Self {
        assert!(namespace::is_isolated(), "needs a network namespace");
        let nodes = thread::scope(|threads| {
            let starting = [(); PEERS].map(|()| threads.spawn(Kubo::start));
            starting.map(|thread| thread.join().expect("Kubo starts"))
        });
        let mut cluster = Self { peers: Vec::new() };
        for kubo in nodes {
            for peer in &cluster.peers {
                kubo.ok(&["swarm", "connect", &peer.kubo.address("/tcp/")]);
            }
            let known = cluster.peers.iter().map(|peer| &*peer.address).collect();
            let peer = Peer::start(kubo, known);
            wait_until("a peer of the cluster answers", || peer.call("GET", "/id"));
            cluster.peers.push(peer);
        }
        for metric in ["ping", "freespace", "tag:group"] {
            wait_until("the cluster has the metrics of all peers", || {
                let found = cluster.call("GET", &format!("/monitor/metrics/{metric}"))?;
                (found.as_array()?.len() == PEERS).then_some(())
            });
        }
        cluster
    }

    /// Returns the address of the REST API of the first peer.
    #[must_use]
    pub fn api(&self) -> SocketAddr {
        self.peers[0].api
    }

    pub fn nodes(&self) -> impl Iterator<Item = &Kubo> {
        self.peers.iter().map(|peer| &peer.kubo)
    }

    /// Calls the REST API of the first peer. Returns `None` if the call fails.
    pub fn call(&self, method: &str, path: &str) -> Option<Value> {
        self.peers[0].call(method, path)
    }
}

impl Peer {
    fn start(kubo: Kubo, known: Vec<&str>) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let command = || {
            let mut command = child::command(tools::go("cluster").join("ipfs-cluster-service"));
            command
                .env_clear()
                .env("IPFS_CLUSTER_PATH", directory.path())
                .stdin(Stdio::null());
            command
        };
        let init = command().args(["init", "--datastore", "leveldb"]).output();
        assert!(init.expect("runs").status.success());
        let read = |name: &str| -> Value {
            let json = fs::read(directory.path().join(name)).expect("reads");
            serde_json::from_slice(&json).expect("JSON")
        };
        let swarm = ports::reserve();
        let api = ports::reserve();
        let local = |port| format!("/ip4/127.0.0.1/tcp/{port}");
        let mut config = read("service.json");
        config["api"] = json!({ "restapi": config["api"]["restapi"].take() });
        for (pointer, value) in [
            ("/cluster/secret", json!("5e".repeat(32))),
            ("/cluster/listen_multiaddress", json!([local(swarm)])),
            ("/cluster/peer_addresses", json!(known)),
            ("/cluster/mdns_interval", json!("0s")),
            ("/cluster/replication_factor_min", json!(2)),
            ("/cluster/replication_factor_max", json!(2)),
            // With the defaults, the peers need half a minute to find each other.
            ("/cluster/monitor_ping_interval", json!("3s")),
            ("/cluster/pubsub/heartbeat_interval", json!("200ms")),
            ("/cluster/pubsub/flood_publish", json!(true)),
            ("/api/restapi/http_listen_multiaddress", json!(local(api))),
            (
                "/api/restapi/basic_auth_credentials",
                json!({ LOGIN.0: LOGIN.1 }),
            ),
            (
                "/ipfs_connector/ipfshttp/node_multiaddress",
                json!(kubo.api()),
            ),
            ("/informer/disk/metric_ttl", json!("6s")),
            ("/informer/tags/metric_ttl", json!("6s")),
        ] {
            *config.pointer_mut(pointer).expect(pointer) = value;
        }
        fs::write(directory.path().join("service.json"), config.to_string()).expect("writes");
        let id = read("identity.json")["id"].take();
        let mut daemon = command();
        daemon
            .arg("daemon")
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        Self {
            daemon: daemon.spawn().expect("starts"),
            kubo,
            api: (Ipv4Addr::LOCALHOST, api).into(),
            address: format!("{}/p2p/{}", local(swarm), id.as_str().expect("a text")),
            _directory: directory,
        }
    }

    fn call(&self, method: &str, path: &str) -> Option<Value> {
        let output = child::command("curl")
            .args(["-q", "-sf", "--noproxy", "*", "-X", method, "-u"])
            .arg(format!("{}:{}", LOGIN.0, LOGIN.1))
            .arg(format!("http://{}{path}", self.api))
            .output();
        serde_json::from_slice(&output.expect("curl is installed").stdout).ok()
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        let _ = self.daemon.kill();
        let _ = self.daemon.wait();
    }
}
