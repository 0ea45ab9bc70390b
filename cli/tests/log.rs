//! `souverain log`: entries of operations, proofs, and the detection of invalid logs.

use std::{fs, path::Path};

use crate::souverain::{Sandbox, sandbox_with_tree, write_tree};
use serde_json::Value;

/// Creates a home whose log contains successful, failed and refused operations. Returns it with the CID of its
/// snapshot.
fn logged() -> (Sandbox, String) {
    let sandbox = Sandbox::new();
    write_tree(&sandbox.path("data"));
    let cid = sandbox.ok(&["export", "data"]);
    sandbox.run(&["export", "nothing-there"]).exited(1, "");
    sandbox.ok(&["share", &cid, "--with", "public"]);
    sandbox
        .run(&["share", &cid, "--with", "nobody"])
        .exited(2, "no group");
    (sandbox, cid)
}

fn entries(sandbox: &Sandbox, args: &[&str]) -> Vec<Value> {
    let args = [&["--json", "log", "show"], args].concat();
    sandbox.run(&args).succeeded().objects()
}

fn told(entries: &[Value]) -> Vec<(String, String)> {
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let each = entries.iter();
    each.map(|entry| (text(&entry["action"]), text(&entry["outcome"])))
        .collect()
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("makes");
    for file in fs::read_dir(from).expect("reads") {
        let file = file.expect("reads");
        fs::copy(file.path(), to.join(file.file_name())).expect("copies");
    }
}

#[test]
fn records_each_operation_with_its_outcome() {
    let (sandbox, cid) = logged();
    let all = entries(&sandbox, &[]);
    let expected = [
        ("genesis", "ok"),
        ("export", "ok"),
        ("export", "failed"),
        ("share", "ok"),
        ("share", "refused"),
    ];
    let expected = expected.map(|(action, outcome)| (action.to_owned(), outcome.to_owned()));
    assert_eq!(told(&all), expected);
    assert_eq!(all[1]["subject"][0], cid.as_str());
    let sessions: std::collections::BTreeSet<&str> = all
        .iter()
        .filter_map(|entry| entry["session"].as_str())
        .collect();
    assert_eq!(sessions.len(), 5, "a session a run");
    // Commands that only read append no entry.
    sandbox.ok(&["list"]);
    sandbox.ok(&["verify", &cid]);
    sandbox.ok(&["export", "data", "--dry-run"]);
    assert_eq!(entries(&sandbox, &[]).len(), 5);
    sandbox.ok(&["import", &cid, "--into", "restored"]);
    sandbox.ok(&["car", "export", &cid, "one.car"]);
    sandbox.ok(&["car", "import", "one.car"]);
    sandbox.ok(&["share", &cid, "--without", "all"]);
    let later = told(&entries(&sandbox, &["--from", "5"]));
    let actions: Vec<&str> = later.iter().map(|(action, _)| action.as_str()).collect();
    assert_eq!(actions, ["import", "copy", "car.import", "unshare"]);
    sandbox.ok(&["log", "verify"]);
}

#[test]
fn details_are_encrypted_to_the_identity() {
    let (sandbox, _) = logged();
    let log = sandbox.home().join("log");
    let bytes = fs::read(log.join("own/entries")).expect("reads");
    let text = String::from_utf8_lossy(&bytes);
    for personal in ["data", "nothing-there", "nobody", "public"] {
        assert!(!text.contains(personal), "{personal}");
    }
    let shown = entries(&sandbox, &["--details"]);
    assert_eq!(shown[1]["details"]["source"], "data");
    assert_eq!(shown[2]["details"]["source"], "nothing-there");
    assert_eq!(shown[4]["details"]["with"], "nobody");
    for entry in &shown[1..] {
        let names = |of: &Value| -> Vec<String> {
            of.as_object().expect("fields").keys().cloned().collect()
        };
        assert_eq!(names(&entry["details"]), names(&entry["commit"]));
    }
    // After the details are deleted, the log is still valid.
    fs::remove_dir_all(log.join("details")).expect("removes");
    let (shown, warnings) = without_details(&sandbox, 0);
    assert_eq!(shown, 5);
    assert!(matches!(&warnings[..], [one] if one.contains("entry 1 are not in this home")));
    sandbox.ok(&["log", "verify"]);
}

