//! Erases persons again from a snapshot that is older than their erasure.
//!
//! The snapshot is searched like a live database. A list of erased keys would miss rows that the application had deleted before.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use protocol::manifest::SnapshotMeta;
use snapshot::{
    blocks::Blocks, erased::TableChanges, keys::Identities, open::OpenSnapshot, progress::Progress,
};
use tables::{database::Engines, schema::Schema};

use super::{
    list::{ErasureList, future_warning},
    origin::{Exports, Origin},
    outcome::{Outcome, Rules},
};
use crate::{PrivacyError, subject::person::Person};

/// Persons who were erased with the same rules, so that one search finds them all, and the time of the last erasure.
type Groups = BTreeMap<Rules, (Person, i64)>;

/// Doubts that remain after the erasures are applied to a snapshot.
#[derive(Debug, Default)]
pub struct RestoreWarnings {
    /// Warnings about data that stays, and can be an erased person's.
    pub incomplete: Vec<String>,
    /// Warnings about rows that are erased, and can be another person's.
    pub uncertain: Vec<String>,
}

impl ErasureList {
    /// Returns true if a person was erased from any database after the export of a snapshot began.
    #[must_use]
    pub fn may_apply_to(&self, snapshot: &OpenSnapshot) -> bool {
        let began = start_ms(&snapshot.manifest.snapshot);
        self.entries.values().any(|time| began <= *time)
    }

    /// Searches some sources of a snapshot for the erased persons, so that no restore of it writes their rows. Rows stay if it is
    /// uncertain whose they are: returns warnings about them.
    pub fn apply(
        &self,
        engines: &dyn Engines,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        sources: &[usize],
        identities: &Identities,
        progress: &Progress,
    ) -> Result<RestoreWarnings, PrivacyError> {
        let mut changes = TableChanges::new();
        let mut warnings = RestoreWarnings::default();
        let progress = &progress.uncounted();
        for &source in sources {
            let meta = &snapshot.manifest.sources[source];
            // Erasures from a database of an unknown engine would look like those from another database.
            engines.check(&meta.engine)?;
            let mut outcome = Outcome::new(meta);
            let origin = Origin::of(blocks, snapshot, source);
            let [own, others] =
                self.groups(snapshot, &origin, identities, &mut outcome.warnings)?;
            let open = || engines.open_stored(blocks, snapshot, source, progress);
            if !own.is_empty() {
                let mut database = open()?;
                // A later erasure can delete a row that an earlier one left to another tenant.
                let mut own = Vec::from_iter(own);
                own.sort_by_key(|(_, (_, time))| *time);
                for (rules, (person, time)) in own {
                    outcome.erase(&mut *database, &rules, (&person, time), progress)?;
                }
                let changed = outcome.changes(&mut *database, progress)?.into_iter();
                changes.extend(changed.map(|(table, rows)| ((source as u32, table), rows)));
            }
            let compare = || {
                let mut database = open()?;
                others.iter().try_for_each(|(rules, (person, _))| {
                    outcome.compare(&mut *database, rules, person, progress)
                })
            };
            // Erasures from other databases must not prevent a restore.
            if let Some(Err(error)) = (!others.is_empty()).then(compare) {
                outcome.warnings.insert(format!(
                    "cannot search for persons who were erased from other databases: {error}"
                ));
            }
            if !outcome.doubts.is_empty() {
                outcome.count_doubts(&Schema::read(open()?.description())?);
            }
            let named = |warning: &String| format!("{}: {warning}", meta.name);
            warnings
                .incomplete
                .extend(outcome.warnings.iter().map(named));
            warnings
                .uncertain
                .extend(outcome.uncertain().iter().map(named));
        }
        snapshot.erase(changes);
        Ok(warnings)
    }

    /// Decrypts the erasures that are later than a snapshot. Returns those from the database of a source, and the others.
    fn groups(
        &self,
        snapshot: &OpenSnapshot,
        origin: &Origin,
        identities: &Identities,
        warnings: &mut BTreeSet<String>,
    ) -> Result<[Groups; 2], PrivacyError> {
        let (began, mut erasures, mut own_times) = (
            start_ms(&snapshot.manifest.snapshot),
            Vec::new(),
            BTreeSet::new(),
        );
        for (entry, &time) in self.entries.iter().filter(|(_, time)| began <= **time) {
            match entry.decrypt(identities) {
                Ok(erasure) => {
                    let is_own = origin.is_database_of(entry, &erasure.exports);
                    own_times.extend(is_own.then_some(time));
                    erasures.push((erasure, time, is_own));
                }
                Err(error) if origin.is_database_of(entry, &Exports::default()) => return Err(error),
                Err(_) => drop(warnings.insert(
                    "cannot decrypt later erasures, which seem to be from other databases; to check them, pass `--identity FILE`".to_owned(),
                )),
            }
        }
        warnings.extend(own_times.last().copied().and_then(future_warning));
        // The entries of one command have the same time, and are about the same person.
        erasures.retain(|(_, time, is_own)| *is_own || !own_times.contains(time));
        let (mut groups, mut everybody) = ([Groups::new(), Groups::new()], Person::default());
        for (erasure, time, is_own) in erasures {
            if is_own {
                everybody.extend(erasure.person.clone());
            }
            let (person, last) = groups[usize::from(!is_own)]
                .entry(Rules {
                    map: erasure.map,
                    tables: erasure.tables,
                    tenant: erasure.tenant,
                })
                .or_default();
            person.extend(erasure.person);
            *last = time.max(*last);
        }
        groups[0]
            .values_mut()
            .for_each(|(person, _)| person.add_evidence(&everybody));
        Ok(groups)
    }
}

/// Returns the time in milliseconds at which the command of an export began. It is in the session id, a UUIDv7. `created` has
/// only seconds, and an export can begin its transaction before that time.
fn start_ms(snapshot: &SnapshotMeta) -> i64 {
    let digits = snapshot
        .session
        .get(..13)
        .unwrap_or_default()
        .replace('-', "");
    let created = || {
        snapshot
            .created
            .parse()
            .map_or(i64::MIN, Timestamp::as_millisecond)
    };
    i64::from_str_radix(&digits, 16).unwrap_or_else(|_| created())
}
