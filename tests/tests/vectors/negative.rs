//! Creates the invalid test vectors. Each one is a small change of a valid file.

use std::fs;

use protocol::{
    block::{Block, UnverifiedBlock, sha256},
    list::LIST_EXTENTS_MAX,
    manifest::Manifest,
    seal::Sealed,
    unixfs::{self, BuildError, Entry, Node},
};
use souverain_tests::{child, program::pipe};

use crate::vectors::{
    example::path_index,
    folder,
    make::{Maker, cid, write_bad_car},
};

/// File name, kind and expected error of a vector.
type Row = (String, &'static str, String);

pub(crate) fn all(maker: &Maker, manifest: &Manifest) {
    let folder = folder().join("negative");
    if folder.exists() {
        fs::remove_dir_all(&folder).expect("removed");
    }
    fs::create_dir(&folder).expect("made");
    let mut rows = texts(maker, manifest);
    rows.extend(nodes(maker));
    rows.extend(objects(maker));
    rows.extend(cars(maker, manifest));
    let index = rows
        .iter()
        .map(|(name, kind, error_text)| format!("{name}\t{kind}\t{error_text}\n"));
    fs::write(folder.join("index.tsv"), index.collect::<String>()).expect("written");
}

/// Name of the vector, text to replace, replacement, and expected error.
type Mutation<'a> = (&'a str, &'a str, &'a str, &'a str);

fn write(name: &str, bytes: &[u8]) {
    fs::write(folder().join("negative").join(name), bytes).expect("written");
}

#[track_caller]
fn replaced(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "{from}");
    text.replacen(from, to, 1)
}

