//! Pulls snapshots from trustless gateways: this program's, Kubo's and malicious ones.

use std::{
    collections::HashMap,
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use serde_json::Value;
use souverain_tests::{
    kubo::Kubo,
    loopback::{self, Trap},
    packs, part,
    program::{CommandOutput, Sandbox, noise, tree},
    running::RunningAgent,
    web::{ReceivedRequest, ScriptedServer, curl},
};

/// An exported directory, whose blocks test gateways can serve.
struct Snapshot {
    home: Sandbox,
    root: String,
    /// Blocks, by the path and query that request them.
    blocks: Arc<HashMap<String, Vec<u8>>>,
}

impl Snapshot {
    fn new(mib: usize) -> Self {
        let home = Sandbox::new();
        home.write("tree/noise", noise(17, mib << 20));
        let root = home.ok(&["export", "tree"]);
        home.ok(&["share", &root, "--with", "public"]);
        let path = home.path("all.car");
        home.ok(&["car", "export", &root, "all.car"]);
        let car = fs::read(&path).expect("reads");
        let block = |place: &packs::BlockLocation| {
            let (from, to) = (place.offset as usize, (place.offset + place.len) as usize);
            let target = format!("/ipfs/{}?format=raw", place.cid);
            (target, car[from..to].to_vec())
        };
        let blocks = packs::blocks_in_car(&path).iter().map(block).collect();
        Self {
            home,
            root,
            blocks: Arc::new(blocks),
        }
    }

    /// Starts a gateway that serves the blocks. If `instead` returns true, it has handled the request itself.
    fn gateway(
        &self,
        instead: impl Fn(&mut ReceivedRequest) -> bool + Send + Sync + 'static,
    ) -> ScriptedServer {
        let blocks = self.blocks.clone();
        ScriptedServer::start(move |asked| {
            if instead(asked) {
                return true;
            }
            match blocks.get(&asked.target) {
                Some(block) => asked.answer("200 OK", "", block),
                None => asked.answer("404 Not Found", "", b""),
            }
            true
        })
    }

    /// Asserts that a home has the complete snapshot, and can restore it.
    fn assert_in(&self, home: &Sandbox) {
        home.ok(&["verify", &self.root, "--keyless"]);
        let identity = self.home.home().join("identity.txt");
        let identity = identity.to_str().expect("UTF-8");
        home.ok(&[
            "import",
            &self.root,
            "--into",
            "back",
            "--identity",
            identity,
        ]);
        assert_eq!(tree(&home.path("back")), tree(&self.home.path("tree")));
    }
}

fn pull(home: &Sandbox, root: &str, from: &[&str]) -> CommandOutput {
    home.run(&[&["--json", "pull", root], from].concat())
}

/// Asserts that a pull fails with an error that contains `why`.
fn fails(home: &Sandbox, root: &str, from: &[&str], why: &str) {
    home.run(&[&["pull", root], from].concat()).failed(1, why);
}

/// Returns the only object that a command printed.
fn report(ran: CommandOutput) -> Value {
    ran.succeeded().objects().remove(0)
}

/// Returns the number of blocks that a peer or gateway sent.
fn sent(report: &Value, name: &str) -> u64 {
    let peers = report["peers"].as_array().expect("a list");
    let found = peers.iter().find(|peer| peer["peer"] == name);
    let found = found.unwrap_or_else(|| panic!("no {name} in {report}"));
    found["blocks"].as_u64().expect("a number")
}

#[test]
fn pulls_from_a_souverain_gateway() {
    let snapshot = Snapshot::new(part::size(6, 24));
    let server = RunningAgent::start(&snapshot.home, &["--http", "127.0.0.1:0", "--gateway"]);
    let url = server.url("");
    let target = Sandbox::new();
    let got = report(pull(&target, &snapshot.root, &["--gateway", &url]));
    assert_eq!(got["blocks"], snapshot.blocks.len(), "{got}");
    assert_eq!(sent(&got, &url), snapshot.blocks.len() as u64);
    snapshot.assert_in(&target);
    // Blocks in the home are not fetched again, so the pull works without the gateway.
    let _ = server.stop();
    let again = report(pull(&target, &snapshot.root, &["--gateway", &url]));
    assert_eq!((&again["blocks"], &again["bytes"]), (&0.into(), &0.into()));
}

#[test]
fn gateway_does_not_serve_private_snapshots() {
    let snapshot = Snapshot::new(1);
    snapshot
        .home
        .ok(&["share", &snapshot.root, "--without", "public"]);
    let server = RunningAgent::start(&snapshot.home, &["--http", "127.0.0.1:0", "--gateway"]);
    let target = Sandbox::new();
    fails(
        &target,
        &snapshot.root,
        &["--gateway", &server.url("")],
        &snapshot.root,
    );
    let _ = server.stop();
}

#[test]
fn pulls_from_a_kubo_gateway() {
    let snapshot = Snapshot::new(part::size(6, 24));
    let kubo = Kubo::configured(&[
        ("Addresses.Gateway", r#""/ip4/127.0.0.1/tcp/0""#),
        ("Gateway.NoFetch", "true"),
    ]);
    let url = kubo.gateway();
    let target = Sandbox::new();
    fails(
        &target,
        &snapshot.root,
        &["--gateway", &url],
        &snapshot.root,
    );
    let car = snapshot.home.path("all.car");
    kubo.ok(&["dag", "import", car.to_str().expect("UTF-8")]);
    let got = report(pull(&target, &snapshot.root, &["--gateway", &url]));
    assert_eq!(sent(&got, &url), snapshot.blocks.len() as u64);
    snapshot.assert_in(&target);
}

#[test]
fn agent_and_migrate_use_gateways() {
    let snapshot = Snapshot::new(4);
    let gateway = snapshot.gateway(|_| false);
    let target = Sandbox::new();
    let agent = RunningAgent::start(&target, &[]);
    let got = report(pull(&target, &snapshot.root, &["--gateway", &gateway.url]));
    assert_eq!(sent(&got, &gateway.url), snapshot.blocks.len() as u64);
    let _ = agent.stop();
    snapshot.assert_in(&target);

    let bare = Sandbox::new();
    let identity = snapshot.home.home().join("identity.txt");
    let identity = identity.to_str().expect("UTF-8");
    let from = ["--gateway", &gateway.url, "--identity", identity];
    bare.ok(&[&["migrate", &snapshot.root, "--into", "moved"], &from[..]].concat());
    assert_eq!(tree(&bare.path("moved")), tree(&snapshot.home.path("tree")));
}

#[test]
fn pulls_the_rest_from_peers_if_a_gateway_fails_and_vice_versa() {
    let snapshot = Snapshot::new(part::size(4, 16));
    let all = snapshot.blocks.len() as u64;
    let peer = RunningAgent::start(&snapshot.home, &[]);
    let id = peer.tcp().rsplit('/').next().expect("an id").to_owned();

    // A gateway without any blocks.
    let bare = ScriptedServer::start(|asked| {
        asked.answer("404 Not Found", "", b"");
        true
    });
    let target = Sandbox::new();
    let from = ["--peer", peer.tcp(), "--gateway", &bare.url];
    let got = report(pull(&target, &snapshot.root, &from));
    assert_eq!((sent(&got, &id), sent(&got, &bare.url)), (all, 0));
    snapshot.assert_in(&target);

    // A peer that does not serve the snapshot.
    snapshot
        .home
        .ok(&["share", &snapshot.root, "--without", "public"]);
    let gateway = snapshot.gateway(|_| false);
    let target = Sandbox::new();
    let from = ["--peer", peer.tcp(), "--gateway", &gateway.url];
    let got = report(pull(&target, &snapshot.root, &from));
    assert_eq!((sent(&got, &id), sent(&got, &gateway.url)), (0, all));
    snapshot.assert_in(&target);

    // With neither, the pull fails.
    let target = Sandbox::new();
    let from = ["--peer", peer.tcp(), "--gateway", &bare.url];
    fails(&target, &snapshot.root, &from, &snapshot.root);
    let _ = peer.stop();

    // A peer that cannot be reached.
    let address = format!("{}/p2p/{id}", loopback::closed_multiaddr());
    let target = Sandbox::new();
    let from = ["--peer", &address, "--gateway", &gateway.url];
    let got = report(pull(&target, &snapshot.root, &from));
    assert_eq!(sent(&got, &gateway.url), all);
    snapshot.assert_in(&target);
}

#[test]
fn drops_hostile_gateways_and_uses_others() {
    let snapshot = Snapshot::new(4);
    let elsewhere = Trap::start();
    type Instead = Box<dyn Fn(&mut ReceivedRequest) -> bool + Send + Sync>;
    let location = format!("http://me:pw@{}", elsewhere.address);
    let bad: [(&str, Instead); 6] = [
        (
            "does not match its CID",
            Box::new(|asked| {
                asked.answer("200 OK", "", b"a lie");
                true
            }),
        ),
        (
            "a block that is too large",
            Box::new(|asked| {
                asked.answer("200 OK", "", &vec![0; 3 << 20]);
                true
            }),
        ),
        (
            "too many redirects",
            Box::new(|asked| {
                asked.answer("302 Found", "Location: /again\r\n", b"");
                true
            }),
        ),
        (
            "redirect to a URL with a user or a password",
            Box::new(move |asked| {
                let to = format!("Location: {location}{}\r\n", asked.target);
                asked.answer("302 Found", &to, b"");
                true
            }),
        ),
        (
            "not an answer of a gateway",
            Box::new(|asked| {
                asked.answer("400 Bad Request", "", b"what?");
                true
            }),
        ),
        (
            "not an answer of a gateway",
            Box::new(|asked| {
                asked.answer("501 Not Implemented", "", b"");
                true
            }),
        ),
    ];
    for (why, instead) in bad {
        let liar = snapshot.gateway(instead);
        let target = Sandbox::new();
        fails(&target, &snapshot.root, &["--gateway", &liar.url], why);
        let honest = snapshot.gateway(|_| false);
        let from = ["--gateway", &liar.url, "--gateway", &honest.url];
        let got = report(pull(&target, &snapshot.root, &from));
        assert_eq!(sent(&got, &liar.url), 0, "{why}");
        assert_eq!(sent(&got, &honest.url), snapshot.blocks.len() as u64);
        snapshot.assert_in(&target);
    }
    elsewhere.assert_unused();
}

#[test]
fn follows_a_redirect_to_another_server_except_in_a_drill() {
    let snapshot = Snapshot::new(1);
    let there = snapshot.gateway(|_| false);
    let location = there.url.clone();
    let front = snapshot.gateway(move |asked| {
        let to = format!("Location: {location}{}\r\n", asked.target);
        asked.answer("307 Temporary Redirect", &to, b"");
        true
    });
    let drill = [
        "drill",
        &snapshot.root,
        "--block",
        "home",
        "--from",
        &front.url,
    ];
    let identity = ["--identity", "home/identity.txt"];
    let drilled = snapshot.home.run(&[&drill[..], &identity].concat());
    assert!(drilled.code != Some(0) && front.count() > 0, "{drilled:?}");
    assert_eq!(there.count(), 0);

    let target = Sandbox::new();
    let got = report(pull(&target, &snapshot.root, &["--gateway", &front.url]));
    assert_eq!(sent(&got, &front.url), snapshot.blocks.len() as u64);
    snapshot.assert_in(&target);
}

/// At `localhost`, Kubo redirects each block to `CID.ipfs.localhost`.
#[test]
fn follows_kubo_to_its_subdomains() {
    let snapshot = Snapshot::new(1);
    let kubo = Kubo::configured(&[("Addresses.Gateway", r#""/ip4/127.0.0.1/tcp/0""#)]);
    let car = snapshot.home.path("all.car");
    kubo.ok(&["dag", "import", car.to_str().expect("UTF-8")]);
    let url = kubo.gateway().replace("127.0.0.1", "localhost");
    let first = curl(&format!("{url}/ipfs/{}?format=raw", snapshot.root), &[]);
    assert!(first.header("location").contains(".ipfs.localhost"));
    let target = Sandbox::new();
    pull(&target, &snapshot.root, &["--gateway", &url]).succeeded();
    snapshot.assert_in(&target);
}

#[test]
fn retries_gateways_after_temporary_failures() {
    let snapshot = Snapshot::new(8);
    let turn = AtomicUsize::new(0);
    let gateway = snapshot.gateway(move |asked| {
        // The 3rd request must be repeated later, the response to the 5th is cut off, and the 7th fails.
        match turn.fetch_add(1, Ordering::SeqCst) {
            2 => asked.answer("429 Too Many Requests", "Retry-After: 1\r\n", b""),
            4 => {
                let head = b"HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nshort";
                let _ = std::io::Write::write_all(&mut asked.stream, head);
                let _ = asked.stream.shutdown(std::net::Shutdown::Both);
            }
            6 => asked.answer("502 Bad Gateway", "", b""),
            _ => return false,
        }
        true
    });
    let target = Sandbox::new();
    let got = report(pull(&target, &snapshot.root, &["--gateway", &gateway.url]));
    assert_eq!(sent(&got, &gateway.url), snapshot.blocks.len() as u64);
    assert_eq!(gateway.count(), snapshot.blocks.len() + 3);
    snapshot.assert_in(&target);
}

#[test]
fn download_limit_covers_gateways_and_peers() {
    let snapshot = Snapshot::new(8);
    let gateway = snapshot.gateway(|_| false);
    let peer = RunningAgent::start(&snapshot.home, &[]);
    let id = peer.tcp().rsplit('/').next().expect("an id").to_owned();
    let all = snapshot.blocks.len() as u64;
    // 8 MiB at 4 MiB/s, minus the initial burst and one block, which are not delayed.
    let least = Duration::from_secs_f64((8.0 - 1.0 - 1.0) / 4.0);
    let limit = ["--limit-download", "4MiB"];

    for peers in [&[][..], &["--peer", peer.tcp()]] {
        let target = Sandbox::new();
        let from = [&["--gateway", &gateway.url][..], peers, &limit].concat();
        let began = Instant::now();
        let got = report(pull(&target, &snapshot.root, &from));
        assert!(began.elapsed() >= least, "{:?}", began.elapsed());
        let from_peer = if peers.is_empty() { 0 } else { sent(&got, &id) };
        assert_eq!(from_peer > 0, !peers.is_empty(), "{got}");
        assert_eq!(sent(&got, &gateway.url) + from_peer, all);
        snapshot.assert_in(&target);
    }
    let _ = peer.stop();

    // A running agent has its own limit.
    let target = Sandbox::new();
    let agent = RunningAgent::start(&target, &limit);
    let began = Instant::now();
    let got = report(pull(&target, &snapshot.root, &["--gateway", &gateway.url]));
    assert!(began.elapsed() >= least, "{:?}", began.elapsed());
    assert_eq!(sent(&got, &gateway.url), all);
    let _ = agent.stop();
}

#[test]
fn reports_unreachable_gateways() {
    let snapshot = Snapshot::new(1);
    let target = Sandbox::new();
    let nobody = format!("http://{}", loopback::closed());
    fails(&target, &snapshot.root, &["--gateway", &nobody], &nobody);
    let traps: [Trap; 17] = std::array::from_fn(|_| Trap::start());
    let urls = traps
        .each_ref()
        .map(|trap| format!("http://{}", trap.address));
    let mut many = vec!["pull", &snapshot.root];
    many.extend(urls.iter().flat_map(|url| ["--gateway", url]));
    target.run(&many).failed(2, "the limit is 16");
    for start in ["", "ftp://", "http://me:secret@"] {
        let bad = format!("{start}{}", traps[0].address);
        let ran = pull(&target, &snapshot.root, &["--gateway", &bad]);
        assert_eq!(ran.code, Some(2), "{ran:#?}");
    }
    traps.into_iter().for_each(Trap::assert_unused);
}

#[test]
fn killed_pull_does_not_fetch_complete_blocks_again() {
    let snapshot = Snapshot::new(48);
    // The gateway serves the first 24 MiB, and then hangs.
    let free = Arc::new(AtomicBool::new(false));
    let (given, is_free) = (AtomicUsize::new(0), free.clone());
    let blocks = snapshot.blocks.clone();
    let gateway = snapshot.gateway(move |asked| {
        let len = blocks.get(&asked.target).map_or(0, Vec::len);
        let before = given.fetch_add(len, Ordering::SeqCst);
        before >= 24 << 20 && !is_free.load(Ordering::SeqCst)
    });
    let target = Sandbox::new();
    let mut pulling = target.spawn(&["pull", &snapshot.root, "--gateway", &gateway.url]);
    while packs::size(&target.home()) < 16 << 20 {
        assert!(pulling.try_wait().expect("asks").is_none(), "it ended");
        std::thread::sleep(Duration::from_millis(2));
    }
    pulling.kill().expect("it runs");
    pulling.wait().expect("ends");
    free.store(true, Ordering::SeqCst);
    let whole = packs::count_undamaged_blocks(&target.home());
    assert!(whole > 0);
    let got = report(pull(&target, &snapshot.root, &["--gateway", &gateway.url]));
    assert_eq!(got["blocks_kept"], whole, "{got}");
    assert_eq!(got["blocks"], snapshot.blocks.len() as u64 - whole);
    snapshot.assert_in(&target);
}

#[test]
fn gateway_answers_the_requests_of_the_client() {
    // Check that the test gateways of this file behave like the real one.
    let snapshot = Snapshot::new(1);
    let server = RunningAgent::start(&snapshot.home, &["--http", "127.0.0.1:0", "--gateway"]);
    for (target, block) in &*snapshot.blocks {
        let answer = curl(&server.url(target), &[]);
        assert_eq!((answer.status, &answer.body), (200, block));
    }
    let _ = server.stop();
}
