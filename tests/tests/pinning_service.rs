//! Uses pinning services that work, fail, or send invalid answers.

use std::{fs, os::unix::fs::PermissionsExt};

use hyper::Response;
use network::node::PeerId;
use serde_json::{Value, json};
use souverain_tests::{
    http::{Body, HttpServer, body, endless, reply},
    kubo::Kubo,
    loopback::{self, Trap},
    pinning::FakeService,
    program::{Sandbox, noise},
    running::RunningAgent,
};

const TOKEN: &str = "t0ken-of-mine";
const OTHER: &str = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";

/// Creates a home with a small snapshot, in which the service is registered as `shelf`.
fn home(url: &str) -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    sandbox.write("tree/noise", noise(21, 1 << 20));
    let root = sandbox.ok(&["export", "tree"]);
    let token = sandbox.path("token");
    fs::write(&token, format!("{TOKEN}\n")).expect("writes");
    fs::set_permissions(&token, PermissionsExt::from_mode(0o600)).expect("restricts");
    let add = [
        "pin",
        "service",
        "add",
        "shelf",
        url,
        "--token-file",
        "token",
    ];
    assert_eq!(sandbox.ok(&add), "shelf");
    (sandbox, root)
}

fn answer(sandbox: &Sandbox, args: &[&str]) -> Value {
    let objects = sandbox.objects(&[args, &["--json"]].concat());
    objects.last().expect("an object").clone()
}

/// The agent has no public address, so only its own dial connects it with Kubo.
#[test]
fn agent_dials_the_last_of_many_delegates() {
    let (service, kubo) = (FakeService::start(TOKEN, &[]), Kubo::start());
    let (sandbox, root) = home(&service.url());
    let closed = || format!("{}/p2p/{}", loopback::closed_multiaddr(), PeerId::random());
    let mut delegates: Vec<String> = std::iter::repeat_with(closed).take(150).collect();
    delegates.extend(["nonsense".to_owned(), kubo.address("/tcp/")]);
    service.set_delegates(delegates);
    let _agent = RunningAgent::start(&sandbox, &[]);
    let peer = kubo.ok(&["id", "--format", "<id>"]);
    sandbox.ok(&["share", &root, "--with", peer.trim()]);
    let add = ["pin", "add", &root, "--pin-service", "shelf", "--wait", "0"];
    let added = sandbox.run(&add).succeeded();
    assert!(!added.stderr.contains("Warning"), "{added:?}");
    kubo.ok(&["--timeout", "120s", "pin", "add", &root]);
    let listed = answer(&sandbox, &["pin", "list", "--pin-service", "shelf"]);
    assert_eq!(listed["delegates"].as_array().expect("a list").len(), 152);
}

#[test]
fn polls_the_service_until_the_snapshot_is_pinned() {
    let service = FakeService::start(TOKEN, &["queued", "pinning", "pinned"]);
    let (sandbox, root) = home(&service.url());
    let add = ["pin", "add", &root, "--pin-service", "shelf"];
    let pinned = answer(&sandbox, &add);
    assert_eq!(pinned["status"], "pinned", "{pinned}");
    assert_eq!(pinned["cid"], root.as_str());
    assert_eq!(pinned["delegates"].as_array().expect("a list").len(), 1);
    let asked = service.requests();
    let peer = snapshot::home::Home::open(&sandbox.home())
        .expect("opens")
        .peer_id();
    let pin = json!({ "cid": root, "name": format!("souverain/{peer}"), "origins": [] });
    assert_eq!((asked.len(), &asked[0].pin), (1, &pin));

    // The snapshot is pinned already, so there is no second request.
    assert_eq!(sandbox.ok(&add), root);
    assert_eq!(service.requests().len(), 1);
    let list = ["pin", "list", "--pin-service", "shelf"];
    let line = sandbox.ok(&list);
    assert!(
        line.starts_with(&format!("{root}  pinned  2026-")),
        "{line}"
    );
    assert_eq!(answer(&sandbox, &list)["requestid"], asked[0].id.as_str());

    let remove = ["pin", "remove", &root, "--pin-service", "shelf"];
    assert_eq!(sandbox.ok(&remove), root);
    assert!(service.requests().is_empty());
    sandbox.run(&remove).failed(1, "has not pinned");
    assert_eq!(sandbox.ok(&list), "");
}