/// Returns changes of the capsule, the manifest, a list and a path index.
fn texts(maker: &Maker, manifest: &Manifest) -> Vec<Row> {
    let capsule = maker.capsule_text();
    let manifest = manifest.encode();
    let list = maker.lists[0].clone();
    let entry = capsule
        .lines()
        .skip(1)
        .take(2)
        .map(|line| format!("{line}\n"));
    let entry: String = entry.collect();
    let paths = String::from_utf8(path_index()).expect("UTF-8");
    let cids: Vec<&str> = list
        .split([' ', '\n'])
        .filter(|w| w.starts_with("baf"))
        .collect();
    let is_table = |line: &&str| line.contains("\"kind\":\"table\"");
    let table = manifest.lines().find(is_table).expect("a table");
    let later = "is of a later format version";
    let tables: [(&str, &str, &[Mutation<'_>]); 4] = [
        (
            "capsule",
            &capsule,
            &[
                ("later", "capsule 1", "capsule 2", later),
                ("epoch-twice", &entry, &entry.repeat(2), "malformed"),
                (
                    "epoch-missing",
                    "# class portable epoch 1\n",
                    "",
                    "malformed",
                ),
                ("epoch-zero", "epoch 1", "epoch 0", "malformed"),
                ("epoch-padded", "epoch 1", "epoch 01", "malformed"),
                ("epoch-order", "epoch 1", "epoch 3", "malformed"),
                (
                    "class-uppercase",
                    "class portable",
                    "class Portable",
                    "malformed",
                ),
                ("crlf", "capsule 1\n", "capsule 1\r\n", later),
                ("blank-line", "capsule 1\n", "capsule 1\n\n", "malformed"),
            ],
        ),
        (
            "manifest",
            &manifest,
            &[
                ("old", "manifest 3", "manifest 1", "invalid key or tag"),
                ("later", "manifest 3", "manifest 4", later),
                ("no-header", "souverain manifest 3\n", "", "malformed"),
                ("sentences-typed", "manifest 3", "manifest 2", "malformed"),
                (
                    "warning-kind-unknown",
                    "\"changed\"",
                    "\"moved\"",
                    "malformed",
                ),
                (
                    "omission-kind-unknown",
                    "\"columns\",",
                    "\"cells\",",
                    "malformed",
                ),
                (
                    "masked-false",
                    "\"omissions\"",
                    "\"masked\":false,\"omissions\"",
                    "malformed",
                ),
                ("no-snapshot", "snapshot {", "source {", "malformed"),
                ("mode-unknown", "portable", "public", "malformed"),
                (
                    "key-uppercase",
                    "\"key\":\"",
                    "\"key\":\"A",
                    "invalid key or tag",
                ),
                (
                    "tags-order",
                    "\"monthly\",\"shop\"",
                    "\"shop\",\"monthly\"",
                    "invalid key or tag",
                ),
                (
                    "tags-twice",
                    "\"monthly\"",
                    "\"shop\"",
                    "invalid key or tag",
                ),
                ("tag-path", "\"monthly\"", "\"a/b\"", "invalid key or tag"),
                ("json-space", "{\"created\"", "{ \"created\"", "malformed"),
                ("json-escape", "\\t.txt", "\\u0009.txt", "malformed"),
                (
                    "member-unknown",
                    "\"engine\":\"tree\",",
                    "\"engine\":\"tree\",\"new\":1,",
                    "malformed",
                ),
                (
                    "member-twice",
                    "\"name\":\"shop\"",
                    "\"name\":\"shop\",\"name\":\"shop\"",
                    "malformed",
                ),
                (
                    "member-order",
                    "\"engine\":\"sqlite\",\"name\":\"shop\"",
                    "\"name\":\"shop\",\"engine\":\"sqlite\"",
                    "malformed",
                ),
                ("engine-malformed", "postgres", "Oracle", "malformed"),
                (
                    "kind-unknown",
                    "\"kind\":\"tree\"",
                    "\"kind\":\"device\"",
                    "malformed",
                ),
                ("stream-number", "stream 1 ", "stream 2 ", "malformed"),
                (
                    "source-beyond",
                    "\"source\":2",
                    "\"source\":3",
                    "the source does not exist",
                ),
                (
                    "head-beyond",
                    "\"head\":0",
                    "\"head\":8193",
                    "head and tail are longer",
                ),
                (
                    "rows-of-a-tree",
                    "\"bytes\":8192",
                    "\"bytes\":8192,\"rows\":0",
                    "tables must have a number of rows",
                ),
                (
                    "rows-missing",
                    "\"rows\":3,",
                    "",
                    "tables must have a number of rows",
                ),
                (
                    "columns-of-a-tree",
                    "\"bytes\":8192",
                    "\"bytes\":8192,\"columns\":[{\"name\":\"id\",\"type\":\"INTEGER\"}]",
                    "only tables have columns",
                ),
                (
                    "keys-of-a-tree",
                    "\"bytes\":8192",
                    "\"bytes\":8192,\"keys\":{\"primary\":[\"id\"]}",
                    "only tables have columns",
                ),
                (
                    "keys-empty",
                    "\"keys\":{\"primary\":[\"id\"]}",
                    "\"keys\":{}",
                    "malformed",
                ),
                (
                    "required-false",
                    "\"type\":\"INTEGER\"",
                    "\"type\":\"INTEGER\",\"required\":false",
                    "malformed",
                ),
                (
                    "index-of-a-table",
                    table,
                    &format!("{table}\n{}", list_line(&manifest, "index ")),
                    "only file trees have a path index",
                ),
                (
                    "index-first",
                    list_line(&manifest, "list "),
                    &format!(
                        "{}\n{}",
                        list_line(&manifest, "index "),
                        list_line(&manifest, "list ")
                    ),
                    "malformed",
                ),
                (
                    "version-empty",
                    "\"version\":\"3.40.1\"",
                    "\"version\":\"\"",
                    "malformed",
                ),
                (
                    "file-parent",
                    "0-notes.tar",
                    "../notes.tar",
                    "the file name is not safe",
                ),
                (
                    "file-absolute",
                    "0-notes.tar",
                    "/notes.tar",
                    "the file name is not safe",
                ),
                (
                    "file-hidden",
                    "0-notes.tar",
                    ".notes.tar",
                    "the file name is not safe",
                ),
                ("list-padded", "\nlist ", "\nlist  ", "malformed"),
                ("list-uppercase", "bafkrei", "BAFKREI", "malformed"),
                ("list-number", " 6000\n", " 06000\n", "malformed"),
                (
                    "list-first",
                    "\nsource {\"engine\":\"tree\"",
                    &format!(
                        "\n{}\nsource {{\"engine\":\"tree\"",
                        list_line(&manifest, "list ")
                    ),
                    "malformed",
                ),
                ("crlf", "\nsource", "\r\nsource", "malformed"),
            ],
        ),
        (
            "list",
            &list,
            &[
                ("cut-off", "\n", " ", "malformed"),
                ("segment-empty", " 6000 ", " 0 ", "malformed"),
                ("segment-padded", " 6000 ", " 06000 ", "malformed"),
                ("segment-large", " 6000 ", " 983041 ", "malformed"),
                ("segment-twice", cids[1], cids[0], "malformed"),
                ("segment-unused", "1 0 1024\n", "", "malformed"),
                ("segment-unknown", "1 0 1024\n", "2 0 1024\n", "malformed"),
                ("cid-of-a-node", "bafkrei", "bafybei", "malformed"),
                ("cid-uppercase", "bafkrei", "BAFKREI", "malformed"),
                ("hash-short", "\n", "", "malformed"),
                ("spaces", " 6000 ", "  6000 ", "malformed"),
                ("extent-empty", "0 2048 3952\n", "0 2048 0\n", "malformed"),
                (
                    "extent-beyond",
                    "0 2048 3952\n",
                    "0 2048 3953\n",
                    "malformed",
                ),
                (
                    "extent-overflow",
                    "0 2048 3952\n",
                    "0 4294967295 3952\n",
                    "malformed",
                ),
                (
                    "extent-covers-nothing",
                    "0 2048 3952\n",
                    "0 2048 3952 0\n",
                    "malformed",
                ),
                (
                    "extents-too-many",
                    "0 2048 3952\n",
                    &"0 0 1\n".repeat(LIST_EXTENTS_MAX),
                    "malformed",
                ),
            ],
        ),
        (
            "paths",
            &paths,
            &[
                ("cut-off", "./numbers\n", "./numbers", "malformed"),
                ("kind-unknown", "f 644", "c 644", "malformed"),
                ("kind-directory", "f 644", "d 644", "malformed"),
                ("mode-padded", "f 644", "f 0644", "malformed"),
                ("mode-large", "f 644", "f 10644", "malformed"),
                (
                    "time-padded",
                    " 1700000000 ",
                    " 1700000000.50 ",
                    "malformed",
                ),
                ("escape-unknown", "./link", "./li\\nk\\t", "malformed"),
            ],
        ),
    ];
    let mut rows = Vec::new();
    for (kind, good, table) in tables {
        for (what, from, to, error_text) in table {
            let name = format!("{kind}-{what}.txt");
            write(&name, replaced(good, from, to).as_bytes());
            rows.push((name, kind, (*error_text).to_owned()));
        }
        if kind != "paths" {
            let name = format!("{kind}-empty.txt");
            write(&name, b"");
            rows.push((name, kind, "malformed".to_owned()));
        }
    }
    rows
}

/// Returns the first line of a manifest that begins with a keyword.
fn list_line<'a>(manifest: &'a str, keyword: &str) -> &'a str {
    let mut lines = manifest.lines();
    let line = lines.find(|line| line.starts_with(keyword));
    line.expect("there is one")
}