/// Runs `log show --details`. Returns the number of entries, which must have no details, and the warnings.
fn without_details(sandbox: &Sandbox, code: i32) -> (usize, Vec<String>) {
    let ran = sandbox.run(&["--json", "log", "show", "--details"]);
    assert_eq!(ran.code, Some(code), "{ran:#?}");
    let (mut shown, mut warnings) = (0, Vec::new());
    for object in ran.objects() {
        match object["type"].as_str() {
            Some("entry") => {
                assert!(object.get("details").is_none(), "{object}");
                shown += 1;
            }
            Some("warning") => warnings.push(object["warning"].to_string()),
            _ => assert_eq!(object["type"], "error"),
        }
    }
    (shown, warnings)
}

#[test]
fn shows_entries_without_undecryptable_details() {
    let (sandbox, _) = logged();
    let identity = sandbox.home().join("identity.txt");
    let cannot = "entry 1 cannot be decrypted with the given identities";
    fs::rename(&identity, sandbox.path("away.txt")).expect("moves");
    let (shown, warnings) = without_details(&sandbox, 0);
    assert_eq!(shown, 5);
    assert!(
        matches!(&warnings[..], [one] if one.contains(cannot)),
        "{warnings:?}"
    );
    let ran = sandbox.run(&["log", "show", "--details"]).succeeded();
    assert_eq!(ran.stdout, sandbox.run(&["log", "show"]).succeeded().stdout);
    assert_eq!(ran.stderr.matches("Warning: ").count(), 1, "{ran:#?}");
    // Replace the identity with that of another node.
    sandbox.ok(&["--home", "other", "init"]);
    fs::copy(sandbox.path("other/identity.txt"), &identity).expect("copies");
    let (shown, warnings) = without_details(&sandbox, 0);
    assert_eq!(shown, 5);
    assert!(
        matches!(&warnings[..], [one] if one.contains(cannot)),
        "{warnings:?}"
    );
}

#[test]
fn shows_entries_without_damaged_details_and_then_fails() {
    let (sandbox, _) = logged();
    let details = sandbox.home().join("log/details");
    for folder in fs::read_dir(details).expect("reads") {
        for file in fs::read_dir(folder.expect("reads").path()).expect("reads") {
            fs::write(file.expect("reads").path(), "damaged").expect("writes");
        }
    }
    let (shown, warnings) = without_details(&sandbox, 3);
    assert_eq!(shown, 5);
    assert!(
        matches!(&warnings[..], [one] if one.contains("entry 1 are damaged")),
        "{warnings:?}"
    );
}

#[test]
fn filters_entries() {
    let (sandbox, cid) = logged();
    let count = |args: &[&str]| entries(&sandbox, args).len();
    assert_eq!(count(&["--action", "export"]), 2);
    assert_eq!(count(&["--action", "export", "--outcome", "failed"]), 1);
    assert_eq!(count(&["--action", "share", "--action", "genesis"]), 3);
    assert_eq!(count(&["--about", &cid]), 3);
    assert_eq!(count(&["--from", "1", "--to", "2"]), 2);
    assert_eq!(count(&["--from", "77"]), 0);
}

#[test]
fn verifies_proof_with_only_the_public_key() {
    let (sandbox, cid) = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    assert!(
        sandbox
            .ok(&["init", "--home", "other"])
            .contains("log: souverain/bafy")
    );
    sandbox.ok(&["log", "prove", &cid, "-o", "proof.txt"]);
    let nowhere = ["--home", "nowhere", "log", "verify", "proof.txt"];
    let proven = sandbox.ok(&[&nowhere[..], &["--vkey", &vkey]].concat());
    assert!(proven.starts_with("entry 3 of 5 is in "), "{proven}");
    assert!(proven.ends_with(&format!(": share {cid}")), "{proven}");
    sandbox.run(&nowhere).exited(2, "the key of its log");
    sandbox.ok(&["log", "verify", "proof.txt"]);
    let other = sandbox.ok(&["--home", "other", "log", "vkey"]);
    sandbox
        .run(&[&nowhere[..], &["--vkey", &other]].concat())
        .exited(3, "is from log");
    let good = sandbox.read("proof.txt");
    for bad in [
        good.replace("index 3", "index 2"),
        good.replacen("\n5\n", "\n6\n", 1),
        good[..good.len() / 2].to_owned(),
        good.replace("extra ", "extra AA"),
    ] {
        sandbox.write("forged.txt", bad);
        let forged = ["--home", "nowhere", "log", "verify", "forged.txt"];
        sandbox
            .run(&[&forged[..], &["--vkey", &vkey]].concat())
            .exited(3, "Error: ");
    }
    sandbox
        .run(&["log", "prove", "5"])
        .exited(1, "has no entry 5");
    let proof = sandbox.run(&["log", "prove", "0"]).succeeded().stdout;
    sandbox.write("genesis.txt", proof);
    assert!(
        sandbox
            .ok(&["log", "verify", "genesis.txt"])
            .ends_with(": genesis")
    );
}

