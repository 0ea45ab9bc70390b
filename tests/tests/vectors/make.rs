//! Creates new test vectors. Encryption with age is random, so all encrypted bytes change: do this only if the format
//! changes.

use std::{collections::BTreeMap, fs, path::Path};

use protocol::{
    block::{Block, UnverifiedBlock, raw_cid, sha256},
    capsule::{Capsule, Epoch, Mode},
    car,
    content::ContentKey,
    keys::{ClassIdentity, KeyKind},
    list::{Extent, List, ListBuilder, Segment},
    manifest::{
        Engine, Format, ListRef, Manifest, SnapshotMeta, SourceMeta, Stream, StreamKind,
        StreamMeta, WarningKind,
    },
    seal::{LEVEL_DEFAULT, Sealed, Sealer},
    snapshot::{Object, SnapshotParts, assemble},
};

use crate::vectors::{
    example::{RawStream, content_hash, path_index, streams},
    folder, negative,
};

/// A snapshot under construction.
pub(crate) struct Maker {
    pub(crate) capsule: Capsule,
    pub(crate) identities: [ClassIdentity; 2],
    pub(crate) recipient: age::x25519::Recipient,
    content_key: ContentKey,
    pub(crate) blocks: Vec<Block>,
    pub(crate) objects: Vec<Object>,
    pub(crate) lists: Vec<String>,
}

const CREATED: &str = "2026-01-02T03:04:05Z";
/// Number of extents in each list of the example.
const EXTENTS_PER_LIST: usize = 3;

pub(crate) fn epoch(number: u32) -> Epoch {
    Epoch {
        class: Mode::Portable.into(),
        number,
    }
}

/// Writes all files in `tests/vectors/snapshot`, except the reader and the tar archive.
pub(crate) fn all() {
    let root = folder();
    let user = age::x25519::Identity::generate();
    let secret = age::secrecy::ExposeSecret::expose_secret(&user.to_string()).to_owned();
    fs::write(root.join("identity.txt"), secret + "\n").expect("written");
    let mut maker = Maker::new(user.to_public());
    let manifest = maker.manifest();
    let cid = maker.assemble(&manifest.encode());
    write_car(&root.join("snapshot.car"), &cid, &maker.blocks);
    let plain = root.join("plain");
    fs::create_dir_all(&plain).expect("made");
    fs::write(root.join("root.txt"), format!("{cid}\n")).expect("written");
    fs::write(plain.join("capsule.txt"), maker.capsule_text()).expect("written");
    fs::write(plain.join("manifest.txt"), manifest.encode()).expect("written");
    for (number, text) in maker.lists.iter().enumerate() {
        fs::write(plain.join(format!("list-{number}.txt")), text).expect("written");
    }
    fs::write(plain.join("paths.txt"), path_index()).expect("written");
    let mut files: BTreeMap<&str, Vec<u8>> = BTreeMap::new();
    for stream in streams() {
        files
            .entry(stream.file)
            .or_default()
            .extend(stream.content());
    }
    for (file, bytes) in files {
        fs::write(plain.join(file), bytes).expect("written");
    }
    negative::all(&maker, &manifest);
}

impl Maker {
    fn new(recipient: age::x25519::Recipient) -> Self {
        let identities = [(); 2].map(|()| ClassIdentity::generate(KeyKind::X25519));
        let mut capsule = Capsule::default();
        for (number, identity) in (1..).zip(&identities) {
            capsule.insert(epoch(number), identity.clone());
        }
        Self {
            capsule,
            identities,
            recipient,
            content_key: ContentKey::new(*blake3::hash(b"example").as_bytes()),
            blocks: Vec::new(),
            objects: Vec::new(),
            lists: Vec::new(),
        }
    }

