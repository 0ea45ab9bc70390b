//! CAR files of snapshots: `verify` recognises them, and other files are refused.

use std::fs;

use protocol::{
    block::{Block, CODEC_DAG_PB},
    car::{Reader, Writer},
    unixfs::{BuildError, Node, directory},
};
use souverain_tests::loopback;

use crate::souverain::{Sandbox, write_tree};

/// Exports a directory, and returns the CID of the snapshot and its blocks.
fn exported_blocks(sandbox: &Sandbox) -> (String, Vec<Block>) {
    sandbox.ok(&["init"]);
    write_tree(&sandbox.path("data"));
    let cid = sandbox.ok(&["export", "data"]);
    sandbox.ok(&["car", "export", &cid, "whole.car"]);
    let file = fs::File::open(sandbox.path("whole.car")).expect("opens");
    let mut reader = Reader::new(file).expect("a CAR");
    let mut blocks = Vec::new();
    while let Some(block) = reader.next_unverified().expect("reads") {
        blocks.push(block.verify().expect("undamaged"));
    }
    (cid, blocks)
}

/// Writes a CAR file without roots, like a pack.
fn write_pack<'a>(sandbox: &Sandbox, name: &str, blocks: impl IntoIterator<Item = &'a Block>) {
    let file = fs::File::create(sandbox.path(name)).expect("creates");
    let mut writer = Writer::new(file, &[]).expect("writes");
    for block in blocks {
        writer.write(block).expect("writes");
    }
    writer.finish().expect("writes");
}

#[test]
fn salvages_snapshots_from_the_packs_of_a_home() {
    let sandbox = Sandbox::empty();
    let (first, _) = exported_blocks(&sandbox);
    sandbox.write("data/new", "new");
    let second = sandbox.ok(&["export", "data"]);
    let pack = sandbox.home().join("packs/00000000.car");
    sandbox.ok(&["--home", "new", "init"]);
    let packs = [
        "--home",
        "new",
        "car",
        "import",
        pack.to_str().expect("UTF-8"),
    ];
    assert_eq!(sandbox.ok(&packs), format!("{first}\n{second}"));
    sandbox.ok(&["--home", "new", "prune", "--leftovers"]);
    sandbox.ok(&["--home", "new", "verify", &first]);
    sandbox.ok(&["--home", "new", "verify", &second]);
}

#[test]
fn lists_a_snapshot_once_all_of_its_files_are_imported() {
    let sandbox = Sandbox::empty();
    let (cid, blocks) = exported_blocks(&sandbox);
    let (nodes, leaves): (Vec<&Block>, Vec<&Block>) = blocks
        .iter()
        .partition(|block| block.cid().codec() == CODEC_DAG_PB);
    write_pack(&sandbox, "nodes.car", nodes);
    write_pack(&sandbox, "leaves.car", leaves);
    let orders = [
        ("one", ["nodes.car", "leaves.car"], "is incomplete"),
        ("other", ["leaves.car", "nodes.car"], "complete no snapshot"),
    ];
    for (home, [before, after], problem) in orders {
        sandbox.ok(&["--home", home, "init"]);
        let ran = sandbox
            .run(&["--home", home, "car", "import", before])
            .exited(3, problem);
        ran.assert_stderr_has("after 7 days");
        assert_eq!(sandbox.ok(&["--home", home, "list"]), "");
        assert_eq!(sandbox.ok(&["--home", home, "car", "import", after]), cid);
        assert!(sandbox.ok(&["--home", home, "list"]).starts_with(&cid));
    }
    sandbox.ok(&["--home", "both", "init"]);
    let both = ["--home", "both", "car", "import", "leaves.car", "nodes.car"];
    assert_eq!(sandbox.ok(&both), cid);
}

