//! Jobs of the server's own home cover the hosted tenants, as far as their tokens may see them.

use serde_json::Value;
use souverain_tests::{federation::wait_until, program::of_type};

use super::{Host, text};

fn verified_tenants(job: &Value) -> Vec<String> {
    let results = of_type(
        job["results"].as_array().expect("a list"),
        "tenant_verified",
    );
    let mut names = Vec::from_iter(results.iter().map(|one| text(&one["tenant"])));
    names.sort();
    names
}

#[test]
fn jobs_cover_each_tenant_once_and_none_for_a_limited_token() {
    let mut host = Host::delivering("");
    host.restart();
    host.call("POST tenants {'name':'acme','recipients':[],'tenant_id':'1'}")
        .ok();
    host.call("POST tenants {'name':'birch','recipients':[],'tenant_id':'2'}")
        .ok();
    host.call("PUT tenants/birch {'maintenance':{'verify':'0 0 29 2 *'}}")
        .ok();
    let done = |job: Value| host.ends(&text(&job["id"]), "done");
    let limited = host.token("default", "admin");
    let verify = "POST tenants/default/jobs {'command':'verify'}";
    let job = done(host.call(verify).ok());
    assert_eq!(verified_tenants(&job), ["acme", "birch"]);
    let seen = host
        .call_as(&limited, &format!("GET jobs/{}", text(&job["id"])))
        .ok();
    assert!(!seen.to_string().contains("acme"), "{seen}");
    assert!(verified_tenants(&done(host.call_as(&limited, verify).ok())).is_empty());

    done(
        host.call("POST tenants/default/jobs {'command':'audit'}")
            .ok(),
    );
    let audit = "GET tenants/default/audit";
    assert!(host.call(audit).ok().to_string().contains("acme, birch"));
    assert_eq!(host.call_as(&limited, audit).ok(), host.call(audit).ok());
    host.call_as(&host.token("acme", "admin"), audit)
        .refused(404, "tenant");
    host.shell(": > home/plans.toml");
    host.call_as(&limited, audit).ok();
    done(
        host.call_as(&limited, "POST tenants/default/jobs {'command':'audit'}")
            .ok(),
    );
    assert!(host.call(audit).ok().to_string().contains("acme, birch"));
    let alone = host.call_as(&limited, audit).ok().to_string();
    assert!(
        !alone.contains("acme") && !alone.contains("birch"),
        "{alone}"
    );

    host.call("PUT tenants/default {'maintenance':{'verify':'* * * * * *'}}")
        .ok();
    let scheduled = wait_until("a scheduled job", || {
        let jobs = host.call("GET jobs?tenant=default").ok();
        jobs["items"]
            .as_array()?
            .iter()
            .find(|job| job["token"].is_null())
            .cloned()
    });
    assert_eq!(verified_tenants(&done(scheduled)), ["acme"]);
}

#[test]
fn check_names_a_lost_home_and_does_not_blame_its_channel() {
    let host =
        Host::delivering("alerts.own = { type = 'command', run = ['true'], tenant = 'acme' }");
    host.cli("tenant add acme --id 1");
    host.cli("serve check");
    host.shell("mv tenants/acme away");
    let checked = host.run("serve check");
    assert_ne!(checked.code, Some(0));
    checked.assert_stderr_has("acme is gone");
}
