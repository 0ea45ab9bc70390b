//! Leaves out the arrivals on which no verdict depends, so that a series stays short however many deliveries come.

use std::{mem, ops::Range, rc::Rc};

use super::{Arrival, Arrivals, Inspector, Question, Series};
use crate::{Contents, TenantLog};

/// Number of deliveries on each side of a gap that can stay. The missing one can come at any time, and change what they show.
pub const NEAR_GAP_MAX: usize = 30;

/// Inspector that reads no rows or files, because a trial is not worth that.
struct Cursory<'a, I> {
    inspector: &'a mut I,
    unanswered: Vec<Question>,
}

impl Arrivals {
    /// Returns the indexes of the deliveries of a plan that have not arrived, and still can.
    ///
    /// The node has asked for those in the range `tried`. Earlier ones are for a key that the tenant can find.
    #[must_use]
    pub fn outstanding(&self, log: &TenantLog, plan: &str, tried: &Range<u64>) -> Vec<u64> {
        let series = self.0.get(plan);
        let own = log.deliveries.iter().filter(|one| one.plan == plan);
        let lacking = own.filter(|one| {
            let has_arrived = series.is_some_and(|series| series.arrival(one.seq).is_some());
            let is_gap = self.gap(one).is_some();
            is_gap || !(has_arrived || tried.contains(&one.seq))
        });
        lacking.map(|one| one.seq).collect()
    }
}

impl Series {
    /// Removes each arrival without which the verdict is the same, unless it is next to an [outstanding](Arrivals::outstanding) one.
    pub fn compact<I: Inspector>(
        &mut self,
        outstanding: &[u64],
        inspector: &mut I,
    ) -> Result<(), I::Error> {
        let mut is_needed = vec![false; self.arrivals.len()];
        for &seq in outstanding {
            let (Ok(next) | Err(next)) = self.place(seq);
            let is_good = |one: &Arrival| !self.verdict.lacking.contains(&one.seq);
            let good = self.arrivals[..next].iter().rposition(is_good).unwrap_or(0);
            let start = good.max(next.saturating_sub(NEAR_GAP_MAX));
            let end = is_needed.len().min(next + NEAR_GAP_MAX);
            is_needed[start..end].fill(true);
        }

        let mut cursory = Cursory {
            inspector,
            unanswered: Vec::new(),
        };
        self.clone().judge(&mut cursory)?;
        let unanswered = mem::take(&mut cursory.unanswered);

        let all = self.arrivals.iter().zip(is_needed);
        let candidates = all.filter_map(|(one, is_needed)| (!is_needed).then_some(one.seq));
        for seq in candidates.collect::<Vec<_>>() {
            let verdict = &self.verdict;
            let is_named = [verdict.good, verdict.last].contains(&Some(seq))
                || verdict.spared.iter().any(|one| one.seq == seq);
            if is_named {
                continue;
            }

            let mut trial = self.clone();
            trial.arrivals.retain(|one| one.seq != seq);
            trial.verdict.lacking.remove(&seq);
            let expected = trial.verdict.clone();
            trial.judge(&mut cursory)?;
            // The answer to a new question could change the verdict later.
            let mut asked = cursory.unanswered.drain(..);
            if asked.all(|one| unanswered.contains(&one)) && trial.verdict == expected {
                *self = trial;
            }
        }

        let arrivals = &self.arrivals;
        let is_known = |seq: u64| arrivals.iter().any(|one| one.seq == seq);
        self.answers.retain(|(question, is_yes)| {
            let (earlier, later) = question.pair();
            let is_repair = *is_yes && matches!(question, Question::Repairs { .. });
            earlier.is_none_or(is_known) && (is_repair || is_known(later))
        });
        let last = self.accepted.last().copied();
        self.accepted
            .retain(|seq| is_known(*seq) || Some(*seq) == last);
        Ok(())
    }
}

impl<I: Inspector> Inspector for Cursory<'_, I> {
    type Error = I::Error;

    fn handled(&self) -> u64 {
        self.inspector.handled()
    }

    fn contents(&mut self, seq: u64) -> Result<Option<Rc<Contents>>, I::Error> {
        self.inspector.contents(seq)
    }

    fn answer(&mut self, question: &Question) -> Result<Option<bool>, I::Error> {
        match question {
            Question::OmitsNoMore { .. } | Question::KeepsRows { .. } => {
                self.inspector.answer(question)
            }
            Question::Repairs { .. } | Question::Contains { .. } => {
                self.unanswered.push(question.clone());
                Ok(None)
            }
        }
    }
}
