//! Remembers why a shared table waits. Its private rows can outlast the column or the grant that has shown whose they are.

use std::collections::BTreeSet;

use tables::schema::Table;

use super::{
    doubts::TableDoubt,
    waiting::{Review, Waiting},
};
use crate::{
    PrivacyError,
    input::Input,
    map::{
        NO_TABLE,
        seen::{OWNED_MAX, Sign, Waits},
    },
    model::TypeInUse,
};

impl Review<'_> {
    /// Returns a doubt for each sign that the database shows for a shared table which the operator has seen.
    pub(super) fn shared_doubts(
        &self,
        input: &mut Input<'_>,
        table: &Table,
        new_types: &[TypeInUse],
    ) -> Result<Vec<TableDoubt>, PrivacyError> {
        let is_shared = self.is_shared(table.index) && !self.holds_tenants(table);
        let Some(known) = self.known(table).filter(|_| is_shared) else {
            return Ok(Vec::new());
        };

        let mut doubts = Vec::new();
        let mut by_values = self.new_values(input, table)?;
        for column in self.new_ways(table, known) {
            let mut sign = self.sign(table.label(column), None, true);
            if self.unseen().contains(&(table.index, column)) {
                read_owned(input, table, column, &mut sign)?;
            }
            by_values.retain(|other| other.column != sign.column);
            doubts.push(TableDoubt::Divided(
                table.columns[column].name.clone(),
                sign,
            ));
        }

        let others = [
            self.new_assignments(table),
            self.types_of(table, new_types),
            by_values,
        ];
        doubts.extend(others.into_iter().flatten().map(TableDoubt::Marked));
        Ok(doubts)
    }

    /// Gives each waiting shared table the signs of its parents, which it keeps if it loses its link to them.
    pub(super) fn inherit_signs(&self, waiting: &mut Waiting) {
        let mut links = Vec::new();
        for &at in waiting.tables.keys().filter(|&&at| self.is_shared(at)) {
            let table = &self.schema.tables[at];
            let columns =
                (0..table.columns.len()).filter(|&column| !self.plain.contains(&(at, column)));
            let parents = columns.flat_map(|column| self.parents(table, column));
            links.extend(parents.map(|parent| (at, parent)));
        }

        let mut has_grown = true;
        while std::mem::take(&mut has_grown) {
            for (child, parent) in &links {
                for sign in waiting.signs.get(parent).cloned().unwrap_or_default() {
                    has_grown |= waiting.signs.entry(*child).or_default().insert(sign);
                }
            }
        }
    }

    pub(super) fn sign(&self, column: String, kind: Option<String>, names_owners: bool) -> Sign {
        let mut sign = Sign {
            column,
            kind,
            names_owners,
            owned: BTreeSet::new(),
            ownerless: BTreeSet::new(),
            mentions: 0,
        };
        sign.mentions = self.mentions(&sign);
        sign
    }

    /// Lets the shared tables wait for the signs of earlier rounds, unless the present ones say as much.
    pub(super) fn hold_for_earlier_signs(&self, waiting: &mut Waiting) {
        let Some(seen) = self
            .declared
            .seen
            .as_ref()
            .filter(|seen| !seen.waiting.is_empty())
        else {
            return;
        };

        let tables = self.schema.user_tables();
        for table in tables.filter(|table| self.is_shared(table.index)) {
            let present = waiting.signs.get(&table.index).cloned().unwrap_or_default();
            let signs = seen.waiting.get(&self.name(table)).into_iter().flatten();
            let open = signs.filter(|sign| self.is_open(sign) && !is_covered(sign, &present));
            let mut open: Vec<Sign> = open.cloned().collect();
            open.sort_by_key(|sign| !sign.names_owners);

            if open
                .first()
                .is_some_and(|sign| sign.names_owners || present.is_empty())
            {
                waiting.hold(table.index, TableDoubt::Earlier(open));
            }
        }
    }

    /// Adds the present signs to the `earlier` ones, and removes those despite which the map gives a table to everybody.
    ///
    /// The signs of a table that has got another owner stay: a deployment can bring back the earlier map.
    pub(crate) fn waits(&self, mut earlier: Waits, waiting: &Waiting) -> Waits {
        let tables = self.schema.user_tables();
        for table in tables.filter(|table| self.is_shared(table.index)) {
            let signs = earlier.entry(self.name(table)).or_default();
            signs.retain(|sign| self.is_open(sign));

            for sign in waiting.signs.get(&table.index).into_iter().flatten() {
                signs.retain(|other| !sign.covers(other));
                signs.insert(Sign {
                    ownerless: BTreeSet::new(),
                    ..sign.clone()
                });
            }
            // A new child of a table that waits for an earlier sign has none of its own.
            if signs.is_empty() {
                let doubt = waiting.tables.get(&table.index);
                signs.extend(doubt.and_then(TableDoubt::sign).cloned());
            }
        }
        earlier.retain(|_, signs| !signs.is_empty());
        earlier
    }

    fn is_open(&self, sign: &Sign) -> bool {
        self.mentions(sign) <= sign.mentions
    }

    /// Counts the things that the map says about a sign, also if its column is gone. To call it no link outweighs all others.
    fn mentions(&self, sign: &Sign) -> u8 {
        let columns = self.schema.columns_named(&sign.column);
        let column = columns.first();
        let id = column.map(|(table, column)| (table.index, *column));
        let links = self.declared.link_lines(self.schema);
        let line = id
            .and_then(|id| links.get(&id).copied())
            .or(self.declared.links.get(&sign.column));

        if line.is_some_and(|line| line.to == [NO_TABLE]) {
            return u8::MAX;
        }

        let said = match &sign.kind {
            Some(kind) => vec![line.is_some_and(|line| line.types.contains_key(kind))],
            // To list or withhold a column that names owners is no decision on their rows.
            None if sign.names_owners => vec![line.is_some()],
            None => vec![
                line.is_some(),
                id.is_some_and(|id| !self.unseen().contains(&id)),
                column.is_some_and(|(table, at)| self.names(table, *at)),
            ],
        };
        said.into_iter().map(u8::from).sum()
    }
}

/// Notes the rows with and without a value in a column, so that a later round sees if a private row has lost its mark.
fn read_owned(
    input: &mut Input<'_>,
    table: &Table,
    column: usize,
    sign: &mut Sign,
) -> Result<(), PrivacyError> {
    let mut keys = table.primary.clone();
    if keys.is_empty() {
        keys.extend(0..table.columns.len());
    }
    keys.retain(|&key| key != column);

    input.rows(table, &[&keys[..], &[column]].concat(), |row| {
        let mut hasher = blake3::Hasher::new();
        for &key in &keys {
            let text = row.value(key)?.map(|value| value.text).unwrap_or_default();
            hasher.update(text.as_bytes()).update(&[0]);
        }
        let [a, b, c, d, ..] = *hasher.finalize().as_bytes();
        let hash = u32::from_be_bytes([a, b, c, d]);

        if row.value(column)?.is_none() {
            sign.ownerless.insert(hash);
        } else if sign.owned.insert(hash) && sign.owned.len() > OWNED_MAX {
            sign.owned.pop_last();
        }
        Ok(())
    })?;
    // Equal rows of a table without a key can be in both.
    sign.ownerless.retain(|hash| !sign.owned.contains(hash));
    Ok(())
}

fn is_covered(sign: &Sign, others: &BTreeSet<Sign>) -> bool {
    others.iter().any(|other| other.covers(sign))
}
