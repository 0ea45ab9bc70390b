//! `--into SOURCE=TARGET`: a target for each source.

use std::fs;

use crate::souverain::Sandbox;

/// Exports the directories `a`, `b` and `c`.
fn exported() -> Sandbox {
    let sandbox = Sandbox::new();
    for name in ["a", "b", "c"] {
        fs::create_dir(sandbox.path(name)).expect("creates");
        fs::write(sandbox.path(name).join("file"), name).expect("writes");
    }
    sandbox.ok(&["export", "a", "b", "c"]);
    sandbox
}

#[test]
fn restores_each_source_to_its_target_with_one_statement() {
    let sandbox = exported();
    let read = |name| sandbox.read(name);
    sandbox.ok(&[
        "import",
        "latest",
        "--into",
        "c=new/one",
        "--into",
        "a=new/two",
    ]);
    assert_eq!([read("new/one/file"), read("new/two/file")], ["c", "a"]);
    sandbox.ok(&[
        "migrate",
        "latest",
        "--into=a=x",
        "--into=b=y",
        "--statement=statement",
    ]);
    let verified = sandbox.ok(&["verify", "statement"]);
    assert!(
        verified.contains("2 of 3 streams") && verified.ends_with("not included: c/c"),
        "{verified}"
    );
}

#[test]
fn writes_nothing_if_one_target_is_wrong() {
    let sandbox = exported();
    std::os::unix::fs::symlink(".", sandbox.path("link")).expect("links");
    for (second, code, error) in [
        ("--into=other", 2, "needs the name of its source"),
        ("--into=a=other", 2, "has two targets"),
        ("--into=b=-", 2, "standard output"),
        ("--source=b", 2, "has no target"),
        ("--into=d=other", 1, "unknown source d"),
        ("--into=b=out", 1, "overlap"),
        ("--into=b=link/out/below", 1, "overlap"),
        ("--into=b=none/../out", 1, "overlap"),
        ("--into=b=out-wal", 1, "overlap"),
        ("--into=b=~/x", 2, "has not expanded"),
        ("--into=b=c", 1, "is not empty"),
    ] {
        sandbox
            .run(&["import", "latest", "--into=a=out", second])
            .exited(code, error);
        assert!(!sandbox.path("out").exists(), "{second}");
    }
}
