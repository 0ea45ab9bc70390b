//! Remembers why a shared table waits. Its private rows can outlast the column or the grant that has shown whose they are.

use super::{
    doubts::TableDoubt,
    waiting::{Review, Waiting},
};
use crate::map::{
    NO_TABLE,
    seen::{Sign, Waits},
};

impl Review<'_> {
    pub(super) fn sign(&self, column: String, kind: Option<String>, names_owners: bool) -> Sign {
        let mut sign = Sign {
            column,
            kind,
            names_owners,
            mentions: 0,
        };
        sign.mentions = self.mentions(&sign);
        sign
    }

    /// Lets the shared tables wait for the signs of earlier rounds, unless their present doubt says as much.
    pub(super) fn hold_for_earlier_signs(&self, waiting: &mut Waiting) {
        let Some(seen) = &self.declared.seen else {
            return;
        };

        let tables = self.schema.user_tables();
        for table in tables.filter(|table| self.is_shared(table.index)) {
            let present = waiting.tables.get(&table.index).and_then(TableDoubt::sign);
            let signs = seen.waiting.get(&self.name(table)).into_iter().flatten();
            let strongest = signs
                .filter(|&sign| self.is_open(sign) && Some(sign) != present)
                .max_by_key(|sign| sign.names_owners);

            if let Some(sign) = strongest.filter(|sign| sign.names_owners || present.is_none()) {
                waiting.hold(table.index, TableDoubt::Earlier(sign.clone()));
            }
        }
    }

    /// Returns the `earlier` signs on which the map has not decided, and those for which tables wait now.
    pub(crate) fn waits(&self, mut earlier: Waits, waiting: &Waiting) -> Waits {
        for table in self.schema.user_tables() {
            let doubt = waiting.tables.get(&table.index);
            if let Some(sign) = doubt.and_then(TableDoubt::sign) {
                let signs = earlier.entry(self.name(table)).or_default();
                signs.insert(sign.clone());
            } else if self.has_line(table) && !self.is_shared(table.index) {
                earlier.remove(&self.name(table));
            }
        }

        earlier.retain(|_, signs| {
            signs.retain(|sign| self.is_open(sign));
            !signs.is_empty()
        });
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
            None => vec![
                line.is_some(),
                id.is_some_and(|id| !self.unseen().contains(&id)),
                // To withhold a column that names owners is no decision on their rows.
                !sign.names_owners && column.is_some_and(|(table, at)| self.names(table, *at)),
            ],
        };
        said.into_iter().map(u8::from).sum()
    }
}
