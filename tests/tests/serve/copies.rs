//! Copies of the snapshots of tenants, and their incidents.

use std::fs;

use serde_json::json;
use souverain_tests::loopback::Trap;

use super::{Host, text};

#[test]
fn confined_job_copies_only_to_holders_of_its_home_and_failures_cause_incidents() {
    let host = Host::new(&["a", "b"], "");
    host.in_home("a", "copy add disk ./disk");
    host.in_home("b", "copy add other ./disk");
    let token = host.token("a", "plans,run,read");
    let put = |to: &str| {
        let body = format!("{{'sources':['~/a'],'copy':{{'to':['{to}']}}}}");
        host.call_as(&token, &format!("PUT tenants/a/plans/p {body}"))
    };
    let trap = Trap::start();
    for foreign in [
        "../../b/holders/other",
        "~/disk",
        &format!("kubo:http://{}", trap.address),
        "--home=~/tenants/b",
    ] {
        put(foreign).refused(403, "holder");
    }
    trap.assert_unused();
    put("other").ok();
    let failed = host.ends(&host.start(&token, "'run','plan':'p'"), "failed");
    assert!(
        failed.to_string().contains("there is no holder other"),
        "{failed:#}"
    );
    assert_eq!(
        put("disk").ok()["settings"]["copy"],
        json!({ "to": ["disk"] })
    );
    let job = host.ends(&host.start(&token, "'run','plan':'p'"), "done");
    let snapshot = &format!("tenants/a/snapshots/{}", text(&job["snapshot"]));
    host.until(snapshot, "/snapshot/copies/0/holder", "disk");
    let metrics = host
        .call_as(&host.token("a", "metrics"), "GET /metrics")
        .body;
    for sample in [
        r#"souverain_plan_snapshot_copies{tenant="a",plan="p"} 1"#,
        r#"souverain_holder_copies{tenant="a",holder="disk",state="copied"} 1"#,
    ] {
        assert!(metrics.contains(sample), "{metrics}");
    }

    fs::rename(host.path("disk"), host.path("unmounted")).expect("renames");
    assert_ne!(host.run("--home tenants/a copy test").code, Some(0));
    let incidents = host.until("incidents?open=true", "/items/0/kind", "copy_failed");
    assert_eq!(incidents["items"][0]["subject"], "disk");
    host.until(snapshot, "/snapshot/copies", json!([]));
    fs::rename(host.path("unmounted"), host.path("disk")).expect("renames");
    let _ = host.run("--home tenants/a copy test");
    host.until(snapshot, "/snapshot/copies/0/holder", "disk");
    host.until("incidents?open=true", "/items", json!([]));
}
