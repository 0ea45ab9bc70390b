//! Witnesses: independent ones cosign this program's log, and independent clients use this program's witness.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use hyper::header::{HeaderValue, LOCATION};
use protocol::log::checkpoint::{Checkpoint, Origin};
use serde_json::Value;
use snapshot::keys::log::WitnessKey;
use souverain_tests::{
    child,
    federation::own_log_size,
    http::{HttpServer, body, endless, reply},
    litewitness::Litewitness,
    loopback::Trap,
    program::Sandbox,
    running::RunningAgent,
    tlog::tlog,
    witness::ask,
};

/// Creates a home whose log has a few entries.
fn logged() -> Sandbox {
    let sandbox = Sandbox::new();
    grow(&sandbox, 3);
    sandbox
}

/// Appends entries, by running exports that fail.
fn grow(sandbox: &Sandbox, count: u64) {
    for _ in 0..count {
        let _ran = sandbox.run(&["export", "nothing-there"]).failed(1, "");
    }
}

/// Copies a home, as a backup would.
fn copy_of(sandbox: &Sandbox) -> Sandbox {
    let copy = Sandbox::empty();
    let copied = child::command("cp")
        .arg("-a")
        .args([sandbox.home(), copy.home()])
        .status();
    assert!(copied.expect("cp runs").success());
    copy
}

/// Maximum time until a follower knows a log.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A node that follows the log of another node, and therefore cosigns it.
struct Witness {
    agent: RunningAgent,
    key: String,
    home: Sandbox,
}

impl Witness {
    /// Starts a witness, and waits until it knows the log of a running node.
    fn of(log: &Sandbox) -> Self {
        let home = Sandbox::new();
        let agent = RunningAgent::start(&home, &["--http", "127.0.0.1:0"]);
        for (one, other) in [(log, &home), (&home, log)] {
            one.ok(&["peer", "add", &other.ok(&["peer", "invite"])]);
        }
        let vkey = log.ok(&["log", "vkey"]);
        let origin = vkey.split('+').next().expect("a name");
        let began = Instant::now();
        while home.run(&["log", "checkpoint", "--origin", origin]).code != Some(0) {
            assert!(began.elapsed() < TIMEOUT, "the log does not arrive");
            std::thread::sleep(std::time::Duration::from_millis(50));
        }
        let invite = home.ok(&["peer", "invite"]);
        let key = invite
            .split(' ')
            .find(|word| word.starts_with("souverain-witness/"));
        let key = key.expect("a key").to_owned();
        Self { agent, key, home }
    }

    fn url(&self) -> String {
        self.agent.url("/witness")
    }