#[test]
fn shows_files_without_a_key() {
    let (sandbox, cid) = logged();
    sandbox.ok(&["log", "prove", &cid, "-o", "proof.txt"]);
    sandbox.ok(&["log", "bundle", "bundle.car", "--from", "1"]);
    let show = |file: &str| sandbox.run(&["--home", "nowhere", "log", "show", file]);
    let proof = show("proof.txt").succeeded();
    assert!(
        proof.stdout.contains(&format!("  share  {cid}")),
        "{proof:?}"
    );
    assert!(proof.stderr.starts_with("not proven yet: "), "{proof:?}");
    let bundle = show("bundle.car").succeeded();
    assert!(
        bundle.stdout.contains(&format!("  export  {cid}")),
        "{bundle:?}"
    );
    assert!(
        bundle.stderr.starts_with("proven: the log souverain/"),
        "{bundle:?}"
    );
    assert!(!bundle.stdout.contains("source: "), "{bundle:?}");
    sandbox.ok(&["log", "bundle", "disclosed.car", "--disclose", "source"]);
    let disclosed = show("disclosed.car").succeeded();
    assert!(disclosed.stdout.contains("    source: "), "{disclosed:?}");
    let mut bytes = fs::read(sandbox.path("bundle.car")).expect("reads");
    *bytes.last_mut().expect("not empty") ^= 1;
    sandbox.write("changed.car", bytes);
    assert_eq!(show("changed.car").exited(3, "Error: ").stdout, "");
}

#[test]
fn verifies_proof_with_the_key_of_its_time() {
    let (sandbox, _) = logged();
    let first = sandbox.ok(&["log", "vkey"]);
    sandbox.ok(&["log", "prove", "1", "-o", "old.txt"]);
    let second = sandbox.ok(&["log", "key", "rotate"]);
    sandbox.ok(&["log", "prove", "1", "-o", "new.txt"]);
    let nowhere = |file: &str, vkey: &str| {
        let verify = ["--home", "nowhere", "log", "verify", file, "--vkey", vkey];
        sandbox.run(&verify)
    };
    for (file, good, other) in [("old.txt", &first, &second), ("new.txt", &second, &first)] {
        let proven = sandbox.ok(&["log", "verify", file]);
        assert!(proven.starts_with("entry 1 of "), "{proven}");
        nowhere(file, good).succeeded();
        let stderr = nowhere(file, other).exited(3, "not signed by").stderr;
        let hint = "the key that the log had when the proof was made";
        assert!(
            stderr.contains(hint) && stderr.contains("log prove"),
            "{stderr}"
        );
    }
    let stderr = sandbox
        .run(&["--home", "nowhere", "log", "verify", "old.txt"])
        .exited(2, "the key of its log")
        .stderr;
    assert!(stderr.contains("when the file was made"), "{stderr}");
}

#[test]
fn error_asks_for_the_key_of_the_time_of_the_file() {
    let (sandbox, _) = logged();
    let first = sandbox.ok(&["log", "vkey"]);
    let make = |name: &str| {
        sandbox.ok(&["log", "bundle", &format!("{name}.car")]);
        let checkpoint = sandbox.run(&["log", "checkpoint"]).succeeded().stdout;
        sandbox.write(&format!("{name}.txt"), checkpoint);
        copy(&sandbox.home().join("log/own"), &sandbox.path(name));
    };
    make("old");
    let second = sandbox.ok(&["log", "key", "rotate"]);
    make("new");
    let verify = |file: &str, vkey: &str| {
        let nowhere = ["--home", "nowhere", "log", "verify", file, "--vkey", vkey];
        sandbox.run(&nowhere)
    };
    for file in ["old.car", "old.txt", "old"] {
        verify(file, &first).succeeded();
        let stderr = verify(file, &second)
            .exited(3, "is not signed with this key")
            .stderr;
        let hint = "the key that the log had when the file was made";
        assert!(stderr.contains(hint), "{file}: {stderr}");
        assert!(!stderr.contains("doubt"), "{file}: {stderr}");
    }
    for file in ["new.car", "new.txt", "new"] {
        verify(file, &second).succeeded();
    }
}

