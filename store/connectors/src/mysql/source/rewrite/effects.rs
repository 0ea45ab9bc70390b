//! Finds the rows that this transaction has written, by comparing its tables with those that a second session sees.
//!
//! Other sessions commit meanwhile, so the two read in turns. They cannot change a row that this transaction has written. Its
//! difference is therefore the same in each round, while theirs disappear.

use std::{
    collections::{BTreeSet, HashMap},
    hash::{BuildHasher, RandomState},
    ops::ControlFlow,
};

use tables::{database::SideEffect, rows::TableDescription};

use super::{Rewriter, TRIGGER_ADVICE, unchanged};
use crate::mysql::{
    client::{Client, Stop},
    failure::Failure,
    literal::{SUFFIX, quote},
    projection::Projection,
    table::prefix,
};

/// Maximum number of times that this session reads a table.
const ROUNDS_MAX: usize = 6;

/// Number of copies of a row that only this session sees, by its hash. It is negative for a deleted row, and `None` if others have
/// changed the number meanwhile.
type Surplus = HashMap<u64, Option<i64>>;

struct Comparison<'a> {
    table: &'a TableDescription,
    projection: Projection,
    hasher: RandomState,
    /// Rows that have differed in all rounds so far, or `None` in the first.
    suspects: Option<Surplus>,
    /// Lines of the suspects.
    lines: HashMap<u64, Vec<u8>>,
}

impl Rewriter {
    /// Returns the changes of some tables since the start of the transaction.
    pub(super) fn uncommitted(
        &mut self,
        tables: &BTreeSet<usize>,
    ) -> Result<Vec<SideEffect>, Failure> {
        let mut other = Client::connect(&self.endpoint, &Stop::default()).map_err(|failure| {
            let next_step =
                "allow the account a second connection, which checks what triggers write";
            unchanged(failure.to_string(), next_step)
        })?;
        other.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")?;
        other.execute("SET lock_wait_timeout=60")?;
        let effect = |&position: &usize| {
            let table = &self.database.transaction.description.tables[position];
            let mut comparison = Comparison {
                table,
                projection: Projection::new(table.row_columns().map(Some)),
                hasher: RandomState::new(),
                suspects: None,
                lines: HashMap::new(),
            };
            let surplus = comparison.settle(&mut self.database.transaction.client, &mut other)?;
            let new = surplus.iter().filter(|(_, count)| **count > Some(0));
            Ok(SideEffect {
                table: position,
                written: new
                    .filter_map(|(hash, _)| comparison.lines.remove(hash))
                    .collect(),
                growth: surplus.values().flatten().sum(),
            })
        };
        tables.iter().map(effect).collect()
    }
}

impl Comparison<'_> {
    /// Reads until two rounds agree.
    fn settle(&mut self, own: &mut Client, other: &mut Client) -> Result<Surplus, Failure> {
        let mut before = self.hashes(other)?;
        for _ in 0..ROUNDS_MAX {
            let (seen, after) = (self.hashes(own)?, self.hashes(other)?);
            let mut found = surplus([&before, &seen, &after]);
            let earlier = |hash: &u64| self.suspects.as_ref().map(|all| all.get(hash));
            found.retain(|hash, count| match self.table.keys.primary.is_empty() {
                // Others can add an equal row to one of this transaction.
                true => earlier(hash) != Some(None),
                false => count.is_some() && earlier(hash).is_none_or(|old| old == Some(count)),
            });
            if found
                .iter()
                .all(|(hash, count)| count.is_some() && earlier(hash) == Some(Some(count)))
            {
                return Ok(found);
            }
            (self.suspects, before) = (Some(found), after);
        }
        let name = &self.table.name;
        Err(unchanged(
            format!(
                "cannot tell what triggers write to {name}, because other sessions keep writing equal rows"
            ),
            &format!("give the table a primary key, or {TRIGGER_ADVICE}"),
        ))
    }

    /// Returns the sorted hashes of the suspects that a session sees, or at first of all rows.
    fn hashes(&mut self, client: &mut Client) -> Result<Vec<u64>, Failure> {
        let (table, mut hashes) = (self.table, Vec::new());
        let sql = format!("SELECT {} FROM {}", self.projection.sql, quote(&table.name));
        client.for_each_row(sql, &mut |mut row| {
            let hash = self.hasher.hash_one(row.0);
            let is_suspect = self.suspects.as_ref().map(|all| all.contains_key(&hash));
            hashes.extend((is_suspect != Some(false)).then_some(hash));
            if is_suspect == Some(true) {
                let mut line = prefix(&table.name, &table.columns).into_bytes();
                self.projection.write(&mut row, b',', &mut line)?;
                line.extend_from_slice(SUFFIX);
                self.lines.insert(hash, line);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        hashes.sort_unstable();
        Ok(hashes)
    }
}

/// Compares the sorted hashes of three passes: of the other session, of this one, and of the other again.
fn surplus(mut passes: [&[u64]; 3]) -> Surplus {
    let mut found = Surplus::new();
    while let Some(&hash) = passes.iter().filter_map(|pass| pass.first()).min() {
        let [before, seen, after] = passes.each_mut().map(|pass| {
            let count = pass.iter().take_while(|own| **own == hash).count();
            *pass = &pass[count..];
            count as i64
        });
        if before != seen || seen != after {
            found.insert(hash, (before == after).then_some(seen - before));
        }
    }
    found
}
