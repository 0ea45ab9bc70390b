//! Secrets are never printed, logged or published, and only their owner can read them.

use std::{fs, net::Ipv4Addr, os::unix::fs::PermissionsExt, path::Path, sync::Arc};

use libp2p::identity::Keypair;
use network::{
    node::{self, Budgets, Multiaddr, NoTls, NodeError, NodeOptions},
    shared_blocks::SharedBlocks,
};
use rusqlite::Connection;
use souverain_tests::{
    child,
    loopback::{self, Trap},
    program::{CommandOutput, Sandbox},
    running::RunningAgent,
};

const PASSPHRASE: &str = "correct-horse-battery-staple";
const PASSWORD: &str = "Pg-s3cret-p4ssword";
const NAME: &str = "Wilhelmina-Quetzalcoatl";

struct SecretDetector {
    sandbox: Sandbox,
    secrets: Vec<String>,
}

impl SecretDetector {
    fn new() -> Self {
        let sandbox = Sandbox::new();
        let identity = fs::read_to_string(sandbox.home().join("identity.txt")).expect("reads");
        let key = identity
            .lines()
            .find(|line| line.starts_with("AGE-SECRET-KEY-"));
        let mut secrets = vec![key.expect("a key").to_owned()];
        secrets.extend([PASSPHRASE, PASSWORD].map(str::to_owned));
        Self { sandbox, secrets }
    }

    fn run(&self, args: &[&str]) -> CommandOutput {
        self.run_with(args, &[])
    }

    /// Runs the program with and without debug logging, and checks that the output contains no secrets.
    fn run_with(&self, args: &[&str], variables: &[(&str, &str)]) -> CommandOutput {
        let mut last = None;
        for verbose in [true, false] {
            let mut command = self.sandbox.command(args);
            if verbose {
                command.arg("-vvv");
            } else {
                command.env("SOUVERAIN_LOG", "trace");
            }
            command.envs(variables.iter().copied());
            let ran = CommandOutput::of(command.output().expect("runs"));
            for printed in [&ran.stdout, &ran.stderr] {
                for secret in &self.secrets {
                    assert!(
                        !printed.contains(secret),
                        "{args:?} says {secret}: {printed}"
                    );
                }
                // The test does not know the class keys. Hints may contain the prefix of a key.
                for part in printed.split("AGE-SECRET-KEY-").skip(1) {
                    let key = part.bytes().take_while(u8::is_ascii_alphanumeric).count();
                    assert!(key < 8, "{args:?} says a key: {printed}");
                }
            }
            last = Some(ran);
            if args[0] != "export" {
                break;
            }
        }
        last.expect("ran")
    }
}

fn make_database(path: &Path) {
    let database = Connection::open(path).expect("opens");
    let sql = format!("CREATE TABLE people (name TEXT); INSERT INTO people VALUES ('{NAME}')");
    database.execute_batch(&sql).expect("creates");
}

fn contains(haystack: &[u8], needle: &str) -> bool {
    haystack
        .windows(needle.len())
        .any(|part| part == needle.as_bytes())
}

fn assert_private(path: &Path) {
    let metadata = path.symlink_metadata().expect("metadata");
    let wanted = if metadata.is_dir() { 0o700 } else { 0o600 };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // A sled file that contains no values, in a private directory.
    if name.starts_with("snap.") {
        return;
    }
    let mode = metadata.permissions().mode() & 0o7777;
    assert_eq!(mode, wanted, "{} has mode {mode:o}", path.display());
    if metadata.is_dir() {
        for entry in fs::read_dir(path).expect("reads") {
            assert_private(&entry.expect("an entry").path());
        }
    }
}