/// Returns the time and the place of the last copy that `status` knows.
fn last_copy(sandbox: &Sandbox) -> (Value, Value) {
    let objects = sandbox.objects(&["status", "--json"]);
    let status = objects.iter().find(|object| object["type"] == "status");
    let status = status.expect("a status");
    (status["copied"].clone(), status["copied_to"].clone())
}

#[test]
fn pin_of_an_earlier_release_counts_until_there_is_a_newer_copy() {
    let service = FakeService::start(TOKEN, &["pinned"]);
    let (sandbox, root) = home(&service.url());
    // The record that `pin add` of 0.2.0 leaves in the store.
    let key = [
        &b"history/"[..],
        &root.parse::<cid::Cid>().expect("a CID").to_bytes(),
    ]
    .concat();
    let record = br#"{"verified":null,"fully_verified":null,"copied":{"time":"2026-01-02T03:04:05Z","place":"Kubo"}}"#;
    let store = store::Store::open(&sandbox.home(), "test").expect("opens");
    store
        .set(store::Table::Config, &key, record)
        .expect("stages");
    store.commit().expect("commits");
    drop(store);
    sandbox.ok(&["verify", &root]);
    assert_eq!(
        last_copy(&sandbox),
        (json!("2026-01-02T03:04:05Z"), json!("Kubo"))
    );
    sandbox.ok(&["pin", "add", &root, "--pin-service", "shelf"]);
    assert_eq!(last_copy(&sandbox).1, "shelf");
}

#[test]
fn pin_made_by_hand_is_not_released_and_brings_no_further_copies() {
    let service = FakeService::start(TOKEN, &["pinned"]);
    let (sandbox, root) = home(&service.url());
    sandbox.ok(&["pin", "add", &root, "--pin-service", "shelf"]);
    let calls = service.calls();
    assert_eq!(sandbox.ok(&["copy", "list"]), "");
    sandbox.ok(&["plan", "add", "nightly", "tree"]);
    sandbox.ok(&["run", "nightly"]);
    sandbox.ok(&["forget", &root, "--yes", "--prune"]);
    assert!(!sandbox.snapshot_cids().contains(&root));
    assert_eq!((service.calls(), service.requests().len()), (calls, 1));
}

#[test]
fn keeps_the_request_after_the_wait_ends() {
    let service = FakeService::start(TOKEN, &[]);
    let (sandbox, root) = home(&service.url());
    let add = ["pin", "add", &root, "--pin-service", "shelf"];
    let at_once = answer(&sandbox, &[&add[..], &["--wait", "0"]].concat());
    assert_eq!(at_once["status"], "queued", "{at_once}");
    let waiting = sandbox.run(&[&add[..], &["--wait", "1"]].concat());
    let waiting = waiting.failed(1, "has not pinned");
    waiting.assert_stderr_has("the service keeps the request");
    // The command continues to wait for the same request, even if the service fails temporarily.
    service.set_next_statuses(&["pinning", "pinned"]);
    service.fail_with(&[503]);
    sandbox.run(&add).failed(1, "HTTP status 503");
    assert_eq!(sandbox.ok(&add), root);
    let asked = service.requests();
    assert_eq!((asked.len(), asked[0].status.as_str()), (1, "pinned"));
    let posts = service
        .calls()
        .iter()
        .filter(|call| call.starts_with("POST"))
        .count();
    assert_eq!(posts, 1);
}

#[test]
fn reports_and_replaces_failed_requests() {
    let service = FakeService::start(TOKEN, &["failed"]);
    let (sandbox, root) = home(&service.url());
    let add = ["pin", "add", &root, "--pin-service", "shelf"];
    let failed = sandbox.run(&add).failed(1, "failed to pin");
    failed.assert_stderr_has("it is failed");
    assert!(
        sandbox
            .ok(&["pin", "list", "--pin-service", "shelf"])
            .contains("failed")
    );
    let first = service.requests().remove(0).id;
    service.set_next_statuses(&["pinned"]);
    assert_eq!(sandbox.ok(&add), root);
    let asked = service.requests();
    assert_eq!(asked.len(), 1, "it was replaced");
    assert_ne!(asked[0].id, first);
}

