//! The register describes the exportable data, and the audit compares it with the deliveries.

use std::fs;

use protocol::block::{raw_cid, sha256};
use serde_json::{Value, json};
use souverain_tests::program::{CommandOutput, Sandbox};

const SHOP: &str = r#"
    CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants, "<b>" TEXT);
    CREATE TABLE scores (id INTEGER PRIMARY KEY, formula TEXT);
    INSERT INTO tenants VALUES (1, 'acme'); INSERT INTO orders VALUES (1, 1, 'planted');"#;

fn run(server: &Sandbox, args: &[&str]) -> CommandOutput {
    server.run_with(&[("SOUVERAIN_TENANTS", "tenants")], args)
}

fn service() -> Sandbox {
    let server = Sandbox::new();
    server.sqlite("shop.sqlite", SHOP);
    server.write("uploads/1/contract.txt", "planted");
    server.write("map.toml", "exclude = ['scores']");
    let recipients = server.home().join("recipients.txt");
    let recipients = fs::read_to_string(recipients).expect("reads");
    let recipient = recipients.lines().find(|line| line.starts_with("age1"));
    let recipient = recipient.expect("a recipient");
    let tenant = ["tenant", "add", "acme", "--id", "1", "--to", recipient];
    run(&server, &tenant).succeeded();
    let plan = "plan add nightly sqlite:shop.sqlite --each-tenant tenants.id --map map.toml --files uploads/{id}/**";
    run(&server, &Vec::from_iter(plan.split(' '))).succeeded();
    server
}

/// Returns the results of the check of the register.
fn findings(server: &Sandbox) -> Vec<Value> {
    let mut findings = run(server, &["audit", "--json"]).objects();
    assert!(findings.iter().any(|finding| finding["check"].is_string()));
    findings.retain(|finding| finding["check"] == "portability-register");
    findings
}

#[track_caller]
fn assert_finding(server: &Sandbox, status: &str, texts: &[&str]) {
    let [finding] = &findings(server)[..] else {
        panic!("one finding for each plan");
    };
    assert_eq!(finding["status"], status, "{finding}");
    for text in texts {
        assert!(finding.to_string().contains(text), "{text}: {finding}");
    }
}

#[test]
fn lists_tables_files_and_formats_but_no_data() {
    let server = service();
    let markdown = run(&server, &["tenant", "register"]).succeeded().stdout;
    for file in ["register.html", "register.html", "register.json"] {
        run(&server, &["tenant", "register", file]).succeeded();
    }
    let (html, text) = (server.read("register.html"), server.read("register.json"));
    for form in [&markdown, &html, &text] {
        for part in ["orders", "tenant_id", "scores", "uploads/", "recover.sh"] {
            assert!(form.contains(part), "{part}: {form}");
        }
        let directory = server.path("").display().to_string();
        for secret in ["acme", "planted", &directory] {
            assert!(!form.contains(secret), "{secret}: {form}");
        }
    }
    assert!(markdown.contains("### Withheld tables\n\n- scores\n"));
    assert!(html.contains("<td>&lt;b&gt;</td>") && !html.contains("<b>"));
    let register: Value = serde_json::from_str(&text).expect("JSON");
    let tables = register["plans"][0]["tables"].as_array().expect("tables");
    let rows = |name| &tables.iter().find(|one| one["name"] == name).expect(name)["rows"];
    assert_eq!(
        json!([rows("orders"), rows("scores")]),
        json!(["own", "withheld"])
    );
    let digest = raw_cid(&sha256(text.as_bytes())).to_string();
    assert!(server.ok(&["log", "show", "--json"]).contains(&digest));

    server.write("notes.md", "mine");
    run(&server, &["tenant", "register", "notes.md"]).failed(1, "notes.md");
    assert_eq!(server.read("notes.md"), "mine");
}

#[test]
fn audit_compares_the_register_with_the_last_run() {
    let server = service();
    let register = || run(&server, &["tenant", "register"]).succeeded();
    assert_finding(&server, "fail", &["has no register", "tenant register"]);
    register();
    assert_finding(&server, "not-checked", &["run nightly"]);
    run(&server, &["run", "nightly"]).succeeded();
    assert_finding(&server, "pass", &[]);

    let changes = "ALTER TABLE orders ADD note TEXT;
        CREATE TABLE invoices (id INTEGER PRIMARY KEY, tenant_id INTEGER REFERENCES tenants)";
    server.sqlite("shop.sqlite", changes);
    run(&server, &["plan", "accept", "nightly", "--yes"]).succeeded();
    run(&server, &["run", "nightly"]).succeeded();
    let texts = ["lacks the table invoices", "rows of the table orders"];
    assert_finding(&server, "fail", &texts);
    let text = run(&server, &["tenant", "register", "--format", "json"]).succeeded();
    assert_finding(&server, "pass", &[]);

    let digest = raw_cid(&sha256(text.stdout.as_bytes()));
    fs::write(server.home().join(format!("audits/{digest}.json")), "{}").expect("writes");
    assert_finding(&server, "fail", &["is lost or changed"]);
}

#[test]
fn home_without_deliveries_has_no_register_and_no_finding() {
    let server = Sandbox::new();
    run(&server, &["tenant", "register"]).failed(1, "no plan of this home delivers");
    assert_eq!(findings(&server), [] as [Value; 0]);
}

#[test]
fn audit_looks_for_deliveries_at_the_tenants_and_for_their_map_at_the_server() {
    let server = service();
    let status = |home: &[&str], check: &str| {
        let findings = run(&server, &[home, &["audit", "--json"]].concat()).objects();
        let finding = findings.iter().find(|finding| finding["check"] == check);
        finding.expect("a finding")["status"].clone()
    };
    assert_eq!(status(&[], "fresh-export"), "fail");
    run(&server, &["run", "nightly"]).succeeded();
    assert_eq!(status(&[], "fresh-export"), "pass");
    assert_eq!(status(&[], "subjects-map"), "fail");
    let tenant = ["--home", "tenants/acme"];
    assert_eq!(status(&tenant, "fresh-export"), "pass");
    assert_eq!(status(&tenant, "subjects-map"), "not-checked");
}
