//! Compares each delivery with the last good one before it, and finds those that must stay.

use std::{collections::BTreeSet, rc::Rc};

use serde::{Deserialize, Serialize};

use super::{Arrival, Gap, Series};
use crate::{
    Contents, Table,
    rules::{Loss, Shrinkage, Summary, loss},
};

/// Reads the deliveries of a node, by the indexes of their entries.
pub trait Inspector {
    type Error;

    /// Returns the index from which the node has yet to ask for deliveries in their turn.
    fn handled(&self) -> u64;

    /// Returns the list of the tables of a delivery, which outlasts its data.
    fn contents(&mut self, seq: u64) -> Result<Option<Rc<Contents>>, Self::Error>;

    /// Returns `None` if the node cannot tell now. That counts as no.
    fn answer(&mut self, question: &Question) -> Result<Option<bool>, Self::Error>;
}

/// Question that only the data of two deliveries can answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// Does the later one omit only what the earlier one omits too?
    OmitsNoMore { earlier: Option<u64>, later: u64 },
    /// Do the schema and routine losses explain why a source has lost half of its size?
    KeepsRows {
        earlier: u64,
        later: u64,
        source: String,
    },
    /// Does the later one have nine tenths of a part, unchanged?
    Repairs {
        earlier: u64,
        later: u64,
        part: Part,
    },
    /// Does the earlier one have all that the later one has of a part?
    Contains {
        earlier: u64,
        later: u64,
        part: Part,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// A table, with the number of rows that it had.
    Table(Table),
    Source(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Verdict {
    /// Newest delivery.
    pub last: Option<u64>,
    /// Last delivery that has lost no data, or that the tenant has accepted.
    pub good: Option<u64>,
    /// Deliveries that replace no earlier one.
    pub lacking: BTreeSet<u64>,
    pub spared: Vec<Spared>,
}

/// Last delivery before a loss. It stays, because numbers of rows cannot prove that the rows were unimportant, or are back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spared {
    pub seq: u64,
    pub part: Part,
    /// False for a routine loss, which new rows make up for.
    pub needs_consent: bool,
}

/// Something that a delivery lacks of an earlier one, and that the tenant has not accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shortfall {
    /// `None` before the first good delivery.
    pub earlier: Option<u64>,
    pub later: u64,
    pub lack: Lack,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lack {
    Rows(Loss),
    /// The source with this name is gone, or has less than half of its size.
    Size(String),
    /// The operator says that further files or objects are missing.
    Omissions,
    Routine(Loss),
    /// The later delivery is good again, but is not known to have the lost data.
    Repair,
}

/// State of a pass over a series.
struct Judge<'a, I> {
    series: &'a Series,
    inspector: &'a mut I,
    answers: Vec<(Question, bool)>,
    verdict: Verdict,
    found: Vec<Shortfall>,
    /// True once a list of tables is gone or damaged. The losses of the last verdict then stand.
    is_in_doubt: bool,
}

impl Series {
    /// Computes the verdict, and returns its reasons in the order of the log.
    pub fn judge<I: Inspector>(&mut self, inspector: &mut I) -> Result<Vec<Shortfall>, I::Error> {
        let mut judge = Judge {
            series: self,
            inspector,
            answers: self.answers.clone(),
            verdict: Verdict::default(),
            found: Vec::new(),
            is_in_doubt: false,
        };
        for arrival in &self.arrivals {
            judge.step(arrival)?;
        }
        if judge.is_in_doubt {
            judge.keep_known_losses();
        }

        let Judge {
            answers,
            verdict,
            found,
            ..
        } = judge;
        self.answers = answers;
        self.verdict = verdict;
        Ok(found)
    }
}