#[test]
fn import_rejects_a_malformed_snapshot() {
    let sandbox = Sandbox::empty();
    let (_, blocks) = exported_blocks(&sandbox);
    let Ok(Node::Directory(mut entries)) = Node::decode(&blocks[0]) else {
        panic!("the root comes first");
    };
    // `s` is a text instead of a directory.
    let text = entries[0].clone();
    let objects = entries.iter_mut().find(|entry| entry.name == "s");
    let objects = objects.expect("a snapshot has segments");
    (objects.cid, objects.tsize) = (text.cid, text.tsize);
    let mut root = Vec::new();
    let built = directory::<BuildError>(entries, &mut |block| {
        root.push(block);
        Ok(())
    });
    let cid = built.expect("builds").cid;
    let file = fs::File::create(sandbox.path("forged.car")).expect("creates");
    let mut writer = Writer::new(file, &[cid]).expect("writes");
    for block in root.iter().chain(&blocks[1..]) {
        writer.write(block).expect("writes");
    }
    writer.finish().expect("writes");
    write_pack(&sandbox, "forged-pack.car", root.iter().chain(&blocks[1..]));
    sandbox.ok(&["--home", "other", "init"]);
    for file in ["forged.car", "forged-pack.car"] {
        let ran = sandbox.run(&["--home", "other", "car", "import", file]);
        ran.exited(3, &format!("snapshot {cid} is malformed: s: "));
        assert_eq!(sandbox.ok(&["--home", "other", "list"]), "");
    }
}

#[test]
fn rejects_files_that_are_not_cars() {
    let sandbox = Sandbox::new();
    sandbox.write("text.car", "this is no CAR at all, only text\n");
    for args in [
        &["car", "import", "text.car"][..],
        &["verify", "text.car"],
        &["show", "text.car"],
    ] {
        let ran = sandbox.run(args);
        assert!(matches!(ran.code, Some(1 | 3)), "{ran:?}");
        assert!(ran.stderr.starts_with("Error: "), "{ran:?}");
    }
    assert_eq!(sandbox.ok(&["list"]), "");
}

#[test]
fn rejects_json_and_a_car_on_standard_output() {
    let sandbox = Sandbox::new();
    let ran = sandbox.run(&["car", "export", "bafybeig", "-", "--json"]);
    assert_eq!(ran.code, Some(2), "{ran:?}");
}

#[test]
fn get_creates_missing_parents_and_car_export_names_them() {
    let sandbox = Sandbox::new();
    write_tree(&sandbox.path("data"));
    let cid = sandbox.ok(&["export", "data"]);
    sandbox.ok(&["get", &cid, "new/a/b"]);
    assert!(sandbox.path("new/a/b/RECOVER.md").exists());
    sandbox
        .run(&["get", &cid, "data/one.txt"])
        .exited(1, "data/one.txt is not a directory")
        .exited(1, "Hint: pass a new or empty directory");
    let missing = sandbox.run(&["car", "export", &cid, "none/a.car"]);
    let missing = missing.exited(1, "cannot write none/a.car: there is no directory none\n");
    assert!(!missing.stderr.contains(".souverain"), "{missing:?}");
}

#[test]
fn verify_checks_the_folder_of_a_snapshot() {
    let sandbox = Sandbox::new();
    write_tree(&sandbox.path("data"));
    let cid = sandbox.ok(&["export", "data"]);
    sandbox.ok(&["get", &cid, "folder"]);
    let verified = sandbox.ok(&["verify", "folder"]);
    assert!(
        verified.starts_with(&format!("verified: {cid}, ")),
        "{verified}"
    );
    assert!(verified.contains("decrypted"), "{verified}");
    let keyless = sandbox.ok(&["--home", "nowhere", "verify", "folder"]);
    assert!(keyless.contains(&cid), "{keyless}");

    let segment = || {
        let folder = fs::read_dir(sandbox.path("folder/s"))
            .expect("reads")
            .next();
        let folder = folder.expect("a folder").expect("reads").path();
        let file = fs::read_dir(folder).expect("reads").next();
        file.expect("a file").expect("reads").path()
    };
    let mut bytes = fs::read(segment()).expect("reads");
    bytes[9] ^= 1;
    fs::write(segment(), bytes).expect("writes");
    sandbox
        .run(&["--home", "nowhere", "verify", "folder"])
        .exited(3, "1 problem found");
    fs::remove_file(segment()).expect("removes");
    let ran = sandbox.run(&["verify", "folder"]);
    assert_eq!(ran.code, Some(3), "{ran:?}");
}

