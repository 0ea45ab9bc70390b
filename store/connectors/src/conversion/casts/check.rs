//! Tries casts on all values of a table, and finds the notation that the user has left open.

use std::ops::Range;

use snapshot::source::SourceError;
use tables::{
    convert::{Cast, CastMemory, Column, ColumnCast, Notation, Table},
    database::{Database, Description},
    values::{LossKind, TypeKind, Value},
};

use super::{CastRule, bind, refusal, stored_kind, title};
use crate::conversion::{
    Loss, examine,
    scan::{self, Tally},
};

/// Times at which a number can be a Unix time in only one unit. They begin with a billion seconds.
const USUAL_TIMES: Range<&str> = "2001-09-09".."2100";

/// Casts that the values of one column have fitted so far.
struct Trial {
    /// The notation of the user comes first.
    candidates: Vec<Candidate>,
    /// Row that the last candidate did not fit.
    unfit: u64,
    /// First row that two notations read differently.
    ambiguous: Option<u64>,
}

struct Candidate {
    cast: ColumnCast,
    is_guess: bool,
    memory: CastMemory,
    cut: Tally,
}

/// Returns the exact cast for each column of `wanted`, and its loss.
pub(super) fn run(
    database: &mut dyn Database,
    description: &Description,
    table: &Table,
    wanted: &[(usize, &Cast)],
) -> Result<Vec<(ColumnCast, Option<Loss>)>, SourceError> {
    let mut found = Vec::new();
    if wanted.is_empty() {
        return Ok(found);
    }
    let columns = Vec::from_iter(
        wanted
            .iter()
            .map(|&(at, _)| (at, stored_kind(description, &table.columns[at]))),
    );
    let mut trials = Vec::from_iter(
        wanted
            .iter()
            .map(|&(at, cast)| Trial::new(description, &table.columns[at], cast)),
    );
    scan::rows(
        database,
        description,
        table,
        &columns,
        |reader, line, row| reader.read(line, |index, value| trials[index].add(value, row)),
    )?;

    let mut example = |row| examine::example(database, description, table, row);
    for (trial, &(at, cast)) in trials.iter().zip(wanted) {
        let name = title(table, at);
        let Some(best) = trial.candidates.first() else {
            let cause = format!("a value does not fit ({})", example(trial.unfit)?);
            let hint = format!(
                "{}correct the row in the source, or choose another type",
                expectation(cast)
            );
            return Err(refusal(&name, cast, cause, &hint));
        };
        let guesses = trial
            .candidates
            .iter()
            .filter(|candidate| candidate.is_guess);
        if let Some(row) = trial.ambiguous.filter(|_| guesses.clone().count() > 1) {
            let doubt = if cast.kind.is_number() {
                "the decimal mark"
            } else {
                "the order of day and month"
            };
            let rule = |candidate: &Candidate| CastRule {
                column: name.clone(),
                cast: candidate.cast.cast.clone(),
            };
            let options = CastRule::alternatives(&Vec::from_iter(guesses.map(rule)));
            let cause = format!("{doubt} is ambiguous ({})", example(row)?);
            return Err(refusal(&name, cast, cause, &format!("pass {options}")));
        }
        let example = (best.cut.count > 0)
            .then(|| example(best.cut.first))
            .transpose()?;
        let loss = example.map(|example| Loss {
            table: table.source_name.clone(),
            column: table.columns[at].name.clone(),
            kind: LossKind::Nanoseconds,
            count: best.cut.count,
            example,
            allowed: false,
        });
        found.push((best.cast.clone(), loss));
    }
    Ok(found)
}

/// Returns false if the result of a guessed cast shows that it has the wrong unit. Zero often stands for "never".
pub(super) fn is_plausible(cast: &Cast, result: Value<'_>) -> bool {
    let is_usual =
        |time| USUAL_TIMES.contains(&time) || matches!(time, "1970-01-01" | "1970-01-01 00:00:00");
    !matches!(cast.notation, Notation::Unix(_)) || result.as_str().is_none_or(is_usual)
}

impl Trial {
    fn new(description: &Description, column: &Column, wanted: &Cast) -> Self {
        let mut notations = vec![wanted.notation];
        if wanted.notation == Notation::Standard {
            notations.extend(Notation::of(&wanted.kind));
        }
        let candidate = |notation| Candidate {
            cast: bind(
                description,
                column,
                Cast {
                    kind: wanted.kind.clone(),
                    notation,
                },
            ),
            is_guess: notation != wanted.notation,
            memory: CastMemory::default(),
            cut: Tally::default(),
        };
        Self {
            candidates: notations.into_iter().map(candidate).collect(),
            unfit: 0,
            ambiguous: None,
        }
    }

    fn add(&mut self, value: Value<'_>, row: u64) {
        if self.candidates.is_empty() {
            return;
        }
        self.unfit = row;
        self.candidates
            .retain_mut(|candidate| candidate.takes(value, row));
        if self.ambiguous.is_none()
            && let [.., one, other] = &mut self.candidates[..]
            && one.cast.apply(value, &mut one.memory) != other.cast.apply(value, &mut other.memory)
        {
            self.ambiguous = Some(row);
        }
    }
}

impl Candidate {
    fn takes(&mut self, value: Value<'_>, row: u64) -> bool {
        let Some(result) = self.cast.apply(value, &mut self.memory) else {
            return false;
        };
        let is_plausible = is_plausible(&self.cast.cast, result);
        // Any small number is less than a microsecond in some unit.
        let is_epoch = result
            .as_str()
            .is_some_and(|time| time.starts_with("1970-01-01"));
        if self.memory.is_cut {
            self.cut.count(row);
        }
        !self.is_guess || is_plausible && !(is_epoch && self.memory.is_cut)
    }
}

/// Describes the values that a cast takes, as the start of a hint.
fn expectation(cast: &Cast) -> &'static str {
    match (&cast.kind, cast.notation) {
        (_, Notation::Unix(_)) => "check the unit, ",
        (_, Notation::DecimalComma) => {
            "numbers must look like -1.234,5, without a unit, and none is rounded: "
        }
        (kind, _) if kind.is_number() => {
            "numbers must have one notation, such as -1,234.5, without a unit, and none is rounded: "
        }
        (TypeKind::Date, _) => {
            "dates need one order of day and month, a year of four digits, and no time of day: "
        }
        (TypeKind::Timestamp | TypeKind::TimestampTz, _) => {
            "dates need one order of day and month, and a year of four digits; a count can need its unit, such as `unix-ms`: "
        }
        (TypeKind::Boolean, _) => {
            "booleans are 0 and 1, true and false, yes and no, or on and off: "
        }
        (TypeKind::Text { len_max: None }, _) => "bytes must be UTF-8: ",
        _ => "",
    }
}
