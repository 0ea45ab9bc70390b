//! Databases that several tenants use.

use std::fs;

use serde_json::{Value, json};
use souverain_tests::{loopback::Trap, program::CommandOutput, running::RunningAgent};

use super::{Host, text};

const SHARED: &str = "the tenant b uses too";

/// Returns a server whose tenant `b` has a plan for its rows of `shop/db`.
fn shop() -> Host {
    let host = Host::new(&["a", "b"], "");
    host.shell(
        "mkdir shop; sqlite3 shop/db 'CREATE TABLE orders (id INTEGER PRIMARY KEY, owner); INSERT INTO orders VALUES (1, 1), (2, 2)'",
    );
    host.call(
        "PUT tenants/b/plans/p {'sources':['sqlite:~/shop/db'],'export':{'tenant':'owner=2'}}",
    )
    .ok();
    host
}

fn warnings(plan: &Value) -> Vec<String> {
    let all = plan["warnings"].as_array().expect("a list");
    all.iter().map(|warning| text(&warning["error"])).collect()
}

#[test]
fn new_plans_and_jobs_must_say_that_they_export_a_whole_shared_file() {
    let host = shop();
    host.shell("ln -s shop link; ln shop/db hard");
    host.write("tenants/a/rules/r.toml", "");
    for source in [
        "sqlite:~/shop/db",
        "sqlite:~/link/db",
        "sqlite:~/a/..//shop/./db",
        "sqlite:~/hard",
        "~/shop/db",
        "~/link",
    ] {
        for call in [
            "PUT tenants/a/plans/p {'sources':['~/a','@']}",
            "PUT tenants/a/plans/p {'sources':['@'],'export':{'table':['orders']}}",
            "POST tenants/a/jobs {'command':'export','sources':['@']}",
        ] {
            host.call(&call.replace('@', source)).refused(422, SHARED);
        }
        let source = source.replace("~/", &host.path(""));
        host.run(&format!("--home tenants/a plan add p {source}"))
            .failed(2, "`whole-database = true`");
    }
    host.call(
        "POST tenants/a/jobs {'command':'anonymize','source':'sqlite:~/link/db','rules':'r'}",
    )
    .refused(422, SHARED);
    host.call("PUT tenants/a/plans/p {'sources':['sqlite:~/a/db'],'export':{'shared':['t']}}")
        .refused(422, "shared tables need a row filter");
    assert!(!host.sandbox.path("tenants/a/plans.toml").exists());
    assert_eq!(host.call("GET jobs").ok()["items"], json!([]));

    host.shell("rm hard");
    let export = "'export','sources':['sqlite:~/shop/db']";
    host.job(
        &format!("{export},'options':{{'tenant':'owner=1'}}"),
        "done",
    );
    host.job(&format!("{export},'whole_database':true"), "done");
    host.call(
        "PUT tenants/a/plans/s {'sources':['sqlite:~/shop/db'],'export':{'tenant_schema':'a'}}",
    )
    .ok();
    host.run("--home tenants/a plan check s")
        .failed(2, "`--tenant-schema` needs a schema of PostgreSQL");
    host.call("DELETE tenants/a/plans/s").ok();
    host.call("PUT tenants/a/plans/p {'sources':['sqlite:~/shop/db'],'whole_database':true}")
        .ok();
    host.cli("--home tenants/a plan add q sqlite:shop/db --whole-database");
    // The server's own home belongs to the operator.
    host.cli("plan add all sqlite:shop/db");
    host.job("'run','plan':'q'", "done");
    let plans = fs::read_to_string(host.path("tenants/a/plans.toml")).expect("reads");
    assert_eq!(plans.matches("\nwhole-database = true\n").count(), 2);
    assert_eq!(host.run("serve check").succeeded().stderr, "");
}

