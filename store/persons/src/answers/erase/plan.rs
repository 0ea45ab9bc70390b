//! Decides what an erasure does to each row.
//!
//! No remaining row may refer to a deleted one. Such a reference becomes NULL. If it cannot, or if its row is kept or another tenant's, the row that
//! it refers to is overwritten instead of deleted. So no cascade of the database ever reaches the rows of others.
//! A reference from a table that the map does not classify stays too: a later erasure needs it to find the row.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{Timestamp, civil::Date, tz::TimeZone};
use tables::{
    rows::Value,
    schema::{Schema, Table},
};

use super::{Action, Step, blank::Columns};
use crate::finding::{
    found::{Found, neighbours},
    map::{SubjectMap, TableRule, Treatment},
    person,
    search::Search,
};
use owners::{PrivacyError, input::Row, subset::RowSet};

/// Ground of the rows that stay in the tenant of the request, and not only in others.
const BOUND_GROUND: &str = "they belong to this tenant and to another";

/// New values of a row by column, or `None` if the row is deleted.
pub(super) type RowEdit = Option<BTreeMap<usize, Option<Value<'static>>>>;

#[derive(Default)]
pub(super) struct Plan {
    /// Changes by the position of their rows, for each table. Tables come before those that they refer to.
    pub(super) edits: Vec<(usize, BTreeMap<u64, RowEdit>)>,
    pub(super) steps: Vec<Step>,
    /// Action for each row, by its number in the graph.
    pub(super) actions: BTreeMap<u64, Action>,
    pub(super) warnings: BTreeSet<String>,
}

#[derive(Clone, Default)]
struct Decision {
    /// `None` for a row of somebody else.
    action: Option<Action>,
    until: Option<Date>,
    /// Columns of references that become NULL.
    unlinked: Vec<usize>,
}

type Decisions = BTreeMap<u64, Decision>;

impl Plan {
    pub(super) fn new(
        search: &mut Search<'_>,
        found: &mut Found,
        now: Timestamp,
    ) -> Result<Self, PrivacyError> {
        let (mut plan, today) = (Self::default(), TimeZone::UTC.to_datetime(now).date());
        let mut decisions = by_rules(search, found, today, &mut plan.warnings)?;
        protect_references(search, found, &mut decisions)?;
        for row in found.parents.iter().chain(found.naming.keys().copied()) {
            decisions.entry(row).or_default();
        }
        for (rows, action) in [
            (&found.leftovers, Action::LeaveOwn),
            (&found.spared, Action::KeepForTenants),
            (&found.outside, Action::LeaveOutside),
        ] {
            rows.iter()
                .for_each(|row| decisions.entry(row).or_default().action = Some(action));
        }
        let mut wanted = RowSet::default();
        wanted.extend(decisions.keys().copied());
        for index in children_first(&search.schema, &search.map) {
            let (table, rule) = (
                &search.schema.tables[index],
                search.map.rules[index].as_ref(),
            );
            let columns = columns(&search.schema, &search.map, index);
            let personal = rule.map(|rule| columns.personal(rule)).unwrap_or_default();
            let always = rule
                .map(|rule| [rule.identifiers.clone(), columns.paths(&search.patterns)].concat());
            let (always, mut edits) = (always.unwrap_or_default(), BTreeMap::new());
            Search::read(
                &mut search.input,
                &found.graph,
                table,
                &wanted,
                |number, row| {
                    let decision = &decisions[&number];
                    let overwritten = match (rule, decision.action) {
                        (Some(rule), Some(Action::Overwrite)) if !rule.overwrite.is_empty() => {
                            [&rule.overwrite[..], &always].concat()
                        }
                        (Some(_), Some(Action::Overwrite | Action::OverwriteNeeded)) => {
                            [&personal[..], &always].concat()
                        }
                        (Some(rule), None) if rule.treatment != Some(Treatment::Keep) => {
                            found.naming.get(&number).cloned().unwrap_or_default()
                        }
                        _ => Vec::new(),
                    };
                    let mut values = plan.new_values(&columns, rule, row, &overwritten)?;
                    values.extend(decision.unlinked.iter().map(|&column| (column, None)));
                    let action = match (decision.action, values.is_empty()) {
                        (None, true) => Action::Leave,
                        (None, false) => Action::Unlink,
                        (Some(Action::Overwrite | Action::OverwriteNeeded), true) => {
                            Action::KeepOverwritten
                        }
                        (Some(action), _) => action,
                    };
                    plan.count(table, rule, action, decision.until);
                    plan.actions.insert(number, action);
                    if action == Action::Delete || !values.is_empty() {
                        edits.insert(row.number, (action != Action::Delete).then_some(values));
                    }
                    Ok(())
                },
            )?;
            plan.edits
                .extend((!edits.is_empty()).then_some((index, edits)));
        }
        let bound = found.tables(&search.schema, found.bound.iter());
        for step in &mut plan.steps {
            if step.action == Action::KeepForTenants && bound.contains(&*step.table) {
                step.ground = Some(BOUND_GROUND.to_owned());
            }
        }
        plan.steps.sort_by_key(|step| {
            matches!(
                step.action,
                Action::Leave | Action::LeaveOwn | Action::LeaveOutside
            )
        });
        Ok(plan)
    }

