//! Finds the rule of each column. Foreign keys inherit the rule of the key that they refer to.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    schema::{Schema, Table},
    values::Type,
};

use super::{
    named,
    when::{self, Branch},
};
use crate::{
    anonymity::Transformers,
    rules::Rules,
    transform::{JsonRules, Rule, Transformer},
};
use owners::{
    PrivacyError, Problem,
    input::Row,
    map::{Reference, ResolvedMap, Role, has_values},
};

/// Positions of a table, and of a column in it.
pub(crate) type ColumnId = (usize, usize);

/// Rules of one column.
#[derive(Clone, Debug, Default)]
pub(crate) struct ColumnRules {
    /// Rule for the rows that no case and no branch matches. A polymorphic reference needs none.
    pub(crate) rule: Option<Rule>,
    /// Rules for the rows that `when` and `unless` select. A column has either these or cases.
    pub(super) branches: Vec<Branch>,
    /// Rules of references, for rows with certain values in other columns.
    cases: Vec<(Vec<(usize, String)>, Rule)>,
    /// Type of the key that the column is or refers to. Values that this type considers equal get the same pseudonym.
    pub(super) key: Option<Box<Type>>,
    pub(super) is_inherited: bool,
}

impl From<Rule> for ColumnRules {
    fn from(rule: Rule) -> Self {
        Self {
            rule: Some(rule),
            ..Self::default()
        }
    }
}

impl Transformers for ColumnRules {
    fn only(&self) -> Option<&Transformer> {
        Self::only(self)
    }

    fn has_branches(&self) -> bool {
        Self::has_branches(self)
    }

    fn main_mut(&mut self) -> Option<&mut Transformer> {
        self.rule.as_mut().map(|rule| &mut rule.transformer)
    }
}

impl ColumnRules {
    /// Resolves the conditions of a rule, and applies it to the elements of an array or an `hstore`.
    pub(crate) fn new(
        rule: &Rule,
        schema: &Schema,
        table: &Table,
        column: usize,
    ) -> Result<Self, Problem> {
        let (branches, rule) = when::split(rule.clone(), schema, table)?;
        let mut rules = Self {
            branches,
            ..rule.into()
        };
        for rule in rules.own_rules_mut() {
            *rule = rule.clone().for_domain(&table.columns[column].domain)?;
        }
        Ok(rules)
    }

    pub(super) fn for_row(&self, row: Row<'_>) -> Result<Option<&Rule>, PrivacyError> {
        for (when, rule) in &self.cases {
            if has_values(row, when)? {
                return Ok(Some(rule));
            }
        }
        self.written_for_row(row)
    }

    /// Returns the rule that the file has for a row, without the cases that references add.
    pub(super) fn written_for_row(&self, row: Row<'_>) -> Result<Option<&Rule>, PrivacyError> {
        for branch in &self.branches {
            if branch.selects(row)? {
                return Ok(Some(&branch.rule));
            }
        }
        Ok(self.rule.as_ref())
    }

    pub(super) fn for_row_mut(&mut self, row: Row<'_>) -> Result<Option<&mut Rule>, PrivacyError> {
        for (when, rule) in &mut self.cases {
            if has_values(row, when)? {
                return Ok(Some(rule));
            }
        }
        for branch in &mut self.branches {
            if branch.selects(row)? {
                return Ok(Some(&mut branch.rule));
            }
        }
        Ok(self.rule.as_mut())
    }

    pub(super) fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.own_rules()
            .chain(self.cases.iter().map(|(_, rule)| rule))
    }

    /// Returns the rules other than the cases.
    pub(super) fn own_rules(&self) -> impl Iterator<Item = &Rule> {
        let branches = self.branches.iter().map(|branch| &branch.rule);
        branches.chain(&self.rule)
    }

    fn own_rules_mut(&mut self) -> impl Iterator<Item = &mut Rule> {
        let branches = self.branches.iter_mut().map(|branch| &mut branch.rule);
        branches.chain(&mut self.rule)
    }

    pub(super) fn transformers(&self) -> impl Iterator<Item = &Transformer> {
        self.rules().map(|rule| &rule.transformer)
    }

    /// Returns true if the rule has `when` or `unless`.
    pub(crate) fn has_branches(&self) -> bool {
        !self.branches.is_empty()
    }

    /// Returns the transformer if all rows have the same.
    pub(crate) fn only(&self) -> Option<&Transformer> {
        self.rule
            .as_ref()
            .filter(|_| self.cases.is_empty() && self.branches.is_empty())
            .map(|rule| &rule.transformer)
    }

    pub(super) fn is_kept(&self) -> bool {
        self.transformers().all(Transformer::is_keep)
    }

    pub(super) fn is_dropped(&self) -> bool {
        self.only() == Some(&Transformer::Drop {})
    }

    fn is_removed(&self) -> bool {
        self.only().is_some_and(Transformer::removes_values)
    }

    /// Returns the columns that choose the rule of a row.
    pub(super) fn deciding_columns(&self) -> impl Iterator<Item = usize> {
        let of_branches = self.branches.iter().flat_map(Branch::columns);
        self.type_columns().chain(of_branches)
    }

    /// Returns the columns that choose among the cases.
    pub(super) fn type_columns(&self) -> impl Iterator<Item = usize> {
        self.cases
            .iter()
            .flat_map(|(when, _)| when)
            .map(|(column, _)| *column)
    }
}

