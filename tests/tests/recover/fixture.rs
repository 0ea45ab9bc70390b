//! Creates a snapshot with standard tools only, and an environment that contains nothing else.

use std::{
    collections::HashMap,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use protocol::{
    block::{raw_cid, sha256},
    recover::{RECOVER_SH, RECOVER_SH_NAME},
};
use souverain_tests::{child, program::pipe};

/// A stream to encrypt.
pub(crate) struct Stream<'a> {
    pub(crate) file: &'a str,
    pub(crate) source: u32,
    pub(crate) kind: &'a str,
    /// Plaintexts of the segments.
    pub(crate) segments: Vec<Vec<u8>>,
    pub(crate) extents: Vec<Range>,
    /// Number of extents in each list.
    pub(crate) list_len: usize,
}

/// Range of a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Range {
    /// Index of the segment.
    pub(crate) segment: usize,
    pub(crate) offset: usize,
    pub(crate) len: usize,
}

impl<'a> Stream<'a> {
    /// Returns a stream of whole segments, with two in each list.
    pub(crate) fn whole(file: &'a str, source: u32, kind: &'a str, segments: Vec<Vec<u8>>) -> Self {
        let range = |(segment, plain): (usize, &Vec<u8>)| Range {
            segment,
            offset: 0,
            len: plain.len(),
        };
        Self {
            file,
            source,
            kind,
            extents: segments.iter().enumerate().map(range).collect(),
            segments,
            list_len: 2,
        }
    }

    /// Returns the bytes of the stream.
    pub(crate) fn content(&self) -> Vec<u8> {
        let bytes = |range: &Range| &self.segments[range.segment][range.offset..][..range.len];
        self.extents.iter().flat_map(bytes).copied().collect()
    }
}

/// The directory of a snapshot, with its keys beside it.
pub(crate) struct Fixture {
    pub(crate) root: tempfile::TempDir,
    class: String,
}

impl Fixture {
    pub(crate) fn new() -> Self {
        let root = tempfile::tempdir().expect("temporary directory");
        let path = root.path();
        fs::create_dir(path.join("snapshot")).expect("made");
        fs::write(path.join("snapshot").join(RECOVER_SH_NAME), RECOVER_SH).expect("written");
        run("age-keygen", &["-o", "mine.txt"], path, b"");
        let ids = run("age-keygen", &[], path, b"");
        let key = String::from_utf8(ids).expect("ASCII");
        let key = key.lines().last().expect("a key").to_owned();
        let ids = format!("# souverain capsule 1\n# class portable epoch 1\n{key}\n");
        fs::write(path.join("ids.txt"), ids).expect("written");
        let class = run("age-keygen", &["-y", "ids.txt"], path, b"");
        let class = String::from_utf8(class).expect("ASCII").trim().to_owned();
        let fixture = Self { root, class };
        fixture.capsule("mine.txt");
        fixture
    }