    /// Returns the new values of those columns that do not have them yet.
    fn new_values(
        &mut self,
        columns: &Columns<'_>,
        rule: Option<&TableRule>,
        row: Row<'_>,
        overwritten: &[usize],
    ) -> Result<BTreeMap<usize, Option<Value<'static>>>, PrivacyError> {
        let mut values = BTreeMap::new();
        let Some(rule) = rule else { return Ok(values) };
        for &column in overwritten {
            let (Some(old), label) = (row.value(column)?, row.table.label(column)) else {
                continue;
            };
            if columns.is_fixed(column) {
                // An entry for deliveries with placeholders has the serial number of a row among the identifiers.
                let is_serial = row.table.primary == [column]
                    && row.table.columns[column].name == "id"
                    && !row.table.columns[column].domain.is_text();
                if (rule.identifiers.contains(&column) && !is_serial)
                    || rule.overwrite.contains(&column)
                {
                    self.warnings
                        .insert(format!("{label} keeps its value, because it is a key"));
                }
                continue;
            }
            // Without a primary key, the hash would depend on the erased values.
            let key = if row.table.primary.is_empty() {
                u128::from(fastrand::u64(..)) << 64
            } else {
                person::key(row)?
            };
            match columns.new_value(rule, column, key) {
                Some(new) if is_erased(&old, new.as_ref(), row.table) => {}
                Some(new) => drop(values.insert(column, new)),
                None => drop(self.warnings.insert(format!(
                    "{label} keeps its value: give it one in `replacements`"
                ))),
            }
        }
        Ok(values)
    }

    fn count(
        &mut self,
        table: &Table,
        rule: Option<&TableRule>,
        action: Action,
        until: Option<Date>,
    ) {
        let known = self
            .steps
            .iter()
            .rposition(|step| step.table == table.name() && step.action == action);
        let index = known.unwrap_or_else(|| {
            let ground = rule
                .and_then(|rule| rule.declared.ground.clone())
                .filter(|_| action == Action::Keep);
            self.steps.push(Step {
                table: table.name().to_owned(),
                action,
                rows: 0,
                ground,
                until: None,
            });
            self.steps.len() - 1
        });
        let step = &mut self.steps[index];
        step.rows += 1;
        step.until = step.until.take().max(until.map(|date| date.to_string()));
    }
}

/// Returns true if a column already has its new value. In a table without a primary key, new values are random.
fn is_erased(old: &Value<'_>, new: Option<&Value<'_>>, table: &Table) -> bool {
    new.is_some_and(|new| {
        new.text == old.text || (table.primary.is_empty() && old.text.starts_with("erased-"))
    })
}

fn columns<'a>(schema: &'a Schema, map: &'a SubjectMap, table: usize) -> Columns<'a> {
    Columns {
        schema,
        references: &map.links.references,
        table: &schema.tables[table],
    }
}

/// Applies the rule of each table to the person's rows.
fn by_rules(
    search: &mut Search<'_>,
    found: &Found,
    today: Date,
    warnings: &mut BTreeSet<String>,
) -> Result<Decisions, PrivacyError> {
    let (mut decisions, mut kept) = (Decisions::new(), RowSet::default());
    for row in found.own.iter().chain(found.unused.iter()) {
        let rule = search.map.rules[found.graph.locate(row).0].as_ref();
        let action = match rule.and_then(|rule| rule.treatment) {
            Some(Treatment::Delete) => Action::Delete,
            // No tenant needs such a record.
            Some(Treatment::Overwrite) if found.private.contains(row) => Action::Delete,
            Some(Treatment::Overwrite) => Action::Overwrite,
            Some(Treatment::Keep) => {
                kept.insert(row);
                continue;
            }
            None => continue,
        };
        decisions.entry(row).or_default().action = Some(action);
    }
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        if let Some(retention) = rule.as_ref().and_then(|rule| rule.retention) {
            let (mut undated, style) = (0, retention.style(&mut search.input, table)?);
            Search::read(
                &mut search.input,
                &found.graph,
                table,
                &kept,
                |number, row| {
                    let last = retention.last_day(row, &style, today)?;
                    undated += u64::from(last.is_none());
                    let until = last.or(Some(Date::MAX)).filter(|until| *until >= today);
                    let action = Some(if until.is_some() {
                        Action::Keep
                    } else {
                        Action::Delete
                    });
                    decisions.insert(
                        number,
                        Decision {
                            action,
                            until,
                            unlinked: Vec::new(),
                        },
                    );
                    Ok(())
                },
            )?;
            warnings.extend((undated > 0).then(|| format!(
                "rows of {} that are kept because `since` is not a date such as 2026-01-31, or does not show which number is the month: {undated}; correct the dates, and erase the person again",
                table.name()
            )));
        }
    }
    Ok(decisions)
}

