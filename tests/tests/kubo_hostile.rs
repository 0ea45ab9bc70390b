//! Servers that pretend to be Kubo, or send false answers: the program reports them, limits their responses, and
//! loses nothing.

use std::fs;

use hyper::Response;
use souverain_tests::{
    http::{Body, HttpServer, body, endless, reply},
    program::{Sandbox, noise},
};

const OTHER: &str = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";

fn version(version: &str) -> Response<Body> {
    let text = format!(r#"{{"Version":"{version}","Commit":"","Repo":"18"}}"#);
    reply(200, body(text))
}

fn said(message: &str) -> Response<Body> {
    let text = format!(r#"{{"Message":"{message}","Code":0,"Type":"error"}}"#);
    reply(500, body(text))
}

fn source() -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    sandbox.write("tree/noise", noise(11, 3 << 20));
    let root = sandbox.ok(&["export", "tree"]);
    (sandbox, root)
}

/// Starts a Kubo server whose answers are valid, except for one call.
fn but_for(
    call: &'static str,
    answer: impl Fn() -> Response<Body> + Send + Sync + 'static,
) -> HttpServer {
    HttpServer::start(move |request| {
        let path = request
            .uri()
            .path()
            .trim_start_matches("/api/v0/")
            .to_owned();
        let by_name = request.uri().query().unwrap_or_default().contains("name=");
        if path == call {
            return answer();
        }
        match path.as_str() {
            "version" => version("0.43.0"),
            "pin/ls" if by_name => reply(200, body("")),
            "pin/ls" => said("is not pinned"),
            "block/stat" => said("block was not found locally"),
            "dag/import" => reply(
                200,
                body("{\"Stats\":{\"BlockCount\":7777,\"BlockBytesCount\":9}}\n"),
            ),
            _ => reply(404, body("404 page not found")),
        }
    })
}

#[test]
fn distinguishes_other_servers_from_kubo() {
    let (sandbox, root) = source();
    type Answer = fn() -> Response<Body>;
    let cases: &[(&str, Answer, &str)] = &[
        (
            "version",
            || version("0.28.0"),
            "version 0.29.0 or later is required",
        ),
        ("version", || version("banana"), "is not Kubo"),
        (
            "version",
            || reply(404, body("404 page not found")),
            "is not Kubo",
        ),
        ("version", || reply(307, body("")), "HTTP status 307"),
        ("version", || reply(401, body("")), "HTTP status 401"),
        ("version", || reply(500, body("<html>")), "is not Kubo"),
        ("version", || reply(200, body("<html>")), "is invalid"),
        (
            "version",
            || reply(200, endless(b"{\"Version\":")),
            "is longer than",
        ),
        ("version", || reply(500, endless(b"x")), "is longer than"),
        ("pin/ls", || reply(200, endless(b"aaaa")), "is longer than"),
        ("pin/ls", || reply(200, endless(b"{}\n")), "is invalid"),
        (
            "pin/ls",
            || reply(200, body("{\"Cid\":\"b")),
            "is incomplete",
        ),
        (
            "dag/import",
            || said("disk\\u001b[31m full"),
            "Kubo cannot execute dag/import: disk [31m full",
        ),
        ("dag/import", || reply(200, body("")), "is incomplete"),
        ("dag/import", || reply(200, endless(b"{}\n")), "more than"),
    ];
    for (call, answer, what) in cases {
        let server = but_for(call, answer);
        let backend = format!("kubo=http://{}", server.address);
        let ran = sandbox.run(&["pin", "add", &root, "--backend", &backend]);
        assert!(!ran.stderr.contains('\u{1b}'), "{ran:?}");
        ran.failed(1, what);
    }
    // The home still contains the snapshot.
    assert_eq!(sandbox.snapshot_cids(), [root]);
}

#[test]
fn rejects_wrong_pins_and_counts_of_kubo() {
    let (sandbox, root) = source();
    // The number of blocks is checked before the pin, so `pin/add` is never called.
    let server = but_for("pin/add", || said("unreachable"));
    let add = |server: &HttpServer| {
        let backend = format!("kubo=http://{}", server.address);
        sandbox.run(&["pin", "add", &root, "--backend", &backend])
    };
    add(&server).failed(1, "7777 of ");
    // From here on, the server reports the correct number of blocks.
    let honest_but = |pins: &'static str| {
        HttpServer::start(move |request| {
            let by_name = request.uri().query().unwrap_or_default().contains("name=");
            match request.uri().path() {
                "/api/v0/version" => version("0.43.0"),
                "/api/v0/pin/ls" if by_name => reply(200, body("")),
                "/api/v0/pin/ls" => said("is not pinned"),
                "/api/v0/block/stat" => said("block was not found locally"),
                "/api/v0/dag/import" => {
                    let form = request.body();
                    let start = form
                        .windows(4)
                        .position(|w| w == b"\r\n\r\n")
                        .expect("a head")
                        + 4;
                    let end = form
                        .windows(5)
                        .rposition(|w| w == b"\r\n--s")
                        .expect("a tail");
                    let mut car = protocol::car::Reader::new(&form[start..end]).expect("a CAR");
                    let mut count = 0;
                    while car.next_block().expect("whole").is_some() {
                        count += 1;
                    }
                    let stats =
                        format!("{{\"Stats\":{{\"BlockCount\":{count},\"BlockBytesCount\":1}}}}\n");
                    reply(200, body(stats))
                }
                "/api/v0/pin/add" => reply(200, body(pins)),
                _ => reply(404, body("")),
            }
        })
    };
    let other = format!("{{\"Progress\":1}}\n{{\"Pins\":[\"{OTHER}\"]}}\n");
    let lies = honest_but(Box::leak(other.into_boxed_str()));
    add(&lies).failed(3, &format!("Kubo pinned {OTHER} instead of {root}"));
    add(&honest_but("{\"Progress\":1}\n")).failed(1, "is incomplete");
    add(&honest_but("{\"Pins\":[\"\\u001b[31m\"]}\n")).failed(3, "Kubo pinned [31m instead of");
    let sender = HttpServer::start(|request| match request.uri().path() {
        "/api/v0/version" => version("0.43.0"),
        _ => reply(200, body("")),
    });
    let backend = format!("kubo=http://{}", sender.address);
    sandbox
        .run(&["pin", "remove", &root, "--backend", &backend])
        .failed(1, "has not pinned");
}

