//! Lists of paths and patterns, and JSON sources.

use super::{sandbox, saved, write};
use crate::souverain::Sandbox;

/// Exports the tree with a list, and returns which of its three files the snapshot has.
fn exported(sandbox: &Sandbox, option: &str, list: &[u8]) -> [bool; 3] {
    write(sandbox, "list", list);
    let export = sandbox.run(&["export", "tree", option, "list"]).succeeded();
    assert!(!export.stderr.contains("Warning"), "{export:#?}");
    let found = sandbox.ok(&["ls", export.stdout.trim()]);
    ["a.txt", "b.txt", "paie"].map(|name| found.contains(name))
}

#[test]
fn lists_choose_the_same_files_in_every_form() {
    let sandbox = sandbox();
    for list in saved("paie d'été.xlsx\ndocs/a.txt\n") {
        assert_eq!(
            exported(&sandbox, "--exclude-from", &list),
            [false, true, false]
        );
        assert_eq!(
            exported(&sandbox, "--files-from", &list),
            [true, false, true]
        );
    }
    let quoted = b"\"docs/b.txt\" \r\n";
    assert_eq!(
        exported(&sandbox, "--files-from", quoted),
        [false, true, false]
    );
    let macos = b"Icon[\r]\n*.txt\n";
    assert_eq!(
        exported(&sandbox, "--exclude-from", macos),
        [false, false, true]
    );
}

#[test]
fn windows_path_that_matches_nothing_gets_a_warning() {
    let sandbox = sandbox();
    write(
        &sandbox,
        "list",
        "docs\\a.txt\r\nC:/docs\r\n*.log\r\n\\#*\r\n",
    );
    let export = sandbox.run(&["export", "tree", "--exclude-from", "list"]);
    let warnings = export.succeeded().stderr;
    let warning = "matched nothing: it looks like a Windows path";
    assert_eq!(warnings.matches("matched nothing").count(), 2, "{warnings}");
    assert!(warnings.contains(warning) && warnings.contains("a.txt"));

    let (tree, list) = (sandbox.path("tree"), sandbox.path("list"));
    let plan = format!("[night]\nsources = [{tree:?}]\nexport.exclude-from = {list:?}\n");
    write(&sandbox, "home/plans.toml", plan);
    assert!(
        sandbox
            .run(&["run", "night"])
            .succeeded()
            .stderr
            .contains(warning)
    );

    let listed = ["export", "tree", "--files-from", "list"];
    write(&sandbox, "list", "\"C:\\docs\\a.txt\"\r\n");
    sandbox.run(&listed).exited(1, "looks like a Windows path");
    write(&sandbox, "list", "docs\\a.txt\r\ndocs/b.txt\r\n");
    assert!(
        sandbox
            .run(&listed)
            .stderr
            .contains("looks like a Windows path")
    );
}

#[test]
fn json_gives_the_same_rows_in_every_form() {
    let sandbox = sandbox();
    let rows = [r#"{"prénom":"Bérénice"}"#, r#"{"prénom":"Noël"}"#];
    for (source, text) in [
        ("json:rows", format!("[\n{}\n]\n", rows.join(",\n"))),
        ("jsonl:rows", format!("{}\n", rows.join("\n\n"))),
    ] {
        for content in saved(&text) {
            write(&sandbox, "rows", content);
            let cid = sandbox.ok(&["export", source]);
            let dumped = sandbox.ok(&["dump", &cid, "rows", "--format", "jsonl"]);
            assert_eq!(dumped, rows.join("\n"));
        }
    }
}
