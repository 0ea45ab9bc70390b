//! `souverain list`: prints one line per snapshot, which starts with the CID.

use crate::souverain::Sandbox;

#[test]
fn new_home_has_no_snapshots() {
    let sandbox = Sandbox::new();
    assert_eq!(sandbox.ok(&["list"]), "");
    assert_eq!(sandbox.ok(&["list", "--json"]), "");
}

#[test]
fn missing_home_error_suggests_init() {
    Sandbox::empty()
        .run(&["list"])
        .exited(1, "Hint: run `souverain init` first");
}

#[test]
fn rejects_unknown_and_ambiguous_references() {
    let sandbox = Sandbox::new();
    let cid = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";
    sandbox
        .run(&["verify", cid])
        .exited(1, "is not in this home");
    sandbox
        .run(&["show", "bafybeig"])
        .exited(1, "begins with bafybeig");
    sandbox
        .run(&["show", &cid.replace("bzdi", "bzdz")])
        .exited(1, "is not a valid CID\nHint: check it for a typing error");
    sandbox
        .run(&["show", "none.car"])
        .exited(1, "neither a snapshot nor an existing file");
    sandbox
        .run(&["get", cid, "out"])
        .exited(1, "is not in this home");
    assert!(!sandbox.path("out").exists());
}

#[test]
fn lists_snapshots_by_the_age_of_their_data() {
    let sandbox = Sandbox::new();
    std::fs::create_dir(sandbox.path("tree")).expect("creates");
    let mut made = Vec::new();
    for text in ["1", "2", "3", "4", "5"] {
        sandbox.write("tree/in", text);
        made.push(sandbox.ok(&["export", "-q", "tree"]));
    }
    let friend = Sandbox::empty().ok(&["init"]);
    let friend = friend
        .lines()
        .find_map(|line| line.strip_prefix("recipient: "))
        .expect("a recipient");
    made.insert(2, sandbox.ok(&["recipients", "add", &made[1], friend]));
    let listed = sandbox.ok(&["list"]);
    let listed: Vec<_> = listed.lines().filter_map(|l| l.split(' ').next()).collect();
    assert_eq!(listed, made);
}

#[test]
fn commands_accept_other_names_of_snapshots() {
    let sandbox = Sandbox::new();
    let mut made = Vec::new();
    for (source, tag) in [("a", "weekly"), ("b", "weekly"), ("a", "other")] {
        std::fs::create_dir_all(sandbox.path(source)).expect("creates");
        std::fs::write(sandbox.path(source).join("in"), tag).expect("writes");
        made.push(sandbox.ok(&["export", "-q", source, "--tag", tag]));
    }
    let shown = |name: &str| {
        let shown = sandbox.objects(&["show", name, "--json"]);
        shown[0]["cid"].as_str().expect("a CID").to_owned()
    };
    // A file of the same name does not hide a snapshot.
    sandbox.write("weekly", "");
    let location = sandbox.path("a").display().to_string();
    for (name, expected) in [
        ("latest", 2),
        ("latest~2", 0),
        ("latest:b", 1),
        ("latest:a~1", 0),
        (&format!("latest:{location}"), 2),
        ("weekly", 1),
        (&made[0][..16], 0),
        (&made[0][7..16], 0),
    ] {
        assert_eq!(shown(name), made[expected], "{name}");
    }
    for (name, error) in [
        ("latest~3", "this home has no snapshot latest~3"),
        ("latest:c", "this home has no snapshot latest:c"),
        ("monthly", "neither a snapshot nor an existing file"),
    ] {
        sandbox.run(&["show", name]).exited(1, error);
    }
    sandbox
        .run(&["forget", "latest", "--yes"])
        .exited(2, "`latest` changes its meaning");
    sandbox
        .run(&["forget", "weekly", "--yes"])
        .exited(1, "2 snapshots have the tag weekly");
    sandbox
        .run(&["export", "a", "--tag", "latest-good"])
        .exited(2, "begin other names of snapshots");
}

#[test]
fn filters_select_snapshots() {
    let sandbox = Sandbox::new();
    let mut made = Vec::new();
    for (source, tag) in [("a", "x"), ("b", "x"), ("a", "y")] {
        std::fs::create_dir_all(sandbox.path(source)).expect("creates");
        made.push(sandbox.ok(&["export", "-q", source, "--tag", tag]));
    }
    let list = |args: &[&str]| -> Vec<String> {
        let listed = sandbox.ok(&[&["list"], args].concat());
        let cids = listed.lines().filter_map(|line| line.split(' ').next());
        cids.map(str::to_owned).collect()
    };
    assert_eq!(list(&["--source", "a"]), [&made[0][..], &made[2]]);
    assert_eq!(list(&["--tag", "x"]), made[..2]);
    assert_eq!(list(&["--last", "1"]), made[2..]);
    assert_eq!(list(&["--tag", "x", "--last", "1"]), made[1..2]);
    assert_eq!(list(&["--since", "1h"]), made);
    assert!(list(&["--since", "9000-01-01"]).is_empty());
    let listed = sandbox.objects(&["list", "--json"]);
    assert!(listed[0]["written"].as_u64().is_some_and(|bytes| bytes > 0));
}

#[test]
fn imported_snapshots_keep_their_time_and_sources() {
    let sandbox = Sandbox::new();
    std::fs::create_dir(sandbox.path("tree")).expect("creates");
    let cid = sandbox.ok(&["export", "-q", "tree", "--tag", "x"]);
    let listed = sandbox.ok(&["list"]);
    sandbox.ok(&["car", "export", &cid, "made.car"]);
    // The other home has the same identity, and gets the snapshot later.
    sandbox.ok(&["--home", "other", "init"]);
    std::fs::copy(
        sandbox.home().join("identity.txt"),
        sandbox.path("other/identity.txt"),
    )
    .expect("copies");
    sandbox.ok(&["--home", "other", "car", "import", "made.car"]);
    assert_eq!(sandbox.ok(&["--home", "other", "list"]), listed);
    let shown = sandbox.ok(&["--home", "other", "show", "latest:tree"]);
    assert!(shown.contains(&cid), "{shown}");
}