#[test]
fn reads_all_pages_and_ignores_pins_of_others() {
    let service = FakeService::start(TOKEN, &[]);
    let (sandbox, root) = home(&service.url());
    let peer = snapshot::home::Home::open(&sandbox.home())
        .expect("opens")
        .peer_id();
    let name = format!("souverain/{peer}");
    for index in 0..2500 {
        let name = if index % 500 == 0 {
            "somebody else"
        } else {
            &name
        };
        service.add(OTHER, name, "pinned");
    }
    service.add(&root, "somebody else", "pinned");
    let list = sandbox.ok(&["pin", "list", "--pin-service", "shelf"]);
    assert_eq!(list.lines().count(), 2495);
    let pages = service.calls();
    assert_eq!(pages.len(), 3, "{pages:?}");
    sandbox
        .run(&["pin", "remove", &root, "--pin-service", "shelf"])
        .failed(1, "has not pinned");
    assert_eq!(
        sandbox.ok(&["pin", "remove", OTHER, "--pin-service", "shelf"]),
        OTHER
    );
    assert_eq!(service.requests().len(), 6);
}

#[test]
fn export_pins_in_kubo_and_at_a_service() {
    let service = FakeService::start(TOKEN, &["pinned"]);
    let (sandbox, _) = home(&service.url());
    let kubo = Kubo::start();
    let backend = format!("kubo={}", kubo.api());
    sandbox.write("tree/more", "more");
    let export = [
        "export",
        "tree",
        "--backend",
        &backend,
        "--pin-service",
        "shelf",
        "--json",
    ];
    let objects = sandbox.run(&export).succeeded().objects();
    let kinds: Vec<&str> = objects
        .iter()
        .map(|o| o["type"].as_str().expect("a type"))
        .collect();
    assert_eq!(kinds, ["exported", "pinned", "warning", "pin_request"]);
    for object in [&objects[1], &objects[3]] {
        assert_eq!(object["cid"], objects[0]["cid"]);
    }
    let root = objects[0]["cid"].as_str().expect("a CID");
    assert!(kubo.ok(&["pin", "ls", "--type=recursive"]).contains(root));
    assert_eq!(service.requests()[0].pin["cid"], root);
    // The agent listens only on loopback, which the service cannot reach. So the request does not contain its
    // address.
    let agent = RunningAgent::start(&sandbox, &[]);
    sandbox.ok(&["pin", "remove", root, "--pin-service", "shelf"]);
    service.set_next_statuses(&["pinned"]);
    let again = sandbox
        .run(&["pin", "add", root, "--pin-service", "shelf"])
        .succeeded();
    again.assert_stderr_has("no running agent that the internet can reach");
    assert_eq!(service.requests()[0].pin["origins"], json!([]));
    agent.stop();
}

#[test]
fn reports_a_rejected_token_before_the_export_without_printing_it() {
    let service = FakeService::start("another-token", &[]);
    let (sandbox, root) = home(&service.url());
    sandbox.write("tree/more", "more");
    for args in [
        &["export", "tree", "--pin-service", "shelf"][..],
        &["pin", "add", &root, "--pin-service", "shelf", "-vv"],
        &["pin", "list", "--pin-service", "shelf"],
        &["pin", "remove", &root, "--pin-service", "shelf"],
    ] {
        let refused = sandbox
            .run(args)
            .failed(1, "rejects the token (HTTP status 401)");
        assert!(!refused.stderr.contains(TOKEN), "{refused:?}");
    }
    assert_eq!(
        sandbox.snapshot_cids(),
        [root.as_str()],
        "nothing was exported"
    );
    let unknown = ["pin", "add", &root, "--pin-service", "nobody"];
    sandbox
        .run(&unknown)
        .failed(1, "there is no pinning service nobody");
    sandbox
        .run(&["pin", "add", &root])
        .failed(2, "choose where the snapshot is pinned");
    fs::set_permissions(sandbox.path("token"), PermissionsExt::from_mode(0o644)).expect("opens");
    let open = sandbox.run(&["pin", "list", "--pin-service", "shelf"]);
    open.failed(1, "other users can access");
}

#[test]
fn adds_lists_and_removes_services() {
    let trap = Trap::start();
    let (address, closed) = (
        trap.address,
        format!("http://localhost:{}", loopback::closed().port()),
    );
    let (sandbox, _) = home(&format!("https://{address}/psa"));
    let add = |name: &str, url: &str| {
        sandbox.run(&["pin", "service", "add", name, url, "--token-file", "token"])
    };
    add("shelf", &format!("https://{address}"))
        .failed(1, "the pinning service shelf already exists");
    add("plain", &format!("ftp://{address}")).failed(2, "is not the https:// URL");
    let secret = add("secret", &format!("https://me:hidden@{address}"))
        .failed(2, "which every user of this machine could read");
    assert!(!secret.stderr.contains("hidden"), "{secret:?}");
    assert_eq!(add("other", &closed).succeeded().stdout, "other\n");
    let list = ["pin", "service", "list"];
    assert_eq!(
        sandbox.ok(&list),
        format!("other  {closed}/\nshelf  https://{address}/psa")
    );
    let known = answer(&sandbox, &list);
    assert_eq!(
        known["token_file"],
        sandbox.path("token").to_str().expect("UTF-8")
    );
    assert!(!known.to_string().contains(TOKEN));
    sandbox
        .run(&["pin", "list", "--pin-service", "other"])
        .failed(1, "cannot reach the pinning service");
    assert_eq!(sandbox.ok(&["pin", "service", "remove", "shelf"]), "shelf");
    sandbox
        .run(&["pin", "service", "remove", "shelf"])
        .failed(1, "there is no pinning service");
    trap.assert_unused();
}

