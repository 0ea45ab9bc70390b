//! The state of the server: tenants, tokens, jobs, incidents and requests of persons.

use std::fs;

use serde_json::Value;
use souverain_tests::{child, federation::wait_until, program::pipe, web::curl};

use super::{OldService, assert_includes};

const RUN: &str = r#"{"command": "run", "plan": "nightly"}"#;

#[test]
fn answers_as_the_release_did() {
    for service in OldService::all() {
        service.assert_prints("tenant list", "tenants.jsonl");
        service.ok("verify elm.statement");
        let server = service.serve();
        let tokens = |list: Value| list["items"].as_array().map(Vec::len);
        let valid = tokens(service.expected_json("api/tokens"));
        wait_until("the server deletes the expired token", || {
            (tokens(server.json("operator", "tokens", &[])) == valid).then_some(())
        });
        for file in fs::read_dir(service.files.path("expected/api")).expect("a folder") {
            let name = file.expect("an entry").file_name();
            let name = name.to_string_lossy();
            let old = service.expected_json(&format!("api/{name}"));
            let new = server.json("operator", &name.replace('.', "/"), &[]);
            assert_includes(&service.with_old_paths(&new), &old, &name);
        }
    }
}

#[test]
fn tokens_keep_their_rights_and_their_limits() {
    for service in OldService::all() {
        let server = service.serve();
        for (token, route, status) in [
            ("operator", "tenants/acme", 200),
            ("cedar", "tenants/cedar", 200),
            ("cedar", "tenants/acme", 404),
            ("cedar", "requests", 403),
            ("application", "requests", 200),
            ("application", "tenants", 403),
            ("expired", "tenants", 401),
            ("revoked", "tenants", 401),
        ] {
            let answer = server.request(token, route, &[]);
            assert_eq!(answer.status, status, "{token}: {route}");
        }
    }
}

#[test]
fn repeats_no_job_and_ends_the_open_incident() {
    for service in OldService::all() {
        let server = service.serve();
        let again = ["-d", RUN, "-H", "Idempotency-Key: first"];
        let job = server.json("operator", "tenants/default/jobs", &again);
        assert_eq!(job["id"], service.expected_json("job.json")["id"]);

        let has_failed_run = || {
            let open = server.json("operator", "incidents?open=true", &[]);
            let open = open["items"].as_array().expect("a list");
            open.iter().any(|incident| incident["kind"] == "run_failed")
        };
        assert!(has_failed_run());
        server.job("operator", "tenants/default/jobs", RUN);
        wait_until("the incident ends", || (!has_failed_run()).then_some(()));
    }
}

#[test]
fn link_to_the_export_of_a_person_still_works() {
    for service in OldService::all() {
        let server = service.serve();
        let export = service.expected_json("export.json");
        let link = export["url"].as_str().expect("a link");
        let path = &link[link.find("/downloads/").expect("a path")..];
        let zip = curl(&server.process.url(path), &[]);
        assert_eq!(zip.status, 200);
        service.files.write("old.zip", zip.body);
        let mut unzip = child::command("python3");
        unzip.args(["-m", "zipfile", "-e", "old.zip", "old"]);
        pipe(unzip.current_dir(service.files.path("")), b"");

        // The map still selects the same rows, and hides the motto.
        service.ok("subject export ann@acme.test --tenant tenants.id=1 --output new");
        let table =
            |export: &str, name: &str| service.files.read(&format!("{export}/app/{name}.csv"));
        assert_eq!(
            table("old", "users"),
            "id,tenant_id,email\n1,1,ann@acme.test\n"
        );
        for name in ["users", "notes", "comments"] {
            assert_eq!(table("new", name), table("old", name));
        }
    }
}

#[test]
fn erasure_follows_the_old_map_and_closes_the_old_request() {
    for service in OldService::all() {
        let server = service.serve();
        let open = || {
            let requests = server.json("application", "requests?open=true", &[]);
            requests["items"].as_array().expect("a list").len()
        };
        assert_eq!(open(), 1);
        let eve = r#"{"who": {"identifier": "eve@acme.test"}, "tenant": "acme"}"#;
        server.job("application", "requests/erasures", eve);
        assert_eq!(open(), 0);
        let left = "SELECT email, issued FROM users JOIN invoices ON user_id = users.id; SELECT * FROM notes WHERE writer = 3";
        assert_eq!(
            service.files.sqlite("app.sqlite", left),
            "nobody@acme.test|2026-01-31\n"
        );

        // The old and the new erasure both apply to the first delivery.
        service.ok(&format!(
            "--home acme subscribe --address {}",
            server.process.tcp()
        ));
        service.ok("--home acme sync");
        assert_eq!(
            service.column("--home acme dump latest~1 notes", "text"),
            ["anvil"]
        );
    }
}
