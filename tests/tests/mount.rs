//! `souverain mount`, on a real FUSE mount.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader, ErrorKind},
    os::unix::{fs::FileExt, process::CommandExt},
    path::PathBuf,
    process::{Child, Stdio},
    time::Duration,
};

use rustix::{
    io::Errno,
    process::{Pid, Signal, geteuid, kill_process},
};
use souverain_tests::{
    child,
    federation::wait_until,
    loopback, packs,
    program::{CommandOutput, Random, Sandbox, noise, program, tree},
    running::RunningAgent,
    skip,
};

const USERS: &str = "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT);
    INSERT INTO users VALUES (7, 'alice@example.org'), (8, 'bob@example.org')";

/// Running `souverain mount mnt`. Dropping it unmounts.
struct Mount {
    child: Child,
    path: PathBuf,
}

impl Mount {
    fn start(sandbox: &Sandbox, args: &[&str]) -> Self {
        let access = rustix::fs::access("/dev/fuse", rustix::fs::Access::WRITE_OK);
        assert!(access.is_ok(), "NOT TESTED: this user may not use FUSE");
        let mut child = sandbox
            .command(&[&["mount", "mnt"], args].concat())
            .env("TMPDIR", sandbox.path("tmp"))
            .stdout(Stdio::piped())
            .stderr(File::create(sandbox.path("stderr")).expect("creates"))
            .spawn()
            .expect("starts");
        let stdout = BufReader::new(child.stdout.take().expect("piped"));
        let path = sandbox.path("mnt");
        let mount = Self { child, path };
        assert!(
            stdout.lines().next().is_some(),
            "{}",
            sandbox.read("stderr")
        );
        mount
    }

    /// Sends a signal, and returns the exit code.
    fn end(&mut self, signal: Signal) -> Option<i32> {
        kill_process(Pid::from_child(&self.child), signal).expect("runs");
        self.child.wait().expect("ends").code()
    }

    fn entry(&self) -> Option<String> {
        let table = fs::read_to_string("/proc/self/mounts").expect("reads");
        let point = format!("{} ", self.path.display());
        table
            .lines()
            .find(|line| line.contains(&point))
            .map(str::to_owned)
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = child::command("fusermount3")
            .arg("-uz")
            .arg(&self.path)
            .output();
    }
}

/// Runs a script, which must succeed. `same A B` compares the attributes and the content of two trees.
fn shell(sandbox: &Sandbox, script: &str) -> String {
    let functions = r#"souverain() { "$0" --home home --quiet "$@"; }
        describe() { (cd "$1"; find . -mindepth 1 -printf '%p %y %m %T@\n' ! -type d -printf '%p %n %s %l\n' -type f -exec cksum {} + | sort); }
        same() { diff -a <(describe "$1") <(describe "$2") >&2; }"#;
    let mut command = child::command("bash");
    command.args(["-euo", "pipefail", "-c", &format!("{functions}\n{script}")]);
    command.arg(program()).current_dir(sandbox.path(""));
    CommandOutput::run(&mut command).succeeded().stdout
}

fn eventually(what: &str, holds: impl Fn() -> bool) {
    wait_until(what, || {
        std::thread::sleep(Duration::from_millis(50));
        holds().then_some(())
    });
}

fn assert_reads_anywhere(file: &File, expected: &[u8]) {
    let mut random = Random::seeded("offsets", 1);
    for _ in 0..40 {
        let offset = random.below(expected.len() as u64);
        let rest = &expected[offset as usize..];
        let mut bytes = vec![0; rest.len().min(random.below(100_000) as usize)];
        file.read_exact_at(&mut bytes, offset).expect("reads");
        assert!(rest.starts_with(&bytes), "wrong bytes at {offset}");
    }
}

fn with_note() -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    let cid = shell(
        &sandbox,
        "mkdir data; echo first > data/note; souverain export data --tag old",
    );
    (sandbox, cid.trim_end().to_owned())
}