#[test]
fn secrets_are_never_printed_published_or_readable() {
    let watched = SecretDetector::new();
    let sandbox = &watched.sandbox;
    make_database(&sandbox.path("people.sqlite"));
    fs::create_dir(sandbox.path("letters-to")).expect("creates");
    sandbox.write(&format!("letters-to/{NAME}.txt"), NAME.repeat(9));
    sandbox.write("passphrase", format!("{PASSPHRASE}\n"));
    let sources = ["sqlite:people.sqlite", "letters-to"];
    let mut cids = Vec::new();
    for extra in [
        &[][..],
        &["--mode", "erasable"],
        &["--passphrase-file", "passphrase"],
        &["--post-quantum"],
        &["--dry-run"],
    ] {
        let args: Vec<&str> = ["export"]
            .iter()
            .chain(&sources)
            .chain(extra)
            .copied()
            .collect();
        let ran = watched.run(&args);
        if extra.contains(&"--post-quantum") {
            continue;
        }
        let ran = ran.succeeded();
        assert!(!ran.stderr.is_empty(), "nothing is logged: {args:?}");
        cids.push(ran.stdout.trim().to_owned());
    }
    cids.pop();
    let with_passphrase = [("SOUVERAIN_PASSPHRASE", PASSPHRASE)];
    for cid in &cids {
        for args in [&["show", cid][..], &["verify", cid], &["diff", cid, cid]] {
            watched.run_with(args, &with_passphrase).succeeded();
            let _ = watched.run_with(args, &[("SOUVERAIN_PASSPHRASE", "wrong")]);
        }
        watched
            .run_with(&["import", cid, "--into", cid], &with_passphrase)
            .succeeded();
        let car = format!("{cid}.car");
        watched.run(&["car", "export", cid, &car]).succeeded();
        let published = fs::read(sandbox.path(&car)).expect("reads");
        for marker in [NAME, "people", "letters-to", "CREATE TABLE"] {
            assert!(!contains(&published, marker), "{marker} is published");
        }
    }
    failures(&watched, &cids[0]);
    assert_private(&sandbox.home());
}

#[test]
fn no_variable_logs_tls_secrets() {
    let source = Sandbox::new();
    source.write("text", "sealed");
    let root = source.ok(&["export", "text"]);
    source.ok(&["share", &root, "--with", "public"]);
    let server = RunningAgent::start(&source, &[]);
    for address in &server.addresses {
        let target = Sandbox::new();
        let secrets = target.path("secrets");
        let mut command = target.command(&["pull", &root, "--peer", address]);
        command.env("SSLKEYLOGFILE", &secrets);
        let ran = CommandOutput::of(command.output().expect("runs"));
        assert_eq!(ran.code, Some(0), "{ran:?}");
        assert!(!secrets.exists(), "{address}");
    }
    server.stop();
}

/// Runs itself as a child process with the variable, and uses the library there.
#[test]
fn no_variable_logs_tls_secrets_of_the_library() {
    const PEER: &str = "SOUVERAIN_TEST_PEER";
    let sandbox = Sandbox::new();
    if let Ok(peer) = std::env::var(PEER) {
        let runtime = tokio::runtime::Runtime::new().expect("threads");
        return runtime.block_on(connect_without_tls(&sandbox, &peer));
    }
    let server = RunningAgent::start(&sandbox, &[]);
    let secrets = sandbox.path("secrets");
    let mut command = child::command(std::env::current_exe().expect("a path"));
    command.args([
        "--exact",
        "secrets::no_variable_logs_tls_secrets_of_the_library",
    ]);
    command
        .env(PEER, server.tcp())
        .env("SSLKEYLOGFILE", &secrets);
    let ran = CommandOutput::of(command.output().expect("runs"));
    assert!(ran.stdout.contains(" 1 passed"), "{ran:#?}");
    assert!(!secrets.exists());
    server.stop();
}