fn entry(name: &str, block: &Block) -> Entry {
    Entry {
        name: name.into(),
        cid: *block.cid(),
        tsize: block.bytes().len() as u64,
    }
}

/// Returns invalid directory nodes.
fn nodes(maker: &Maker) -> Vec<Row> {
    let root = maker.blocks.last().expect("the root");
    let Ok(Node::Directory(entries)) = Node::decode(root) else {
        panic!("a root is a directory");
    };
    let encode = |entries: &[Entry]| Node::Directory(entries.to_vec()).encode().expect("a node");
    let good = encode(&entries);
    let mut swapped = entries.clone();
    swapped.swap(0, 1);
    let mut named = entries.clone();
    named[0].name = "..".into();
    let twice = [entries.clone(), vec![entries[4].clone()]].concat();
    // Some encoders sort fields by number, and write the data (0a 02 08 01) before the links.
    let (links, data) = good.split_at(good.len() - 4);
    let mut unknown = good.clone();
    unknown.splice(unknown.len() - 3.., [4, 8, 1, 0x38, 0]);
    let mut typed = good.clone();
    *typed.last_mut().expect("not empty") = 4;
    let mut varint = good.clone();
    varint.splice(varint.len() - 1.., [0x81, 0]);
    let length = varint.len();
    varint[length - 4] = 3;
    let cases: [(&str, Vec<u8>, &str); 9] = [
        ("order", encode(&swapped), "entries are not in order"),
        ("dots", encode(&named), "impossible name"),
        ("twice", encode(&twice), "entries are not in order"),
        (
            "data-first",
            [data, links].concat(),
            "unknown field, or one out of order",
        ),
        ("unknown-field", unknown, "unknown field"),
        ("symlink", typed, "neither a directory"),
        ("varint-long", varint, "varint"),
        ("cut-off", good[..good.len() - 1].to_vec(), "cut off"),
        ("empty", vec![], "no data"),
    ];
    cases
        .into_iter()
        .map(|(what, bytes, error_text)| {
            let name = format!("node-{what}.bin");
            write(&name, &bytes);
            (name, "node", error_text.to_owned())
        })
        .collect()
}

