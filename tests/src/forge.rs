//! Builds malformed snapshots that are correctly encrypted.

use std::{collections::HashMap, fs::File, io::BufWriter, path::Path};

use age::Encryptor;
use cid::Cid;
use protocol::{
    block::{Block, digest_of},
    capsule::{Capsule, Epoch, Mode},
    car,
    content::ContentHash,
    keys::{ClassIdentity, KeyKind},
    list::{Extent, List, ListBuilder, Segment},
    manifest::{
        Engine, Format, ListRef, Manifest, SnapshotMeta, SourceMeta, Stream, StreamKind,
        StreamMeta, TableKeys,
    },
    seal::{Sealed, Sealer},
    snapshot::{Object, SnapshotParts, assemble},
    unixfs::BuildError,
};

/// Error type for callbacks that panic instead of returning an error.
#[derive(Debug)]
enum Never {}

impl From<BuildError> for Never {
    fn from(error: BuildError) -> Self {
        panic!("{error}")
    }
}

impl From<protocol::snapshot::SnapshotError> for Never {
    fn from(error: protocol::snapshot::SnapshotError) -> Self {
        panic!("{error}")
    }
}

/// Builds a snapshot from arbitrary content, encrypted to one recipient.
pub struct Forger {
    reader: age::x25519::Recipient,
    class: ClassIdentity,
    sealer: Sealer,
    blocks: Vec<Block>,
    objects: Vec<Object>,
    /// Number of rows in each segment, by its block.
    rows: HashMap<[u8; 32], u64>,
    /// Text of the capsule, to replace the valid one.
    pub capsule: Option<String>,
    /// Decrypted bytes of the manifest, to replace the zstd frame of its text.
    pub manifest_frame: Option<Vec<u8>>,
}

impl std::fmt::Debug for Forger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Forger")
    }
}

impl Forger {
    /// Creates a forger whose snapshots the identity of `reader` can decrypt.
    #[must_use]
    pub fn new(reader: &str) -> Self {
        let class = ClassIdentity::generate(KeyKind::X25519);
        let sealer = Sealer::new(Box::new(class.to_public()), 3, false).expect("seals");
        Self {
            reader: reader.trim().parse().expect("an X25519 recipient"),
            class,
            sealer,
            blocks: Vec::new(),
            objects: Vec::new(),
            rows: HashMap::new(),
            capsule: None,
            manifest_frame: None,
        }
    }

    fn keep(&mut self, sealed: Sealed) -> [u8; 32] {
        let block = sealed.into_block();
        let digest = digest_of(block.cid()).expect("sha2-256");
        let len = u32::try_from(block.bytes().len()).expect("small");
        self.objects.push(Object { block: digest, len });
        self.blocks.push(block);
        digest
    }

    /// Encrypts a valid segment.
    pub fn segment(&mut self, bytes: &[u8]) -> Segment {
        let sealed = self.sealer.seal(bytes).expect("seals");
        self.keep_segment(sealed, bytes)
    }

    /// Encrypts `framed`, which need not be a zstd frame, as a segment that claims to contain `claimed`.
    pub fn frame(&mut self, framed: &[u8], claimed: &[u8]) -> Segment {
        let sealed = encrypt(&self.class.to_public(), framed);
        self.keep_segment(sealed, claimed)
    }

    fn keep_segment(&mut self, sealed: Sealed, claimed: &[u8]) -> Segment {
        let block = self.keep(sealed);
        let rows = claimed.iter().filter(|&&b| b == b'\n').count();
        self.rows.insert(block, rows as u64);
        Segment {
            block,
            hash: *blake3::hash(claimed).as_bytes(),
            len: u32::try_from(claimed.len()).expect("small"),
        }
    }

    /// Encrypts a list, which can be malformed.
    pub fn list(&mut self, list: &List) -> ListRef {
        let sealed = self.sealer.seal(list.text.as_bytes()).expect("seals");
        ListRef {
            format: Format::V2,
            block: self.keep(sealed),
            len: u32::try_from(list.text.len()).expect("small"),
            extents: list.extents,
            bytes: list.bytes,
        }
    }

    /// Returns a stream of whole segments. Its description is correct, except for the content hash, which readers do
    /// not check.
    #[must_use]
    pub fn stream(&mut self, kind: StreamKind, name: &str, segments: &[Segment]) -> Stream {
        let extents: Vec<Extent> = segments.iter().map(|segment| segment.whole()).collect();
        let rows = segments.iter().map(|segment| self.rows[&segment.block]);
        let rows = rows.sum();
        self.stream_of_extents(kind, name, &extents, rows)
    }

