//! Tests with existing data in the target.

use std::{collections::BTreeMap, os::unix::fs::symlink};

use super::*;

/// Creates a tar, and a directory `to` with other data.
fn two_trees() -> (tempfile::TempDir, PathBuf, Vec<u8>) {
    let dir = tempfile::tempdir().expect("temp");
    let (from, to) = (dir.path().join("from"), dir.path().join("to"));
    for (root, text) in [(&from, "new"), (&to, "old")] {
        fs::create_dir_all(root.join("both/deep")).expect("dir");
        fs::create_dir_all(root.join(format!("only-{text}/d"))).expect("dir");
        fs::write(root.join("both/deep/f"), text).expect("file");
        fs::write(root.join(format!("both/{text}")), text).expect("file");
        fs::write(root.join(format!("only-{text}/f")), text).expect("file");
    }
    symlink("only-old", to.join("link")).expect("symlink");
    symlink("only-old/f", to.join("both/to-file")).expect("symlink");
    fs::write(from.join("both/to-file"), "new").expect("file");
    let tar = export(&from, settled()).tar;
    (dir, to, tar)
}

#[test]
fn refuses_what_is_not_empty() {
    let (dir, to, tar) = two_trees();
    let before = facts(dir.path());
    let refused = import(&tar, &to, Existing::Refuse);
    assert!(matches!(refused, Err(TargetError::NotEmpty(path)) if path.ends_with("/to")));
    pretty_assert(&before, &facts(dir.path()));
}

#[test]
fn an_empty_directory_is_taken() {
    let (dir, _, tar) = two_trees();
    let to = dir.path().join("empty");
    fs::create_dir(&to).expect("dir");
    import(&tar, &to, Existing::Refuse).expect("restored");
    pretty_assert(&facts(&dir.path().join("from")), &facts(&to));
    assert_eq!(names(dir.path()), ["empty", "from", "to"]);
}

#[test]
fn a_private_directory_stays_private() {
    let (dir, full, tar) = two_trees();
    let empty = dir.path().join("empty");
    fs::create_dir(&empty).expect("dir");
    for (place, existing) in [(&empty, Existing::Refuse), (&full, Existing::Replace)] {
        fs::set_permissions(place, fs::Permissions::from_mode(0o700)).expect("mode");
        if is_root() {
            std::os::unix::fs::chown(place, Some(65534), Some(65534)).expect("owner");
        }
        let before = access(place);
        import(&tar, place, existing).expect("restored");
        assert_eq!(access(place), before);
        assert_eq!(names(place), ["both", "only-new"]);
    }
    assert_eq!(names(dir.path()), ["empty", "from", "to"]);
}

#[test]
fn a_public_directory_becomes_as_private_as_the_source() {
    let (dir, full, _) = two_trees();
    let (from, empty) = (dir.path().join("from"), dir.path().join("empty"));
    fs::create_dir(&empty).expect("dir");
    fs::set_permissions(&from, fs::Permissions::from_mode(0o700)).expect("mode");
    if is_root() {
        std::os::unix::fs::chown(&from, Some(65534), Some(65534)).expect("owner");
    }
    let tar = export(&from, settled()).tar;
    for (place, existing) in [(&empty, Existing::Refuse), (&full, Existing::Replace)] {
        fs::set_permissions(place, fs::Permissions::from_mode(0o755)).expect("mode");
        import(&tar, place, existing).expect("restored");
        assert_eq!(access(place), access(&from));
    }
}

/// Returns the mode, user and group of a directory.
fn access(directory: &Path) -> (u32, u32, u32) {
    let metadata = fs::metadata(directory).expect("is there");
    (metadata.mode(), metadata.uid(), metadata.gid())
}

#[test]
fn an_empty_directory_is_filled_and_not_replaced() {
    let (dir, _, tar) = two_trees();
    let to = dir.path().join("empty");
    fs::create_dir(&to).expect("dir");
    let inode = || fs::metadata(&to).expect("is there").ino();
    let before = inode();
    import(&tar, &to, Existing::Refuse).expect("restored");
    assert_eq!(inode(), before);
}

