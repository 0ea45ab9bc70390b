//! Reads back a database that was converted to another engine or loaded into an existing schema, and compares its values with those of the snapshot.

use connectors::{
    conversion::{Conversion, Loss, target_of},
    database::StoredDatabase,
    loader::Load,
};
use protocol::{
    manifest::{Stream, StreamKind},
    migration::{Converted, Migrated, Omitted},
};
use snapshot::{blocks::Blocks, import::PlannedSource, open::OpenSnapshot, progress::Progress};

use super::{MigrateError, read_back::expected_content};
use crate::{Error, restore::Settings};

/// Returns all streams of the sources that go to another engine or into an existing schema. A conversion can need tables that it does not restore.
pub(super) fn needed_streams<'s>(
    snapshot: &'s OpenSnapshot,
    planned: &[PlannedSource<'_>],
    settings: &Settings,
) -> Vec<&'s Stream> {
    let may_load = settings.merge || settings.replace.data_only;
    let converted = planned
        .iter()
        .filter(|part| target_of(part).is_some() || (may_load && !part.placement().is_tree));
    let sources = Vec::from_iter(converted.filter_map(source_index));
    let streams = snapshot.manifest.streams.iter();
    Vec::from_iter(streams.filter(|stream| sources.contains(&(stream.meta.source as usize))))
}

/// Returns the SQL of a source, which is not compared, and the values of each table in the snapshot and in the target.
pub(super) fn read_back(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
    conversion: &Conversion,
    progress: &Progress,
) -> Result<Vec<Migrated>, MigrateError> {
    let index = source_index(part).expect("a converted source has streams");
    let mut source = StoredDatabase::open(blocks, snapshot, index, progress)?;
    let mut target = connectors::open_database(&part.target)?;
    let written = conversion.written.tables.iter();
    target.adopt_names(&Vec::from_iter(
        written.map(|table| table.description.name.clone()),
    ))?;
    let engine = target.description().source.engine.clone();
    let (key, tables) = (snapshot.manifest.content_key(), &conversion.schema.tables);
    let converted = |table: Option<&String>, is_own: &dyn Fn(&Loss) -> bool| {
        let losses = conversion.losses.iter().filter(|loss| is_own(loss));
        let mut lost = Vec::from_iter(losses.map(|loss| loss.column.clone()));
        lost.dedup();
        Some(Converted {
            engine: engine.clone(),
            table: table.cloned(),
            lost,
        })
    };
    let mut migrated = Vec::new();
    for stream in (part.streams.iter()).filter(|stream| stream.meta.kind != StreamKind::Table) {
        let is_own = |loss: &Loss| {
            stream.meta.kind == StreamKind::Before
                && tables.iter().all(|table| table.source_name != loss.table)
        };
        migrated.push(Migrated {
            source: part.source.name.clone(),
            kind: stream.meta.kind,
            name: stream.meta.name.clone(),
            snapshot: expected_content(blocks, snapshot, stream, progress)?,
            erased: snapshot.erased_rows(stream),
            restored: None,
            converted: converted(None, &is_own),
        });
    }
    let streams = snapshot.manifest.streams.iter().filter(|stream| {
        stream.meta.source as usize == index && stream.meta.kind == StreamKind::Table
    });
    let erased = Vec::from_iter(streams.map(|stream| snapshot.erased_rows(stream)));
    for (at, (table, written)) in tables.iter().zip(&conversion.written.tables).enumerate() {
        migrated.push(Migrated {
            source: part.source.name.clone(),
            kind: StreamKind::Table,
            name: table.source_name.clone(),
            snapshot: conversion.source_content(&mut source, at, &key)?,
            erased: table.parts.iter().map(|part| erased[part.table]).sum(),
            restored: Some(conversion.target_content(&mut *target, at, &key)?),
            converted: converted(Some(&written.description.name), &|loss| {
                loss.table == table.source_name
            }),
        });
    }
    migrated.sort_by_key(|stream| stream.kind == StreamKind::After);
    Ok(migrated)
}

/// Returns the values of each loaded table in the snapshot and in the target. Adds the SQL and the other tables to `omitted`.
pub(super) fn read_back_load(
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
    load: &Load,
    progress: &Progress,
    omitted: &mut Vec<Omitted>,
) -> Result<Vec<Migrated>, Error> {
    let index = source_index(part).expect("a loaded source has streams");
    let mut source = StoredDatabase::open(blocks, snapshot, index, progress)?;
    let tables = Vec::from_iter(snapshot.manifest.streams.iter().filter(|stream| {
        stream.meta.source as usize == index && stream.meta.kind == StreamKind::Table
    }));
    let mut others = part.streams.clone();
    let mut migrated = Vec::new();
    for table in load.compare(&mut source, &snapshot.manifest.content_key())? {
        others.retain(|stream| {
            !table
                .streams
                .iter()
                .any(|&at| std::ptr::eq(tables[at], *stream))
        });
        let losses = load.losses.iter().filter(|loss| loss.table == table.table);
        let mut lost = Vec::from_iter(losses.map(|loss| loss.column.clone()));
        lost.dedup();
        migrated.push(Migrated {
            source: part.source.name.clone(),
            kind: StreamKind::Table,
            name: table.table,
            snapshot: table.source,
            erased: table
                .streams
                .iter()
                .map(|&at| snapshot.erased_rows(tables[at]))
                .sum(),
            restored: Some(table.target),
            converted: Some(Converted {
                engine: load.engine(),
                table: Some(table.name),
                lost,
            }),
        });
    }
    omitted.extend(others.into_iter().map(|stream| Omitted {
        source: part.source.name.clone(),
        kind: stream.meta.kind,
        name: stream.meta.name.clone(),
    }));
    Ok(migrated)
}

fn source_index(part: &PlannedSource<'_>) -> Option<usize> {
    Some(part.streams.first()?.meta.source as usize)
}
