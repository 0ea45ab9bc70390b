//! Migrations between running nodes: data is restored while it arrives, then compared, and the result is signed.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    time::{Duration, Instant},
};

use serde_json::Value;
use souverain_tests::{
    child,
    loopback::SocketTrap,
    program::{Sandbox, noise, of_type, tree},
    running::RunningAgent,
};

/// A home with an exported directory, file and database, and its running agent.
struct Source {
    home: Sandbox,
    root: String,
    agent: RunningAgent,
}

impl Source {
    fn new() -> Self {
        let home = Sandbox::new();
        home.write("files/deep/noise", noise(5, 3 << 20));
        home.write("files/text", "text");
        std::os::unix::fs::symlink("text", home.path("files/link")).expect("links");
        home.write("alone.bin", noise(6, 700_000));
        database(&home.path("shop.sqlite"));
        let sources = ["files", "alone.bin", "sqlite:shop.sqlite"];
        let root = home.ok(&[&["export"], &sources[..]].concat());
        home.ok(&["share", &root, "--with", "public"]);
        let agent = RunningAgent::start(&home, &[]);
        Self { home, root, agent }
    }

    fn identity(&self) -> String {
        let path = self.home.home().join("identity.txt");
        path.to_str().expect("UTF-8").to_owned()
    }

    fn args<'a>(&'a self, verb: &'a str, identity: &'a str) -> Vec<&'a str> {
        let peer = self.agent.tcp();
        vec![verb, &self.root, "--peer", peer, "--identity", identity]
    }
}

fn database(path: &std::path::Path) {
    let database = rusqlite::Connection::open(path).expect("opens");
    let sql = "CREATE TABLE orders (id INTEGER PRIMARY KEY, what TEXT);
        CREATE TABLE \"empty one\" (a, b);
        CREATE INDEX by_what ON orders (what);
        WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000)
        INSERT INTO orders SELECT i, hex(i * 7919) || printf('%.*c', i % 90, 'x') FROM n;";
    database.execute_batch(sql).expect("runs");
}

fn rows(path: &std::path::Path) -> Vec<(i64, String)> {
    let database = rusqlite::Connection::open(path).expect("opens");
    let mut statement = database
        .prepare("SELECT id, what FROM orders ORDER BY id")
        .expect("SQL");
    let rows = statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?)));
    rows.expect("runs").collect::<Result<_, _>>().expect("rows")
}

#[test]
fn migrates_everything_and_states_that_both_sides_are_equal() {
    let source = Source::new();
    let target = Sandbox::new();
    let identity = source.identity();
    let mut args = source.args("migrate", &identity);
    args.extend(["--into", "back"]);

    let would = target
        .run(&[&args[..], &["--dry-run", "--json"]].concat())
        .succeeded();
    assert_eq!(of_type(&would.objects(), "would_restore").len(), 6);
    assert!(!target.path("back").exists());
    assert!(
        target.snapshot_cids().is_empty(),
        "only what describes it was fetched"
    );

    args.extend(["--statement", "statement"]);
    let done = target
        .run(&[&args[..], &["--json"]].concat())
        .succeeded()
        .objects();
    let migrated = &of_type(&done, "migrated")[0];
    assert_eq!(migrated["same"], true, "{migrated}");
    assert_eq!(of_type(&done, "restored").len(), 6);
    assert_eq!(
        tree(&target.path("back/files")),
        tree(&source.home.path("files"))
    );
    let alone = target.path("back/alone.bin");
    assert_eq!(
        fs::read(alone.join("alone.bin")).expect("reads"),
        noise(6, 700_000)
    );
    let database = rows(&target.path("back/shop.sqlite"));
    assert_eq!(database, rows(&source.home.path("shop.sqlite")));
    assert_eq!(
        target.snapshot_cids(),
        std::slice::from_ref(&source.root),
        "the snapshot is kept whole"
    );
    target.ok(&["verify", &source.root, "--keyless"]);

    let statement = target.read("statement");
    assert_eq!(migrated["statement"], statement);
    let stated = Sandbox::empty().run(&[
        "verify",
        "--json",
        target.path("statement").to_str().expect("UTF-8"),
    ]);
    let stated = &stated.succeeded().objects()[0];
    assert_eq!(
        (&stated["cid"], &stated["streams"]),
        (&source.root.clone().into(), &6.into())
    );
    target.write(
        "forged",
        statement.replace("\"rows\":20000", "\"rows\":20001"),
    );
    target.run(&["verify", "forged"]).failed(3, "is invalid");
    source.agent.stop();
}

