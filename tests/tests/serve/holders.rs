//! Holders that the operator and tenants add through the API.

use serde_json::json;
use souverain_tests::{loopback::Trap, s3::S3};

use super::{Host, text};

const SECRET: &str = "full-s3cret";

#[test]
fn operator_adds_a_directory_that_the_tenant_can_use_but_not_see_or_change() {
    let host = Host::new(&["a"], "");
    let token = host.token("a", "admin");
    host.call("PUT tenants/a/holders/disk {'address':'~/unmounted/disk'}")
        .refused(422, "unmounted");
    host.call("PUT tenants/a/holders/disk {'address':'disk'}")
        .refused(422, "absolute path");
    host.call("GET tenants/a/holders/disk")
        .refused(404, "no such holder");
    let put = "PUT tenants/a/holders/disk {'address':'~/disk','keep_at_least':'30d'}";
    let added = host.call(put).ok();
    assert_eq!(
        (&added["kind"], &added["address"]),
        (&json!("directory"), &json!(host.path("disk")))
    );
    assert!(text(&added["warnings"][0]).contains("no locks"), "{added}");
    let changed = host
        .call("PUT tenants/a/holders/disk {'address':'~/disk','limit':'10MiB'}")
        .ok();
    assert_eq!(
        [&changed["keep_at_least"], &changed["limit"]],
        ["30d", "10MiB"]
    );

    host.call_as(
        &token,
        "PUT tenants/a/plans/p {'sources':['~/a'],'copy':{'to':['disk']}}",
    )
    .ok();
    host.ends(&host.start(&token, "'run','plan':'p'"), "done");
    let seen = &host.call_as(&token, "GET tenants/a/holders").ok()["items"][0];
    assert_eq!(
        (&seen["copies"]["copied"], &seen["plans"]),
        (&json!(1), &json!(["p"]))
    );
    assert!(
        seen["address"].is_null() && seen["last_copy"].is_string(),
        "{seen}"
    );
    for call in [put, "DELETE tenants/a/holders/disk"] {
        host.call_as(&token, call).refused(403, "only the operator");
    }

    host.call("DELETE tenants/a/holders/disk").ok();
    assert_eq!(host.call("GET tenants/a/holders").ok()["items"], json!([]));
    host.shell("ls disk/*/packs/*.car");
    let entries = host.in_home("a", "log show --action holder.remove");
    let actor = text(&host.call("GET session").ok()["token"]["id"]);
    assert!(entries[0].to_string().contains(&actor), "{entries:?}");
}

#[test]
fn tenant_names_no_place_beyond_its_settings() {
    let trap = Trap::start();
    let host = Host::new(&["a"], "");
    host.cli("copy add vault ./vault");
    let token = host.token("a", "admin");
    for (name, members, status, reason) in [
        ("h", "'~/a/copies'", 403, "only the operator"),
        ("h", "'gs://x','endpoint':'URL'", 403, "only the operator"),
        ("h", "'kubo:URL'", 403, "--url"),
        ("h", "'cluster:URL'", 403, "--url"),
        (
            "h",
            "'s3://x','endpoint':'URL','key_id':'k','secret':'s'",
            403,
            "does not allow",
        ),
        (
            "h",
            "'s3://x','endpoint':'URL','credentials_file':'~/a/file'",
            403,
            "only the operator",
        ),
        (
            "h",
            "'s3://x','endpoint':'URL','credentials':'A=b'",
            403,
            "only the operator",
        ),
        (
            "h",
            "'s3://x','endpoint':'URL','key_id':'k','secret':'s\\nA=b'",
            422,
            "other characters",
        ),
        (
            "h",
            "'s3://x','endpoint':'URL','key_id':'k'",
            422,
            "incomplete",
        ),
        ("h", "'s3://k:s@x','endpoint':'URL'", 422, "password"),
        ("h", "'peer:nobody'", 422, "not a member"),
        ("vault", "'peer:nobody'", 403, "only the operator"),
        ("tenant-bucket", "'peer:nobody'", 409, "deliveries"),
        ("..%2Fx", "'peer:nobody'", 422, "name is invalid"),
    ] {
        let members = members.replace("URL", &format!("http://{}", trap.address));
        host.call_as(
            &token,
            &format!("PUT tenants/a/holders/{name} {{'address':{members}}}"),
        )
        .refused(status, reason);
    }
    host.call_as(
        &host.token("a", "read plans"),
        "PUT tenants/a/holders/h {'address':'peer:x'}",
    )
    .refused(403, "admin");
    trap.assert_unused();
}

/// Slow, because S3 must start.
#[test]
fn tenant_adds_a_bucket_whose_secret_is_only_in_a_private_file() {
    let s3 = S3::start();
    s3.create_bucket("acme", false);
    let endpoint = s3.endpoint();
    let mut host = Host::new(&["a"], &format!("bucket-endpoints = ['{endpoint}']"));
    let token = host.token("a", "admin");
    let put = |key: &str| {
        let body = format!("{{'address':'s3://acme/data','endpoint':'{endpoint}'{key}}}");
        host.call_as(&token, &format!("PUT tenants/a/holders/own {body}"))
    };
    let with = |secret: &str| put(&format!(",'key_id':'full','secret':'{secret}'"));
    let files_with = |host: &Host, secret: &str| {
        host.shell(&format!(
            "grep -rl {secret} home tenants | xargs -r stat -c %a"
        ))
    };
    put("").refused(403, "without `key_id`");
    with("wrong-s3cret").refused(422, "that the key may");
    let added = with(SECRET).ok();
    assert_eq!(
        (&added["of_tenant"], &added["address"]),
        (&json!(true), &json!("s3://acme/data"))
    );
    // The earlier key stays after a failed test.
    with("wrong-s3cret").refused(422, "that the key may");
    host.call_as(
        &token,
        "PUT tenants/a/plans/p {'sources':['~/a'],'copy':{'to':['own']}}",
    )
    .ok();
    let job = host.ends(&host.start(&token, "'run','plan':'p'"), "done");
    let changed = with(SECRET).ok();
    assert_eq!(changed["copies"]["copied"], 1);
    assert_eq!(
        [SECRET, "wrong-s3cret"].map(|secret| files_with(&host, secret)),
        ["600\n", ""]
    );

    host.call_as(&token, "DELETE tenants/a/holders/own").ok();
    let stderr = host.server.take().expect("runs").stop();
    assert!(!format!("{added}{changed}{job}{stderr}").contains("s3cret"));
    assert_eq!(files_with(&host, SECRET), "");
}