#[test]
fn what_came_meanwhile_is_not_replaced() {
    let (dir, _, tar) = two_trees();
    let to = dir.path().join("empty");
    let mut target = begin(&to, ImportOptions::default()).expect("begun");
    let mut content = Parts::new(&tar, 4096, Vec::new());
    take(&mut target, tar.len(), &mut content).expect("unpacked");
    fs::create_dir(&to).expect("dir");
    fs::write(to.join("came"), b"first").expect("file");
    target.commit().expect_err("not empty");
    assert_eq!(names(&to), ["came"]);
    assert_eq!(names(dir.path()), ["empty", "from", "to"]);
}

#[test]
fn dropped_without_commit_it_leaves_nothing() {
    let (dir, to, tar) = two_trees();
    let before = facts(dir.path());
    for place in [to, dir.path().join("x/y/z")] {
        let options = ImportOptions {
            existing: Existing::Merge,
            ..ImportOptions::default()
        };
        let mut target = begin(&place, options).expect("begun");
        let mut content = Parts::new(&tar, 4096, Vec::new());
        take(&mut target, tar.len(), &mut content).expect("unpacked");
        drop(target);
    }
    let after = facts(dir.path());
    let without_root = |mut facts: BTreeMap<PathBuf, String>| {
        facts.remove(Path::new(""));
        facts
    };
    pretty_assert(&without_root(before), &without_root(after));
}

#[test]
fn merging_keeps_what_is_there_and_replaces_files() {
    let (dir, to, tar) = two_trees();
    import(&tar, &to, Existing::Merge).expect("merged");
    assert_eq!(names(&to), ["both", "link", "only-new", "only-old"]);
    assert_eq!(names(&to.join("both")), ["deep", "new", "old", "to-file"]);
    let read = |path: &str| fs::read_to_string(to.join(path)).expect("file");
    assert_eq!(read("both/deep/f"), "new");
    assert_eq!(read("only-new/f"), "new");
    assert_eq!(read("both/old"), "old");
    // The import replaced the symlink itself, not the file that it leads to.
    assert_eq!(read("both/to-file"), "new");
    assert_eq!(read("only-old/f"), "old");
    assert_eq!(names(dir.path()), ["from", "to"]);
}

#[test]
fn merging_never_goes_through_a_symlink() {
    let (dir, to, tar) = two_trees();
    let outside = dir.path().join("outside");
    fs::rename(to.join("both/deep"), &outside).expect("moved");
    symlink("../../outside", to.join("both/deep")).expect("symlink");
    let before = facts(&to);
    let refused = import(&tar, &to, Existing::Merge);
    assert!(
        matches!(refused, Err(TargetError::InTheWay { path, .. }) if path.ends_with("both/deep"))
    );
    pretty_assert(&before, &facts(&to));
    assert_eq!(fs::read(outside.join("f")).expect("file"), b"old");
    assert_eq!(names(dir.path()), ["from", "outside", "to"]);
}

#[test]
fn merging_does_not_replace_a_directory_by_a_file() {
    let (_dir, to, tar) = two_trees();
    fs::create_dir(to.join("both/new")).expect("dir");
    let before = facts(&to);
    let refused = import(&tar, &to, Existing::Merge);
    assert!(
        matches!(refused, Err(TargetError::InTheWay { path, .. }) if path.ends_with("both/new"))
    );
    pretty_assert(&before, &facts(&to));
}

