//! The tenant's own bucket.

use souverain_tests::{loopback::Trap, running::RunningAgent, s3::S3};

use super::{Host, text};

const SECRET: &str = "full-s3cret";

/// Slow, because S3 must start.
#[test]
fn bucket_gets_deliveries_and_the_log_with_only_the_key_of_its_tenant() {
    let (s3, trap) = (S3::start(), Trap::start());
    s3.create_bucket("acme", false);
    let (endpoint, elsewhere) = (s3.endpoint(), format!("http://{}", trap.address));
    let mut host = Host::delivering(&format!("bucket-endpoints = ['{endpoint}']"));
    host.cli("--home node init");
    host.cli("tenant add acme --id 1 --to node/recipients.txt");
    // These would work, or lead to the trap.
    let variables = [
        ("AWS_ACCESS_KEY_ID", "full"),
        ("AWS_SECRET_ACCESS_KEY", SECRET),
        ("AWS_SESSION_TOKEN", "made-up"),
        ("AWS_ENDPOINT_URL", &elsewhere),
        ("AWS_ENDPOINT_URL_S3", &elsewhere),
        ("HTTP_PROXY", &elsewhere),
        ("AWS_SERVER_SIDE_ENCRYPTION", "invalid"),
    ];
    host.server = Some(RunningAgent::run(
        host.sandbox.command(&["serve"]).envs(variables),
    ));
    let token = host.token("acme", "admin");
    let request = |bucket: &str, endpoint: &str, secret: &str| {
        format!(
            "PUT tenants/acme/bucket {{'bucket':'{bucket}','endpoint':'{endpoint}','key_id':'full','secret':'{secret}'}}"
        )
    };
    for (bucket, endpoint, secret, status, reason) in [
        ("s3://acme", &elsewhere, SECRET, 403, "does not allow"),
        (
            "s3://acme",
            &format!("{endpoint}/"),
            SECRET,
            403,
            "letter by letter",
        ),
        ("~/outside", &endpoint, SECRET, 422, "not that of a bucket"),
        ("s3://acme", &endpoint, "", 422, "is empty"),
        ("s3://acme", &endpoint, "wrong", 422, "that the key may"),
    ] {
        host.call_as(&token, &request(bucket, endpoint, secret))
            .refused(status, reason);
    }
    host.call_as(&token, "GET tenants/acme/bucket")
        .refused(404, "no bucket");
    let good = request("s3://acme/data", &endpoint, SECRET);
    host.call_as(&host.token("acme", "read"), &good)
        .refused(403, "admin");
    let set = host.call_as(&token, &good).ok();
    assert_eq!(set["bucket"], "s3://acme/data");

    let own = format!(
        "PUT tenants/acme/holders/own {{'address':'s3://acme/own','endpoint':'{endpoint}','key_id':'full','secret':'{SECRET}','exports':'all'}}"
    );
    host.call_as(&token, &own).ok();
    host.sandbox
        .run_with(&variables, &["--home", "tenants/acme", "copy", "test"])
        .succeeded();
    host.call_as(&token, "DELETE tenants/acme/holders/own").ok();

    let leaving = host.call("POST tenants/acme/leave {}").ok();
    let job = host.ends(&text(&leaving["jobs"][0]), "done");
    assert!(
        host.cli("tenant leave acme")
            .contains("copied to the tenant's bucket")
    );
    let read = host.call_as(&token, "GET tenants/acme/bucket").ok();
    host.call_as(&token, "DELETE tenants/acme/bucket").ok();
    let stderr = host.server.take().expect("runs").stop();
    assert!(!format!("{set}{read}{job}{stderr}").contains(SECRET));
    assert_eq!(
        host.shell(&format!("grep -rl {SECRET} home tenants || true")),
        ""
    );
    trap.assert_unused();

    host.shell("rm -r home tenants shop.db");
    let credentials = s3.credentials().display().to_string();
    host.cli(&format!(
        "--home new recover --from s3://acme/data --endpoint {endpoint} --credentials {credentials} -i node/identity.txt --into sqlite:restored.db"
    ));
    let orders = host
        .sandbox
        .sqlite("restored.db", "SELECT item FROM orders");
    assert_eq!(orders.trim(), "anvil");
    let listing = String::from_utf8(s3.request("GET", "/acme?list-type=2", &[], b"").1).unwrap();
    let mut names = listing.split(['<', '>']);
    let log = names
        .find(|name| name.ends_with("/log.car"))
        .expect(&listing);
    host.sandbox.write(
        "log.car",
        s3.request("GET", &format!("/acme/{log}"), &[], b"").1,
    );
    assert!(
        host.cli("--home new --json log deliveries log.car")
            .contains("\"nightly\"")
    );
}

