//! Exchanges snapshots with Kubo over Bitswap, in both directions, over TCP and QUIC.

use std::fs;

use souverain_tests::{
    kubo::Kubo,
    part,
    program::{Sandbox, noise, tree},
    running::RunningAgent,
};

#[test]
fn transfers_snapshot_to_kubo_and_back_over_tcp_and_quic() {
    let size: usize = part::size(8 << 20, 104 << 20);
    let source = Sandbox::new();
    source.write("tree/noise", noise(3, size));
    let root = source.ok(&["export", "tree"]);
    source.ok(&["share", &root, "--with", "public"]);
    let server = RunningAgent::start(&source, &[]);
    let manifest = source.path("manifest.age");
    source.ok(&["get", &root, "folder"]);
    fs::rename(source.path("folder/manifest.age"), &manifest).expect("renames");

    for transport in ["/tcp/", "/quic-v1"] {
        let address = server.addresses.iter().find(|a| a.contains(transport));
        let kubo = Kubo::start();
        kubo.ok(&["swarm", "connect", address.expect("listens there")]);
        let peers = kubo.ok(&["swarm", "peers"]);
        assert!(peers.contains(transport), "{peers}");
        kubo.ok(&["pin", "add", "--progress=false", &root]);
        let sealed = source.path("sealed");
        let path = format!("{root}/manifest.age");
        kubo.ok(&["get", "-o", sealed.to_str().expect("UTF-8"), &path]);
        assert_eq!(
            fs::read(&sealed).expect("reads"),
            fs::read(&manifest).expect("reads")
        );
        fs::remove_file(&sealed).expect("removes");

        // Then another node pulls the snapshot from Kubo.
        let target = Sandbox::new();
        target.ok(&["pull", &root, "--peer", &kubo.address(transport)]);
        target.ok(&["verify", &root, "--keyless"]);
        let identity = source.home().join("identity.txt");
        let identity = identity.to_str().expect("UTF-8");
        target.ok(&["import", &root, "--into", "back", "--identity", identity]);
        assert_eq!(tree(&target.path("back")), tree(&source.path("tree")));
    }
    server.stop();
}

#[test]
fn kubo_cannot_fetch_private_snapshots() {
    let source = Sandbox::new();
    source.write("tree/noise", noise(4, 1 << 20));
    let root = source.ok(&["export", "tree"]);
    let server = RunningAgent::start(&source, &[]);
    let kubo = Kubo::start();
    kubo.ok(&["swarm", "connect", server.tcp()]);
    let refused = kubo.run(&["--timeout=3s", "block", "stat", &root]);
    assert!(!refused.status.success(), "{refused:?}");
    let kubo_id = kubo.ok(&["id", "-f", "<id>"]);
    source.ok(&["share", &root, "--with", &kubo_id]);
    kubo.ok(&["--timeout=60s", "block", "stat", &root]);
    server.stop();
}

#[test]
fn kubo_fetches_a_valid_log_folder() {
    let source = Sandbox::new();
    let server = RunningAgent::start(&source, &[]);
    let vkey = source.ok(&["log", "vkey"]);
    let kubo = Kubo::start();
    kubo.ok(&["swarm", "connect", server.tcp()]);
    let mut before = None;
    for round in ["one", "two"] {
        fs::create_dir_all(source.path("tree")).expect("creates");
        fs::write(source.path("tree").join(round), round).expect("writes");
        source.ok(&["export", "tree"]);
        let published = source.run(&["log", "publish", "--json"]).succeeded();
        let published = published.objects().remove(0);
        let root = published["cid"].as_str().expect("a CID").to_owned();
        let folder = source.path(round).with_extension("log");
        let folder = folder.to_str().expect("UTF-8");
        kubo.ok(&["--timeout=60s", "get", "-o", folder, &root]);
        let verified = source.ok(&["log", "verify", folder, "--vkey", &vkey]);
        let size = published["size"].as_u64().expect("a size");
        assert!(
            verified.contains(&format!("{size} entries are valid")),
            "{verified}"
        );
        // The node no longer serves the log that it published before.
        if let Some(before) = before.replace(root) {
            let other = Kubo::start();
            other.ok(&["swarm", "connect", server.tcp()]);
            let refused = other.run(&["--timeout=3s", "block", "stat", &before]);
            assert!(!refused.status.success(), "{refused:?}");
        }
    }
    server.stop();
}