#[test]
fn hostile_cars_fail_the_pull_and_leave_no_snapshot() {
    let (sandbox, root) = source();
    sandbox.ok(&["car", "export", &root, "whole.car"]);
    let whole = fs::read(sandbox.path("whole.car")).expect("reads");
    let mut damaged = whole.clone();
    *damaged.last_mut().expect("not empty") ^= 1;
    let twice = [&whole[..], &whole[59..]].concat();
    let cut = whole[..whole.len() - 9].to_vec();
    let early = whole[..59].to_vec();
    let cases: Vec<(Body, i32, &str)> = vec![
        (body(damaged), 3, "does not match"),
        (body(twice), 3, "was not requested"),
        (body(cut), 3, "the received CAR is invalid or incomplete"),
        (body(early), 1, "does not have all blocks of"),
        (
            body("<html>no CAR</html>"),
            3,
            "the received CAR is invalid or incomplete",
        ),
        (
            endless(b"\x00"),
            3,
            "the received CAR is invalid or incomplete",
        ),
        (body(""), 3, "the received CAR is invalid or incomplete"),
    ];
    for (bytes, code, what) in cases {
        let bytes = std::sync::Mutex::new(Some(bytes));
        let server = but_for("dag/export", move || {
            let bytes = bytes.lock().expect("not poisoned").take();
            reply(200, bytes.unwrap_or_else(|| body("")))
        });
        let target = Sandbox::new();
        let backend = format!("kubo=http://{}", server.address);
        let pull = ["pull", &root, "--backend", &backend];
        target.run(&pull).failed(code, what);
        assert_eq!(target.snapshot_cids(), Vec::<String>::new());
    }
}
