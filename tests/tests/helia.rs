//! Exchanges snapshots with Helia 7 over Bitswap, in both directions, over TCP and QUIC.

use souverain_tests::{
    helia::Helia,
    part,
    program::{Sandbox, noise, note, tree},
    running::RunningAgent,
};

#[test]
#[ignore = "long: takes minutes"]
fn transfers_snapshot_to_helia_and_back_over_tcp_and_quic() {
    let size: usize = part::size(8 << 20, 104 << 20);
    let source = Sandbox::new();
    source.write("tree/noise", noise(6, size));
    let root = source.ok(&["export", "tree"]);
    source.ok(&["share", &root, "--with", "public"]);
    let server = RunningAgent::start(&source, &[]);

    for transport in ["/tcp/", "/quic-v1"] {
        let address = server.addresses.iter().find(|a| a.contains(transport));
        let mut helia = Helia::start();
        let fetched = helia.fetch(&root, address.expect("listens there"));
        let fetched = fetched.expect("Helia has everything");
        note(format_args!("{transport} {fetched:?}"));
        assert!(fetched.bytes > size as u64, "{fetched:?}");

        // Then another node pulls the snapshot from Helia.
        let target = Sandbox::new();
        let from = helia.address(transport);
        let pull = ["pull", &root, "--peer", from, "--json"];
        let report = target.run(&pull).succeeded().objects().remove(0);
        note(&report);
        assert_eq!(report["blocks"], fetched.blocks, "{report}");
        assert_eq!(report["bytes"], fetched.bytes, "{report}");
        target.ok(&["verify", &root, "--keyless"]);
        let identity = source.home().join("identity.txt");
        let identity = identity.to_str().expect("UTF-8");
        target.ok(&["import", &root, "--into", "back", "--identity", identity]);
        assert_eq!(tree(&target.path("back")), tree(&source.path("tree")));
    }
    server.stop();
}
