//! Recovery without this program: runs `recover.sh` in an environment that contains only a shell, coreutils, `age`
//! and `zstd`.

use std::{fs, path::Path, process::Output};

use fixture::{Fixture, Range, Shell, Stream, run};
use souverain_tests::part;

mod exported;
mod fixture;

const ARGS: [&str; 2] = ["../mine.txt", "../out"];
const SQL: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT);\n";

fn noise(len: usize, seed: u8) -> Vec<u8> {
    let mut state = u64::from(seed) + 1;
    let mut next = || {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as u8
    };
    (0..len).map(|_| next()).collect()
}

fn rows(range: std::ops::Range<u32>) -> Vec<u8> {
    let row = |i| format!("INSERT INTO t VALUES ({i}, 'row {i} \\ ''quoted''');\n");
    range.map(row).collect::<String>().into_bytes()
}

/// Returns a tar of real files, in segments of an unusual size.
fn tar(folder: &Path) -> Vec<Vec<u8>> {
    let tree = folder.join("tree");
    fs::create_dir_all(tree.join("empty")).expect("made");
    fs::write(tree.join("large"), noise(2_000_000, 1)).expect("written");
    fs::write(tree.join("small"), "small\n").expect("written");
    let tar = run("tar", &["-c", "-f", "-", "-C", "tree", "."], folder, b"");
    tar.chunks(700_001).map(<[u8]>::to_vec).collect()
}

fn streams(folder: &Path) -> Vec<Stream<'static>> {
    let sql = |kind, segments| Stream::whole("1-shop.sql", 1, kind, segments);
    vec![
        Stream::whole("0-photos.tar", 0, "tree", tar(folder)),
        sql("before", vec![SQL.into()]),
        sql("table", vec![rows(0..400), rows(400..900), rows(900..1000)]),
        sql("after", vec![b"CREATE INDEX i ON t (v);\n".to_vec()]),
        Stream::whole("2-crm.sql", 2, "before", vec![]),
    ]
}

