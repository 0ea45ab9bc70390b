//! Follows the links of the rows that a tenant gets, and treats each one that leads to a row of somebody else.

use std::collections::BTreeMap;

use protocol::manifest::{Omission, OmissionKind, WarningKind};
use tables::schema::Schema;

use crate::{
    PrivacyError,
    input::Input,
    map::{Foreign, Owner, ReferenceKind},
    subset::{
        ForeignRows, Request, RowSet, Subset,
        crossings::{Crossings, EXAMPLES_MAX, name_of},
        edges::{ABSENT, Neighbour},
        graph::Graph,
        withheld::Detail,
    },
};

/// Selected rows of which the tenant does not get all columns.
#[derive(Debug, Default)]
pub struct Reduced {
    pub listed: RowSet,
    keys: RowSet,
}

/// Treatment of one link of one row.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Bring(Detail),
    Keep,
    Unlink,
    Omit,
    Refuse,
}

impl Reduced {
    pub fn detail(&self, row: u64) -> Detail {
        if self.keys.contains(row) {
            Detail::Keys
        } else if self.listed.contains(row) {
            Detail::Listed
        } else {
            Detail::All
        }
    }

    fn set(&mut self, row: u64, detail: Detail) {
        self.keys.remove(row);
        self.listed.remove(row);
        match detail {
            Detail::Keys => self.keys.insert(row),
            Detail::Listed => self.listed.insert(row),
            Detail::All => {}
        }
    }
}

impl Subset {
    /// Completes a selection that has the rows of the tenant and the shared tables.
    pub(in crate::subset) fn follow_links(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        graph: &mut Graph,
        request: &Request,
    ) -> Result<(), PrivacyError> {
        self.explain_unowned(schema, graph)?;
        self.selected.extend(self.owners.unowned.built_in().iter());
        self.reduce_persons(graph)?;
        let disputed = self.withhold_disputed(schema, graph)?;
        self.omit_rows(schema, graph, request)?;
        self.owners.left_out.extend(disputed.iter());
        self.bring_parents(graph, request)?;
        self.cut_links(input, schema, graph, request)?;
        let mut omitted = self.owners.omitted.clone();
        omitted.extend(disputed.iter());
        self.record_rows(input, schema, graph, &omitted)
    }

    /// Gives only the listed columns of a member of several tenants, and none of the rows that only she owns.
    fn reduce_persons(&mut self, graph: &mut Graph) -> Result<(), PrivacyError> {
        let owners = &self.owners;
        let persons: RowSet = owners
            .persons
            .iter()
            .filter(|&row| owners.joint.contains(row) || owners.common.contains(row))
            .collect();
        if persons.first_from(0).is_none() {
            return Ok(());
        }
        let mut kept = owners.named.clone();
        let references = &self.map.references;
        for row in persons.iter() {
            graph.to_children.neighbours(row, |child| {
                if self.owns(child)
                    && references[child.reference].is_joint
                    && owners.own.contains(child.row)
                {
                    kept.insert(child.row);
                }
            })?;
        }
        graph.to_children.spread(&mut kept, |child| {
            self.owns(child) && owners.own.contains(child.row) && !persons.contains(child.row)
        })?;
        let mut private = owners.own.clone();
        private.remove_all(&kept);
        private.remove_all(&persons);
        self.selected.remove_all(&private);
        self.owners.left_out = private;
        self.reduced.listed = persons;
        Ok(())
    }

    /// Takes out the rows whose owners lead to two tenants, although their line lacks `joint`. Returns them.
    fn withhold_disputed(
        &mut self,
        schema: &Schema,
        graph: &mut Graph,
    ) -> Result<RowSet, PrivacyError> {
        let mut rows = self.owners.disputed.clone();
        for table in schema.user_tables() {
            let what = format!(
                "rows of {} that are withheld because they have two tenants, and their line lacks `joint = true`",
                table.name()
            );
            self.warn_as(
                WarningKind::Unowned,
                rows.count_in(graph.rows[table.index].clone()),
                what,
            );
        }
        graph.to_children.spread(&mut rows, |child| {
            self.owns(child) && self.owners.joint.contains(child.row)
        })?;
        self.selected.remove_all(&rows);
        Ok(rows)
    }

