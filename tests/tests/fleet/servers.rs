//! Jobs and downloads whose requests each reach another server.

use std::fs::{self, File};

use serde_json::{Value, json};
use souverain_tests::{
    child,
    federation::wait_until,
    fleet::{Fleet, Server, call},
    program::CommandOutput,
    web::curl,
};

const CLAIMS: &str = "SELECT session FROM souverain_service.job_claims";
/// The files are larger than the buffers of a connection, and than the distance between two marks of a download.
const APPLICATION: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY);
    CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants, email TEXT);
    CREATE TABLE files (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants, content BLOB);
    INSERT INTO tenants VALUES (1);
    INSERT INTO users VALUES (7, 1, 'alice@example.org');
    WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 16) INSERT INTO files SELECT i, 1, randomblob(1000000) FROM n";

#[test]
#[ignore = "long: starts PostgreSQL, SeaweedFS and three servers"]
fn job_is_started_once_and_outlives_a_stopped_and_a_killed_server() {
    let mut fleet = Fleet::running(3);
    fleet.sandbox.write("data/file", "content");
    fleet.ok("plan add nightly data");
    let token = fleet.ok("token create --scope admin");
    let locks = Vec::from_iter(fleet.servers.iter().map(block_plan));
    let authorization = format!("Authorization: Bearer {token}");
    let start = |server: &Server, key: &str| -> Value {
        let key = format!("Idempotency-Key: {key}");
        let options = [
            "-H",
            &authorization,
            "-H",
            &key,
            "-d",
            r#"{"command": "run", "plan": "nightly"}"#,
        ];
        serde_json::from_slice(&curl(&server.url("/api/v1/tenants/default/jobs"), &options).body)
            .unwrap()
    };

    let unwanted = start(&fleet.servers[0], "first");
    let other = &fleet.servers[(fleet.server_of(CLAIMS) + 1) % 3];
    post(
        &other.url(&format!("/api/v1/jobs/{}/cancel", text(&unwanted["id"]))),
        &token,
        &json!({}),
    );
    assert_eq!(wait_for_end(other, &token, &unwanted)["state"], "cancelled");

    let job = start(&fleet.servers[0], "second");
    assert_eq!(start(&fleet.servers[1], "second"), job);
    let stopped = fleet.server_of(CLAIMS);
    fleet.servers[stopped].stop();
    let killed = fleet.server_of(CLAIMS);
    let session = fleet.session(killed).unwrap();
    fleet.servers[killed].kill();
    fleet.expire(session);
    drop(locks);

    let last = &fleet.servers[3 - stopped - killed];
    let job = wait_for_end(last, &token, &job);
    assert_eq!(job["state"], "done", "{job}");
    assert_eq!(job["attempts"], 2, "only the kill counts");
    assert_eq!(
        fleet.sql("SELECT count(*) FROM souverain_service.snapshots"),
        "1"
    );

    fleet.postgres.crash();
    let answer = curl(&last.url("/api/v1/jobs"), &["-H", &authorization]);
    assert_eq!((answer.status, answer.header("retry-after")), (503, "2"));
    wait_until("the server stays ready", || {
        (!last.is_ready()).then_some(())
    });
    assert_eq!(curl(&last.url("/livez"), &["-H", "Host: pod"]).status, 200);
}

