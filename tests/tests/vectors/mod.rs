//! The committed test vectors of the snapshot format: this program reads the valid ones and refuses the invalid ones,
//! and so does an independent reader that was written from the specification.

use std::{
    collections::BTreeMap,
    error::Error,
    fs,
    path::{Path, PathBuf},
};

use protocol::{
    block::{Block, CODEC_DAG_PB},
    capsule::Capsule,
    car,
    keys::ClassIdentity,
    list,
    manifest::Manifest,
    paths::PathEntry,
    seal::Opener,
    unixfs::Node,
};
use snapshot::{
    blocks::{Blocks, CarFile},
    keys::{Identities, NoPrompt},
    open::{OpenSnapshot, open},
    progress::Progress,
    verify::{check_blocks, check_content},
};
use souverain_tests::child;

mod example;
mod format1;
mod make;
mod negative;
mod quotes;
mod rounds;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors/snapshot")
}

fn read(name: impl AsRef<Path>) -> Vec<u8> {
    let path = folder().join(name);
    fs::read(&path).unwrap_or_else(|err| panic!("{}: {err}", path.display()))
}

fn text(name: &str) -> String {
    String::from_utf8(read(name)).expect("UTF-8")
}

/// Returns an error and its causes in one line.
fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    text
}

fn identities() -> Vec<ClassIdentity> {
    Capsule::parse(&read("plain/capsule.txt"))
        .expect("a capsule")
        .identities()
}

fn opened_car(path: &Path) -> Result<(CarFile, OpenSnapshot), String> {
    let car = CarFile::open(path).map_err(|err| chain(&err))?;
    let root = car.root();
    let mine = Identities::load(
        &[folder().join("identity.txt")],
        None,
        std::sync::Arc::new(NoPrompt),
    )
    .expect("an identity");
    let snapshot = open(&car, &root, &mine, None).map_err(|err| chain(&err))?;
    Ok((car, snapshot))
}

/// Checks a snapshot, and returns an error that lists all faults.
fn faults(path: &Path) -> Result<(), String> {
    let progress = Progress::default();
    let (blocks, snapshot) = opened_car(path)?;
    let (report, named) = check_blocks(&blocks, &snapshot.root, None, &progress).expect("a file");
    let mut faults: Vec<String> = report.damage.into_iter().map(|d| d.reason).collect();
    let report = check_content(&blocks, &snapshot, &named, None, &progress).expect("a file");
    faults.extend(report.damage.into_iter().map(|d| d.reason));
    faults.extend(report.mismatches);
    if faults.is_empty() {
        Ok(())
    } else {
        Err(faults.join("; "))
    }
}

fn refusal(kind: &str, bytes: &[u8], path: &Path) -> Result<(), String> {
    match kind {
        "capsule" => Capsule::parse(bytes).map(drop).map_err(|err| chain(&err)),
        "manifest" => Manifest::parse(bytes).map(drop).map_err(|err| chain(&err)),
        "list" => list::parse(bytes).map(drop).map_err(|err| chain(&err)),
        "paths" => bytes
            .split_inclusive(|&b| b == b'\n')
            .try_for_each(|line| PathEntry::parse(line).map(drop))
            .map_err(|err| chain(&err)),
        "node" => Node::decode(&node(bytes))
            .map(drop)
            .map_err(|err| chain(&err)),
        "object" => {
            let class = identities();
            let mut opener = Opener::new(&class).expect("memory");
            opener.open(bytes, 12).map(drop).map_err(|err| chain(&err))
        }
        "car" => faults(path),
        _ => panic!("an unknown kind of vector"),
    }
}

fn node(bytes: &[u8]) -> Block {
    let raw = protocol::block::raw_cid(&protocol::block::sha256(bytes));
    let cid = cid::Cid::new_v1(CODEC_DAG_PB, *raw.hash());
    Block::verify(cid, bytes.to_vec()).expect("its own CID")
}

/// Returns the name, kind and expected error of all invalid vectors.
fn negatives() -> Vec<(String, String, String)> {
    let index = text("negative/index.tsv");
    let row = |line: &str| {
        let mut words = line.splitn(3, '\t').map(str::to_owned);
        let mut next = || words.next().expect("three columns");
        (next(), next(), next())
    };
    index.lines().map(row).collect()
}

#[test]
#[ignore = "overwrites the vectors: only when the format changes"]
fn regenerate() {
    make::all();
    quotes::update();
}

#[test]
fn snapshot_vector_matches_its_texts() {
    let path = folder().join("snapshot.car");
    assert_eq!(faults(&path), Ok(()));
    let (blocks, snapshot) = opened_car(&path).expect("opens");
    assert_eq!(format!("{}\n", snapshot.root), text("root.txt"));
    assert_eq!(snapshot.manifest.encode(), text("plain/manifest.txt"));
    check_files(&blocks, &snapshot);
}