    /// Takes out the rows that cannot stay without a row of another tenant, and those that depend on them.
    fn omit_rows(
        &mut self,
        schema: &Schema,
        graph: &mut Graph,
        request: &Request,
    ) -> Result<(), PrivacyError> {
        let mut pending = Vec::new();
        let mut unexpected = BTreeMap::<usize, u64>::new();
        for row in self.selected.iter() {
            graph.to_parents.neighbours(row, |parent| {
                if !self.selected.contains(parent.row)
                    && self.action(row, parent, request) == Action::Omit
                {
                    pending.push(row);
                    *unexpected.entry(parent.reference).or_default() += u64::from(
                        self.map.references[parent.reference].foreign != Some(Foreign::Omit),
                    );
                }
            })?;
        }
        while let Some(row) = pending.pop() {
            if !self.selected.contains(row) {
                continue;
            }
            self.selected.remove(row);
            self.owners.omitted.insert(row);
            self.owners.left_out.insert(row);
            graph.to_children.neighbours(row, |child| {
                let is_owned = self.owns(child)
                    && !self.is_reverse[child.reference]
                    && !self.owners.named.contains(child.row);
                if is_owned
                    || self.action(child.row, Neighbour { row, ..child }, request) == Action::Omit
                {
                    pending.push(child.row);
                }
            })?;
        }
        for (index, count) in unexpected {
            let label = self.map.references[index].label(schema);
            let what = format!(
                "rows that are withheld because {label} leads to another tenant; `foreign` under [links] decides on them"
            );
            self.warn_as(WarningKind::Unowned, count, what);
        }
        Ok(())
    }

    fn bring_parents(&mut self, graph: &mut Graph, request: &Request) -> Result<(), PrivacyError> {
        let mut pending = self.selected.clone();
        let mut position = 0;
        while let Some(row) = pending
            .first_from(position)
            .or_else(|| pending.first_from(0))
        {
            position = row;
            pending.remove(row);
            graph.to_parents.neighbours(row, |parent| {
                let present = self
                    .selected
                    .contains(parent.row)
                    .then(|| self.reduced.detail(parent.row));
                if present != Some(Detail::All)
                    && let Action::Bring(detail) = self.action(row, parent, request)
                    && Some(detail) > present
                {
                    self.selected.insert(parent.row);
                    self.reduced.set(parent.row, detail);
                    pending.insert(parent.row);
                }
            })?;
        }
        Ok(())
    }

    /// Unlinks or refuses each link that still leads out of the selection.
    fn cut_links(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        graph: &mut Graph,
        request: &Request,
    ) -> Result<(), PrivacyError> {
        let mut refused = Crossings::default();
        let mut unlinked = BTreeMap::<(usize, usize), RowSet>::new();
        let mut unexpected = BTreeMap::<usize, u64>::new();
        let mut dangling = RowSet::default();
        let mut can_unlink = true;
        for row in self.selected.iter() {
            graph.to_parents.neighbours(row, |parent| {
                if self.selected.contains(parent.row) {
                    return;
                }
                let link = &self.map.references[parent.reference];
                match self.action(row, parent, request) {
                    Action::Unlink => {
                        let rows = unlinked
                            .entry((link.child.table, parent.reference))
                            .or_default();
                        rows.insert(row - graph.rows[link.child.table].start);
                        let is_alone =
                            self.owners.own.contains(row) && !self.owners.joint.contains(row);
                        let crosses = is_alone && self.owners.foreign.contains(parent.row);
                        *unexpected.entry(parent.reference).or_default() +=
                            u64::from(crosses && link.foreign.is_none());
                    }
                    Action::Refuse | Action::Omit => {
                        can_unlink &= self.nullable[parent.reference].is_some();
                        refused.add(row, parent);
                    }
                    _ if parent.row == ABSENT => dangling.insert(parent.reference as u64),
                    _ => {}
                }
            })?;
        }
        if refused.count > 0 && request.foreign_rows != ForeignRows::Tolerate {
            let examples = self.describe(input, schema, graph, &refused)?;
            return Err(PrivacyError::ForeignRows {
                count: refused.count,
                examples,
                can_unlink,
            });
        }
        for (index, count) in unexpected {
            let label = self.map.references[index].label(schema);
            let what = format!(
                "references {label} to other tenants that are set to NULL; `foreign` under [links] decides on them"
            );
            self.warn_as(WarningKind::Unlinked, count, what);
        }
        self.dangling.extend(
            dangling
                .iter()
                .map(|index| self.map.references[index as usize].label(schema)),
        );
        self.unlinked = unlinked;
        Ok(())
    }

