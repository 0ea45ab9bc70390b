//! Sources and targets on exFAT, which has no change times, permissions or links, and ignores the case of names.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs::{self, File},
    os::unix::{ffi::OsStrExt, fs::symlink},
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

use rustix::fs::{CWD, Mode, mkfifoat};
use souverain_tests::disk::SmallDisk;

use super::{sandbox_with, set_mode};
use crate::souverain::{CommandOutput, Sandbox};

/// Sandbox with an exFAT disk on `m`.
struct Lab {
    disk: SmallDisk,
    sandbox: Sandbox,
}

impl Lab {
    fn new(files: &[(&str, &str)]) -> Option<Self> {
        let sandbox = sandbox_with(files);
        fs::create_dir(sandbox.path("m")).expect("creates");
        let disk = SmallDisk::mount_exfat(&sandbox.path("m"), 64)?;
        Some(Self { disk, sandbox })
    }

    /// Runs a command whose arguments have no spaces.
    fn run(&self, line: &str) -> CommandOutput {
        let args: Vec<_> = line.split(' ').collect();
        let output = self.disk.on(&self.sandbox.command(&args)).output();
        CommandOutput::of(output.expect("runs"))
    }

    /// Returns the contents of the files below a directory of the disk, by their paths without the hashes of substitutes.
    fn files(&self, directory: &str) -> BTreeMap<String, String> {
        let mut files = BTreeMap::new();
        add_files(&self.disk.outside().join(directory), "", &mut files);
        files
    }

    fn names(&self) -> String {
        let entries = fs::read_dir(self.disk.outside()).expect("reads");
        let names = entries.map(|entry| entry.expect("reads").file_name().into_string());
        let mut names: Vec<_> = names.map(|name| name.expect("UTF-8")).collect();
        names.sort();
        names.join(" ")
    }
}

fn add_files(directory: &Path, prefix: &str, files: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(directory).expect("reads") {
        let entry = entry.expect("reads");
        let mut name = entry.file_name().into_string().expect("UTF-8");
        if let Some(tilde) = name.find('~') {
            name.replace_range(tilde + 1..tilde + 9, "");
        }
        if entry.path().is_dir() {
            add_files(&entry.path(), &format!("{prefix}{name}/"), files);
        } else {
            let content = fs::read_to_string(entry.path()).expect("reads");
            files.insert(format!("{prefix}{name}"), content);
        }
    }
}

#[test]
fn exports_an_edit_that_keeps_the_time_and_size() {
    let Some(lab) = Lab::new(&[]) else { return };
    let path = lab.disk.outside().join("vault");
    let exported = |content: &str, options: &str| {
        fs::write(&path, content).expect("writes");
        let time = UNIX_EPOCH + Duration::from_secs(1_600_000_000);
        let times = fs::FileTimes::new().set_accessed(time).set_modified(time);
        let file = File::open(&path).and_then(|file| file.set_times(times));
        file.expect("sets the time");
        lab.run(&format!("export m/vault{options}")).succeeded();
        lab.run("dump latest vault").succeeded().stdout
    };
    assert_eq!(exported("1", ""), "1");
    assert_eq!(exported("2", ""), "2");
    assert_eq!(exported("3", " --trust-times"), "3");
    assert_eq!(exported("4", " --trust-times"), "3");
    assert_eq!(exported("4", " --trust-times --reread"), "4");
    assert_eq!(exported("4", " --trust-times"), "4");
    assert_eq!(exported("5", ""), "5");
}

#[test]
fn restores_the_content_of_every_file() {
    let Some(lab) = Lab::new(&[
        ("src/Docs/a", "1"),
        ("src/docs/a", "2"),
        ("src/README.md", "3"),
        ("src/readme.md", "4"),
        ("src/10:30/why?.txt", "5"),
        ("src/shared/LINK", "6"),
    ]) else {
        return;
    };
    let src = lab.sandbox.path("src");
    fs::write(src.join(OsStr::from_bytes(b"caf\xe9")), "7").expect("writes");
    fs::hard_link(src.join("readme.md"), src.join("twin")).expect("links");
    symlink("../twin", src.join("shared/link")).expect("links");
    mkfifoat(CWD, src.join("pipe"), Mode::RWXU).expect("creates");
    set_mode(&lab.sandbox, "src/shared", 0o1777);
    lab.run("export src").succeeded();
    let expected = [
        ("10_30~/why_~.txt", "5"),
        ("Docs/a", "1"),
        ("README.md", "3"),
        ("caf_~", "7"),
        ("docs~/a", "2"),
        ("readme~.md", "4"),
        ("shared/LINK", "6"),
        ("twin", "4"),
    ];
    let expected = BTreeMap::from(expected.map(|(path, text)| (path.into(), text.into())));
    for how in ["", " --merge", " --replace --yes"] {
        let ran = lab.run(&format!("import latest --into m/to{how}"));
        ran.exited(4, "entries that are renamed or left out: 7")
            .exited(4, "./readme.md is restored as readme~")
            .exited(4, "cannot store a symbolic link to ../twin")
            .exited(4, "cannot store owners and permissions")
            .exited(4, "the snapshot is undamaged");
        assert_eq!(lab.files("to"), expected, "{how}");
        assert_eq!(lab.names(), "to");
    }
    lab.run("import latest --into m/to --merge --dry-run")
        .succeeded();
    for path in ["readme.md", "docs/a"] {
        lab.run(&format!("import latest --into m/to --merge --path {path}"))
            .exited(1, "exists with other upper and lower case");
        assert_eq!(lab.files("to"), expected, "{path}");
    }
}

#[test]
fn every_command_writes_its_output() {
    let Some(lab) = Lab::new(&[("src/f", "text")]) else {
        return;
    };
    lab.sandbox
        .sqlite("db", "CREATE TABLE t(a); INSERT INTO t VALUES (1)");
    for line in [
        "export src sqlite:db",
        "car export latest m/a.car",
        "verify m/a.car",
        "export src --car m/b.car",
        "verify m/b.car",
        "get latest m/folder",
        "import latest --into m/all",
        "import latest --source db --into sqlite:m/all/db.sqlite --replace --yes",
        "import latest --source db --into m/csv --format csv",
        "copy add usb ./m/usb",
        "copy latest --to usb",
        "recover --from ./m/usb -i home/identity.txt --into m/recovered",
        "drill latest --statement m/drill.txt",
    ] {
        let ran = lab.run(line).succeeded();
        assert!(!ran.stderr.contains("cannot delete"), "{ran:#?}");
    }
    lab.run("car export latest m/A.CAR")
        .exited(1, "already exists");
    assert_eq!(lab.files("recovered/src")["f"], "text");
    // The findings of the audit do not matter here.
    lab.run("audit --html m/audit.html");
    let expected = "a.car all audit.html b.car csv drill.txt folder recovered usb";
    assert_eq!(lab.names(), expected);
}

#[test]
fn refuses_to_write_keys() {
    let Some(lab) = Lab::new(&[]) else { return };
    for line in ["--home m/home init", "home move m/moved"] {
        lab.run(line).exited(1, "does not store permissions");
    }
    assert_eq!(lab.files(""), BTreeMap::new());
    lab.run("list").succeeded();
}
