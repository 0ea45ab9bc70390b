//! Asks the database for the rows of some tenants, their children and their parents, until no new key appears.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet, HashSet},
    ops::{ControlFlow, Range},
    sync::atomic::Ordering,
};

use tables::{
    database::{Scan, Term, Test},
    schema::{Schema, Table},
    values::Type,
};

use super::{
    excerpt::{Lines, Part},
    terms,
};
use crate::{
    PrivacyError,
    input::{Input, Row, stop_if_asked},
    map::Reference,
    subset::{
        keys::{KeyReader, Uses},
        paths::Path,
        settled::Settled,
    },
};

/// Maximum number of rounds in each direction. A deep tree needs one for each level.
const ROUNDS_MAX: usize = 32;
/// Maximum number of keys in memory. Reading all rows is faster than asking for more.
const KEYS_MAX: usize = 500_000;
/// Maximum number of terms in one query.
const TERMS_MAX: usize = 200;
/// Memory in bytes for rows that need no second query. Tests use little, so that some do.
const LINES_LEN_MAX: usize = if cfg!(test) { 1 << 10 } else { 32 << 20 };

/// New terms, by table.
pub(super) type Round = BTreeMap<usize, Vec<Term>>;

/// Position of a tenant column, the type of its key, and the canonical values of the tenants.
type TenantColumn<'a> = (usize, &'a Type, BTreeSet<Cow<'a, str>>);

/// Keys, of which some have not been used in a query.
#[derive(Clone, Default)]
struct KeySet {
    all: HashSet<Vec<u8>>,
    new: Vec<Vec<u8>>,
}

/// Keys that the references with the same parents have.
#[derive(Clone, Default)]
struct Target {
    /// Some parent is in a table that is not complete.
    is_partial: bool,
    /// Children must be looked up by these keys.
    has_children: bool,
    /// A key that is present needs no query for more parents.
    is_unique: bool,
    /// Keys of the rows that may be the tenant's.
    owning: KeySet,
    /// Keys of all rows that were found.
    present: HashSet<Vec<u8>>,
    /// Keys that these rows refer to.
    wanted: KeySet,
}

struct Rounds<'a> {
    schema: &'a Schema,
    settled: &'a Settled,
    references: &'a [Reference],
    reader: KeyReader<'a>,
    columns: Vec<Option<TenantColumn<'a>>>,
    targets: Vec<Target>,
    parts: Vec<Option<Part>>,
    key_count: usize,
    lines_len: usize,
    fields: Vec<Range<usize>>,
    /// All rows must be read. A pass goes on nevertheless, because ending it can make the database unusable.
    has_given_up: bool,
}

/// Returns the rows that the excerpts of some tenants have of each table, or `None` if all rows must be read.
///
/// The result also has the rows that `orphans` finds, with their children.
pub(super) fn find(
    input: &mut Input<'_>,
    schema: &Schema,
    settled: &Settled,
    ids: &[&str],
    orphans: Round,
) -> Result<Option<Vec<Option<Part>>>, PrivacyError> {
    let mut rounds = Rounds::new(schema, settled, &settled.map.references, ids);
    let Some([mut round, mut ownerless]) = rounds.first_terms() else {
        return Ok(None);
    };
    for (table, terms) in orphans {
        ownerless.entry(table).or_default().extend(terms);
    }
    for count in 0.. {
        // A table that is asked only once needs no second query for its rows.
        for (table, terms) in &mut round {
            terms.extend(ownerless.remove(table).unwrap_or_default());
        }
        if round.is_empty() {
            round = std::mem::take(&mut ownerless);
        }
        if round.is_empty() {
            break;
        }
        rounds.ask(input, round, true)?;
        match rounds.children().filter(|_| count < ROUNDS_MAX) {
            Some(next) => round = next,
            None => return Ok(None),
        }
    }
    for table in (schema.tables.iter()).filter(|table| settled.paths[table.index] == Path::Whole) {
        rounds.read_shared(input, table)?;
    }
    for _ in 0..ROUNDS_MAX {
        match rounds.parents() {
            None => break,
            Some(round) if round.is_empty() => {
                if let Some(table) = settled.labels {
                    rounds.parts[table] = None;
                }
                return Ok(Some(rounds.parts));
            }
            Some(round) => rounds.ask(input, round, false)?,
        }
    }
    Ok(None)
}

