//! An erasure says what it cannot know about the deliveries of a release that kept no notes.

use serde_json::json;

use super::OldService;

const WITHOUT_NOTES: &str = "0.2.0-1f65b96e.service";

#[track_caller]
fn assert_erases(service: &OldService, who: &str, is_closed: bool, warning: &str) {
    let ran = service
        .run(&format!("subject erase {who} --yes --json"))
        .exited(if is_closed { 0 } else { 4 }, "");
    let output = ran.stdout + &ran.stderr;
    assert!(
        output.contains(&format!(r#""closed":{is_closed}"#)) && output.contains(warning),
        "{output}"
    );
}

#[test]
fn delivery_without_notes_warns_and_keeps_the_request_open_if_it_lacks_her_table() {
    let service = OldService::unpack(WITHOUT_NOTES);
    let files = &service.files;
    let all = "an earlier release made for 3 tenants: acme, cedar, elm;";
    assert_erases(&service, "eve@acme.test", true, all);
    files.sqlite(
        "app.sqlite",
        "UPDATE users SET email = 'new@acme.test' WHERE id = 1; ALTER TABLE users RENAME TO people",
    );
    let map = "home/subjects/app.toml";
    files.write(map, files.read(map).replace("users", "people"));
    for _ in 0..2 {
        assert_erases(
            &service,
            "new@acme.test",
            false,
            "do not list the person's table",
        );
    }
    assert_erases(
        &service,
        "ann@acme.test --tenant tenants.id=1",
        true,
        "an earlier release made for 1 tenant: acme;",
    );
    let dump = "--home acme dump latest users --erasures tenants/acme/subjects/erasures.txt";
    assert!(!service.run(dump).incomplete().stdout.contains("ann@"));
}

#[test]
fn former_tenant_without_notes_is_named_but_gets_no_erasure() {
    let service = OldService::unpack(WITHOUT_NOTES);
    let files = &service.files;
    files.sqlite(
        "app.sqlite",
        "DELETE FROM users WHERE id = 5; DELETE FROM notes WHERE writer = 5",
    );
    let named = format!(
        r#""unsearched_tenants":{}"#,
        json!(["acme", "cedar", "elm"])
    );
    assert_erases(&service, "kim@cedar.test", true, &named);

    let server = service.serve();
    let kim = r#"{"who": {"identifier": "kim@cedar.test"}, "all_tenants": true}"#;
    let job = server.json("application", "requests/erasures", &["-d", kim]);
    let route = format!("jobs/{}/events", job["id"].as_str().expect("an id"));
    let events = server.request("application", &route, &[]).body;
    let events = String::from_utf8_lossy(&events);
    assert!(
        events.contains(&named) && events.contains("personal-data"),
        "{events}"
    );
    assert!(!files.path("tenants/cedar/subjects/erasures.txt").exists());
}
