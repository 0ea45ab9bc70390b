//! Helpers for tests in which nodes follow each other's logs.

use std::{
    path::Path,
    process::Child,
    time::{Duration, Instant},
};

use crate::{
    child,
    program::{CommandOutput, Sandbox},
};

/// Maximum time that a test waits for anything.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Longest pause between two questions. Most of them start a program.
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Calls `ask` until it returns a value. Panics with `what` after 60 seconds.
pub fn wait_until<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(answer) = ask() {
            return answer;
        }
        assert!(began.elapsed() < TIMEOUT, "{what}");
        std::thread::sleep((began.elapsed() / 8).min(PAUSE_MAX));
    }
}

/// Returns the origin of a home's own log.
#[must_use]
pub fn origin(of: &Sandbox) -> String {
    let vkey = of.ok(&["log", "vkey"]);
    vkey.split('+').next().expect("a name").to_owned()
}

/// Returns the number of entries that a home has of a log; 0 if it does not know the log.
#[must_use]
pub fn replica_size(home: &Sandbox, origin: &str) -> u64 {
    let ran = home.run(&["log", "checkpoint", "--origin", origin, "--json"]);
    match ran.code {
        Some(0) => ran.objects()[0]["size"].as_u64().expect("a size"),
        _ => 0,
    }
}

/// Returns the number of entries in a home's own log.
#[must_use]
pub fn own_log_size(home: &Sandbox) -> u64 {
    let ran = home.run(&["log", "checkpoint", "--json"]).succeeded();
    ran.objects()[0]["size"].as_u64().expect("a size")
}

/// Waits until `home` has a complete copy of the log of `of`.
pub fn wait_for_all(home: &Sandbox, of: &Sandbox) {
    let origin = origin(of);
    wait_until("the log arrives", || {
        (replica_size(home, &origin) == own_log_size(of)).then_some(())
    });
}

/// Makes two nodes follow each other's logs. Both agents must be running.
pub fn federate(one: &Sandbox, two: &Sandbox) {
    for (home, other) in [(one, two), (two, one)] {
        home.ok(&["peer", "add", &other.ok(&["peer", "invite"])]);
    }
}

/// Exports a new file, which appends an entry to the log. Returns the CID of the snapshot.
pub fn export(home: &Sandbox, name: &str) -> String {
    std::fs::create_dir_all(home.path("data")).expect("creates");
    std::fs::write(home.path("data").join(name), name).expect("writes");
    home.ok(&["export", "data"])
}

/// Returns the peer id of a home whose agent is running.
#[must_use]
pub fn peer(home: &Sandbox) -> libp2p::PeerId {
    let ran = home.run(&["agent", "status", "--json"]).succeeded();
    let peer = ran.objects()[0]["peer"].as_str().expect("text").to_owned();
    peer.parse().expect("a peer id")
}

/// Waits until a process ends, and returns its result.
#[must_use]
pub fn wait_for_exit(child: Child) -> CommandOutput {
    CommandOutput::of(child.wait_with_output().expect("it ends"))
}

/// Copies a file or directory with `cp -a`.
pub fn copy(from: &Path, to: &Path) {
    let copied = child::command("cp").arg("-a").arg(from).arg(to).status();
    assert!(copied.expect("runs").success());
}