#[test]
fn shows_files_with_their_attributes_and_reads_them_anywhere() {
    let (sandbox, _) = with_note();
    let large = noise(1, 6 << 20);
    sandbox.write("data/large", &large);
    shell(
        &sandbox,
        r#"cd data; mkdir -p a/empty a.b 'a b' many; echo linked > a/file; ln a/file hard; mkfifo pipe
        ln -s "$(printf 'far/%.0s' {1..40})" soft; echo odd > $'new\nline \\ \xff'; : > "$(printf 'x%.0s' {1..255})"
        for hole in {1..30}; do echo data | dd of=sparse bs=65536 seek=$hole status=none; done; truncate -s 3M sparse
        for n in {1..1200}; do echo $n > many/a-file-with-a-rather-long-name-$n; done
        touch -d '1960-01-02 03:04:05.25 UTC' a/file; chmod 751 a; chmod 4755 note
        cd ..; souverain export data; echo changed > data/many/a-file-with-a-rather-long-name-600
        echo alone > single; souverain export data single; chmod u-s data/note"#,
    );
    let _mount = Mount::start(&sandbox, &[]);
    let file = File::open(sandbox.path("mnt/latest/data/large")).expect("opens");
    assert_reads_anywhere(&file, &large);
    shell(
        &sandbox,
        "same data mnt/latest/data; cmp single mnt/latest/single/single; cd mnt/latest/data
        test hard -ef a/file; test -x note; test ! -x hard; test ! -e a/missing",
    );
}

#[test]
fn reads_the_snapshots_of_the_first_release() {
    let sandbox = Sandbox::empty();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/homes/0.1.0-c8c72b9.tar.zst");
    shell(&sandbox, &format!("tar --no-same-owner -xpf '{archive}'"));
    let _mount = Mount::start(&sandbox, &[]);
    shell(
        &sandbox,
        "cid=$(cat cids/second); souverain import $cid --source files --into restored; same restored mnt/ids/$cid/files
        souverain dump $cid users --format csv | cmp - mnt/ids/$cid/shop*/users.csv",
    );
}

#[test]
fn tables_have_the_bytes_of_dump_and_leave_no_plaintext() {
    let sandbox = Sandbox::new();
    sandbox.sqlite(
        "shop.sqlite",
        r#"CREATE TABLE ".o/dd" (a); CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT);
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9000)
        INSERT INTO notes SELECT i, 'secret, "' || char(10) || hex(randomblob(80)) FROM n"#,
    );
    let script = "souverain export sqlite:shop.sqlite >&2; souverain dump latest notes --format csv | tee dumped";
    let dumped = shell(&sandbox, script);
    let mount = Mount::start(&sandbox, &[]);
    shell(
        &sandbox,
        "souverain dump latest .o/dd --format csv | cmp - mnt/latest/shop/%2Eo%2Fdd.csv",
    );

    let table = sandbox.path("mnt/latest/shop/notes.csv");
    assert_eq!(table.metadata().expect("exists").len(), dumped.len() as u64);
    File::open(&table).expect_err("TMPDIR is missing");
    assert!(sandbox.read("stderr").contains("set TMPDIR"));
    fs::create_dir(sandbox.path("tmp")).expect("creates");
    assert_reads_anywhere(&File::open(&table).expect("opens"), dumped.as_bytes());
    shell(
        &sandbox,
        "table=mnt/latest/shop/notes.csv; cp $table copy; cmp copy dumped; tar -c $table | tar -xO | cmp - dumped
        cmp <(tail $table) <(tail dumped); cmp <(tac $table) <(tac dumped); test $(grep -c secret $table) = 9000",
    );

    assert!(tree(&sandbox.path("tmp")).is_empty());
    let open = fs::read_dir(format!("/proc/{}/fd", mount.child.id())).expect("runs");
    let is_spool = |path: &PathBuf| {
        path.read_link()
            .is_ok_and(|to| to.starts_with(sandbox.path("tmp")))
    };
    let spool = open.flatten().map(|entry| entry.path()).find(is_spool);
    let spool = fs::read(spool.expect("a temporary file")).expect("reads");
    assert!(
        spool.starts_with(b"age-encryption.org") && !spool.windows(6).any(|part| part == b"secret")
    );
}

#[test]
fn an_erasure_applies_to_a_running_mount_and_to_a_place() {
    let sandbox = Sandbox::new();
    sandbox.sqlite("shop.sqlite", USERS);
    shell(
        &sandbox,
        "mkdir disk tmp; souverain export sqlite:shop.sqlite; souverain subject map sqlite:shop.sqlite
        souverain copy add disk ./disk; souverain copy latest --to disk",
    );
    let table = "mnt/latest/shop/users.csv";
    let mount = Mount::start(&sandbox, &[]);
    let (all, open) = (
        sandbox.read(table),
        File::open(sandbox.path(table)).expect("opens"),
    );
    let script =
        "souverain subject erase alice@example.org --yes >&2; souverain subject erasures list >&2
        souverain dump latest users --format csv";
    let rest = shell(&sandbox, script);
    assert!(all.contains("alice") && !rest.contains("alice") && rest.contains("bob"));
    assert_eq!(sandbox.read(table), rest);
    let stale = open
        .read_at(&mut [0; 99], 0)
        .expect_err("it has erased rows");
    assert_eq!(stale.kind(), ErrorKind::StaleNetworkFileHandle);
    drop((open, mount));

    for (args, expected) in [
        ("--from disk", &rest),
        (
            "--home none --from ./disk -i home/identity.txt --erasures list",
            &rest,
        ),
        ("--ignore-erasures", &all),
    ] {
        let _mount = Mount::start(&sandbox, &Vec::from_iter(args.split(' ')));
        assert_eq!(&sandbox.read(table), expected, "{args}");
    }
    assert!(!sandbox.path("none").exists());
}