/// Returns the rules for each column of each table. Marks the references whose values a rule removes.
pub(super) fn assign(
    schema: &Schema,
    map: &mut ResolvedMap,
    rules: &Rules,
    problems: &mut Vec<Problem>,
) -> Vec<Vec<ColumnRules>> {
    let mut columns = named::column_rules(schema, map, rules, problems);
    map.hides_keys = true;
    for reference in &mut map.references {
        reference.is_cut = reference.child.columns.iter().any(|&column| {
            let own = &columns[reference.child.table][column];
            own.is_removed()
                || (reference.path.is_some()
                    && matches!(own.only(), Some(Transformer::Replace { .. })))
        });
    }
    let links = links(map, |(table, column)| !columns[table][column].is_removed());
    let children = children(&links);
    for (table, column) in links.iter().map(|[_, parent]| *parent) {
        if columns[table][column].has_branches() {
            problems.push(conditional_key().in_column(&schema.tables[table], column));
        }
    }
    for group in groups(&links) {
        problems.extend(inherit(schema, &group, &children, &mut columns).err());
    }
    let mut declared: Vec<&Reference> = map
        .references
        .iter()
        .filter(|reference| {
            !reference.is_plain() && !reference.is_cut && has_parent(map, reference)
        })
        .collect();
    // Each case begins as a copy of the rule for all rows.
    declared.sort_by_key(|reference| reference.when.len());
    for reference in declared {
        problems.extend(
            inherit_declared(reference, &mut columns)
                .err()
                .map(|problem| problem.at(reference.label(schema))),
        );
    }
    for table in schema
        .tables
        .iter()
        .filter(|table| map.roles[table.index] != Role::Excluded)
    {
        for (position, column) in columns[table.index]
            .iter_mut()
            .enumerate()
            .filter(|(_, column)| column.rule.is_none() && !column.is_inherited)
        {
            match table.columns[position].is_rowid {
                true => column.rule = Some(Transformer::Keep {}.into()),
                false => problems.push(Problem::new(
                    format!("{} has no rule", table.label(position)),
                    "add a rule for each column; `--draft` proposes rules",
                )),
            }
        }
    }
    columns
}

pub(crate) fn has_parent(map: &ResolvedMap, reference: &Reference) -> bool {
    reference
        .parents
        .iter()
        .any(|key| map.roles[key.table] != Role::Excluded)
}

/// Returns each accepted column of a plain reference, with the column that it refers to.
pub(crate) fn links(map: &ResolvedMap, accepts: impl Fn(ColumnId) -> bool) -> Vec<[ColumnId; 2]> {
    let mut links = Vec::new();
    for Reference { child, parents, .. } in map
        .references
        .iter()
        .filter(|reference| reference.is_plain())
    {
        for parent in parents
            .iter()
            .filter(|key| map.roles[key.table] != Role::Excluded)
        {
            links.extend(
                child
                    .columns
                    .iter()
                    .zip(&parent.columns)
                    .map(|(from, to)| [(child.table, *from), (parent.table, *to)]),
            );
        }
    }
    links.retain(|[child, parent]| child != parent && accepts(*child));
    links
}

/// Returns the groups of columns that links connect. Each begins with the columns that refer to nothing.
pub(crate) fn groups(links: &[[ColumnId; 2]]) -> Vec<Vec<ColumnId>> {
    let mut neighbours = BTreeMap::<ColumnId, Vec<ColumnId>>::new();
    for &[child, parent] in links {
        neighbours.entry(child).or_default().push(parent);
        neighbours.entry(parent).or_default().push(child);
    }
    let (mut groups, children) = (Vec::new(), children(links));
    while let Some((first, mut todo)) = neighbours.pop_first() {
        let mut group = vec![first];
        while let Some(next) = todo.pop() {
            if let Some(further) = neighbours.remove(&next) {
                group.push(next);
                todo.extend(further);
            }
        }
        group.sort_by_cached_key(|column| (children.contains(column), *column));
        groups.push(group);
    }
    groups
}

/// Returns the columns that refer to another one.
fn children(links: &[[ColumnId; 2]]) -> BTreeSet<ColumnId> {
    links.iter().map(|[child, _]| *child).collect()
}

