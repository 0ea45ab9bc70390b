//! `recover` from directories whose files are unreadable, moved, or out of order.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use super::{assert_restored, burn, export, files, listed, objects, owner, recover};
use crate::souverain::{CommandOutput, Sandbox};

fn record(sandbox: &Sandbox, root: &str) -> PathBuf {
    let mut all = files(&sandbox.path("disk")).into_iter();
    all.find(|file| file.ends_with(format!("{root}.json")))
        .expect("a record")
}

fn packs(sandbox: &Sandbox) -> Vec<PathBuf> {
    let mut all = files(&sandbox.path("disk"));
    all.retain(|file| file.extension().is_some_and(|end| end == "car"));
    all
}

fn truncate(file: &Path, len: u64) {
    let file = fs::File::options().write(true).open(file).expect("opens");
    file.set_len(len).expect("truncates");
}

/// Restores a snapshot, which must have this note. Returns the warnings.
fn restores(sandbox: &Sandbox, more: &[&str], note: &str) -> String {
    let restored = recover(sandbox, "./disk", &[more, &["--into", "out"]].concat()).succeeded();
    assert_restored(sandbox, "out", note);
    fs::remove_dir_all(sandbox.path("out")).expect("removes");
    restored.stderr
}

#[test]
fn packs_stand_in_for_an_unreadable_record() {
    let sandbox = owner(&["disk"]);
    let roots = ["old", "new"].map(|note| export(&sandbox, note, &[], &["disk"]));
    burn(&sandbox);
    let file = record(&sandbox, &roots[1]);
    let text = fs::read(&file).expect("reads");
    let damages: [&dyn Fn() -> std::io::Result<()>; 5] = [
        &|| fs::create_dir(&file),
        &|| symlink("nowhere", &file),
        &|| fs::write(&file, &text[..text.len() / 2]),
        &|| fs::write(&file, vec![0; text.len()]),
        &|| fs::write(&file, ""),
    ];
    for damage in damages {
        let removed = fs::remove_file(&file).or_else(|_| fs::remove_dir(&file));
        removed.and_then(|()| damage()).expect("damages");
        assert!(restores(&sandbox, &[], "new").contains(&format!("{}.json is ", roots[1])));
    }
    let found = recover(&sandbox, "./disk", &["--json"])
        .succeeded()
        .objects();
    let skipped = found[1]["skipped"][0]["file"].as_str().expect("a name");
    assert!(
        file.ends_with(skipped) && found[3]["copied"].is_null(),
        "{found:#?}"
    );

    recover(&sandbox, "./disk", &["--new-home"]).succeeded();
    assert_eq!(listed(&sandbox), roots);
    let before = packs(&sandbox).len();
    sandbox.ok(&["copy", "test"]);
    assert_eq!(packs(&sandbox).len(), before);
    assert!(!restores(&sandbox, &[], "new").contains("Warning"));
}

#[test]
fn latest_is_an_error_if_neither_record_nor_packs_show_the_time() {
    let sandbox = owner(&["disk"]);
    let old = export(&sandbox, "old", &[], &["disk"]);
    let earlier = packs(&sandbox);
    let new = export(&sandbox, "new", &[], &["disk"]);
    burn(&sandbox);
    truncate(&record(&sandbox, &new), 0);
    let pack = packs(&sandbox)
        .into_iter()
        .find(|pack| !earlier.contains(pack));
    let pack = pack.expect("a new pack");
    truncate(&pack, pack.metadata().expect("a file").len() - 1);
    assert!(restores(&sandbox, &[], "new").contains("has a damaged index"));

    truncate(&pack, 0);
    let failed = recover(&sandbox, "./disk", &["--into", "out"]);
    let failed = failed.exited(
        1,
        &format!("the record snapshots/{new}.json cannot be read"),
    );
    assert!(failed.stderr.contains(&old) && !sandbox.path("out").exists());
    restores(&sandbox, &[&old], "old");
    let list = recover(&sandbox, "./disk", &[]).succeeded();
    assert!(list.stdout.starts_with(&old) && list.stderr.contains(&new));
    recover(&sandbox, "./disk", &["--new-home"]).exited(3, &new);
    assert_eq!(listed(&sandbox), [old]);
}

#[test]
fn release_keeps_the_packs_that_an_unreadable_record_may_name() {
    let sandbox = owner(&["disk"]);
    let roots = ["1", "2"].map(|note| export(&sandbox, note, &[], &["disk"]));
    sandbox.ok(&["copy", "remove", "disk"]);
    sandbox.ok(&["forget", &roots[1], "--all", "--yes"]);
    truncate(&record(&sandbox, &roots[1]), 10);
    let added = sandbox.run(&["copy", "add", "disk", "./disk"]).succeeded();
    assert!(added.stderr.contains(&roots[1]), "{added:#?}");
    let forgot = sandbox
        .run(&["forget", &roots[0], "--all", "--yes"])
        .succeeded();
    forgot.assert_stderr_has("no pack is deleted");
    burn(&sandbox);
    restores(&sandbox, &[], "2");
}

