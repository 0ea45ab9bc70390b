//! Reads each table of a database once, and serves all later passes from a spool.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::ControlFlow,
    path::PathBuf,
    sync::{Mutex, OnceLock, PoisonError},
};

use snapshot::{progress::Progress, source::SourceError};
use tables::database::{Database, Description, LineVisitor, Scan, VersionScan};
use xxhash_rust::xxh3::xxh3_64;

use super::spool::{BLOCK_LEN_MAX, Block, Spool};
use crate::{PrivacyError, input::Input};

pub(super) struct Cache<'a> {
    pub(super) description: Description,
    pub(super) files: Vec<PathBuf>,
    /// `None` once its transaction has ended.
    database: Mutex<Option<Box<dyn Database + 'a>>>,
    pub(super) spool: Spool,
    pub(super) tables: Vec<OnceLock<Vec<Block>>>,
    /// Version of each row by table, if the cache keeps them.
    versions: Option<Vec<OnceLock<Vec<u64>>>>,
    /// Statements of each large object.
    pub(super) large_objects: BTreeMap<u32, Vec<Block>>,
}

/// Rows of one tenant in the tables that were divided.
#[derive(Clone, Copy)]
pub(super) struct Excerpt<'c> {
    pub(super) is_divided: &'c [bool],
    /// Blocks with their tables, in the order of both.
    pub(super) blocks: &'c [(usize, Block)],
}

/// A cache as a database.
struct View<'c, 'a> {
    cache: &'c Cache<'a>,
    excerpt: Option<Excerpt<'c>>,
    large_objects: Option<BTreeSet<u32>>,
}

impl<'a> Cache<'a> {
    pub(super) fn new(database: Box<dyn Database + 'a>) -> Result<Self, PrivacyError> {
        let mut cache = Self::without_database(database.description().clone(), database.files())?;
        cache.database = Mutex::new(Some(database));
        Ok(cache)
    }

    pub(super) fn without_database(
        description: Description,
        files: Vec<PathBuf>,
    ) -> Result<Self, PrivacyError> {
        Ok(Self {
            tables: vec![OnceLock::new(); description.tables.len()],
            description,
            files,
            database: Mutex::new(None),
            spool: Spool::new()?,
            versions: None,
            large_objects: BTreeMap::new(),
        })
    }

    /// Makes the cache read each row with its version.
    pub(super) fn keep_versions(&mut self) {
        self.versions = Some(vec![OnceLock::new(); self.tables.len()]);
    }

    /// Returns the versions of the rows of each table. A table that was not read has none.
    pub(super) fn take_versions(&mut self) -> Vec<Vec<u64>> {
        let tables = self.versions.take().into_iter().flatten();
        tables
            .map(|table| table.into_inner().unwrap_or_default())
            .collect()
    }