#[test]
fn one_server_is_recognized_in_every_spelling_without_a_connection() {
    let (mut host, trap) = (Host::stopped(&["a", "b"], ""), Trap::start());
    let (port, sockets) = (trap.address.port(), host.path("sockets"));
    let url = format!("postgres://app:hunter2@localhost:{port}/shop");
    host.server = Some(RunningAgent::run(
        host.sandbox.command(&["serve"]).env("SHOP", &url),
    ));
    host.write(
        "tenants/a/.pg_service.conf",
        &format!("[s]\nhost=localhost\nport={port}\ndbname=shop\n"),
    );
    let put = |tenant: &str, source: &str, more: &str| {
        host.call(&format!(
            "PUT tenants/{tenant}/plans/p {{'sources':['{source}']{more}}}"
        ))
    };
    put("b", "env:SHOP", ",'export':{'tenant':'owner=2'}").ok();
    for source in [
        "env:SHOP".to_owned(),
        format!("postgresql://other@127.0.0.1:{port}/shop?sslmode=disable"),
        format!("postgres://shop@LOCALHOST:{port}"),
        format!("jdbc:postgresql://[::1]:{port}/sh%6Fp"),
        format!("host={sockets} port={port} dbname=shop"),
        "postgres://?service=s".to_owned(),
    ] {
        let answer = put("a", &source, "");
        assert!(!answer.body.contains("hunter2"), "{answer:?}");
        answer.refused(422, SHARED);
    }
    put("a", &format!("postgres://localhost:{port}/own"), "").ok();
    // Only the server has the variable.
    host.run("--home tenants/a plan add q env:SHOP")
        .failed(2, SHARED);
    let unknown = host.run("serve check").succeeded().stderr;
    assert!(unknown.contains("the variable SHOP names no"), "{unknown}");

    // No server listens in this directory, whatever the port.
    let socket = format!("host={sockets} dbname=shop");
    put("b", &socket, ",'export':{'tenant':'owner=2'}").ok();
    put("a", &format!("{socket} port=5432"), "").refused(422, SHARED);
    put("a", &format!("{socket} port={port}"), "").ok();
    trap.assert_unused();
}

#[test]
fn an_edit_cannot_drop_the_filter_or_the_consent() {
    let host = shop();
    let put = |more: &str| {
        host.call(&format!(
            "PUT tenants/b/plans/p {{'sources':['sqlite:~/shop/db']{more}}}"
        ))
    };
    put("").refused(422, "so far read with a row filter");
    put(",'whole_database':true,'export':{'tenant':'owner=2'}").refused(422, "contradict");
    put(",'whole_database':true").ok();
    // A job without a plan is a use too.
    host.job(
        "'export','sources':['sqlite:~/shop/db'],'options':{'tenant':'owner=1'}",
        "done",
    );
    put("").refused(422, "the tenant a uses too");
}

#[test]
fn an_existing_plan_keeps_running_with_a_warning() {
    let host = shop();
    host.call("DELETE tenants/b/plans/p").ok();
    let whole = "PUT tenants/a/plans/full {'sources':['sqlite:~/shop/db'],'max_age':'26h'}";
    assert_eq!(warnings(&host.call(whole).ok()), [""; 0]);
    let expected = format!(
        "the plan full gives a the whole database sqlite:{}, which {SHARED}",
        host.path("shop/db")
    );
    let second =
        "PUT tenants/b/plans/p {'sources':['sqlite:~/shop/db'],'export':{'tenant':'owner=2'}}";
    assert_eq!(warnings(&host.call(second).ok()), [&*expected]);
    for command in [
        "serve check",
        "--home tenants/a plan check",
        "--home tenants/b plan check p",
        "--home tenants/b plan add q sqlite:shop/db --tenant owner=2",
    ] {
        let stderr = host.run(command).succeeded().stderr;
        assert_eq!(stderr.matches(&expected).count(), 1, "{command}: {stderr}");
    }
    assert_eq!(
        warnings(&host.call("GET plans").ok()["items"][0]),
        [&*expected]
    );
    assert_eq!(host.job("'run','plan':'full'", "done")["warnings"], 0);
    assert_eq!(
        warnings(&host.call(&whole.replace("26h", "2d")).ok()),
        [&*expected]
    );
    let seen = host.call_as(&host.token("a", "read"), "GET plans").ok();
    assert_eq!(warnings(&seen["items"][0]), [""; 0]);

    // An earlier release did not mark the directory.
    host.shell("rm tenants/.server");
    let stderr = host.run("--home tenants/a plan check").succeeded().stderr;
    assert!(stderr.contains(&expected), "{stderr}");
}

