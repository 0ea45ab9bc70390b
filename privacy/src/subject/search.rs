//! Finds the rows of a person in one state of a database.
//!
//! 1. The *roots* are the rows of persons that have an identifier or a known key. Their other identifiers find more roots.
//! 2. Rows that refer to the person's rows by `via` are the person's too, over any number of steps.
//! 3. A row with an identifier that belongs to nobody else, such as the order of a guest, is the person's.

use std::collections::{BTreeMap, BTreeSet};

use connectors::database::Database;
use snapshot::progress::Progress;

use super::{
    StoredMap, Who, evidence, failure,
    found::{Found, neighbours},
    map::{SubjectMap, unclassified},
    person::{self, KnownRow, Person},
};
use crate::{
    PrivacyError,
    input::{Input, Row},
    schema::{Schema, Table},
    spelling::letters::{composed, fold},
    subset::{RowSet, graph::Graph},
};

/// Positions of rows, by table.
type Positions = BTreeMap<usize, BTreeSet<u64>>;

/// An open database with its map.
pub(super) struct Search<'a> {
    pub(super) input: Input<'a>,
    pub(super) schema: Schema,
    pub(super) map: SubjectMap,
    pub(super) warnings: Vec<String>,
}

#[derive(Default)]
struct Matches {
    roots: Positions,
    /// Rows with an identifier in tables with `via`, by table and position, with the columns.
    naming: BTreeMap<(usize, u64), Vec<usize>>,
}

/// Opens the databases of some maps, and returns each with the references to a person in it. The identifiers from one database
/// also apply to the others.
pub(super) fn identify(
    maps: &[StoredMap],
    who: &Who,
    progress: &Progress,
) -> Result<Vec<(Search<'static>, Person)>, PrivacyError> {
    let mut searches = Vec::new();
    for stored in maps {
        searches.push(Search::new(stored, stored.open()?, progress)?);
    }
    let count = |column| {
        searches
            .iter()
            .filter(|search| search.has_personal_column(column))
            .count()
    };
    match who.column().map(count) {
        None | Some(1) => {}
        Some(0) => {
            return Err(failure(
                "no table with personal data has the column before `=`",
                "write TABLE.COLUMN=VALUE, with a table that the map lists under `personal`",
            ));
        }
        // The same key can name different persons.
        Some(_) => {
            return Err(failure(
                "several databases have the column before `=`",
                "name the person by an identifier, or choose one database with `--database URL`",
            ));
        }
    }
    let persons: Vec<Person> = searches
        .iter_mut()
        .map(|search| search.identify(who))
        .collect::<Result<_, _>>()?;
    let identifiers: BTreeSet<_> = persons
        .iter()
        .flat_map(|person| &person.identifiers)
        .copied()
        .collect();
    let persons = persons.into_iter().map(|person| Person {
        identifiers: identifiers.clone(),
        ..person
    });
    Ok(searches.into_iter().zip(persons).collect())
}

impl<'a> Search<'a> {
    pub(super) fn new(
        stored: &StoredMap,
        database: Box<dyn Database + 'a>,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let schema = Schema::read(database.description())?;
        let left = unclassified(&stored.map, &schema);
        let warning = format!(
            "tables that were not searched, because {} does not classify them: {}",
            stored.path.display(),
            left.join(", ")
        );
        Ok(Self {
            map: stored.resolve(&schema)?,
            warnings: (!left.is_empty()).then_some(warning).into_iter().collect(),
            input: Input::new(database, progress),
            schema,
        })
    }

    pub(super) fn find(&mut self, mut person: Person) -> Result<Found, PrivacyError> {
        let matches = loop {
            let (matches, known) = (self.matches(&person)?, person.identifiers.len());
            person.extend(self.describe(&matches.roots)?);
            if person.identifiers.len() == known {
                break matches;
            }
        };
        let no_columns = vec![None; self.schema.tables.len()];
        let mut graph = Graph::read(
            &mut self.input,
            &self.schema,
            &self.map.links,
            &no_columns,
            |_, _| Ok(()),
        )?;
        let (map, mut own) = (&self.map, RowSet::default());
        for (table, positions) in &matches.roots {
            own.extend(
                positions
                    .iter()
                    .map(|position| graph.rows[*table].start + position),
            );
        }
        let mut naming = BTreeMap::new();
        for ((table, position), columns) in matches.naming {
            let row = graph.rows[table].start + position;
            match neighbours(&mut graph.to_parents, row)?
                .iter()
                .any(|parent| map.is_via(parent.reference))
            {
                true => drop(naming.insert(row, columns)),
                false => own.insert(row),
            }
        }
        graph
            .to_children
            .spread(&mut own, |child| map.is_via(child.reference))?;
        naming.retain(|row, _| !own.contains(*row));
        let (about, parents, unshared) = Default::default();
        let mut found = Found {
            graph,
            person,
            own,
            about,
            naming,
            parents,
            unshared,
        };
        found.add_neighbours(map)?;
        Ok(found)
    }

