//! Kills and floods. `tests/bench/serve.py` has their long forms.

use std::io::Read;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use souverain_tests::federation::wait_until;

use super::{Host, text};

fn with_key(host: &Host, key: impl std::fmt::Display) -> String {
    format!("{}\r\nIdempotency-Key: {key}", host.admin)
}

#[test]
fn next_server_takes_over_a_running_job_and_restarts_a_killed_one() {
    let mut host = Host::new(&["a"], "");
    let lock = host.blocked_plan();
    let id = host.start(&host.admin, "'run','plan':'p'");
    let pid = wait_until("the start", || host.pid(&format!("jobs/{id}")));
    host.run("serve").failed(1, "another server");
    host.server.take().expect("runs").stop();
    host.restart();
    host.restart();
    host.shell(&format!("kill -9 {pid}"));
    wait_until("the next attempt", || {
        host.pid(&format!("jobs/{id}")).filter(|new| *new != pid)
    });
    host.server = None;
    drop(lock);
    wait_until("the end without a server", || {
        host.in_home("a", "log show --action run").pop()
    });
    host.restart();
    assert_eq!(host.ends(&id, "done")["attempts"], 2);
    assert_eq!(host.in_home("a", "list").len(), 1);
}

#[test]
fn job_that_was_killed_after_an_effect_does_not_run_again() {
    let host = Host::new(&["a"], "");
    for (hook, has_snapshot) in [("before", false), ("after", true)] {
        host.call(&format!(
            "PUT tenants/a/plans/p {{'sources':['~/a'],'{hook}':'kill -9 $PPID'}}"
        ))
        .ok();
        let job = host.job("'run','plan':'p'", "failed");
        assert!(
            job["reason"] == "killed"
                && job["attempts"] == 1
                && job["snapshot"].is_string() == has_snapshot,
            "{job}"
        );
    }
}

#[test]
fn repeated_requests_get_the_same_answer_after_a_kill() {
    let mut host = Host::new(&["a"], "");
    let recipient = host.shell("age-keygen -y home/identity.txt");
    let calls = [
        "POST tokens {'scopes':['read']}",
        "POST tenants/a/jobs {'command':'prune'}",
        &format!(
            "POST tenants {{'name':'b','recipients':['{}']}}",
            recipient.trim()
        ),
    ];
    let ask =
        |host: &Host| [0, 1, 2].map(|key| host.call_as(&with_key(host, key), calls[key]).ok());
    let first = ask(&host);
    host.restart();
    assert_eq!(ask(&host), first);
    host.call_as(&with_key(&host, 0), calls[1])
        .refused(422, "another request");
    host.shell("! grep -rs svt_ home");
}

#[test]
fn kills_at_many_moments_neither_lose_nor_repeat_a_job() {
    const ROUNDS: usize = 10;
    let mut host = Host::new(&["a"], "");
    let mut ids = Vec::new();
    for round in 0..ROUNDS {
        let request = host.request(
            &with_key(&host, round),
            "POST tenants/a/jobs {'command':'export','sources':['~/a']}",
        );
        let _unanswered = host.connect(&request);
        // Other requests move the moment of the kill.
        (0..3 * round * round).for_each(|_| drop(host.call("GET session")));
        if round % 2 == 1 {
            host.kill_jobs_and_agents();
        }
        host.restart();
        ids.push(text(&host.send(&request).ok()["id"]));
        host.call(&format!("GET jobs/{}/events", ids[round])).ok();
    }
    let mut made: Vec<_> = ids
        .iter()
        .map(|id| text(&host.call(&format!("GET jobs/{id}")).ok()["snapshot"]))
        .collect();
    let mut listed: Vec<_> = host
        .in_home("a", "list")
        .iter()
        .map(|snapshot| text(&snapshot["cid"]))
        .collect();
    made.sort();
    listed.sort();
    assert_eq!(made, listed);
    assert!(host.call("GET jobs").ok()["items"][ROUNDS].is_null());
    host.in_home("a", "log verify");
}

#[test]
fn serves_honest_requests_during_floods() {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: limit.maximum.map(|most| most.min(1 << 16)),
            ..limit
        },
    )
    .expect("sets");
    let host = Host::new(&["a", "b"], "");
    let (greedy, honest, _lock) = (
        host.token("a", "run"),
        host.token("b", "read"),
        host.blocked_plan(),
    );
    let events = host.request(
        &greedy,
        &format!(
            "GET jobs/{}/events",
            host.start(&greedy, "'run','plan':'p'")
        ),
    );
    let mut open: Vec<_> = (0..40).map(|_| host.connect(&events)).collect();
    open.iter_mut()
        .for_each(|stream| stream.read_exact(&mut [0]).expect("answers"));
    host.call_as(&greedy, "GET session").refused(429, "at once");
    open.extend((0..1500).map(|_| host.connect("GET / HTTP/1.1\r\nHost: ")));
    let statuses: Vec<_> = (0..300)
        .map(|_| host.call_as("svt_wrong", "POST session").status)
        .collect();
    assert!(statuses[0] == 401 && statuses.contains(&429));
    host.call_as(&honest, "GET tenants/b").ok();
}
