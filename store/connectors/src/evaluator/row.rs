//! Tests a row under each behaviour that its server can have. The result counts only if all agree.

use std::cell::Cell;

use tables::{
    expression::Constant,
    rows::{Failure, Predicate, Role, Value, ValueKind},
};

use super::term::{Term, text};

/// Number of ways in which servers can treat each [`Doubt`].
const READINGS: usize = 3;
const DOUBTS: [Doubt; 3] = [Doubt::Order, Doubt::Letters, Doubt::Digits];

/// Behaviour that depends on a version or a setting of the server.
#[derive(Clone, Copy)]
pub(crate) enum Doubt {
    Order,
    Letters,
    Digits,
}

pub(crate) struct Row<'a> {
    values: &'a [Option<&'a Value<'a>>],
    role: Role,
    readings: [usize; DOUBTS.len()],
    /// True for each doubt that a term has asked about.
    is_raised: [Cell<bool>; DOUBTS.len()],
}

pub(super) struct Test {
    pub(super) term: Term,
    pub(super) role: Role,
    /// Kind of the values of a formula.
    pub(super) kind: ValueKind,
}

impl Doubt {
    pub(crate) fn failure(self) -> Failure {
        match self {
            Self::Order => {
                "only the server knows the order of two texts; choose a binary collation with COLLATE"
            }
            Self::Letters => {
                "only the server knows whether two texts match; choose a binary collation with COLLATE"
            }
            Self::Digits => {
                "the result depends on how many digits the server keeps; round a quotient, and compare a text with a text"
            }
        }
    }
}

impl<'a> Row<'a> {
    pub(super) fn new(values: &'a [Option<&'a Value<'a>>], role: Role) -> Self {
        Self {
            values,
            role,
            readings: Default::default(),
            is_raised: Default::default(),
        }
    }

    pub(super) fn value(&self, position: usize) -> Option<&'a Value<'a>> {
        self.values[position]
    }

    /// Returns one of the results that servers can have. The first is the likeliest.
    pub(crate) fn one_of<T: Clone + PartialEq>(&self, doubt: Doubt, results: [T; READINGS]) -> T {
        if results.iter().any(|result| *result != results[0]) {
            self.is_raised[doubt as usize].set(true);
        }
        results[self.readings[doubt as usize]].clone()
    }

    /// Returns a likely result for a constraint, and fails for a selection.
    pub(crate) fn guess<T>(&self, result: T, failure: Failure) -> Result<T, Failure> {
        (self.role == Role::Constraint)
            .then_some(result)
            .ok_or(failure)
    }

    pub(super) fn doubt(&self) -> Option<Doubt> {
        DOUBTS
            .into_iter()
            .find(|doubt| self.is_raised[*doubt as usize].get())
    }
}

impl Predicate for Test {
    fn test(&self, values: &[Option<&Value<'_>>]) -> Result<Option<bool>, Failure> {
        self.agreed(values, |row| self.term.truth(row))
    }

    fn compute(&self, values: &[Option<&Value<'_>>]) -> Result<Option<Value<'static>>, Failure> {
        let value = self.agreed(values, |row| Ok(self.term.value(row)?.into_owned()))?;
        Ok((value != Constant::Null).then(|| Value::new(self.kind, text(&value).to_owned())))
    }
}

impl Test {
    fn agreed<T: PartialEq>(
        &self,
        values: &[Option<&Value<'_>>],
        evaluate: impl Fn(&Row<'_>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let mut row = Row::new(values, self.role);
        let result = evaluate(&row)?;
        let Some(doubt) = row.doubt().filter(|_| self.role == Role::Selection) else {
            return Ok(result);
        };
        for combination in 1..READINGS.pow(DOUBTS.len() as u32) {
            row.readings = DOUBTS.map(|doubt| combination / READINGS.pow(doubt as u32) % READINGS);
            let mut readings = row.readings.iter().zip(&row.is_raised);
            let is_new = readings.any(|(reading, is_raised)| *reading > 0 && is_raised.get());
            if is_new && evaluate(&row)? != result {
                return Err(doubt.failure());
            }
        }
        Ok(result)
    }
}