    /// Passes the rows of a table that are in `wanted` to `visit`, with their numbers. Reads nothing if there are none.
    pub(super) fn read(
        input: &mut Input<'_>,
        graph: &Graph,
        table: &Table,
        wanted: &RowSet,
        mut visit: impl FnMut(u64, Row<'_>) -> Result<(), PrivacyError>,
    ) -> Result<(), PrivacyError> {
        let rows = &graph.rows[table.index];
        if wanted
            .first_from(rows.start)
            .is_some_and(|first| first < rows.end)
        {
            input.rows(table, &all_columns(table), |row| {
                match wanted.contains(rows.start + row.number) {
                    true => visit(rows.start + row.number, row),
                    false => Ok(()),
                }
            })?;
        }
        Ok(())
    }

    fn has_personal_column(&self, name: &str) -> bool {
        let is_personal = |table: &Table| {
            self.map.rules[table.index]
                .as_ref()
                .is_some_and(|rule| !rule.is_shared)
        };
        self.schema
            .find_column(name)
            .is_ok_and(|found| is_personal(found[0].0))
    }

    fn identify(&mut self, who: &Who) -> Result<Person, PrivacyError> {
        let mut person = Person::default();
        let roots = match who.column() {
            Some(column) if self.has_personal_column(column) => {
                self.row_with(column, who.value())?
            }
            Some(_) => Positions::new(),
            None => {
                person.identifiers.extend(person::identifier(who.value()));
                self.warn_of_other_accents(who.value())?;
                self.matches(&person)?.roots
            }
        };
        for (table, rows) in roots.iter().filter(|(_, rows)| rows.len() > 1) {
            self.warnings.push(format!(
                "{} rows of {} have this identifier; if they are different persons, name one as TABLE.COLUMN=VALUE",
                rows.len(),
                self.schema.tables[*table].name()
            ));
        }
        person.extend(self.describe(&roots)?);
        Ok(person)
    }

    /// Warns of identifiers that differ only in their accents. They can be those of others, so the search leaves them out.
    fn warn_of_other_accents(&mut self, wanted: &str) -> Result<(), PrivacyError> {
        let (folded, own) = (fold(wanted), person::identifier(&composed(wanted)));
        for (table, rule) in self.schema.tables.iter().zip(&self.map.rules) {
            let Some(rule) = rule.as_ref().filter(|rule| !rule.identifiers.is_empty()) else {
                continue;
            };
            let is_similar = |text: &str| {
                !(text.is_ascii() && wanted.is_ascii())
                    && fold(text.trim()) == folded
                    && person::identifier(&composed(text)) != own
            };
            let mut count = 0;
            self.input.rows(table, &rule.identifiers, |row| {
                for &column in &rule.identifiers {
                    count += u64::from(
                        row.value(column)?
                            .is_some_and(|value| is_similar(&value.text)),
                    );
                }
                Ok(())
            })?;
            self.warnings.extend((count > 0).then(|| format!(
                "identifiers in {} that differ from this one only in accents or punctuation: {count}; if they are the same person, repeat the command with their spelling",
                table.name()
            )));
        }
        Ok(())
    }

    /// Returns the only row that has a value in the column `TABLE.COLUMN`, if there is one.
    fn row_with(&mut self, name: &str, wanted: &str) -> Result<Positions, PrivacyError> {
        let (mut found, mut equivalent) = (Positions::new(), Positions::new());
        for (table, column) in self.schema.find_column(name)? {
            let domain = &table.columns[column].domain;
            self.input.rows(table, &[column], |row| {
                let Some(value) = row.value(column)? else {
                    return Ok(());
                };
                let (text, wanted) = (domain.canonical(&value.text), domain.canonical(wanted));
                if text == wanted {
                    found.entry(table.index).or_default().insert(row.number);
                } else if composed(&text) == composed(&wanted) {
                    equivalent
                        .entry(table.index)
                        .or_default()
                        .insert(row.number);
                }
                Ok(())
            })?;
        }
        // Two keys can differ only in the composition of their accents.
        let found = if found.is_empty() { equivalent } else { found };
        match found.values().map(BTreeSet::len).sum() {
            0 | 1 => Ok(found),
            count @ 2_usize.. => Err(failure(
                format!("{count} rows have this value in the column {name}"),
                "name one person by the primary key, or by the value of an identity column alone",
            )),
        }
    }

    fn matches(&mut self, person: &Person) -> Result<Matches, PrivacyError> {
        let mut matches = Matches::default();
        for (table, rule) in self.schema.tables.iter().zip(&self.map.rules) {
            let has_rows = person.rows.contains_key(table.name());
            let Some(rule) = rule
                .as_ref()
                .filter(|rule| has_rows || !rule.identifiers.is_empty())
            else {
                continue;
            };
            let columns = if has_rows {
                all_columns(table)
            } else {
                rule.identifiers.clone()
            };
            let telling = evidence::columns(table, &rule.identifiers);
            self.input.rows(table, &columns, |row| {
                let mut naming = Vec::new();
                for &column in &rule.identifiers {
                    let is_named = row.value(column)?.is_some_and(|value| {
                        person::equivalent_identifiers(&value.text)
                            .any(|digest| person.identifiers.contains(&digest))
                    });
                    naming.extend(is_named.then_some(column));
                }
                if person.has_row(row, &telling)? || (!naming.is_empty() && rule.via.is_empty()) {
                    matches
                        .roots
                        .entry(table.index)
                        .or_default()
                        .insert(row.number);
                } else if !naming.is_empty() {
                    matches.naming.insert((table.index, row.number), naming);
                }
                Ok(())
            })?;
        }
        Ok(matches)
    }

    /// Returns references to some rows. They leave out values that other rows have too, such as the address of a family.
    fn describe(&mut self, roots: &Positions) -> Result<Person, PrivacyError> {
        let mut person = Person::default();
        for (&index, positions) in roots {
            let (table, rule) = (
                &self.schema.tables[index],
                self.map.rules[index].as_ref().expect("roots have rules"),
            );
            let telling = evidence::columns(table, &rule.identifiers);
            // An order can have the address of somebody else.
            let identity_columns = if rule.via.is_empty() {
                &rule.identifiers[..]
            } else {
                &[]
            };
            let identifiers = |row: Row<'_>| person::identifiers(row, identity_columns);
            let (mut rows, mut names, mut unique) = (BTreeMap::new(), Vec::new(), BTreeSet::new());
            self.input.rows(table, &all_columns(table), |row| {
                if positions.contains(&row.number) {
                    let (evidence, identifiers) =
                        (person::evidence(row, &telling)?, identifiers(row)?);
                    unique.extend(evidence.iter().chain(&identifiers).copied());
                    names.extend(identifiers.iter().copied());
                    let values = BTreeSet::from_iter(evidence);
                    let evidence = values.clone();
                    rows.insert(
                        person::key(row)?,
                        KnownRow {
                            identifiers,
                            values,
                            evidence,
                        },
                    );
                }
                Ok(())
            })?;
            self.input.rows(table, &telling, |row| {
                if !positions.contains(&row.number) {
                    for digest in person::evidence(row, &telling)?
                        .into_iter()
                        .chain(person::matching_identifiers(row, identity_columns)?)
                    {
                        unique.remove(&digest);
                    }
                }
                Ok(())
            })?;
            for evidence in rows
                .values_mut()
                .map(|row| &mut row.evidence)
                .filter(|evidence| !evidence.is_disjoint(&unique))
            {
                evidence.retain(|digest| unique.contains(digest));
            }
            person
                .identifiers
                .extend(names.into_iter().filter(|digest| unique.contains(digest)));
            person
                .rows
                .entry(table.name().to_owned())
                .or_default()
                .extend(rows);
        }
        Ok(person)
    }
}

pub(super) fn all_columns(table: &Table) -> Vec<usize> {
    (0..table.columns.len()).collect()
}
