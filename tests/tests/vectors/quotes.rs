//! Quotes the test vectors in `docs/format.md`, between the comments `<!-- vector: NAME -->` and `<!-- end -->`.

use std::{fs, path::PathBuf};

use protocol::unixfs::{Entry, Node};
use snapshot::blocks::{Blocks, CarFile};

use crate::vectors::{folder, text};

const BEGIN: &str = "<!-- vector: ";
const END: &str = "<!-- end -->";
/// Number of bytes in a line of hexadecimal digits.
const HEX_LINE_LEN: usize = 48;
/// Number of objects that the example of the directory shows.
const OBJECTS_SHOWN: usize = 2;

fn page() -> PathBuf {
    folder().join("../../../docs/format.md")
}

/// Replaces the quotes in the specification.
pub(crate) fn update() {
    let old = fs::read_to_string(page()).expect("read");
    fs::write(page(), with_quotes(&old)).expect("written");
}

fn with_quotes(page: &str) -> String {
    let mut parts = page.split(BEGIN);
    let mut out = parts.next().expect("a page has a start").to_owned();
    for part in parts {
        let (name, rest) = part.split_once(" -->").expect("a comment ends");
        let (_, rest) = rest.split_once(END).expect("a quote ends");
        let lines = quote(name);
        let lines = lines.lines().map(|line| format!("    {line}\n"));
        let lines: String = lines.collect();
        out.push_str(&format!("{BEGIN}{name} -->\n\n{lines}\n{END}{rest}"));
    }
    out
}

/// Returns the text of a vector, or a description of the snapshot.
fn quote(name: &str) -> String {
    match name {
        "directory" => directory(),
        "root block" => {
            let hex = |bytes: &[u8]| bytes.iter().map(|b| format!("{b:02x}")).collect::<String>();
            let (_, block) = root();
            let lines: Vec<String> = block.chunks(HEX_LINE_LEN).map(hex).collect();
            lines.join("\n")
        }
        name => text(&format!("plain/{name}")),
    }
}

/// Returns the CAR file of the snapshot, and its root block.
fn root() -> (CarFile, Vec<u8>) {
    let car = CarFile::open(&folder().join("snapshot.car")).expect("a CAR");
    let root = car.root();
    let block = car.block(&root).expect("a file").expect("there");
    (car, block.bytes)
}

fn directory() -> String {
    let (blocks, root) = root();
    let entries = |bytes: &[u8]| -> Vec<Entry> {
        match Node::decode(&super::node(bytes)) {
            Ok(Node::Directory(entries)) => entries,
            _ => panic!("the example has only small directories"),
        }
    };
    let open = |entry: &Entry| {
        blocks
            .block(&entry.cid)
            .expect("a file")
            .expect("there")
            .bytes
    };
    let mut out = text("root.txt").replace('\n', "/\n");
    for entry in entries(&root) {
        if entry.name != "s" {
            out.push_str(&format!("  {:<12} {}\n", entry.name, entry.cid));
            continue;
        }
        let folders = entries(&open(&entry));
        let objects = folders.iter().flat_map(|folder| {
            let path = |object: Entry| format!("  s/{}/{}\n", folder.name, object.name);
            entries(&open(folder)).into_iter().map(path)
        });
        let objects: Vec<String> = objects.collect();
        out.extend(objects[..OBJECTS_SHOWN].iter().cloned());
        let more = objects.len() - OBJECTS_SHOWN;
        out.push_str(&format!("  … ({more} more objects)\n"));
    }
    out
}

#[test]
fn the_specification_quotes_the_vectors() {
    let page = fs::read_to_string(page()).expect("read");
    assert_eq!(page, with_quotes(&page));
}
