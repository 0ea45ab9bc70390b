//! Tokens, and the walls between tenants.

use std::fs;

use serde_json::json;
use souverain_tests::{
    child,
    loopback::{SocketTrap, Trap},
    program::program,
    running::RunningAgent,
    web::ScriptedServer,
};

use super::{Host, column, succeed, text};

#[test]
fn other_tenants_seem_not_to_exist() {
    let host = Host::new(&["a", "b"], "");
    host.call("PUT tenants/a/plans/p {'sources':['~/a']}").ok();
    let job = host.job("'run','plan':'p'", "done");
    let (id, cid, other) = (
        text(&job["id"]),
        text(&job["snapshot"]),
        host.token("b", "admin metrics"),
    );
    for call in [
        "GET tenants/@",
        "PUT tenants/@ {}",
        "DELETE tenants/@",
        "GET tenants/@/log",
        "GET tenants/@/log/bundle",
        "GET tenants/@/log/key",
        "GET tenants/@/erasures",
        "GET tenants/@/audit",
        "GET tenants/@/audit/report",
        "GET tenants/@/audit/oscal",
        "GET tenants/@/audit/signature",
        "GET tenants/@/holders",
        "GET tenants/@/holders/h",
        "PUT tenants/@/holders/h {'address':'peer:x'}",
        "DELETE tenants/@/holders/h",
        "GET tenants/@/plans/p",
        "DELETE tenants/@/plans/p",
        "PUT tenants/@/plans/p {'sources':[]}",
        "POST tenants/@/jobs {'command':'prune'}",
        "GET tenants/@/snapshots/CID",
        "GET tenants/@/snapshots/CID/car",
        "GET jobs/#",
        "GET jobs/#/events",
        "POST jobs/#/cancel",
        "GET jobs?tenant=@",
        "GET plans?tenant=@",
        "GET snapshots?tenant=@",
        "GET usage?tenant=@",
        "GET incidents?tenant=@",
        "POST tokens {'scopes':['read'],'tenant':'@'}",
    ] {
        let ask = |token, tenant, job| {
            host.call_as(
                token,
                &call
                    .replace('@', tenant)
                    .replace('#', job)
                    .replace("CID", &cid),
            )
        };
        let missing = ask(&host.admin, "nobody", "0");
        assert_eq!(
            (missing.status, ask(&other, "a", &id)),
            (404, missing),
            "{call}"
        );
    }
    for list in [
        "tenants",
        "jobs",
        "plans",
        "snapshots",
        "usage",
        "tokens",
        "/metrics",
    ] {
        let answer = host.call_as(&other, &format!("GET {list}"));
        assert!(
            answer.status == 200 && !answer.body.contains("\"a\""),
            "{answer:?}"
        );
    }
    for name in ["..%2Fhome", "b%2F..%2Fa", "a%00", "A", "%2E"] {
        host.call(&format!("GET tenants/{name}"))
            .refused(404, "no such tenant");
    }
    host.run("tenant add ../c --with-identity")
        .failed(2, "the name is invalid");
}

#[test]
fn gateway_redirects_a_tenant_only_to_its_urls() {
    let host = Host::new(&["a"], "");
    let root = host.cli("export a");
    let there = ScriptedServer::start(|asked| {
        asked.answer("404 Not Found", "", b"");
        true
    });
    let location = format!("Location: {}/x\r\n", there.url);
    let front = ScriptedServer::start(move |asked| {
        asked.answer("302 Found", &location, b"");
        true
    });
    host.cli(&format!("tenant set a --url {}", front.url));
    let token = host.token("a", "admin");
    let follows = |token: &str| {
        let before = (front.count(), there.count());
        let pull = format!("'pull','snapshot':'{root}','gateway':['{}']", front.url);
        host.ends(&host.start(token, &pull), "failed");
        assert!(front.count() > before.0);
        there.count() > before.1
    };
    assert!(!follows(&token) && follows(&host.admin));
    // An agent pulls instead of the job.
    let _agent = RunningAgent::run(&mut host.sandbox.command(&[
        "--home",
        "tenants/a",
        "agent",
        "run",
        "--listen",
        "/ip4/127.0.0.1/tcp/0",
    ]));
    assert!(!follows(&token));
    host.cli(&format!("tenant set a --url {}", there.url));
    assert!(follows(&token));
}

