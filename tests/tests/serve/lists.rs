//! Lists use earlier work again, and must still show each change at once, and to each token only its own view.

use serde_json::{Value, json};

use super::{Host, column, text};

fn list(host: &Host, token: &str, path: &str, member: &str) -> Value {
    let page = host.call_as(token, &format!("GET {path}")).ok();
    column(page["items"].as_array().expect("a list"), member)
}

#[test]
fn lists_of_homes_show_each_change_of_their_files_at_once() {
    let host = Host::new(&["a"], "");
    let names = |path: &str| list(&host, &host.admin, path, "name");
    assert_eq!(names("tenants"), json!(["a"]));
    host.cli("tenant add b --to home/recipients.txt");
    assert_eq!(names("tenants"), json!(["a", "b"]));
    // Most of these fall into one second, and none changes the database at once.
    for round in 0..20 {
        let plan = format!("[p{round}]\nsources = ['{}']\n", host.path("a"));
        std::fs::write(host.path("tenants/b/plans.toml"), plan).expect("writes");
        assert_eq!(names("plans"), json!([format!("p{round}")]));
    }
    let token = host.token("a", "read");
    for _ in 0..3 {
        assert!(list(&host, &host.admin, "tenants", "home")[1].is_string());
        assert_eq!(list(&host, &token, "tenants", "home"), json!([null]));
        assert_eq!(names("tenants?limit=1"), json!(["a"]));
    }
}

#[test]
fn list_of_jobs_equals_the_single_jobs_in_each_state_and_for_each_token() {
    let host = Host::new(&["a"], "");
    let (token, lock) = (host.token("a", "read"), host.blocked_plan());
    let first = host.job("'export','sources':['~/a'],'options':{'level':5}", "done");
    let second = host.start(&host.admin, "'run','plan':'p'");
    host.until("jobs", "/items/0/state", "running");
    drop(lock);
    host.ends(&second, "done");
    for token in [&host.admin, &token, &host.admin, &token] {
        let jobs = [&second, &text(&first["id"])].map(|id| {
            let mut job = host.call_as(token, &format!("GET jobs/{id}")).ok();
            job["results"] = Value::Null;
            job
        });
        assert_eq!(
            jobs[1]["request"]["options"]["level"] == 5,
            *token == host.admin
        );
        let page = host.call_as(token, "GET jobs").ok();
        assert_eq!(page, json!({ "items": jobs, "next": null }));
    }
    let all = list(&host, &token, "snapshots", "cid");
    let next = text(&host.call_as(&token, "GET snapshots?limit=1").ok()["next"]);
    let rest = list(&host, &token, &format!("snapshots?cursor={next}"), "cid");
    assert_eq!(rest, json!([all[1]]));
}
