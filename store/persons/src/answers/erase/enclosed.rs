//! Chooses the erasures that travel with a snapshot. Whoever reads an entry can test addresses, so it describes only rows of that snapshot.

use std::collections::BTreeSet;

use snapshot::{
    blocks::Blocks,
    keys::{Identities, RecipientSet},
    open::OpenSnapshot,
    progress::Progress,
};
use tables::{
    database::{Database, Engines},
    schema::Schema,
};

use super::{
    list::{Entry, ErasureList},
    origin::Origin,
    outcome::{Outcome, Rules},
};
use crate::{
    failure,
    finding::{
        person::{self, Person},
        search::all_columns,
    },
};
use owners::{PrivacyError, input::Input};

impl ErasureList {
    /// Returns the entries that change some databases of a snapshot, encrypted to its recipients.
    pub fn enclosed_with(
        &self,
        engines: &dyn Engines,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        databases: &[usize],
        identities: &Identities,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let key = snapshot
            .identities
            .last()
            .map(|one| one.to_public().to_string());
        let recipients = RecipientSet::parse(key.as_slice()).map_err(|cause| {
            failure(
                format!("cannot encrypt to the keys of the snapshot: {cause}"),
                "export it again",
            )
        })?;
        let (progress, mut enclosed) = (&progress.uncounted(), Self::default());
        for &source in databases {
            let origin = Origin::of(blocks, snapshot, source);
            for (entry, time_ms, erasure) in self.open_later(snapshot, identities) {
                let mut erasure = erasure?;
                if !origin.is_database_of(entry, &erasure.exports) {
                    continue;
                }
                let database = &mut *engines.open_stored(blocks, snapshot, source, progress)?;
                let rules = Rules {
                    map: erasure.map.clone(),
                    tables: erasure.tables.clone(),
                    tenant: erasure.tenant.clone(),
                };
                let mut outcome = Outcome::new(&snapshot.manifest.sources[source]);
                let doubtful =
                    outcome.erase(database, &rules, (&erasure.person, time_ms), progress)?;
                outcome.leave_out(database, &rules, (&doubtful, time_ms), progress)?;
                let has_objects =
                    database.description().has_large_objects && !erasure.files.objects.is_empty();
                if outcome.edits.values().all(|rows| rows.is_empty()) && !has_objects {
                    continue;
                }
                keep_present(&mut erasure.person, database, &outcome, progress)?;
                erasure.files = erasure.files.without_paths();
                let own = Entry::new(database.description(), &erasure, &recipients)?;
                enclosed.entries.insert(own, time_ms);
            }
        }
        Ok(enclosed)
    }
}

/// Keeps only the identifiers and rows of a person that the changed rows show.
fn keep_present(
    person: &mut Person,
    database: &mut dyn Database,
    outcome: &Outcome,
    progress: &Progress,
) -> Result<(), PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(Box::new(database), progress);
    let (mut keys, mut texts) = (BTreeSet::new(), BTreeSet::new());
    for (table, rows) in &outcome.edits {
        let table = &schema.tables[*table];
        let columns = all_columns(table);
        input.rows(table, &columns, |row| {
            if rows.contains_key(&row.number) {
                keys.insert(person::key(row)?);
                texts.extend(person::matching_identifiers(row, &columns)?);
            }
            Ok(())
        })?;
    }
    person.identifiers.retain(|one| texts.contains(one));
    person
        .is_spared
        .retain(|key, is_spared| *is_spared || keys.contains(key));
    for rows in person.rows.values_mut() {
        rows.retain(|key, row| keys.contains(key) || !row.identifiers.is_disjoint(&texts));
        for row in rows.values_mut() {
            let unseen = &row.identifiers - &texts;
            for digests in [&mut row.identifiers, &mut row.values, &mut row.evidence] {
                digests.retain(|one| !unseen.contains(one));
            }
        }
    }
    Ok(())
}
