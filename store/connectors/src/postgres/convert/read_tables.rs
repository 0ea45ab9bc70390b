//! Reads tables that inherit from others, and joins partitions to one table.

use std::collections::{BTreeMap, HashMap};

use tables::{
    convert::{
        LeftOut,
        draft::{Constraint, Draft, DraftColumn, Role, Rule},
        statement::Statement,
    },
    sql::Table,
};

/// Maximum number of levels of partitions. A hostile schema can have a cycle.
const LEVELS_MAX: usize = 64;

/// Adds a table with all that it inherits.
pub(super) fn create(
    draft: &mut Draft,
    statement: Statement<'_>,
    declared: Table<'_>,
) -> Option<()> {
    let table = statement.create_table(draft, declared)?;
    let parents = Vec::from_iter(
        declared
            .parents()
            .into_iter()
            .map(|name| statement.name(name)),
    );
    if !parents.is_empty() {
        inherit(
            draft,
            table,
            &Vec::from_iter(parents.iter().filter_map(|p| draft.find(&p.full))),
        );
        draft.tables[table].parents = parents.into_iter().map(|parent| parent.full).collect();
        let names = draft.tables[table].parents.join(", ");
        let reason = "the table arrives with all columns, and its parent does not show its rows";
        draft.leave_out(
            table,
            LeftOut::new("inheritance from", names, reason, statement.sql),
        );
    }
    Some(())
}

/// Gives a table the columns and the checks of its parents.
fn inherit(draft: &mut Draft, table: usize, parents: &[usize]) {
    let (mut columns, mut checks) = (Vec::<DraftColumn>::new(), Vec::<Constraint>::new());
    for source in parents.iter().chain([&table]).map(|&at| &draft.tables[at]) {
        for column in &source.columns {
            let Some(same) = columns.iter_mut().find(|same| same.name == column.name) else {
                columns.push(column.clone());
                continue;
            };
            same.required |= column.required;
            same.default = column.default.clone().or(same.default.take());
        }
    }
    for check in parents
        .iter()
        .flat_map(|&parent| &draft.tables[parent].constraints)
    {
        let is_inherited =
            matches!(check.rule, Rule::Check { .. }) && !check.sql.ends_with(" NO INHERIT;");
        let mut known = checks.iter().chain(&draft.tables[table].constraints);
        if is_inherited && known.all(|other| other.name != check.name) {
            checks.push(check.clone());
        }
    }
    draft.tables[table].columns = columns;
    draft.tables[table].constraints.append(&mut checks);
}

/// Makes each partition a part of its root. `attached` has the indexes of a partition and of its parent, and their statement.
pub(super) fn merge_partitions(draft: &mut Draft, attached: &[(usize, usize, String)]) {
    let parents: HashMap<usize, usize> = attached
        .iter()
        .map(|(own, parent, _)| (*own, *parent))
        .collect();
    let mut roots = BTreeMap::<usize, (Vec<usize>, String)>::new();
    for (partition, _, sql) in attached {
        let ancestors = std::iter::successors(Some(partition), |table| parents.get(table));
        let root = *ancestors.take(LEVELS_MAX).last().unwrap_or(partition);
        draft.tables[*partition].role = Role::PartOf(root);
        let (partitions, all) = roots.entry(root).or_default();
        partitions.push(*partition);
        *all += &format!("\n{}\n{sql}", draft.tables[*partition].sql);
    }
    for (root, (partitions, sql)) in roots {
        merge_constraints(draft, root, &partitions);
        let (sql, reason) = (
            draft.tables[root].sql.clone() + &sql,
            "their rows arrive in one table",
        );
        draft.leave_out(root, LeftOut::new("partitions", "", reason, &sql));
    }
}

/// Gives a table the indexes of its partitions, and the checks and foreign keys that all of them have.
fn merge_constraints(draft: &mut Draft, root: usize, partitions: &[usize]) {
    for &partition in partitions {
        for constraint in draft.tables[partition].constraints.clone() {
            let has = |table: &usize| {
                draft.tables[*table]
                    .constraints
                    .iter()
                    .any(|c| c.rule == constraint.rule)
            };
            let holds_for_all = match constraint.rule {
                _ if has(&root) => continue,
                Rule::Index { is_unique, .. } => !is_unique,
                Rule::Check { .. } | Rule::Foreign { .. } => partitions.iter().all(has),
                Rule::Primary(_) | Rule::Unique(_) => false,
            };
            if holds_for_all {
                draft.tables[root].constraints.push(constraint);
            } else {
                let partition = &draft.tables[partition].name.full;
                let reason =
                    format!("it holds in partition {partition}, and not for the whole table");
                draft.leave_out(root, constraint.left_out(&reason));
            }
        }
    }
}
