//! Describes a conversion before it runs.

use connectors::{
    conversion::{AppliedCast, Change, Conversion, Loss, Proposal, Retyped},
    loader::{Load, LoadedTable},
};
use serde::Serialize;
use snapshot::import::PlannedSource;
use tables::convert::{LeftOut, Renamed};

use crate::text::Printable;

/// The result that a restore into another engine, or into existing tables, would have.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ConversionReport {
    pub source: String,
    pub tables: Vec<ConvertedTable>,
    /// Complete only in a dry run, and if a loss is allowed. Otherwise the restore itself finds the others, and fails.
    pub losses: Vec<Loss>,
    pub retyped: Vec<Retyped>,
    pub renamed: Vec<Renamed>,
    pub left_out: Vec<LeftOut>,
    /// Those of `left_out` that need `--allow-loss rules`.
    pub lost_rules: Vec<LeftOut>,
    pub casts: Vec<AppliedCast>,
    pub proposals: Vec<Proposal>,
    pub changes: Vec<Change>,
    /// Existing tables that get rows.
    pub loaded: Vec<LoadedTable>,
    /// Rows that an existing table cannot take, whatever the options are.
    pub refusals: Vec<Loss>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ConvertedTable {
    /// Name in the snapshot.
    pub table: String,
    /// Name in the target.
    pub name: String,
    pub columns: Vec<ConvertedColumn>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ConvertedColumn {
    pub name: String,
    /// Type in the SQL of the target.
    #[serde(rename = "type")]
    pub native_type: String,
}

impl ConversionReport {
    pub(super) fn new(part: &PlannedSource<'_>, conversion: &Conversion) -> Self {
        let written = &conversion.written;
        let tables = conversion.schema.tables.iter().zip(&written.tables);
        let tables = tables.map(|(table, written)| {
            let columns = written.description.columns.iter().skip(written.padding);
            ConvertedTable {
                table: table.source_name.clone(),
                name: written.description.name.clone(),
                columns: Vec::from_iter(columns.map(|column| ConvertedColumn {
                    name: column.name.clone(),
                    native_type: column.native_type.clone(),
                })),
            }
        });
        Self {
            source: part.source.name.clone(),
            tables: tables.collect(),
            losses: conversion.losses.clone(),
            retyped: conversion.retyped.clone(),
            renamed: written.renamed.clone(),
            left_out: written.left_out.clone(),
            casts: conversion.casts.clone(),
            proposals: conversion.proposals.clone(),
            changes: conversion.changes.clone(),
            ..Self::default()
        }
    }

    pub(super) fn of_load(part: &PlannedSource<'_>, load: &Load) -> Self {
        Self {
            source: part.source.name.clone(),
            losses: load.losses.clone(),
            casts: load.casts.clone(),
            loaded: load.tables(),
            refusals: load.refusals.clone(),
            ..Self::default()
        }
    }

    /// Returns the options for a shell without which the restore is refused, if there are any.
    pub fn missing_options(&self) -> Option<String> {
        let losses: Vec<_> = self.losses.iter().filter(|loss| !loss.allowed).collect();
        options_for(&losses, &self.lost_rules)
    }
}

/// Returns the options for a shell that allow some losses, unless there are none.
pub(super) fn options_for(losses: &[&Loss], rules: &[LeftOut]) -> Option<String> {
    let option = |loss: &&Loss| {
        let name = loss.name();
        let is_plain = name
            .chars()
            .all(|c| c.is_alphanumeric() || "._".contains(c));
        match is_plain {
            true => format!("--allow-loss {name}"),
            false => format!("--allow-loss='{}'", Printable(&name.replace('\'', "'\\''"))),
        }
    };
    let mut options = Vec::from_iter(losses.iter().map(option));
    options.dedup();
    if !rules.is_empty() {
        options.push(format!("--allow-loss {}", super::losses::RULES));
    }
    (!options.is_empty()).then(|| options.join(" "))
}
