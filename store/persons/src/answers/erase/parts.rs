//! Cuts the references to a person down to those that the rows of one tenant contain.

use std::collections::{BTreeMap, BTreeSet};

use crate::finding::{
    found::{Found, neighbours},
    person::{self, Person},
    search::{Positions, Search},
};
use owners::{PrivacyError, subset::RowSet};

/// Returns the references to a person that the rows of the tenant of a limited search contain.
pub(super) fn visible_part(search: &mut Search<'_>, found: &Found) -> Result<Person, PrivacyError> {
    let mut rows = found.visible();
    let has_orphans = found.traced.orphans.iter().any(|row| rows.contains(row));
    rows.extend(found.naming.keys().copied());
    let mut part = references_in(search, found, &rows)?;
    if has_orphans {
        part.traces = found.traced.used.clone();
    }
    // The tenant must not learn that others still need a row, and its own copy no longer does.
    let keys = part.rows.values().flat_map(BTreeMap::keys);
    part.is_spared = keys.map(|key| (*key, false)).collect();
    Ok(part)
}

/// Returns references to those held rows that belong to the person through a row that the holder lacks, as after
/// `--foreign-rows unlink`. Only their own keys lead to them.
pub(super) fn unlinked_part(
    search: &mut Search<'_>,
    found: &mut Found,
    held: &RowSet,
) -> Result<Person, PrivacyError> {
    let mut rows = Positions::new();
    for row in held.iter().filter(|&row| found.own.contains(row)) {
        let mut owners = neighbours(&mut found.graph.to_parents, row)?;
        owners.retain(|one| search.map.is_via(one.reference) && found.own.contains(one.row));
        if !owners.is_empty() && !owners.iter().any(|owner| held.contains(owner.row)) {
            let (table, position) = found.graph.locate(row);
            rows.entry(table).or_default().insert(position);
        }
    }
    search.describe(&rows)
}

/// Returns the references to a person that some rows contain.
pub(super) fn references_in(
    search: &mut Search<'_>,
    found: &Found,
    rows: &RowSet,
) -> Result<Person, PrivacyError> {
    let mut part = Person::default();
    let mut identifiers = BTreeSet::new();
    for (table, rule) in search.schema.tables.iter().zip(&search.map.rules) {
        // Personal rows without a tenant are in no delivery.
        let Some(rule) = rule.as_ref().filter(|rule| rule.personal_without.is_none()) else {
            continue;
        };
        let known = found.person.rows.get(table.name());
        Search::read(&mut search.input, &found.graph, table, rows, |_, row| {
            identifiers.extend(person::matching_identifiers(row, &rule.identifiers)?);
            let key = person::key(row)?;
            if let Some(known) = known.and_then(|known| known.get(&key)) {
                let own = part.rows.entry(table.name().to_owned()).or_default();
                own.insert(key, known.clone());
            }
            Ok(())
        })?;
    }
    part.identifiers = &identifiers & &found.person.identifiers;
    Ok(part)
}
