//! Tests for changes during an export.

use std::{
    cell::RefCell,
    fs::OpenOptions,
    io::Write,
    os::unix::fs::{PermissionsExt, symlink},
};

use super::*;

type ReadHook = Box<dyn Fn(&mut OpenFile)>;

thread_local! {
    /// Runs at the next call of the clock, which is between the walk and the reading of its entries.
    static MEANWHILE: RefCell<Option<Box<dyn FnOnce()>>> = RefCell::default();
    /// Runs before each attempt to read a small file.
    static BEFORE_READ: RefCell<Option<ReadHook>> = RefCell::default();
}

pub(in crate::files::source) fn before_read(opened: &mut OpenFile) {
    BEFORE_READ.with_borrow(|hook| {
        if let Some(hook) = hook {
            hook(opened);
        }
    });
}

fn meanwhile() -> SystemTime {
    if let Some(act) = MEANWHILE.with(|act| act.borrow_mut().take()) {
        act();
    }
    later()
}

/// Exports a tree, and calls `act` between the walk and the reading.
fn export_while(
    root: &Path,
    skip_unreadable: bool,
    act: impl FnOnce() + Send + 'static,
) -> Result<Export, SourceError> {
    MEANWHILE.with(|slot| *slot.borrow_mut() = Some(Box::new(act)));
    let options = TreeOptions {
        clock: meanwhile,
        skip_unreadable,
        ..TreeOptions::default()
    };
    export_again(root, options, Units::new())
}

fn unpacked(tar: &[u8]) -> tempfile::TempDir {
    let to = tempfile::tempdir().expect("temp");
    let tar_path = to.path().join("t");
    fs::write(&tar_path, tar).expect("tar");
    gnu_tar(&["-xp"], &tar_path, to.path());
    fs::remove_file(tar_path).expect("gone");
    to
}

#[test]
fn a_file_that_vanishes_is_left_out_and_named() {
    let dir = tempfile::tempdir().expect("temp");
    let file = dir.path().join("f");
    fs::write(&file, b"f").expect("file");
    let gone = file.clone();
    let export = export_while(dir.path(), false, move || {
        fs::remove_file(gone).expect("gone")
    });
    let export = export.expect("no failure");
    let expected = ["./f vanished before it was read, and is left out"];
    assert_eq!(export.meta.warnings, expected);
    assert_eq!((export.written, export.abandoned), (0, 1));
    assert_eq!(names(unpacked(&export.tar).path()), [""; 0]);
}

#[test]
fn a_file_that_becomes_a_symlink_is_not_followed() {
    let dir = tempfile::tempdir().expect("temp");
    let file = dir.path().join("f");
    let outside = tempfile::tempdir().expect("temp");
    let decoy = outside.path().join("decoy");
    fs::write(&decoy, b"secret").expect("file");
    let swap = |file: PathBuf| {
        let decoy = decoy.clone();
        move || {
            fs::remove_file(&file).expect("gone");
            symlink(decoy, &file).expect("symlink");
        }
    };
    fs::write(&file, b"f").expect("file");
    let refused = export_while(dir.path(), false, swap(file.clone()));
    assert!(matches!(refused, Err(SourceError::Io { path, .. }) if path == file));
    fs::remove_file(&file).expect("gone");
    fs::write(&file, b"f").expect("file");
    let export = export_while(dir.path(), true, swap(file)).expect("skipped");
    assert!(export.meta.warnings[0].starts_with("./f cannot be read, and is left out"));
    assert_eq!(names(unpacked(&export.tar).path()), [""; 0]);
}

#[test]
fn a_directory_that_becomes_a_symlink_is_not_followed() {
    let dir = tempfile::tempdir().expect("temp");
    let outside = tempfile::tempdir().expect("temp");
    fs::write(outside.path().join("f"), b"secret").expect("file");
    fs::create_dir(dir.path().join("d")).expect("dir");
    fs::write(dir.path().join("d/f"), b"f").expect("file");
    let (d, o) = (dir.path().join("d"), outside.path().to_owned());
    let swap = move || {
        fs::remove_dir_all(&d).expect("gone");
        symlink(&o, &d).expect("symlink");
    };
    let export = export_while(dir.path(), true, swap).expect("skipped");
    assert_eq!(export.meta.warnings.len(), 1, "{:?}", export.meta.warnings);
    assert!(!export.tar.windows(6).any(|w| w == b"secret"));
}