#[test]
fn go_verifies_the_signed_statement() {
    let source = Source::new();
    let target = Sandbox::new();
    let identity = source.identity();
    let mut args = source.args("migrate", &identity);
    args.extend(["--source", "alone.bin", "--into", "back"]);
    let note = target.run(&args).succeeded().stdout;
    target.write("note", &note);
    let output = child::command(souverain_tests::tools::go("note").join("note"))
        .arg(target.path("note"))
        .output()
        .expect("runs");
    assert!(output.status.success(), "{output:?}");
    let verified = String::from_utf8_lossy(&output.stdout);
    assert!(
        verified.starts_with("souverain migration 1\n"),
        "{verified}"
    );
    source.agent.stop();
}

#[test]
fn migrates_blocks_of_the_home_offline() {
    let source = Source::new();
    let identity = source.identity();
    let car = source.home.path("all.car");
    let car = car.to_str().expect("UTF-8");
    source.home.ok(&["car", "export", &source.root, car]);

    let target = Sandbox::new();
    let mut args = vec!["migrate", &source.root, "-i", &identity, "--into", "back"];
    target
        .run(&args)
        .failed(2, &format!("{} is not in this home", source.root));
    target.ok(&["car", "import", car]);
    // A private directory stays private. `migrate` does not report this as a difference.
    let private = target.path("back/files");
    fs::create_dir_all(&private).expect("creates");
    fs::set_permissions(&private, fs::Permissions::from_mode(0o700)).expect("changes");
    let statement = target.run(&args).succeeded().stdout;
    let mode = fs::metadata(&private)
        .expect("is there")
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o700);
    assert_eq!(
        tree(&target.path("back/files")),
        tree(&source.home.path("files"))
    );
    target.write("statement", statement);
    let stated = target.ok(&["verify", "statement"]);
    assert!(stated.ends_with("all equal the snapshot"), "{stated}");

    // Only missing blocks are fetched: here, everything except the files.
    let partial = Sandbox::new();
    let mut pull = source.args("pull", &identity);
    pull.extend(["--stream", "files"]);
    partial.ok(&pull);
    partial.run(&args).failed(2, "no peer or gateway is given");
    assert!(!partial.path("back").exists());
    args.extend(["--peer", source.agent.tcp(), "--json"]);
    let done = partial.run(&args).succeeded().objects();
    let pulled = of_type(&done, "migrated")[0]["bytes_pulled"].as_u64();
    assert!(pulled.is_some_and(|bytes| bytes < 2 << 20), "{pulled:?}");
    source.agent.stop();
}

#[test]
fn pulls_parts_within_the_download_limit() {
    let source = Source::new();
    let identity = source.identity();
    let limit = ["--limit-download", "1MiB"];
    // The directory has 3 MiB of noise. The initial burst and one block are not delayed.
    let least = Duration::from_millis(1500);
    let run = |target: &Sandbox, args: &[&str]| {
        let began = Instant::now();
        target.ok(args);
        assert!(began.elapsed() >= least, "{args:?}: {:?}", began.elapsed());
    };
    let mut pull = source.args("pull", &identity);
    pull.extend(["--stream", "files"]);
    let mut migrate = source.args("migrate", &identity);
    migrate.extend(["--source", "files", "--into", "back"]);

    run(&Sandbox::new(), &[&pull[..], &limit].concat());
    run(&Sandbox::new(), &[&migrate[..], &limit].concat());
    let target = Sandbox::new();
    let agent = RunningAgent::start(&target, &limit);
    target
        .run(&[&pull[..], &limit].concat())
        .failed(2, "cannot use `--limit-download`");
    run(&target, &pull);
    agent.stop();
    source.agent.stop();
}

#[test]
fn pulls_one_table_for_a_later_import() {
    let source = Source::new();
    let target = Sandbox::new();
    let identity = source.identity();
    let mut args = source.args("pull", &identity);
    args.extend(["--stream", "orders", "--json"]);
    let pulled = target.run(&args).succeeded().objects().remove(0);
    let bytes = pulled["bytes"].as_u64().expect("a number");
    assert!((1..1 << 20).contains(&bytes), "{bytes} of more than 3 MiB");
    let is_partial = || target.run(&["list", "--json"]).objects()[0]["partial"] == true;
    assert!(is_partial());
    target.ok(&["prune", "--leftovers"]);
    let import = [
        "import",
        &source.root,
        "--identity",
        &identity,
        "--stream",
        "orders",
    ];
    target.ok(&[&import[..], &["--into", "sqlite:one.sqlite"]].concat());
    assert_eq!(
        rows(&target.path("one.sqlite")),
        rows(&source.home.path("shop.sqlite"))
    );
    let files = [
        "import",
        &source.root,
        "--identity",
        &identity,
        "--stream",
        "files",
    ];
    target
        .run(&[&files[..], &["--into", "files"]].concat())
        .failed(3, "the block is missing");
    assert!(!target.path("files").exists());
    let rest = format!("`souverain pull {}` fetches the rest", source.root);
    target
        .run(&[&files[..], &["--into", "files"]].concat())
        .failed(3, &rest);
    target
        .run(&["verify", &source.root, "--keyless"])
        .failed(3, &rest);
    target.ok(&["pull", &source.root, "--peer", source.agent.tcp()]);
    assert!(!is_partial());
    target.ok(&["verify", &source.root, "--keyless"]);
    source.agent.stop();
}

