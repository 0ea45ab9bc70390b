//! Shows tables as CSV files, without the persons who are erased by now.
//!
//! Many programs trust the size of a file, so the first look at a table converts all of it. Each change of the erasures begins a
//! new generation, in which all tables have new inodes. The kernel thus cannot answer with rows or sizes from before.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use cid::Cid;
use connectors::{PLANNER, plain::TableTarget};
use fuser::Errno;
use persons::ErasureList;
use snapshot::{
    home::Home,
    import::{self, Selection},
    open::OpenSnapshot,
    progress::Progress,
    seeking::{Cache, lock},
    target::{ImportOptions, TableFormat},
};

use super::{
    home::brief_session,
    node::Failure,
    snapshots::Snapshots,
    spool::{Spool, SpoolWriter},
};
use crate::{Error, Reporter, Session, erasures::ErasureOptions, text::Printable};

/// Maximum time between an erasure and the end of reads from tables that were open before.
const ERASURES_TTL: Duration = Duration::from_secs(1);
/// Maximum number of converted tables that are kept, besides the open ones.
const SPOOLS_MAX: u64 = 4;
/// Maximum number of tables whose sizes are kept.
const SIZES_MAX: u64 = 16 << 10;
/// Size in bytes from which the conversion of a table needs the memory of the cached files.
const LARGE_SIZE_MIN: u64 = 4 << 20;
const STALE: Failure = Failure::Code(Errno::ESTALE);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Table {
    pub(super) root: Cid,
    pub(super) stream: usize,
    pub(super) generation: u64,
}

pub(super) struct Tables {
    /// Home whose erasures apply.
    home: Option<PathBuf>,
    generation: Mutex<Generation>,
    /// Last snapshot with applied erasures, by root, source and generation.
    erased: Cache<(Cid, u32, u64), OpenSnapshot>,
    /// Limits the memory to that of one conversion.
    converting: Mutex<()>,
    sizes: Cache<Table, u64>,
    spools: Cache<Table, Spool>,
    progress: Progress,
    reporter: Reporter,
}

#[derive(Default)]
struct Generation {
    number: u64,
    erasures: Option<ErasureList>,
    checked: Option<Instant>,
}

impl Tables {
    pub(super) fn new(session: &Session, erasures: &ErasureOptions) -> Result<Self, Error> {
        let follows_home =
            !erasures.ignore_erasures && brief_session(session).open_home_if_any()?.is_some();
        Ok(Self {
            home: follows_home.then(|| session.home()).transpose()?,
            generation: Mutex::default(),
            erased: Cache::new(1),
            converting: Mutex::default(),
            sizes: Cache::new(SIZES_MAX),
            spools: Cache::new(SPOOLS_MAX),
            progress: session.progress.uncounted(),
            reporter: session.reporter.clone(),
        })
    }

    /// Reads the erasures of the home, and returns the current generation.
    pub(super) fn generation(&self) -> Result<u64, Error> {
        self.generation_within(Duration::ZERO)
    }

    /// Fails if a person was erased since the table was looked up.
    pub(super) fn check(&self, table: Table) -> Result<(), Failure> {
        match self.generation_within(ERASURES_TTL)? == table.generation {
            true => Ok(()),
            false => Err(STALE),
        }
    }

    pub(super) fn size(&self, snapshots: &Snapshots, table: Table) -> Result<u64, Failure> {
        self.check(table)?;
        let size = self.sizes.load(table, 1, || {
            let spool = self.convert(snapshots, table)?;
            let size = spool.len();
            // Without room for the content, only `open` fails.
            let _ = self.spools.load(table, 1, || spool.if_complete());
            Ok::<_, Error>(size)
        });
        Ok(*size?)
    }

    pub(super) fn open(&self, snapshots: &Snapshots, table: Table) -> Result<Arc<Spool>, Failure> {
        let size = self.size(snapshots, table)?;
        let convert = || self.convert(snapshots, table)?.if_complete();
        let spool = self.spools.load(table, 1, convert)?;
        if spool.len() != size {
            // A list of `--erasures` has changed. The kernel looks up the table again.
            lock(&self.generation).number += 1;
            return Err(STALE);
        }
        Ok(spool)
    }

    /// Drops all rows, except those of open files.
    pub(super) fn clear(&self) {
        self.erased.clear();
        self.spools.clear();
    }

    fn generation_within(&self, age: Duration) -> Result<u64, Error> {
        let mut generation = lock(&self.generation);
        if let Some(home) = &self.home
            && generation.checked.is_none_or(|time| time.elapsed() >= age)
        {
            let erasures = ErasureList::of_home(&Home::open(home)?)?;
            if erasures != generation.erasures {
                generation.number += 1;
                generation.erasures = erasures;
                self.clear();
            }
            generation.checked = Some(Instant::now());
        }
        Ok(generation.number)
    }

    fn convert(&self, snapshots: &Snapshots, table: Table) -> Result<Spool, Error> {
        let _converting = lock(&self.converting);
        let opened = snapshots.open(table.root)?.seekable.clone();
        let manifest = &opened.snapshot.manifest;
        let meta = &manifest.streams[table.stream].meta;
        if meta.bytes >= LARGE_SIZE_MIN {
            opened.seeker.clear();
        }
        let mut selection = Selection {
            sources: vec![manifest.sources[meta.source as usize].name.clone()],
            ..Selection::default()
        };
        let key = (table.root, meta.source, table.generation);
        let snapshot = self.erased.load(key, 1, || {
            let (opened, source) = (opened.clone(), selection.clone());
            (snapshots.origin).call(move |origin| origin.erase(&opened, &source))
        })?;
        selection.streams.push(meta.name.clone());
        let writer = SpoolWriter::default();
        let target = TableTarget::new(writer.clone(), "the mount", TableFormat::Csv);
        let reports = import::import(
            &*opened.blocks,
            &snapshot,
            &PLANNER.select(&snapshot, &selection)?,
            vec![Box::new(target)],
            ImportOptions::default(),
            &self.progress,
        )?;
        for caution in reports.iter().flat_map(|report| &report.cautions) {
            self.reporter.caution("plain-format", Printable(caution))?;
        }
        Ok(writer.finish())
    }
}
