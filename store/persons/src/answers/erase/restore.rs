//! Erases persons again from a snapshot that is older than their erasure.
//!
//! The snapshot is searched like a live database. A list of erased keys would miss rows that the application had deleted before.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use jiff::Timestamp;
use protocol::manifest::SnapshotMeta;
use snapshot::{
    blocks::Blocks,
    contents::Item,
    erased::{Changes, RowChanges},
    keys::Identities,
    open::OpenSnapshot,
    progress::Progress,
};
use tables::{
    database::{Database, Engines},
    schema::Schema,
};

use super::{
    erased_entries::Tree,
    erased_files::{ErasedFiles, Suspects},
    list::{Entry, Erasure, ErasureList, future_warning},
    origin::{Exports, Origin},
    outcome::{Outcome, Rules},
    recognise::Rows,
};
use crate::finding::person::Person;
use owners::{PrivacyError, input::Input};

/// Persons who were erased with the same rules, so that one search finds them all.
#[derive(Default)]
struct Group {
    person: Person,
    /// Time of the last erasure.
    time_ms: i64,
    files: ErasedFiles,
}

type Groups = BTreeMap<Rules, Group>;

/// Parts of a snapshot that a restore writes, by the indices of their sources.
#[derive(Clone, Copy, Debug)]
pub struct Restored<'a> {
    pub databases: &'a [usize],
    pub trees: &'a [usize],
    /// All databases of the snapshot. Their rows can name the files in the trees.
    pub naming: &'a [usize],
}

/// A database of the snapshot after its search.
struct Searched<'a> {
    database: Box<dyn Database + 'a>,
    files: ErasedFiles,
    released: Rows,
}

/// Doubts that remain after the erasures are applied to a snapshot.
#[derive(Debug, Default)]
pub struct RestoreWarnings {
    /// Warnings about data that can be an erased person's or not: it stays, or is left out.
    pub incomplete: Vec<String>,
    /// Warnings about rows that are erased, and can be another person's.
    pub uncertain: Vec<String>,
}

impl ErasureList {
    /// Returns true if a person was erased from any database after the export of a snapshot began.
    #[must_use]
    pub fn may_apply_to(&self, snapshot: &OpenSnapshot) -> bool {
        self.later_than(snapshot).next().is_some()
    }

    /// Searches a snapshot for the erased persons, so that no restore of some parts writes their rows and files.
    pub fn apply(
        &self,
        engines: &dyn Engines,
        blocks: &dyn Blocks,
        snapshot: &OpenSnapshot,
        restored: Restored<'_>,
        identities: &Identities,
        progress: &Progress,
    ) -> Result<RestoreWarnings, PrivacyError> {
        let mut changes = Changes::default();
        let mut warnings = RestoreWarnings::default();
        let (progress, mut searched) = (&progress.uncounted(), Vec::new());
        let sources = if restored.trees.is_empty() {
            restored.databases
        } else {
            restored.naming
        };
        for &source in sources {
            let meta = &snapshot.manifest.sources[source];
            // Erasures from a database of an unknown engine would look like those from another database.
            engines.check(&meta.engine)?;
            let mut outcome = Outcome::new(meta);
            let origin = Origin::of(blocks, snapshot, source);
            let groups = self.groups(snapshot, &origin, identities, &mut outcome.warnings)?;
            let mut files = ErasedFiles::default();
            groups[0]
                .values()
                .for_each(|group| files.extend(&group.files));
            outcome.deleted_objects.clone_from(&files.objects);

            let is_restored = restored.databases.contains(&source);
            if (is_restored && groups.iter().any(|all| !all.is_empty())) || files.has_patterns() {
                let is_own = !groups[0].is_empty();
                match engines.open_stored(blocks, snapshot, source, progress) {
                    Ok(mut database) => {
                        let changed = search(&mut outcome, &mut *database, groups, progress)?;
                        let changed = changed.into_iter();
                        (changes.rows)
                            .extend(changed.map(|(name, rows)| ((source as u32, name), rows)));
                        let released = std::mem::take(&mut outcome.released);
                        searched.push(Searched {
                            database,
                            files,
                            released,
                        });
                    }
                    Err(error) if is_own => return Err(error.into()),
                    Err(error) => _ = outcome.warnings.insert(unsearched(&error)),
                }
            }
            if is_restored || outcome.has_left_out_doubts() {
                let named = |warning: &String| format!("{}: {warning}", meta.name);
                (warnings.incomplete).extend(outcome.warnings.iter().map(named));
                (warnings.uncertain).extend(outcome.uncertain().iter().map(named));
            }
        }

        let mut suspects = Suspects::default();
        let mut inputs = Vec::new();
        for Searched {
            database,
            files,
            released,
        } in &mut searched
        {
            if files.has_patterns() && !restored.trees.is_empty() {
                let schema = Schema::read(database.description())?;
                let mut input = Input::new(Box::new(&mut **database), progress);
                suspects.files.extend(files);
                suspects.add(&mut input, &schema, (files, released))?;
                inputs.push((input, schema, (&*files, &*released)));
            }
        }
        // Without a database, only the name of a tree suggests that it is the folder of the erasure.
        let is_doubtful = restored.naming.is_empty();
        for (entry, _) in self.later_than(snapshot).filter(|_| is_doubtful) {
            if let Ok(erasure) = decrypt(entry, snapshot, identities) {
                suspects.files.extend(&erasure.files);
            }
        }
        for stream in &snapshot.manifest.streams {
            let source = stream.meta.source as usize;
            if suspects.is_empty() || !restored.trees.contains(&source) {
                continue;
            }
            let name = format!("{}/", snapshot.manifest.sources[source].name);
            let tree = Tree {
                blocks,
                snapshot,
                item: Item { stream, name },
                progress,
            };
            let left_out = tree.left_out(&suspects, &mut inputs)?;
            warnings.incomplete.extend(left_out.warning(is_doubtful));
            changes.files.insert(stream.meta.source, left_out.into());
        }
        snapshot.erase(changes);
        Ok(warnings)
    }