#[test]
fn verifies_published_log_by_its_cid() {
    let (sandbox, snapshot) = logged();
    let cid = sandbox.ok(&["log", "publish"]);
    let verified = sandbox.ok(&["log", "verify", &cid]);
    assert!(verified.contains("entries are valid"), "{verified}");
    assert_eq!(sandbox.ok(&["verify", &cid]), verified);
    for args in [
        &["get", &cid, "out"][..],
        &["car", "export", &cid, "out"],
        &["show", &cid],
    ] {
        let stderr = sandbox.run(args).exited(1, "is a published log").stderr;
        assert!(stderr.contains("souverain verify CID"), "{stderr}");
        assert!(!sandbox.path("out").exists());
    }
    sandbox
        .run(&["log", "verify", &snapshot])
        .exited(1, "no log of");
}

#[test]
fn confirms_log_only_with_a_known_key() {
    let (sandbox, _) = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    copy(&sandbox.home().join("log/own"), &sandbox.path("copy"));
    sandbox.ok(&["log", "bundle", "all.car"]);
    let text = "consistent; key not checked";
    for file in ["copy", "all.car"] {
        let nowhere = ["--home", "nowhere", "log", "verify", file];
        let with_key = [&nowhere[..], &["--vkey", &vkey]].concat();
        // The home knows the key of its own log, even if it checks a copy elsewhere.
        let at_home = ["log", "verify", file];
        let plain = ["--home", "nowhere", "verify", file];
        for (args, vouched) in [
            (&nowhere[..], false),
            (&plain, false),
            (&with_key, true),
            (&at_home, true),
            (&at_home[1..], true),
        ] {
            let quiet = sandbox.ok(&[args, &["-q"]].concat());
            assert_eq!(quiet.contains(text), !vouched, "{args:?}: {quiet}");
            let json = sandbox.run(&[args, &["--json"]].concat()).succeeded();
            assert_eq!(json.objects()[0]["vouched"], vouched, "{args:?}");
        }
    }
    let own = sandbox.run(&["log", "verify", "--json"]).succeeded();
    assert_eq!(own.objects()[0]["vouched"], true);
}

#[test]
fn verify_accepts_all_files_of_log_verify() {
    let (sandbox, cid) = logged();
    let vectors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/vectors/log");
    let print = |args: &[&str], file: &str| {
        let printed = sandbox.run(args).succeeded().stdout;
        sandbox.write(file, printed);
    };
    print(&["log", "checkpoint"], "checkpoint.txt");
    print(&["log", "prove", &cid], "proof.txt");
    sandbox.ok(&["log", "bundle", "bundle.car"]);
    copy(&sandbox.home().join("log/own"), &sandbox.path("folder"));
    for file in ["fork-entries.txt", "fork-growth.txt", "fork-roots.txt"] {
        fs::copy(vectors.join(file), sandbox.path(file)).expect("copies");
    }
    let damage = |file: &str, find: &str, put: &str| {
        let text = sandbox.read(file);
        sandbox.write(&format!("bad-{file}"), text.replacen(find, put, 1));
    };
    damage("checkpoint.txt", "\n5\n", "\n4\n");
    damage("proof.txt", "index 3", "index 2");
    damage("fork-roots.txt", "kind roots", "kind growth");
    for (special, file, code) in [
        ("verify", "checkpoint.txt", 0),
        ("verify", "proof.txt", 0),
        ("verify", "bundle.car", 0),
        ("verify", "folder", 0),
        ("fork", "fork-entries.txt", 0),
        ("fork", "fork-growth.txt", 0),
        ("fork", "fork-roots.txt", 0),
        ("verify", "bad-checkpoint.txt", 3),
        ("verify", "bad-proof.txt", 3),
        ("fork", "bad-fork-roots.txt", 3),
    ] {
        for home in ["home", "nowhere"] {
            let home = match home {
                "home" => sandbox.home(),
                other => sandbox.path(other),
            };
            let home = ["--home", home.to_str().expect("UTF-8")];
            let plain = sandbox.run(&[&home[..], &["verify", file]].concat());
            let by_log = sandbox.run(&[&home[..], &["log", special, file]].concat());
            assert_eq!(
                (plain.code, plain.stdout, plain.stderr),
                (by_log.code, by_log.stdout, by_log.stderr),
                "{file}"
            );
        }
        assert_eq!(sandbox.run(&["verify", file]).code, Some(code), "{file}");
    }
}