#[test]
fn a_file_that_becomes_a_fifo_does_not_block() {
    let dir = tempfile::tempdir().expect("temp");
    let file = dir.path().join("f");
    fs::write(&file, b"f").expect("file");
    let export = export_while(dir.path(), true, move || {
        fs::remove_file(&file).expect("gone");
        rustix::fs::mkfifoat(rustix::fs::CWD, &file, rustix::fs::Mode::RWXU).expect("fifo");
    });
    assert_eq!(export.expect("skipped").meta.warnings.len(), 1);
}

#[test]
fn a_file_that_is_replaced_is_kept_as_it_is_then() {
    let dir = tempfile::tempdir().expect("temp");
    let file = dir.path().join("f");
    fs::write(&file, b"before").expect("file");
    let replaced = file.clone();
    let export = export_while(dir.path(), false, move || {
        fs::write(replaced.with_extension("new"), b"the new one").expect("file");
        fs::rename(replaced.with_extension("new"), replaced).expect("renamed");
    });
    let export = export.expect("no failure");
    assert_eq!(export.meta.warnings, [""; 0]);
    assert_eq!(
        (export.written, export.abandoned),
        (0, 1),
        "its key would lie"
    );
    let to = unpacked(&export.tar);
    assert_eq!(fs::read(to.path().join("f")).expect("file"), b"the new one");
}

/// Exports one large file, and calls `act` after its first chunk.
fn large_file_while(act: impl FnOnce(&Path) + Send) -> (Export, Vec<u8>) {
    let dir = tempfile::tempdir().expect("temp");
    let file = dir.path().join("large");
    let content = noise(40 << 20, 9);
    fs::write(&file, &content).expect("file");
    let mut source = TreeSource::open(&file, 0, settled()).expect("there");
    let (sender, receiver) = crossbeam_channel::bounded(1);
    let output = SnapshotWriter::new(
        Chunker::new(&[7; 32]),
        ContentKey::new([8; 32]),
        sender,
        Box::new(|_, _| None),
    );
    let export = std::thread::scope(|scope| {
        let reading = scope.spawn(|| {
            // The source can only read a few MiB ahead until the next chunk is received.
            let first = receiver.recv().expect("a chunk");
            act(&file);
            let rest = receiver.iter();
            gather(
                std::iter::once(first).chain(rest),
                &Units::new(),
                &Mutex::default(),
            )
        });
        let meta = source.read(&output).expect("readable");
        drop(output);
        let mut export = reading.join().expect("no panic");
        export.meta = meta;
        export
    });
    (export, content)
}

#[test]
fn a_file_that_shrinks_is_filled_up_and_named() {
    let (export, mut content) = large_file_while(|path| {
        let file = OpenOptions::new().write(true).open(path).expect("file");
        file.set_len(20 << 20).expect("shorter");
    });
    let expected = "./large shrank to 20971520 bytes while it was read, \
                    and is filled with zeros up to 41943040";
    assert_eq!(export.meta.warnings, [expected]);
    assert_eq!((export.written, export.abandoned), (0, 1));
    content[20 << 20..].fill(0);
    let to = unpacked(&export.tar);
    assert!(fs::read(to.path().join("large")).expect("file") == content);
}

#[test]
fn a_file_that_grows_keeps_the_size_that_it_had() {
    let (export, content) = large_file_while(|path| {
        let mut file = OpenOptions::new().append(true).open(path).expect("file");
        file.write_all(b"more").expect("longer");
    });
    let expected = "./large grew while it was read; only the first 41943040 bytes are kept";
    assert_eq!(export.meta.warnings, [expected]);
    assert_eq!((export.written, export.abandoned), (0, 1));
    let to = unpacked(&export.tar);
    assert!(fs::read(to.path().join("large")).expect("file") == content);
}

#[test]
fn a_file_that_is_written_to_is_named() {
    let (export, _) = large_file_while(|path| {
        let file = OpenOptions::new().write(true).open(path).expect("file");
        std::os::unix::fs::FileExt::write_all_at(&file, b"x", 30 << 20).expect("written");
    });
    assert_eq!(export.meta.warnings, ["./large changed while it was read"]);
    assert_eq!((export.written, export.abandoned), (0, 1));
}

