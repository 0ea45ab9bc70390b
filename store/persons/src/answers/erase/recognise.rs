//! Recognises erased persons in an older state of their database, in which a key or an identifier can be somebody else's.

use std::collections::{BTreeMap, BTreeSet};

use tables::{schema::Table, values::TypeKind};

use crate::{
    evidence,
    finding::{
        person::{self, Digest, KnownRow, Person},
        search::{Search, all_columns},
    },
};
use owners::{
    PrivacyError,
    input::{Input, Row},
};

/// Rows by their table and their position.
pub(super) type Rows = BTreeSet<(usize, u64)>;

/// Returns the references that strong agreement confirms, and all rows that have a key or an identifier of the persons.
pub(super) fn recognise(
    search: &mut Search<'_>,
    erased: &Person,
) -> Result<(Person, Rows), PrivacyError> {
    let (mut confirmed, mut similar, no_rows) = (Person::default(), Rows::new(), BTreeMap::new());
    // Identifiers of rows that the erased persons had at this time, and of rows that seem to be those of others.
    let (mut held, mut contradicted) = (BTreeSet::new(), BTreeSet::new());
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        let known = erased.rows.get(table.name()).unwrap_or(&no_rows);
        let Some(rule) = rule
            .as_ref()
            .filter(|rule| !(known.is_empty() && rule.identifiers.is_empty()))
        else {
            continue;
        };
        let telling = evidence::columns(table, &[]);
        let telling: Vec<usize> = telling
            .into_iter()
            .filter(|column| !rule.identifiers.contains(column))
            .collect();
        // Such a key says nothing that the identifier does not say.
        let is_natural_key = table.primary.is_empty()
            || table
                .primary
                .iter()
                .any(|column| rule.identifiers.contains(column));
        // Rows that only have a key, with the identifiers of its erased row; and the identifiers that this table confirms.
        let (mut keyed, mut held_here) = (Vec::new(), BTreeSet::new());
        search.input.rows(table, &all_columns(table), |row| {
            let (key, identifiers) = (
                person::key(row)?,
                person::matching_identifiers(row, &rule.identifiers)?,
            );
            let named: BTreeSet<Digest> = identifiers
                .intersection(&erased.identifiers)
                .copied()
                .collect();
            if (named.is_empty() && !known.contains_key(&key))
                || rule.is_tenant(row)?
                || search.tenants.is_foreign((table.index, row.number))?
            {
                return Ok(());
            }
            similar.insert((table.index, row.number));
            let values = person::evidence(row, &telling)?;
            let by_key = known
                .get(&key)
                .filter(|_| named.is_empty() || !is_natural_key);
            let is_key_alone = is_natural_key && named.is_empty() && !is_never_reused(table);
            let by_key = by_key.filter(|known| !(is_key_alone && known.shows_other_than(&values)));
            if by_key.is_some_and(|known| is_same_holder(row, known, &identifiers, &values)) {
                confirmed
                    .rows
                    .entry(table.name().to_owned())
                    .or_default()
                    .entry(key)
                    .or_default();
                held_here.extend(named);
                return Ok(());
            }
            keyed.extend(
                known
                    .get(&key)
                    .filter(|_| named.is_empty())
                    .map(|known| (row.number, known)),
            );
            let mut holders = known
                .values()
                .filter(|known| !known.identifiers.is_disjoint(&named))
                .peekable();
            let agrees = |known: &KnownRow| {
                agreement(known, &values).is_some_and(|count| count > 0 || is_natural_key)
            };
            match holders.peek().is_some() {
                true if holders.any(agrees) => held_here.extend(named),
                true => confirmed.disputed.extend(named),
                false
                    if rule.via.is_empty()
                        && differs_from_other_tables(erased, &named, &values) =>
                {
                    contradicted.extend(named)
                }
                false => {}
            }
            Ok(())
        })?;
        // She had another key then.
        for (position, known) in keyed {
            if rule.via.is_empty() && !known.identifiers.is_disjoint(&held_here) {
                similar.remove(&(table.index, position));
            }
        }
        held.extend(held_here);
    }
    confirmed.disputed.extend(contradicted.difference(&held));
    confirmed.identifiers = &erased.identifiers - &confirmed.disputed;
    (confirmed.traces, confirmed.is_spared) = (erased.traces.clone(), erased.is_spared.clone());
    Ok((confirmed, similar))
}

