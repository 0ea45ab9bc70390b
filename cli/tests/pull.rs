//! `souverain share` and `souverain pull`: snapshots are copied only to nodes with access.

use std::{net::TcpListener, process::Stdio, time::Duration};

use crate::souverain::{CommandOutput, RunningAgent, Sandbox, noise, sandbox_with_tree};
use protocol::block::{raw_cid, sha256};
use serde_json::Value;
use souverain_tests::{loopback, part};

/// A node with a snapshot of a directory.
struct Source {
    home: Sandbox,
    root: String,
}

impl Source {
    fn new() -> Self {
        let home = sandbox_with_tree();
        let root = home.ok(&["export", "tree"]);
        Self { home, root }
    }

    /// Creates a node whose snapshot has `mib` MiB of data that cannot be compressed.
    fn large(mib: usize) -> Self {
        let home = Sandbox::new();
        home.write("tree/large", noise(mib << 20));
        let root = home.ok(&["export", "tree"]);
        Self { home, root }
    }

    /// Creates another node with the same snapshot.
    fn copy(&self) -> Self {
        let home = Sandbox::new();
        let car = self.home.path("copy.car");
        if !car.exists() {
            self.home.ok(&["car", "export", &self.root, "copy.car"]);
        }
        home.ok(&["car", "import", car.to_str().expect("UTF-8")]);
        let root = self.root.clone();
        Self { home, root }
    }

    fn share(&self, with: &str) {
        self.home.ok(&["share", &self.root, "--with", with]);
    }
}

/// Returns the peer id of a home.
fn peer_of(home: &Sandbox) -> String {
    let agent = RunningAgent::start(home, &[]);
    let id = agent.tcp().rsplit('/').next().expect("an id").to_owned();
    agent.stop();
    id
}

fn pull(home: &Sandbox, root: &str, peers: &[&str]) -> CommandOutput {
    let mut args = vec!["pull", root, "--json"];
    for peer in peers {
        args.extend(["--peer", peer]);
    }
    home.run(&args)
}

fn pulled(home: &Sandbox, root: &str, peers: &[&str]) -> Value {
    pull(home, root, peers).succeeded().objects().remove(0)
}

#[test]
fn pulls_over_tcp_and_quic_with_and_without_an_agent() {
    let source = Source::new();
    let server = RunningAgent::start(&source.home, &[]);
    source.share("public");
    for address in [server.tcp(), server.quic()] {
        for with_agent in [false, true] {
            let home = Sandbox::new();
            let agent = with_agent.then(|| RunningAgent::start(&home, &[]));
            let report = pulled(&home, &source.root, &[address]);
            assert_eq!(report["cid"], source.root.as_str());
            assert!(report["blocks"].as_u64() > Some(5), "{report}");
            assert_eq!(report["blocks_kept"], 0);
            assert!(home.ok(&["list"]).starts_with(&source.root));
            home.ok(&["verify", &source.root, "--keyless"]);
            let again = pulled(&home, &source.root, &[address]);
            assert_eq!(again["blocks"], 0);
            assert_eq!(again["blocks_kept"], report["blocks"]);
            if let Some(agent) = agent {
                agent.stop();
            }
        }
    }
    // To restore a pulled snapshot, the home needs its key.
    let home = Sandbox::new();
    home.ok(&["pull", &source.root, "--peer", server.tcp()]);
    let identity = source.home.home().join("identity.txt");
    let identity = identity.to_str().expect("UTF-8");
    home.run(&["import", &source.root, "--into", "back"])
        .exited(1, "no identity");
    home.ok(&[
        "import",
        &source.root,
        "--into",
        "back",
        "--identity",
        identity,
    ]);
    let original = std::fs::read(source.home.path("tree/two.bin")).expect("reads");
    assert_eq!(
        std::fs::read(home.path("back/two.bin")).expect("reads"),
        original
    );
    server.stop();
}

#[test]
fn serves_snapshots_only_to_peers_with_access() {
    let source = Source::new();
    let (friend, stranger) = (Sandbox::new(), Sandbox::new());
    let friend_id = peer_of(&friend);
    let server = RunningAgent::start(&source.home, &[]);
    let peer = [server.tcp()];
    let denied = |home: &Sandbox| {
        let ran = pull(home, &source.root, &peer);
        assert_eq!(ran.code, Some(1), "{ran:?}");
        assert!(
            ran.stdout.contains("no peer or gateway provides"),
            "{ran:?}"
        );
        assert_eq!(home.ok(&["list"]), "");
    };
    denied(&friend);
    source.share(&friend_id);
    assert_eq!(source.home.ok(&["share", &source.root]), friend_id);
    denied(&stranger);
    pulled(&friend, &source.root, &peer);

    source
        .home
        .ok(&["share", &source.root, "--without", &friend_id]);
    assert_eq!(source.home.ok(&["share", &source.root]), "");
    let again = Sandbox::new();
    denied(&again);
    source.share("public");
    assert_eq!(source.home.ok(&["share", &source.root]), "public");
    pulled(&stranger, &source.root, &peer);
    server.stop();
}