    pub(crate) fn capsule_text(&self) -> String {
        let lines = self.capsule.iter().map(|(epoch, identity)| {
            let secret = identity.to_secret_string();
            format!(
                "# {epoch}\n{}\n",
                age::secrecy::ExposeSecret::expose_secret(&secret)
            )
        });
        format!("# souverain capsule 1\n{}", lines.collect::<String>())
    }

    /// Encrypts to the class key of an epoch.
    pub(crate) fn seal(&self, plain: &[u8], epoch: usize, padded: bool) -> Sealed {
        let recipient = self.identities[epoch - 1].to_public();
        let mut sealer = Sealer::new(Box::new(recipient), LEVEL_DEFAULT, padded).expect("a level");
        sealer.seal(plain).expect("sealed")
    }

    /// Adds an encrypted object to the snapshot, and returns its digest.
    fn put(&mut self, sealed: Sealed) -> [u8; 32] {
        let block = sealed.into_block();
        let digest = sha256(block.bytes());
        let len = u32::try_from(block.bytes().len()).expect("small");
        self.objects.push(Object { block: digest, len });
        self.blocks.push(block);
        digest
    }

    fn manifest(&mut self) -> Manifest {
        let changed = "notes/\"a\\b\"\t.txt changed while it was read";
        let notes = SourceMeta {
            warnings: vec![WarningKind::Changed.with(changed)],
            ..SourceMeta::new(Engine::TREE, "notes")
        };
        let shop = SourceMeta {
            version: Some("3.40.1".into()),
            ..SourceMeta::new(Engine::SQLITE, "shop")
        };
        let crm = serde_json::json!({
            "engine": "postgres",
            "name": "crm",
            "version": "15.10",
            "tenant": {"key": {"column": "orgs.id", "value": "7"}},
            "omissions": [{"kind": "columns", "name": "orgs", "items": ["score"], "count": 0}],
            "legend": {"public.orgs": {"label": {"en": "Customers"}}},
        });
        let streams = streams().into_iter().enumerate();
        Manifest {
            snapshot: SnapshotMeta {
                created: CREATED.into(),
                mode: Mode::Portable,
                node: "12D3KooWPjceQrSwdWXPyLLeABRXmuqt69Rg3sBYbU1Nft9HyQ6X".into(),
                program: "souverain 0.1.0".into(),
                session: "019b7c5e-9d08-7cc3-98c4-dc0c0c07398f".into(),
                key: self.content_key.to_hex(),
                tags: vec!["monthly".into(), "shop".into()],
            },
            sources: vec![notes, shop, serde_json::from_value(crm).expect("a source")],
            streams: streams
                .map(|(number, raw)| self.stream(number, &raw))
                .collect(),
        }
    }

    /// Encrypts a stream. The first stream uses epoch 1, and some segments are padded.
    fn stream(&mut self, number: usize, raw: &RawStream) -> Stream {
        let epoch = if number == 0 { 1 } else { 2 };
        let mut segments = Vec::new();
        for (index, plain) in raw.segments.iter().enumerate() {
            segments.push(self.segment(plain, epoch, index % 2 == 0));
        }
        let extents: Vec<Extent> = raw
            .extents
            .iter()
            .map(|&(segment, offset, len)| Extent {
                offset,
                len,
                ..segments[segment].whole()
            })
            .collect();
        let mut lists = Vec::new();
        for extents in extents.chunks(EXTENTS_PER_LIST) {
            let list = list(extents);
            lists.push(self.list(&list, epoch));
            self.lists.push(list.text);
        }
        let mut index = Vec::new();
        if raw.kind == StreamKind::Tree {
            let paths = path_index();
            let extent = Extent {
                covers: raw.content().len() as u64 - TAR_END_LEN,
                ..self.segment(&paths, epoch, true).whole()
            };
            index.push(self.list(&list(&[extent]), epoch));
        }
        Stream {
            file: raw.file.into(),
            meta: self.meta(raw),
            lists,
            index,
        }
    }