#[test]
fn verify_names_the_type_of_unverifiable_files() {
    let sandbox = Sandbox::new();
    sandbox.write("one", "text");
    let erasable = sandbox.ok(&["export", "one", "--mode", "erasable"]);
    sandbox.ok(&["get", &erasable, "folder", "--capsule", "capsule.age"]);
    let print = |args: &[&str], file: &str| {
        sandbox.write(file, sandbox.ok(args));
    };
    let address = ["--address", &loopback::closed_multiaddr()];
    print(&[&["peer", "invite"][..], &address].concat(), "invite.txt");
    print(&["log", "vkey"], "vkey.txt");
    sandbox.write("policy.txt", "quorum none\n");
    sandbox.write("shop.sqlite", "SQLite format 3\0");
    fs::create_dir(sandbox.path("empty")).expect("creates");
    let home = sandbox.home();
    let home = home.to_str().expect("UTF-8");
    let identity = format!("{home}/identity.txt");
    let pack = format!("{home}/packs/00000000.car");
    let [lock, tree] = ["lock", "log/own/tree0"].map(|file| format!("{home}/{file}"));
    let keys = ["log-1", "log-recovery-1", "witness", "node", "secret"];
    for key in keys.map(|name| format!("{home}/{name}.key")) {
        let secret = fs::read(&key).expect("reads");
        let ran = sandbox
            .run(&["verify", &key])
            .exited(1, "a secret key of a home");
        let printed = ran.stderr.as_bytes();
        assert!(
            !printed
                .windows(4)
                .any(|part| secret.windows(4).any(|key| key == part))
        );
    }
    let recipients = format!("{home}/recipients.txt");
    sandbox.write("wrong-policy.txt", "witness mine x\n");
    for (file, what, command) in [
        ("invite.txt", "an invite", "souverain peer add"),
        (
            "vkey.txt",
            "the public key of a log",
            "souverain log verify",
        ),
        ("policy.txt", "a witness policy", "--policy FILE"),
        ("wrong-policy.txt", "a witness policy", "--policy FILE"),
        (&recipients, "a list of recipients", "--to FILE"),
        ("capsule.age", "an encrypted file", "souverain verify CID"),
        ("shop.sqlite", "a SQLite database", "souverain export"),
        (&identity, "a file of secret keys", "--identity FILE"),
        (
            &pack,
            "a part of the store",
            "souverain --home DIR verify CID",
        ),
        (
            &lock,
            "an internal file of the home of a node",
            "souverain --home DIR log verify",
        ),
        (
            &tree,
            "an internal file of the home of a node",
            "souverain --home DIR verify CID",
        ),
        (
            home,
            "the home of a node",
            "souverain --home DIR verify CID",
        ),
        (
            "one",
            "not a file or folder that this program can verify",
            "souverain get",
        ),
        (
            "empty",
            "not a file or folder that this program can verify",
            "souverain get",
        ),
    ] {
        let code = if file == "one" { 3 } else { 1 };
        let ran = sandbox.run(&["verify", file]).exited(code, what);
        assert!(ran.stderr.contains(command), "{ran:?}");
        assert!(!ran.stderr.contains("damaged"), "{ran:?}");
        assert!(!ran.stderr.contains("AGE-SECRET-KEY-"), "{ran:?}");
    }
}

#[test]
fn import_ignores_blocks_with_other_hash_functions() {
    let sandbox = Sandbox::new();
    write_tree(&sandbox.path("data"));
    let cid = sandbox.ok(&["export", "data"]);
    sandbox.ok(&["car", "export", &cid, "one.car"]);
    let mut car = fs::read(sandbox.path("one.car")).expect("reads");
    // A raw block with a BLAKE3 hash. Its length comes first.
    let (head, hash, bytes) = ([0x01, 0x55, 0x1e, 0x20], [7; 32], b"else");
    car.push((head.len() + hash.len() + bytes.len()) as u8);
    car.extend([&head[..], &hash, bytes].concat());
    sandbox.write("one.car", car);
    sandbox.ok(&["--home", "other", "init"]);
    let imported = sandbox.ok(&["--home", "other", "car", "import", "one.car"]);
    assert!(imported.contains(&cid), "{imported}");
}
