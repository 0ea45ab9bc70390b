//! A node without a home: a store, keys and secrets in a temporary directory. Also a data source of generated rows.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use protocol::{
    capsule::{Capsule, Epoch, Mode},
    keys::{ClassIdentity, KeyKind},
    manifest::{Engine, ListRef, SnapshotMeta, SourceMeta, StreamKind, TableKeys},
    seal::Opener,
    selection::Selection,
};
use snapshot::{
    blocks::Blocks,
    export::{Destination, ExportError, ExportOptions, ExportReport, export},
    home::ClassSecrets,
    keys::{Identities, NoPrompt, keyring::ExportKeys},
    open::{OpenSnapshot, open},
    progress::Progress,
    reading::read_list,
    source::{Source, SourceError},
    writing::{SnapshotWriter, StreamDecl, UnitWork},
};
use store::Store;
use tempfile::TempDir;

/// Source of tables, which writes rows in blocks of unusual sizes, between a head and a tail line.
#[derive(Clone, Debug)]
pub struct Rows {
    /// Name and rows of each table.
    pub tables: Vec<(String, Vec<u8>)>,
    /// If true, each table is a unit, which exports skip if it is unchanged.
    pub units: bool,
    pub selection: Selection,
}

/// First line of every table.
pub const HEAD: &[u8] = b"HEAD\n";
/// Last line of every table.
pub const TAIL: &[u8] = b"TAIL\n";

impl Rows {
    /// Creates a source whose tables are not units.
    #[must_use]
    pub fn new(tables: &[(&str, &[u8])]) -> Self {
        let owned = |(name, rows): &(&str, &[u8])| ((*name).to_owned(), rows.to_vec());
        Self {
            tables: tables.iter().map(owned).collect(),
            units: false,
            selection: Selection::default(),
        }
    }
}

impl Source for Rows {
    fn identity(&self) -> Vec<u8> {
        b"rows".to_vec()
    }

    fn selection(&self) -> Selection {
        self.selection.clone()
    }

    fn size_hint(&self) -> Option<u64> {
        None
    }

    fn read(&mut self, output: &SnapshotWriter<'_>) -> Result<SourceMeta, SourceError> {
        for (position, (name, rows)) in self.tables.iter().enumerate() {
            let mut writer = output.stream(StreamDecl {
                source: 0,
                position: u32::try_from(position).expect("few tables"),
                kind: StreamKind::Table,
                name: name.clone(),
                file: "0-rows.sql".into(),
                columns: vec![],
                keys: TableKeys::default(),
            });
            let key = *blake3::hash(rows).as_bytes();
            if self.units && matches!(writer.begin_unit(&key)?, UnitWork::Nothing) {
                writer.finish(b"")?;
                continue;
            }
            writer.head(HEAD)?;
            for burst in rows.chunks(70_001) {
                writer.write(burst)?;
            }
            if self.units {
                writer.end_unit(key)?;
            }
            writer.finish(TAIL)?;
        }
        Ok(SourceMeta {
            selection: self.selection.clone(),
            ..SourceMeta::new(Engine::SQLITE, "rows")
        })
    }
}

/// Returns `count` rows that compress badly. The same seed returns the same rows.
#[must_use]
pub fn rows(seed: u64, count: u64) -> Vec<u8> {
    let mut out = Vec::new();
    for i in 0..count {
        let noise = blake3::hash(&(seed * 1_000_003 + i).to_le_bytes());
        out.extend_from_slice(format!("{i}\t{noise}\n").as_bytes());
    }
    out
}

#[derive(Debug)]
pub struct Node {
    dir: TempDir,
    /// Keys that encrypt exports.
    pub keys: ExportKeys,
    /// Identities that decrypt them.
    pub identities: Identities,
    /// Recipient that belongs to the identities.
    pub recipient: String,
    /// Secrets for chunking and deduplication.
    pub secrets: ClassSecrets,
}

impl Default for Node {
    fn default() -> Self {
        Self::new()
    }
}