async fn connect_without_tls(sandbox: &Sandbox, peer: &str) {
    let store = store::Store::open(&sandbox.home(), "test").expect("opens");
    let blocks = Arc::new(SharedBlocks::new(Arc::new(store)));
    let (key, options) = (Keypair::generate_ed25519(), NodeOptions::default());
    let budgets = Budgets::new(&options.rates);
    let started = node::start(&key, &options, &budgets, blocks, None, false).await;
    let (node, addresses, _) = started.expect("starts");
    assert!(addresses.iter().all(|at| at.to_string().contains("/tcp/")));

    let address: Multiaddr = peer.parse().expect("an address");
    let peer = node::peer_of(&address).expect("a peer id");
    // The request only serves to connect.
    let _ = node.ask_holder(peer, &[address], b"").await;
    assert_eq!(node.status().await.expect("runs").peers.len(), 1);
    let quic = format!("/ip4/127.0.0.1/udp/1/quic-v1/p2p/{peer}");
    let refused = options.peers_at(&[quic.parse().expect("an address")]);
    assert!(matches!(
        refused,
        Err(NodeError::QuicWithoutTls {
            cause: NoTls::KeyLog,
            ..
        })
    ));
}

#[test]
fn does_not_repeat_secrets_in_arguments() {
    let watched = SecretDetector::new();
    let sandbox = &watched.sandbox;
    let key = &watched.secrets[0];
    let data = &key["AGE-SECRET-KEY-1".len()..];
    let keys = [
        key.clone(),
        key.to_lowercase(),
        format!("AGE-SECRET-KEY-PQ-1{data}"),
        format!("AGE-PLUGIN-YUBIKEY-1{data}"),
        format!("-----BEGIN OPENSSH PRIVATE KEY-----\n{data}\n"),
        format!("PRIVATE+KEY+log+1a2b3c4d+{data}"),
    ];
    let hint = "put the key into a file with mode 0600 and pass the path";
    let refused = |args: &[&str], variables: &[(&str, &str)]| {
        for json in [&[][..], &["--json"]] {
            let ran = watched.run_with(&[args, json].concat(), variables);
            let printed = [ran.stdout.as_str(), &ran.stderr].concat();
            assert!(
                !printed.to_uppercase().contains(data),
                "{args:?}: {printed}"
            );
            assert!(ran.code == Some(2) && printed.contains(hint), "{ran:#?}");
        }
    };
    for key in &keys {
        let joined = [format!("-i{key}"), format!("--vkey={key}")];
        for args in [
            &["show", "bafybeig", "-i", key][..],
            &["show", "bafybeig", &joined[0]],
            &["log", "verify", &joined[1]],
            &["log", "verify", "--vkey", key],
            &["export", ".", "--to", key],
            &["verify", key],
            &["list", "--no-such-option", key],
            &[key],
        ] {
            refused(args, &[]);
        }
        refused(&["list"], &[("SOUVERAIN_HOME", key)]);
        refused(&["list"], &[("SOUVERAIN_LOG", key)]);
    }
    let trap = Trap::start();
    let url = format!("postgres://me:{PASSWORD}@{}/shop", trap.address);
    for args in [
        &["show", &url][..],
        &["show", &format!("--sample={url}")],
        &["log", "verify", &url],
        &["log", "show", "--origin", &url],
        &["verify", &url],
        &["list", &url],
        &[&url],
    ] {
        for json in [&[][..], &["--json"]] {
            let ran = watched.run(&[args, json].concat());
            assert!(matches!(ran.code, Some(1..=3)), "{args:?}: {ran:#?}");
        }
    }
    trap.assert_unused();
    // The log does not contain any of them.
    let shown = sandbox.ok(&["log", "show", "--details"]);
    assert!(
        !shown.contains(PASSWORD) && !shown.contains(data),
        "{shown}"
    );
}