/// Slow, because S3 must start.
#[test]
fn tenant_with_only_a_bucket_is_overdue_once_that_has_failed_for_longer_than_the_promise() {
    let s3 = S3::start();
    s3.create_bucket("acme", false);
    let endpoint = s3.endpoint();
    let mut host = Host::delivering(&format!("bucket-endpoints = ['{endpoint}']"));
    host.cli("tenant add acme --id 1 --to home/recipients.txt");
    host.restart();
    host.call(&format!(
        "PUT tenants/acme/bucket {{'bucket':'s3://acme','endpoint':'{endpoint}','key_id':'full','secret':'{SECRET}'}}"
    ))
    .ok();
    host.server = None;
    host.cli("run nightly");
    host.cli("status");

    drop(s3);
    host.sandbox.run_at("+3d", &["run", "nightly"]).succeeded();
    host.sandbox.run_at("+3d", &["status"]).exited(1, "acme");
}

/// Slow, because S3 must start.
#[test]
fn longer_log_in_the_bucket_stops_a_server_whose_disk_was_reset() {
    let s3 = S3::start();
    s3.create_bucket("acme", false);
    let endpoint = s3.endpoint();
    let mut host = Host::delivering(&format!("bucket-endpoints = ['{endpoint}']"));
    host.cli("--home node init");
    host.cli("tenant add acme --id 1 --to node/recipients.txt");
    host.server = Some(RunningAgent::run(&mut host.sandbox.command(&["serve"])));
    host.call(&format!(
        "PUT tenants/acme/bucket {{'bucket':'s3://acme','endpoint':'{endpoint}','key_id':'full','secret':'{SECRET}'}}"
    ))
    .ok();
    host.server = None;
    host.shell("mkdir backup && cp -a home tenants backup");
    host.cli("run nightly");
    host.shell("rm -r home tenants && mv backup/* . && rm tenants/acme/log/own/created");

    let deliveries = || host.in_home("acme", "log show --action deliver").len();
    assert_eq!(deliveries(), 0);
    let refused = host.sandbox.run(&["run", "nightly"]);
    assert!(refused.stderr.contains("confirm-restore"), "{refused:#?}");
    assert_eq!(deliveries(), 1);
    host.cli("tenant confirm-restore --yes");
    host.cli("run nightly");
    assert_eq!(deliveries(), 2);

    // A delivery in the bucket is a copy of the tenant.
    host.restart();
    assert!(!host.call("GET reminders").ok().to_string().contains("acme"));
    host.call("DELETE tenants/acme/bucket").ok();
    assert_eq!(
        host.call("GET reminders").ok()["items"][0]["tenant"],
        "acme"
    );
}

#[test]
fn only_the_operator_names_a_bucket_as_a_source() {
    let trap = Trap::start();
    let endpoint = format!("http://{}", trap.address);
    let mut host = Host::stopped(&["a"], "");
    let variables = [
        ("AWS_ACCESS_KEY_ID", "made-up"),
        ("AWS_SECRET_ACCESS_KEY", "made-up"),
        ("AWS_ENDPOINT_URL", &endpoint),
    ];
    host.server = Some(RunningAgent::run(
        host.sandbox.command(&["serve"]).envs(variables),
    ));
    host.cli("tenant set a --url s3://uploads");
    let token = host.token("a", "admin");
    let export = "POST tenants/a/jobs {'command':'export','sources':";
    for call in [
        format!("{export}['s3://uploads']}}"),
        format!("{export}['~/a'],'options':{{'files':['s3://uploads/**']}}}}"),
        format!("{export}['~/a'],'options':{{'endpoint':'{endpoint}'}}}}"),
        format!("{export}['~/a'],'options':{{'credentials':'~/a/keys'}}}}"),
        "PUT tenants/a/plans/p {'sources':['s3://uploads']}".to_owned(),
    ] {
        host.call_as(&token, &call)
            .refused(403, "only the operator");
    }
    // A confined job refuses it too.
    let confined = ["--within", &host.path("a"), "export", "s3://uploads"];
    let confined = host.sandbox.run_with(&variables, &confined);
    confined.exited(1, "may not use buckets");
    trap.assert_unused();
}
