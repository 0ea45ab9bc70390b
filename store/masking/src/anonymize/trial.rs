//! Runs rules without making a copy, and reports all failures instead of the first one. Drafts use it to correct themselves.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use tables::{database::Scan, schema::Schema};

use super::{
    batch,
    check::Check,
    columns::{self, ColumnId, ColumnRules},
    layout,
    mask::Masker,
    named,
    plan::{Compiled, compile},
    search::Search,
    survey,
};
use crate::{
    leak::{Filter, Place},
    rules::Rules,
    transform::{Keys, Transformer},
};
use owners::{PrivacyError, Problem, input::Input, sort::Sorter, tenant::conceal::Concealment};

/// Number of values with which a constraint must be tested. A table with fewer rows is masked with several keys.
const TESTS_MIN: u64 = 32;
/// Maximum number of identifiers that a trial reports.
const REPORTED_MAX: usize = 200_000;

/// Problem of the rules, with the position of its table if a row has caused it.
pub(crate) type Failure = (Option<usize>, Problem);

/// Rules that fit their schema.
pub(crate) struct Trial<'a> {
    schema: &'a Schema,
    rules: Rules,
    columns: Vec<Vec<ColumnRules>>,
    compiled: Compiled,
}

/// Identifiers that the copy would contain.
pub(crate) struct Leaks {
    pub(crate) filter: Filter,
    /// Columns that each identifier comes from, by its hash.
    pub(crate) origins: HashMap<u128, Vec<ColumnId>>,
    /// Columns that would contain them.
    pub(crate) columns: BTreeSet<ColumnId>,
    /// Hashes of those in `schema`.
    pub(crate) in_schema: BTreeSet<u128>,
    /// The SQL of the copy, and the names in its manifest.
    pub(crate) schema: String,
    /// Descriptions of the places.
    pub(crate) places: BTreeSet<String>,
}

impl<'a> Trial<'a> {
    /// Fails with [`PrivacyError::Rules`] if the rules do not fit the schema.
    pub(crate) fn new(
        input: &mut Input<'_>,
        schema: &'a Schema,
        mut rules: Rules,
    ) -> Result<Self, PrivacyError> {
        let (mut map, mut problems) = (rules.map().resolve(schema)?, Vec::new());
        let mut columns = columns::assign(schema, &mut map, &rules, &mut problems);
        rules.tables.clear();
        named::expand(schema, &map, &mut rules, &mut problems);
        let compiled = compile(
            schema,
            &rules,
            &map,
            &columns,
            &Concealment::default(),
            problems,
        )?;
        survey::learn_spellings(input, schema, &map, &mut columns)?;
        Ok(Self {
            schema,
            rules,
            columns,
            compiled,
        })
    }

    /// Masks some tables without the leak check, and returns the first failure of each.
    pub(crate) fn mask(
        &self,
        input: &mut Input<'_>,
        tables: &BTreeSet<usize>,
    ) -> Result<Vec<Failure>, PrivacyError> {
        let mut failures = Vec::new();
        for (table, checks) in self
            .compiled
            .tables
            .iter()
            .filter(|(table, _)| tables.contains(table))
        {
            failures.extend(self.try_table(input, *table, checks, None)?);
        }
        Ok(failures)
    }

    /// Masks and searches everything.
    pub(crate) fn run(
        self,
        input: &mut Input<'_>,
    ) -> Result<(Vec<Failure>, Option<Leaks>), PrivacyError> {
        let (schema, mut failures) = (self.schema, Vec::new());
        let mut search = Search::new(schema, &self.rules.not_identifiers)?;
        for (table, columns) in schema.tables.iter().zip(&self.columns) {
            search.collect(input, table, columns)?;
        }
        let source = input.database.description().source.name.clone();
        let copied = self
            .compiled
            .tables
            .iter()
            .map(|(table, _)| &schema.tables[*table]);
        let names = copied
            .flat_map(|table| &table.columns)
            .map(|column| &*column.name)
            .chain([&*source]);
        search.in_schema(schema.syntax, &self.compiled.scripts, names.clone())?;
        for (table, checks) in &self.compiled.tables {
            failures.extend(self.try_table(input, *table, checks, Some(&mut search))?);
        }
        let text = || {
            names
                .chain(self.compiled.scripts.iter().map(String::as_str))
                .collect::<Vec<_>>()
                .join("\0\n")
        };
        Ok((failures, leaks(search, text)?))
    }