#[test]
#[expect(clippy::print_stderr, reason = "marks the test as skipped")]
fn a_merge_that_fails_half_way_is_taken_back() {
    if !is_root() {
        eprintln!("NOT TESTED: this user may not act as another user");
        return;
    }
    let (_dir, to, tar) = two_trees();
    let options = ImportOptions {
        existing: Existing::Merge,
        ..ImportOptions::default()
    };
    open_to_all(_dir.path());
    open_to_all(&to);
    open_to_all(&to.join("both"));
    // In this directory, only the owner of a file can move it, and only the attempt shows that.
    fs::set_permissions(to.join("both/deep"), fs::Permissions::from_mode(0o1777)).expect("mode");
    let before: Vec<_> = facts(&to).into_keys().collect();
    unprivileged(|| {
        let mut target = begin(&to, options).expect("begun");
        let mut content = Parts::new(&tar, 4096, Vec::new());
        take(&mut target, tar.len(), &mut content).expect("unpacked");
        let failed = target.commit();
        let is_named =
            matches!(&failed, Err(TargetError::Io { path, .. }) if path.ends_with("deep/f"));
        assert!(is_named, "{failed:?}");
    });
    let after: Vec<_> = facts(&to).into_keys().collect();
    assert_eq!(before, after);
    let read = |path: &str| fs::read_to_string(to.join(path)).expect("file");
    assert_eq!(read("both/deep/f"), "old");
    assert!(
        fs::symlink_metadata(to.join("both/to-file"))
            .expect("there")
            .is_symlink()
    );
}

#[test]
fn replacing_leaves_nothing_of_what_was_there() {
    let (dir, to, tar) = two_trees();
    import(&tar, &to, Existing::Replace).expect("replaced");
    pretty_assert(&facts(&dir.path().join("from")), &facts(&to));
    assert_eq!(names(dir.path()), ["from", "to"]);
    let file = dir.path().join("from/only-new/f");
    import(&tar, &file, Existing::Replace).expect("replaced");
    assert_eq!(names(&file), ["both", "only-new"]);
}

#[test]
fn a_file_in_the_place_is_refused() {
    let (_dir, to, tar) = two_trees();
    let file = to.join("both/old");
    for existing in [Existing::Refuse, Existing::Merge] {
        let refused = import(&tar, &file, existing);
        assert!(matches!(refused, Err(TargetError::NotDirectory(_))));
    }
    assert_eq!(fs::read(&file).expect("file"), b"old");
}

#[test]
fn a_place_whose_parent_may_not_be_written_to_is_filled_from_inside() {
    let (dir, to, tar) = two_trees();
    let from = facts(&dir.path().join("from"));
    let names_of = |facts: &BTreeMap<PathBuf, String>| facts.keys().cloned().collect::<Vec<_>>();
    for (name, existing) in [("full", Existing::Replace), ("empty", Existing::Refuse)] {
        let place = dir.path().join(name);
        fs::create_dir(&place).expect("dir");
        if existing == Existing::Replace {
            fs::write(place.join("old"), b"old").expect("file");
        }
        open_to_all(&place);
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o555)).expect("mode");
        if is_root() {
            std::os::unix::fs::chown(&place, Some(65534), Some(65534)).expect("owner");
        }
        unprivileged(|| import(&tar, &place, existing).expect("restored"));
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o777)).expect("mode");
        let restored = facts(&place);
        assert_eq!(names_of(&from), names_of(&restored));
        let root = Path::new("");
        let time = |fact: &str| fact.split(' ').nth(2).map(str::to_owned);
        assert_eq!(time(&from[root]), time(&restored[root]));
    }
    drop(to);
}

#[test]
fn a_symlink_to_the_place_is_followed() {
    let (dir, to, tar) = two_trees();
    let link = dir.path().join("link");
    symlink("to", &link).expect("symlink");
    import(&tar, &link, Existing::Replace).expect("replaced");
    assert!(fs::symlink_metadata(&link).expect("there").is_symlink());
    pretty_assert(&facts(&dir.path().join("from")), &facts(&to));
}

#[test]
fn nobody_else_enters_a_staging_directory() {
    let (dir, _, tar) = two_trees();
    let mut target = begin(&dir.path().join("new"), ImportOptions::default()).expect("begun");
    let mut content = Parts::new(&tar, 4096, Vec::new());
    take(&mut target, tar.len(), &mut content).expect("unpacked");
    let staging = names(dir.path())
        .into_iter()
        .find(|name| name.starts_with(".souverain-import-"))
        .expect("a staging directory");
    let mode = fs::metadata(dir.path().join(staging))
        .expect("there")
        .mode();
    assert_eq!(mode & 0o777, 0o700);
}