    /// Returns a stream of extents, which can be invalid.
    #[must_use]
    pub fn stream_of_extents(
        &mut self,
        kind: StreamKind,
        name: &str,
        extents: &[Extent],
        rows: u64,
    ) -> Stream {
        let mut builder = ListBuilder::default();
        let mut lists: Vec<List> = extents.iter().filter_map(|e| builder.push(e)).collect();
        lists.extend(builder.finish());
        Stream {
            file: "0-forged".into(),
            meta: StreamMeta {
                source: 0,
                kind,
                name: name.into(),
                head: 0,
                tail: 0,
                bytes: lists.iter().map(|list| list.bytes).sum(),
                rows: (kind == StreamKind::Table).then_some(rows),
                columns: vec![],
                keys: TableKeys::default(),
                content: ContentHash::default().to_string(),
            },
            lists: lists.iter().map(|list| self.list(list)).collect(),
            index: vec![],
        }
    }

    /// Writes the snapshot to a CAR file, and returns its root.
    pub fn write(mut self, manifest: &str, path: &Path) -> Cid {
        let capsule = match &self.capsule {
            Some(text) => encrypt(&self.reader, text.as_bytes()),
            None => {
                let mut capsule = Capsule::default();
                let epoch = Epoch {
                    class: Mode::Portable.into(),
                    number: 1,
                };
                capsule.insert(epoch, self.class.clone());
                let sealed = capsule.seal([&self.reader as &dyn age::Recipient].into_iter());
                sealed.expect("seals")
            }
        };
        let manifest = match &self.manifest_frame {
            Some(frame) => encrypt(&self.class.to_public(), frame),
            None => self.sealer.seal(manifest.as_bytes()).expect("seals"),
        };
        let parts = SnapshotParts {
            capsule: Some(capsule),
            manifest,
            objects: &mut self.objects,
        };
        let blocks = &mut self.blocks;
        let root = assemble(parts, &mut |block| {
            blocks.push(block);
            Ok::<(), Never>(())
        });
        let root = root.unwrap_or_else(|never| match never {});
        let out = BufWriter::new(File::create(path).expect("creates"));
        let mut writer = car::Writer::new(out, &[root]).expect("writes");
        for block in &self.blocks {
            writer.write(block).expect("writes");
        }
        writer
            .finish()
            .expect("writes")
            .into_inner()
            .expect("flushes");
        root
    }
}

fn encrypt(to: &dyn age::Recipient, plain: &[u8]) -> Sealed {
    let encryptor = Encryptor::with_recipients([to].into_iter()).expect("encrypts");
    let mut out = Vec::new();
    let mut writer = encryptor.wrap_output(&mut out).expect("encrypts");
    std::io::Write::write_all(&mut writer, plain).expect("encrypts");
    writer.finish().expect("encrypts");
    Sealed::from_age(out).expect("an age file")
}

/// Returns the manifest of a snapshot with a single source.
#[must_use]
pub fn manifest(engine: Engine, streams: Vec<Stream>) -> Manifest {
    Manifest {
        snapshot: SnapshotMeta {
            created: "2026-01-02T03:04:05Z".into(),
            mode: Mode::Portable,
            node: "node".into(),
            program: "forger".into(),
            session: "session".into(),
            key: "ab".repeat(32),
            tags: vec![],
        },
        sources: vec![SourceMeta::new(engine, "forged")],
        streams,
    }
}

/// Returns a tar entry: the header, and the padded body.
#[must_use]
pub fn tar_entry(name: &str, kind: u8, link: &str, body: &[u8]) -> Vec<u8> {
    let mut header = [0u8; 512];
    let mut put = |at: usize, text: &[u8]| header[at..at + text.len()].copy_from_slice(text);
    assert!(name.len() <= 100 && link.len() <= 100);
    put(0, name.as_bytes());
    put(100, b"0000644\0");
    put(108, b"0000000\0");
    put(116, b"0000000\0");
    put(124, format!("{:011o}\0", body.len()).as_bytes());
    put(136, b"00000000000\0");
    put(148, b"        ");
    put(156, &[kind]);
    put(157, link.as_bytes());
    put(257, b"ustar\x0000");
    put(329, b"0000001\0");
    put(337, b"0000003\0");
    let sum: u32 = header.iter().map(|b| u32::from(*b)).sum();
    header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    let mut entry = header.to_vec();
    entry.extend_from_slice(body);
    entry.resize(entry.len().next_multiple_of(512), 0);
    entry
}

/// Returns a tar file of these entries, with its end marker.
#[must_use]
pub fn tar(entries: &[Vec<u8>]) -> Vec<u8> {
    let mut tar = entries.concat();
    tar.resize(tar.len() + 1024, 0);
    tar
}

/// Returns a zstd frame with `stated` as its content size, which contains `blocks` blocks of 128 KiB of zeros.
#[must_use]
pub fn zeros_frame(stated: u64, blocks: u32) -> Vec<u8> {
    // Frame header: single segment, content size in 8 bytes. RLE blocks follow, each of one repeated byte.
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0xe0];
    frame.extend_from_slice(&stated.to_le_bytes());
    for n in 1..=blocks {
        let header: u32 = u32::from(n == blocks) | 1 << 1 | (128 << 10) << 3;
        frame.extend_from_slice(&header.to_le_bytes()[..3]);
        frame.push(0);
    }
    frame
}
