//! Writes the references without a constraint, and decides on those that lead from one tenant to another.

use tables::schema::Table;

use super::{
    Drafter,
    edges::{Edge, Source},
    labels::differ,
    text::Topic,
};
use crate::{
    map::{Foreign, Key, LinkLine, Missing, NO_TABLE, Owner},
    model::{purposes, values::NULL},
    subset::withheld::fixed_columns,
};

impl Drafter<'_> {
    pub(super) fn write_links(&mut self) {
        let fixed = fixed_columns(
            self.schema,
            &self.base,
            &vec![None; self.schema.tables.len()],
        );
        let given = self.given.link_lines(self.schema);
        for table in self.tables.clone() {
            let at = table.index;
            let is_inserted = !self.tenants.scope.is_own(at)
                && (self.is_owned(at)
                    || (self.owner(at) != Some(Owner::Everybody)
                        && self.edges.to(at).next().is_some()));
            for column in 0..table.columns.len() {
                let id = (at, column);
                let old = given.get(&id).map(|&line| line.clone()).unwrap_or_default();
                let mut line = old.clone();
                let mut name = table.label(column);
                let is_implied = self.tenant_column(table) == Some(column);
                let is_inside = |edge: &Edge| {
                    self.tenants.scope.is_own(at) && self.tenants.scope.is_own(edge.parent)
                };
                for edge in self
                    .edges
                    .at(id)
                    .filter(|edge| edge.source > Source::Map && !is_implied && !is_inside(edge))
                {
                    let to = self.key_name(&edge.reference.parents[0]);
                    name = self.key_name(&edge.reference.child);
                    match edge.reference.when.first() {
                        Some((_, value))
                            if old.types.get(value).is_some_and(|to| to == NO_TABLE) => {}
                        Some((_, value)) => drop(line.types.insert(value.clone(), to)),
                        None => line.to.push(to),
                    }
                }
                self.complete_pair(table, column, &mut line);
                let has_values = self.edges.values.of(id).iter().any(|value| *value != NULL);
                let is_key = || {
                    self.edges
                        .to(at)
                        .any(|edge| edge.reference.parents[0].columns.contains(&column))
                };
                let is_declared = || {
                    self.base
                        .references
                        .iter()
                        .any(|one| one.child.table == at && one.child.columns.contains(&column))
                };
                if is_inserted
                    && !is_implied
                    && has_values
                    && line == LinkLine::default()
                    && self.edges.is_free(id)
                    && purposes::looks_like_key(table, column)
                    && !is_key()
                    && !is_declared()
                {
                    match self.edges.unclear.get(&id) {
                        Some(parents) => {
                            self.proposal.unclear.push((name.clone(), parents.clone()))
                        }
                        None if self.edges.types.contains_key(&id)
                            && table.columns[column].domain.is_number() =>
                        {
                            self.proposal.unclear.push((name.clone(), Vec::new()))
                        }
                        None => line.to.push(NO_TABLE.to_owned()),
                    }
                }
                if line.foreign.is_none() && self.is_owned(at) && !self.held.contains_key(&at) {
                    line.foreign = self.treat_crossing(table, column, fixed.contains(&id));
                }
                if line != old {
                    self.proposal.links.insert(name, line);
                }
            }
        }
    }

    fn key_name(&self, key: &Key) -> String {
        let table = &self.schema.tables[key.table];
        let names = Vec::from_iter(
            key.columns
                .iter()
                .map(|&column| table.columns[column].name.as_str()),
        );
        format!("{}.{}", table.name(), names.join("+"))
    }

    /// Names the type column of a polymorphic pair. If the pair can say who has a row, each type in use needs an entry.
    fn complete_pair(&mut self, table: &Table, column: usize, line: &mut LinkLine) {
        let id = (table.index, column);
        let (Some(types), Some(&type_column)) =
            (self.edges.types.get(&id), self.model.pairs.get(&id))
        else {
            return;
        };
        let label = table.label(column);
        let decides = self.lines[&table.index]
            .via
            .contains(&table.columns[column].name)
            || self
                .lines
                .values()
                .any(|other| other.part_of.contains(&label));
        if !line.to.is_empty() || (!decides && line.types.is_empty()) {
            line.types.clear();
            return;
        }
        line.type_column = Some(table.columns[type_column].name.clone());
        let is_known = |text: &&String| {
            line.types.contains_key(*text)
                || self
                    .edges
                    .at(id)
                    .any(|edge| edge.reference.when.iter().any(|(_, own)| own == *text))
        };
        let unknown = Vec::from_iter(
            types
                .values()
                .filter(|text| (decides || self.model.is_grant(table)) && !is_known(text))
                .cloned(),
        );
        if !unknown.is_empty() {
            if let Some(own) = self
                .lines
                .get_mut(&table.index)
                .filter(|own| decides && own.missing.is_none() && !own.via.is_empty())
            {
                own.missing = Some(Missing::Operator);
                self.proposal.changed.insert(table.index);
            }
            let text = format!(
                "no table fits the type {}. If one does, name its key in the link {label}.",
                unknown.join(", ")
            );
            self.ask(Topic::Stays, table, &text, None);
        }
        line.types
            .extend(unknown.into_iter().map(|text| (text, NO_TABLE.to_owned())));
    }

    /// Returns the treatment of a column that leads to other tenants in some rows. Their persons arrive with listed columns.
    fn treat_crossing(&mut self, table: &Table, column: usize, is_fixed: bool) -> Option<Foreign> {
        let crossings = |edge: &Edge| {
            self.labels
                .along(edge)
                .filter(|labels| differ(*labels))
                .count()
        };
        let edge = self
            .edges
            .at((table.index, column))
            .find(|edge| crossings(edge) > 0)?;
        let parent = &self.schema.tables[edge.parent];
        if self.lines[&parent.index].columns.is_some() {
            return None;
        }
        if is_fixed
            && self.accounts.contains(&parent.index)
            && !self.settled.contains(&parent.index)
        {
            self.list_columns(parent);
            return None;
        }
        let (foreign, effect) = if edge.source != Source::Constraint {
            (
                Foreign::Keep,
                "It keeps its value, which leads nowhere in a copy.",
            )
        } else if !is_fixed {
            (
                Foreign::Unlink,
                "It becomes NULL there; `foreign = \"key\"` in its link keeps it.",
            )
        } else if self.tenants.are_in(table.index) {
            (Foreign::Key, "The tenant gets the keys of the other row.")
        } else {
            (
                Foreign::Omit,
                "These rows stay behind; `foreign = \"key\"` in its link delivers them, with the keys of the other row.",
            )
        };
        let text = format!(
            "{} leads to {} of another tenant (rows: {}). {effect}",
            table.columns[column].name,
            parent.name(),
            crossings(edge)
        );
        self.ask(Topic::Stays, table, &text, None);
        Some(foreign)
    }
}
