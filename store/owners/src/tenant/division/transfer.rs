//! Hands a division to another process of the same release: first all that tenants have in common, and then single shares.
//!
//! The receiver decides nothing anew, and reads no database.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    io,
    path::PathBuf,
    sync::OnceLock,
};

use protocol::manifest::{Column, Engine, SourceMeta, TableKeys};
use serde::{Deserialize, Serialize};
use tables::{
    database::Description,
    rows::{RowSyntax, TableDescription},
    schema::Schema,
};

use super::{
    Division, EachTenant, RowKeys,
    cache::Cache,
    frames::{FrameReader, FrameWriter, invalid},
    spool::Block,
};
use crate::{
    PrivacyError,
    subset::{Request, settled::Undisputed},
    tenant::analysis::Analysis,
};

#[derive(Serialize, Deserialize)]
struct Head {
    identity: Vec<u8>,
    source: SourceMeta,
    before: String,
    after: String,
    tables: Vec<(String, Vec<Column>, TableKeys)>,
    has_large_objects: bool,
    collation: Option<String>,
    files: Vec<PathBuf>,
    ids: Vec<String>,
    is_whole: bool,
}

/// Share of one tenant on its way.
#[derive(Serialize, Deserialize)]
pub(super) struct Portion {
    position: usize,
    id: String,
    pub(super) undisputed: Option<Undisputed>,
    pub(super) row_keys: BTreeMap<String, RowKeys>,
    #[serde(skip)]
    pub(super) blocks: Vec<(usize, Block)>,
}

/// Blocks by the number of their table or large object.
type Groups = BTreeMap<usize, Vec<Block>>;

