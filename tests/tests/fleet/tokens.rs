//! The bucket keeps the revocations of tokens.

use serde_json::{Value, json};
use souverain_tests::{
    federation::wait_until,
    fleet::{Fleet, call},
    s3_proxy::S3Proxy,
};

struct Token {
    id: String,
    secret: String,
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn revocations_outlast_a_restore_of_the_database() {
    let mut fleet = Fleet::running(1);
    let operator = fleet.ok("token create --scope admin");
    let [kept, by_command, by_api] = [(); 3].map(|()| create(&fleet, &operator));
    let child = create(&fleet, &by_api.secret);
    fleet.ok("tenant add acme --with-identity");
    let of_tenant = create(
        &fleet,
        &fleet.ok("token create --scope admin --tenant acme"),
    );
    let revoked = [&by_command, &by_api, &child, &of_tenant];
    let assert_access = |fleet: &Fleet| {
        assert_eq!(revoked.map(|token| status(fleet, token)), [401; 4]);
        assert_eq!(status(fleet, &kept), 200);
    };
    assert_eq!(revoked.map(|token| status(&fleet, token)), [200; 4]);
    let backup = fleet.dump_state();
    fleet.ok("tenant remove acme --yes");
    fleet.ok(&format!("token revoke {}", by_command.id));
    let url = fleet.url(&format!("/api/v1/tokens/{}", by_api.id));
    assert_eq!(call("DELETE", &url, &operator, &Value::Null).0, 204);
    let without_tag = format!("/fleet/blocks/revoked/{}-00", kept.id);
    assert_eq!(fleet.s3.request("PUT", &without_tag, &[], b"\n").0, 200);
    assert_access(&fleet);

    // A running server accepts no revoked token, even before it has noticed the restore.
    let session = fleet.session(0);
    fleet.restore_state(&backup);
    wait_until("the server does not start anew", || {
        assert_ne!(status(&fleet, &by_command), 200);
        fleet.session(0).filter(|new| Some(*new) != session)
    });
    fleet.servers[0].wait_until_ready();
    assert_access(&fleet);

    // This time, a command is the first to open the restored state.
    fleet.servers[0].stop();
    fleet.restore_state(&backup);
    let list = fleet.ok("token list");
    assert!(list.contains(&kept.id), "{list}");
    assert!(
        !revoked.iter().any(|token| list.contains(&token.id)),
        "{list}"
    );
    fleet.start(0);
    assert_access(&fleet);
}

#[test]
#[ignore = "long: starts PostgreSQL and SeaweedFS"]
fn revocation_that_the_bucket_refuses_takes_effect_but_fails() {
    let mut fleet = Fleet::running(1);
    let token = create(&fleet, &fleet.ok("token create --scope admin"));
    let proxy = S3Proxy::start(fleet.s3.address());
    proxy.refuse(&["/revoked/"], 403, "AccessDenied");
    fleet.set("AWS_ENDPOINT_URL", &proxy.endpoint());
    fleet
        .run(&format!("token revoke {}", token.id))
        .exited(1, "the bucket has no record");
    assert_eq!(status(&fleet, &token), 401);
}

fn create(fleet: &Fleet, parent: &str) -> Token {
    let request = json!({ "scopes": ["admin"] });
    let (status, answer) = call("POST", &fleet.url("/api/v1/tokens"), parent, &request);
    assert_eq!(status, 201, "{answer}");
    let text = |value: &Value| value.as_str().expect("is text").to_owned();
    Token {
        id: text(&answer["token"]["id"]),
        secret: text(&answer["secret"]),
    }
}

fn status(fleet: &Fleet, token: &Token) -> u16 {
    call(
        "GET",
        &fleet.url("/api/v1/jobs"),
        &token.secret,
        &Value::Null,
    )
    .0
}
