//! The vectors of snapshot format 1, which the release with that format wrote.

use std::{fs, path::PathBuf};

use protocol::{
    format1,
    manifest::{Format, Manifest},
};
use snapshot::{
    blocks::CarFile,
    import::read_excerpt,
    keys::{Identities, NoPrompt},
    open::open,
    progress::Progress,
    verify::{check_blocks, check_content},
};

fn vector(name: &str) -> PathBuf {
    super::folder().with_file_name("snapshot-1").join(name)
}

fn text(name: &str) -> String {
    fs::read_to_string(vector(name)).expect("a vector")
}

/// Returns the streams of a snapshot, joined as `recover.sh` does, or `None` if a verification finds a fault.
fn restored(car: &str) -> Option<Vec<u8>> {
    let car = CarFile::open(&vector(car)).expect("a CAR file");
    let (root, blocks, progress) = (car.root(), car, &Progress::default());
    let identities = Identities::load(
        &[vector("identity.txt")],
        None,
        std::sync::Arc::new(NoPrompt),
    );
    let snapshot = open(&blocks, &root, &identities.expect("an identity"), None).expect("opens");
    let (outer, listed) = check_blocks(&blocks, &root, None, progress).expect("a file");
    let inner = check_content(&blocks, &snapshot, &listed, None, progress).expect("a file");
    if !outer.damage.is_empty() || !inner.damage.is_empty() || !inner.mismatches.is_empty() {
        return None;
    }
    let mut bytes = Vec::new();
    for stream in &snapshot.manifest.streams {
        let read = read_excerpt(&blocks, &snapshot, stream.into(), progress, |content| {
            Ok(content.read_to_end(&mut bytes))
        });
        read.expect("undamaged").expect("reads");
    }
    Some(bytes)
}

#[test]
fn reads_the_example() {
    let files = ["plain/0-notes.tar", "plain/1-shop.sql", "plain/2-crm.sql"];
    let expected = files.map(|name| fs::read(vector(name)).expect("a vector"));
    assert!(restored("snapshot.car") == Some(expected.concat()));
    let root = CarFile::open(&vector("snapshot.car"))
        .expect("opens")
        .root();
    assert_eq!(root.to_string(), text("root.txt").trim_end());
    let manifest = Manifest::parse(text("plain/manifest.txt").as_bytes()).expect("parses");
    assert_eq!(manifest.format(), Format::V1);
    assert_eq!(manifest.encode(), text("plain/manifest.txt"));
}

#[test]
fn refuses_the_invalid_vectors() {
    let mut count = 0;
    for file in fs::read_dir(vector("negative")).expect("a folder") {
        let name = file
            .expect("an entry")
            .file_name()
            .into_string()
            .expect("UTF-8");
        let path = format!("negative/{name}");
        let bytes = fs::read(vector(&path)).expect("a vector");
        let is_refused = match name.split('-').next() {
            Some("manifest") => Manifest::parse(&bytes).is_err(),
            Some("list") => format1::parse_list(&bytes).is_err(),
            _ => restored(&path).is_none(),
        };
        assert!(is_refused, "{name}");
        count += 1;
    }
    assert!(count > 30);
    assert!(format1::parse_list(text("plain/list-0.txt").repeat(512).as_bytes()).is_ok());
    assert!(format1::parse_list(text("plain/list-0.txt").repeat(513).as_bytes()).is_err());
}

#[test]
fn refuses_members_of_format_2() {
    for (old, new) in [
        ("398f\"}", "398f\",\"key\":\"\"}"),
        ("398f\"}", "398f\",\"tags\":[\"a\"]}"),
        ("\"engine\":\"sqlite\"", "\"engine\":\"csv\""),
        ("\"15.10\"}", "\"15.10\",\"grants\":[\"GRANT\"]}"),
        ("\"bigint\"}", "\"bigint\",\"required\":true}"),
        ("\"text\"}],", "\"text\"}],\"keys\":{\"primary\":[\"id\"]},"),
        (
            "\nstream 1 ",
            "\nindex bafkreigwticdv6te5ayj6jb6fp5zj2t3le7uati453m7wugvjqfk274kr4 132 1 2192\nstream 1 ",
        ),
        ("manifest 1", "manifest 2"),
    ] {
        let changed = text("plain/manifest.txt").replacen(old, new, 1);
        assert!(Manifest::parse(changed.as_bytes()).is_err(), "{new}");
    }
}