#[test]
fn changed_log_exits_with_3_and_names_the_entry() {
    let (sandbox, _) = logged();
    let (vkey, own) = (sandbox.ok(&["log", "vkey"]), sandbox.home().join("log/own"));
    copy(&own, &sandbox.path("copy"));
    let verify = ["--home", "nowhere", "log", "verify", "copy"];
    let with_key = [&verify[..], &["--vkey", &vkey]].concat();
    sandbox.ok(&with_key);
    let ran = sandbox.run(&verify).succeeded();
    assert!(
        ran.stdout
            .contains("5 entries are consistent; key not checked")
    );
    ran.assert_stderr_has(&format!("signed with {vkey}"));
    let change = |file: &str, change: &dyn Fn(&mut Vec<u8>)| {
        copy(&own, &sandbox.path("copy"));
        let path = sandbox.path("copy").join(file);
        let mut bytes = fs::read(&path).expect("reads");
        change(&mut bytes);
        fs::write(&path, bytes).expect("writes");
        sandbox.run(&with_key).exited(3, "Error: ").stderr
    };
    let last = change("entries", &|bytes| {
        let end = bytes.len();
        bytes[end - 70] ^= 1;
    });
    assert!(last.contains("entry 4"), "{last}");
    let first = change("entries", &|bytes| bytes[40] ^= 1);
    assert!(first.contains("entry 0"), "{first}");
    let tile = change("tree0", &|bytes| bytes[32 * 2 + 5] ^= 1);
    assert!(
        tile.contains("tile/0/000.p/5") && tile.contains("entries from 2"),
        "{tile}"
    );
    let by_tree = [&with_key[..], &["--tree"]].concat();
    sandbox.run(&by_tree).exited(3, "entries from 2");
    copy(&own, &sandbox.path("copy"));
    let verified_log = sandbox.ok(&by_tree);
    assert!(
        verified_log.ends_with("5 entries are in the signed tree"),
        "{verified_log}"
    );
    let root = change("checkpoint", &|bytes| {
        let text = String::from_utf8_lossy(bytes).replacen("\n5\n", "\n4\n", 1);
        *bytes = text.into_bytes();
    });
    assert!(root.contains("checkpoint"), "{root}");
}

#[test]
fn rejects_invalid_origins() {
    let (sandbox, cid) = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    let origin = vkey.split('+').next().expect("a name");
    let none = format!("no log of {origin}");
    sandbox
        .run(&["log", "show", "--origin", origin])
        .exited(1, &none);
    sandbox
        .run(&["log", "show", "--origin", "souverain/x"])
        .exited(2, "is not the origin of a log");
    let checkpoint = sandbox.run(&["log", "checkpoint"]).succeeded().stdout;
    assert!(
        checkpoint.starts_with(&format!("{origin}\n5\n")),
        "{checkpoint}"
    );
    let object = &sandbox.objects(&["--json", "log", "checkpoint"])[0];
    assert_eq!(object["checkpoint"], checkpoint.as_str());
    sandbox
        .run(&["log", "verify", "neither"])
        .exited(1, "cannot find a log named neither");
    sandbox
        .run(&["log", "prove", &cid.replace("bafy", "bafk")])
        .exited(1, "");
    sandbox
        .run(&["log", "prove", &cid, "--action", "expotr"])
        .exited(1, "the log has no entry with the action \"expotr\" about ")
        .exited(1, "Hint: `souverain log show --about CID`");
}

