//! Tests exports of real trees.

pub(super) mod changes;
pub(crate) mod fixture;
mod selection;
mod units;

use std::{
    collections::HashMap,
    fs,
    os::unix::net::UnixListener,
    sync::{Arc, Mutex},
    time::Duration,
};

use protocol::{chunker::Chunker, content::ContentKey, paths::PathEntry};
use snapshot::{
    progress::Progress,
    reusable::FoundUnit,
    writing::{Body, Message},
};

use self::fixture::*;
use super::*;
use crate::files::compare::compare;

/// Result of an export.
pub(crate) struct Export {
    pub(crate) tar: Vec<u8>,
    pub(crate) meta: SourceMeta,
    pub(crate) units: Units,
    pub(crate) reused: usize,
    pub(crate) written: usize,
    pub(crate) abandoned: usize,
    pub(crate) bytes_read: u64,
}

/// Contents of finished units by key.
pub(crate) type Units = HashMap<[u8; 32], Vec<u8>>;

/// Returns a time well after the last change of a test.
pub(crate) fn later() -> SystemTime {
    SystemTime::now() + Duration::from_secs(60)
}

pub(crate) fn settled() -> TreeOptions {
    TreeOptions {
        clock: later,
        ..TreeOptions::default()
    }
}

pub(crate) fn export(path: &Path, options: TreeOptions) -> Export {
    export_again(path, options, Units::new()).expect("a readable tree")
}

pub(crate) fn export_again(
    path: &Path,
    options: TreeOptions,
    known: Units,
) -> Result<Export, SourceError> {
    let mut source = TreeSource::open(path, 0, options)?;
    let (sender, receiver) = crossbeam_channel::bounded(4);
    let hits = Arc::new(Mutex::new(Vec::new()));
    let known = Arc::new(known);
    let (looked_up, taken) = (known.clone(), hits.clone());
    let lookup = move |_: u32, key: &[u8; 32]| -> Option<FoundUnit> {
        looked_up.get(key)?;
        taken.lock().expect("no panic").push(*key);
        Some(FoundUnit::Complete(Box::default()))
    };
    let progress = Progress::default();
    let output = SnapshotWriter::new(
        Chunker::new(&[7; 32]),
        ContentKey::new([8; 32]),
        sender,
        Box::new(lookup),
    )
    .with_progress(&progress);
    std::thread::scope(|scope| {
        let reading = scope.spawn(move || gather(receiver.iter(), &known, &hits));
        let result = source.read(&output);
        let bytes_read = progress
            .bytes_read
            .load(std::sync::atomic::Ordering::Relaxed);
        drop(output);
        let mut export = reading.join().expect("no panic");
        export.meta = result?;
        export.bytes_read = bytes_read;
        Ok(export)
    })
}

fn gather(
    messages: impl Iterator<Item = Message>,
    known: &Units,
    hits: &Mutex<Vec<[u8; 32]>>,
) -> Export {
    let mut export = Export {
        tar: Vec::new(),
        meta: SourceMeta::new(Engine::TREE, String::new()),
        units: Units::new(),
        reused: 0,
        written: 0,
        abandoned: 0,
        bytes_read: 0,
    };
    let mut begun = 0;
    for message in messages {
        match message.body {
            Body::Chunk(chunk) => export.tar.extend(chunk.bytes),
            Body::ReusedChunk(_) => panic!("only complete units are known"),
            Body::Reused(_) => {
                let key = hits.lock().expect("no panic")[export.reused];
                export.units.insert(key, known[&key].clone());
                export.tar.extend(&known[&key]);
                export.reused += 1;
                begun = export.tar.len();
            }
            Body::UnitEnd(unit) => {
                let tar = export.tar[begun..].to_vec();
                begun = export.tar.len();
                let lines = unit.index.split_inclusive(|&byte| byte == b'\n');
                let entry = |line| PathEntry::parse(line).expect("a valid line");
                let tar_len: u64 = lines.map(|line| entry(line).tar_len).sum();
                assert_eq!((tar_len, unit.tar_len), (tar.len() as u64, tar_len));
                if let Some(key) = unit.key {
                    export.units.insert(key, tar);
                    export.written += 1;
                } else {
                    export.abandoned += 1;
                }
            }
            Body::End(end) => assert_eq!(end.decl.kind, StreamKind::Tree),
        }
    }
    export
}