/// Takes longer than five seconds because it runs the program more than a hundred times.
#[test]
fn does_not_repeat_passwords_in_malformed_database_urls() {
    let watched = SecretDetector::new();
    let sandbox = &watched.sandbox;
    sandbox.write("text", "sealed");
    let cid = sandbox.ok(&["export", "text"]);
    // A parser can take the user for the host, and can fall back to the default host or port.
    let (me, db) = (Ipv4Addr::LOCALHOST, loopback::closed());
    let (host, port) = (db.ip().to_string(), db.port().to_string());
    let defaults = [("PGHOST", host.as_str()), ("PGPORT", &port)];
    for address in [
        format!("host={host} user=me password={PASSWORD}"),
        format!("host={host} password = '{PASSWORD}'"),
        format!("Server={host};Pwd={PASSWORD};"),
        format!("jdbc:postgresql://{db}/shop?user=me&password={PASSWORD}"),
        format!("postgres:{me}:{PASSWORD}@{db}/shop"),
        format!("postgres:/{me}:{PASSWORD}@{db}/shop"),
        format!("postgres//{me}:{PASSWORD}@{db}/shop"),
        format!("POSTGRES://{me}:{PASSWORD}@{db}/shop"),
        format!("postgres:{PASSWORD}"),
        format!("//{me}:{PASSWORD}@{db}/shop"),
        format!("{me}:{PASSWORD}@{db}/shop"),
        format!("{me}:\"\\{PASSWORD}\"@{db}/shop"),
        format!("postgres://{me}:{PASSWORD}"),
        format!("postgres://{me}:{PASSWORD}/shop"),
        format!("postgres://{me}:{PASSWORD}?@{host}:x/shop"),
        format!("postgres://{me}:/{PASSWORD}@{host}:x/shop"),
        format!("postgresql://{me}:{PASSWORD}@[bad"),
        format!("postgres://{me}%3A{PASSWORD}%40{host}:x/shop"),
        format!("postgres%3A%2F%2F{me}%3A{PASSWORD}%40{host}%2Fshop"),
    ] {
        let file = format!("{address}/x.car");
        for args in [
            &["export", &address][..],
            &["import", &cid, "--into", &address],
            &["import", &cid, &format!("--into={address}"), "--json"],
            &["migrate", &cid, "--into", &address],
            &["log", "verify", &address],
            &["car", "export", &cid, &file],
            &["get", &cid, &address, "--no-such-option"],
        ] {
            let ran = watched.run_with(args, &defaults);
            assert!(matches!(ran.code, Some(1..=3)), "{args:?}: {ran:#?}");
        }
    }
    let recorded = sandbox.ok(&["log", "show", "--details"]);
    assert!(!recorded.contains(PASSWORD), "{recorded}");
}

#[test]
fn does_not_repeat_secrets_passed_as_file_names() {
    let watched = SecretDetector::new();
    let sandbox = &watched.sandbox;
    sandbox.write("text", "sealed");
    let cid = sandbox.ok(&["export", "text"]);
    let trap = Trap::start();
    let url = format!("https://{}", trap.address);
    let peer = format!("/ip4/127.0.0.1/tcp/{}", trap.address.port());
    let kubo = ["--backend", &format!("kubo={url}")];
    let service = ["pin", "service", "add", "s", &url];
    for (option, args) in [
        ("--passphrase-file", &["export", "text"][..]),
        ("--passphrase-file", &["show", &cid]),
        ("--identity", &["show", &cid]),
        ("--identity", &["import", &cid, "--into", "copy"]),
        ("--recovery-file", &["log", "key", "recover", "--from", "1"]),
        ("--swarm-key", &["agent", "run"]),
        ("--swarm-key", &["pull", &cid, "--peer", &peer]),
        ("--kubo-auth", &["export", "text", kubo[0], kubo[1]]),
        ("--token-file", &service),
    ] {
        for json in [&[][..], &["--json"]] {
            let ran = watched.run(&[args, &[option, PASSPHRASE], json].concat());
            let output = [ran.stdout.as_str(), &ran.stderr].concat();
            let expected = format!("the file given with `{option}` does not exist");
            assert!(
                ran.code == Some(1) && output.contains(&expected),
                "{args:?}: {ran:#?}"
            );
        }
    }
    trap.assert_unused();
    let recorded = sandbox.ok(&["log", "show", "--details"]);
    assert!(!recorded.contains(PASSPHRASE), "{recorded}");
}