impl<'a> Rounds<'a> {
    fn new(
        schema: &'a Schema,
        settled: &'a Settled,
        references: &'a [Reference],
        ids: &[&'a str],
    ) -> Self {
        let columns = settled.tenant_columns(schema).into_iter().map(|column| {
            let (column, domain) = column?;
            Some((
                column,
                domain,
                BTreeSet::from_iter(ids.iter().map(|&id| domain.canonical(id))),
            ))
        });
        let parts =
            (0..settled.paths.len()).map(|table| settled.is_partial(table).then(Part::default));
        let mut rounds = Self {
            schema,
            settled,
            references,
            reader: KeyReader::new(schema, references),
            columns: columns.collect(),
            targets: vec![Target::default(); references.len()],
            parts: parts.collect(),
            key_count: 0,
            lines_len: 0,
            fields: Vec::new(),
            has_given_up: false,
        };
        for (index, reference) in references.iter().enumerate() {
            let has_children = rounds.needs_children(index);
            let target = &mut rounds.targets[rounds.reader.targets[index]];
            target.has_children |= has_children;
            target.is_partial = (reference.parents.iter()).any(|key| settled.is_partial(key.table));
            if rounds.reader.targets[index] == index {
                target.is_unique = terms::has_one_parent(schema, reference);
            }
        }
        rounds
    }

    fn needs_children(&self, reference: usize) -> bool {
        self.leads_to_children(&self.references[reference])
            || self.settled.scope.guests.memberships.contains(&reference)
    }

    /// Returns true if a reference can lead to rows that a query for the tenant column does not find.
    fn leads_to_children(&self, reference: &Reference) -> bool {
        let (settled, table) = (self.settled, reference.child.table);
        settled.owns(reference)
            && (reference.parents.iter()).any(|key| settled.paths[key.table].has_owners())
            && (self.columns[table].is_none() || settled.scope.mixes_persons(table))
    }

    /// Returns the terms for the rows that name one of the tenants or none, and those for the children without a parent.
    fn first_terms(&self) -> Option<[Round; 2]> {
        let (mut named, mut ownerless) = (Round::new(), Round::new());
        let by_child = self.settled.map.by_child();
        for table in &self.schema.tables {
            if let Some((column, key, values)) = &self.columns[table.index] {
                let own = &table.columns[*column].domain;
                let tests = [terms::test(
                    own,
                    key,
                    values
                        .iter()
                        .map(|value| &**value)
                        .chain(self.settled.scope.no_tenant(table.index, *column)),
                )?]
                .into_iter();
                let tests = tests.chain((!own.is_required).then_some(Test::IsNull));
                named.insert(
                    table.index,
                    tests.map(|test| vec![(*column, test)]).collect(),
                );
            } else if (self.settled.labels == Some(table.index)
                || self
                    .settled
                    .scope
                    .rules
                    .as_ref()
                    .is_some_and(|rules| rules[table.index].no_tenant.is_some()))
                && self.parts[table.index].is_some()
            {
                return None;
            } else {
                let references = by_child[table.index]
                    .iter()
                    .map(|&index| &self.references[index]);
                let owning = references.filter(|reference| self.leads_to_children(reference));
                let term = terms::without_parents(self.schema, owning);
                ownerless.extend(term.map(|term| (table.index, vec![term])));
            }
        }
        Some([named, ownerless])
    }

    /// Returns the terms for the children of the new keys.
    fn children(&mut self) -> Option<Round> {
        let keys = (self.targets.iter_mut()).map(|target| std::mem::take(&mut target.owning.new));
        let (keys, mut round) = (Vec::from_iter(keys), Round::new());
        for (index, reference) in self.references.iter().enumerate() {
            let target = self.reader.targets[index];
            if !keys[target].is_empty() && self.needs_children(index) {
                let term = terms::children(self.schema, reference, &keys[target])?;
                round.entry(reference.child.table).or_default().push(term);
            }
        }
        (!self.has_given_up).then_some(round)
    }

    /// Returns the terms for the parents that may be missing.
    fn parents(&mut self) -> Option<Round> {
        let mut round = Round::new();
        for (reference, target) in self.references.iter().zip(&mut self.targets) {
            let mut keys = std::mem::take(&mut target.wanted.new);
            if target.is_unique {
                keys.retain(|key| !target.present.contains(key));
            }
            for end in &reference.parents {
                if !keys.is_empty() && self.parts[end.table].is_some() {
                    let term = terms::with_keys(self.schema, reference, end, &keys)?;
                    round.entry(end.table).or_default().push(term);
                }
            }
        }
        (!self.has_given_up).then_some(round)
    }

    /// Runs one query for each table. With `descends`, the rows that name no other tenant may be the tenant's.
    fn ask(
        &mut self,
        input: &mut Input<'_>,
        round: Round,
        descends: bool,
    ) -> Result<(), PrivacyError> {
        for (index, terms) in round {
            let table = &self.schema.tables[index];
            let mut part = self.parts[index].take().expect("only parts are asked for");
            self.has_given_up |= part.terms.len() + terms.len() > TERMS_MAX;
            if self.has_given_up {
                break;
            }
            let mut uses = self.reader.uses_of(table);
            let column = self.columns[index].as_ref().map(|(column, ..)| *column);
            uses.columns
                .extend(self.settled.scope.naming_columns(index, column));
            part.lines =
                (part.terms.is_empty() && self.lines_len < LINES_LEN_MAX).then(Lines::default);
            let scan = Scan {
                columns: part.lines.is_none().then_some(&uses.columns),
                ..Scan::all(index)
            };
            let progress = &input.progress;
            let read = input.database.read_matching(scan, &terms, &mut |line| {
                (progress.bytes_read).fetch_add(line.len() as u64, Ordering::Relaxed);
                self.keep(&mut part, line);
                self.add_line(table, &uses, line, descends);
                stop_if_asked(progress).map_or(ControlFlow::Break(()), ControlFlow::Continue)
            });
            stop_if_asked(progress)?;
            self.has_given_up |= read.transpose()?.is_none();
            part.terms.extend(terms);
            self.parts[index] = Some(part);
        }
        Ok(())
    }

    /// Reads the keys of a shared table, if it can need parents in other tables.
    fn read_shared(&mut self, input: &mut Input<'_>, table: &Table) -> Result<(), PrivacyError> {
        let mut references = self.references.iter().zip(&self.reader.targets);
        if !self.has_given_up
            && references.any(|(reference, &target)| {
                reference.child.table == table.index && self.targets[target].is_partial
            })
        {
            let uses = self.reader.uses_of(table);
            let scan = Scan {
                columns: Some(&uses.columns),
                ..Scan::all(table.index)
            };
            input.lines(scan, |_, line| {
                self.add_line(table, &uses, line, false);
                Ok(())
            })?;
        }
        Ok(())
    }

    fn keep(&mut self, part: &mut Part, line: &[u8]) {
        if let Some(lines) = &mut part.lines {
            self.lines_len += size_of::<usize>() + line.len();
            if self.lines_len < LINES_LEN_MAX {
                lines.push(line);
            } else {
                part.lines = None;
            }
        }
    }

    /// Gives up at a malformed row, which the pass over all rows then reports with its position.
    fn add_line(&mut self, table: &Table, uses: &Uses<'_>, line: &[u8], descends: bool) {
        self.has_given_up = self.has_given_up
            || self.add_keys(table, uses, line, descends).is_err()
            || self.key_count > KEYS_MAX;
    }

    fn add_keys(
        &mut self,
        table: &Table,
        uses: &Uses<'_>,
        line: &[u8],
        mut descends: bool,
    ) -> Result<(), PrivacyError> {
        let row = Row::split(table, 0, line, &mut self.fields)?;
        if let Some((column, domain, tenants)) = &self.columns[table.index] {
            descends &= self
                .settled
                .scope
                .named_tenant(row, *column)?
                .is_none_or(|own| tenants.contains(&*domain.canonical(&own)));
        }
        self.reader.read(uses, row, |key| {
            let target = &mut self.targets[key.target];
            if target.is_partial && key.is_child {
                let is_found = target.is_unique && target.present.contains(key.bytes);
                self.key_count += usize::from(!is_found && target.wanted.insert(key.bytes));
            } else if target.is_partial {
                self.key_count += usize::from(target.present.insert(key.bytes.to_vec()));
                if descends && target.has_children {
                    self.key_count += usize::from(target.owning.insert(key.bytes));
                }
            }
            Ok(())
        })
    }
}

impl KeySet {
    /// Returns true if the key is new.
    fn insert(&mut self, key: &[u8]) -> bool {
        let is_new = !self.all.contains(key);
        if is_new {
            self.all.insert(key.to_vec());
            self.new.push(key.to_vec());
        }
        is_new
    }
}