#[test]
fn verifies_bundle_without_a_home() {
    let (sandbox, cid) = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    sandbox.ok(&["log", "bundle", "all.car"]);
    let some = ["log", "bundle", "some.car", "--from", "1", "--to", "2"];
    sandbox.ok(&[&some[..], &["--disclose", "source", "--details"]].concat());
    let verify = |file: &str, more: &[&str]| {
        let nowhere = ["--home", "nowhere", "log", "verify", file];
        sandbox.run(&[&nowhere[..], more].concat())
    };
    let all = verify("all.car", &["--vkey", &vkey]).succeeded().stdout;
    assert!(
        all.starts_with("entries 0 to 4 of 5 are in souverain/"),
        "{all}"
    );
    assert!(!all.contains("data"), "nothing is disclosed unasked: {all}");
    let some = verify("some.car", &["--vkey", &vkey]).succeeded().stdout;
    assert!(
        some.contains("\n  1  source: data\n  2  source: nothing-there\n"),
        "{some}"
    );
    let ran = verify("some.car", &[]).succeeded();
    assert!(ran.stdout.contains(": consistent; key not checked\n"));
    ran.assert_stderr_has(&format!("signed with {vkey}"));
    // The bundle is a CAR file in which tools can find the CID of the snapshot.
    let bytes = fs::read(sandbox.path("all.car")).expect("reads");
    let subject: cid::Cid = cid.parse().expect("a CID");
    assert!(
        bytes
            .windows(36)
            .any(|window| window == &subject.to_bytes()[..])
    );
    sandbox.ok(&["init", "--home", "other"]);
    let other = sandbox.ok(&["--home", "other", "log", "vkey"]);
    verify("all.car", &["--vkey", &other]).exited(3, "is from log");
    sandbox.write("policy", "quorum none\n");
    verify("all.car", &["--vkey", &vkey, "--policy", "policy"]).succeeded();
    let witness = "witness w witness.example+6f8b42a7+BGQ3f+rvYTqXSXS1ltmbVOMhSNMUwDpZ2KgLxXNmzFsV\nquorum w\n";
    sandbox.write("policy", witness);
    verify("all.car", &["--vkey", &vkey, "--policy", "policy"]).exited(2, "policy");
    for (from, to, code) in [("3", "2", 2), ("0", "5", 2)] {
        let none = ["log", "bundle", "none.car", "--from", from, "--to", to];
        sandbox.run(&none).exited(code, "cannot bundle entries");
        assert!(!sandbox.path("none.car").exists());
    }
}

#[test]
fn rejects_changed_bundle() {
    let (sandbox, _) = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    sandbox.ok(&["log", "bundle", "all.car"]);
    let good = fs::read(sandbox.path("all.car")).expect("reads");
    let refused = |bytes: &[u8]| {
        sandbox.write("bad.car", bytes);
        let verify = [
            "--home", "nowhere", "log", "verify", "bad.car", "--vkey", &vkey,
        ];
        sandbox.run(&verify).exited(3, "Error: ");
    };
    for at in (0..good.len()).step_by(97) {
        let mut bad = good.clone();
        bad[at] ^= 1;
        refused(&bad);
    }
    for end in (1..good.len()).step_by(211) {
        refused(&good[..end]);
    }
    refused(&[&good[..], &good[good.len() - 40..]].concat());
}