impl Division<'_> {
    #[must_use]
    pub fn description(&self) -> &Description {
        &self.cache.description
    }

    #[must_use]
    pub fn request(&self) -> &Request {
        &self.request
    }

    /// Returns true if each tenant has a schema. A selection can then need a table that only the sender can still read.
    #[must_use]
    pub fn has_schemas(&self) -> bool {
        self.shares.is_none()
    }

    /// Returns the bytes of rows and large objects that [`Division::send`] writes.
    #[must_use]
    pub fn common_len(&self) -> u64 {
        len(&self.common_tables()) + len(&self.large_objects())
    }

    /// Returns the bytes of rows that [`Division::send_share`] writes.
    #[must_use]
    pub fn share_len(&self, position: usize) -> u64 {
        len(&self.own_tables(position))
    }

    pub fn send(&self, frames: &mut dyn FrameWriter) -> io::Result<()> {
        let database = self.cache.description.clone();
        frames.write_value(&Head {
            identity: database.identity,
            source: database.source,
            before: database.before,
            after: database.after,
            tables: database
                .tables
                .into_iter()
                .map(|one| (one.name, one.columns, one.keys))
                .collect(),
            has_large_objects: database.has_large_objects,
            collation: database.collation,
            files: self.cache.files.clone(),
            ids: self.ids.clone(),
            is_whole: self.is_whole,
        })?;
        frames.write_value(&self.shares)?;
        frames.write_value(&self.strays)?;
        self.send_blocks(&self.common_tables(), frames)?;
        self.send_blocks(&self.large_objects(), frames)
    }

    /// Reads what [`Division::send`] has written. `request` must equal that of the sender, who also gives all common warnings.
    pub fn receive(
        frames: &mut dyn FrameReader,
        request: Request,
        each: &EachTenant,
        syntax_of: fn(&Engine) -> Option<RowSyntax>,
    ) -> Result<Self, PrivacyError> {
        let head: Head = frames.read_value()?;
        let syntax =
            syntax_of(&head.source.engine).ok_or_else(|| invalid("the engine is unknown"))?;
        let table = |(name, columns, keys)| TableDescription {
            name,
            columns,
            keys,
        };
        let description = Description {
            identity: head.identity,
            source: head.source,
            syntax: syntax.for_schema(head.before.as_bytes()),
            before: head.before,
            after: head.after,
            tables: head.tables.into_iter().map(table).collect(),
            has_large_objects: head.has_large_objects,
            collation: head.collation,
            renaming_hint: None,
        };
        let mut division = Self {
            analysis: Analysis::new(Schema::read(&description)?, &request.map)?,
            cache: Cache::without_database(description, head.files)?,
            request,
            each: each.clone(),
            is_wanted: vec![false; head.ids.len()],
            received: head.ids.iter().map(|_| OnceLock::new()).collect(),
            ids: head.ids,
            is_whole: head.is_whole,
            shares: frames.read_value()?,
            strays: frames.read_value()?,
            private_tables: BTreeMap::new(),
            key_sums: HashMap::new(),
            exportable: Vec::new(),
            warnings: Vec::new(),
            cautions: Vec::new(),
        };
        division.receive_tables(frames)?;
        let objects = division.receive_blocks(frames)?.into_iter();
        division.cache.large_objects = objects.map(|(id, blocks)| (id as u32, blocks)).collect();
        Ok(division)
    }

    pub fn send_share(&self, position: usize, frames: &mut dyn FrameWriter) -> io::Result<()> {
        assert!(self.is_wanted[position], "the rows of the tenant were read");
        frames.write_value(&Portion {
            position,
            id: self.ids[position].clone(),
            undisputed: self
                .shares
                .as_ref()
                .and_then(|shares| shares.undisputed(position)),
            row_keys: self.row_keys(position),
            blocks: Vec::new(),
        })?;
        self.send_blocks(&self.own_tables(position), frames)
    }

    /// Makes a tenant selectable. Fails unless the next share is the one of this position and this id.
    pub fn receive_share(
        &self,
        position: usize,
        id: &str,
        frames: &mut dyn FrameReader,
    ) -> io::Result<()> {
        let mut portion: Portion = frames.read_value()?;
        let slot = self
            .received
            .get(position)
            .filter(|_| {
                portion.position == position && portion.id == id && self.ids[position] == id
            })
            .ok_or_else(|| invalid("the share is that of another tenant"))?;
        if self.has_schemas() {
            self.receive_tables(frames)?;
        } else {
            for (table, blocks) in self.receive_blocks(frames)? {
                portion
                    .blocks
                    .extend(blocks.into_iter().map(|block| (table, block)));
            }
        }
        slot.set(Box::new(portion))
            .map_err(|_| invalid("the share has come twice"))
    }

    pub(super) fn portion(&self, position: usize) -> Option<&Portion> {
        self.received.get(position)?.get().map(Box::as_ref)
    }

    fn common_tables(&self) -> Groups {
        let private = BTreeSet::from_iter(self.private_tables.values().flatten().copied());
        let is_common = |table: &usize| {
            !private.contains(table)
                && self
                    .shares
                    .as_ref()
                    .is_none_or(|shares| !shares.is_divided[*table])
        };
        self.loaded((0..self.cache.tables.len()).filter(is_common))
    }

    fn own_tables(&self, position: usize) -> Groups {
        let Some(shares) = &self.shares else {
            return self.loaded(
                self.private_tables
                    .get(&self.ids[position])
                    .into_iter()
                    .flatten()
                    .copied(),
            );
        };
        let mut groups = Groups::new();
        for &(table, block) in shares.excerpt(position).blocks {
            groups.entry(table).or_default().push(block);
        }
        groups
    }

    fn loaded(&self, tables: impl Iterator<Item = usize>) -> Groups {
        tables
            .filter_map(|table| Some((table, self.cache.tables[table].get()?.clone())))
            .collect()
    }

    fn large_objects(&self) -> Groups {
        let objects = self.cache.large_objects.iter();
        objects
            .map(|(id, blocks)| (*id as usize, blocks.clone()))
            .collect()
    }

    fn send_blocks(&self, groups: &Groups, frames: &mut dyn FrameWriter) -> io::Result<()> {
        frames.write_value(&Vec::from_iter(
            groups
                .iter()
                .map(|(number, blocks)| (*number, blocks.len())),
        ))?;
        let mut buffer = Vec::new();
        for &block in groups.values().flatten() {
            frames.write_frame(self.cache.spool.open(block, &mut buffer)?)?;
        }
        Ok(())
    }

    fn receive_blocks(&self, frames: &mut dyn FrameReader) -> io::Result<Groups> {
        let mut groups = Groups::new();
        for (number, count) in frames.read_value::<Vec<(usize, usize)>>()? {
            let blocks = groups.entry(number).or_default();
            for _ in 0..count {
                blocks.push(self.cache.spool.adopt(frames.read_frame()?)?);
            }
        }
        Ok(groups)
    }

    fn receive_tables(&self, frames: &mut dyn FrameReader) -> io::Result<()> {
        for (table, blocks) in self.receive_blocks(frames)? {
            let stored = self
                .cache
                .tables
                .get(table)
                .and_then(|slot| slot.set(blocks).ok());
            stored.ok_or_else(|| invalid("a table is unknown, or has come twice"))?;
        }
        Ok(())
    }
}

fn len(groups: &Groups) -> u64 {
    groups
        .values()
        .flatten()
        .map(|block| block.len as u64)
        .sum()
}
