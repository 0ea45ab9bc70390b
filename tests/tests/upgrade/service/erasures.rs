//! An erasure says what it cannot know about the deliveries of the release, which have no notes.

use super::OldService;

#[track_caller]
fn assert_erases(service: &OldService, who: &str, is_closed: bool, warning: &str) {
    let ran = service
        .run(&format!("subject erase {who} --yes --json"))
        .succeeded();
    let output = ran.stdout + &ran.stderr;
    assert!(
        output.contains(&format!(r#""closed":{is_closed}"#)) && output.contains(warning),
        "{output}"
    );
}

#[test]
fn delivery_without_notes_warns_and_keeps_the_request_open_if_it_lacks_her_table() {
    for service in OldService::all() {
        let files = &service.files;
        let unknown = "an earlier release made for: acme;";
        assert_erases(&service, "eve@acme.test", true, unknown);
        files.sqlite("app.sqlite", "UPDATE users SET email = 'new@acme.test' WHERE id = 1; ALTER TABLE users RENAME TO people");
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
            unknown,
        );
        let dump = "--home acme dump latest users --erasures tenants/acme/subjects/erasures.txt";
        assert!(!service.ok(dump).contains("ann@"));
    }
}