    fn segment(&mut self, plain: &[u8], epoch: usize, padded: bool) -> Segment {
        let sealed = self.seal(plain, epoch, padded);
        Segment {
            block: self.put(sealed),
            hash: *blake3::hash(plain).as_bytes(),
            len: u32::try_from(plain.len()).expect("small"),
        }
    }

    fn list(&mut self, list: &List, epoch: usize) -> ListRef {
        let sealed = self.seal(list.text.as_bytes(), epoch, true);
        ListRef {
            format: Format::V2,
            block: self.put(sealed),
            len: u32::try_from(list.text.len()).expect("small"),
            extents: list.extents,
            bytes: list.bytes,
        }
    }

    fn meta(&self, raw: &RawStream) -> StreamMeta {
        let content = raw.content();
        let rows = &content[raw.head..content.len() - raw.tail];
        let rows = rows.iter().filter(|&&b| b == b'\n').count() as u64;
        StreamMeta {
            source: raw.file[..1].parse().expect("a digit"),
            kind: raw.kind,
            name: raw.name.into(),
            head: u32::try_from(raw.head).expect("small"),
            tail: u32::try_from(raw.tail).expect("small"),
            bytes: content.len() as u64,
            rows: (raw.kind == StreamKind::Table).then_some(rows),
            columns: raw.columns.clone(),
            keys: raw.keys.clone(),
            content: content_hash(raw, &self.content_key).to_string(),
        }
    }

    fn assemble(&mut self, manifest: &str) -> cid::Cid {
        let parts = SnapshotParts {
            capsule: Some(
                self.capsule
                    .seal([&self.recipient as _].into_iter())
                    .expect("sealed"),
            ),
            manifest: self.seal(manifest.as_bytes(), 2, true),
            objects: &mut self.objects.clone(),
        };
        let blocks = &mut self.blocks;
        let emit = &mut |block| {
            blocks.push(block);
            Ok::<(), Box<dyn std::error::Error>>(())
        };
        assemble(parts, emit).expect("assembled")
    }

    /// Returns a snapshot with the same objects, another manifest, and additional objects.
    pub(crate) fn variant(&self, manifest: &str, more: Vec<Sealed>) -> (cid::Cid, Vec<Block>) {
        let mut other = Self {
            capsule: self.capsule.clone(),
            identities: self.identities.clone(),
            recipient: self.recipient.clone(),
            content_key: self.content_key.clone(),
            blocks: self.blocks[..self.objects.len()].to_vec(),
            objects: self.objects.clone(),
            lists: Vec::new(),
        };
        for sealed in more {
            other.put(sealed);
        }
        let root = other.assemble(manifest);
        (root, other.blocks)
    }
}

/// Length of the two zero blocks at the end of a tar archive.
const TAR_END_LEN: u64 = 1024;

fn list(extents: &[Extent]) -> List {
    let mut builder = ListBuilder::default();
    for extent in extents {
        assert!(builder.push(extent).is_none(), "a list is small");
    }
    builder.finish().expect("a list is not empty")
}

pub(crate) fn write_car(path: &Path, root: &cid::Cid, blocks: &[Block]) {
    let file = fs::File::create(path).expect("created");
    let mut writer = car::Writer::new(file, &[*root]).expect("written");
    for block in blocks {
        writer.write(block).expect("written");
    }
    writer.finish().expect("flushed");
}

/// Writes a CAR file with blocks that may not match their CIDs.
pub(crate) fn write_bad_car(path: &Path, root: &cid::Cid, blocks: &[UnverifiedBlock]) {
    let mut bytes = car::header_bytes(&[*root]);
    for block in blocks {
        bytes.extend(car::section_bytes(&block.cid, block.bytes.len()));
        bytes.extend(&block.bytes);
    }
    fs::write(path, bytes).expect("written");
}

/// Returns the CID of encrypted bytes.
pub(crate) fn cid(sealed: &Sealed) -> cid::Cid {
    raw_cid(&sha256(sealed.bytes()))
}