#[test]
fn gnu_tar_extracts_all_of_it_exactly() {
    let dir = tempfile::tempdir().expect("temp");
    let (from, to, tar) = (
        dir.path().join("from"),
        dir.path().join("to"),
        dir.path().join("t"),
    );
    fs::create_dir(&from).expect("dir");
    fs::create_dir(&to).expect("dir");
    torture(&from);
    let _socket = UnixListener::bind(from.join("socket")).expect("socket");
    set_mtime(&from, 1_000_000_003, 5);
    let export = export(&from, settled());
    assert_eq!(
        export.meta.warnings,
        ["./socket is a socket, and is left out"]
    );
    fs::write(&tar, &export.tar).expect("tar");
    gnu_tar(&["-xp", "--xattrs", "--delay-directory-restore"], &tar, &to);
    fs::remove_file(from.join("socket")).expect("gone");
    set_mtime(&from, 1_000_000_003, 5);
    pretty_assert(&facts(&from), &facts(&to));
    assert_eq!(compare(&from, &to).expect("compared"), []);
}

#[test]
fn a_file_is_a_tar_of_one_entry() {
    let dir = tempfile::tempdir().expect("temp");
    let (from, tar) = (dir.path().join("a file"), dir.path().join("t"));
    fs::write(&from, noise(1000, 1)).expect("file");
    fs::create_dir(dir.path().join("to")).expect("dir");
    let export = export(&from, settled());
    assert_eq!(export.meta.name, "a file");
    fs::write(&tar, &export.tar).expect("tar");
    gnu_tar(&["-xp"], &tar, &dir.path().join("to"));
    assert_eq!(names(&dir.path().join("to")), ["a file"]);
    assert_eq!(
        compare(&from, &dir.path().join("to/a file")).expect("compared"),
        []
    );
}

#[test]
fn a_symlink_to_a_tree_is_followed() {
    let dir = tempfile::tempdir().expect("temp");
    fs::create_dir(dir.path().join("real")).expect("dir");
    fs::write(dir.path().join("real/f"), b"f").expect("file");
    std::os::unix::fs::symlink("real", dir.path().join("link")).expect("symlink");
    let [real, link] = ["real", "link"].map(|name| export(&dir.path().join(name), settled()));
    assert_eq!(real.tar, link.tar);
    assert_eq!(link.meta.name, "real");
}

#[test]
fn leaves_out_the_home_with_a_warning() {
    let dir = tempfile::tempdir().expect("temp");
    fs::create_dir_all(dir.path().join("a/home/b")).expect("dir");
    fs::write(dir.path().join("a/home/b/c"), b"c").expect("file");
    let home = Some(dir.path().join("a/b/../home"));
    fs::create_dir(dir.path().join("a/b")).expect("dir");
    let options = TreeOptions { home, ..settled() };
    let itself = TreeSource::open(&dir.path().join("a/home"), 0, options.clone());
    assert!(matches!(itself, Err(SourceError::Home { .. })));
    let export = export(dir.path(), options);
    let warning = "./a/home is the home of this node, and is left out";
    assert_eq!(export.meta.warnings, [warning]);
    let list = dir.path().join("t");
    fs::write(&list, export.tar).expect("tar");
    let output = std::process::Command::new("tar")
        .arg("-tf")
        .arg(list)
        .output()
        .expect("tar");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "./\n./a/\n./a/b/\n"
    );
}

#[test]
fn names_what_is_not_there_or_not_a_tree() {
    let dir = tempfile::tempdir().expect("temp");
    let absent = TreeSource::open(&dir.path().join("absent"), 0, settled());
    assert!(matches!(absent, Err(SourceError::Io { path, .. }) if path.ends_with("absent")));
    let socket = dir.path().join("socket");
    let _listener = UnixListener::bind(&socket).expect("socket");
    let special = TreeSource::open(&socket, 0, settled());
    assert!(matches!(special, Err(SourceError::Special { .. })));
}

#[test]
fn very_deep_trees_are_walked() {
    let dir = tempfile::tempdir().expect("temp");
    let mut deep = dir.path().to_owned();
    for _ in 0..200 {
        deep.push("d");
        fs::create_dir(&deep).expect("dir");
        fs::write(deep.join("e"), b"e").expect("file");
        fs::write(deep.join("a"), b"a").expect("file");
    }
    let (tar, to) = (
        export(dir.path(), settled()).tar,
        tempfile::tempdir().expect("temp"),
    );
    fs::write(to.path().join("t"), tar).expect("tar");
    let into = to.path().join("to");
    fs::create_dir(&into).expect("dir");
    gnu_tar(
        &["-xp", "--delay-directory-restore"],
        &to.path().join("t"),
        &into,
    );
    assert_eq!(compare(dir.path(), &into).expect("compared"), []);
}
