//! Keeps the findings about the whole database from one full pass to the next.

use snapshot::clock::now_ms;

use super::batch::Batch;

impl Batch {
    /// Returns the codes of the unaccepted warnings that only a full pass can give.
    pub(super) fn earlier_warnings(&self) -> Vec<&'static str> {
        let ledger = self.ledger();
        if self.is_whole() || !ledger.stamps.day().has_warnings {
            return Vec::new();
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
    pub(super) fn keep_findings(&self, warnings: &[&'static str], ownerless: Vec<String>) {
        let mut ledger = self.ledger();
        ledger.warnings = warnings.to_vec();
        ledger.stamps.change_day(|day| {
            day.has_warnings = !warnings.is_empty();
            day.ownerless = ownerless;
            if warnings.is_empty() && day.passed_ms.is_none() {
                day.clean_ms = self.seen.day_ms;
            }
        });
    }

    /// Keeps the rows without an owner in mind until the next full pass. Rounds that ask the indexes cannot see them.
    pub(super) fn add_ownerless(&self, warnings: &[&'static str], mut tables: Vec<String>) {
        let mut ledger = self.ledger();
        tables.retain(|table| !ledger.stamps.day().ownerless.contains(table));
        if tables.is_empty() {
            return;
        }
        ledger.warnings.retain(|code| !warnings.contains(code));
        ledger.warnings.extend(warnings);
        ledger.stamps.change_day(|day| {
            day.has_warnings |= !warnings.is_empty();
            day.ownerless.extend(tables);
        });
    }

    pub(super) fn end_pass(&self) {
        let mut ledger = self.ledger();
        if ledger.stamps.day().began_ms == self.seen.day_ms {
            ledger.has_passed |= ledger.stamps.day().passed_ms.is_none();
            ledger
                .stamps
                .change_day(|day| day.passed_ms = Some(now_ms()));
            ledger.stamps.rewrite();
        }
    }
}
