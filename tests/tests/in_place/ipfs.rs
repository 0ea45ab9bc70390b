//! Peers, gateways and Kubo.

use souverain_tests::{kubo::Kubo, program::Sandbox, running::RunningAgent};

use super::{export, machines, ok, restores, run};

#[test]
fn reads_from_kubo_and_its_gateway() {
    let ((owner, bare), kubo) = (
        machines(2),
        Kubo::configured(&[("Addresses.Gateway", r#""/ip4/127.0.0.1/tcp/0""#)]),
    );
    let (api, gateway) = (format!("kubo:{}", kubo.api()), kubo.gateway());
    ok(&owner, &format!("copy add node {api}"));
    let root = export(&owner, "one", &["node"]);
    restores(&owner, &bare, &format!("import latest -i key --from {api}"));
    restores(
        &owner,
        &bare,
        &format!("recover {root} -i key --from {gateway}"),
    );
    run(&bare, &format!("list -i key --from {gateway}")).failed(2, "whole CID");
}

#[test]
fn reads_what_a_peer_holds_or_shares_with_everyone() {
    let ((owner, bare), friend) = (machines(3), Sandbox::new());
    let [at_owner, at_friend] = [&owner, &friend].map(|node| RunningAgent::start(node, &[]));
    ok(
        &owner,
        &format!("peer add {} --name bob", ok(&friend, "peer invite")),
    );
    ok(
        &friend,
        &format!(
            "peer add {} --name alice --hold 1GiB",
            ok(&owner, "peer invite")
        ),
    );
    ok(&owner, "copy add bob peer:bob");
    let [_, root] = ["old", "newer"].map(|note| export(&owner, note, &["bob"]));
    restores(
        &owner,
        &bare,
        &format!("import latest -i key --from {}", at_friend.tcp()),
    );
    assert_eq!(
        ok(&owner, "diff old newer --from bob"),
        ok(&owner, "diff old newer")
    );

    let import = format!("import {root} -i key --from {}", at_owner.tcp());
    run(&bare, &format!("{import} --into out")).failed(1, at_owner.tcp());
    // A peer that refuses a stranger is not damaged.
    let verify = format!("verify {root} --keyless --from {}", at_friend.tcp());
    run(&bare, &verify).failed(1, "does not share it with everyone");
    ok(&bare, &format!("{verify} -i key"));
    at_owner.stop();
    ok(&owner, &format!("share {root} --with public"));
    let at_owner = RunningAgent::start(&owner, &[]);
    restores(
        &owner,
        &bare,
        &format!("import {root} -i key --from {}", at_owner.tcp()),
    );
}