#[test]
fn deletes_only_staging_directories_of_killed_imports() {
    let (dir, _, tar) = two_trees();
    let leftover = |name: &str, marker: &str| {
        let path = dir.path().join(format!(".souverain-import-{name}"));
        fs::create_dir_all(path.join("new/d")).expect("dir");
        fs::write(path.join("new/d/f"), "plaintext").expect("file");
        fs::write(path.join(".lock"), marker).expect("file");
        fs::File::open(path.join(".lock")).expect("opens")
    };
    let marker = "souverain staging directory 1\n";
    leftover("dead", marker);
    leftover("foreign", "souverain staging directory 10\n");
    // Simulates an import that was killed while it held files of the target.
    leftover("protected", "");
    let held = leftover("alive", marker);
    rustix::fs::flock(&held, rustix::fs::FlockOperation::LockExclusive).expect("free");
    import(&tar, &dir.path().join("new"), Existing::Refuse).expect("restored");
    let found = names(dir.path());
    let found: Vec<_> = found.iter().filter(|name| name.starts_with('.')).collect();
    let kept = ["alive", "foreign", "protected"].map(|name| format!(".souverain-import-{name}"));
    assert_eq!(found, kept.iter().collect::<Vec<_>>());
}

#[test]
fn a_directory_with_nothing_but_a_stale_staging_directory_is_empty() {
    let (dir, _, tar) = two_trees();
    let place = dir.path().join("place");
    let stale = place.join(".souverain-import-stale");
    fs::create_dir_all(&stale).expect("dir");
    fs::write(stale.join(".lock"), "souverain staging directory 1\n").expect("file");
    TreeLocation::check(&place, Existing::Refuse).expect("is empty");
    assert!(stale.exists());
    import(&tar, &place, Existing::Refuse).expect("restored");
    pretty_assert(&facts(&dir.path().join("from")), &facts(&place));
}

/// Creates a directory that looks like the home of a node.
fn make_home(path: &Path) {
    fs::create_dir_all(path).expect("dir");
    for name in ["node.key", "secret.key"] {
        fs::write(path.join(name), name).expect("file");
    }
}

/// Imports into `to`, and calls `meanwhile` between restore and commit.
fn import_while(
    tar: &[u8],
    to: &Path,
    existing: Existing,
    meanwhile: impl FnOnce(),
) -> Result<(), TargetError> {
    let options = ImportOptions {
        existing,
        ..ImportOptions::default()
    };
    let mut target = begin(to, options)?;
    take(
        &mut target,
        tar.len(),
        &mut Parts::new(tar, 4096, Vec::new()),
    )?;
    meanwhile();
    target.commit()
}

#[test]
fn keeps_a_home_that_appears_during_an_import() {
    let (dir, _, tar) = two_trees();
    let to = dir.path().join("place");
    fs::create_dir(&to).expect("dir");
    fs::write(to.join("old"), "old").expect("file");
    if is_root() {
        std::os::unix::fs::chown(&to, Some(65534), Some(65534)).expect("owner");
    }
    // First stages next to the target, then in it.
    for mode in [0o777, 0o555] {
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(mode)).expect("mode");
        for (home, left) in [
            (to.join("user/home"), &["old", "user"][..]),
            (to.clone(), &["node.key", "old", "secret.key"]),
        ] {
            let refused =
                unprivileged(|| import_while(&tar, &to, Existing::Replace, || make_home(&home)));
            let reason = format!("{} is the home of a node", home.display());
            assert!(
                matches!(&refused, Err(TargetError::Protected { reason: found, .. }) if *found == reason),
                "{refused:?}"
            );
            assert!(home.join("node.key").exists() && home.join("secret.key").exists());
            assert_eq!(names(&to), left);
            assert_eq!(names(dir.path()), ["from", "place", "to"]);
            for key in ["node.key", "secret.key"] {
                fs::remove_file(home.join(key)).expect("gone");
            }
            let _ = fs::remove_dir_all(to.join("user"));
        }
    }
}

