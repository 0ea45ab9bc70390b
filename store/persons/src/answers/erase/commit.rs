//! Carries out a planned erasure, in an order that a second run can continue after a crash.
//!
//! 1. The rows change, and the views are refreshed, in one open transaction for each database.
//! 2. The list of erasures gets the person, as do the lists of the person's tenants, and the open request the work that remains.
//! 3. The transactions are committed, and then the files are deleted.
//! 4. The tenants' lists are published. The request is closed, if nothing remains.

use std::collections::BTreeSet;

use snapshot::{home::Home, keys::RecipientSet, progress::Progress};
use tables::{
    database::{Intent, Writer},
    schema::Schema,
};

use super::{
    Addressee, CompletedErasure, DatabasePlan, FileAction, Part, PlannedErasure,
    before::Before,
    earlier::Pending,
    file_actions,
    forward::{Forwarded, Forwarding, Published},
    gaps,
    list::{Entry, Erasure, ErasureList, future_warning},
    origin::History,
    transaction::{Changed, Task},
};
use crate::{
    Register, StoredMap,
    answers::requests::ErasureState,
    failure,
    finding::{
        files::{self, Files, Kind},
        map::table_names,
    },
};
use owners::{PrivacyError, Problem, input::stop_if_asked};

/// Changes to one database that are not committed yet.
struct Prepared {
    database: Box<dyn Writer>,
    plan: DatabasePlan,
    pending: Pending,
    /// The files to delete.
    files: Files,
    entry: Option<Entry>,
}