#[test]
fn rotates_and_recovers_the_log_key() {
    let (sandbox, cid) = logged();
    let first = sandbox.ok(&["log", "vkey"]);
    let second = sandbox.ok(&["log", "key", "rotate"]);
    assert_ne!(first, second);
    assert_eq!(first.split('+').next(), second.split('+').next());
    let secret = |epoch: u32| sandbox.home().join(format!("log-{epoch}.key"));
    assert!(!secret(1).exists() && secret(2).exists());
    sandbox.ok(&["share", &cid, "--without", "all"]);
    let verified = |count: u64, vkey: &str| {
        let ran = sandbox.run(&["log", "verify", "--vkey", vkey]).succeeded();
        assert!(
            ran.stdout.contains(&format!(": {count} entries are valid")),
            "{ran:?}"
        );
        ran.stderr
    };
    for vkey in [&first, &second] {
        assert_eq!(verified(7, vkey), "");
    }
    let recovery = sandbox.home().join("log-recovery-1.key");
    let offline = sandbox.path("stick.key");
    fs::rename(recovery, &offline).expect("moves");
    sandbox
        .run(&["log", "key", "recover", "--from", "6"])
        .exited(1, "--recovery-file FILE");
    sandbox
        .run(&["log", "key", "recover", "--from", "6"])
        .exited(1, "log-recovery-1.key");
    sandbox.ok(&["--home", "other", "init"]);
    let wrong = ["--recovery-file", "other/log-recovery-1.key"];
    sandbox
        .run(&[&["log", "key", "recover", "--from", "6"][..], &wrong].concat())
        .exited(1, "not the recovery key");
    fn recover(from: &str) -> [&str; 7] {
        let file = "stick.key";
        [
            "log",
            "key",
            "recover",
            "--from",
            from,
            "--recovery-file",
            file,
        ]
    }
    sandbox.run(&recover("0")).exited(3, "");
    let ran = sandbox.run(&recover("6")).succeeded();
    ran.assert_stderr_has("log-recovery-3.key");
    let third = ran.stdout.trim_end().to_owned();
    assert!(!secret(2).exists() && secret(3).exists());
    let revoked = verified(8, &third);
    assert!(
        revoked.contains("1 entries were signed with a key that was revoked"),
        "{revoked}"
    );
    // A recovery key works only once. Each recovery creates the next one.
    sandbox.run(&recover("8")).exited(1, "not the recovery key");
    sandbox.ok(&["log", "bundle", "audit.car", "--from", "7"]);
    for vkey in [&first, &second, &third] {
        sandbox.ok(&[
            "--home",
            "nowhere",
            "log",
            "verify",
            "audit.car",
            "--vkey",
            vkey,
        ]);
    }
    let actions = told(&entries(&sandbox, &["--action", "key."]));
    let actions: Vec<&str> = actions.iter().map(|(action, _)| action.as_str()).collect();
    assert_eq!(actions, ["key.rotate", "key.recover"]);

    // By default, the latest recovery key is used. The next one gets its own file.
    let recovery = |epoch: u32| sandbox.home().join(format!("log-recovery-{epoch}.key"));
    fs::write(recovery(1), fs::read(&offline).expect("reads")).expect("writes");
    let used = fs::read(recovery(3)).expect("reads");
    let ran = sandbox.run(&["log", "key", "recover", "--from", "8"]);
    let ran = ran.succeeded();
    ran.assert_stderr_has("log-recovery-4.key");
    assert_eq!(fs::read(recovery(3)).expect("reads"), used);
    fs::remove_file(recovery(4)).expect("removes");
    sandbox
        .run(&["log", "key", "recover", "--from", "9"])
        .exited(1, "log-recovery-4.key");
}

#[test]
fn auditor_decrypts_only_details_of_later_entries() {
    let (sandbox, _) = logged();
    sandbox.ok(&["--home", "auditor", "init"]);
    let identity = ["-i", "auditor/identity.txt"];
    let text = sandbox.read("auditor/recipients.txt");
    let recipient = text.trim_end();
    assert_eq!(sandbox.ok(&["log", "auditor", "list"]), "");
    sandbox
        .run(&["log", "auditor", "add", "nobody"])
        .exited(2, "neither a recipient");
    assert_eq!(sandbox.ok(&["log", "auditor", "add", recipient]), recipient);
    sandbox.run(&["export", "not-there-either"]).exited(1, "");
    sandbox.ok(&["log", "bundle", "audit.car", "--from", "6", "--details"]);
    // The auditor has no home and uses the bundle.
    let show = ["--home", "nowhere", "log", "show", "audit.car", "--details"];
    let audited = sandbox.ok(&[&show[..], &identity].concat());
    assert!(audited.contains("source: not-there-either"), "{audited}");
    // Here, the same identity reads the details in the home.
    let own = sandbox.home().join("identity.txt");
    fs::rename(&own, sandbox.path("away.txt")).expect("moves");
    let details = |seq: &str| {
        let show = ["log", "show", "--from", seq, "--to", seq, "--details"];
        sandbox.run(&[&show[..], &identity].concat())
    };
    let shown = details("6").succeeded().stdout;
    assert!(shown.contains("source: not-there-either"), "{shown}");
    let has_none = |seq: &str| {
        let shown = details(seq).succeeded();
        assert_eq!(shown.stdout.lines().count(), 1, "{shown:#?}");
        shown.assert_stderr_has("cannot be decrypted");
    };
    has_none("1");
    assert_eq!(sandbox.ok(&["log", "auditor", "remove", recipient]), "");
    sandbox.run(&["export", "nor-there"]).exited(1, "");
    has_none("8");
}