    fn try_table(
        &self,
        input: &mut Input<'_>,
        table: usize,
        checks: &[Check],
        search: Option<&mut Search>,
    ) -> Result<Option<Failure>, PrivacyError> {
        let is_permuted = |(column, rules): (usize, &ColumnRules)| {
            rules
                .transformers()
                .any(|rule| matches!(rule, Transformer::Permute { .. }))
                && checks.iter().any(|check| check.reads(column))
        };
        let result = self
            .mask_table(input, table, checks, 0, search)
            .and_then(|rows| {
                let depends_on_key =
                    rows > 0 && self.columns[table].iter().enumerate().any(is_permuted);
                let keys = if depends_on_key { TESTS_MIN / rows } else { 0 };
                (1..=keys as u8)
                    .try_for_each(|key| self.mask_table(input, table, checks, key, None).map(drop))
            });
        match result {
            Ok(()) => Ok(None),
            Err(PrivacyError::Row { problem, .. } | PrivacyError::Program(problem)) => {
                Ok(Some((Some(table), problem)))
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the number of rows.
    fn mask_table(
        &self,
        input: &mut Input<'_>,
        index: usize,
        checks: &[Check],
        key: u8,
        search: Option<&mut Search>,
    ) -> Result<u64, PrivacyError> {
        let (syntax, table) = (self.schema.syntax, &self.schema.tables[index]);
        let (mut check, identifiers) = search
            .map(|search| {
                (
                    &mut search.check,
                    (&search.filter, &search.places[index][..]),
                )
            })
            .unzip();
        let masker = Masker {
            syntax,
            table,
            plan: &layout::plan_table(syntax, &self.rules, table, &self.columns[index], checks),
            keys: &Keys::derive(&[key; 32]),
            identifiers,
            secret: &[key; 32],
            progress: &input.progress.clone(),
        };
        let (mut keys, mut failure, mut previous) = (Sorter::default(), None, None);
        // A pass that ends early can leave the database unusable, so it goes on after a failure.
        let rows = batch::process(
            table,
            |sink| input.lines(Scan::all(index), sink),
            |batch| Ok(masker.mask(batch)),
            |masked| match masked {
                Ok(mut masked) => {
                    (masked.keys.into_iter()).try_for_each(|key| keys.push(key))?;
                    check
                        .iter_mut()
                        .try_for_each(|check| check.add_suspects(&mut masked.suspects))
                }
                Err(error) => {
                    failure.get_or_insert(error);
                    Ok(())
                }
            },
        )?;
        failure.map_or(Ok(()), Err)?;
        keys.drain(|key| match previous.replace(key) == Some(key) {
            true => Err(masker.duplicate(key)),
            false => Ok(()),
        })?;
        Ok(rows)
    }
}

fn leaks(
    mut search: Search,
    schema: impl FnOnce() -> String,
) -> Result<Option<Leaks>, PrivacyError> {
    let (mut origins, mut pairs) = (HashMap::<u128, Vec<Place>>::new(), BTreeSet::new());
    let (mut in_schema, last) = (
        BTreeSet::new(),
        search.places.iter().flatten().max().copied(),
    );
    search.check.matches(|found| {
        pairs.extend(found.origins.iter().map(|origin| (found.place, *origin)));
        let is_in_schema = Some(found.place) > last;
        if origins.len() < REPORTED_MAX || is_in_schema {
            origins
                .entry(found.hash)
                .or_insert_with(|| found.origins.to_vec());
            in_schema.extend(is_in_schema.then_some(found.hash));
        }
    })?;
    if pairs.is_empty() {
        return Ok(None);
    }
    let mut columns = BTreeMap::new();
    for (table, places) in search.places.iter().enumerate() {
        columns.extend(
            places
                .iter()
                .enumerate()
                .map(|(column, place)| (*place, (table, column))),
        );
    }
    let ids = |places: Vec<Place>| places.iter().map(|place| columns[place]).collect();
    let describe = |(place, origin): &(Place, Place)| {
        format!(
            "{} would contain identifiers of {}",
            search.check.name(*place),
            search.check.name(*origin)
        )
    };
    Ok(Some(Leaks {
        origins: origins
            .into_iter()
            .map(|(hash, places)| (hash, ids(places)))
            .collect(),
        columns: pairs
            .iter()
            .filter_map(|(place, _)| columns.get(place).copied())
            .collect(),
        schema: if in_schema.is_empty() {
            String::new()
        } else {
            schema()
        },
        in_schema,
        places: pairs.iter().map(describe).collect(),
        filter: search.filter,
    }))
}