    /// Decides on a link of a row whose parent is not selected in full.
    fn action(&self, row: u64, parent: Neighbour, request: &Request) -> Action {
        let link = &self.map.references[parent.reference];
        let owners = &self.owners;
        let detail = self.reduced.detail(row);
        let exists = parent.row != ABSENT;
        let is_hidden = link
            .child
            .columns
            .iter()
            .any(|&column| self.scope.hides(link.child.table, column, detail));
        let is_dangling =
            !exists && (link.kind == ReferenceKind::Alternative || !self.leads_to_excluded(link));
        if link.is_cut || link.kind == ReferenceKind::Part || is_hidden || is_dangling {
            return Action::Keep;
        }
        let target = link.parents[0].table;
        let is_person = owners.persons.contains(parent.row);
        // The listed columns are those of persons, and not of the tenants in the same table.
        let is_lent =
            self.scope.lists_columns(target) && (is_person || !self.scope.mixes_persons(target));
        let is_own = owners.own.contains(row) && detail == Detail::All;
        let is_foreign = owners.foreign.contains(parent.row) && !is_person;
        let crosses = is_foreign || owners.omitted.contains(parent.row);
        let can_bring = exists && !(request.is_moving && crosses);
        let can_unlink = link.path.is_none() && self.nullable[parent.reference].is_some();
        let can_omit = is_own
            && self
                .scope
                .columns
                .key
                .is_none_or(|key| key.0 != link.child.table);
        let can_keep = !(link.is_constraint || (request.is_moving && can_unlink));
        // Only a filter leaves out such a row.
        if owners.own.contains(parent.row)
            && !owners.left_out.contains(parent.row)
            && !self.reduced.listed.contains(parent.row)
        {
            return Action::Bring(Detail::All);
        }
        let option = match request.foreign_rows {
            ForeignRows::Include => Some(Foreign::Include),
            ForeignRows::Refuse if is_foreign => Some(Foreign::Refuse),
            ForeignRows::Unlink if is_foreign => Some(Foreign::Unlink),
            _ => self.scope.foreign.filter(|_| is_foreign),
        };
        // A list that is for everybody keeps the labels that it needs.
        let may_borrow = is_own
            || detail == Detail::Listed
            || (self.is_shared(link.child.table)
                && self.scope.owner(target) == Some(Owner::Operator));
        match link.foreign.or(option) {
            Some(Foreign::Include) if can_bring && is_foreign && detail == Detail::All => {
                Action::Bring(Detail::All)
            }
            Some(Foreign::Key) if can_bring => Action::Bring(Detail::Keys),
            Some(Foreign::Unlink) if can_unlink => Action::Unlink,
            Some(Foreign::Keep) if can_keep => Action::Keep,
            Some(Foreign::Omit) if can_omit => Action::Omit,
            Some(Foreign::Refuse) if is_own => Action::Refuse,
            _ if can_bring && is_lent && may_borrow && !(is_foreign && option.is_some()) => {
                Action::Bring(Detail::Listed)
            }
            _ if can_keep && !(is_foreign && can_unlink) => Action::Keep,
            _ if can_unlink => Action::Unlink,
            _ if can_omit && crosses && (request.is_moving || !owners.joint.contains(row)) => {
                Action::Omit
            }
            _ if can_bring => Action::Bring(Detail::Keys),
            _ => Action::Refuse,
        }
    }

    /// Tells the tenant the keys of the first rows that it lacks in each table.
    fn record_rows(
        &mut self,
        input: &mut Input<'_>,
        schema: &Schema,
        graph: &Graph,
        omitted: &RowSet,
    ) -> Result<(), PrivacyError> {
        for (table, rows) in schema.tables.iter().zip(&graph.rows) {
            if omitted
                .first_from(rows.start)
                .is_none_or(|row| row >= rows.end)
            {
                continue;
            }
            let mut items = Vec::new();
            input.rows(table, &table.primary, |row| {
                let is_own = self.owners.omitted.contains(rows.start + row.number);
                if is_own && items.len() < EXAMPLES_MAX && !table.primary.is_empty() {
                    items.push(name_of(row, false)?);
                }
                Ok(())
            })?;
            self.omitted_rows.push(Omission {
                kind: OmissionKind::Rows,
                name: table.name().to_owned(),
                items,
                count: omitted.count_in(rows.clone()),
            });
        }
        Ok(())
    }
}
