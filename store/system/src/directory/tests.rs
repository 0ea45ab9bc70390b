use std::{fs, io::Write};

use super::Directory;
use crate::{FileKind, OsError, files, names};

#[test]
fn no_creation_and_no_move_to_a_free_name_replaces_an_entry() {
    let root = tempfile::tempdir().expect("creates");
    let directory = Directory::open_to_list(root.path()).expect("opens");
    directory.create_directory(b"d", 0o700).expect("creates");
    for name in [&b"a"[..], b"d/b"] {
        let mut file = directory.create_file(name, 0o600).expect("creates");
        file.write_all(name).expect("writes");
    }
    for name in [&b"a"[..], b"d"] {
        let created = directory.create_file(name, 0o600).map(drop);
        assert_eq!(created, Err(OsError::EXISTS));
    }
    let moved = directory.rename_to_free(b"a", &directory, b"d/b");
    assert_eq!(moved, Err(OsError::EXISTS));
    assert_eq!(fs::read(root.path().join("d/b")).expect("reads"), b"d/b");

    directory.rename(b"a", &directory, b"d/b").expect("moves");
    assert_eq!(fs::read(root.path().join("d/b")).expect("reads"), b"a");
    assert_eq!(directory.names(), Ok(vec![b"d"[..].into()]));
    assert_eq!(directory.status(b"a"), Err(OsError::NOT_FOUND));
    assert_eq!(directory.remove_directory(b"d"), Err(OsError::NOT_EMPTY));
}

#[test]
fn links_are_not_followed_and_special_names_stay_inside() {
    let root = tempfile::tempdir().expect("creates");
    let inside = root.path().join("inside");
    fs::create_dir(&inside).expect("creates");
    let directory = Directory::open(&inside).expect("opens");
    for name in [r"..\out", "CON", "a:b", "dot."] {
        let created = directory.create_file(name.as_bytes(), 0o600);
        assert_eq!(created.is_ok(), names::is_storable(name.as_bytes()));
    }
    assert_eq!(root.path().read_dir().expect("lists").count(), 1);
    if names::HAS_LINKS {
        files::symlink("..", inside.join("link")).expect("links");
        let kind = directory.status(b"link").map(|found| found.kind());
        assert_eq!(kind, Ok(FileKind::Symlink));
        assert!(directory.enter(b"link").is_err());
        assert_eq!(directory.open_file(b"link").map(drop), Err(OsError::LINK));
    }
}