/// Takes some seconds, in which the mount becomes idle.
#[test]
fn follows_the_home_logs_reads_and_blocks_no_command() {
    let (sandbox, first) = with_note();
    let _mount = Mount::start(&sandbox, &[]);
    let all = shell(
        &sandbox,
        "cat mnt/{latest,ids/*,snapshots/20*Z,tags/old/*}/data/note",
    );
    assert_eq!(all, "first\n".repeat(5));
    let entries = sandbox.objects(&["log", "show", "--json"]);
    let count = |action: &str| {
        entries
            .iter()
            .filter(|entry| entry["action"] == action)
            .count()
    };
    assert_eq!((count("read"), count("import")), (1, 1), "{entries:?}");

    let large = noise(2, 3 << 20);
    sandbox.write("data/large", &large);
    let second = sandbox.ok(&["export", "data"]);
    eventually("a new latest", || {
        sandbox.path("mnt/latest/data/large").exists()
    });
    let open = File::open(sandbox.path("mnt/latest/data/large")).expect("opens");
    shell(
        &sandbox,
        "rm data/large; echo third > data/note; souverain export data",
    );
    sandbox.ok(&["forget", &first, &second, "--prune", "--yes"]);
    eventually("the end of the tag", || {
        !sandbox.path("mnt/tags/old").exists()
    });
    assert!(File::open(sandbox.path(&format!("mnt/ids/{first}/data/note"))).is_err());
    assert_reads_anywhere(&open, &large);
    drop(open);

    sandbox.ok(&["home", "move", "moved", "--wait", "2m"]);
    assert_eq!(sandbox.read("mnt/latest/data/note"), "third\n");
    let exported = shell(&sandbox, "souverain export .; souverain ls latest");
    assert!(exported.contains("data/note") && !exported.contains("mnt/"));
}

#[test]
fn a_damaged_block_is_an_io_error_and_the_rest_stays_readable() {
    let (sandbox, _) = with_note();
    let large = noise(3, 10 << 20);
    sandbox.write("data/large", &large);
    sandbox.ok(&["export", "data"]);
    let mut blocks = packs::blocks(&sandbox.home());
    blocks.retain(|block| block.len > 300 << 10);
    // Segments are stored in any order. Take one that has no header of a file.
    let hit = blocks.iter().find(|block| {
        let pack = File::options()
            .read(true)
            .write(true)
            .open(&block.pack)
            .expect("opens");
        let (at, mut byte) = (block.offset + block.len / 2, [0]);
        pack.read_exact_at(&mut byte, at).expect("reads");
        pack.write_all_at(&[!byte[0]], at).expect("writes");
        let _mount = Mount::start(&sandbox, &[]);
        let opens = |name| File::open(sandbox.path("mnt/latest/data").join(name)).is_ok();
        let has_header = !(opens("large") && opens("note"));
        if has_header {
            pack.write_all_at(&byte, at).expect("writes");
        }
        !has_header
    });
    let _mount = Mount::start(&sandbox, &[]);
    let file = File::open(sandbox.path("mnt/latest/data/large")).expect("opens");
    let (mut bytes, mut lost) = (vec![0; 64 << 10], 0);
    for (offset, expected) in (0..).step_by(bytes.len()).zip(large.chunks(bytes.len())) {
        match file.read_exact_at(&mut bytes, offset) {
            Ok(()) => assert!(bytes == expected, "wrong bytes at {offset}"),
            Err(error) => {
                assert_eq!(Errno::from_io_error(&error), Some(Errno::IO));
                lost += bytes.len();
            }
        }
    }
    assert!((300 << 10..2 << 20).contains(&lost), "{lost}");
    assert_eq!(sandbox.read("mnt/latest/data/note"), "first\n");
    assert!(
        sandbox
            .read("stderr")
            .contains(&hit.expect("a segment").cid.to_string())
    );
}