#[test]
fn does_not_repeat_misplaced_passphrases() {
    let watched = SecretDetector::new();
    let sandbox = &watched.sandbox;
    sandbox.write("text", "sealed");
    let cid = sandbox.ok(&["export", "text"]);
    let joined = format!("--passphrase={PASSPHRASE}");
    for (args, code, named) in [
        (&["export", "text", &joined][..], 2, "`--passphrase`"),
        (
            &["export", "text", "--passphrase", PASSPHRASE],
            2,
            "`--passphrase`",
        ),
        (
            &["show", &cid, "--passphrase", PASSPHRASE],
            2,
            "`--passphrase`",
        ),
        (&["export", "text", "--to", PASSPHRASE], 2, "RECIPIENT"),
        (&["recipients", "add", &cid, PASSPHRASE], 2, "RECIPIENT"),
        (&["show", PASSPHRASE], 1, "the snapshot argument"),
        (&["show", &cid, PASSPHRASE], 2, "unexpected argument"),
        (
            &["import", PASSPHRASE, "--into", "copy"],
            1,
            "the snapshot argument",
        ),
        (&["share", PASSPHRASE, "--with", "public"], 2, "CID"),
    ] {
        for json in [&[][..], &["--json"]] {
            let ran = watched.run(&[args, json].concat());
            let output = [ran.stdout.as_str(), &ran.stderr].concat();
            assert!(
                ran.code == Some(code) && output.contains(named),
                "{args:?}: {ran:#?}"
            );
        }
    }
    // A mistyped file name may be repeated.
    for args in [
        &["export", "--passphrase", "./txet"][..],
        &["export", "text", "--to", "./txet"],
        &["show", "./txet"],
        &["import", "txet.car", "--into", "copy"],
    ] {
        let ran = watched.run_with(args, &[("SOUVERAIN_PASSPHRASE", PASSPHRASE)]);
        assert!(
            matches!(ran.code, Some(1 | 2)) && ran.stderr.contains("txet"),
            "{ran:#?}"
        );
    }
    let recorded = sandbox.ok(&["log", "show", "--details"]);
    assert!(!recorded.contains(PASSPHRASE), "{recorded}");
}

fn failures(watched: &SecretDetector, cid: &str) {
    let identity = fs::read(watched.sandbox.home().join("identity.txt")).expect("reads");
    let mut broken = identity.clone();
    broken.extend_from_slice(b"AGE-SECRET-KEY-1BROKEN\n");
    watched.sandbox.write("broken", broken);
    watched
        .sandbox
        .write("cut", &identity[..identity.len() - 5]);
    let closed = loopback::closed();
    let url = format!("postgres://me:{PASSWORD}@{closed}/shop");
    let other = format!("postgres://{closed}/shop?user=me&password={PASSWORD}");
    let malformed = format!("postgres://me:{PASSWORD}@127.0.0.1:port/shop");
    let key = watched.secrets[0].clone();
    let cases: &[&[&str]] = &[
        &["import", cid, "--into", "t", "-i", "broken"],
        &["import", cid, "--into", "t", "-i", "cut"],
        &["show", cid, "-i", "broken"],
        &["export", &url],
        &["export", &other],
        &["export", &malformed],
        &["import", cid, "--source", "people", "--into", &url],
        &["import", cid, "--source", "people", "--into", &other],
        &["import", cid, "--source", "people", "--into", &malformed],
        &["export", "letters-to", "--to", &key],
        &["recipients", "add", cid, &key],
        &["export", "letters-to", "--to", "broken"],
    ];
    for args in cases {
        let ran = watched.run_with(args, &[("PGPASSWORD", PASSWORD)]);
        assert!(matches!(ran.code, Some(1..=3)), "{args:?}: {ran:#?}");
    }
}