/// Returns the rows of a table that have an identifier of the persons in one of some columns.
pub(super) fn mentions(
    input: &mut Input<'_>,
    table: &Table,
    columns: &[usize],
    erased: &Person,
) -> Result<Rows, PrivacyError> {
    let mut rows = Rows::new();
    if !columns.is_empty() && !erased.identifiers.is_empty() {
        input.rows(table, columns, |row| {
            if !person::matching_identifiers(row, columns)?.is_disjoint(&erased.identifiers) {
                rows.insert((table.index, row.number));
            }
            Ok(())
        })?;
    }
    Ok(rows)
}

/// Returns the rows that have only values of one erased row, in the tables of persons that are not among the `later_tables`.
pub(super) fn namesakes(
    search: &mut Search<'_>,
    later_tables: &[String],
    erased: &Person,
) -> Result<Rows, PrivacyError> {
    let mut rows = Rows::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        if let Some(rule) = rule
            && rule.declared.has_persons()
            && !later_tables.iter().any(|name| name == table.name())
        {
            let mut telling = evidence::columns(table, &[]);
            telling.retain(|column| !rule.identifiers.contains(column));
            search.input.rows(table, &all_columns(table), |row| {
                let values = person::evidence(row, &telling)?;
                let mut known = erased.rows.values().flat_map(BTreeMap::values);
                if known.any(|one| agreement(one, &values) > Some(0))
                    && !search.tenants.is_foreign((table.index, row.number))?
                {
                    rows.insert((table.index, row.number));
                }
                Ok(())
            })?;
        }
    }
    Ok(rows)
}

/// Returns true if a row has values such as a name, and the erased rows with its identifiers had only other ones.
fn differs_from_other_tables(erased: &Person, named: &BTreeSet<Digest>, values: &[Digest]) -> bool {
    let rows = erased.rows.values().flat_map(BTreeMap::values);
    let rows = rows.filter(|known| !known.identifiers.is_disjoint(named));
    // The values of a row include its identifiers.
    let mut telling = rows
        .filter(|known| known.values.len() > known.identifiers.len())
        .peekable();
    let shares_value = |known: &KnownRow| values.iter().any(|value| known.values.contains(value));
    !values.is_empty() && telling.peek().is_some() && !telling.any(shares_value)
}

/// Returns true if a row is that of the erased person who had its key.
fn is_same_holder(
    row: Row<'_>,
    known: &KnownRow,
    identifiers: &BTreeSet<Digest>,
    values: &[Digest],
) -> bool {
    // One value, such as a last name, does not outweigh another address.
    let needed = match identifiers.is_empty() || known.identifiers.is_empty() {
        true => usize::from(!(values.is_empty() && known.values.is_empty())),
        false => 2,
    };
    is_never_reused(row.table)
        || !known.identifiers.is_disjoint(identifiers)
        || agreement(known, values).is_some_and(|count| count >= needed)
}

/// Returns the number of values that only the erased row had, or `None` if it did not have one of them.
fn agreement(known: &KnownRow, values: &[Digest]) -> Option<usize> {
    let is_consistent = values.iter().all(|value| known.values.contains(value));
    is_consistent.then(|| {
        values
            .iter()
            .filter(|value| known.evidence.contains(value))
            .count()
    })
}

fn is_never_reused(table: &Table) -> bool {
    matches!(table.primary[..], [column] if table.columns[column].domain.kind == TypeKind::Uuid)
}