#[test]
fn keeps_a_home_in_a_stale_staging_directory() {
    let (dir, to, tar) = two_trees();
    let stale = dir.path().join(".souverain-import-stale");
    make_home(&stale.join("new/home"));
    fs::write(stale.join(".lock"), "souverain staging directory 1\n").expect("file");
    // The first import marks the directory, so that the second one also keeps it.
    for _ in 0..2 {
        import(&tar, &to, Existing::Replace).expect("replaced");
        assert_eq!(names(&stale.join("new/home")), ["node.key", "secret.key"]);
    }
}

#[test]
#[expect(clippy::print_stderr, reason = "marks the test as skipped")]
fn refuses_to_replace_files_that_this_user_cannot_delete() {
    if !is_root() {
        eprintln!("NOT TESTED: this user may not act as another user");
        return;
    }
    let (dir, to, tar) = two_trees();
    open_to_all(dir.path());
    std::os::unix::fs::chown(&to, Some(65534), Some(65534)).expect("owner");
    let before = facts(&to);
    let refused = unprivileged(|| {
        commit::deletion(&to).expect_err("a dry run refuses too");
        import(&tar, &to, Existing::Replace)
    });
    assert!(
        matches!(refused, Err(TargetError::Protected { .. })),
        "{refused:?}"
    );
    pretty_assert(&before, &facts(&to));
}

#[test]
#[expect(clippy::print_stderr, reason = "marks the test as skipped")]
fn succeeds_and_keeps_the_rest_if_old_data_cannot_be_deleted() {
    if !is_root() {
        eprintln!("NOT TESTED: this user may not act as another user");
        return;
    }
    let (dir, _, tar) = two_trees();
    let to = dir.path().join("shared");
    open_to_all(dir.path());
    fs::create_dir_all(to.join("sticky")).expect("dir");
    fs::write(to.join("sticky/f"), "of root").expect("file");
    fs::set_permissions(to.join("sticky"), fs::Permissions::from_mode(0o1777)).expect("mode");
    std::os::unix::fs::chown(&to, Some(65534), Some(65534)).expect("owner");
    unprivileged(|| import(&tar, &to, Existing::Replace).expect("replaced"));
    assert_eq!(names(&to), ["both", "only-new"]);
    let kept = dir.path().join(&names(dir.path())[0]);
    import(&tar, &dir.path().join("next"), Existing::Refuse).expect("restored");
    assert_eq!(
        fs::read(kept.join("new/sticky/f")).expect("is kept"),
        b"of root"
    );
}

#[test]
fn replaced_files_keep_their_paths_until_they_are_deleted() {
    let (dir, to, tar) = two_trees();
    let mut target = begin(&dir.path().join("new"), ImportOptions::default()).expect("begun");
    take(
        &mut target,
        tar.len(),
        &mut Parts::new(&tar, 4096, Vec::new()),
    )
    .expect("unpacked");
    let staging = target.import.expect("begun").staging;
    let mut mover = mover::Mover::new(&staging, &to).expect("opens");
    let plan = mover.plan_merge(&[]).expect("fits");
    mover.run(&plan).expect("moved");
    let old = staging.old_path();
    assert_eq!(fs::read(old.join("both/deep/f")).expect("is there"), b"old");
    assert!(old.join("both/to-file").is_symlink());
}

#[test]
fn exchanges_on_file_systems_that_can_only_rename() {
    let dir = tempfile::tempdir().expect("temp");
    let [a, b, spare] = ["a", "b", "spare"].map(|name| dir.path().join(name));
    for path in [&a, &b] {
        fs::create_dir(path).expect("dir");
    }
    fs::write(a.join("new"), "").expect("file");
    commit::rename_in_turn(&a, &b, &spare).expect("exchanged");
    assert_eq!((names(&a).len(), names(&b)), (0, vec!["new".to_owned()]));
    fs::remove_dir(&a).expect("gone");
    commit::rename_in_turn(&a, &b, &spare).expect_err("there is nothing to exchange");
    assert_eq!(names(dir.path()), ["b"]);
}