/// Returns invalid objects of the current epoch, which should contain the 12 bytes `hello world\n`.
fn objects(maker: &Maker) -> Vec<Row> {
    let plain = b"hello world\n";
    let good = maker.seal(plain, 2, false).into_bytes();
    let frame = zstd(&["--stream-size=12"], plain);
    let padding = |body: &[u8]| {
        let len = u32::try_from(body.len()).expect("small").to_le_bytes();
        [&0x184D_2A50u32.to_le_bytes()[..], &len, body].concat()
    };
    let padded = |body: &[u8]| [&frame[..], &padding(body)].concat();
    let right = protocol::seal::padded_len(frame.len()) - frame.len() - 8;
    let mut not_zero = vec![0; right];
    not_zero.push(1);
    not_zero.remove(0);
    let mut flipped = good.clone();
    *flipped.last_mut().expect("not empty") ^= 1;
    // A zstd header with a content size in 4 bytes and a window of 256 MiB, and a single raw block.
    let mut wide = vec![0x28, 0xb5, 0x2f, 0xfd, 0x80, 18 << 3];
    wide.extend(12u32.to_le_bytes());
    wide.extend_from_slice(&(12u32 << 3 | 1).to_le_bytes()[..3]);
    wide.extend(plain);
    let age = |framed: &[u8]| age(maker, framed, &[]);
    let cases: Vec<(&str, Vec<u8>, &str)> = vec![
        (
            "longer",
            maker.seal(b"hello world!\n", 2, false).into_bytes(),
            "expected 12 bytes",
        ),
        (
            "shorter",
            maker.seal(b"hello world", 2, false).into_bytes(),
            "expected 12 bytes",
        ),
        ("cut-off", good[..good.len() - 1].to_vec(), "damaged"),
        ("flipped", flipped, "damaged"),
        (
            "armored",
            self::age(maker, &frame, &["-a"]),
            "cannot decrypt",
        ),
        ("plain", age(plain), "not a zstd frame"),
        (
            "no-size",
            age(&zstd(&["--no-content-size"], plain)),
            "not a zstd frame that states its size",
        ),
        (
            "two-frames",
            age(&frame.repeat(2)),
            "unexpected bytes after the frame",
        ),
        (
            "trailing",
            age(&[&frame[..], b"x"].concat()),
            "unexpected bytes after the frame",
        ),
        ("frame-cut-off", age(&frame[..frame.len() - 1]), "frame"),
        (
            "padding-long",
            age(&padded(&vec![0; right + 1])),
            "unexpected bytes after the frame",
        ),
        (
            "padding-not-zero",
            age(&padded(&not_zero)),
            "unexpected bytes after the frame",
        ),
        (
            "padding-twice",
            age(&[&padded(&vec![0; right])[..], &padding(&[])].concat()),
            "unexpected bytes after the frame",
        ),
        ("window", age(&wide), "window"),
    ];
    cases
        .into_iter()
        .map(|(what, bytes, error_text)| {
            let name = format!("object-{what}.age");
            write(&name, &bytes);
            (name, "object", error_text.to_owned())
        })
        .collect()
}

