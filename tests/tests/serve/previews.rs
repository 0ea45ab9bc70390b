//! Previews of plans that are not saved, and the options of plans that only the operator has.

use serde_json::{Value, json};

use super::{Host, column, text};

const SHOP: &str = "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1), (2);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants); INSERT INTO orders VALUES (1, 1), (2, 1), (3, 2);
    CREATE TABLE countries (name TEXT); INSERT INTO countries VALUES ('France');
    CREATE TABLE sessions (key TEXT); INSERT INTO sessions VALUES ('k')";

/// Runs a preview of the plan `p`, and returns its job.
fn preview(host: &Host, token: &str, tenant: &str, settings: &str) -> Value {
    let request = format!("{{'command':'preview','plan':'p','settings':{settings}}}");
    let job = host.call_as(token, &format!("POST tenants/{tenant}/jobs {request}"));
    host.ends(&text(&job.ok()["id"]), "done")
}

fn result(job: &Value) -> &Value {
    let last = job["results"].as_array().and_then(|all| all.last());
    last.filter(|last| last["type"] == "preview")
        .expect("a preview")
}

/// Returns one member of each item in a list of the result, by the name of the item.
fn by_name(job: &Value, list: &str, member: &str) -> Value {
    let items = result(job)[list].as_array().expect("a list").iter();
    items
        .map(|item| (text(&item["name"]), item[member].clone()))
        .collect()
}

#[test]
fn preview_describes_the_snapshot_and_changes_nothing() {
    let host = Host::new(&["a"], "");
    host.sandbox.sqlite("a/shop.db", SHOP);
    host.write("a/uploads/kept", "12345");
    host.write("a/uploads/cache.tmp", "");
    let token = host.token("a", "plans run");
    let log_size = || host.call("GET tenants/a/log").ok()["size"].take();
    let before = log_size();
    let settings = "{'sources':['sqlite:~/a/shop.db','~/a/uploads'],'export':{'exclude':['*.tmp'],'exclude_table':['sessions']}}";
    let job = preview(&host, &token, "a", settings);
    let rows = by_name(&job, "tables", "rows");
    assert_eq!(
        [&rows["orders"], &rows["tenants"], &rows["countries"]],
        [3, 2, 1]
    );
    let found = result(&job);
    assert_eq!(
        (&found["rows"], &found["file_count"]),
        (&json!(6), &json!(2)),
        "{found}"
    );
    assert_eq!(found["files"][0]["name"], "uploads");
    assert_eq!(found["excluded"], json!(["*.tmp", "sessions"]));
    for list in ["plans", "snapshots"] {
        assert_eq!(host.call(&format!("GET {list}")).ok()["items"], json!([]));
    }
    assert_eq!(log_size(), before);

    let read = |token: &str| {
        host.call_as(token, &format!("GET jobs/{}", text(&job["id"])))
            .ok()
    };
    assert_eq!(read(&token)["results"], job["results"]);
    assert!(read(&host.token("a", "read"))["results"].is_null());
}

