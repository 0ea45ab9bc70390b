//! `souverain recipients`: lists and changes who can decrypt a snapshot.

use crate::souverain::{Sandbox, damage_block_of, sandbox_with_tree, write_tree};

pub(crate) fn recipient_of(sandbox: &Sandbox) -> String {
    let printed = sandbox.ok(&["init"]);
    let line = printed
        .lines()
        .find_map(|line| line.strip_prefix("recipient: "));
    line.expect("a recipient").to_owned()
}

#[test]
fn changes_recipients_without_encrypting_data_again() {
    let (mine, other) = (Sandbox::empty(), Sandbox::empty());
    let (me, them) = (recipient_of(&mine), recipient_of(&other));
    write_tree(&mine.path("tree"));
    let cid = mine.ok(&["export", "tree"]);
    assert_eq!(mine.ok(&["recipients", "list", &cid]), me);
    let both = mine.ok(&["recipients", "add", &cid, &them]);
    assert_ne!(both, cid);
    let listed = mine.ok(&["recipients", "list", &both]);
    assert!(listed.contains(&me) && listed.contains(&them), "{listed}");
    mine.ok(&["car", "export", &both, "x.car"]);
    other.ok(&["verify", &mine.path("x.car").display().to_string()]);

    let without = mine.ok(&["recipients", "remove", &both, &them]);
    mine.ok(&["verify", &without]);
    mine.ok(&["car", "export", &without, "y.car"]);
    other
        .run(&["show", &mine.path("y.car").display().to_string()])
        .exited(1, "no identity matches");
    mine.run(&["recipients", "remove", &without, &me])
        .exited(1, "Hint: add another recipient first");
    mine.run(&["recipients", "remove", &without, &them])
        .exited(1, "Hint: ");
}

#[test]
fn lists_only_recipient_types_for_snapshots_of_other_homes() {
    let (mine, other) = (Sandbox::empty(), Sandbox::empty());
    recipient_of(&mine);
    recipient_of(&other);
    write_tree(&mine.path("tree"));
    mine.ok(&["export", "tree", "--car", "x.car"]);
    let car = mine.path("x.car").display().to_string();
    let cid = other.ok(&["car", "import", &car]);
    assert_eq!(
        other.ok(&["recipients", "list", &cid]),
        "a key of type X25519"
    );
}

#[test]
fn removing_the_own_recipient_of_all_snapshots_is_refused() {
    let (sandbox, other) = (Sandbox::empty(), Sandbox::empty());
    let them = recipient_of(&other);
    let me = recipient_of(&sandbox);
    write_tree(&sandbox.path("tree"));
    sandbox.ok(&["export", "tree"]);
    let add = ["recipients", "add", "--all", &them];
    sandbox
        .run(&add)
        .exited(1, "first add it to recipients.txt");
    sandbox.write("home/recipients.txt", format!("{me}\n{them}\n"));
    sandbox.ok(&add);
    let before = sandbox.ok(&["list"]);
    let remove = ["recipients", "remove", "--all", &me];
    sandbox
        .run(&remove)
        .exited(1, "this home could no longer decrypt its snapshots");
    assert_eq!(sandbox.ok(&["list"]), before);
    sandbox.ok(&["import", "latest", "--into", "out"]);
    // The identity of the other recipient is available.
    let identity = other.home().join("identity.txt").display().to_string();
    let remove = [&remove[..], &["--identity", &identity]].concat();
    sandbox
        .run(&remove)
        .exited(1, "first delete it from recipients.txt");
    std::fs::write(sandbox.home().join("recipients.txt"), them).expect("writes");
    sandbox.ok(&remove);
}

#[test]
fn new_versions_keep_access_rights_and_known_damage() {
    let (sandbox, other) = (Sandbox::empty(), Sandbox::empty());
    let them = recipient_of(&other);
    let me = recipient_of(&sandbox);
    write_tree(&sandbox.path("tree"));
    let cid = sandbox.ok(&["export", "-q", "tree"]);
    sandbox.ok(&["share", &cid, "--with", "public"]);
    damage_block_of(&sandbox, &cid, &[]);
    sandbox.run(&["verify", &cid]).exited(3, "is damaged");
    sandbox.write("home/recipients.txt", format!("{me}\n{them}\n"));
    sandbox.ok(&["recipients", "add", "--all", &them]);
    let listed = sandbox.run(&["status", "--json"]);
    assert!(listed.stdout.contains("\"damaged\":true"), "{listed:?}");
    let new = sandbox.ok(&["list"]);
    let new = new.split(' ').next().expect("a CID");
    assert_ne!(new, cid);
    assert!(sandbox.ok(&["share", new]).contains("public"));
}

#[test]
fn says_which_character_of_a_key_is_mistyped() {
    let sandbox = sandbox_with_tree();
    sandbox.ok(&["export", "tree"]);
    let mistyped = |file: &str| {
        let text = std::fs::read_to_string(sandbox.home().join(file)).expect("reads");
        let key = text.lines().last().expect("a key");
        [&key[..29], "O", &key[30..]].concat()
    };
    let (recipient, identity) = (mistyped("recipients.txt"), mistyped("identity.txt"));
    let wrong = "character 30 of the key is wrong";
    sandbox
        .run(&["export", "tree", "--to", &recipient])
        .exited(2, wrong);
    sandbox.run(&["peer", "add", &recipient]).exited(2, wrong);
    sandbox.write("typed", &identity);
    let refused = sandbox
        .run(&["ls", "latest", "-i", "typed"])
        .exited(1, wrong);
    assert!(!refused.stderr.contains(&identity[16..26]));
}
