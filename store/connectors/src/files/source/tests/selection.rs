//! Tests for exports of chosen files.

use super::*;
use crate::files::selection::{PathList, Patterns};

fn tree() -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("temp");
    let tag = "Signature: 8a477f597d28d172789f06886806bc55\n";
    for (path, text) in [
        ("a.log", "a"),
        ("keep.log", "keep"),
        ("sub/b.log", "b"),
        ("sub/large", "more than ten bytes"),
        ("cache/CACHEDIR.TAG", tag),
        ("cache/x", "x"),
        (
            "no-cache/CACHEDIR.TAG",
            "something else, with many bytes in it",
        ),
        ("no-cache/x", "x"),
    ] {
        let path = dir.path().join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("directory");
        fs::write(path, text).expect("file");
    }
    dir
}

/// Returns the exported files and directories.
fn exported(root: &Path, rules: FileRules) -> (Vec<String>, SourceMeta) {
    let options = TreeOptions { rules, ..settled() };
    let export = export(root, options);
    let mut archive = tar::Archive::new(&export.tar[..]);
    let entries = archive.entries().expect("an archive");
    let path = |entry: tar::Entry<'_, _>| entry.path().expect("a path").display().to_string();
    let mut paths: Vec<String> = entries
        .map(|entry| path(entry.expect("an entry")))
        .collect();
    paths.retain(|path| path != "./");
    (paths, export.meta)
}

fn patterns(lines: &[&str]) -> FileRules {
    let lines = lines.iter().map(|&line| line.to_owned());
    FileRules {
        exclude: Patterns::new(lines).expect("valid patterns"),
        ..FileRules::default()
    }
}

#[test]
fn patterns_leave_out_files_and_whole_directories() {
    let dir = tree();
    let (paths, meta) = exported(
        dir.path(),
        patterns(&["*.log", "!keep.log", "/sub", "*cache"]),
    );
    assert_eq!(paths, ["./keep.log"]);
    assert_eq!(meta.selection.without.len(), 1);
    let (paths, _) = exported(dir.path(), patterns(&["/*.log", "cache/", "x"]));
    assert_eq!(
        paths,
        [
            "./no-cache/",
            "./no-cache/CACHEDIR.TAG",
            "./sub/",
            "./sub/b.log",
            "./sub/large"
        ]
    );
}

#[test]
fn caches_keep_only_their_tag_and_large_files_are_left_out() {
    let dir = tree();
    let rules = FileRules {
        exclude_caches: true,
        exclude_larger_than: Some(10),
        ..patterns(&["*.log"])
    };
    let (paths, _) = exported(dir.path(), rules);
    assert_eq!(paths, ["./cache/", "./no-cache/", "./no-cache/x", "./sub/"]);
}

#[test]
fn a_list_chooses_paths_and_names_missing_ones() {
    let dir = tree();
    let rules = FileRules {
        only: Some(PathList::parse(b"sub/b.log\n./no-cache\nmissing\n")),
        ..FileRules::default()
    };
    let (paths, meta) = exported(dir.path(), rules);
    assert_eq!(
        paths,
        [
            "./no-cache/",
            "./no-cache/CACHEDIR.TAG",
            "./no-cache/x",
            "./sub/",
            "./sub/b.log"
        ]
    );
    assert_eq!(
        meta.warnings,
        ["./missing is in the list of files, but does not exist"]
    );
    assert!(meta.selection.only.contains("listed paths"));
}
