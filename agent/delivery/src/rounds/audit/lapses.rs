//! Finds the times in which no round showed a copy as young as a short promise says.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::calendar::{Arrival, Calendar};
use crate::{
    format::round::{FreshPlans, Freshness},
    periods::time,
};

/// Verdict on the short promise of one plan to one tenant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShortVerdict {
    pub plan: String,
    /// Age in the last promise, and in the weakest one.
    pub max_age_s: u64,
    pub weakest_age_s: u64,
    /// Date of the first round with the promise.
    pub since: Timestamp,
    /// Last time up to which a delivery was current.
    pub current: Timestamp,
    /// False if the promise has ended.
    pub holds: bool,
    pub lapses: Vec<Lapse>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Lapse {
    pub from: Timestamp,
    pub until: Timestamp,
    /// True if lost rounds or a wrong clock can explain it.
    pub unproven: bool,
}

/// Short promises to one tenant, by plan.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct ShortPromises(BTreeMap<String, Course>);

#[derive(Debug, Serialize, Deserialize)]
struct Course {
    /// Positions of the first and the last round with the promise.
    first: usize,
    last: usize,
    stated: Freshness,
    weakest_age_s: u64,
    holds: bool,
    gaps: Vec<Gap>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Gap {
    due_ms: u64,
    /// Positions of the last round before the gap, and of the one that ends it.
    before: usize,
    after: usize,
    /// Date of the latter.
    end_ms: u64,
    skips_rounds: bool,
}

impl ShortPromises {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, plan: &str) -> bool {
        self.0.contains_key(plan)
    }

    /// Adds the leaf of the next round. Returns true if a promise has ended.
    pub(super) fn add(&mut self, plans: &FreshPlans, time_ms: u64, place: Arrival) -> bool {
        let mut has_ended = false;
        // No new promise excuses what was due before it.
        for (plan, course) in self.0.iter_mut().filter(|(_, course)| course.holds) {
            let gap = course.gap_until(place.round, time_ms);
            extend(&mut course.gaps, gap);
            course.holds = plans.contains_key(plan);
            has_ended |= !course.holds;
        }
        for (plan, stated) in plans {
            let stated = Freshness {
                current_ms: stated.current_ms.min(time_ms),
                ..*stated
            };
            if let Some(course) = self.0.get_mut(plan) {
                course.last = place.round;
                course.stated = stated;
                course.weakest_age_s = course.weakest_age_s.max(stated.max_age_s);
                course.holds = true;
            } else {
                let course = Course {
                    first: place.round,
                    last: place.round,
                    stated,
                    weakest_age_s: stated.max_age_s,
                    holds: true,
                    gaps: Vec::new(),
                };
                self.0.insert(plan.clone(), course);
            }
        }
        has_ended
    }

    /// Returns the time at which the first promise passes without another round.
    pub(super) fn due_ms(&self) -> Option<u64> {
        let holding = self.0.values().filter(|course| course.holds);
        holding.map(|course| course.stated.due_ms()).min()
    }

    pub(super) fn judge(&self, calendar: &Calendar, complete_ms: u64) -> Vec<ShortVerdict> {
        let verdicts = self.0.iter().map(|(plan, course)| {
            let mut gaps = course.gaps.clone();
            if course.holds {
                extend(&mut gaps, course.gap_until(course.last, complete_ms));
            }
            ShortVerdict {
                plan: plan.clone(),
                max_age_s: course.stated.max_age_s,
                weakest_age_s: course.weakest_age_s,
                since: time(calendar.round(course.first).1),
                current: time(course.stated.current_ms),
                holds: course.holds,
                lapses: gaps
                    .iter()
                    .filter_map(|gap| gap.judge(calendar, complete_ms))
                    .collect(),
            }
        });
        verdicts.collect()
    }
}

impl Course {
    fn gap_until(&self, position: usize, end_ms: u64) -> Option<Gap> {
        let due_ms = self.stated.due_ms();
        (due_ms < end_ms).then_some(Gap {
            due_ms,
            before: self.last,
            after: position,
            end_ms,
            skips_rounds: position > self.last + 1,
        })
    }
}

impl Gap {
    fn judge(&self, calendar: &Calendar, complete_ms: u64) -> Option<Lapse> {
        // A promise does not hold before its first round.
        let from_ms = self.due_ms.max(calendar.round(self.before).1);
        let until_ms = self.end_ms.min(complete_ms);
        let is_misdated = calendar.is_early(self.before)
            || calendar.certain_ms(self.after) < calendar.round(self.after).1;
        (from_ms < until_ms).then(|| Lapse {
            from: time(from_ms),
            until: time(until_ms),
            unproven: self.skips_rounds || is_misdated,
        })
    }
}

/// Adds a gap, or joins it to the one that it continues.
fn extend(gaps: &mut Vec<Gap>, new: Option<Gap>) {
    let Some(new) = new else {
        return;
    };
    match gaps.last_mut() {
        Some(last)
            if last.after == new.before
                && (new.due_ms..=new.end_ms).contains(&last.end_ms)
                && last.skips_rounds == new.skips_rounds =>
        {
            last.after = new.after;
            last.end_ms = new.end_ms;
        }
        _ => gaps.push(new),
    }
}