impl Node {
    /// Creates the keys and the directory.
    #[must_use]
    pub fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mine = ClassIdentity::generate(KeyKind::X25519);
        let file = dir.path().join("identity.txt");
        let secret = mine.to_secret_string();
        fs::write(&file, secrecy::ExposeSecret::expose_secret(&secret)).expect("written");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).expect("restricted");
        let epoch = Epoch {
            class: Mode::Portable.into(),
            number: 1,
        };
        let class = ClassIdentity::generate(KeyKind::X25519);
        let mut capsule = Capsule::default();
        capsule.insert(epoch, class.clone());
        let recipient = mine.to_public();
        let sealed = capsule.seal([&recipient as _].into_iter()).expect("seals");
        let keys = ExportKeys {
            epoch,
            recipient: class.to_public(),
            capsule: Some(sealed),
            reusable: vec![epoch],
            domain: epoch,
        };
        let identities = Identities::load(&[&file], None, Arc::new(NoPrompt)).expect("loads");
        let secrets = ClassSecrets {
            boundaries: [1; 32],
            chunks: [2; 32],
            fingerprints: [3; 32],
            content: [4; 32],
            private: [5; 32],
        };
        Self {
            dir,
            keys,
            identities,
            recipient: recipient.to_string(),
            secrets,
        }
    }

    /// Returns a path in the node's directory.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Returns the directory of the store.
    #[must_use]
    pub fn home(&self) -> PathBuf {
        self.path("home")
    }

    #[must_use]
    pub fn store(&self) -> Store {
        Store::open(&self.home(), "test").expect("the store opens")
    }

    /// Exports rows.
    ///
    /// # Errors
    /// Returns the errors of [`export`].
    pub fn try_export(
        &self,
        destination: Destination<'_>,
        source: Rows,
        options: &ExportOptions,
    ) -> Result<ExportReport, ExportError> {
        self.try_export_all(destination, vec![Box::new(source)], options)
    }

    /// Exports any sources.
    ///
    /// # Errors
    /// Returns the errors of [`export`].
    pub fn try_export_all(
        &self,
        destination: Destination<'_>,
        sources: Vec<Box<dyn Source>>,
        options: &ExportOptions,
    ) -> Result<ExportReport, ExportError> {
        let meta = SnapshotMeta {
            created: "2026-01-02T03:04:05Z".into(),
            mode: Mode::Portable,
            node: "node".into(),
            program: "test".into(),
            session: "session".into(),
            key: String::new(),
            tags: vec![],
        };
        let progress = Progress::default();
        export(
            sources,
            &self.keys,
            &self.secrets,
            destination,
            meta,
            options,
            &progress,
        )
    }

    /// Exports rows to a store.
    #[must_use]
    pub fn export(&self, store: &Store, source: Rows) -> ExportReport {
        self.try_export(Destination::Store(store), source, &ExportOptions::default())
            .expect("exports")
    }

    /// Opens an exported snapshot.
    #[must_use]
    pub fn open(&self, blocks: &dyn Blocks, report: &ExportReport) -> OpenSnapshot {
        let root = report.root.expect("a root");
        open(blocks, &root, &self.identities, None).expect("opens")
    }
}

/// Returns the only pack of a small store.
#[must_use]
pub fn first_pack(home: &Path) -> PathBuf {
    let mut packs = fs::read_dir(home.join("packs")).expect("packs");
    packs.next().expect("one pack").expect("an entry").path()
}

/// Returns the decrypted segments that a snapshot refers to, also the parts that it does not use.
#[must_use]
pub fn segments(store: &Store, snapshot: &OpenSnapshot) -> BTreeMap<[u8; 32], Vec<u8>> {
    let mut opener = Opener::new(&snapshot.identities).expect("opens");
    let mut found = BTreeMap::new();
    let streams = snapshot.manifest.streams.iter();
    let lists: Vec<&ListRef> = streams
        .flat_map(|s| s.lists.iter().chain(&s.index))
        .collect();
    for list in lists {
        let read = read_list(store, &mut opener, list, &Progress::default());
        for extent in read.expect("reads").expect("undamaged") {
            let segment = extent.segment;
            let block = store.get(&segment.cid()).expect("reads").expect("stored");
            let plain = opener.open(&block.bytes, segment.len as usize);
            found.insert(segment.block, plain.expect("opens"));
        }
    }
    found
}

/// Returns true if one of the segments contains a text.
#[must_use]
pub fn contains(segments: &BTreeMap<[u8; 32], Vec<u8>>, text: &[u8]) -> bool {
    let holds = |plain: &Vec<u8>| memchr::memmem::find(plain, text).is_some();
    segments.values().any(holds)
}