#[test]
fn a_tenant_cannot_consent_for_the_operator_or_learn_names() {
    let host = shop();
    host.cli("tenant set a --root shop");
    let token = host.token("a", "admin");
    let put = |members: &str| host.call_as(&token, &format!("PUT tenants/a/plans/p {{{members}}}"));
    let post = |members: &str| {
        let call = format!("POST tenants/a/jobs {{'command':'export',{members}}}");
        host.call_as(&token, &call)
    };
    let source = "'sources':['sqlite:~/shop/db']";
    let all_shared = "{'tenant':'owner=1','shared':['*']}";
    for answer in [
        put(source),
        post(source),
        put("'sources':['~/shop']"),
        put(&format!("{source},'export':{all_shared}")),
        post(&format!("{source},'options':{all_shared}")),
    ] {
        assert!(!answer.body.contains("tenant b"), "{answer:?}");
        answer.refused(403, "others use too");
    }
    let whole = format!("{source},'whole_database':true");
    put(&whole).refused(403, "only the operator");
    post(&whole).refused(403, "only the operator");

    // The consent for one database is none for another.
    let own = "'sources':['sqlite:~/a/db'],'whole_database':true";
    host.call(&format!("PUT tenants/a/plans/p {{{own}}}")).ok();
    assert_eq!(
        put(&format!("{own},'max_age':'2d'")).ok()["restricted"],
        true
    );
    put(&whole).refused(403, "only the operator");
}

#[test]
fn the_backup_of_the_operator_shares_only_databases_that_the_tenant_was_not_given() {
    let host = Host::stopped(&["a", "b"], "");
    host.cli("plan add all sqlite:a/db sqlite:shop/db");
    host.cli("--home tenants/a plan add own sqlite:a/db");
    host.run("--home tenants/a plan add p sqlite:shop/db")
        .failed(2, "the tenant default uses too");
    host.run("--home tenants/a plan add p sqlite:b/db")
        .failed(2, SHARED);
}

#[test]
fn a_database_stays_shared_if_its_other_tenant_is_broken_or_removed() {
    let host = Host::stopped(&["a", "b"], "");
    host.cli("--home tenants/b plan add p sqlite:shop/db --tenant owner=2");
    let add = "--home tenants/a plan add p sqlite:shop/db";
    host.shell("cp tenants/b/plans.toml good; echo oops >> tenants/b/plans.toml");
    host.run(add).failed(2, "the tenant b may use too");
    host.cli("--home tenants/a plan add own sqlite:a/db");
    host.shell("sed s/^sources/source/ good > tenants/b/plans.toml");
    host.run(add).failed(2, "the tenant b may use too");
    host.shell("cp good tenants/b/plans.toml");
    host.cli("tenant remove b --yes");
    host.run(add).failed(2, "the tenant in .removed/b-");
    host.shell("rm -r tenants/.removed");
    host.cli(add);
}

#[test]
fn variables_of_the_command_line_can_name_a_shared_database() {
    let (host, trap) = (Host::stopped(&["a", "b"], ""), Trap::start());
    let server = format!("postgres://app@127.0.0.1:{}", trap.address.port());
    host.cli(&format!(
        "--home tenants/b plan add p {server}/shop --tenant owner=2"
    ));
    let mut add = host
        .sandbox
        .command(&["--home", "tenants/a", "plan", "add", "p", &server]);
    let ran = add.env("PGDATABASE", "shop").output().expect("runs");
    CommandOutput::of(ran).failed(2, SHARED);
}