#[test]
fn group_access_follows_its_members() {
    let source = Source::new();
    let home = &source.home;
    let (friend, stranger) = (Sandbox::new(), Sandbox::new());
    let (friend_id, stranger_id) = (peer_of(&friend), peer_of(&stranger));
    home.run(&["share", &source.root, "--with", "team"])
        .exited(2, "there is no group team");
    home.run(&["group", "Team", "--add", &friend_id])
        .exited(2, "a name consists of");
    assert_eq!(home.ok(&["group", "team", "--add", &friend_id]), friend_id);
    assert_eq!(home.ok(&["group"]), "team  1 peers");
    source.share("team");
    assert_eq!(home.ok(&["share", &source.root]), "team");

    let server = RunningAgent::start(home, &[]);
    let peer = [server.tcp()];
    pulled(&friend, &source.root, &peer);
    let ran = pull(&stranger, &source.root, &peer);
    assert!(
        ran.stdout.contains("no peer or gateway provides"),
        "{ran:?}"
    );
    home.ok(&["group", "team", "--add", &stranger_id]);
    pulled(&stranger, &source.root, &peer);
    home.ok(&["group", "team", "--remove", "all"]);
    assert_eq!(home.ok(&["group"]), "");
    let late = Sandbox::new();
    home.ok(&["group", "team", "--add", &friend_id]);
    let ran = pull(&late, &source.root, &peer);
    assert!(
        ran.stdout.contains("no peer or gateway provides"),
        "{ran:?}"
    );
    home.ok(&["share", &source.root, "--without", "team"]);
    assert_eq!(home.ok(&["share", &source.root]), "");
    server.stop();
}

/// Returns the number of undamaged blocks in the first pack, including uncommitted ones.
fn whole_blocks(home: &Sandbox) -> u64 {
    let Ok(file) = std::fs::File::open(home.home().join("packs/00000000.car")) else {
        return 0;
    };
    let mut reader = protocol::car::Reader::new(std::io::BufReader::new(file)).expect("a pack");
    let mut count = 0;
    while let Ok(Some(block)) = reader.next_unverified() {
        count += u64::from(block.verify().is_ok());
    }
    count
}

#[test]
fn killed_pull_does_not_fetch_complete_blocks_again() {
    let source = Source::large(part::size(80, 192));
    source.share("public");
    let server = RunningAgent::start(&source.home, &[]);
    let home = Sandbox::new();
    let size = || {
        let pack = home.home().join("packs/00000000.car");
        std::fs::metadata(pack).map_or(0, |metadata| metadata.len())
    };
    let (mut kills, mut whole) = (0, 0);
    for round in 0..10_u64 {
        let enough = size() + ((1 + round * 7 % part::size(4, 16)) << 20);
        let mut child = home
            .command(&["pull", &source.root, "--peer", server.tcp()])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("starts");
        let began = std::time::Instant::now();
        while size() < enough && child.try_wait().expect("waits").is_none() {
            assert!(began.elapsed() < Duration::from_secs(60));
            std::thread::sleep(Duration::from_millis(1));
        }
        if child.try_wait().expect("waits").is_none() {
            child.kill().expect("it runs");
            kills += 1;
        }
        child.wait().expect("ends");
        let now = whole_blocks(&home);
        assert!(now >= whole, "{now} blocks of {whole} are left");
        whole = now;
    }
    assert!(kills > 3, "{kills}");
    let report = pulled(&home, &source.root, &[server.tcp()]);
    assert_eq!(report["blocks_kept"], whole, "{report}");
    home.ok(&["verify", &source.root, "--keyless"]);
    server.stop();
}