#[test]
fn preview_is_refused_like_the_change_of_its_plan() {
    let host = Host::new(&["a", "b"], "");
    host.sandbox.sqlite("shop.db", SHOP);
    host.call("PUT tenants/a/plans/rows {'sources':['sqlite:~/shop.db'],'export':{'tenant':'tenants.id=1'}}").ok();
    let token = host.token("a", "plans run");
    for (token, tenant, plan, settings, status) in [
        (&token, "a", "p", "'sources':['~/b']", 403),
        (&token, "a", "p", "'sources':['~/a'],'before':'true'", 403),
        (&token, "a", "p", "'sources':['~/a'],'car':'~/a/x.car'", 403),
        (
            &token,
            "a",
            "p",
            "'sources':['~/a'],'drill':{'every':'1d'}",
            403,
        ),
        (
            &token,
            "a",
            "p",
            "'sources':['~/a'],'export':{'each_tenant':'tenants.id'}",
            403,
        ),
        (
            &token,
            "a",
            "p",
            "'sources':['~/a'],'schedule':'never'",
            422,
        ),
        (&token, "a", "rows", "'sources':['~/a']", 403),
        (&host.admin, "b", "p", "'sources':['sqlite:~/shop.db']", 422),
    ] {
        let saved = host.call_as(
            token,
            &format!("PUT tenants/{tenant}/plans/{plan} {{{settings}}}"),
        );
        let request = format!("{{'command':'preview','plan':'{plan}','settings':{{{settings}}}}}");
        let tried = host.call_as(token, &format!("POST tenants/{tenant}/jobs {request}"));
        assert_eq!((tried.status, tried), (status, saved), "{settings}");
    }
    let request =
        "POST tenants/a/jobs {'command':'preview','plan':'p','settings':{'sources':['~/a']}}";
    host.call_as(&host.token("a", "plans"), request)
        .refused(403, "run");
    host.call_as(&host.token("a", "run"), request)
        .refused(403, "plans");
}

#[test]
fn operator_previews_and_saves_the_first_plan_that_delivers() {
    let host = Host::new(&[], "");
    host.sandbox.sqlite("shop.db", SHOP);
    host.cli("tenant add acme --id 1 --to home/recipients.txt");
    host.call("POST tenants {'name':'birch','tenant_id':'2','recipients':[]}")
        .ok();
    let settings = "{'sources':['sqlite:~/shop.db'],'before':'notify s3cret',
        'export':{'each_tenant':'tenants.id','shared':['countries'],'exclude_table':['sessions']}}";
    let job = preview(&host, &host.admin, "default", settings);
    assert_eq!(
        by_name(&job, "tables", "share"),
        json!({ "tenants": "own", "orders": "own", "countries": "shared", "sessions": "withheld" })
    );
    let tenants = result(&job)["tenants"].as_array().expect("a list");
    assert_eq!(
        column(tenants, "outcome"),
        json!(["would_deliver", "no_key"])
    );
    assert_eq!(column(tenants, "rows"), json!([4, 0]));
    assert!(!job.to_string().contains("s3cret"));
    assert_eq!(host.call("GET snapshots").ok()["items"], json!([]));
    host.call(&format!("PUT tenants/default/plans/p {settings}"))
        .ok();
}

#[test]
fn car_drill_and_hook_timeout_stay_until_the_operator_names_them() {
    let host = Host::new(&["a"], "");
    let put = |members: &str| {
        host.call(&format!(
            "PUT tenants/a/plans/p {{'sources':['~/a']{members}}}"
        ))
    };
    put(",'car':'relative.car'").refused(422, "absolute");
    let set = put(",'car':'~/copy.car','hook_timeout':'5m'").ok();
    assert_eq!(set["restricted"], false);
    host.job("'run','plan':'p'", "done");
    host.cli("verify copy.car");

    put(",'drill':{'every':'30d','check':['notify s3cret']}").ok();
    let kept = &put(",'drill':{}").ok()["settings"];
    assert_eq!(
        [&kept["hook_timeout"], &kept["drill"]["every"]],
        ["5m", "30d"]
    );
    assert_eq!(kept["car"], host.path("copy.car"));
    let seen = host
        .call_as(&host.token("a", "read"), "GET tenants/a/plans/p")
        .ok();
    assert!(
        ["car", "drill", "hook_timeout"]
            .iter()
            .all(|key| seen["settings"][key].is_null())
    );
    let log = host
        .cli("--home tenants/a log show --action plan.set --json --details -i home/identity.txt");
    assert!(log.contains("blake3:") && !log.contains("s3cret"), "{log}");

    put(",'car':null,'hook_timeout':null,'drill':{'every':null,'check':[]}").ok();
    let file = host.sandbox.read("tenants/a/plans.toml");
    assert_eq!(
        file.trim(),
        format!("[p]\nsources = [\"{}\"]", host.path("a"))
    );
}
