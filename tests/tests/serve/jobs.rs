//! Each command as a job, schedules, and quotas.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
};

use serde_json::json;
use souverain_tests::{federation::wait_until, kubo::Kubo, program::noise};

use super::{Host, column, text};
use crate::postgres::SERVER;

#[test]
fn jobs_have_the_results_of_their_commands_and_one_log_entry_with_the_token() {
    let (host, kubo, url) = (
        Host::new(&["a"], ""),
        Kubo::start(),
        SERVER.create_database("served"),
    );
    SERVER.psql(&url, "CREATE TABLE people AS SELECT 'somebody' AS name");
    host.shell("sqlite3 a/shop.db 'PRAGMA journal_mode = WAL; CREATE TABLE orders (n); INSERT INTO orders VALUES (1), (2)'");
    host.write("tenants/a/rules/test.toml", "tables.people.name = 'hash'");
    host.cli(&format!("tenant set a --url {url} --url {}", kubo.api()));
    let (token, before) = (
        host.token("a", "admin"),
        host.in_home("a", "log show").len(),
    );
    let done = |members: &str| host.ends(&host.start(&token, members), "done");

    let export = done(&format!(
        "'export','sources':['sqlite:~/a/shop.db','{url}']"
    ));
    let cid = text(&export["snapshot"]);
    let details = host.call(&format!("GET tenants/a/snapshots/{cid}")).ok();
    let streams = details["streams"].as_array().expect("a list");
    assert_eq!(
        [column(streams, "name"), column(streams, "rows")],
        [json!(["orders", "public.people"]), json!([2, 1])]
    );
    assert_eq!(
        done(&format!("'verify','snapshot':'{cid}'"))["results"],
        json!(host.in_home("a", &format!("verify --keyless {cid}")))
    );
    assert_eq!(
        done(&format!("'prove','entry':'{cid}'"))["results"],
        json!(host.in_home("a", &format!("log prove {cid}")))
    );
    let copy = text(&done(&format!("'anonymize','source':'{url}','rules':'test'"))["snapshot"]);
    done(&format!("'share','snapshot':'{cid}','with':['public']"));
    done(&format!(
        "'pin','snapshot':'{cid}','options':{{'backend':'kubo={}'}}",
        kubo.api()
    ));
    done(&format!("'forget','snapshot':'{copy}','all':true"));
    done("'prune'");

    let entries = host.in_home("a", &format!("log show --from {before}"));
    assert_eq!(
        column(&entries, "action"),
        json!(["export", "anonymize", "share", "pin", "forget", "prune"])
    );
    assert!(
        entries
            .iter()
            .all(|entry| entry["actor"] == export["token"]),
        "{entries:?}"
    );
    assert_eq!(entries[0]["session"], export["id"]);
    let listed = host.call("GET snapshots").ok();
    assert!(
        listed["items"][0]["copies"][0].is_object() && listed["items"][1].is_null(),
        "{listed}"
    );
    let first = host.call("GET jobs?limit=7").ok();
    let rest = host
        .call(&format!("GET jobs?cursor={}", text(&first["next"])))
        .ok();
    assert!(
        rest["items"][0]["id"] == export["id"] && rest["next"].is_null(),
        "{rest}"
    );
}

#[test]
fn agent_runs_only_for_a_plan_and_returns_after_a_kill() {
    let host = Host::new(&["a", "b"], "");
    let cid = host.cli("--home tenants/b export b");
    host.in_home("b", "share latest --with public");
    host.call("PUT tenants/b/plans/p {'sources':['~/b'],'agent':true}")
        .ok();
    let first = wait_until("an agent", || host.pid("agents/b"));
    host.shell(&format!("kill -9 {first}"));
    wait_until("a new agent", || {
        host.pid("agents/b").filter(|pid| *pid != first)
    });
    let address = wait_until("an address", || {
        host.call("GET tenants/b").ok()["addresses"][0]
            .as_str()
            .map(str::to_owned)
    });
    host.cli("tenant set a --max-bandwidth 1MiB");
    host.job(
        &format!("'pull','snapshot':'{cid}','peer':['{address}']"),
        "done",
    );
    assert_eq!(host.pid("agents/a"), None);
    host.call("DELETE tenants/b").refused(409, "suspend");
    host.cli("tenant suspend b");
    host.until("tenants/b", "/settings/suspended", true);
    wait_until("the end of the agent", || {
        host.pid("agents/b").is_none().then_some(())
    });
}

#[test]
fn runs_of_a_plan_wait_for_each_other_and_can_be_cancelled() {
    let host = Host::new(&["a"], "");
    let _lock = host.blocked_plan();
    host.cli("tenant set a --max-jobs 3");
    let [first, second] = [(); 2].map(|()| host.start(&host.admin, "'run','plan':'p'"));
    host.job("'prune'", "done");
    assert_eq!(
        host.call("GET jobs?state=waiting").ok()["items"][0]["id"],
        second
    );
    let third = host.start(&host.admin, "'run','plan':'p'");
    host.call("POST tenants/a/jobs {'command':'prune'}")
        .refused(429, "quota of 3");
    for id in [second, first] {
        host.call(&format!("POST jobs/{id}/cancel")).ok();
        host.ends(&id, "cancelled");
    }
    host.cli("tenant suspend a");
    host.ends(&third, "cancelled");
    host.call("POST tenants/a/jobs {'command':'prune'}")
        .refused(409, "tenant resume a");
}

