//! Describes the owner of each table, for the operator.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use tables::schema::Schema;

use crate::{
    Problem,
    map::{Missing, Owner},
    model::{Model, TableKind},
    subset::{paths::Path, settled::Settled, withheld::Detail},
};

#[derive(Clone, Debug)]
pub struct Survey {
    pub tables: Vec<TableOwner>,
    pub undecided: Vec<Problem>,
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct TableOwner {
    pub name: String,
    /// `tenant`, `everybody`, `person`, `operator` or `undecided`.
    pub owner: &'static str,
    pub reason: String,
    /// Tables through which its rows belong to a tenant.
    pub parents: Vec<String>,
    /// Columns that a tenant gets, beside the keys, of the rows that it only refers to.
    pub columns: Option<Vec<String>>,
    pub withheld: Vec<String>,
    /// A tenant gets rows that are not its own.
    pub needs_look: bool,
}

impl Survey {
    pub(super) fn new(schema: &Schema, model: &Model<'_>, settled: &Settled) -> Self {
        let Settled {
            map, scope, paths, ..
        } = settled;
        let by_child = map.by_child();
        let mut tables = BTreeMap::new();
        for table in schema
            .user_tables()
            .filter(|table| !scope.is_of_other(table.index))
        {
            let at = table.index;
            let path = paths[at];
            let rule = scope.rule(at);
            let undecided = scope.undecided.iter().find(|one| one.table == at);
            let owner = rule.owner.unwrap_or(Owner::Operator);
            let owning = by_child[at]
                .iter()
                .map(|&index| &map.references[index])
                .filter(|one| settled.owns(one));
            let mut parents = BTreeSet::from_iter(
                owning
                    .clone()
                    .map(|one| one.parents[0].table)
                    .filter(|&parent| paths[parent].has_owners()),
            );
            if path.column().is_some() {
                parents = scope.columns.key.map(|key| key.0).into_iter().collect();
            }
            let all = (0..table.columns.len()).filter(|&column| !table.columns[column].is_rowid);
            let name = |column: usize| table.columns[column].name.clone();
            let lends =
                matches!(path, Path::Parent(_)) || (path.has_owners() && scope.lists_columns(at));
            let is_lent = |&column: &usize| {
                !scope.hides(at, column, Detail::Listed) && scope.hides(at, column, Detail::Keys)
            };
            let shares =
                rule.missing == Some(Missing::BuiltIn) || owning.clone().any(|one| one.is_joint);
            let reason = undecided
                .map(|one| &one.problem.what)
                .or(scope.reasons.get(&at))
                .cloned();
            tables.entry(table.name()).or_insert_with(|| TableOwner {
                name: table.name().to_owned(),
                owner: undecided.map_or(owner.word(), |_| "undecided"),
                reason: reason.unwrap_or_else(|| path.reason(schema, map, table)),
                parents: parents
                    .iter()
                    .map(|&parent| schema.tables[parent].name().to_owned())
                    .filter(|name| name != table.name())
                    .collect(),
                columns: lends.then(|| all.clone().filter(is_lent).map(name).collect()),
                withheld: all
                    .filter(|&column| scope.hides(at, column, Detail::All))
                    .map(name)
                    .collect(),
                needs_look: lends
                    || shares
                    || (path == Path::Whole && !model.is(table, TableKind::Framework)),
            });
        }
        Self {
            tables: tables.into_values().collect(),
            undecided: scope.open_decisions(),
            notes: scope.cautions.clone(),
        }
    }
}
