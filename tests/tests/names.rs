//! Names of peers, in place of their ids, addresses, logs and keys.

use souverain_tests::{federation::wait_for_all, program::Sandbox, running::RunningAgent};

#[test]
fn name_stands_for_peer_address_log_and_keys() {
    let [paris, lyon] = [(); 2].map(|()| Sandbox::new());
    let _agents = [&paris, &lyon].map(|home| RunningAgent::start(home, &[]));
    paris.ok(&[
        "peer",
        "add",
        &lyon.ok(&["peer", "invite"]),
        "--name",
        "lyon",
    ]);
    lyon.ok(&[
        "peer",
        "add",
        &paris.ok(&["peer", "invite"]),
        "--name",
        "paris",
    ]);
    paris.write("file", "text");
    let cid = paris.ok(&["export", "file", "--to", "lyon"]);
    for args in [
        &["peer", "list"][..],
        &["share", "latest", "--with", "lyon"],
        &["group", "partners", "--add", "lyon"],
        &["log", "auditor", "add", "lyon"],
    ] {
        assert!(paris.ok(args).starts_with("lyon ("), "{args:?}");
    }
    lyon.ok(&["pull", &cid, "--peer", "paris"]);
    assert_eq!(lyon.ok(&["dump", &cid, "file"]), "text");
    wait_for_all(&lyon, &paris);
    assert!(lyon.ok(&["log", "verify", "paris"]).starts_with("paris ("));
    lyon.ok(&[
        "log",
        "prove",
        &cid,
        "--action=export",
        "--origin=paris",
        "-o",
        "theirs",
    ]);
    lyon.ok(&["log", "verify", "theirs", "--vkey", "paris"]);
    lyon.ok(&["log", "prove", &cid, "--action=pull", "-o", "ours"]);
    lyon.run(&["log", "verify", "ours", "--vkey", "paris"])
        .failed(3, "");
    lyon.run(&["pull", &cid, "--peer", "pariss"])
        .failed(2, "did you mean `paris`");
    let removed = paris.run(&["peer", "remove", "lyon"]).incomplete();
    assert_eq!(
        removed.stderr.matches("ends this").count(),
        3,
        "{removed:?}"
    );
    paris
        .run(&["share", "latest", "--without", "lyon"])
        .failed(2, "no peer has this name");
}

#[test]
fn name_has_one_meaning() {
    let [home, lyon, other] = [(); 3].map(|()| Sandbox::new());
    let _agents = [&lyon, &other].map(|home| RunningAgent::start(home, &[]));
    let [invite, other_invite] = [&lyon, &other].map(|home| home.ok(&["peer", "invite"]));
    home.ok(&["peer", "add", &invite, "--name", "lyon"]);
    home.ok(&["group", "team", "--add", "lyon"]);
    for (name, error) in [("lyon", "another peer"), ("team", "a group has")] {
        home.run(&["peer", "add", &other_invite, "--name", name])
            .failed(2, error);
    }
    for reserved in ["public", "age1x"] {
        let refused = home.run(&["peer", "add", &other_invite, "--name", reserved]);
        assert!(
            refused.code == Some(2) && refused.stderr.contains("must not"),
            "{refused:?}"
        );
    }
    home.run(&["group", "lyon", "--add", "lyon"])
        .failed(2, "name of a peer");
    let (_, recipient) = other_invite.rsplit_once(' ').expect("several words");
    home.run(&["peer", "add", &invite, recipient])
        .failed(1, "has other keys");
    home.write("lyon", recipient);
    home.run(&["export", "lyon", "--to", "lyon"])
        .failed(2, "both a peer and a file");
}