#[test]
fn a_small_file_that_never_stays_the_same_is_named() {
    let dir = tempfile::tempdir().expect("temp");
    let path = dir.path().join("f");
    let file = fs::File::create(&path).expect("file");
    BEFORE_READ.set(Some(Box::new(move |_| {
        (&file).write_all(b"x").expect("longer");
    })));
    let export = export(&path, settled());
    let kept = ATTEMPTS_MAX - 1;
    let expected = format!("./f grew while it was read; only the first {kept} bytes are kept");
    assert_eq!(export.meta.warnings, [expected]);
}

#[test]
fn a_file_that_cannot_be_read_fails_the_export_or_is_named() {
    let dir = tempfile::tempdir().expect("temp");
    let file = dir.path().join("f");
    let write_only = fs::File::create(&file).expect("file");
    // Opening succeeds, and reading fails.
    BEFORE_READ.set(Some(Box::new(move |opened| {
        let fd = write_only.try_clone().expect("duplicated");
        opened.fd = Arc::new(fd.into());
    })));
    let refused = export_again(&file, settled(), Units::new());
    assert!(matches!(refused, Err(SourceError::Io { path, .. }) if path == file));
    let options = TreeOptions {
        skip_unreadable: true,
        ..settled()
    };
    let export = export(&file, options);
    assert!(export.meta.warnings[0].starts_with("./f cannot be read, and is left out"));
}

#[test]
fn what_is_forbidden_fails_the_export_or_is_named() {
    let dir = tempfile::tempdir().expect("temp");
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).expect("mode");
    fs::create_dir(dir.path().join("d")).expect("dir");
    fs::write(dir.path().join("f"), b"f").expect("file");
    fs::hard_link(dir.path().join("f"), dir.path().join("g")).expect("link");
    fs::write(dir.path().join("z"), b"z").expect("file");
    let allow = |name: &str, mode| {
        let permissions = fs::Permissions::from_mode(mode);
        fs::set_permissions(dir.path().join(name), permissions).expect("mode");
    };
    allow("f", 0);
    allow("d", 0);
    let refused = unprivileged(|| export_again(dir.path(), settled(), Units::new()));
    assert!(refused.is_err_and(|error| error.to_string().contains("/d")));
    let options = TreeOptions {
        skip_unreadable: true,
        ..settled()
    };
    let export = unprivileged(|| export(dir.path(), options));
    let expected: Vec<_> = ["d", "f", "g"]
        .map(|name| {
            format!("./{name} cannot be read, and is left out: Permission denied (os error 13)")
        })
        .into();
    assert_eq!(export.meta.warnings, expected);
    assert_eq!(export.abandoned, 1);
    assert_eq!(names(unpacked(&export.tar).path()), ["d", "z"]);
    allow("d", 0o700);
}

#[test]
fn warns_of_databases_whose_data_is_in_a_side_file() {
    let dir = tempfile::tempdir().expect("temp");
    let root = dir.path().join("root");
    fs::create_dir(&root).expect("dir");
    let database = rusqlite::Connection::open(root.join("wal.sqlite")).expect("opens");
    let sql = "PRAGMA journal_mode = WAL; CREATE TABLE t(x); INSERT INTO t VALUES (1)";
    database.execute_batch(sql).expect("writes");
    let files = [
        ("closed", "SQLite format 3\0"),
        ("closed-wal", ""),
        ("hot", "SQLite format 3\0"),
        ("hot-journal", "x"),
        ("text", "a text"),
        ("text-journal", "x"),
    ];
    for (name, content) in files {
        fs::write(root.join(name), content).expect("file");
    }
    let warning = |name: &str, ending: &str| {
        format!(
            "./{name} is a SQLite database with further data in {name}{ending}: export it as `sqlite:PATH` to \
             get a consistent copy, and leave out its files with `--exclude`"
        )
    };
    let in_wal = warning("wal.sqlite", "-wal");
    let first = export(&root, settled());
    assert_eq!(
        first.meta.warnings,
        [warning("hot", "-journal"), in_wal.clone()]
    );
    let again = export_again(&root, settled(), first.units).expect("readable");
    assert_eq!(again.written, 0, "no file is opened again");
    assert_eq!(again.meta.warnings, std::slice::from_ref(&in_wal));
    let alone = export(&root.join("wal.sqlite"), settled());
    assert_eq!(alone.meta.warnings, [in_wal]);
}