/// Returns the person's rows that unclassified tables refer to, and the rows that these belong to.
fn leading_to_unclassified(search: &Search<'_>, found: &mut Found) -> Result<RowSet, PrivacyError> {
    let mut rows = RowSet::default();
    for row in found.own.iter() {
        let children = neighbours(&mut found.graph.to_children, row)?;
        let mut references = children.iter().map(|child| child.reference);
        rows.extend(
            references
                .any(|index| search.is_unclassified(index))
                .then_some(row),
        );
    }
    found
        .graph
        .to_parents
        .spread(&mut rows, |parent| search.map.is_via(parent.reference))?;
    Ok(rows)
}

/// Changes the decisions so that no remaining row refers to a deleted one.
fn protect_references(
    search: &Search<'_>,
    found: &mut Found,
    decisions: &mut Decisions,
) -> Result<(), PrivacyError> {
    let (schema, map) = (&search.schema, &search.map);
    let leading = leading_to_unclassified(search, found)?;
    let references = map.links.references.iter();
    let to_unlink: Vec<_> = references
        .map(|reference| columns(schema, map, reference.child.table).to_unlink(reference))
        .collect();
    let action =
        |decisions: &Decisions, row: u64| decisions.get(&row).and_then(|decision| decision.action);
    let rows_with = |decisions: &Decisions, wanted: Action| -> Vec<u64> {
        decisions
            .keys()
            .copied()
            .filter(|&row| action(decisions, row) == Some(wanted))
            .collect()
    };
    let mut pending = rows_with(decisions, Action::Delete);
    while let Some(row) = pending.pop() {
        let mut is_needed = false;
        for child in neighbours(&mut found.graph.to_children, row)? {
            let action = action(decisions, child.row);
            let is_fixed = to_unlink[child.reference].is_none()
                || found.foreign.contains(child.row)
                || search.is_unclassified(child.reference)
                || (leading.contains(child.row) && map.is_via(child.reference));
            if !found.deleted.contains(child.row)
                && (action == Some(Action::Keep) || (action != Some(Action::Delete) && is_fixed))
            {
                is_needed = true;
                decisions.entry(child.row).or_default();
            }
        }
        if is_needed && action(decisions, row) == Some(Action::Delete) {
            decisions.entry(row).or_default().action = Some(Action::OverwriteNeeded);
            let parents = neighbours(&mut found.graph.to_parents, row)?
                .into_iter()
                .map(|parent| parent.row);
            pending.extend(
                parents.filter(|&parent| action(decisions, parent) == Some(Action::Delete)),
            );
        }
    }
    for row in rows_with(decisions, Action::Delete) {
        for child in neighbours(&mut found.graph.to_children, row)? {
            if action(decisions, child.row) != Some(Action::Delete)
                && !found.deleted.contains(child.row)
            {
                decisions
                    .entry(child.row)
                    .or_default()
                    .unlinked
                    .extend(to_unlink[child.reference].iter().flatten());
            }
        }
    }
    Ok(())
}

/// Orders the tables so that each comes before those that it refers to, as far as cycles allow.
fn children_first(schema: &Schema, map: &SubjectMap) -> Vec<usize> {
    let mut children = vec![Vec::new(); schema.tables.len()];
    for reference in &map.links.references {
        reference
            .parents
            .iter()
            .for_each(|parent| children[parent.table].push(reference.child.table));
    }
    let (mut order, mut is_seen) = (Vec::new(), vec![false; children.len()]);
    // Each entry is a table, and true if its children are done.
    let mut stack: Vec<(usize, bool)> = (0..children.len())
        .rev()
        .map(|table| (table, false))
        .collect();
    while let Some((table, is_ready)) = stack.pop() {
        if is_ready {
            order.push(table);
        } else if !std::mem::replace(&mut is_seen[table], true) {
            stack.push((table, true));
            stack.extend(children[table].iter().map(|&child| (child, false)));
        }
    }
    order
}