impl PlannedErasure<'_> {
    /// Changes each database in one transaction, adds the person to the list of erasures, deletes the files, and answers the
    /// requests. No transaction is committed before all of them have passed a second search.
    ///
    /// # Errors
    /// With `is_exact`, fails if the steps would differ from those of the dry run.
    pub fn run(
        mut self,
        home: &Home,
        addressees: &[Addressee],
        publish: impl FnOnce(Forwarded) -> Published,
        is_exact: bool,
        progress: &Progress,
    ) -> Result<CompletedErasure, PrivacyError> {
        let recipients = home.default_recipients()?;
        let history = History::read(home, self.inquiry.engines)?;
        if self.parts.len() > 1 && !addressees.is_empty() {
            self.share_earlier_identifiers(addressees, progress)?;
        }
        let (parts, shown) = (
            std::mem::take(&mut self.parts),
            std::mem::take(&mut self.plans),
        );
        let (mut open, mut gaps) = (Vec::new(), self.gaps_of_records());
        let mut forwarding = Forwarding::new(addressees, self.inquiry.who);
        for ((stored, mut part), shown) in self.inquiry.maps.iter().zip(parts).zip(shown) {
            forwarding.owed.extend(part.pending.owed.iter().cloned());
            forwarding
                .missed
                .extend(part.pending.missed.iter().cloned());
            let mut database = match part.is_empty() {
                true => {
                    gaps.extend(part.unsearched);
                    continue;
                }
                false => stored
                    .engines
                    .open_writer(&stored.address(), Intent::Erase)?,
            };
            let before = Before {
                stored,
                database: &mut *database,
                person: &part.person,
                former: &part.recalled.former,
                patterns: &part.pending.patterns,
                known: &mut part.pending.delivered,
                is_fully_known: !self.earlier.is_request_unread,
                progress,
            };
            gaps.extend(forwarding.add(before, &self.coverage, &history));
            let mut changed = self.change(stored, &part, &mut *database, progress)?;
            gaps.append(&mut changed.gaps);
            let entry = self.entry(
                &part,
                &changed,
                &*database,
                &history,
                &recipients,
                &forwarding,
            )?;
            let prepared =
                self.prepare(database, shown.database, part.pending, changed, &mut gaps)?;
            if is_exact
                && (&prepared.plan.steps, &prepared.plan.files) != (&shown.steps, &shown.files)
            {
                return Err(failure(
                    format!(
                        "the rows of the person in {} changed after the dry run",
                        stored.database
                    ),
                    "nothing was erased; run the same command again",
                ));
            }
            open.push(Prepared { entry, ..prepared });
        }
        self.coverage.check()?;
        stop_if_asked(progress)?;
        self.commit(home, open, gaps, forwarding, publish, history.newest_ms)
    }

    /// Makes the earlier identifiers in the notes of each database known to the others.
    fn share_earlier_identifiers(
        &mut self,
        addressees: &[Addressee],
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let mut all = BTreeSet::new();
        let parts = self.inquiry.maps.iter().zip(&self.parts);
        for (stored, part) in parts.filter(|(_, part)| !part.is_empty()) {
            let mut database = stored
                .engines
                .open_writer(&stored.address(), Intent::Erase)?;
            let before = Before {
                stored,
                database: &mut *database,
                person: &part.person,
                former: &part.recalled.former,
                patterns: &part.pending.patterns,
                known: &mut part.pending.delivered.clone(),
                is_fully_known: !self.earlier.is_request_unread,
                progress,
            };
            let forwarding = Forwarding::new(addressees, self.inquiry.who);
            all.extend(forwarding.earlier_identifiers(before, &self.coverage));
        }
        for part in &mut self.parts {
            part.pending.delivered.elsewhere.extend(&all);
        }
        Ok(())
    }

    fn change(
        &mut self,
        stored: &StoredMap,
        part: &Part,
        database: &mut dyn Writer,
        progress: &Progress,
    ) -> Result<Changed, PrivacyError> {
        let task = Task {
            stored,
            scope: self.inquiry.tenants,
            pending: &part.pending,
            unsearched: &part.recalled.unsearched,
        };
        let mut changed = task.run(database, part.person.clone(), progress)?;
        self.coverage.found.append(&mut changed.tenants);
        self.named.append(&mut changed.named);
        Ok(changed)
    }

    /// Returns the entry for the list of erasures, unless it could recognise nobody.
    fn entry(
        &self,
        part: &Part,
        changed: &Changed,
        database: &dyn Writer,
        history: &History,
        recipients: &RecipientSet,
        forwarding: &Forwarding<'_>,
    ) -> Result<Option<Entry>, PrivacyError> {
        let (description, mut person) = (database.description(), changed.person.clone());
        // The map can now find more than it did then, also in the snapshots before the earlier erasures.
        if part.recalled.is_open || !person.traces.is_empty() {
            person.extend(part.recalled.former.clone());
        }
        if person.is_empty() {
            return Ok(None);
        }
        forwarding.spare_rivals(&mut person);
        let schema = Schema::read(description)?;
        let mut files = changed.patterns.clone();
        files.add_paths(&changed.files, &self.named);
        let erasure = Erasure {
            files,
            map: changed.map.clone(),
            tables: table_names(&schema)
                .into_iter()
                .map(str::to_owned)
                .collect(),
            person,
            exports: history.exports_of(description),
            tenant: self.inquiry.tenants.limit().cloned(),
        };
        Entry::new(description, &erasure, recipients).map(Some)
    }

    /// Refreshes the views, and chooses the files to delete.
    fn prepare(
        &self,
        mut database: Box<dyn Writer>,
        url: String,
        mut pending: Pending,
        changed: Changed,
        gaps: &mut Vec<Problem>,
    ) -> Result<Prepared, PrivacyError> {
        let mut plan = DatabasePlan {
            database: url,
            steps: changed.steps,
            files: file_actions(&changed.files, &self.named),
            ..DatabasePlan::default()
        };
        pending.views.clear();
        for view in changed.views {
            match database.refresh(&view.path[0], &view.path[1])? {
                Ok(()) => plan.views.push(view.name),
                Err(cause) => {
                    gaps.push(gaps::view(&view.name, &cause));
                    pending.views.insert(view.name);
                }
            }
        }
        // No row named these files when an earlier run left them.
        let is_claimed = |path| changed.files.contains_key(&path) && self.named.contains(&path);
        pending
            .files
            .retain(|file| file.kind != Kind::Directory && is_claimed(file.path()));
        gaps.extend(
            pending
                .files
                .iter()
                .map(|file| gaps::claimed_file(&file.path())),
        );
        pending.traces.extend(changed.traces);
        let mut files = changed.files;
        files.retain(|path, _| !self.named.contains(path));
        Ok(Prepared {
            database,
            plan,
            pending,
            files,
            entry: None,
        })
    }

    fn commit(
        self,
        home: &Home,
        open: Vec<Prepared>,
        mut gaps: Vec<Problem>,
        mut forwarding: Forwarding<'_>,
        publish: impl FnOnce(Forwarded) -> Published,
        newest_ms: i64,
    ) -> Result<CompletedErasure, PrivacyError> {
        let entries: Vec<Entry> = open
            .iter()
            .filter_map(|prepared| prepared.entry.clone())
            .collect();
        let mut unfinished = self.earlier.unfinished;
        for prepared in &open {
            let mut pending = prepared.pending.clone();
            pending.files.extend(prepared.files.values().cloned());
            unfinished.insert(prepared.plan.database.clone(), pending);
        }
        let state = |unfinished: &_, is_complete| ErasureState {
            entries: entries.iter().map(Entry::id).collect(),
            unfinished: zeroize::Zeroizing::new(
                serde_json::to_string(unfinished).expect("plain structures serialize"),
            ),
            includes_earlier: !self.earlier.is_request_unread,
            is_complete,
        };
        // First the list: after a crash, a restore must not bring back rows that were erased.
        ErasureList::record(home, &entries, newest_ms)?;
        forwarding.record();
        let requests = Register::open(home)?.begin_erasure(
            self.inquiry.who,
            &self.coverage,
            &state(&unfinished, false),
        )?;
        let commit = |mut prepared: Prepared| {
            prepared.plan.warnings = prepared.database.commit()?;
            Ok((prepared.plan, prepared.pending, prepared.files))
        };
        let done = open
            .into_iter()
            .map(commit)
            .collect::<Result<Vec<_>, PrivacyError>>();
        // An export that began before the commit still has the rows, so the entries need a later time.
        let (time, mut plans) = (ErasureList::record(home, &entries, newest_ms)?, Vec::new());
        forwarding.record();
        let committed = done?;
        gaps.extend(forwarding.finish(publish));
        for (mut plan, mut pending, files) in committed {
            pending.owed.clone_from(&forwarding.owed);
            pending.missed.clone_from(&forwarding.missed);
            gaps.extend(delete_files(files, &mut plan, &mut pending));
            unfinished.insert(plan.database.clone(), pending);
            plans.push(plan);
        }
        if let Some(last) = plans.last_mut() {
            last.warnings.extend(future_warning(time));
        }
        Register::open(home)?.update_erasure(&requests, &state(&unfinished, gaps.is_empty()))?;
        Ok(CompletedErasure {
            plans,
            requests,
            gaps,
            third_parties: forwarding.third_parties,
        })
    }
}

/// Deletes files. Those that remain move from the plan to the pending work: returns a gap for each.
fn delete_files(files: Files, plan: &mut DatabasePlan, pending: &mut Pending) -> Vec<Problem> {
    let mut gaps = Vec::new();
    for (file, cause) in files::delete(&files) {
        gaps.push(gaps::file(&file.path(), cause));
        plan.files
            .retain(|(path, action)| *action != FileAction::Delete || *path != file.path());
        pending.files.push(file);
    }
    // A later run also removes the directories that are then empty.
    let has_files = !pending.files.is_empty();
    pending.files.extend(
        files
            .into_values()
            .filter(|file| has_files && file.kind == Kind::Directory),
    );
    gaps
}