#[test]
fn pulls_from_several_providers_although_one_vanishes() {
    let first = Source::large(part::size(48, 96));
    let second = first.copy();
    let third = first.copy();
    for source in [&first, &second, &third] {
        source.share("public");
    }
    let servers = [&first, &second, &third].map(|source| RunningAgent::start(&source.home, &[]));
    let addresses: Vec<&str> = servers.iter().map(RunningAgent::tcp).collect();
    let home = Sandbox::new();
    let report = pulled(&home, &first.root, &addresses);
    let shares = report["peers"].as_array().expect("a list");
    assert_eq!(shares.len(), 3);
    for share in shares {
        assert!(share["blocks"].as_u64() > Some(0), "{report}");
    }
    home.ok(&["verify", &first.root, "--keyless"]);

    let home = Sandbox::new();
    let mut args = vec!["pull", &first.root, "--json"];
    for address in &addresses {
        args.extend(["--peer", address]);
    }
    let child = home
        .command(&args)
        .stdout(Stdio::piped())
        .spawn()
        .expect("starts");
    let began = std::time::Instant::now();
    while std::fs::metadata(home.home().join("packs/00000000.car")).map_or(0, |m| m.len()) < 4 << 20
    {
        assert!(began.elapsed() < Duration::from_secs(60));
        std::thread::sleep(Duration::from_millis(1));
    }
    servers[0].signal("-KILL");
    let output = child.wait_with_output().expect("ends");
    assert!(output.status.success(), "{output:?}");
    home.ok(&["verify", &first.root, "--keyless"]);
}

#[test]
fn stopping_the_agent_ends_the_pull_and_keeps_received_blocks() {
    let source = Source::large(part::size(80, 192));
    source.share("public");
    let server = RunningAgent::start(&source.home, &[]);
    let home = Sandbox::new();
    let agent = RunningAgent::start(&home, &[]);
    let verb = home
        .command(&["pull", &source.root, "--peer", server.tcp()])
        .stderr(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("starts");
    let pack = home.home().join("packs/00000000.car");
    let began = std::time::Instant::now();
    while std::fs::metadata(&pack).map_or(0, |metadata| metadata.len()) < 8 << 20 {
        assert!(began.elapsed() < Duration::from_secs(60));
        std::thread::sleep(Duration::from_millis(1));
    }
    agent.stop();
    let output = verb.wait_with_output().expect("ends");
    assert!(
        began.elapsed() < Duration::from_secs(60),
        "it took too long"
    );
    if output.status.success() {
        // The pull ended before the signal arrived.
        return;
    }
    let whole = whole_blocks(&home);
    let report = pulled(&home, &source.root, &[server.tcp()]);
    assert_eq!(report["blocks_kept"], whole, "{report}");
    server.stop();
}

#[test]
fn error_names_unreachable_peer() {
    let home = Sandbox::new();
    let source = Source::new();
    let server = RunningAgent::start(&source.home, &[]);
    let address = server.tcp().to_owned();
    server.stop();
    let ran = pull(&home, &source.root, &[&address]);
    assert_eq!(ran.code, Some(1), "{ran:?}");
    assert!(
        ran.stdout.contains("cannot reach any peer or gateway"),
        "{ran:?}"
    );
    let transport = address.split("/p2p/").next().unwrap_or_default();
    let reason = format!(": Connection refused at {transport}\"");
    assert!(ran.stdout.contains(&reason), "{ran:?}");
    home.run(&[
        "pull",
        &source.root,
        "--peer",
        &loopback::closed_multiaddr(),
    ])
    .exited(1, "does not end with a peer id");
    home.run(&["pull", "bafybeig", "--peer", &address])
        .exited(2, "an abbreviated CID works only");
}

#[test]
fn error_says_that_another_pull_may_run() {
    let home = Sandbox::new();
    let source = Source::new();
    let peer = peer_of(&source.home);
    // This peer accepts connections, and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").expect("listens");
    let port = silent.local_addr().expect("an address").port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}/p2p/{peer}");
    let args = ["pull", &source.root, "--peer", &address];
    let mut first = home
        .command(&args)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("starts");
    let _connection = silent.accept().expect("a connection");
    let second = home.run(&args);
    first.kill().expect("kills");
    first.wait().expect("ends");
    second
        .exited(1, "another command already runs the node of this home")
        .exited(
            1,
            "Hint: if it is a `pull` or `migrate`, wait until it ends",
        );
}

#[test]
fn error_names_no_path_for_a_block_that_is_no_snapshot() {
    let Source { home, root } = Source::new();
    home.ok(&["get", &root, "folder"]);
    let bytes = std::fs::read(home.path("folder/manifest.age")).expect("reads");
    let block = raw_cid(&sha256(&bytes)).to_string();
    home.run(&["pull", &block])
        .exited(3, &format!("{block} is not a snapshot: the CID"));
}
