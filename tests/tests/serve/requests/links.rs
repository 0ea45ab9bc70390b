//! Links to exports, restarts, and a full disk.

use std::fs::{self, File};

use rustix::fs::{FlockOperation, flock};
use serde_json::json;
use souverain_tests::{
    disk::SmallDisk, federation::wait_until, program::noise, running::RunningAgent,
};

use super::{Host, KIM, LOU, column, result, text};

const BROWSER: &str = "Accept: text/html\r\n";

/// Makes exports wait until the returned file is closed.
fn block_exports(host: &Host) -> File {
    fs::create_dir_all(host.path("home/subjects/downloads")).expect("creates");
    let directory = File::open(host.path("home/subjects/downloads")).expect("opens");
    flock(&directory, FlockOperation::LockExclusive).expect("locks");
    directory
}

/// Moves the end of a link into the past.
fn expire(host: &Host, job: &serde_json::Value) {
    let name = format!("home/serve/requests/{}.json", text(&job["id"]));
    let mut case: serde_json::Value =
        serde_json::from_str(&host.sandbox.read(&name)).expect("parses");
    case["link"]["expires"] = json!("2020-01-01T00:00:00Z");
    host.write(&name, &case.to_string());
}

#[test]
fn link_resumes_survives_a_restart_and_ends_with_its_file() {
    let mut host = Host::of_clinics();
    host.sandbox.write("app/scans/..\\..\\x", noise(1, 600_000));
    host.sandbox.sqlite(
        "app/clinics.db",
        "UPDATE visits SET scan = '..\\..\\x' WHERE id = 3",
    );
    let token = host.open_to_application();
    let (job, link) = host.export(&token, LOU, "done");
    host.unpack(&link);
    host.shell("cmp unpacked/files/scans/.._.._x app/scans/..?..?x");
    host.restart();
    host.shell(&format!(
        "get() {{ curl --noproxy '*' -sSf \"$@\" {}; }}
         get -r 0-299999 -o part.zip; test $(wc -c < part.zip) = 300000; get -C - -o part.zip; cmp part.zip data.zip",
        host.link(&link)
    ));
    host.open(&link, "Range: bytes=9999999-\r\n")
        .refused(416, "outside");

    let (second, other) = host.export(
        &token,
        &format!("{KIM},'tenant':'south','language':'fr'"),
        "done",
    );
    let [(id, _), (_, key)] = [&link, &other].map(|link| link.rsplit_once('.').expect("a key"));
    for wrong in [
        &format!("{id}.{key}"),
        &link[..link.len() - 1],
        id,
        "/downloads/",
        "/downloads/../x",
    ] {
        host.open(wrong, BROWSER)
            .refused(410, "<h1>This link has expired");
    }
    let french = format!("{BROWSER}Accept-Language: de, fr-CH;q=0.9, en;q=0.5\r\n");
    host.open(id, &french).refused(410, "Demandez de nouveau");
    expire(&host, &second);
    host.open(&other, BROWSER).refused(410, "Ce lien a expiré");
    assert_eq!(host.files_in("home/subjects/downloads"), 2);
    // Nobody opens this one.
    expire(&host, &job);
    host.restart();
    let left = || host.files_in("home/subjects/downloads") + host.files_in("home/serve/requests");
    wait_until("the deletion", || (left() == 0).then_some(()));
}

#[test]
fn erasure_on_the_command_line_deletes_the_downloads_of_its_person_and_tenant() {
    let mut host = Host::of_clinics();
    let token = host.open_to_application();
    let link = |tenant| {
        host.export(&token, &format!("'who':'users.id=1',{tenant}"), "done")
            .1
    };
    let links = ["'tenant':'north'", "'tenant':'south'", "'all_tenants':true"].map(link);
    host.cli("subject erase kim@home.test --tenant clinics.id=1 --yes");
    assert_eq!(
        links.map(|link| host.open(&link, "").status),
        [410, 200, 410]
    );
}

#[test]
fn waiting_jobs_survive_a_kill_and_a_cancelled_erasure_stays_an_open_request() {
    let mut host = Host::of_clinics();
    let token = host.open_to_application();
    let (lock, keyed) = (
        block_exports(&host),
        format!("{token}\r\nIdempotency-Key: 1"),
    );
    let request = format!("POST requests/exports {{{KIM},'tenant':'north'}}");
    let export = host.call_as(&keyed, &request).ok();
    let (id, link) = (text(&export["job"]["id"]), text(&export["url"]));
    let pid = wait_until("the start", || host.pid(&format!("jobs/{id}")));
    let erase = |who| {
        text(
            &host
                .call_as(&token, &format!("POST requests/erasures {{{who}}}"))
                .ok()["id"],
        )
    };
    let (erasure, cancelled) = (erase(LOU), erase("'who':'max@home.test'"));
    host.call_as(&token, &format!("POST jobs/{cancelled}/cancel"))
        .ok();
    host.open(&link, BROWSER).refused(409, "being prepared");
    let head = host.shell(&format!("curl --noproxy '*' -sI {}", host.link(&link)));
    assert!(head.contains("retry-after: 2"), "{head}");
    assert_eq!(
        host.call(&format!("GET jobs/{erasure}")).ok()["state"],
        "waiting"
    );
    host.assert_forgot(&["@home.test"]);
    host.shell(&format!(
        "! grep -q home.test /proc/{pid}/cmdline /proc/{pid}/environ"
    ));

    host.server = None;
    host.shell(&format!("kill -9 {pid}"));
    // As if the server had been killed before it stored its answer.
    let forget = "UPDATE requests SET json = json_set(json, '$.response', NULL)";
    let state = rusqlite::Connection::open(host.path("home/serve/state.sqlite"));
    state
        .and_then(|state| state.execute(forget, []))
        .expect("updates");
    host.restart();
    assert_eq!(host.call_as(&keyed, &request).ok()["url"], link);
    drop(lock);
    assert_eq!(host.ends(&id, "done")["attempts"], 2);
    host.ends(&erasure, "done");
    assert!(host.unpack(&link).contains("kim-first"));
    assert_eq!(host.notes(), "kim-first kim-second max-second");
    assert_eq!(
        column(&host.requests(&token, "?open=true"), "id"),
        json!(["2"])
    );
    assert_eq!(host.files_in("home/serve/requests"), 1);
}

#[test]
fn full_disk_fails_the_export_and_leaves_nothing() {
    let mut host = Host::of_clinics();
    host.sandbox
        .write("app/scans/lou@home.test.png", noise(1, 2 << 20));
    let directory = host.sandbox.path("home/subjects/downloads");
    fs::create_dir(&directory).expect("creates");
    let Some(disk) = SmallDisk::mount(&directory, 1) else {
        return;
    };
    let command = host
        .sandbox
        .command(&["--home", &host.path("home"), "serve"]);
    host.server = Some(RunningAgent::run(&mut disk.on(&command)));
    let token = host.token("north", "subject");
    let (job, link) = host.export(&token, LOU, "failed");
    assert_eq!(result(&job, "subject_refused")["code"], "disk-full");
    assert_eq!(job["failure"]["error"], "the disk of the server is full");
    host.open(&link, BROWSER).refused(410, "no space");
    assert_eq!(fs::read_dir(disk.outside()).expect("lists").count(), 0);
    assert!(host.requests(&token, "?open=false").is_empty());
    disk.grow(8);
    assert!(
        host.unpack(&host.export(&token, LOU, "done").1)
            .contains("lou-first")
    );
}