#[test]
fn tenant_reaches_only_its_roots_and_urls() {
    let host = Host::new(&["a", "ab"], "");
    let token = host.token("a", "admin");
    host.shell("ln -s ../ab a/link; ln -s /proc/self/cwd$PWD/tenants/a a/own; mkdir a/later");
    host.write("outside/file", "");
    let (trap, socket) = (Trap::start(), SocketTrap::at(&host.sandbox.path("socket")));
    let address = trap.address.to_string();
    for source in [
        "~/ab",
        "~/a/../ab",
        "~/a/link",
        "csv:~/a/link/file",
        "~/tenants/a",
        "csv:~/a/own/version",
        "~/outside/file",
        &format!("postgres://{address}/x"),
        "sqlite:/~/ab/file",
    ] {
        host.call_as(
            &token,
            &format!("POST tenants/a/jobs {{'command':'export','sources':['{source}']}}"),
        )
        .refused(403, "may not use");
        host.call_as(
            &token,
            &format!("PUT tenants/a/plans/p {{'sources':['{source}']}}"),
        )
        .refused(403, "may not use");
    }
    let cid = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";
    for (members, status, reason) in [
        ("'export','sources':['--car=~/x']", 422, "absolute"),
        (
            "'export','sources':['postgres://me:pw@TRAP/x']",
            422,
            "password",
        ),
        (
            "'export','sources':['~/a'],'options':{'map':'~/outside/file'}",
            403,
            "operator",
        ),
        ("'verify','snapshot':'/ipfs/CID'", 422, "not a CID"),
        (
            "'verify','identity':'AGE-SECRET-KEY-1'",
            422,
            "never send an identity",
        ),
        ("'import'", 400, "unknown variant"),
        (
            "'pull','snapshot':'CID','gateway':['http://TRAP']",
            403,
            "--url",
        ),
        (
            "'pin','snapshot':'CID','options':{'backend':'kubo=unix:~/socket'}",
            403,
            "--url",
        ),
        (
            "'anonymize','source':'csv:~/a/file','rules':'../../../a/file'",
            422,
            "not a name",
        ),
    ] {
        let members = members.replace("CID", cid).replace("TRAP", &address);
        host.call_as(
            &token,
            &format!("POST tenants/a/jobs {{'command':{members}}}"),
        )
        .refused(status, reason);
    }
    let hook = "PUT tenants/a/plans/p {'sources':['~/a'],'after':'true'}";
    host.call_as(&token, hook).refused(403, "run commands");
    host.call(hook).ok();
    host.call_as(&token, "PUT tenants/a/plans/p {'sources':['~/a']}")
        .refused(403, "operator");
    host.call_as(&token, "PUT tenants/a {'roots':['~/ab']}")
        .refused(403, "operator");
    host.call("PUT tenants/a {'roots':['~/']}")
        .refused(422, "contains a home");
    host.call_as(&token, "PUT tenants/a/plans/q {'sources':['~/a/later']}")
        .ok();
    host.call("PUT tenants/a/plans/q {'sources':['~/a/later'],'schedule':'* * * * * *'}")
        .ok();
    host.shell("rmdir a/later; mv a/link a/later");
    host.until("jobs?state=failed", "/items/0/reason", "refused");
    trap.assert_unused();
    socket.assert_unused();
}