impl<I: Inspector> Judge<'_, I> {
    fn step(&mut self, next: &Arrival) -> Result<(), I::Error> {
        let good = self.verdict.good.and_then(|seq| self.series.arrival(seq));
        let last = self.verdict.last.and_then(|seq| self.series.arrival(seq));
        let bad = last.filter(|last| Some(last.seq) != self.verdict.good);

        let found = match good {
            Some(good) => self.compare(good, next)?,
            None => Shrinkage::default(),
        };
        let omits_more = next.has_omissions
            && !self.ask(Question::OmitsNoMore {
                earlier: self.verdict.good,
                later: next.seq,
            })?;
        if omits_more {
            self.report(self.verdict.good, next, Lack::Omissions);
        }
        let was_lacking = self.is_in_doubt && self.series.verdict.lacking.contains(&next.seq);
        let is_whole =
            found.lost.is_empty() && found.halved.is_empty() && !omits_more && !was_lacking;
        let is_good = is_whole || self.series.accepted.contains(&next.seq);

        if let Some(good) = good {
            let has_hidden_loss = self.spare_across_gaps(good, next)?;
            for (part, lack) in losses(&found) {
                self.spare(good, next, part);
                self.report(Some(good.seq), next, lack);
            }
            if is_good && (bad.is_some() || has_hidden_loss) {
                self.end_loss(good, next)?;
            }
        }
        if let Some(bad) = bad {
            self.spare_across_gaps(bad, next)?;
            self.spare_second_loss(bad, next)?;
        }

        if is_good {
            self.release_refilled(next)?;
            if let Some(good) = good {
                self.spare_routine(good, next, found.routine);
            }
            self.verdict.good = Some(next.seq);
        } else {
            self.verdict.lacking.insert(next.seq);
        }
        if !next.is_accepted {
            self.verdict.spared.extend_from_slice(&next.inherited);
        }
        self.verdict.last = Some(next.seq);
        Ok(())
    }

    fn keep_known_losses(&mut self) {
        for spared in &self.series.verdict.spared {
            if !self.verdict.spared.contains(spared) {
                self.verdict.spared.push(spared.clone());
            }
        }
    }

    /// Compares two deliveries. Unknown tables and sizes show no loss.
    fn compare(&mut self, earlier: &Arrival, later: &Arrival) -> Result<Shrinkage, I::Error> {
        if later.follows == Some(earlier.seq) {
            return Ok(Shrinkage::default());
        }

        let old = self.inspector.contents(earlier.seq)?;
        let both = old.zip(self.inspector.contents(later.seq)?);
        self.is_in_doubt |= both.is_none();
        let mut old = Summary::of_sizes(&earlier.sizes);
        let mut new = Summary::of_sizes(&later.sizes);
        if let Some(both) = &both {
            old.contents = &both.0;
            new.contents = &both.1;
        }
        let mut found = loss(old, new);

        let mut is_explained = true;
        for source in found.halved.iter().filter(|_| !later.sizes.is_empty()) {
            is_explained = is_explained
                && self.ask(Question::KeepsRows {
                    earlier: earlier.seq,
                    later: later.seq,
                    source: source.clone(),
                })?;
        }
        if is_explained {
            found.halved.clear();
        }
        Ok(found)
    }

    /// Keeps a delivery for the rows that missing ones have lost, because their lists of tables outlast them. Returns true if there are any.
    fn spare_across_gaps(&mut self, earlier: &Arrival, next: &Arrival) -> Result<bool, I::Error> {
        let series = self.series;
        let mut gaps = series
            .gaps
            .range(self.verdict.last.unwrap_or(0)..next.seq)
            .peekable();
        if gaps.peek().is_none() || series.covers(earlier.seq, next.seq) {
            return Ok(false);
        }
        let Some(mut before) = self.inspector.contents(earlier.seq)? else {
            return Ok(false);
        };

        let known = self.found.len();
        for (&later, _) in gaps {
            let Some(now) = self.inspector.contents(later)? else {
                continue;
            };
            let lost = loss(&*before, &*now).lost;
            for loss in &lost {
                let part = Part::Table(loss.table.clone());
                if !self.was_repaired(earlier, &part) {
                    self.spare(earlier, next, part);
                }
                self.found.push(Shortfall {
                    earlier: Some(earlier.seq),
                    later,
                    lack: Lack::Rows(loss.clone()),
                });
            }
            if lost.is_empty() {
                before = now;
            }
        }
        Ok(self.found.len() > known)
    }

    /// Keeps the last good delivery only for what the next good one has not brought back.
    fn end_loss(&mut self, good: &Arrival, next: &Arrival) -> Result<(), I::Error> {
        // Only the very next good delivery repairs, and that can be one which has yet to come.
        let mut between = self.series.gaps.range(good.seq..next.seq);
        let is_next =
            next.seq < self.inspector.handled() && between.all(|(_, gap)| *gap == Gap::Closed);

        let own = self.verdict.losses().filter(|one| one.seq == good.seq);
        for spared in own.cloned().collect::<Vec<_>>() {
            let is_refilled = match &spared.part {
                Part::Table(table) => self.rows(next, table)? >= table.rows,
                Part::Source(_) => true,
            };
            let question = Question::Repairs {
                earlier: good.seq,
                later: next.seq,
                part: spared.part.clone(),
            };
            if self.was_repaired(good, &spared.part)
                || (is_next && is_refilled && self.ask(question)?)
            {
                self.verdict.spared.retain(|other| *other != spared);
            }
        }

        // A source can have passed the half again, and still lack much.
        for (name, before) in &good.sizes {
            let now = next.sizes.iter().find(|(other, _)| other == name);
            let part = Part::Source(name.clone());
            if now.is_some_and(|(_, now)| *now < before - before / 10)
                && !self.was_repaired(good, &part)
            {
                self.spare(good, next, part);
            }
        }

        if self.verdict.losses().any(|one| one.seq == good.seq) {
            self.report(Some(good.seq), next, Lack::Repair);
        }
        Ok(())
    }

    /// Returns true if any delivery has repaired a part. A late one does not undo that: the rules may have forgotten the good one since.
    fn was_repaired(&self, good: &Arrival, part: &Part) -> bool {
        self.answers
            .iter()
            .any(|(question, is_yes)| match question {
                Question::Repairs {
                    earlier,
                    part: same,
                    ..
                } => *is_yes && *earlier == good.seq && same == part,
                _ => false,
            })
    }

    /// Keeps a delivery that was not good for what the next one lacks. A second loss can follow before the tenant has seen the first.
    fn spare_second_loss(&mut self, bad: &Arrival, next: &Arrival) -> Result<(), I::Error> {
        let found = self.compare(bad, next)?;
        for (part, lack) in losses(&found) {
            // The latest one is the most likely to have the same data.
            let is_alike = |one: &&Spared| one.part.name() == part.name() && one.seq != bad.seq;
            let other = self.verdict.losses().rfind(is_alike);
            let question = other.map(|other| Question::Contains {
                earlier: other.seq,
                later: bad.seq,
                part: part.clone(),
            });
            if !self.was_repaired(bad, &part)
                && !question.map_or(Ok(false), |question| self.ask(question))?
            {
                self.spare(bad, next, part);
                self.report(Some(bad.seq), next, lack);
            }
        }

        if !found.routine.is_empty() {
            self.release_refilled(bad)?;
            self.spare_routine(bad, next, found.routine);
        }
        Ok(())
    }

    fn spare(&mut self, earlier: &Arrival, later: &Arrival, part: Part) {
        let spared = Spared {
            seq: earlier.seq,
            part,
            needs_consent: true,
        };
        if !self.series.covers(earlier.seq, later.seq) && !self.verdict.spared.contains(&spared) {
            self.verdict.spared.push(spared);
        }
    }

    /// Keeps at most one delivery for each table. Otherwise a cart that fills and empties all day would keep every second one.
    fn spare_routine(&mut self, earlier: &Arrival, later: &Arrival, routine: Vec<Loss>) {
        if self.series.covers(earlier.seq, later.seq) {
            return;
        }
        for loss in routine {
            let is_enough = |one: &Spared| match &one.part {
                Part::Table(kept) => {
                    kept.name == loss.table.name && kept.rows > loss.table.rows / 2
                }
                Part::Source(_) => false,
            };
            if !self.verdict.spared.iter().any(is_enough) {
                self.verdict.spared.push(Spared {
                    seq: earlier.seq,
                    part: Part::Table(loss.table.clone()),
                    needs_consent: false,
                });
            }
            self.report(Some(earlier.seq), later, Lack::Routine(loss));
        }
    }

    /// Ends the routine losses of the tables that have filled again.
    fn release_refilled(&mut self, later: &Arrival) -> Result<(), I::Error> {
        for spared in std::mem::take(&mut self.verdict.spared) {
            if let Part::Table(table) = &spared.part
                && !spared.needs_consent
                && spared.seq < later.seq
                && self.rows(later, table)? > table.rows / 2
            {
                continue;
            }
            self.verdict.spared.push(spared);
        }
        Ok(())
    }

    fn report(&mut self, earlier: Option<u64>, later: &Arrival, lack: Lack) {
        let later = later.seq;
        let is_accepted = match earlier {
            Some(earlier) => self.series.covers(earlier, later),
            None => self.series.accepted.last() >= Some(&later),
        };
        if !is_accepted {
            self.found.push(Shortfall {
                earlier,
                later,
                lack,
            });
        }
    }

    fn rows(&mut self, arrival: &Arrival, table: &Table) -> Result<u64, I::Error> {
        let contents = self.inspector.contents(arrival.seq)?.unwrap_or_default();
        let now = contents.tables.iter().find(|now| now.name == table.name);
        Ok(now.map_or(0, |now| now.rows))
    }

    fn ask(&mut self, question: Question) -> Result<bool, I::Error> {
        if let Some((_, answer)) = self.answers.iter().find(|(asked, _)| *asked == question) {
            return Ok(*answer);
        }
        let answer = self.inspector.answer(&question)?;
        self.answers.extend(answer.map(|answer| (question, answer)));
        Ok(answer == Some(true))
    }
}

/// Iterates over the losses that need consent.
fn losses(found: &Shrinkage) -> impl Iterator<Item = (Part, Lack)> {
    let tables = found.lost.iter();
    let tables = tables.map(|loss| (Part::Table(loss.table.clone()), Lack::Rows(loss.clone())));
    let sources = found.halved.iter();
    tables.chain(sources.map(|name| (Part::Source(name.clone()), Lack::Size(name.clone()))))
}

impl Verdict {
    /// Iterates over the losses for which a delivery stays until the tenant consents.
    pub fn losses(&self) -> impl DoubleEndedIterator<Item = &Spared> {
        self.spared.iter().filter(|one| one.needs_consent)
    }
}

impl Question {
    /// Returns the indexes of the two deliveries.
    #[must_use]
    pub fn pair(&self) -> (Option<u64>, u64) {
        match *self {
            Self::OmitsNoMore { earlier, later } => (earlier, later),
            Self::KeepsRows { earlier, later, .. }
            | Self::Repairs { earlier, later, .. }
            | Self::Contains { earlier, later, .. } => (Some(earlier), later),
        }
    }
}

impl Part {
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Table(table) => &table.name,
            Self::Source(name) => name,
        }
    }
}
