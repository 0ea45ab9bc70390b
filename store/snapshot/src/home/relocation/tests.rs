use super::*;
use crate::home::{IDENTITY, InitOptions};
use std::os::unix::fs::symlink;

/// Returns the old and the new path of a home whose move stopped after some steps.
fn interrupted(directory: &Path, steps: usize) -> [PathBuf; 2] {
    let [from, to] = ["from", "to"].map(|name| directory.join(name));
    Home::init(&from, &InitOptions::default()).expect("a home");
    write_private(&from.join("a/b/c"), b"text").expect("writes");
    let first = Relocation::plan(&from, &to).expect("plans");
    let all: [&dyn Fn() -> Result<(), HomeError>; 5] = [
        &|| first.copy(&Progress::default()),
        &|| first.rename(VERSION, VERSION_MOVED),
        &|| write_private(&to.join(VERSION), VERSION_1.as_bytes()),
        &|| first.journal.delete_files(&from),
        &|| remove(&to.join(MOVE_JOURNAL)),
    ];
    all[..steps]
        .iter()
        .try_for_each(|step| step())
        .expect("works");
    [from, to]
}

fn run(from: &Path, to: &Path) -> Result<bool, HomeError> {
    Relocation::plan(from, to)?.run(&Progress::default(), || ())
}

#[test]
fn interrupted_move_never_leaves_two_homes_and_continues() {
    for steps in 0..=5 {
        let directory = tempfile::tempdir().expect("a directory");
        let [from, to] = interrupted(directory.path(), steps);
        assert_eq!(
            [&from, &to].map(|path| Home::open(path).is_ok()),
            [steps < 2, steps > 2]
        );
        assert!(run(&from, &to).expect("moves"));
        assert!(from.is_symlink() && Home::open(&from).is_ok());
        assert_eq!(fs::read(to.join("a/b/c")).expect("reads"), b"text");
    }
}

#[test]
fn continued_move_loses_no_file_whose_copy_is_damaged() {
    for steps in 1..=3 {
        let directory = tempfile::tempdir().expect("a directory");
        let [from, to] = interrupted(directory.path(), steps);
        let identity = fs::read(from.join(IDENTITY)).expect("reads");
        fs::write(to.join(IDENTITY), "").expect("writes");
        fs::write(from.join("late"), "text").expect("writes");
        assert_eq!(run(&from, &to).expect("moves"), steps < 3);
        assert_eq!(fs::read(from.join(IDENTITY)).expect("reads"), identity);
        assert!(from.join("late").exists());
    }
}

#[test]
fn another_move_deletes_the_keys_in_an_abandoned_copy() {
    let directory = tempfile::tempdir().expect("a directory");
    let [from, abandoned] = interrupted(directory.path(), 1);
    assert!(run(&from, &directory.path().join("other")).expect("moves"));
    assert_eq!(fs::read_dir(abandoned).expect("lists").count(), 0);
}

#[test]
fn refuses_the_directory_of_another_move_and_links_that_would_break() {
    let directory = tempfile::tempdir().expect("a directory");
    let [from, to] = interrupted(directory.path(), 0);
    let other = directory.path().join("other");
    Home::init(&other, &InitOptions::default()).expect("a home");
    let running = Relocation::plan(&other, &to).expect("plans");
    assert!(matches!(
        run(&from, &to),
        Err(HomeError::Destination { .. })
    ));
    drop(running);
    symlink("../plans", from.join("plans.toml")).expect("links");
    assert!(matches!(
        run(&from, &to),
        Err(HomeError::RelativeLink { .. })
    ));
}