#[test]
fn only_the_operator_may_use_options_that_are_not_marked_for_tenants() {
    let host = Host::new(&["a"], "");
    let token = host.token("a", "admin");
    host.write("a/skipped", &"x".repeat(1000));
    host.write("patterns", "skipped");
    let export = "'export','sources':['~/a'],'options':{'exclude_from':['~/patterns']}";
    for members in [
        export,
        "'prove','entry':'0','output':'~/proof'",
        "'forget','rules':{'keep_tag':['x']}",
        "'prune','max_unused':'0%'",
    ] {
        host.call_as(
            &token,
            &format!("POST tenants/a/jobs {{'command':{members}}}"),
        )
        .refused(403, "only the operator may use");
    }
    let job = host.job(export, "done");
    assert!(job["request"].to_string().contains("patterns"), "{job}");
    for path in ["jobs".to_owned(), format!("jobs/{}", text(&job["id"]))] {
        let seen = host
            .call_as(&token, &format!("GET {path}"))
            .ok()
            .to_string();
        assert!(
            seen.contains("sources") && !seen.contains("patterns"),
            "{seen}"
        );
    }
    let cid = text(&job["snapshot"]);
    assert!(
        !host
            .cli(&format!("--home tenants/a ls {cid} -i home/identity.txt"))
            .contains("skipped")
    );
    for (members, status, reason) in [
        (
            "'export','sources':['~/a'],'options':{'level':20}",
            422,
            "--level",
        ),
        (
            "'export','sources':['~/a'],'options':{'level':'9'}",
            400,
            "wrong type",
        ),
        (
            "'verify','repair':true,'sample':'5%'",
            422,
            "cannot be used with",
        ),
        (
            "'verify','identity':['~/home/identity.txt']",
            400,
            "unknown field",
        ),
        (
            "'export','sources':['~/a'],'options':{'exclude':['/key/swarm/psk/1.0.0/']}",
            422,
            "secret key",
        ),
        (
            "'export','sources':['~/a'],'options':{'exclude_from':['postgres://me:pw@db/x']}",
            422,
            "password",
        ),
        ("'prune','level':null", 400, "unknown field"),
        (
            "'forget','rules':{'keep_last':1},'backend':'kubo=http://me:pw@127.0.0.1:0'",
            422,
            "password",
        ),
    ] {
        host.call(&format!("POST tenants/a/jobs {{'command':{members}}}"))
            .refused(status, reason);
    }

    let put = |token, options: &str| {
        host.call_as(
            token,
            &format!("PUT tenants/a/plans/p {{'sources':['~/a'],'export':{{{options}}}}}"),
        )
    };
    let level = || host.call("GET tenants/a/plans/p").ok()["settings"]["export"]["level"].take();
    put(&host.admin, "'level':9").ok();
    put(&token, "'level':9").refused(403, "`level`");
    let seen = put(&token, "'level':null,'exclude':['skipped']").ok();
    assert!(
        seen["settings"]["export"].get("level").is_none() && level() == 9,
        "{seen}"
    );
    host.ends(&host.start(&token, "'run','plan':'p'"), "done");
    put(&host.admin, "'level':null").ok();
    assert!(level().is_null());
}

#[test]
fn tokens_create_only_narrower_ones_which_end_with_them() {
    let host = Host::new(&["a"], "");
    let parent = host.token("a", "read run --expires-in 1h");
    host.call_as(&parent, "POST tokens {'scopes':['forget']}")
        .refused(403, "forget");
    let child = host
        .call_as(&parent, "POST tokens {'scopes':['read'],'expires_in':'1y'}")
        .ok();
    let grandchild = text(
        &host
            .call_as(&text(&child["secret"]), "POST tokens {'scopes':['read']}")
            .ok()["secret"],
    );
    let own = &host.call_as(&parent, "GET session").ok()["token"];
    assert!(
        child["token"]["tenant"] == "a"
            && child["token"]["expires"] == own["expires"]
            && own["last_used"].is_string()
    );
    let revoke = format!("DELETE tokens/{}", text(&own["id"]));
    host.call_as(&grandchild, &revoke).refused(404, "token");
    host.call_as(&parent, &revoke).ok();
    host.call_as(&grandchild, "GET session")
        .refused(401, "token create");
    assert_eq!(
        column(&host.in_home("a", "log show --action token.")[1..], "actor"),
        json!([own["id"], child["token"]["id"], own["id"]])
    );

    let expired = succeed(
        child::command(program())
            .envs(child::false_clock("-2h"))
            .args([
                "--home",
                &host.path("home"),
                "token",
                "create",
                "--scope=read",
                "--expires-in=1h",
            ]),
    );
    host.call_as(expired.trim(), "GET session")
        .refused(401, "expired");
    host.call("GET /metrics").refused(403, "metrics");
    let link = host.cli("serve login").replace(&host.url("/#login="), "");
    host.call_as(&link, "GET tenants").refused(403, "scope");
    assert_eq!(
        host.call_as(&link, "POST session").ok()["token"]["scopes"],
        json!(["admin"])
    );
    host.call_as(&link, "POST session").refused(403, "unused");
    host.shell("! grep -rs svt_ home tenants");
}

#[test]
fn removed_tenant_keeps_its_data_and_leaves_nothing_to_a_successor() {
    let host = Host::new(&["a"], "");
    let (token, job) = (
        host.token("a", "read"),
        host.job("'export','sources':['~/a']", "done"),
    );
    host.run("tenant remove a").failed(1, "not confirmed");
    host.cli("tenant remove a --dry-run");
    let moved = text(
        &host
            .run("tenant remove a --yes --json")
            .succeeded()
            .objects()[0]["moved_to"],
    );
    host.cli(&format!(
        "--home {moved} verify --keyless {}",
        text(&job["snapshot"])
    ));
    host.cli("tenant add a --with-identity");
    host.call_as(&token, "GET tenants").refused(401, "token");
    assert_eq!(host.call("GET jobs").ok()["items"], json!([]));
}