#[test]
fn rejects_answers_that_violate_the_api() {
    type Answer = fn(&str) -> Response<Body>;
    fn status(cid: &str, status: &str) -> String {
        json!({
            "requestid": "one", "status": status, "created": "2026-01-02T03:04:05Z",
            "pin": { "cid": cid }, "delegates": [],
        })
        .to_string()
    }
    let cases: &[(&str, Answer, i32, &str)] = &[
        (
            "list",
            |_| reply(200, body("<html>")),
            1,
            "the answer of the pinning service",
        ),
        (
            "list",
            |_| reply(200, body("{\"count\":-1,\"results\":[]}")),
            1,
            "the answer of the pinning service",
        ),
        (
            "list",
            |_| reply(200, endless(b"[[[[[[[[")),
            1,
            "longer than",
        ),
        ("list", |_| reply(500, endless(b"x")), 1, "longer than"),
        ("list", |_| reply(307, body("")), 1, "a redirect"),
        ("list", |_| reply(403, body("")), 1, "HTTP status 403"),
        ("list", |_| reply(500, body("<html>")), 1, "unknown error"),
        (
            "list",
            |_| {
                reply(
                    409,
                    body(
                        "{\"error\":{\"reason\":\"INSUFFICIENT_FUNDS\",\"details\":\"\\u001b[31mpay\"}}",
                    ),
                )
            },
            1,
            "INSUFFICIENT_FUNDS:  [31mpay (HTTP status 409)",
        ),
        // A list that claims to have more results, and never ends.
        (
            "list",
            |root| {
                let results = format!("{{\"count\":9,\"results\":[{}]}}", status(root, "queued"));
                reply(200, body(results))
            },
            1,
            "an endless list",
        ),
        (
            "post",
            |root| reply(202, body(status(root, "done"))),
            1,
            "unknown status",
        ),
        (
            "post",
            |_| reply(202, body(status(OTHER, "queued"))),
            3,
            "instead of",
        ),
        (
            "post",
            |_| reply(202, body("")),
            1,
            "the answer of the pinning service",
        ),
        (
            "look",
            |_| reply(200, body(status(OTHER, "pinned"))),
            3,
            "instead of",
        ),
        (
            "look",
            |_| reply(404, body("{\"error\":{\"reason\":\"NOT_FOUND\"}}")),
            1,
            "NOT_FOUND",
        ),
        (
            "look",
            |root| reply(200, body(status(root, "pinned").replace("one", "two"))),
            1,
            "another request",
        ),
    ];
    let (sandbox, root) = home(&format!("https://{}", loopback::closed()));
    for (number, &(call, answer, code, what)) in cases.iter().enumerate() {
        let known = root.clone();
        let server = HttpServer::start(move |request| {
            let is_check = request.uri().query() == Some("limit=1");
            let here = match (request.method().as_str(), request.uri().path()) {
                ("POST", _) => "post",
                ("GET", "/pins") => "list",
                _ => "look",
            };
            match here {
                "list" if is_check => reply(200, body("{\"count\":0,\"results\":[]}")),
                here if here == call => answer(&known),
                "list" => reply(200, body("{\"count\":0,\"results\":[]}")),
                "post" => reply(202, body(status(&known, "queued"))),
                _ => reply(200, body(status(&known, "pinned"))),
            }
        });
        let (name, url) = (number.to_string(), format!("http://{}", server.address));
        sandbox.ok(&[
            "pin",
            "service",
            "add",
            &name,
            &url,
            "--token-file",
            "token",
        ]);
        let ran = sandbox.run(&["pin", "add", &root, "--pin-service", &name]);
        assert!(!ran.stderr.contains('\u{1b}'), "{ran:?}");
        ran.failed(code, what);
    }
}