/// Creates a snapshot, and returns it with its manifest and the segments of its streams.
fn snapshot() -> (Fixture, String, Vec<Vec<Vec<u8>>>) {
    let fixture = Fixture::new();
    let streams = streams(fixture.root.path());
    let manifest = fixture.streams(&streams);
    fixture.manifest(&manifest);
    (
        fixture,
        manifest,
        streams.into_iter().map(|s| s.segments).collect(),
    )
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[track_caller]
fn check(output: &Output, code: i32, error_text: &str) {
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{stderr}");
    assert!(
        stderr.contains(error_text),
        "{error_text:?} is not in:\n{stderr}"
    );
    assert!(!stderr.contains("AGE-SECRET-KEY"), "{stderr}");
    assert!(!stderr.contains("not found"), "{stderr}");
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("read");
    let mut names: Vec<String> = entries
        .map(|entry| text(entry.expect("read").file_name().as_encoded_bytes()))
        .collect();
    names.sort();
    names
}

#[test]
fn every_shell_restores_every_stream() {
    let (fixture, _, pieces) = snapshot();
    for shell in [Shell::dash(), Shell::bash(), Shell::busybox()] {
        let output = fixture.recover(&shell, &ARGS);
        check(&output, 0, "All 5 streams are restored");
        assert_eq!(
            names(&fixture.path("out")),
            ["0-photos.tar", "1-shop.sql", "2-crm.sql", "load.sh"]
        );
        assert!(fixture.restored("0-photos.tar") == pieces[0].concat());
        assert!(fixture.restored("1-shop.sql") == pieces[1..4].concat().concat());
        assert_eq!(fixture.restored("2-crm.sql"), b"");
        assert_eq!(
            text(&output.stdout),
            "sh ../out/load.sh tar 0-photos.tar NEW_DIRECTORY\n\
             sh ../out/load.sh sqlite 1-shop.sql NEW_DATABASE.db\n\
             sh ../out/load.sh postgres 2-crm.sql CONNECTION\n"
        );
        fs::remove_dir_all(fixture.path("out")).expect("removed");
    }
}

#[test]
fn standard_clients_load_recovered_files() {
    let (fixture, ..) = snapshot();
    check(&fixture.recover(&Shell::dash(), &ARGS), 0, "");
    let root = fixture.root.path();
    run(
        "sh",
        &["out/load.sh", "tar", "0-photos.tar", "back"],
        root,
        b"",
    );
    run("diff", &["-r", "tree", "back"], root, b"");
    run(
        "sh",
        &["out/load.sh", "sqlite", "1-shop.sql", "back.db"],
        root,
        b"",
    );
    let query = ["back.db", "SELECT count(*), sum(length(v)) FROM t"];
    assert_eq!(text(&run("sqlite3", &query, root, b"")), "1000|17890\n");
}

#[test]
fn damaged_segment_loses_only_its_own_data() {
    let (fixture, manifest, mut pieces) = snapshot();
    let tar = fixture.cids(&manifest, 0, false);
    let table = fixture.cids(&manifest, 2, false);
    fs::remove_file(fixture.object(&tar[1])).expect("removed");
    let mut bytes = fs::read(fixture.object(&table[0])).expect("read");
    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    fs::write(fixture.object(&table[0]), bytes).expect("written");
    let output = fixture.recover(&Shell::dash(), &ARGS);
    check(
        &output,
        3,
        &format!("0-photos.tar: segment {}: it is missing", tar[1]),
    );
    let changed = "its content does not match its name";
    check(
        &output,
        3,
        &format!("1-shop.sql: segment {}: {changed}", table[0]),
    );
    let lost = pieces[0][1].len() + pieces[2][0].len();
    check(&output, 3, &format!("{lost} bytes are missing or damaged"));
    assert_eq!(
        names(&fixture.path("out")),
        [
            "0-photos.tar.part",
            "1-shop.sql.part",
            "2-crm.sql",
            "load.sh"
        ]
    );
    pieces[0][1].fill(0);
    assert!(fixture.restored("0-photos.tar.part") == pieces[0].concat());
    pieces[2].remove(0);
    assert!(fixture.restored("1-shop.sql.part") == pieces[1..4].concat().concat());
}

#[test]
fn damaged_list_loses_only_its_extents() {
    let (fixture, manifest, pieces) = snapshot();
    let lists = fixture.cids(&manifest, 0, true);
    fs::write(fixture.object(&lists[0]), "junk").expect("written");
    let output = fixture.recover(&Shell::busybox(), &ARGS);
    check(&output, 3, &format!("list {} (1400002 bytes)", lists[0]));
    let mut expected = pieces[0].concat();
    expected[..1_400_002].fill(0);
    assert!(fixture.restored("0-photos.tar.part") == expected);
    assert!(fixture.path("out/1-shop.sql").exists());
}

#[test]
fn detects_swapped_segments() {
    let (fixture, manifest, _) = snapshot();
    let table = fixture.cids(&manifest, 2, false);
    fs::copy(fixture.object(&table[1]), fixture.object(&table[0])).expect("copied");
    check(
        &fixture.recover(&Shell::dash(), &ARGS),
        3,
        "its content does not match its name",
    );
    // Without a tool for hashes, the script still detects a wrong length.
    fs::remove_dir_all(fixture.path("out")).expect("removed");
    let output = fixture.recover(&Shell::dash().without("sha256sum"), &ARGS);
    check(&output, 3, "neither sha256sum nor shasum");
    check(&output, 3, "it contains more than");
}

#[test]
fn rejects_segment_longer_than_declared() {
    let fixture = Fixture::new();
    let bomb = fixture.put(&fixture.seal(&vec![0; 64 << 20], 0));
    let list = format!("segment {bomb} 1000 {}\n0 0 1000\n", "ab".repeat(32));
    let cid = fixture.put(&fixture.seal(list.as_bytes(), 0));
    let mut manifest = fixture.streams(&[]);
    manifest.push_str("stream 0 0-a.tar {\"source\":0,\"bytes\":1000}\n");
    manifest.push_str(&format!("list {cid} {} 1 1000\n", list.len()));
    fixture.manifest(&manifest);
    let output = fixture.recover(&Shell::dash(), &ARGS);
    check(&output, 3, "it contains more than 1000 bytes");
    assert!(fixture.restored("0-a.tar.part") == vec![0; 1000]);
}

/// Returns text with very long and very short lines.
fn long_lines() -> Vec<u8> {
    let long = "long \u{e9}".repeat(60_000);
    let short = "\n".repeat(3000);
    [
        &rows(0..900),
        long.as_bytes(),
        b"\n",
        short.as_bytes(),
        b"end",
    ]
    .concat()
}

/// Returns pseudo-random ranges of segments.
fn ranges(segments: &[Vec<u8>], count: usize, len_max: usize) -> Vec<Range> {
    let numbers = noise(12 * count, 3);
    let (numbers, _) = numbers.as_chunks::<4>();
    let mut numbers = numbers.iter().map(|&n| u32::from_le_bytes(n) as usize);
    let mut below = |max: usize| numbers.next().expect("enough") % max;
    let range = |_| {
        let segment = below(segments.len());
        let offset = below(segments[segment].len());
        let rest = segments[segment].len() - offset;
        let len = 1 + below(rest.min(len_max));
        Range {
            segment,
            offset,
            len,
        }
    };
    (0..count).map(range).collect()
}

/// Returns a snapshot whose streams consist of many extents, and the expected files.
fn snapshot_of_extents(tree_extents: usize, table_extents: usize) -> (Fixture, [Vec<u8>; 2]) {
    let fixture = Fixture::new();
    let binary = vec![noise(300_000, 1), vec![0; 5000], noise(70_000, 2)];
    let tree = Stream {
        extents: ranges(&binary, tree_extents, 3000),
        list_len: 1000,
        ..Stream::whole("0-photos.tar", 0, "tree", binary)
    };
    let text = vec![long_lines(), rows(0..9000), long_lines()[1..].to_vec()];
    let mut extents = ranges(&text, table_extents, 1000);
    // Extents of a table are sorted by segment, except for the first and the last ones.
    extents[2..].sort_by_key(|range| (range.segment, range.offset));
    let table = Stream {
        extents,
        list_len: 16_384,
        ..Stream::whole("1-shop.sql", 1, "table", text)
    };
    let expected = [tree.content(), table.content()];
    fixture.manifest(&fixture.streams(&[tree, table]));
    (fixture, expected)
}

#[test]
fn every_shell_restores_extents() {
    let (fixture, expected) = snapshot_of_extents(part::size(40, 300), part::size(200, 2000));
    for shell in [
        Shell::dash(),
        Shell::bash(),
        Shell::busybox(),
        Shell::dash().without("awk"),
    ] {
        check(&fixture.recover(&shell, &ARGS), 0, "All 2 streams");
        assert!(fixture.restored("0-photos.tar") == expected[0]);
        assert!(fixture.restored("1-shop.sql") == expected[1]);
        fs::remove_dir_all(fixture.path("out")).expect("removed");
    }
}

/// Each extent of a file tree needs two processes. `tests/bench/nights.py` checks the speed.
#[test]
fn restores_more_extents_than_one_list_holds() {
    let (fixture, expected) = snapshot_of_extents(part::size(100, 2000), 18_000);
    check(&fixture.recover(&Shell::dash(), &ARGS), 0, "All 2 streams");
    assert!(fixture.restored("0-photos.tar") == expected[0]);
    assert!(fixture.restored("1-shop.sql") == expected[1]);
}

#[test]
fn a_damaged_segment_costs_all_extents_that_use_it() {
    let fixture = Fixture::new();
    let range = |segment, offset| Range {
        segment,
        offset,
        len: 10,
    };
    let tree = Stream {
        extents: vec![range(0, 0), range(1, 5), range(0, 20), range(1, 30)],
        list_len: 9,
        ..Stream::whole("0-a.tar", 0, "tree", vec![noise(50, 1), noise(50, 2)])
    };
    let mut expected = tree.content();
    let manifest = fixture.streams(&[tree]);
    fixture.manifest(&manifest);
    let lost = &fixture.cids(&manifest, 0, false)[0];
    fs::remove_file(fixture.object(lost)).expect("removed");
    let output = fixture.recover(&Shell::dash(), &ARGS);
    check(&output, 3, "20 bytes are missing or damaged");
    assert_eq!(text(&output.stderr).matches("Damaged").count(), 1);
    expected[..10].fill(0);
    expected[20..30].fill(0);
    assert_eq!(fixture.restored("0-a.tar.part"), expected);
}

#[test]
fn rejects_malformed_lists() {
    let fixture = Fixture::new();
    let cid = fixture.put(&fixture.seal(&[b'x'; 100], 0));
    let segment = format!("segment {cid} 100 {}\n", "ab".repeat(32));
    let lists = [
        format!("{segment}0 0 101\n"),
        format!("{segment}0 1 100\n"),
        format!("{segment}0 0 0\n"),
        format!("{segment}1 0 100\n"),
        format!("{segment}0 999999999999999999 100\n"),
        format!("{segment}0 -1 100\n"),
        format!("{segment}0 a[$(touch x)] 100\n"),
        format!("0 0 100\n{segment}"),
        segment.replace(" 100 ", " 983041 ") + "0 0 100\n",
        segment.replace("segment bafkrei", "segment ../../") + "0 0 100\n",
    ];
    for list in lists {
        let mut manifest = fixture.streams(&[]);
        let listed = fixture.put(&fixture.seal(list.as_bytes(), 0));
        manifest.push_str("stream 0 0-a.tar {\"source\":0,\"bytes\":100}\n");
        manifest.push_str(&format!("list {listed} {} 1 100\n", list.len()));
        fixture.manifest(&manifest);
        check(&fixture.recover(&Shell::dash(), &ARGS), 3, "is malformed");
        assert!(!fixture.path("snapshot/x").exists());
        fs::remove_dir_all(fixture.path("out")).expect("removed");
    }
}

#[test]
fn rejects_false_manifests() {
    let (fixture, good, _) = snapshot();
    let replaced = |from: &str, to: &str| {
        assert!(good.contains(from), "{from}");
        good.replacen(from, to, 1)
    };
    let list = good.lines().find(|l| l.starts_with("list ")).expect("one");
    let tables = [
        (
            replaced("manifest 3", "manifest 4"),
            "another format version",
        ),
        (replaced("souverain", "sovereign"), "its first line"),
        (
            replaced("0-photos.tar", "../photos.tar"),
            "the file name in line 6",
        ),
        (
            replaced("0-photos.tar", "/proc/self/cwd/photos.tar"),
            "the file name in line 6",
        ),
        (
            replaced("0-photos.tar", ".profile"),
            "the file name in line 6",
        ),
        (
            replaced("0-photos.tar", "load.sh"),
            "the file name in line 6",
        ),
        (
            replaced("0-photos.tar", "1-shop.sql.part"),
            "the file name in line 6",
        ),
        (
            replaced("0-photos.tar", "$(touch x)"),
            "the file name in line 6",
        ),
        (
            replaced("0-photos.tar", &"a".repeat(129)),
            "the file name in line 6",
        ),
        (replaced("stream 0 ", "stream 1 "), "the number in line 6"),
        (
            replaced("stream 0 ", "stream a[$(touch x)] "),
            "the number in line 6",
        ),
        (
            replaced("\"source\":0", "\"source\":3"),
            "the source in line 6",
        ),
        (
            replaced("\"source\":0", "\"source\":-1"),
            "the source in line 6",
        ),
        (replaced(&format!("{list}\n"), ""), "the stream before line"),
        (
            replaced(list, &list.replace("bafkrei", "bafy")),
            "the list in line 7",
        ),
        (
            replaced(list, &list.replace("bafkrei", "../../")),
            "the list in line 7",
        ),
        (replaced(list, &format!("{list} 1")), "the list in line 7"),
        (replaced("list ", "lists "), "the keyword in line 7"),
        (replaced("index ", "index x"), "the list in line 9"),
        (good.trim_end().to_owned(), "it is incomplete"),
        (String::new(), "it is incomplete"),
    ];
    let shell = Shell::dash();
    for (manifest, error_text) in tables {
        fixture.manifest(&manifest);
        check(&fixture.recover(&shell, &ARGS), 1, error_text);
        assert!(names(&fixture.path("out")).is_empty(), "{manifest}");
        assert!(!fixture.path("snapshot/x").exists());
    }
}

#[test]
fn recovery_of_erasable_snapshots_needs_the_capsule() {
    let (fixture, ..) = snapshot();
    fs::rename(
        fixture.path("snapshot/capsule.age"),
        fixture.path("kept.age"),
    )
    .expect("moved");
    let shell = Shell::dash();
    check(&fixture.recover(&shell, &ARGS), 1, "no identity matched");
    check(
        &fixture.recover(&shell, &["-", "../out"]),
        1,
        "there is no capsule",
    );
    let restores = |args: &[&str], capsule: Option<&str>| {
        let mut command = shell.command(&fixture.path("snapshot"));
        let command = command
            .args(args)
            .envs(capsule.map(|path| ("CAPSULE", path)));
        check(&command.output().expect("runs"), 0, "All 5 streams");
        fs::remove_dir_all(fixture.path("out")).expect("removed");
    };
    restores(&["../mine.txt", "../out", "../kept.age"], None);
    restores(&ARGS, Some("../kept.age"));
    restores(&["../ids.txt", "../out"], None);
}

#[test]
fn reports_errors_before_writing() {
    let (fixture, ..) = snapshot();
    let shell = Shell::dash();
    let recover = |args: &[&str]| fixture.recover(&shell, args);
    check(
        &recover(&[]),
        2,
        "usage: sh recover.sh IDENTITY_FILE OUT_DIR",
    );
    check(&recover(&["../mine.txt"]), 2, "usage:");
    check(
        &recover(&["../none.txt", "../out"]),
        1,
        "cannot read ../none.txt",
    );
    fs::create_dir(fixture.path("full")).expect("made");
    fs::write(fixture.path("full/.file"), "").expect("written");
    check(
        &recover(&["../mine.txt", "../full"]),
        1,
        "../full is not empty",
    );
    run("age-keygen", &["-o", "other.txt"], fixture.root.path(), b"");
    check(
        &recover(&["../other.txt", "../out"]),
        1,
        "cannot decrypt ./capsule.age",
    );
    for tool in ["age", "zstd"] {
        let output = fixture.recover(&Shell::dash().without(tool), &ARGS);
        check(&output, 1, &format!("{tool} is not installed"));
    }
    fs::write(fixture.path("snapshot/manifest.age"), "junk").expect("written");
    check(&recover(&ARGS), 1, "cannot open ./manifest.age");
    fs::remove_file(fixture.path("snapshot/manifest.age")).expect("removed");
    check(&recover(&ARGS), 1, "./manifest.age does not exist");
    assert!(names(&fixture.path("out")).is_empty());
}

#[test]
fn recovers_with_a_passphrase() {
    let (fixture, ..) = snapshot();
    let root = fixture.root.path();
    fs::remove_file(root.join("snapshot/capsule.age")).expect("removed");
    // `age` asks for passphrases on a terminal, which `script` provides.
    let answer =
        |command: &str, lines: &[u8]| run("script", &["-qec", command, "/dev/null"], root, lines);
    answer(
        "age -p -o snapshot/capsule.age ids.txt",
        b"correct horse\ncorrect horse\n",
    );
    let printed = answer("sh snapshot/recover.sh - out", b"correct horse\n");
    assert!(
        text(&printed).contains("All 5 streams"),
        "{}",
        text(&printed)
    );
    assert!(root.join("out/0-photos.tar").exists());
}