    pub(super) fn input<'c>(
        &'c self,
        excerpt: Option<Excerpt<'c>>,
        progress: &Progress,
    ) -> Input<'c> {
        let view = View {
            cache: self,
            excerpt,
            large_objects: None,
        };
        Input::new(Box::new(view), progress)
    }

    /// Returns the blocks of a table, and reads it if no pass has done so.
    pub(super) fn load(&self, table: usize, progress: &Progress) -> Result<&[Block], PrivacyError> {
        if self.tables[table].get().is_none() {
            (self.input(None, progress)).lines(Scan::all(table), |_, _| Ok(()))?;
        }
        Ok(self.tables[table]
            .get()
            .expect("a whole pass stores its table"))
    }

    /// Reads all large objects, or at least those with the given ids.
    pub(super) fn load_large_objects(
        &mut self,
        ids: Option<&BTreeSet<u32>>,
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let database = (self.database.get_mut()).unwrap_or_else(PoisonError::into_inner);
        let Some(database) = database
            .as_mut()
            .filter(|_| self.description.has_large_objects)
        else {
            return Ok(());
        };
        if let Some(ids) = ids {
            database.limit_large_objects(ids);
        }
        let (mut writer, mut current) = (self.spool.writer(BLOCK_LEN_MAX), 0);
        let objects = &mut self.large_objects;
        Input::new(Box::new(&mut **database), progress).large_objects(true, |id, line| {
            if id != current {
                objects.entry(current).or_default().extend(writer.finish()?);
                current = id;
            }
            Ok(writer.push(line)?)
        })?;
        objects.entry(current).or_default().extend(writer.finish()?);
        Ok(())
    }

    /// Ends the transaction. Only the tables that were read stay readable.
    pub(super) fn close_database(&mut self) {
        self.database = Mutex::new(None);
    }

    fn read(&self, scan: Scan<'_>, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        let stored = &self.tables[scan.table];
        if stored.get().is_none() {
            let mut database = self.database.lock().unwrap_or_else(PoisonError::into_inner);
            // Another thread can have read the table in the meantime.
            if stored.get().is_none() {
                let database = database.as_mut().ok_or_else(|| {
                    let name = &self.description.tables[scan.table].name;
                    temporary(io::Error::other(format!("it lacks the table {name}")))
                })?;
                return match scan.limit {
                    Some(_) => database.read_rows(scan, visit),
                    None => self.store(&mut **database, scan.table, visit),
                };
            }
        }
        let blocks = stored.get().into_iter().flatten().copied();
        self.spool.read(blocks, visit).map_err(temporary)
    }

    /// Reads a table, and keeps it unless `visit` ends the pass.
    fn store(
        &self,
        database: &mut dyn Database,
        table: usize,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let mut writer = self.spool.writer(BLOCK_LEN_MAX);
        let (mut written, mut flow) = (Ok(()), ControlFlow::Continue(()));
        let mut keep = |line: &[u8]| {
            written = writer.push(line);
            flow = match written {
                Ok(()) => visit(line),
                Err(_) => ControlFlow::Break(()),
            };
            flow
        };
        let mut versions = Vec::new();
        if self.versions.is_some() {
            versions = read_with_versions(database, table, &mut keep)?;
        } else {
            database.read_rows(Scan::all(table), &mut keep)?;
        }
        written.map_err(temporary)?;
        if flow.is_continue() {
            let blocks = writer.finish().map_err(temporary)?;
            self.tables[table].get_or_init(|| blocks);
            if let Some(all) = &self.versions {
                all[table].get_or_init(|| versions);
            }
        }
        Ok(())
    }
}

impl Database for View<'_, '_> {
    fn description(&self) -> &Description {
        &self.cache.description
    }

    fn files(&self) -> Vec<PathBuf> {
        self.cache.files.clone()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        let excerpt = self.excerpt.filter(|found| found.is_divided[scan.table]);
        let Some(Excerpt { blocks, .. }) = excerpt else {
            return self.cache.read(scan, visit);
        };
        let rest = blocks[blocks.partition_point(|(table, _)| *table < scan.table)..].iter();
        let own = rest.map_while(|&(table, block)| (table == scan.table).then_some(block));
        self.cache.spool.read(own, visit).map_err(temporary)
    }

    fn limit_large_objects(&mut self, ids: &BTreeSet<u32>) {
        self.large_objects = Some(ids.clone());
    }

    fn read_large_objects(&mut self, visit: &mut LineVisitor<'_>) -> Result<(), SourceError> {
        let is_wanted = |id| (self.large_objects.as_ref()).is_none_or(|ids| ids.contains(id));
        let objects = (self.cache.large_objects.iter()).filter(|(id, _)| is_wanted(*id));
        let blocks = objects.flat_map(|(_, blocks)| blocks).copied();
        self.cache.spool.read(blocks, visit).map_err(temporary)
    }
}

/// Passes all rows of a table to `visit`, and returns their versions.
fn read_with_versions(
    database: &mut dyn Database,
    table: usize,
    visit: &mut LineVisitor<'_>,
) -> Result<Vec<u64>, SourceError> {
    let columns = Vec::from_iter(0..database.description().tables[table].columns.len());
    let scan = VersionScan {
        table,
        columns: &columns,
        may_merge: false,
    };
    let mut versions = Vec::new();
    let mut add = |line: &[u8], version| {
        versions.push(version);
        visit(line)
    };
    match database.read_versions(scan, &mut add) {
        Some(read) => read?,
        None => database.read_rows(Scan::all(table), &mut |line| add(line, xxh3_64(line)))?,
    }
    Ok(versions)
}

fn temporary(error: io::Error) -> SourceError {
    PrivacyError::Temporary(error).into()
}
