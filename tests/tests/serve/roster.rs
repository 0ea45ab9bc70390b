//! The roster in the API, and adding all tenants of a database.

use serde_json::{Value, json};

use super::{Host, column, text};

/// Returns a running server without tenants, whose plan `nightly` reads these rows of `(id, name)`.
fn start(rows: &str) -> Host {
    let host = Host::new(&[], "");
    let tables = "CREATE TABLE tenants (id TEXT PRIMARY KEY, name TEXT)";
    (host.sandbox).sqlite(
        "shop.db",
        &format!("{tables}; INSERT INTO tenants VALUES {rows}"),
    );
    host.cli("plan add nightly sqlite:shop.db --each-tenant tenants.id");
    host
}

fn members(list: &Value, name: &str) -> Value {
    column(list.as_array().expect("a list"), name)
}

fn names(host: &Host, query: &str) -> Value {
    members(
        &host.call(&format!("GET roster?{query}")).ok()["items"],
        "name",
    )
}

#[test]
fn all_tenants_of_a_database_get_free_names_once() {
    let host = start(
        "('1', 'Old'), ('2', 'Société Générale & Co.'), ('3', 'ACME'), ('4', '../acme'), ('5', 'Default'), ('6', '東京'), ('7', NULL)",
    );
    host.cli("tenant add first --id 01");
    let all = "POST roster/tenants {'plan':'nightly'}";
    let expected = json!([
        "societe-generale-co",
        "acme",
        "acme-4",
        "default-5",
        "tenant-6",
        "tenant-7"
    ]);
    let tried = host
        .call("POST roster/tenants {'plan':'nightly','dry_run':true}")
        .ok();
    assert_eq!(members(&tried["tenants"], "name"), expected);
    let printed = host.cli("tenant add --from-plan nightly --name-by-id --dry-run");
    assert!(
        printed.starts_with("tenant-2  would add  id: 2\n"),
        "{printed}"
    );
    for wrong in [
        "one --id 9 --dry-run",
        "--from-plan nightly --to home/recipients.txt",
    ] {
        assert_eq!(host.run(&format!("tenant add {wrong}")).code, Some(2));
    }
    assert_eq!(names(&host, ""), json!(["first"]));

    assert!((0..6).any(|_| host.call(all).ok()["remaining"] == 0));
    assert_eq!(
        host.call(all).ok(),
        json!({ "tenants": [], "known": 7, "remaining": 0 })
    );
    assert_eq!(host.call("GET tenants/acme-4").ok()["id"], "4");

    (host.sandbox).sqlite(
        "shop.db",
        "INSERT INTO tenants VALUES (' x', 'Spaced'), ('8', 'Acme')",
    );
    host.run("tenant add --from-plan nightly --max-jobs 3")
        .failed(1, "cannot add 1 of 2");
    assert_eq!(
        host.call("GET tenants/acme-8").ok()["settings"]["quota"]["jobs"],
        3
    );
    assert_eq!(
        host.call("GET plans/nightly/owners").ok()["tables"][0]["owner"],
        "tenant"
    );
    host.call("GET plans/weekly/owners").refused(404, "plan");
    host.call("POST roster/tenants {'plan':'weekly'}")
        .refused(409, "no plan weekly");
}

#[test]
fn added_tenant_is_bound_before_its_first_run() {
    let host = start("('1', 'acme'), ('2', 'birch')");
    let change = |sql| host.sandbox.sqlite("shop.db", sql);
    change("ALTER TABLE tenants ADD created_at TEXT; UPDATE tenants SET created_at = '2020-01-01'");
    host.cli("plan accept nightly --yes");
    host.cli("tenant add --from-plan nightly");
    host.shell("cp home/recipients.txt tenants/acme && cp home/recipients.txt tenants/birch");
    change("REPLACE INTO tenants VALUES ('2', 'other', '2021-02-03')");
    host.run("run nightly").failed(1, "another row");
    assert_eq!(names(&host, "state=stopped"), json!(["birch"]));
    assert_eq!(names(&host, "state=delivered"), json!(["acme"]));

    host.shell("mv tenants/acme away");
    let status = host.run("status").stdout;
    for hint in ["resume birch --accept-row", "mount its disk"] {
        assert!(status.contains(hint), "{status}");
    }
}