#[test]
fn schedules_run_plans_and_maintenance_without_the_secrets_of_the_server() {
    let host = Host::new(&["a"], "");
    host.call("PUT tenants/a/plans/p {'sources':['~/a'],'schedule':'61 * * * *'}")
        .refused(422, "such as");
    host.call("PUT tenants/a/plans/p {'sources':['~/a'],'max_age':'26'}")
        .refused(422, "the unit is missing");
    host.call("PUT tenants/a {'maintenance':{'verify':'* * * * * *','prune':'* * * * * *','archive_log':'* * * * * *'}}").ok();
    host.call("PUT tenants/a/plans/p {'sources':['~/a'],'schedule':'* * * * * *','verify':{'sample':'5%'},'forget':{'keep_last':1},'before':'! printenv PGPASSWORD'}").ok();
    for task in ["p", ":verify", ":prune", ":archive_log"] {
        host.until(
            &format!("jobs?state=done&task={task}"),
            "/items/0/task",
            task,
        );
    }
}

#[test]
fn problems_and_failed_jobs_have_codes() {
    let host = Host::new(&["a"], "");
    let reader = host.token("a", "read");
    for (answer, code) in [
        (host.call("GET tenants/b"), "no-such-tenant"),
        (host.call("GET tenants/a/plans/p"), "no-such-plan"),
        (host.call("GET tenants/a/snapshots/x"), "no-such-snapshot"),
        (host.call("GET nothing"), "not-found"),
        (host.call("PUT tenants/a/plans/p {'sources':7}"), "usage"),
        (host.call_as("wrong", "GET tenants"), "unauthenticated"),
        (
            host.call_as(&reader, "PUT tenants/a/plans/p {'sources':['~/a']}"),
            "permission-denied",
        ),
    ] {
        let problem: serde_json::Value = serde_json::from_str(&answer.body).expect("is JSON");
        assert_eq!(problem["code"], code, "{problem}");
        assert_eq!(problem["retryable"], false);
    }
    let job = host.job("'export','sources':['~/a/missing']", "failed");
    assert_eq!(job["failure"]["code"], "no-such-file", "{job}");
    assert_eq!(job["failure"]["retryable"], false);
}

#[test]
fn export_over_quota_fails_and_keeps_earlier_snapshots() {
    let host = Host::new(&["a"], "");
    host.cli("tenant set a --max-bytes 2MiB");
    let cid = text(&host.job("'export','sources':['~/a']", "done")["snapshot"]);
    fs::write(host.path("a/large"), noise(1, 4 << 20)).expect("writes");
    let failed = host.job("'export','sources':['~/a']", "failed");
    assert!(
        failed["reason"] == "quota" && text(&failed["failure"]["hint"]).contains("--leftovers"),
        "{failed}"
    );
    assert_eq!(failed["failure"]["code"], "over-quota");
    host.call("PUT tenants/a/plans/p {'sources':['~/a']}").ok();
    assert_eq!(host.job("'run','plan':'p'", "failed")["reason"], "quota");
    assert!(host.call("GET tenants/a").ok()["stored_bytes"].as_u64() <= Some(2 << 20));
    host.in_home("a", &format!("verify {cid} -i home/identity.txt"));
    fs::write(host.path("a/large"), noise(2, 3 << 19)).expect("writes");
    host.job("'prune','leftovers':true", "done");
    host.job("'export','sources':['~/a']", "done");
}

#[test]
fn job_reports_progress_and_ends_at_its_time_limit() {
    let host = Host::new(&["a"], "");
    host.shell("mkfifo pipe");
    let mut pipe = fs::File::options()
        .read(true)
        .write(true)
        .open(host.path("pipe"))
        .expect("opens");
    let id = host.start(&host.admin, "'export','sources':['jsonl:~/pipe']");
    // More than the pipe holds, so the job has opened it afterwards.
    pipe.write_all(&b"{\"n\":1}\n".repeat(100_000))
        .expect("writes");
    let events =
        BufReader::new(host.connect(&host.request(&host.admin, &format!("GET jobs/{id}/events"))));
    assert!(
        events
            .lines()
            .map_while(Result::ok)
            .any(|line| line.contains(r#""step":"exporting""#))
    );
    drop(pipe);
    assert_eq!(host.ends(&id, "done")["results"][0]["rows"], 100_000);
    host.cli("tenant set a --max-time 1s");
    let _lock = host.blocked_plan();
    assert_eq!(host.job("'run','plan':'p'", "failed")["reason"], "quota");
}

#[test]
fn snapshot_of_a_failed_run_is_not_the_last_good_one() {
    let host = Host::new(&["a"], "");
    host.call("PUT tenants/a/plans/p {'sources':['~/a']}").ok();
    let good = host.job("'run','plan':'p'", "done");
    host.shell("rm a/file");
    let failed = host.job("'run','plan':'p'", "failed");
    assert!(
        failed["snapshot"].is_string() && text(&failed["failure"]["error"]).contains("(warning: "),
        "{failed}"
    );
    assert_eq!(
        host.call("GET tenants/a/plans/p").ok()["last_good"]["cid"],
        good["snapshot"]
    );
}

#[test]
fn schedules_run_the_drills_of_plans() {
    let host = Host::new(&["a"], "");
    let plan = format!(
        "[p]\nsources = [{:?}]\nschedule = '* * * * * *'\n[p.drill]\nevery = '30d'\nidentity = {:?}\n",
        host.path("a"),
        host.path("home/identity.txt")
    );
    host.write("tenants/a/plans.toml", &plan);
    host.until("jobs?state=done&task=p", "/items/0/task", "p");
    let entries = host.in_home("a", "log show");
    let drills = entries.iter().filter(|entry| entry["action"] == "drill");
    assert!(drills.map(|entry| &entry["outcome"]).eq([&json!("ok")]));
}
