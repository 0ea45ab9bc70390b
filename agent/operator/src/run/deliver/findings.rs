//! Findings that rounds by changes cannot make, from one full pass to the next.

use common::export::Divided;
use owners::tenant::FileIndex;
use snapshot::clock::now_ms;

use super::{batch::Batch, ledger::Warnings, turn::Turn};

impl Batch {
    /// Returns the unaccepted warnings that only a full pass can give.
    pub(super) fn earlier_warnings(&self) -> Warnings {
        let ledger = self.ledger();
        if self.is_whole() || !ledger.stamps.day().has_warnings {
            return Warnings::new();
        }
        ledger.warnings.clone()
    }

    pub(super) fn ownerless(&self) -> Vec<String> {
        self.ledger().stamps.day().ownerless.clone()
    }

    pub(super) fn clean_ms(&self) -> u64 {
        self.ledger().stamps.day().clean_ms
    }

    /// Keeps the findings of a full pass for the rounds until the next one.
    pub(super) fn keep_findings(&self, warnings: &Warnings, ownerless: Vec<String>) {
        let mut ledger = self.ledger();
        ledger.warnings.clone_from(warnings);
        ledger.stamps.change_day(|day| {
            day.has_warnings = !warnings.is_empty();
            day.ownerless = ownerless;
            if warnings.is_empty() && day.passed_ms.is_none() {
                day.clean_ms = self.seen.day_ms;
            }
        });
    }

    /// Keeps the rows without an owner in mind until the next full pass. Rounds that ask the indexes can miss them.
    pub(super) fn add_ownerless(&self, warnings: &Warnings, mut tables: Vec<String>) {
        let mut ledger = self.ledger();
        tables.retain(|table| !ledger.stamps.day().ownerless.contains(table));
        if tables.is_empty() {
            return;
        }
        ledger.warnings.extend(warnings.clone());
        ledger.stamps.change_day(|day| {
            day.has_warnings |= !warnings.is_empty();
            day.ownerless.extend(tables);
        });
    }

    /// Returns true if the export of a turn has found new content in files that seemed unchanged.
    pub(super) fn has_missed_file(&self, divided: &Divided<'_>, turn: &Turn) -> bool {
        let compare = || {
            let last = turn.task.as_ref()?.last.as_ref()?;
            let content = turn.content.as_ref()?;
            let (hash, directories) = last.file_hash?;
            let (watch, sum) = last.watch.as_ref()?;
            let is_untouched = |files: &FileIndex| {
                files.sum(watch) == *sum && files.sum(&content.directories) == directories
            };
            let differs = last.has_files(content)
                && !last.is_incomplete
                && turn.file_hash?.differs_from(hash);
            // An ordinary write can have come between the first listing and the export.
            Some(
                differs
                    && is_untouched(&self.seen.surroundings.files)
                    && is_untouched(&divided.list_files().ok()?),
            )
        };
        !self.seen.is_forced && compare() == Some(true)
    }

    pub(super) fn end_pass(&self) {
        let mut ledger = self.ledger();
        if ledger.stamps.day().began_ms == self.seen.day_ms {
            ledger.pass_ms = now_ms().saturating_sub(self.seen.start.time_ms);
            ledger.has_passed |= ledger.stamps.day().passed_ms.is_none();
            ledger
                .stamps
                .change_day(|day| day.passed_ms = Some(now_ms()));
            ledger.stamps.rewrite();
        }
    }
}