    pub(crate) fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.root.path().join(name)
    }

    /// Encrypts the class identities with an identity file.
    pub(crate) fn capsule(&self, identity: &str) {
        let args = [
            "-e",
            "-i",
            identity,
            "-o",
            "snapshot/capsule.age",
            "ids.txt",
        ];
        run("age", &args, self.root.path(), b"");
    }

    /// Compresses and encrypts a chunk, with `padding` bytes of padding.
    pub(crate) fn seal(&self, plain: &[u8], padding: usize) -> Vec<u8> {
        let mut framed = run("zstd", &["-q", "-c"], self.root.path(), plain);
        if padding > 0 {
            framed.extend_from_slice(&0x184D_2A50u32.to_le_bytes());
            framed.extend_from_slice(&u32::try_from(padding).expect("small").to_le_bytes());
            framed.resize(framed.len() + padding, 0);
        }
        run("age", &["-e", "-r", &self.class], self.root.path(), &framed)
    }

    /// Writes encrypted bytes below `s/`, and returns their CID.
    pub(crate) fn put(&self, sealed: &[u8]) -> String {
        let cid = raw_cid(&sha256(sealed)).to_string();
        let path = self.object(&cid);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, sealed).expect("written");
        cid
    }

    pub(crate) fn object(&self, cid: &str) -> PathBuf {
        let fan = &cid[cid.len() - 2..];
        self.path("snapshot/s").join(fan).join(cid)
    }

    /// Encrypts the streams. Returns the unencrypted manifest.
    pub(crate) fn streams(&self, streams: &[Stream<'_>]) -> String {
        let mut manifest = concat!(
            "souverain manifest 3\n",
            "snapshot {\"created\":\"2026-01-02T03:04:05Z\",\"mode\":\"portable\"}\n",
            "source {\"engine\":\"tree\",\"name\":\"my photos\"}\n",
            "source {\"engine\":\"sqlite\",\"name\":\"shop\"}\n",
            "source {\"engine\":\"postgres\",\"name\":\"crm\"}\n",
        )
        .to_owned();
        for (number, stream) in streams.iter().enumerate() {
            let bytes: usize = stream.extents.iter().map(|range| range.len).sum();
            // The stream name contains text that looks like the field for which the script searches.
            manifest.push_str(&format!(
                "stream {number} {} {{\"source\":{},\"kind\":\"{}\",\"name\":\"\\\"bytes\\\":7, \\\\\",\
                 \"head\":0,\"tail\":0,\"bytes\":{bytes},\"content\":\"00\"}}\n",
                stream.file, stream.source, stream.kind
            ));
            let seal = |plain: &Vec<u8>| self.put(&self.seal(plain, 100));
            let cids: Vec<String> = stream.segments.iter().map(seal).collect();
            for extents in stream.extents.chunks(stream.list_len) {
                manifest.push_str(&self.list(&stream.segments, &cids, extents));
            }
            if stream.kind == "tree" {
                // The script must ignore the path index, even if it is missing.
                let cid = raw_cid(&sha256(b"missing"));
                manifest.push_str(&format!("index {cid} 100 1 100\n"));
            }
        }
        manifest
    }

    /// Encrypts a list, and returns its line in the manifest.
    fn list(&self, segments: &[Vec<u8>], cids: &[String], extents: &[Range]) -> String {
        let mut text = String::new();
        let mut numbers = HashMap::new();
        for range in extents {
            let next = numbers.len();
            let number = *numbers.entry(range.segment).or_insert(next);
            if number == next {
                let (cid, len) = (&cids[range.segment], segments[range.segment].len());
                text.push_str(&format!("segment {cid} {len} {}\n", "ab".repeat(32)));
            }
            text.push_str(&format!("{number} {} {}\n", range.offset, range.len));
        }
        let cid = self.put(&self.seal(text.as_bytes(), 0));
        let bytes: usize = extents.iter().map(|range| range.len).sum();
        format!("list {cid} {} {} {bytes}\n", text.len(), extents.len())
    }

    pub(crate) fn manifest(&self, text: &str) {
        let sealed = self.seal(text.as_bytes(), 9);
        fs::write(self.path("snapshot/manifest.age"), sealed).expect("written");
    }

    /// Returns the CIDs of all segments of a stream in order, or those of its segment lists if `lists` is true.
    pub(crate) fn cids(&self, manifest: &str, stream: usize, lists: bool) -> Vec<String> {
        let start = manifest.find(&format!("stream {stream} ")).expect("there");
        let lines = manifest[start..].lines().skip(1);
        let list_cids = lines
            .take_while(|line| line.starts_with("list "))
            .map(|line| line.split(' ').nth(1).expect("a CID").to_owned());
        if lists {
            return list_cids.collect();
        }
        let open = |cid: String| {
            let sealed = fs::read(self.object(&cid)).expect("read");
            let framed = run("age", &["-d", "-i", "ids.txt"], self.root.path(), &sealed);
            run("zstd", &["-q", "-d", "-c"], self.root.path(), &framed)
        };
        let segment_cid =
            |line: &str| Some(line.strip_prefix("segment ")?.split(' ').next()?.to_owned());
        list_cids
            .flat_map(|cid| {
                let text = String::from_utf8(open(cid)).expect("ASCII");
                text.lines().filter_map(segment_cid).collect::<Vec<_>>()
            })
            .collect()
    }

    /// Runs `recover.sh` in the directory of the snapshot, with an empty environment.
    pub(crate) fn recover(&self, shell: &Shell, args: &[&str]) -> Output {
        shell.run(&self.path("snapshot"), args)
    }

    pub(crate) fn restored(&self, name: &str) -> Vec<u8> {
        let path = self.path("out").join(name);
        fs::read(&path).unwrap_or_else(|err| panic!("{}: {err}", path.display()))
    }
}