fn zstd(args: &[&str], input: &[u8]) -> Vec<u8> {
    pipe(
        child::command("zstd")
            .args(["-q", "-c", "--no-check"])
            .args(args),
        input,
    )
}

fn age(maker: &Maker, framed: &[u8], args: &[&str]) -> Vec<u8> {
    let recipient = maker.identities[1].to_public().to_string();
    pipe(
        child::command("age")
            .args(["-e", "-r", &recipient])
            .args(args),
        framed,
    )
}

/// Returns snapshots whose parts do not match.
fn cars(maker: &Maker, manifest: &Manifest) -> Vec<Row> {
    let mut rows = Vec::new();
    let mut car = |what: &str, root: cid::Cid, blocks: Vec<UnverifiedBlock>, error_text: &str| {
        let name = format!("car-{what}.car");
        write_bad_car(&folder().join("negative").join(&name), &root, &blocks);
        rows.push((name, "car", error_text.to_owned()));
    };
    let root = *maker.blocks.last().expect("the root").cid();
    let unverified = |blocks: &[Block]| -> Vec<UnverifiedBlock> {
        let unverified = |b: &Block| UnverifiedBlock {
            cid: *b.cid(),
            bytes: b.bytes().to_vec(),
        };
        blocks.iter().map(unverified).collect()
    };
    let good = unverified(&maker.blocks);
    let mut flipped = good.clone();
    flipped[0].bytes[300] ^= 1;
    car("flipped", root, flipped, "match");
    car("missing", root, good[1..].to_vec(), "missing");
    car("no-root", root, good[..good.len() - 1].to_vec(), "missing");
    for (what, blocks, error_text) in roots(maker) {
        let root = *blocks.last().expect("the root").cid();
        car(what, root, unverified(&blocks), error_text);
    }
    for (what, text, more, error_text) in lies(maker, manifest) {
        let (root, blocks) = maker.variant(&text, more);
        car(what, root, unverified(&blocks), error_text);
    }
    rows
}

