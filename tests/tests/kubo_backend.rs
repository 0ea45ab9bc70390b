//! Kubo as a back end: publishes snapshots there, pins them, recovers them without this program, and pulls them back.

use std::{
    fs,
    os::unix::fs::{FileExt, PermissionsExt},
    path::Path,
    sync::Arc,
};

use serde_json::Value;
use souverain_tests::{
    child,
    kubo::Kubo,
    loopback::{self, Trap},
    packs::{self, BlockLocation},
    program::{CommandOutput, Sandbox, noise, note, tree},
    relay::{Break, Direction, Relay},
};

/// RPC calls that a restricted Kubo user needs.
const CALLS: &[&str] = &[
    "/api/v0/version",
    "/api/v0/block/stat",
    "/api/v0/dag/export",
    "/api/v0/dag/import",
    "/api/v0/pin/add",
    "/api/v0/pin/ls",
    "/api/v0/pin/rm",
];

/// Creates a home, and a directory with data that cannot be compressed.
fn source(seed: u64, mib: usize) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("tree/noise", noise(seed, mib << 20));
    sandbox.write("tree/note", "a note");
    sandbox
}

fn at(kubo: &Kubo) -> String {
    format!("kubo={}", kubo.api())
}

fn peer(sandbox: &Sandbox) -> String {
    let home = snapshot::home::Home::open(&sandbox.home()).expect("opens");
    home.peer_id().to_string()
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

fn answer(ran: CommandOutput) -> Value {
    let objects = ran.succeeded().objects();
    objects.last().expect("an object").clone()
}

#[test]
fn publishes_to_kubo_and_reads_back() {
    let kubo = Kubo::start();
    let source = source(1, 24);
    let backend = at(&kubo);
    let root = source.ok(&["export", "tree", "--backend", &backend]);
    assert_eq!(source.snapshot_cids(), [root.as_str()]);
    let pins = kubo.ok(&["pin", "ls", "--names", "--type=recursive"]);
    let name = format!("souverain/{}", peer(&source));
    let pinned = |line: &str| line == format!("{root} recursive {name}");
    assert!(pins.lines().any(pinned), "{pins}");

    // Recover the data without this program, with Kubo, `age` and `zstd`.
    let folder = source.path("folder");
    kubo.ok(&["--offline", "get", "-o", text(&folder), &root]);
    source.ok(&["get", &root, "ours"]);
    assert_eq!(tree(&folder), tree(&source.path("ours")));
    let manifest = format!("{root}/manifest.age");
    let sealed = kubo.run(&["--offline", "cat", &manifest]);
    assert_eq!(
        sealed.stdout,
        fs::read(source.path("ours/manifest.age")).expect("reads")
    );
    let run = |command: &str| {
        let ran = child::command("sh")
            .args(["-ec", command])
            .current_dir(&folder)
            .output();
        let ran = ran.expect("runs");
        assert!(ran.status.success(), "{command}: {ran:?}");
    };
    let identity = source.home().join("identity.txt");
    run(&format!("sh recover.sh {} ../out", text(&identity)));
    run("mkdir ../back && cat ../out/*.tar | tar -x -i -C ../back");
    assert_eq!(tree(&source.path("back")), tree(&source.path("tree")));

    // Pull the snapshot back through the Unix socket.
    let target = Sandbox::new();
    let socket = format!("kubo=unix:{}", text(&kubo.socket()));
    let pulled = answer(target.run(&["pull", &root, "--backend", &socket, "--json"]));
    assert!(pulled["blocks"].as_u64() > Some(24), "{pulled}");
    assert_eq!(target.snapshot_cids(), [root.as_str()]);
    target.ok(&["verify", &root, "--keyless"]);
    target.ok(&[
        "import",
        &root,
        "--into",
        "back",
        "--identity",
        text(&identity),
    ]);
    assert_eq!(tree(&target.path("back")), tree(&source.path("tree")));
    let again = answer(target.run(&["pull", &root, "--backend", &socket, "--json"]));
    assert_eq!(again["blocks"], 0, "{again}");

    // A snapshot that is already pinned is not sent again, even from another home.
    for home in [&source, &target] {
        let again = answer(home.run(&["pin", "add", &root, "--backend", &socket, "--json"]));
        assert_eq!(
            (&again["was_pinned"], &again["blocks"]),
            (&Value::Bool(true), &0.into())
        );
    }
    let logged = answer(source.run(&["log", "show", "--details", "--json"]));
    let details = &logged["details"];
    assert!(details["at"].is_string() && details["at"] == details["holder"]);
    assert!(
        source
            .ok(&["pin", "list", "--backend", &backend])
            .starts_with(&root)
    );
    assert_eq!(target.ok(&["pin", "list", "--backend", &backend]), "");
    let remove = ["pin", "remove", &root, "--backend", &backend];
    target.run(&remove).failed(1, "has not pinned");
    assert_eq!(source.ok(&remove), root);
    source.run(&remove).failed(1, "has not pinned");
    let pins = kubo.ok(&["pin", "ls", "--type=recursive"]);
    assert!(!pins.contains(&root), "{pins}");
    // Kubo still has the blocks, so only the pin is missing.
    let again = answer(source.run(&["pin", "add", &root, "--backend", &backend, "--json"]));
    assert_eq!(again["blocks"], 0, "{again}");
}

#[test]
fn sends_only_changed_blocks_of_later_snapshots() {
    let kubo = Kubo::start();
    let source = source(2, 24);
    let backend = at(&kubo);
    let export = ["export", "tree", "--backend", &backend, "--json"];
    let first = answer(source.run(&export));
    assert!(first["bytes"].as_u64() > Some(24 << 20), "{first}");
    source.write("tree/note", "another note");
    let second = answer(source.run(&export));
    assert_ne!(first["cid"], second["cid"]);
    assert!(second["bytes"].as_u64() < Some(1 << 20), "{second}");
    let root = second["cid"].as_str().expect("a CID");
    kubo.ok(&["--offline", "dag", "stat", "--progress=false", root]);
    assert_eq!(
        source
            .ok(&["pin", "list", "--backend", &backend])
            .lines()
            .count(),
        2
    );
}

#[test]
fn sends_the_rest_after_a_restart_of_kubo() {
    const SIZE: u64 = 96 << 20;
    // Kubo writes received blocks every 4 MiB instead of every 100 MiB, so that a small test shows which blocks it
    // keeps.
    let kubo = Arc::new(Kubo::configured(&[("Import.BatchMaxSize", "4194304")]));
    let source = source(3, 96);
    let killed = kubo.clone();
    let relay = Relay::breaking(
        kubo.api_socket(),
        Some(Break {
            way: Direction::Up,
            // Leave enough margin for data that is still in socket buffers and in the current batch of Kubo.
            after: SIZE / 4 * 3,
            what: Box::new(move || killed.kill()),
        }),
    );
    let backend = format!("kubo=http://{}", relay.address);
    let broken = source.run(&["export", "tree", "--backend", &backend]);
    let root = source.snapshot_cids().remove(0);
    assert_eq!(broken.stdout.trim_end(), root, "it is stored in the home");
    let broken = broken.failed(1, "pin add");
    note(&broken.stderr);
    source
        .run(&["pin", "add", &root, "--backend", &backend])
        .failed(1, "Kubo");

    kubo.restart();
    assert_eq!(source.ok(&["pin", "list", "--backend", &at(&kubo)]), "");
    let rest = answer(source.run(&["pin", "add", &root, "--backend", &at(&kubo), "--json"]));
    let sent = rest["bytes"].as_u64().expect("a number");
    note(format_args!(
        "{sent} bytes of {SIZE} after it was killed on the way"
    ));
    assert!((1..SIZE * 3 / 4).contains(&sent), "{rest}");
    kubo.ok(&["--offline", "dag", "stat", "--progress=false", &root]);
    assert!(kubo.ok(&["pin", "ls", "--type=recursive"]).contains(&root));
}

#[test]
#[ignore = "long: moves much data through Kubo"]
fn continues_an_interrupted_read_from_kubo() {
    const SIZE: u64 = 150 << 20;
    let kubo = Kubo::start();
    let source = source(4, 150);
    let root = source.ok(&["export", "tree", "--backend", &at(&kubo)]);
    let relay = Relay::breaking(
        kubo.api_socket(),
        Some(Break {
            way: Direction::Down,
            after: SIZE * 2 / 3,
            what: Box::new(|| {}),
        }),
    );
    let target = Sandbox::new();
    let through = format!("kubo=http://{}", relay.address);
    let pull = ["pull", &root, "--backend", &through, "--json"];
    let broken = target.run(&["pull", &root, "--backend", &through]);
    broken.failed(1, "lost the connection to Kubo during dag/export");
    assert_eq!(target.snapshot_cids(), Vec::<String>::new());
    let before = relay.counted(Direction::Down);
    let rest = answer(target.run(&pull));
    let came = relay.counted(Direction::Down) - before;
    note(format_args!(
        "{came} bytes of {SIZE} after it broke at two thirds"
    ));
    assert!(came < SIZE * 2 / 3, "{rest}");
    assert_eq!(target.snapshot_cids(), [root.as_str()]);
    target.ok(&["verify", &root, "--keyless"]);
}

#[test]
fn can_be_interrupted_while_waiting_for_kubo() {
    let kubo = Arc::new(Kubo::start());
    let source = source(10, 48);
    let root = source.ok(&["export", "tree"]);
    // Kubo hangs immediately, or in the middle of the CAR.
    for after in [0, 24 << 20] {
        let hung = kubo.clone();
        let what = Box::new(move || hung.signal("-STOP"));
        let way = Direction::Up;
        let relay = Relay::hanging(kubo.api_socket(), Break { way, after, what });
        let backend = format!("kubo=http://{}", relay.address);
        let child = source.spawn(&["pin", "add", &root, "--backend", &backend]);
        while !relay.is_broken() {
            std::thread::sleep(std::time::Duration::from_millis(5));
        }
        let id = child.id().to_string();
        let sent = child::command("kill").args(["-INT", &id]).status();
        assert!(sent.expect("runs").success());
        let ran = CommandOutput::of(child.wait_with_output().expect("ends"));
        ran.failed(1, "interrupted");
        kubo.signal("-CONT");
    }
    source.ok(&["pin", "add", &root, "--backend", &at(&kubo)]);
}

#[test]
fn reports_blocks_that_kubo_lacks() {
    let kubo = Kubo::start();
    let source = source(5, 4);
    let root = source.ok(&["export", "tree"]);
    let target = Sandbox::new();
    let pull = ["pull", &root, "--backend", &at(&kubo)];
    target.run(&pull).failed(1, "does not have all blocks of");
    // This Kubo has only the root block.
    let car = source.path("root.car");
    source.ok(&["car", "export", &root, text(&car)]);
    let block = source.path("block");
    let sandbox = Kubo::start();
    sandbox.ok(&["dag", "import", "--pin-roots=false", text(&car)]);
    fs::write(&block, sandbox.run(&["block", "get", &root]).stdout).expect("writes");
    let put = [
        "block",
        "put",
        "--cid-codec=dag-pb",
        "--allow-big-block",
        text(&block),
    ];
    assert_eq!(kubo.ok(&put), root);
    target.run(&pull).failed(1, "does not have all blocks of");
    assert_eq!(target.snapshot_cids(), Vec::<String>::new());
}

/// The sender checks only the checksums of the store, so Kubo must check the CIDs.
#[test]
fn does_not_send_damaged_blocks_to_kubo() {
    let kubo = Kubo::start();
    let source = source(7, 4);
    let root = source.ok(&["export", "tree"]);
    let flip = |file: &Path, at: u64| {
        let file = fs::File::options().read(true).write(true).open(file);
        let file = file.expect("opens");
        let mut byte = [0];
        file.read_exact_at(&mut byte, at).expect("reads");
        file.write_all_at(&[byte[0] ^ 1], at).expect("writes");
    };
    let segment = |place: &BlockLocation| place.len > 1 << 18;

    let car = source.path("all.car");
    source.ok(&["car", "export", &root, text(&car)]);
    let place = packs::blocks_in_car(&car).into_iter().find(segment);
    let place = place.expect("a segment");
    flip(&car, place.offset + place.len / 2);
    let import = kubo.run(&["dag", "import", "--pin-roots=false", text(&car)]);
    let printed = String::from_utf8_lossy(&import.stderr).into_owned();
    assert!(
        !import.status.success() && printed.contains("mismatch"),
        "{printed}"
    );

    let packed = packs::blocks(&source.home()).into_iter();
    let packed = packed
        .filter(|other| other.cid == place.cid)
        .collect::<Vec<_>>();
    assert_eq!(packed.len(), 1);
    flip(&packed[0].pack, packed[0].offset);
    let damaged = source.run(&["pin", "add", &root, "--backend", &at(&kubo)]);
    damaged.failed(3, "does not match its CID");
    assert!(!kubo.ok(&["pin", "ls", "--type=recursive"]).contains(&root));
    let known = ["--offline", "block", "stat", &place.cid.to_string()];
    assert!(!kubo.run(&known).status.success());
}

#[test]
fn reads_kubo_credentials_from_file_or_environment() {
    let source = source(6, 1);
    let root = source.ok(&["export", "tree"]);
    for secret in ["bearer:t0ken-of-mine", "basic:me:pass:word-of-mine"] {
        let kubo = Kubo::guarded(secret, CALLS);
        let backend = at(&kubo);
        let add = ["pin", "add", &root, "--backend", &backend];
        source
            .run(&add)
            .failed(1, "denies access to version (HTTP status 403)");
        let wrong = source.run_with(&[("SOUVERAIN_KUBO_AUTH", "bearer:wr0ng")], &add);
        let wrong = wrong.failed(1, "API.Authorizations");
        assert!(!wrong.stderr.contains("wr0ng"), "{wrong:?}");
        let odd = source.run_with(&[("SOUVERAIN_KUBO_AUTH", "digest:0dd")], &add);
        let odd = odd.failed(1, "cannot use the Kubo credentials in SOUVERAIN_KUBO_AUTH");
        assert!(!odd.stderr.contains("0dd"), "{odd:?}");

        let file = source.path("auth");
        fs::write(&file, format!("{secret}\n")).expect("writes");
        let by_file = [&add[..], &["--kubo-auth", text(&file)]].concat();
        let mode = |mode| fs::set_permissions(&file, PermissionsExt::from_mode(mode));
        mode(0o644).expect("opens up");
        let open = source.run(&by_file).failed(1, "other users can access");
        open.assert_stderr_has("chmod 600");
        mode(0o600).expect("restricts");
        assert_eq!(source.ok(&by_file), root);
        let environment = [("SOUVERAIN_KUBO_AUTH", secret)];
        let list = ["pin", "list", "--backend", &backend, "-vv"];
        let listed = source.run_with(&environment, &list).succeeded();
        assert!(listed.stdout.starts_with(&root), "{listed:?}");
        for part in ["t0ken-of-mine", "word-of-mine"] {
            assert!(!listed.stderr.contains(part), "{listed:?}");
        }
        let target = Sandbox::new();
        let pull = ["pull", &root, "--backend", &backend];
        let pulled = target.run_with(&environment, &pull).succeeded();
        assert_eq!(pulled.stdout.trim(), root);
        let remove = ["pin", "remove", &root, "--backend", &backend];
        let removed = source.run_with(&environment, &remove).succeeded();
        assert_eq!(removed.stdout.trim(), root);
    }
}

#[test]
fn reports_missing_kubo_rights_before_the_export() {
    let source = source(7, 1);
    let root = source.ok(&["export", "tree"]);
    let without = |call: &str| {
        let calls: Vec<&str> = CALLS
            .iter()
            .copied()
            .filter(|c| !c.ends_with(call))
            .collect();
        Kubo::guarded("bearer:guest", &calls)
    };
    for call in ["pin/ls", "dag/import", "pin/add"] {
        let kubo = without(call);
        let add = ["pin", "add", &root, "--backend", &at(&kubo)];
        let refused = source.run_with(&[("SOUVERAIN_KUBO_AUTH", "guest")], &add);
        refused.failed(1, &format!("denies access to {call} (HTTP status 403)"));
    }
}

#[test]
fn rejects_kubo_addresses_that_are_invalid_or_contain_secrets() {
    let source = source(8, 1);
    let root = source.ok(&["export", "tree"]);
    let trap = Trap::start();
    let address = trap.address;
    for backend in [
        &format!("kubo=http://me:hidden@{address}"),
        &format!("kubo=ftp://me:hidden@{address}"),
        "kubo=",
        &format!("kubo={address}"),
        &format!("http://me:hidden@{address}"),
        "ipfs",
    ] {
        for verb in [&["pin", "add"][..], &["pull"], &["pin", "remove"]] {
            let ran = source.run(&[verb, &[&root, "--backend", backend]].concat());
            let ran = ran.failed(2, "");
            assert!(!ran.stderr.contains("hidden"), "{ran:?}");
        }
    }
    trap.assert_unused();
    source
        .run(&["pin", "add", &root])
        .failed(2, "choose where the snapshot is pinned");
    let absent = include_str!("../vectors/snapshot/root.txt").trim_end();
    for backend in [&[][..], &["--backend", "embedded"]] {
        let pull = [&["pull", absent][..], backend].concat();
        source.run(&pull).failed(2, "--peer");
    }
    let closed = format!("kubo=http://{}", loopback::closed());
    source
        .run(&["pin", "list", "--backend", &closed])
        .failed(1, "cannot reach Kubo at");
    // The program connects to Kubo first, so the export does not start.
    source.write("tree/note", "a new note");
    source
        .run(&["export", "tree", "--backend", &closed])
        .failed(1, "cannot reach Kubo at");
    assert_eq!(source.snapshot_cids(), [root]);
    let missing = format!("kubo=unix:{}", text(&source.path("no.sock")));
    source
        .run(&["pin", "list", "--backend", &missing])
        .failed(1, "cannot reach Kubo at");
}

#[test]
fn verifies_the_certificate_of_kubo() {
    let kubo = Kubo::start();
    let source = source(9, 1);
    let relay = Relay::tls(kubo.api_socket());
    let certificate = source.path("ca.pem");
    fs::write(
        &certificate,
        relay.certificate.as_ref().expect("speaks TLS"),
    )
    .expect("writes");
    let backend = format!("kubo=https://localhost:{}", relay.address.port());
    let export = ["export", "tree", "--backend", &backend];
    let unknown = source.run(&export).failed(1, "cannot reach Kubo at");
    assert!(
        unknown.stderr.to_lowercase().contains("certificate"),
        "{unknown:?}"
    );
    let trusted = [("SSL_CERT_FILE", text(&certificate))];
    let root = source.run_with(&trusted, &export).succeeded().stdout;
    assert!(
        kubo.ok(&["pin", "ls", "--type=recursive"])
            .contains(root.trim())
    );
    let other = format!("kubo=https://127.0.0.1:{}", relay.address.port());
    let list = ["pin", "list", "--backend", &other];
    let wrong = source
        .run_with(&trusted, &list)
        .failed(1, "cannot reach Kubo at");
    assert!(
        wrong.stderr.to_lowercase().contains("certificate"),
        "{wrong:?}"
    );
}
