//! Decrypts the manifest of a snapshot: its sources and streams.

use cid::Cid;
use protocol::manifest::{Engine, Manifest};
use snapshot::catalog;

use crate::{
    Error, Session,
    input::{KeyOptions, SnapshotInput},
    place::PlaceOptions,
    text::SourceLabels,
};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Snapshot (see `souverain list --help`), or a CAR file
    #[arg(value_name = "CID|FILE.car")]
    pub input: SnapshotInput,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub place: PlaceOptions,
}

impl Options {
    pub fn new(input: SnapshotInput) -> Self {
        Self {
            input,
            keys: KeyOptions::default(),
            place: PlaceOptions::default(),
        }
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Report {
    pub root: Cid,
    pub manifest: Manifest,
    /// Names that tell the sources apart, if this home lists the snapshot.
    pub labels: Vec<String>,
}

pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    let Options { input, keys, place } = options;
    place.with_snapshot(session, input, keys, "show", |blocks, snapshot| {
        let (root, manifest) = (snapshot.root, snapshot.manifest);
        let mut labels = Vec::new();
        if let Some(store) = blocks.store()
            && let Some(record) = catalog::snapshot(store, &root)?
        {
            labels = SourceLabels::read(store)?.of(&record);
        }
        Ok(Report {
            root,
            manifest,
            labels,
        })
    })
}

/// Returns the name of an engine for people. An engine of a later version keeps the name that the manifest has.
pub fn engine_title(engine: &Engine) -> String {
    match connectors::of(engine) {
        Ok(connector) => connector.about().title.to_owned(),
        Err(_) => engine.to_string(),
    }
}