#[test]
fn refuses_to_replace_a_missing_log() {
    let (sandbox, cid) = logged();
    let vkey = sandbox.ok(&["log", "vkey"]);
    let log = sandbox.home().join("log");
    fs::rename(&log, sandbox.path("away")).expect("moves");
    for args in [&["export", "data"][..], &["log", "vkey"], &["log", "show"]] {
        sandbox
            .run(args)
            .exited(1, "the audit log of this home is missing")
            .exited(1, "Hint: put the folder `log` of the home back");
    }
    let import = ["import", &cid, "--into", "restored"];
    let ran = sandbox.run(&import).succeeded();
    let warning = "the data is restored, but the log has no entry for it";
    assert!(ran.stderr.contains(warning), "{ran:#?}");
    fs::rename(sandbox.path("away"), &log).expect("moves");
    sandbox.ok(&["export", "data"]);
    assert_eq!(sandbox.ok(&["log", "vkey"]), vkey);

    // Without its keys, the home begins a new log.
    fs::remove_dir_all(&log).expect("removes");
    for key in ["log-1.key", "log-recovery-1.key"] {
        fs::rename(sandbox.home().join(key), sandbox.path(key)).expect("moves");
    }
    sandbox.ok(&["export", "data"]);
    assert_ne!(sandbox.ok(&["log", "vkey"]), vkey);
    sandbox.ok(&["log", "verify"]);
}

#[test]
fn commands_print_their_result_although_the_log_is_damaged() {
    let (sandbox, cid) = logged();
    sandbox.ok(&["car", "export", &cid, "one.car"]);
    let entries = sandbox.home().join("log/own/entries");
    let file = fs::File::options().write(true).open(&entries);
    let size = fs::metadata(&entries).expect("exists").len();
    file.and_then(|file| file.set_len(size - 1)).expect("cuts");

    let run = |args: &[&str]| {
        let ran = sandbox.run(args);
        assert_eq!(ran.code, Some(1), "{ran:#?}");
        let succeeded = "the command itself succeeded";
        assert!(
            ran.stdout.contains(succeeded) || ran.stderr.contains(succeeded),
            "{ran:#?}"
        );
        ran
    };
    let exported = run(&["export", "data"]).stdout;
    let listed = sandbox.ok(&["list"]);
    assert!(listed.contains(exported.trim_end()), "{exported} {listed}");
    let objects = run(&["--json", "export", "data"]).objects();
    assert_eq!(objects[0]["type"], "exported");
    let car = run(&["export", "data", "--car", "-"]);
    car.assert_stderr_has("cid: bafy");
    for args in [&["car", "import", "one.car"][..], &["pull", &cid]] {
        assert_eq!(run(args).stdout.trim_end(), cid);
    }
    let own = entries.parent().expect("a folder").to_str().expect("UTF-8");
    for args in [&["log", "verify"][..], &["log", "verify", own]] {
        sandbox.run(args).exited(3, "entries is damaged");
    }
}

#[test]
fn verifies_a_proof_whose_line_ends_a_mail_program_changed() {
    let sandbox = sandbox_with_tree();
    let cid = sandbox.ok(&["export", "tree"]);
    sandbox.ok(&["log", "prove", &cid, "-o", "proof"]);
    let proof = sandbox.read("proof");
    sandbox.write("mailed", proof.replace('\n', "\r\n"));
    assert!(sandbox.ok(&["verify", "mailed"]).contains(&cid));
    assert!(sandbox.ok(&["log", "show", "mailed"]).contains(&cid));
}

#[test]
fn verified_proof_says_that_its_operation_failed() {
    let sandbox = sandbox_with_tree();
    sandbox.run(&["export", "absent"]).exited(1, "absent");
    sandbox.ok(&["log", "prove", "1", "-o", "proof"]);
    assert!(
        sandbox
            .ok(&["log", "verify", "proof"])
            .ends_with("export failed")
    );
}