/// Gives the rule of a key to all columns of its group.
fn inherit(
    schema: &Schema,
    group: &[ColumnId],
    children: &BTreeSet<ColumnId>,
    columns: &mut [Vec<ColumnRules>],
) -> Result<(), Problem> {
    let label = |(table, column): ColumnId| schema.tables[table].label(column);
    let (first, mut result) = (group[0], Ok(()));
    let rule = columns[first.0][first.1].rule.clone();
    for &member in group {
        let own = &mut columns[member.0][member.1];
        let has_branches = own.has_branches();
        if let Some(key) = rule.as_ref().filter(|_| has_branches) {
            // The rows that keep their reference need the new key.
            let kept = own.own_rules_mut().filter(|own| own.transformer.is_keep());
            kept.for_each(|own| own.clone_from(key));
        }
        let differs = |own: &Rule| {
            rule.iter().any(|key| own.transformer != key.transformer)
                && !(has_branches && own.transformer.removes_values())
        };
        if !(has_branches && member == first) && own.own_rules().any(differs) {
            result = Err(Problem::new(
                format!(
                    "{} has another rule than {}, which holds the same key",
                    label(member),
                    label(first)
                ),
                "remove the rule of a foreign key: it inherits the rule of the key that it refers to",
            ));
        }
        own.key = Some(Box::new(
            schema.tables[first.0].columns[first.1].domain.clone(),
        ));
        own.is_inherited = member != first && children.contains(&member);
        if own.is_inherited && own.rule.is_none() {
            own.rule.clone_from(&rule);
        }
    }
    rule.map_or(Ok(()), |rule| {
        check_key(&rule.transformer)
            .map_err(|problem| problem.in_column(&schema.tables[first.0], first.1))
    })
    .and(result)
}

pub(crate) fn check_key(transformer: &Transformer) -> Result<(), Problem> {
    match transformer.is_deterministic() && transformer.is_unique() {
        true => Ok(()),
        false => Err(Problem::new(
            "other rows refer to this key, so its rule must be deterministic and unique",
            "use `keep`, `permute` or `hash` for a key",
        )),
    }
}

fn conditional_key() -> Problem {
    Problem::new(
        "other rows refer to this key, so all its rows need the same rule",
        "remove `when` and `unless` from the rule of the key",
    )
}

/// Gives the rule of a key to a polymorphic reference, or to one in JSON.
fn inherit_declared(
    reference: &Reference,
    columns: &mut [Vec<ColumnRules>],
) -> Result<(), Problem> {
    let parent = &reference.parents[0];
    for (&from, &to) in reference.child.columns.iter().zip(&parent.columns) {
        if columns[parent.table][to].has_branches() {
            return Err(conditional_key());
        }
        let key = columns[parent.table][to].rule.clone();
        let own = &mut columns[reference.child.table][from];
        own.is_inherited |= reference.path.is_none();
        if own.has_branches() {
            return Err(Problem::new(
                "the column holds this reference, so its rule cannot have `when` or `unless`",
                "remove these options from the rule of the column",
            ));
        }
        let Some(key) = key else { continue };
        check_key(&key.transformer)?;
        if key.transformer.needs_batches() || own.transformers().any(Transformer::needs_batches) {
            return Err(Problem::new(
                "a reference with `path` or `when` cannot use `command` or `shuffle`",
                "use `keep`, `permute` or `hash` for a key",
            ));
        }
        let Some(path) = &reference.path else {
            if own.key.is_none() {
                own.cases.insert(0, (reference.when.clone(), key));
            } else if own.only() != Some(&key.transformer) {
                return Err(Problem::new(
                    "the column also belongs to a key with another rule",
                    "give both keys the same rule",
                ));
            }
            continue;
        };
        let Some(mut rule) = own.rule.as_mut() else {
            continue;
        };
        if !reference.when.is_empty() {
            if own.cases.iter().all(|(when, _)| *when != reference.when) {
                own.cases.insert(0, (reference.when.clone(), rule.clone()));
            }
            rule = &mut own
                .cases
                .iter_mut()
                .find(|(when, _)| *when == reference.when)
                .expect("it was added")
                .1;
        }
        match &mut rule.transformer {
            Transformer::Keep {} if key.transformer.is_keep() => {}
            Transformer::Keep {} => {
                let other = Some(Box::new(rule.clone()));
                rule.transformer = Transformer::Json(JsonRules {
                    paths: vec![(path.clone(), key)],
                    other,
                    invalid: None,
                });
            }
            Transformer::Json(rules)
                if rules
                    .paths
                    .iter()
                    .any(|(known, rule)| known == path && rule.transformer.removes_values()) => {}
            Transformer::Json(rules) => rules.paths.insert(0, (path.clone(), key)),
            _ => {
                return Err(Problem::new(
                    "the rule of the column would damage the reference",
                    "use the rule `json` or `keep` for a column with references",
                ));
            }
        }
    }
    Ok(())
}
