//! The uploads of a tenant that moves into a bucket.

use souverain_tests::s3_proxy::error;

use super::{Lab, SERVER};

#[test]
fn repeat_completes_a_move_and_replaces_no_object() {
    let lab = Lab::new("moves");
    for file in ["old.db", "new.db"] {
        lab.home.sqlite(
            file,
            "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)",
        );
    }
    lab.put_with("old/1/a", &[("content-type", "image/png")], b"mine");
    lab.put("new/1/a", "theirs");
    lab.ok("export sqlite:old.db --tenant tenants.id=1 --files @/old/{id}/**");
    let migrate = "migrate latest --into sqlite:new.db --new-ids --tenant tenants.id=1 --files @/new/{id}/** --trust-snapshot";
    lab.proxy.answer(|request, forward| {
        if request.headers().contains_key("if-none-match") {
            return error(501, "NotImplemented");
        }
        forward()
    });
    lab.run(migrate).failed(1, "--uploads-paused");
    assert_eq!(
        lab.home.sqlite("new.db", "SELECT id FROM tenants").trim(),
        "1"
    );
    lab.proxy.refuse(&["PUT ", "/new/2/"], 403, "AccessDenied");
    lab.run(migrate)
        .failed(1, "the same command completes the move");
    lab.proxy.forward_all();

    lab.put("new/2/a", "newer");
    lab.run(migrate).exited(3, "is not the tenant's file");
    assert_eq!(lab.get("new/2/a"), b"newer");
    assert_eq!(SERVER.request("DELETE", "/moves/new/2/a", &[], b"").0, 204);

    lab.ok(migrate);
    assert_eq!(
        [lab.get("new/1/a"), lab.get("new/2/a")].concat(),
        b"theirsmine"
    );
    assert!(lab.head("new/2/a").contains("image/png"));
    assert_eq!(
        lab.home
            .sqlite("new.db", "SELECT count(*) FROM tenants")
            .trim(),
        "2"
    );
}

#[test]
fn object_that_appears_before_the_write_stays() {
    let lab = Lab::new("moves-race");
    for file in ["old.db", "new.db"] {
        lab.home.sqlite(
            file,
            "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)",
        );
    }
    lab.home.write("old/1/small", "mine");
    lab.home.write("old/1/large", vec![7; (8 << 20) + 1]);
    lab.home.write("old/1/unsupported", "mine");
    lab.home.ok(&[
        "export",
        "sqlite:old.db",
        "--tenant",
        "tenants.id=1",
        "--files",
        "old/{id}/**",
    ]);
    lab.proxy.answer(|request, forward| {
        let path = request.uri().path();
        if path.ends_with("unsupported") {
            if request.headers().contains_key("if-none-match") {
                return error(501, "NotImplemented");
            }
        } else if request.method() == "PUT" {
            assert_eq!(SERVER.request("PUT", path, &[], b"newer").0, 200);
        }
        forward()
    });
    lab.run("migrate latest --into sqlite:new.db --new-ids --tenant tenants.id=1 --files @/new/{id}/** --trust-snapshot")
        .exited(3, "is not the tenant's file");
    assert_eq!(lab.get("new/2/small"), b"newer");
    assert_eq!(lab.get("new/2/large").len(), 5);
    assert_eq!(lab.get("new/2/unsupported"), b"mine");
}