#[test]
fn refuses_changes_that_the_log_cannot_record() {
    let host = Host::new(&["a"], "");
    let state = || ["tenants", "plans", "jobs"].map(|list| host.call(&format!("GET {list}")));
    let before = (state(), host.cli("token list"));
    fs::remove_dir_all(host.path("tenants/a/log/own")).expect("removes");
    for call in [
        "PUT tenants/a {}",
        "PUT tenants/a/plans/p {'sources':['~/a']}",
        "POST tenants/a/jobs {'command':'prune'}",
        "POST tokens {'scopes':['read'],'tenant':'a'}",
    ] {
        host.call(call).refused(503, "log");
    }
    assert_eq!(
        (state(), host.cli("token list").lines().count()),
        (before.0, before.1.lines().count())
    );
}

#[test]
fn refuses_other_sites_and_ambiguous_requests() {
    let host = Host::new(&[], "hosts = ['backup.test']");
    for (headers, status) in [
        ("Host: backup.test\r\nOrigin: https://backup.test", 200),
        ("Host: evil.test", 421),
        ("Host: 127.0.0.1.evil.test", 421),
        ("Host: localhost\r\nOrigin: http://localhost:81", 403),
        ("Host: localhost\r\nOrigin: null", 403),
        ("Host: localhost\r\nHost: evil.test", 400),
        ("Host: localhost\r\nAuthorization: Bearer other", 400),
        (
            "Host: localhost\r\nContent-Length: 4\r\nContent-Length: 0",
            400,
        ),
        (
            "Host: localhost\r\nContent-Length: 4\r\nTransfer-Encoding: chunked",
            411,
        ),
        ("Host: localhost\r\nContent-Length: 999999999999", 413),
        ("Accept: */*", 400),
    ] {
        let request = format!(
            "GET /api/v1/tenants HTTP/1.1\r\nConnection: close\r\nAuthorization: Bearer {}\r\n{headers}\r\n\r\n",
            host.admin
        );
        assert_eq!(host.send(&request).status, status, "{headers}");
    }
}

#[test]
fn job_refuses_a_link_that_appears_after_its_start() {
    let host = Host::new(&["a", "b"], "");
    host.shell("sqlite3 b/db 'CREATE TABLE t (n)'");
    for (source, target, error) in [
        (
            "csv:~/a/link",
            "../tenants/a/version",
            "outside of the roots",
        ),
        ("~/a/link", "../b", "outside of the roots"),
        ("sqlite:~/a/link", "../b/db", "a/link"),
    ] {
        let lock = host.blocked_plan();
        host.call(&format!("PUT tenants/a/plans/p {{'sources':['{source}']}}"))
            .ok();
        let id = host.start(&host.admin, "'run','plan':'p'");
        souverain_tests::federation::wait_until("the start", || host.pid(&format!("jobs/{id}")));
        host.shell(&format!("ln -s {target} a/link"));
        drop(lock);
        let failure = text(&host.ends(&id, "failed")["failure"]["error"]);
        assert!(failure.contains(error), "{failure}");
        host.shell("rm a/link");
    }
    let absent = host.path("absent");
    host.run(&format!(
        "--within {absent} export sqlite:home/serve/state.sqlite"
    ))
    .failed(1, "outside of the roots");
}

#[test]
fn plan_does_no_more_than_its_author_may_or_its_log_entry_shows() {
    let host = Host::new(&["a"], "");
    let token = host.token("a", "plans");
    let put = |token, more: &str| {
        host.call_as(
            token,
            &format!("PUT tenants/a/plans/p {{'sources':['~/a']{more}}}"),
        )
    };
    put(&token, ",'schedule':'@daily'").refused(403, "--scope run --tenant a");
    put(
        &token,
        &format!(",'accept_warnings':['{}']", "x".repeat(20_000)),
    )
    .refused(422, "16 KiB");
    put(&host.admin, ",'forget':{'keep_last':77}").ok();
    put(&token, "").refused(403, "forget");
    put(&host.admin, ",'after':'hidden'").ok();
    let log = host.cli("--home tenants/a log show --details -i home/identity.txt");
    assert!(
        log.contains("\"keep_last\":77")
            && log.contains("plan.set  by token")
            && !log.contains("hidden"),
        "{log}"
    );
}