    fn stop(self) {
        self.agent.stop();
        self.home.ok(&["log", "verify"]);
    }
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

#[test]
fn litewitness_cosigns_and_detects_a_restored_home() {
    let sandbox = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    let _none = sandbox
        .run(&["log", "cosign"])
        .failed(1, "no witness policy");
    let witness = Litewitness::start("witness.example/lite");
    let policy = sandbox.path("policy.txt");
    witness.write_policy(&policy, &vkey);
    assert_eq!(
        sandbox
            .run(&["log", "policy", text(&policy)])
            .succeeded()
            .stdout,
        fs::read_to_string(&policy).expect("reads")
    );
    let last = sandbox.run(&["--json", "log", "show", "--action", "policy"]);
    assert_eq!(last.succeeded().objects().len(), 1);
    let unknown = sandbox
        .run(&["log", "cosign"])
        .failed(3, "not enough cosignatures");
    assert!(
        unknown
            .stdout
            .starts_with("lite did not cosign: the witness answered with status 404"),
        "{unknown:#?}"
    );
    witness.add_log(&vkey);
    let verify = ["log", "verify", "--policy", text(&policy)];
    let _uncosigned = sandbox.run(&verify).failed(3, "no quorum");
    let first = own_log_size(&sandbox);
    let expected =
        format!("lite cosigned\n{first} entries are cosigned by 1 witnesses, which is a quorum\n");
    assert_eq!(sandbox.run(&["log", "cosign"]).succeeded().stdout, expected);
    let _cosigned = sandbox.run(&verify).succeeded();
    let backup = copy_of(&sandbox);
    let other = copy_of(&sandbox);
    // After the log has grown, the witness cosigns it again, also twice at the same size.
    grow(&sandbox, 2);
    let _uncosigned = sandbox.run(&verify).failed(3, "no quorum");
    for _ in 0..2 {
        let answers = sandbox.objects(&["--json", "log", "cosign"]);
        assert_eq!(answers[0]["cosigned"], true, "{answers:?}");
        assert_eq!(answers[1]["cosigned"], 1, "{answers:?}");
        let checkpoint = sandbox.run(&["log", "checkpoint"]).succeeded().stdout;
        assert_eq!(
            checkpoint.matches("\u{2014} witness.example/lite ").count(),
            1
        );
    }
    let verified = sandbox.run(&verify).succeeded();
    assert!(
        verified.stdout.contains("cosigned by 1 witnesses"),
        "{verified:#?}"
    );
    proofs_are_witnessed(&sandbox, &policy, &vkey);
    // The witness refuses a backup that has fewer entries, or another history.
    let last = own_log_size(&sandbox);
    let behind = backup.run(&["log", "cosign"]);
    let behind = behind.failed(
        3,
        &format!("the witness has cosigned {last} entries of the log, but the home has {first}"),
    );
    assert!(
        behind.stdout.starts_with("lite did not cosign: "),
        "{behind:#?}"
    );
    let behind = backup.run(&["--json", "log", "cosign"]);
    assert_eq!(
        (behind.code, &behind.objects()[0]["seen"]),
        (Some(3), &Value::from(last))
    );
    let printed = format!("lite claims to have cosigned {last}");
    let _refused = backup.run(&["export", "nothing-there"]).failed(3, &printed);
    // Other commands ask the witness by themselves.
    let _refused = other.run(&["export", "nothing-there"]).failed(3, &printed);
    assert_eq!(own_log_size(&other), first, "nothing was signed");
    // Remove the witness from the policy for a while, so that the copy can fork the log.
    let policy = other.home().join("log/policy.txt");
    fs::rename(&policy, other.path("aside")).expect("renames");
    grow(&other, 4);
    fs::rename(other.path("aside"), &policy).expect("renames");
    let forked = other.run(&["log", "cosign"]);
    let _forked = forked.failed(
        3,
        &format!("the witness has cosigned {last} other entries of the log"),
    );
    let refused = other.run(&["export", "nothing-there"]);
    let _refused = refused.failed(3, "the log may be forked");
    drop(witness);
    let refused = other.run(&["export", "nothing-there"]);
    let _refused = refused.failed(3, "the log may be forked");
    let nobody = other.path("nobody.txt");
    fs::write(
        &nobody,
        "quorum none
",
    )
    .expect("writes");
    other.ok(&["log", "policy", "nobody.txt"]);
    grow(&other, 1);
    // If no witness can be reached, the original home works offline, with a warning.
    let alone = sandbox.run(&["export", "nothing-there"]).failed(1, "");
    let unconfirmed = "Warning: no member or witness could confirm the new log entries";
    assert!(alone.stderr.contains(unconfirmed), "{alone:#?}");
    let moved = copy_of(&sandbox);
    let _refused = moved
        .run(&["export", "nothing-there"])
        .failed(3, "no member or witness has confirmed");
    // Deleting this file confirms that the home is the latest copy.
    fs::remove_file(moved.home().join("log/own/created")).expect("removes");
    let alone = moved.run(&["export", "nothing-there"]).failed(1, "");
    assert!(alone.stderr.contains(unconfirmed), "{alone:#?}");
}

#[test]
fn proof_of_a_witness_stops_a_restored_home() {
    let sandbox = logged();
    let agent = RunningAgent::start(&sandbox, &[]);
    let ours = Witness::of(&sandbox);
    agent.stop();
    let policy = format!(
        "witness ours {} {}
quorum ours
",
        ours.key,
        ours.url()
    );
    sandbox.write("policy.txt", policy);
    sandbox.ok(&["log", "policy", "policy.txt"]);
    sandbox.ok(&["log", "cosign"]);
    let [backup, other] = [(); 2].map(|()| copy_of(&sandbox));
    for home in [&backup, &other] {
        // A federation member would send the missing entries.
        fs::remove_file(home.home().join("federation.txt")).expect("removes");
    }
    grow(&sandbox, 1);
    sandbox.ok(&["log", "cosign"]);
    let last = own_log_size(&sandbox);
    let others = format!(
        "the log is out of date: {} entries here, {last} elsewhere",
        last - 1
    );
    let _refused = backup.run(&["export", "nothing-there"]).failed(3, &others);
    // Hide the witness, so that the copy can fork the log.
    let policy = other.home().join("log/policy.txt");
    fs::rename(&policy, other.path("aside")).expect("renames");
    grow(&other, 2);
    fs::rename(other.path("aside"), &policy).expect("renames");
    let _forked = other
        .run(&["export", "nothing-there"])
        .failed(3, "the log was forked");
    let proof = other.home().join("log/own/forked");
    other.ok(&[
        "log",
        "fork",
        text(&proof),
        "--vkey",
        &other.ok(&["log", "vkey"]),
    ]);
    let listed = other.run(&["log", "fork", "--json"]).succeeded().objects();
    assert_eq!(listed[0]["accuses_log"], true);
    ours.stop();
    for (home, error) in [(&backup, &*others), (&other, "the log was forked")] {
        let _refused = home.run(&["export", "nothing-there"]).failed(3, error);
    }
    assert_eq!(own_log_size(&backup), last - 1);
}

/// Checks that proofs and bundles contain the cosignature, and satisfy the policy.
fn proofs_are_witnessed(sandbox: &Sandbox, policy: &Path, vkey: &str) {
    sandbox.ok(&["log", "prove", "1", "-o", "proof"]);
    let with_policy = ["--vkey", vkey, "--policy", text(policy)];
    let _ran = sandbox
        .run(&[&["log", "verify", "proof"], &with_policy[..]].concat())
        .succeeded();
    let proof = sandbox.path("proof");
    let _ran = tlog(&["proof", "-policy", text(policy), text(&proof), vkey]).succeeded();
    sandbox.ok(&["log", "bundle", "bundle.car"]);
    let bundle = fs::read(sandbox.path("bundle.car")).expect("reads");
    let named = fs::read(policy).expect("reads");
    assert!(
        bundle.windows(named.len()).any(|part| part == named),
        "the home's policy is in it"
    );
    let _ran = sandbox
        .run(&[&["log", "verify", "bundle.car"], &with_policy[..]].concat())
        .succeeded();
}

/// Parses the output of the witness client: returns the text before the result, and the number of cosigned entries.
fn cosigned(printed: &str) -> (String, u64) {
    let printed = printed
        .strip_suffix(" entries are cosigned\n")
        .expect(printed);
    let (before, size) = printed.rsplit_once('\n').unwrap_or(("", printed));
    (before.to_owned(), size.parse().expect("a size"))
}

#[test]
fn own_witness_answers_an_independent_client() {
    let sandbox = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    let agent = RunningAgent::start(&sandbox, &["--http", "127.0.0.1:0"]);
    let witness = Witness::of(&sandbox);
    let (log, url) = (agent.url("/log"), witness.url());
    let asked = [&*log, &vkey, &url, &witness.key];
    let (before, first) = cosigned(&ask(&asked).succeeded().stdout);
    assert_eq!(before, "");
    grow(&sandbox, 2);
    let (before, second) = cosigned(&ask(&asked).succeeded().stdout);
    assert_eq!(before, format!("it cosigned {first} entries last, not 0"));
    assert!(second >= first + 2, "{first} {second}");
    // A later second makes another cosignature of the same checkpoint, which the witness must serve too.
    std::thread::sleep(std::time::Duration::from_millis(1100));
    // The client already knows the latest cosigned size, so it prints only the result.
    let old = second.to_string();
    let (before, _) = cosigned(
        &ask(&[&["-old", &old][..], &asked].concat())
            .succeeded()
            .stdout,
    );
    assert_eq!(before, "");
    // A log that the witness does not follow.
    let stranger = logged();
    let vkey = stranger.ok(&["log", "vkey"]);
    let other = RunningAgent::start(&stranger, &["--http", "127.0.0.1:0"]);
    let refused = ask(&[&other.url("/log"), &vkey, &url, &witness.key]);
    assert_eq!(refused.code, Some(1), "{refused:#?}");
    refused.assert_stderr_has("unknown log");
    other.stop();
    agent.stop();
    witness.stop();
}

#[test]
fn quorum_of_litewitness_and_own_witness_cosigns() {
    let sandbox = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    let theirs = Litewitness::start("witness.example/lite");
    theirs.add_log(&vkey);
    let agent = RunningAgent::start(&sandbox, &[]);
    let ours = Witness::of(&sandbox);
    // Stop the agent, which would request cosignatures by itself.
    agent.stop();
    let policy = format!(
        "witness theirs {} {}\nwitness ours {} {}\nwitness nobody {}\ngroup both 2 theirs ours\nquorum both\n",
        theirs.vkey,
        theirs.url,
        ours.key,
        ours.url(),
        WitnessKey::new("witness.example/nobody", &[9; 32].into())
            .expect("a key")
            .key(),
    );
    sandbox.write("policy.txt", policy);
    sandbox.ok(&["log", "policy", "policy.txt"]);
    for _ in 0..2 {
        let cosigned = sandbox.ok(&["log", "cosign"]);
        let size = own_log_size(&sandbox);
        let all = format!(
            "theirs cosigned\nours cosigned\n{size} entries are cosigned by 2 witnesses, which is a quorum"
        );
        assert_eq!(cosigned, all);
        sandbox.ok(&["log", "verify", "--policy", "policy.txt"]);
        grow(&sandbox, 1);
    }
    ours.stop();
}

#[test]
fn slow_requests_do_not_block_cosignatures() {
    let sandbox = logged();
    let agent = RunningAgent::start(&sandbox, &[]);
    let witness = Witness::of(&sandbox);
    agent.stop();
    let url = witness.url();
    let address = url
        .trim_start_matches("http://")
        .trim_end_matches("/witness");
    let slow: Vec<TcpStream> = (0..40)
        .map(|_| {
            let mut stream = TcpStream::connect(address).expect("connects");
            let head = "POST /witness/add-checkpoint HTTP/1.1\r\nHost: x\r\n\
                Content-Length: 1000\r\nExpect: 100-continue\r\n\r\n";
            stream.write_all(head.as_bytes()).expect("writes");
            let mut status = [0; 12];
            stream.read_exact(&mut status).expect("an answer");
            assert_eq!(&status, b"HTTP/1.1 100", "it waits for the body");
            stream
        })
        .collect();
    let policy = format!("witness ours {} {url}\nquorum ours\n", witness.key);
    sandbox.write("policy.txt", policy);
    sandbox.ok(&["log", "policy", "policy.txt"]);
    let cosigned = sandbox.ok(&["log", "cosign"]);
    assert!(cosigned.starts_with("ours cosigned"), "{cosigned}");
    drop(slow);
    witness.stop();
}

#[test]
fn reports_invalid_answers_of_witnesses() {
    let sandbox = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    let origin = Origin::new(vkey.split('+').next().expect("a name")).expect("a name");
    let key = |name: &str| {
        let seed = *blake3::hash(name.as_bytes()).as_bytes();
        WitnessKey::new(name, &seed.into()).expect("a key")
    };
    let elsewhere = Checkpoint::new(origin, 2, [9; 32]).expect("a checkpoint");
    let line_of = move |name: &str| {
        let line = key(name).cosign(&elsewhere, 5).expect("cosigned");
        body(format!("{line}\n"))
    };
    let turns = AtomicU64::new(0);
    let server = HttpServer::start(move |request| {
        let name = request.uri().path().split('/').nth(1).unwrap_or_default();
        match name {
            "moved" => {
                let mut answer = reply(307, body(""));
                let there = HeaderValue::from_static("/wrong/add-checkpoint");
                answer.headers_mut().insert(LOCATION, there);
                answer
            }
            "endless" => reply(200, endless(b"x")),
            "wrong" | "stranger" => {
                reply(200, line_of(if name == "wrong" { name } else { "another" }))
            }
            "empty" => reply(200, body("")),
            "turning" => {
                let size = turns.fetch_add(1, Ordering::Relaxed) % 2 + 1;
                reply(409, body(format!("{size}\n")))
            }
            "wordy" => reply(409, body("seven\n")),
            _ => reply(503, body("later\n")),
        }
    });
    let expected = [
        (
            "moved",
            "the witness answered with status 307: it redirects",
        ),
        (
            "endless",
            "the witness sent an invalid answer: the message is longer than",
        ),
        (
            "wrong",
            "the cosignature is invalid: the signature of wrong is invalid",
        ),
        (
            "stranger",
            "the cosignature is invalid: the note is not signed by stranger",
        ),
        ("empty", "the witness sent an invalid answer"),
        ("turning", "other clients submitted newer checkpoints"),
        ("wordy", "the witness sent an invalid answer"),
        ("busy", "the witness answered with status 503: it is busy"),
        ("absent", "cannot reach the witness"),
    ];
    let mut policy = String::new();
    for (name, _) in expected {
        let port = if name == "absent" {
            1
        } else {
            server.address.port()
        };
        let vkey = key(name);
        let vkey = vkey.key();
        policy.push_str(&format!(
            "witness {name} {vkey} http://127.0.0.1:{port}/{name}\n"
        ));
    }
    policy.push_str("quorum wrong\n");
    sandbox.write("policy.txt", policy);
    sandbox.ok(&["log", "policy", "policy.txt"]);
    let before = sandbox.run(&["log", "checkpoint"]).succeeded().stdout;
    let ran = sandbox.run(&["--json", "log", "cosign"]);
    assert_eq!(ran.code, Some(3), "{ran:#?}");
    let answers = ran.objects();
    for ((name, text), answer) in expected.iter().zip(&answers) {
        assert_eq!(
            (&answer["witness"], &answer["cosigned"]),
            (&Value::from(*name), &Value::from(false))
        );
        let error = answer["error"].as_str().unwrap_or_default();
        assert!(error.starts_with(text), "{name}: {error}");
    }
    assert_eq!(
        sandbox.run(&["log", "checkpoint"]).succeeded().stdout,
        before
    );
}

#[test]
fn rejects_policies_with_invalid_witnesses() {
    let sandbox = logged();
    let key = WitnessKey::new("witness.example", &[7; 32].into()).expect("a key");
    let vkey = key.key();
    let path = sandbox.path("policy.txt");
    let none = sandbox.run(&["log", "policy"]).succeeded();
    assert_eq!(
        (
            none.stdout.as_str(),
            none.stderr.contains("no witness policy")
        ),
        ("", true)
    );
    let trap = Trap::start();
    let address = trap.address;
    for url in [
        address.to_string(),
        format!("ftp://{address}/"),
        format!("http://user@{address}/"),
        format!("http://{address}/?a"),
        format!("http://{address}/#a"),
    ] {
        fs::write(&path, format!("witness a {vkey} {url}\nquorum a\n")).expect("writes");
        let refused = sandbox.run(&["log", "policy", "policy.txt"]);
        let _refused = refused.failed(2, "is not the http:// or https:// URL of a witness");
    }
    trap.assert_unused();
    fs::write(&path, "quorum nobody\n").expect("writes");
    let _refused = sandbox
        .run(&["log", "policy", "policy.txt"])
        .failed(2, "is not a valid witness policy");
    fs::write(&path, b"# \x81\nquorum none\n").expect("writes");
    let _refused = sandbox
        .run(&["log", "policy", "policy.txt"])
        .failed(2, "is not UTF-8 text");
    let _refused = sandbox
        .run(&["log", "policy", "absent.txt"])
        .failed(1, "cannot read");
    fs::write(&path, "quorum none\n").expect("writes");
    sandbox.ok(&["log", "policy", "policy.txt"]);
    assert_eq!(sandbox.ok(&["log", "policy"]), "quorum none");
    let cosigned = sandbox.ok(&["log", "cosign"]);
    assert!(
        cosigned.ends_with("by 0 witnesses, which is a quorum"),
        "{cosigned}"
    );
}