#[test]
fn running_agent_migrates_from_its_own_peers() {
    let source = Source::new();
    let target = Sandbox::new();
    target
        .run(&["pull", &source.root])
        .failed(2, "no peer or gateway is given");
    let agent = RunningAgent::start(&target, &["--peer", source.agent.tcp()]);
    let identity = source.identity();
    let migrate = [
        "migrate",
        &source.root,
        "--identity",
        &identity,
        "--into",
        "back",
    ];
    target.ok(&migrate);
    assert_eq!(
        tree(&target.path("back/files")),
        tree(&source.home.path("files"))
    );
    assert_eq!(target.snapshot_cids(), std::slice::from_ref(&source.root));
    agent.stop();
    source.agent.stop();
}

#[test]
fn dht_finds_only_public_snapshots() {
    let (meeting, seeker) = (Sandbox::new(), Sandbox::new());
    let meeting = RunningAgent::start(&meeting, &[]);
    let source = Sandbox::new();
    source.write("one", "public");
    source.write("two", "secret");
    let public = source.ok(&["export", "one"]);
    let secret = source.ok(&["export", "two"]);
    source.ok(&["share", &public, "--with", "public"]);
    let server = RunningAgent::start(&source, &["--peer", meeting.tcp()]);
    let client = RunningAgent::start(&seeker, &["--peer", meeting.tcp()]);
    let provided = |home: &Sandbox| {
        let status = home.objects(&["agent", "status", "--json"]).remove(0);
        status["provided"].as_u64().expect("a number")
    };
    assert_eq!((provided(&source), provided(&seeker)), (1, 0));

    // The nodes need some time to find each other.
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(30);
    while seeker.run(&["pull", &public]).code != Some(0) {
        assert!(std::time::Instant::now() < deadline, "it is not found");
    }
    let peer = server.tcp().rsplit('/').next().expect("an id");
    source.ok(&["share", &secret, "--with", "public"]);
    source.ok(&["share", &secret, "--without", "public"]);
    assert_eq!(provided(&source), 1);
    seeker
        .run(&["pull", &secret])
        .failed(1, &format!("provides block {secret}"));
    source.ok(&["share", &secret, "--with", "public"]);
    let pulled = seeker
        .run(&["pull", &secret, "--json"])
        .succeeded()
        .objects()
        .remove(0);
    let from: Vec<&Value> = pulled["peers"].as_array().expect("a list").iter().collect();
    assert!(from.iter().any(|share| share["peer"] == peer), "{pulled}");
    for agent in [client, server, meeting] {
        agent.stop();
    }
}

#[test]
fn rejects_unsuitable_target_before_fetching_data() {
    let source = Source::new();
    let target = Sandbox::new();
    target.write("back/files/mine", "mine");
    let identity = source.identity();
    let mut args = source.args("migrate", &identity);
    args.extend(["--into", "back"]);
    target
        .run(&args)
        .failed(1, "not empty")
        .failed(1, "or add files to it with `souverain import --merge`");
    let replace = |args: &[&str], yes: &[&str]| target.run(&[args, &["--replace"], yes].concat());
    replace(&args, &[]).failed(1, "would delete 1 file (4 B) in ");
    args[7] = "home";
    replace(&args, &["--yes"]).failed(1, "is the home of a node");
    assert!(target.path("back/files/mine").exists());
    let socket = SocketTrap::at(&target.path("socket"));
    args[7] = "socket";
    target.run(&args).failed(1, "");
    socket.assert_unused();
    let target_packs = target.home().join("packs");
    let size: u64 = fs::read_dir(target_packs)
        .expect("reads")
        .map(|entry| {
            entry
                .and_then(|entry| entry.metadata())
                .map_or(0, |m| m.len())
        })
        .sum();
    assert!(size < 100_000, "{size} bytes were fetched");
    source.agent.stop();
}