    pub(super) fn later_than(
        &self,
        snapshot: &OpenSnapshot,
    ) -> impl Iterator<Item = (&Entry, i64)> {
        let began = start_ms(&snapshot.manifest.snapshot);
        let entries = self.entries.iter().map(|(entry, time)| (entry, *time));
        entries.filter(move |(_, time)| began <= *time)
    }

    /// Decrypts the erasures that are later than a snapshot. Leaves out an entry for a former key if its twin opens.
    pub(super) fn open_later(
        &self,
        snapshot: &OpenSnapshot,
        identities: &Identities,
    ) -> Vec<(&Entry, i64, Result<Erasure, PrivacyError>)> {
        let mut all: Vec<_> = self
            .later_than(snapshot)
            .map(|(entry, time)| (entry, time, decrypt(entry, snapshot, identities)))
            .collect();
        let opened = all.iter().filter(|(.., erasure)| erasure.is_ok());
        let opened: BTreeSet<_> = opened
            .map(|(entry, time, _)| (entry.source, *time))
            .collect();

        all.retain(|(entry, time, erasure)| {
            erasure.is_ok() || entry.is_for(identities) || !opened.contains(&(entry.source, *time))
        });
        all
    }

    /// Decrypts the erasures that are later than a snapshot. Returns those from the database of a source, and the others.
    fn groups(
        &self,
        snapshot: &OpenSnapshot,
        origin: &Origin,
        identities: &Identities,
        warnings: &mut BTreeSet<String>,
    ) -> Result<[Groups; 2], PrivacyError> {
        let (mut erasures, mut own_times) = (Vec::new(), BTreeSet::new());
        for (entry, time, erasure) in self.open_later(snapshot, identities) {
            match erasure {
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
            let group = groups[usize::from(!is_own)]
                .entry(Rules {
                    map: erasure.map,
                    tables: erasure.tables,
                    tenant: erasure.tenant,
                })
                .or_default();
            group.person.extend(erasure.person);
            group.files.extend(&erasure.files);
            group.time_ms = time.max(group.time_ms);
        }
        groups[0]
            .values_mut()
            .for_each(|group| group.person.add_evidence(&everybody));
        Ok(groups)
    }
}

/// Applies the erasures from a database, and compares it with the others. Returns the changed lines of its streams.
fn search(
    outcome: &mut Outcome,
    database: &mut dyn Database,
    [own, others]: [Groups; 2],
    progress: &Progress,
) -> Result<Vec<(String, RowChanges)>, PrivacyError> {
    // A later erasure can delete a row that an earlier one left to another tenant.
    let mut own = Vec::from_iter(own);
    own.sort_by_key(|(_, group)| group.time_ms);
    let mut doubtful = Vec::new();
    for (
        rules,
        Group {
            person, time_ms, ..
        },
    ) in own
    {
        let rows = outcome.erase(database, &rules, (&person, time_ms), progress)?;
        doubtful.push((rules, rows, time_ms));
    }
    for (rules, group) in others {
        // Erasures from other databases must not prevent a restore.
        match outcome.compare(database, &rules, &group.person, progress) {
            Ok(rows) => doubtful.push((rules, rows, group.time_ms)),
            Err(error) => _ = outcome.warnings.insert(unsearched(&error)),
        }
    }
    for (rules, rows, time_ms) in doubtful {
        outcome.leave_out(database, &rules, (&rows, time_ms), progress)?;
    }
    outcome.finish(database, progress)
}

/// An entry in a CAR file is encrypted to a key of its snapshot.
fn decrypt(
    entry: &Entry,
    snapshot: &OpenSnapshot,
    identities: &Identities,
) -> Result<Erasure, PrivacyError> {
    let own = entry.decrypt(&Identities::of_classes(&snapshot.identities));
    own.or_else(|_| entry.decrypt(identities))
}

fn unsearched(error: &dyn Display) -> String {
    format!("cannot search for persons who were erased from other databases: {error}")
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