#[test]
fn follows_links_to_moved_folders_and_reports_those_that_are_gone() {
    let sandbox = owner(&["disk"]);
    let root = export(&sandbox, "1", &[], &["disk"]);
    let file = record(&sandbox, &root);
    let folder = file.ancestors().nth(2).expect("the folder of the node");
    for name in ["packs", "snapshots"] {
        fs::rename(folder.join(name), sandbox.path(name)).expect("moves");
        symlink(sandbox.path(name), folder.join(name)).expect("links");
        for litter in [".DS_Store".to_owned(), format!("._{root}.json")] {
            fs::write(sandbox.path(name).join(litter), "of a file manager").expect("writes");
        }
    }
    sandbox.ok(&["copy", "test", "--all"]);
    burn(&sandbox);
    assert!(!restores(&sandbox, &[], "1").contains("Warning"));
    fs::remove_dir_all(sandbox.path("snapshots")).expect("removes");
    recover(&sandbox, "./disk", &[]).exited(1, "cannot tell whether the holder has snapshots");
}

#[test]
fn folder_that_cannot_be_listed_prevents_latest_unless_another_node_is_named() {
    let sandbox = owner(&["disk"]);
    let root = export(&sandbox, "1", &[], &["disk"]);
    burn(&sandbox);
    let file = record(&sandbox, &root);
    let node = file.iter().nth_back(2).and_then(|node| node.to_str());
    let other = "12D3KooWLANMV3ieUwFH4uUNVVF1f1DoCCYSHoDNGd4JGKRK9RjP";
    symlink("unmounted", sandbox.path("disk").join(other)).expect("links");
    recover(&sandbox, "./disk", &["--into", "out"]).exited(1, "cannot be listed");
    assert!(restores(&sandbox, &["--node", node.expect("a folder")], "1").contains(other));
}

#[test]
fn check_repairs_a_folder_that_has_become_an_empty_file() {
    let sandbox = owner(&["disk"]);
    export(&sandbox, "1", &[], &["disk"]);
    let folder = packs(&sandbox)[0]
        .with_file_name("")
        .components()
        .collect::<PathBuf>();
    fs::remove_dir_all(&folder).expect("removes");
    fs::write(&folder, "").expect("writes");
    sandbox.run(&["copy", "test"]).exited(3, "complete again");
    burn(&sandbox);
    restores(&sandbox, &[], "1");
}

#[test]
fn latest_follows_the_export_but_never_passes_the_arrival() {
    let sandbox = owner(&["disk"]);
    let run_at = |time: &str, args: &[&str]| {
        let output = CommandOutput::run(&mut sandbox.command_at(time, args));
        output.succeeded().stdout.trim().to_owned()
    };
    let roots = [
        ("misdated", "-1d", "-9d"),
        ("old", "-5d", "-2d"),
        ("new", "-4d", "-3d"),
    ]
    .map(|(note, made, copied)| {
        sandbox.write("data/note", note);
        let root = run_at(made, &["export", "data"]);
        run_at(copied, &["copy", &root, "--to", "disk"]);
        root
    });
    burn(&sandbox);
    assert!(restores(&sandbox, &[], "new").contains("dated after its arrival"));
    restores(&sandbox, &["latest~2"], "misdated");
    recover(&sandbox, "./disk", &["--new-home"]).succeeded();
    assert_eq!(listed(&sandbox), roots);
}

#[test]
fn audit_knows_the_holder_that_a_home_came_from() {
    let sandbox = owner(&["disk"]);
    let root = export(&sandbox, "1", &[], &["disk"]);
    burn(&sandbox);
    let file = record(&sandbox, &root);
    let folder = file.ancestors().nth(2).expect("the folder of the node");
    recover(&sandbox, &folder.to_string_lossy(), &["--new-home"]).succeeded();
    let findings = || {
        let mut findings = objects(&sandbox, &["audit"], "finding");
        findings.retain(|finding| finding.to_string().contains("places-holders"));
        serde_json::to_string(&findings).expect("JSON")
    };
    let disk = sandbox.path("disk");
    assert!(
        findings().contains(&format!("audit place {} ", disk.display())),
        "{}",
        findings()
    );
    let place = "audit place recovered --operator Acme --country US --controlled-from US";
    sandbox.ok(&Vec::from_iter(place.split(' ')));
    assert!(
        findings().contains("copy remove recovered"),
        "{}",
        findings()
    );
    sandbox.ok(&["forget", &root, "--all", "--yes"]);
    assert!(!findings().contains("recovered"), "{}", findings());
}