#[test]
fn roster_lists_the_worst_first_and_a_tenant_sees_only_itself() {
    let host = start("('1', 'a'), ('2', 'b'), ('X3', 'c'), ('4', 'd')");
    for tenant in ["acme --id 1", "cedar --id X3", "dune --id 4"] {
        host.cli(&format!("tenant add {tenant} --to home/recipients.txt"));
    }
    host.cli("tenant add birch --id 2");
    host.cli("run nightly");
    assert_eq!(host.call("GET roster/summary").ok()["healthy"], true);
    (host.sandbox).sqlite("shop.db", "UPDATE tenants SET id = '5' WHERE id = '4'");
    host.run("run nightly").failed(1, "dune");
    host.shell("mv tenants/cedar cedar");

    let all = host.call("GET roster").ok()["items"].take();
    assert_eq!(
        members(&all, "state"),
        json!(["stopped", "failed", "no_key", "delivered"])
    );
    assert_eq!(
        members(&all, "cause"),
        json!(["row", "home_gone", null, null])
    );
    assert_eq!(
        members(&all[3]["periods"], "state"),
        json!(["unconfirmed", "unconfirmed"])
    );
    let cursor = text(&host.call("GET roster?limit=2").ok()["next"]);
    for (query, expected) in [
        (
            format!("cursor={cursor}").as_str(),
            json!(["birch", "acme"]),
        ),
        ("sort=name&limit=3", json!(["acme", "birch", "cedar"])),
        ("search=+x3", json!(["cedar"])),
        ("search=E&state=stopped", json!(["dune"])),
        ("search=%25", json!([])),
        ("tenant=cedar", json!(["cedar"])),
    ] {
        assert_eq!(names(&host, query), expected, "{query}");
    }
    host.call("GET roster?state=fine").refused(400, "fine");
    let summary = host.call("GET roster/summary").ok();
    assert_eq!(summary["healthy"], false);
    assert_eq!(members(&summary["causes"], "tenants"), json!([1, 1]));

    let token = host.token("dune", "admin");
    for route in ["roster", "roster/summary"] {
        let own = host
            .call_as(&token, &format!("GET {route}"))
            .ok()
            .to_string();
        assert!(own.contains("ask the operator"), "{own}");
        for secret in ["acme", "birch", "cedar", "row"] {
            assert!(!own.contains(secret), "{own}");
        }
        let missing = host.call(&format!("GET {route}?tenant=nobody"));
        let other = host.call_as(&token, &format!("GET {route}?tenant=acme"));
        assert_eq!((other.status, other), (404, missing));
    }
    let decision = "POST roster/rows {'tenants':['dune'],'decision':'move','id':'5'}";
    for call in [
        decision,
        "POST roster/tenants {'plan':'nightly'}",
        "GET plans/nightly/owners",
        "GET roster/restores",
        "POST roster/restores {'tenants':[{'tenant':'dune'}]}",
    ] {
        host.call_as(&token, call).refused(403, "operator");
    }
    host.call("POST roster/rows {'tenants':[],'decision':'accept'}")
        .refused(422, "does not fit");
    host.call(decision).ok();
    // The server leaves this directory if the home vanishes while it opens the index.
    host.shell("mkdir -p tenants/cedar/index");
    host.run("run nightly")
        .failed(1, "is gone")
        .assert_stderr_has("in its place aside");
    host.shell("mv tenants/cedar leftover && mv -T cedar tenants/cedar");
    host.cli("run nightly");
    assert_eq!(host.call("GET roster/summary").ok()["healthy"], true);
}

#[test]
fn plan_that_delivers_is_refused_in_the_home_of_a_tenant() {
    let host = start("('1', 'a')");
    host.cli("tenant add acme --id 1 --to home/recipients.txt");
    host.call("PUT tenants/acme/plans/p {'sources':['sqlite:~/shop.db'],'export':{'each_tenant':'tenants.id'}}")
        .refused(422, "cannot deliver to each tenant");
    host.run("--home tenants/acme plan add p sqlite:shop.db --each-tenant tenants.id")
        .failed(2, "cannot deliver to each tenant");
    assert_eq!(host.call("GET plans?tenant=acme").ok()["items"], json!([]));
}