/// Returns blocks with an invalid root: it has too many entries, too few, or some in a wrong place.
fn roots(maker: &Maker) -> Vec<(&'static str, Vec<Block>, &'static str)> {
    let (root, rest) = maker.blocks.split_last().expect("the root");
    let Ok(Node::Directory(entries)) = Node::decode(root) else {
        panic!("a root is a directory");
    };
    let directory = |blocks: &mut Vec<Block>, entries: Vec<Entry>| {
        let link = unixfs::directory::<BuildError>(entries, &mut |block| {
            blocks.push(block);
            Ok(())
        });
        link.expect("a directory")
    };
    let with_root = |entries: Vec<Entry>| {
        let mut blocks = rest.to_vec();
        directory(&mut blocks, entries);
        blocks
    };
    // Puts a single object into `s`, with a given directory and name.
    let with_object = |folder: &str, name: &str, tsize: u64| {
        let mut blocks = rest.to_vec();
        let object = Entry {
            name: name.into(),
            cid: *maker.blocks[0].cid(),
            tsize,
        };
        let inner = directory(&mut blocks, vec![object]);
        let folder = Entry {
            name: folder.into(),
            cid: inner.cid,
            tsize: inner.tsize,
        };
        let outer = directory(&mut blocks, vec![folder]);
        let mut entries = entries.clone();
        (entries[4].cid, entries[4].tsize) = (outer.cid, outer.tsize);
        directory(&mut blocks, entries);
        blocks
    };
    let text = Block::verify(
        entries[0].cid,
        rest.iter()
            .find(|b| *b.cid() == entries[0].cid)
            .expect("there")
            .bytes()
            .to_vec(),
    );
    let extra = entry("t", &text.expect("checked"));
    let object = maker.blocks[0].cid().to_string();
    let len = maker.blocks[0].bytes().len() as u64;
    let right = protocol::snapshot::folder(&sha256(maker.blocks[0].bytes()));
    let wrong = if right == "aa" { "ae" } else { "aa" };
    let mut resized = entries.clone();
    resized[2].tsize += 1;
    vec![
        (
            "root-more",
            with_root([entries.clone(), vec![extra]].concat()),
            "the root has an unknown entry",
        ),
        (
            "root-less",
            with_root(entries[..4].to_vec()),
            "s is missing or out of place",
        ),
        (
            "root-tsize",
            with_root(resized),
            "the size differs from that in the link",
        ),
        (
            "object-folder",
            with_object("zz", &object, len),
            "the name of the folder is invalid",
        ),
        (
            "object-place",
            with_object(wrong, &object, len),
            "the entry is in a wrong folder",
        ),
        (
            "object-name",
            with_object(&right, "name", len),
            "the name differs from the CID",
        ),
        (
            "object-tsize",
            with_object(&right, &object, len + 1),
            "size",
        ),
    ]
}

/// Returns manifests, lists and segments that contradict each other.
fn lies(
    maker: &Maker,
    manifest: &Manifest,
) -> Vec<(&'static str, String, Vec<Sealed>, &'static str)> {
    let text = manifest.encode();
    let other = "ab".repeat(32);
    let first = &maker.lists[0];
    // Replaces the first list with another one of the same length, so that only its content is wrong.
    let relisted = |list: String| {
        let sealed = maker.seal(list.as_bytes(), 2, false);
        let text = replaced(
            &text,
            &manifest.streams[0].lists[0].cid().to_string(),
            &cid(&sealed).to_string(),
        );
        (text, vec![sealed])
    };
    let segments: Vec<Vec<&str>> = first
        .lines()
        .filter(|line| line.starts_with("segment "))
        .map(|line| line.split(' ').collect())
        .collect();
    let (old, new) = (&segments[0], &segments[1]);
    let hashed = relisted(replaced(first, old[3], &other));
    let swapped = relisted(replaced(&replaced(first, new[1], old[1]), old[1], new[1]));
    let absent = relisted(replaced(first, old[1], &maker_cid(b"nobody has this")));
    let mut files = manifest.clone();
    files.streams[1].file = "2-crm.sql".into();
    vec![
        (
            "list-extents",
            replaced(&text, " 3 6000\n", " 4 6000\n"),
            vec![],
            "not what the manifest says",
        ),
        (
            "list-bytes",
            replaced(
                &replaced(&text, " 3 6000\n", " 3 6001\n"),
                "\"bytes\":8192",
                "\"bytes\":8193",
            ),
            vec![],
            "not what the manifest says",
        ),
        (
            "stream-bytes",
            replaced(&text, "\"bytes\":8192", "\"bytes\":8193"),
            vec![],
            "lists and the stream have different lengths",
        ),
        (
            "stream-rows",
            replaced(&text, "\"rows\":3", "\"rows\":4"),
            vec![],
            "rows",
        ),
        ("stream-file", files.encode(), vec![], "file"),
        ("segment-hash", hashed.0, hashed.1, "hash"),
        (
            "segments-swapped",
            swapped.0,
            swapped.1,
            "expected 6000 bytes",
        ),
        ("segment-absent", absent.0, absent.1, "missing"),
    ]
}

fn maker_cid(bytes: &[u8]) -> String {
    protocol::block::raw_cid(&sha256(bytes)).to_string()
}