#[test]
fn reads_on_after_its_peer_restarts() {
    let [owner, friend] = [(); 2].map(|()| Sandbox::new());
    let invite = owner.ok(&["peer", "invite", "--address", &loopback::closed_multiaddr()]);
    friend.ok(&["peer", "add", &invite, "--name", "owner", "--hold", "1GiB"]);
    let agent = RunningAgent::start(&friend, &["--listen", "/ip4/127.0.0.1/tcp/0"]);
    owner.ok(&[
        "peer",
        "add",
        &friend.ok(&["peer", "invite"]),
        "--name",
        "friend",
    ]);
    owner.write("data/noise", noise(1, 6 << 20));
    shell(
        &owner,
        "souverain copy add friend peer:friend; souverain export data; souverain copy latest --to friend",
    );
    let peer = agent.tcp().to_owned();
    let reader = Sandbox::empty();
    reader.write("identity.txt", owner.read("home/identity.txt"));
    shell(&reader, "mkdir tmp; chmod 600 identity.txt");
    let mount = Mount::start(&reader, &["--from", &peer, "-i", "identity.txt"]);
    assert!(mount.path.join("latest/data").is_dir());

    agent.stop();
    let (address, _) = peer.split_once("/p2p/").expect("a peer id");
    let _agent = RunningAgent::start(&friend, &["--listen", address]);
    let bytes = wait_until("the file", || {
        fs::read(mount.path.join("latest/data/noise")).ok()
    });
    assert!(bytes == noise(1, 6 << 20));
}

#[test]
fn nobody_writes_and_no_other_user_reads() {
    let (sandbox, _) = with_note();
    let mount = Mount::start(&sandbox, &[]);
    assert!(
        mount
            .entry()
            .expect("mounted")
            .contains(" ro,nosuid,nodev,")
    );
    for name in ["mnt/new", "mnt/latest/data/note"] {
        let refused = fs::write(sandbox.path(name), "x").expect_err("read-only");
        assert_eq!(refused.kind(), ErrorKind::ReadOnlyFilesystem);
    }
    if !geteuid().is_root() {
        return skip::not_permitted("act as another user");
    }
    shell(
        &sandbox,
        "chmod a+rX . data data/note; cat mnt/latest/data/note",
    );
    let mut other = child::command("cat");
    other.args(["data/note", "mnt/latest/data/note"]);
    let read = CommandOutput::run(other.current_dir(sandbox.path("")).uid(65534).gid(65534));
    assert_eq!((read.code, &*read.stdout), (Some(1), "first\n"));
}

#[test]
fn signals_unmount_a_busy_directory_and_the_next_mount_cleans_up_after_a_kill() {
    let (sandbox, _) = with_note();
    for signal in [Signal::INT, Signal::TERM] {
        let mut mount = Mount::start(&sandbox, &[]);
        let _busy = File::open(sandbox.path("mnt/latest/data/note")).expect("opens");
        assert_eq!((mount.end(signal), mount.entry()), (Some(0), None));
        assert!(!mount.path.exists() && tree(&sandbox.path("home/in-use")).is_empty());
    }
    let mut killed = Mount::start(&sandbox, &[]);
    let _ = sandbox.run(&["mount", "mnt/"]).failed(1, "already mounted");
    let _busy = File::open(sandbox.path("mnt/latest/data/note")).expect("opens");
    assert!(killed.end(Signal::KILL).is_none() && killed.entry().is_some());
    let mut next = Mount::start(&sandbox, &[]);
    assert_eq!(
        shell(&sandbox, "cat mnt/latest/data/note; fusermount3 -u mnt"),
        "first\n"
    );
    assert!(next.child.wait().expect("ends").success() && next.entry().is_none());
}

#[test]
fn refuses_unsuitable_directories_and_keys() {
    let (sandbox, _) = with_note();
    for (directory, reason) in [
        ("data", "it is not empty"),
        ("data/note", "Not a directory"),
        ("missing/mnt", "No such file"),
        ("home/mnt", "it is in the home"),
    ] {
        let _ = sandbox.run(&["mount", directory]).failed(1, reason);
    }
    fs::remove_file(sandbox.path("home/identity.txt")).expect("removes");
    let _ = sandbox
        .run(&["mount", "mnt"])
        .failed(1, "cannot open the capsule");
    assert!(!sandbox.path("mnt").exists());
}