#[test]
#[ignore = "long: starts PostgreSQL, SeaweedFS and three servers"]
fn downloads_continue_on_other_servers() {
    let fleet = Fleet::running(3);
    fleet.sandbox.sqlite("app.sqlite", APPLICATION);
    fleet.ok("plan add nightly sqlite:app.sqlite --each-tenant tenants.id");
    fleet.ok("subject map sqlite:app.sqlite");
    let created = fleet.run_in("node", "init").succeeded().stdout;
    let key = created
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .unwrap();
    fleet.ok(&format!("tenant add acme --id 1 --to {key}"));
    fleet.ok("run nightly");
    let token = fleet.ok("token create --scope admin");
    save_copy(&fleet, &token);

    let person = json!({ "who": { "identifier": "alice@example.org" }, "tenant": "acme" });
    let export = post(&fleet.url("/api/v1/requests/exports"), &token, &person);
    let (_, link) = text(&export["url"]).split_once("/downloads/").unwrap();
    let expect_after = |job: &Value, status: u16| {
        let job = wait_for_end(&fleet.servers[0], &token, job);
        for server in &fleet.servers {
            assert_eq!(
                curl(&server.url(&format!("/downloads/{link}")), &[]).status,
                status,
                "{job}"
            );
        }
    };
    expect_after(&export["job"], 200);
    expect_after(
        &post(&fleet.url("/api/v1/requests/erasures"), &token, &person),
        410,
    );
}

fn save_copy(fleet: &Fleet, token: &str) {
    let link = post(
        &fleet.url("/api/v1/download-links"),
        token,
        &json!({ "tenant": "acme" }),
    );
    let (_, secret) = text(&link["url"])
        .split_once("#download=")
        .expect("a fragment");
    let begun = post(
        &fleet.servers[0].url("/portal/api/link/downloads"),
        secret,
        &json!({}),
    );
    let path = format!("/portal/api/link/downloads/{}/zip", text(&begun["id"]));
    let authorization = format!("Authorization: Bearer {}", text(&begun["secret"]));
    let get = |server: usize, range: &str| {
        curl(
            &fleet.servers[server].url(&path),
            &["-H", &authorization, "-r", range],
        )
    };

    let mut head = child::command("sh");
    head.args([
        "-c",
        r#"curl -qs --noproxy '*' -H "$0" "$1" | head -c 3000000"#,
    ]);
    let broken = head
        .args([&authorization, &fleet.servers[1].url(&path)])
        .output();
    let mut file = broken.expect("runs").stdout;
    let rest = format!(
        "{}-{}",
        file.len(),
        begun["size"].as_u64().expect("a number") - 2
    );
    let early = wait_until("the link stays in use", || {
        Some(get(0, "-1").status).filter(|status| *status != 429)
    });
    assert_eq!(early, 416, "the last byte comes last");
    file.extend(get(2, &rest).body);
    file.extend(get(0, "-1").body);
    assert_eq!(get(1, "0-").status, 401, "the link is used up");
    assert_eq!(
        fleet.sql("SELECT count(*) FROM souverain_service.transfer_pieces"),
        "0"
    );

    fleet.sandbox.write("copy.zip", file);
    let check = "import sys, zipfile; sys.exit(zipfile.ZipFile(sys.argv[1]).testzip())";
    let checked = CommandOutput::run(
        child::command("python3")
            .args(["-c", check])
            .arg(fleet.sandbox.path("copy.zip")),
    );
    assert_eq!(checked.succeeded().stderr, "");
}

/// Makes the runs of the plan on a server wait until the result is dropped.
fn block_plan(server: &Server) -> File {
    let caches = fs::read_dir(&server.disk).expect("lists").flatten();
    let home = caches
        .map(|cache| cache.path().join("server"))
        .find(|home| home.is_dir());
    let plans = home.expect("the server has a cache").join("plans");
    fs::create_dir_all(&plans).expect("creates");
    wait_until("the plan stays locked", || {
        let (file, is_locked) =
            store::file_lock::try_lock(&plans.join("nightly.lock")).expect("opens");
        is_locked.then_some(file)
    })
}

fn wait_for_end(server: &Server, token: &str, job: &Value) -> Value {
    let url = server.url(&format!("/api/v1/jobs/{}", text(&job["id"])));
    wait_until("the job does not end", || {
        Some(call("GET", &url, token, &Value::Null).1).filter(|job| job["finished"].is_string())
    })
}

fn post(url: &str, token: &str, body: &Value) -> Value {
    let (status, answer) = call("POST", url, token, body);
    assert!((200..300).contains(&status), "{url}: {answer}");
    answer
}

fn text(value: &Value) -> &str {
    value.as_str().expect("is text")
}