/// A shell with a `PATH` that contains only the shell, coreutils, `age` and `zstd`.
pub(crate) struct Shell {
    path: tempfile::TempDir,
    pub(crate) temporary: tempfile::TempDir,
}

/// Usual tools that the script may use.
const TOOLS: [&str; 25] = [
    "awk",
    "base64",
    "basename",
    "cat",
    "chmod",
    "cp",
    "cut",
    "dirname",
    "env",
    "head",
    "ls",
    "mkdir",
    "mktemp",
    "mv",
    "od",
    "printf",
    "rm",
    "sha256sum",
    "sort",
    "sync",
    "tail",
    "tee",
    "tr",
    "uniq",
    "wc",
];

impl Shell {
    pub(crate) fn dash() -> Self {
        Self::new(&program("dash"), None)
    }

    pub(crate) fn bash() -> Self {
        Self::new(&program("bash"), None)
    }

    /// Uses the shell and tools of BusyBox.
    pub(crate) fn busybox() -> Self {
        let busybox = program("busybox");
        Self::new(&busybox, Some(&busybox))
    }

    fn new(shell: &Path, tools: Option<&Path>) -> Self {
        let path = tempfile::tempdir().expect("temporary directory");
        let link = |target: &Path, name: &str| symlink(target, path.path().join(name));
        link(shell, "sh").expect("linked");
        for tool in TOOLS {
            link(tools.unwrap_or(&program(tool)), tool).expect("linked");
        }
        for tool in ["age", "zstd"] {
            link(&program(tool), tool).expect("linked");
        }
        let temporary = tempfile::tempdir().expect("temporary directory");
        Self { path, temporary }
    }

    /// Removes a tool from the `PATH`.
    pub(crate) fn without(self, tool: &str) -> Self {
        fs::remove_file(self.path.path().join(tool)).expect("removed");
        self
    }

    pub(crate) fn command(&self, folder: &Path) -> Command {
        let mut command = child::command(self.path.path().join("sh"));
        command
            .env_clear()
            .env("PATH", self.path.path())
            .env("TMPDIR", self.temporary.path())
            .current_dir(folder)
            .arg(RECOVER_SH_NAME);
        command
    }

    pub(crate) fn run(&self, folder: &Path, args: &[&str]) -> Output {
        let output = self.command(folder).args(args).output().expect("runs");
        let left = fs::read_dir(self.temporary.path()).expect("read").count();
        assert_eq!(left, 0, "secrets are left behind");
        output
    }
}

/// Returns the path of a program that the tests need.
pub(crate) fn program(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").expect("PATH");
    std::env::split_paths(&path)
        .map(|folder| folder.join(name))
        .find(|program| program.is_file())
        .unwrap_or_else(|| panic!("{name} is not installed: run tests/run, or apt install it"))
}

/// Runs a program that must succeed, and returns its standard output.
pub(crate) fn run(name: &str, args: &[&str], folder: &Path, input: &[u8]) -> Vec<u8> {
    pipe(
        child::command(program(name)).args(args).current_dir(folder),
        input,
    )
}
