//! Restored files get the permissions and attributes of their originals, and no others.

use std::{fs, os::unix::fs::MetadataExt};

use rustix::fs::{XattrFlags, getxattr, setxattr};

use super::{mode, run_unprivileged, sandbox_with, set_mode};

#[test]
fn the_directories_above_selected_files_keep_their_permissions() {
    let sandbox = sandbox_with(&[("src/private/deep/key", "k"), ("src/private/other", "o")]);
    // With many directories, the import reads the whole index.
    for number in 0..20 {
        sandbox.write(&format!("src/private/{number}/key"), "k");
    }
    set_mode(&sandbox, "src/private", 0o700);
    set_mode(&sandbox, "src/private/deep", 0o750);
    sandbox.ok(&["export", "src"]);
    for (path, into) in [("private/deep/key", "one"), ("**/key", "many")] {
        sandbox.ok(&["import", "latest", "--path", path, "--into", into]);
        assert_eq!(mode(&sandbox, &format!("{into}/private")), 0o700);
        assert_eq!(mode(&sandbox, &format!("{into}/private/deep")), 0o750);
        assert!(!sandbox.path(into).join("private/other").exists());
    }
    set_mode(&sandbox, "one/private", 0o755);
    sandbox.ok(&[
        "import", "latest", "--path", "**/key", "--into", "one", "--merge",
    ]);
    assert_eq!(mode(&sandbox, "one/private"), 0o755);
}

#[test]
fn read_only_files_keep_their_extended_attributes() {
    let sandbox = sandbox_with(&[("src/d/f", "text")]);
    for (path, mode) in [("src/d/f", 0o444), ("src/d", 0o555)] {
        setxattr(sandbox.path(path), "user.tag", b"x", XattrFlags::empty()).expect("sets");
        set_mode(&sandbox, path, mode);
    }
    sandbox.ok(&["export", "src"]);
    run_unprivileged(&sandbox, &["import", "latest", "--into", "to"]).succeeded();
    for path in ["to/d/f", "to/d"] {
        assert_eq!(getxattr(sandbox.path(path), "user.tag", &mut [0; 8]), Ok(1));
    }
    set_mode(&sandbox, "src/d", 0o755);
    set_mode(&sandbox, "to/d", 0o755);
}

#[test]
fn restored_files_inherit_no_access_control_list() {
    let sandbox = sandbox_with(&[("src/d/f", "text"), ("shared/other", "")]);
    // The version, then the tags of the owner, user 4242, the group, the mask and others, each with all rights.
    let mut acl = 2_u32.to_le_bytes().to_vec();
    for tag in [1, 2, 4, 0x10, 0x20] {
        acl.extend([tag, 0, 7, 0]);
        acl.extend(4242_u32.to_le_bytes());
    }
    let (shared, flags) = (sandbox.path("shared"), XattrFlags::empty());
    setxattr(shared, "system.posix_acl_default", &acl, flags).expect("sets");
    sandbox.ok(&["export", "src"]);
    sandbox.ok(&["import", "latest", "--into", "shared/to"]);
    for path in ["shared/to", "shared/to/d", "shared/to/d/f"] {
        let found = getxattr(sandbox.path(path), "system.posix_acl_access", &mut [0; 64]);
        assert_eq!(found, Err(rustix::io::Errno::NODATA), "{path}");
    }
}

#[test]
fn hard_links_can_be_merged_twice() {
    let sandbox = sandbox_with(&[("src/bin/gunzip", "program")]);
    let names = ["src/bin/gunzip", "src/bin/uncompress"].map(|path| sandbox.path(path));
    fs::hard_link(&names[0], &names[1]).expect("links");
    sandbox.ok(&["export", "src"]);
    for _ in 0..2 {
        sandbox.ok(&[
            "import", "latest", "--path", "bin/*", "--into", "to", "--merge",
        ]);
        assert_eq!(sandbox.read("to/bin/uncompress"), "program");
        let restored = fs::metadata(sandbox.path("to/bin/gunzip")).expect("exists");
        assert_eq!(restored.nlink(), 2);
    }
}