/// Compares the lists, the path index and the restored files of the snapshot with the committed ones.
fn check_files(blocks: &dyn Blocks, snapshot: &OpenSnapshot) {
    let mut opener = Opener::new(&snapshot.identities).expect("memory");
    let mut open = |cid, len: u32| {
        let block = blocks.block(&cid).expect("a file").expect("there");
        opener.open(&block.bytes, len as usize).expect("opens")
    };
    let mut files: BTreeMap<&str, Vec<u8>> = BTreeMap::new();
    let mut paths = Vec::new();
    let mut lists = 0;
    for stream in &snapshot.manifest.streams {
        let mut extents = Vec::new();
        for reference in &stream.lists {
            let list = open(reference.cid(), reference.len);
            assert_eq!(list, read(format!("plain/list-{lists}.txt")));
            lists += 1;
            extents.extend(list::parse(&list).expect("a list"));
        }
        let mut index = Vec::new();
        for reference in &stream.index {
            let list = open(reference.cid(), reference.len);
            index.extend(list::parse(&list).expect("a list"));
        }
        let file = files.entry(&stream.file).or_default();
        for (extents, out) in [(extents, file), (index, &mut paths)] {
            for extent in extents {
                let plain = open(extent.segment.cid(), extent.segment.len);
                out.extend(&plain[extent.offset as usize..][..extent.len as usize]);
            }
        }
    }
    assert_eq!(paths, read("plain/paths.txt"));
    assert_eq!(files.len(), 3);
    for (name, bytes) in files {
        assert!(bytes == read(Path::new("plain").join(name)), "{name}");
    }
}

#[test]
fn restores_without_directories_of_objects_and_recovery_texts() {
    let whole = fs::File::open(folder().join("snapshot.car")).expect("opens");
    let whole = car::Reader::new(whole).expect("a CAR");
    let whole: Result<Vec<Block>, _> = whole.collect();
    let whole = whole.expect("undamaged");
    let root: cid::Cid = text("root.txt").trim_end().parse().expect("a CID");
    let node = whole.iter().find(|block| *block.cid() == root);
    let Ok(Node::Directory(entries)) = Node::decode(node.expect("the root")) else {
        panic!("the root is not a directory");
    };
    let is_needed = |cid: &cid::Cid| match entries.iter().find(|entry| entry.cid == *cid) {
        Some(entry) => entry.name.ends_with(".age"),
        None => *cid == root || cid.codec() != CODEC_DAG_PB,
    };
    let temporary = tempfile::tempdir().expect("temporary directory");
    let path = temporary.path().join("damaged.car");
    let file = fs::File::create(&path).expect("creates");
    let mut damaged = car::Writer::new(file, &[root]).expect("writes");
    for block in whole.iter().filter(|block| is_needed(block.cid())) {
        damaged.write(block).expect("writes");
    }
    damaged.finish().expect("writes");
    let (blocks, snapshot) = opened_car(&path).expect("opens");
    check_files(&blocks, &snapshot);
    assert!(faults(&path).is_err_and(|faults| faults.contains("missing")));
    let (path, out) = (path.to_str().expect("UTF-8"), temporary.path().join("out"));
    let printed = reader(&[path, "identity.txt", out.to_str().expect("UTF-8")]);
    assert_eq!(printed, (Some(0), String::new()));
    assert_eq!(reader(&["--check", "car", path, "identity.txt"]).0, Some(3));
}

#[test]
fn rejects_negative_vectors() {
    let negatives = negatives();
    assert!(negatives.len() > 70);
    let mut wrong = Vec::new();
    for (name, kind, error_text) in negatives {
        let path = folder().join("negative").join(&name);
        match refusal(&kind, &read(&path), &path) {
            Err(printed) if printed.contains(&error_text) => {}
            other => wrong.push(format!("{name}: expected {error_text:?}, found {other:?}")),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Runs the independent reader in the folder of the vectors. Returns its exit code and its message.
fn reader(args: &[&str]) -> (Option<i32>, String) {
    let output = child::command("python3")
        .arg("-B")
        .arg("read.py")
        .args(args)
        .current_dir(folder())
        .output()
        .expect("python3 is not installed: run tests/run, or apt install python3");
    (
        output.status.code(),
        String::from_utf8_lossy(&output.stderr).into_owned(),
    )
}

#[test]
fn independent_reader_accepts_the_snapshot_vector() {
    let temporary = tempfile::tempdir().expect("temporary directory");
    let out = temporary.path().join("out");
    let printed = reader(&["snapshot.car", "identity.txt", out.to_str().expect("UTF-8")]);
    assert_eq!(printed, (Some(0), String::new()));
    for name in ["0-notes.tar", "1-shop.sql", "2-crm.sql"] {
        assert!(
            fs::read(out.join(name)).expect("read") == read(Path::new("plain").join(name)),
            "{name}"
        );
    }
}

#[test]
fn independent_reader_rejects_negative_vectors() {
    let mut wrong = Vec::new();
    for (name, kind, _) in negatives() {
        let path = format!("negative/{name}");
        let mut args = vec!["--check", &kind, &path];
        match kind.as_str() {
            "object" => args.extend(["12", "plain/capsule.txt"]),
            "car" => args.push("identity.txt"),
            _ => {}
        }
        let (code, printed) = reader(&args);
        if code != Some(3) || !printed.starts_with("refused: ") {
            wrong.push(format!("{name}: {code:?} {printed}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
