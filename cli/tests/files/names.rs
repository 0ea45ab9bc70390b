//! Commands select a file by the bytes of its name, and by the name that they print.

use std::{ffi::OsStr, fs, os::unix::ffi::OsStrExt};

use super::sandbox_with;
use crate::souverain::{CommandOutput, Sandbox};

/// Runs a command that must succeed, with `name` as its last argument. Returns its output.
fn with_name(sandbox: &Sandbox, args: &[&str], name: &[u8]) -> String {
    let output = sandbox.command(args).arg(OsStr::from_bytes(name)).output();
    let ran = CommandOutput::of(output.expect("runs"));
    ran.succeeded().stdout
}

#[test]
fn selects_names_that_are_not_utf8() {
    let files: [(&[u8], &str); 5] = [
        (b"caf\xe9.txt", r"caf\xe9.txt"),
        (b"caf\xe8.txt", r"caf\xe8.txt"),
        (b"\xe9t\xe9/a[1]", r"\xe9t\xe9/a[1]"),
        (b"two\nlines", r"two\u{a}lines"),
        (br"dev\x2da", r"dev\x2da"),
    ];
    let sandbox = sandbox_with(&[("src/cafxe9.txt", "other")]);
    sandbox.ok(&["export", "src"]);
    for (name, printed) in files {
        let path = sandbox.path("src").join(OsStr::from_bytes(name));
        fs::create_dir_all(path.parent().expect("in src")).expect("creates");
        fs::write(path, printed).expect("writes");
    }
    sandbox.ok(&["export", "src"]);
    let changes = sandbox.ok(&["diff", "latest~1", "latest"]);
    for (name, printed) in files {
        assert!(changes.contains(printed), "{changes}");
        for given in [name, printed.as_bytes()] {
            assert_eq!(with_name(&sandbox, &["dump", "latest"], given), printed);
            for command in [&["ls", "latest"][..], &["find"]] {
                let found = with_name(&sandbox, command, given);
                assert!(
                    found.contains(printed) && found.lines().count() == 1,
                    "{found}"
                );
            }
            with_name(
                &sandbox,
                &["import", "latest", "--into", "to", "--path"],
                given,
            );
            let restored = sandbox.path("to").join(OsStr::from_bytes(name));
            assert_eq!(fs::read_to_string(restored).expect("reads"), printed);
            fs::remove_dir_all(sandbox.path("to")).expect("removes");
        }
    }
    for glob in [&b"*\xe9.*"[..], br"*\xe9.*"] {
        assert_eq!(with_name(&sandbox, &["dump", "latest"], glob), files[0].1);
    }
}

#[test]
fn a_real_name_comes_before_a_printed_one() {
    let sandbox = sandbox_with(&[(r"src/\xe9", "four bytes")]);
    fs::write(
        sandbox.path("src").join(OsStr::from_bytes(b"\xe9")),
        "one byte",
    )
    .expect("writes");
    sandbox.ok(&["export", "src"]);
    assert_eq!(
        with_name(&sandbox, &["dump", "latest"], br"\xe9"),
        "four bytes"
    );
    assert_eq!(
        with_name(&sandbox, &["dump", "latest"], b"\xe9"),
        "one byte"
    );
}