#[test]
fn link_by_id_opens_no_portal_for_the_next_customer() {
    let host = start("('1', 'a'), ('2', 'b'), ('3', 'c'), ('4', 'd')");
    let change = |sql| host.sandbox.sqlite("shop.db", sql);
    let link = |id: u32| host.call(&format!("POST portal-links {{'tenant_id':'{id}'}}"));
    change("ALTER TABLE tenants ADD created_at TEXT; UPDATE tenants SET created_at = '2020-01-01'");
    host.cli("tenant invite a --id 1");
    host.call("POST tenants {'name':'b','recipients':[],'tenant_id':'2'}")
        .ok();
    link(3).ok();
    link(4).ok();
    change("UPDATE tenants SET created_at = '2021-02-03' WHERE id != '4'");
    for id in 1..=3 {
        link(id).refused(409, "its row");
    }
    assert_eq!(names(&host, "state=stopped"), json!(["a", "b", "tenant-3"]));
    link(4).ok();
    host.shell("rm shop.db");
    link(4).refused(503, "cannot check");
    host.call("POST portal-links {'tenant':'tenant-4'}").ok();
}

#[test]
fn saving_a_plan_that_cannot_deliver_warns() {
    let host = start("('1', 'a')");
    let plan = "{'sources':['sqlite:~/shop.db'],'export':{'each_tenant':'customers.id'}}";
    let saved = host
        .call(&format!("PUT tenants/default/plans/p {plan}"))
        .ok();
    assert!(
        text(&saved["warnings"][0]["error"]).contains("customers"),
        "{saved}"
    );
}

#[test]
fn tenant_keeps_its_id_without_its_account_or_home() {
    let host = start("('1', 'a'), ('2', 'b'), ('3', 'c')");
    host.cli("tenant add --from-plan nightly");
    host.cli("tenant add other --id 4");
    host.shell("rm tenants/a/delivery/account.json; echo x > tenants/b/delivery/account.json; mv tenants/c away");
    for id in 1..=3 {
        host.call(&format!("POST portal-links {{'tenant_id':'{id}'}}"))
            .refused(409, "the id belongs to");
        for command in ["add new", "invite new", "set other"] {
            host.run(&format!("tenant {command} --id {id}"))
                .failed(1, "the id belongs to");
        }
    }
    host.cli("tenant set a --id 1");
    host.cli("tenant remove c --yes");
    host.cli("tenant add new --id 3");
}

#[test]
fn link_tells_texts_apart_that_are_the_same_number() {
    let host = start("('7', 'a'), ('007', 'b')");
    host.cli("tenant add a --id 7");
    for body in [
        "'tenant_id':'007'",
        "'tenant_id':'7.0'",
        "'tenant':'a','tenant_id':'007'",
    ] {
        host.call(&format!("POST portal-links {{{body}}}"))
            .refused(409, "another spelling");
    }
    assert_eq!(
        host.call("POST portal-links {'tenant_id':'7'}").ok()["tenant"],
        "a"
    );
}

#[test]
fn link_by_id_sees_a_reuse_before_the_first_run_of_a_new_plan() {
    let host = start("('1', 'a'), ('2', 'b')");
    host.sandbox.sqlite(
        "shop.db",
        "ALTER TABLE tenants ADD created_at DEFAULT '2020-01-01'",
    );
    host.cli("tenant add --from-plan nightly");
    host.shell("mv shop.db new.db");
    host.sandbox.sqlite(
        "new.db",
        "REPLACE INTO tenants VALUES ('2', 'other', '2021-02-03')",
    );
    host.cli("plan add new sqlite:new.db --each-tenant tenants.id");
    host.call("POST portal-links {'tenant_id':'2'}")
        .refused(409, "its row");
    host.call("POST portal-links {'tenant_id':'1'}").ok();
}
