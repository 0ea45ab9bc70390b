//! Compiles the parts of a condition that all servers share, and asks a dialect for the types.

use std::sync::Arc;

use bigdecimal::RoundingMode;
use jiff::Timestamp;
use tables::{
    expression::{Clock, Constant, Expression, Native, Operator},
    rows::{Input, Predicate, Query, RowSyntax, ValueKind},
    values::Type,
};

use super::{
    casts,
    collation::{Collation, Strength},
    numbers,
    row::Test,
    term::{Compiled, Kind, OUT_OF_RANGE, Term, truth},
    times,
};

/// Maximum number of operations for one row.
const STEPS_MAX: usize = 1_000_000;

/// Parts of conditions in which servers differ.
pub(crate) trait Dialect {
    /// Returns the name of the engine in messages.
    fn title(&self) -> &'static str;

    /// Replaces what the common parser would misread.
    fn prepare(&self, sql: &str) -> Result<String, String>;

    fn column(&self, position: usize, input: &Input<'_>) -> Term;

    /// Returns the type of a number with an exponent.
    fn scientific(&self) -> Kind;

    /// Returns the rules of a collation. Without a name, it is the default one.
    fn collation(&self, name: Option<&str>) -> Collation;

    fn convert(&self, compiler: Compiler<'_>, term: Term, kind: &Kind) -> Compiled;

    /// Returns the type of a result that can have either of two.
    fn common(&self, first: &Kind, second: &Kind) -> Option<Kind>;

    /// Gives the operands of a comparison the same type.
    fn comparable(
        &self,
        compiler: Compiler<'_>,
        operands: [Term; 2],
        orders: bool,
    ) -> Result<[Term; 2], String>;

    /// Prepares the items with which a value is compared. They can decide each other's types.
    fn align(
        &self,
        compiler: Compiler<'_>,
        list: List,
        value: &Term,
        items: Vec<Term>,
    ) -> Result<Vec<Term>, String>;

    /// Returns the test for a value that is not NULL, but for which `IS NULL` holds.
    fn counts_as_null(&self, compiler: Compiler<'_>, term: &Term) -> Option<Term>;

    /// Compiles arithmetic, or a concatenation.
    fn compute(&self, compiler: Compiler<'_>, operator: Operator, operands: [Term; 2]) -> Compiled;

    /// Compiles a call, a cast, or an operator of the engine.
    fn native(&self, compiler: Compiler<'_>, native: &Native, operands: &[Term]) -> Compiled;
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum List {
    In,
    Array,
    Bounds,
}

#[derive(Clone, Copy)]
pub(crate) struct Compiler<'a> {
    pub(super) dialect: &'a dyn Dialect,
    pub(crate) query: &'a Query<'a>,
    now: Timestamp,
}

pub(crate) fn compile(
    syntax: RowSyntax,
    dialect: &dyn Dialect,
    query: &Query<'_>,
) -> Result<Arc<dyn Predicate>, String> {
    let parsed = Expression::parse(syntax, &dialect.prepare(query.condition)?)
        .map_err(|error| error.to_string())?;
    let compiler = Compiler {
        dialect,
        query,
        now: Timestamp::now(),
    };
    let term = match query.result {
        Some(result) => compiler.formula(&parsed, result)?,
        None => compiler.condition(&parsed)?,
    };
    if term.steps > STEPS_MAX {
        return Err(format!("it takes more than {STEPS_MAX} steps for a row"));
    }
    Ok(Arc::new(Test {
        term,
        role: query.role,
        kind: match query.result {
            Some(result) if Kind::of(result).is_number() => ValueKind::Number,
            _ => ValueKind::Text,
        },
    }))
}

impl<'a> Compiler<'a> {
    pub(crate) fn convert(self, term: &Term, kind: &Kind) -> Compiled {
        if term.kind == *kind {
            Ok(term.clone())
        } else if term.is_null() {
            Ok(term.clone().retyped(kind.clone()))
        } else {
            self.dialect.convert(self, term.clone(), kind)
        }
    }

    pub(crate) fn both(self, [left, right]: &[Term; 2], kind: &Kind) -> Result<[Term; 2], String> {
        Ok([self.convert(left, kind)?, self.convert(right, kind)?])
    }

    pub(crate) fn each(self, terms: &[Term], kind: &Kind) -> Result<Vec<Term>, String> {
        terms.iter().map(|term| self.convert(term, kind)).collect()
    }

    /// Converts all but bytes to text.
    pub(crate) fn text(self, term: &Term) -> Compiled {
        self.convert(term, &super::texts::kind_of(std::slice::from_ref(term)))
    }

    pub(crate) fn integer(self, term: &Term) -> Compiled {
        self.convert(term, &Kind::Integer)
    }

    /// Converts terms to the type of a result that can be any of them.
    pub(crate) fn unify(self, terms: &[Term]) -> Result<Vec<Term>, String> {
        let mut kinds = terms
            .iter()
            .filter(|term| !term.is_null())
            .map(|term| &term.kind);
        let first = kinds.clone().next().cloned().unwrap_or(Kind::Text);
        match kinds.try_fold(first, |kind, other| self.dialect.common(&kind, other)) {
            Some(Kind::Literal) => self.each(terms, &Kind::Text),
            Some(kind) => self.each(terms, &kind),
            None => Err(self.refusal()),
        }
    }

    /// Returns the result of the first condition that holds.
    pub(crate) fn choose(
        self,
        conditions: &[Term],
        results: &[Term],
        otherwise: &Term,
    ) -> Compiled {
        let mut operands = self.unify(&[std::slice::from_ref(otherwise), results].concat())?;
        let start = operands.len();
        operands.extend(self.each(conditions, &Kind::Truth)?);
        Ok(Term::lazy(
            operands[0].kind.clone(),
            operands,
            move |operands, row| {
                for (condition, result) in operands[start..].iter().zip(&operands[1..]) {
                    if condition.truth(row)? == Some(true) {
                        return Ok(result.value(row)?.into_owned());
                    }
                }
                Ok(operands[0].value(row)?.into_owned())
            },
        ))
    }

    pub(crate) fn now(self, kind: &Kind) -> Compiled {
        casts::convert(
            self,
            Term::fixed(Kind::Instant, times::instant(self.now)?),
            kind,
        )
    }

    pub(crate) fn input(self, term: &Term) -> Option<&'a Input<'a>> {
        self.query.inputs.get(term.column?)
    }

    /// Returns the collation by which some texts compare.
    pub(crate) fn collation(self, terms: &[Term]) -> Collation {
        let strongest = Collation::strongest(terms);
        if terms.iter().any(|term| term.kind == Kind::Bytes) {
            Collation::default()
        } else if strongest.strength == Strength::Default {
            self.dialect.collation(self.query.collation)
        } else {
            strongest
        }
    }

    pub(crate) fn refusal(self) -> String {
        format!(
            "it computes with a type of {} in a way that only the server knows",
            self.dialect.title()
        )
    }

    pub(super) fn term(self, expression: &Expression) -> Compiled {
        match expression {
            Expression::Constant(constant) => self.constant(constant),
            Expression::Now(Clock::Timestamp) => self.now(&Kind::Instant),
            Expression::Now(Clock::Date) => self.now(&Kind::Date),
            Expression::Now(Clock::Time) => self.now(&Kind::Time),
            Expression::Not(inner) => match &**inner {
                Expression::IsNull(value) => Ok(is_null(self.term(value)?).negated()),
                _ => Ok(self.condition(inner)?.negated()),
            },
            Expression::IsNull(value) => {
                let value = self.term(value)?;
                Ok(self
                    .dialect
                    .counts_as_null(self, &value)
                    .unwrap_or_else(|| is_null(value)))
            }
            Expression::Binary(operator, left, right) => self.binary(*operator, left, right),
            Expression::In(value, items) => self.member(List::In, value, items),
            Expression::Case(branches, otherwise) => self.choose(
                &self.terms(branches.iter().map(|(when, _)| when))?,
                &self.terms(branches.iter().map(|(_, then)| then))?,
                &self.term(otherwise)?,
            ),
            Expression::Native(native, operands) => self.native(native, operands),
            _ => Err(self.refusal()),
        }
    }

    pub(super) fn terms<'e>(
        self,
        all: impl IntoIterator<Item = &'e Expression>,
    ) -> Result<Vec<Term>, String> {
        all.into_iter().map(|one| self.term(one)).collect()
    }

    fn condition(self, expression: &Expression) -> Compiled {
        self.convert(&self.term(expression)?, &Kind::Truth)
    }

    /// Compiles the text that the server writes for a generated column.
    fn formula(self, expression: &Expression, result: &Type) -> Compiled {
        let kind = Kind::of(result);
        // Servers write these in different ways.
        if matches!(kind, Kind::Instant | Kind::Bytes) {
            return Err(self.refusal());
        }

        let term = self.convert(&self.term(expression)?, &kind)?;
        Ok(match (&kind, result.scale) {
            _ if term.constant() == Some(&Constant::Null) => term,
            (Kind::Truth, _) if result.sql == "boolean" => term.map(Kind::Text, |value| {
                let letter = if *value == truth(false) { "f" } else { "t" };
                Ok(Constant::Text(letter.to_owned()))
            }),
            (Kind::Decimal, Some(scale)) => term.map(Kind::Text, move |value| {
                let number = numbers::decimal(value).ok_or(OUT_OF_RANGE)?;
                let rounded = number.with_scale_round(scale.into(), RoundingMode::HalfUp);
                Ok(Constant::Text(rounded.to_plain_string()))
            }),
            _ => casts::convert(self, term, &Kind::Text)?,
        })
    }

    fn constant(self, constant: &Constant) -> Compiled {
        Ok(match constant {
            Constant::Boolean(holds) => Term::fixed(Kind::Truth, truth(*holds)),
            Constant::Integer(value) => Term::integer(*value),
            Constant::Decimal(digits) => {
                let kind = if digits.contains(['e', 'E']) {
                    self.dialect.scientific()
                } else {
                    Kind::Decimal
                };
                let value = casts::parse(&kind, digits)?;
                Term::fixed(kind, value)
            }
            Constant::Binary(bytes) => Term::fixed(Kind::Bytes, casts::bytes(bytes)),
            other => Term::fixed(Kind::Literal, other.clone()),
        })
    }

    fn binary(self, operator: Operator, left: &Expression, right: &Expression) -> Compiled {
        match operator {
            Operator::Add
            | Operator::Subtract
            | Operator::Multiply
            | Operator::Divide
            | Operator::Remainder
            | Operator::Concatenate => {
                self.dialect
                    .compute(self, operator, [self.term(left)?, self.term(right)?])
            }
            _ => self.compare_rows(operator, &self.fields(left)?, &self.fields(right)?),
        }
    }

    fn native(self, native: &Native, operands: &[Expression]) -> Compiled {
        if let (Native::Member { element }, [value, items @ ..]) = (native, operands) {
            let typed = |item: &Expression| match element {
                Some(name) => Expression::Native(Native::Typed(name.clone()), vec![item.clone()]),
                None => item.clone(),
            };
            return self.member(List::Array, value, &Vec::from_iter(items.iter().map(typed)));
        }
        match (native, &self.terms(operands)?[..]) {
            (
                Native::Name {
                    table,
                    name,
                    is_quoted,
                },
                _,
            ) => self.column(table.as_deref(), name, *is_quoted),
            (Native::Array, _) => Err("it uses the operator [".to_owned()),
            (Native::Chain(operator), terms) => {
                Ok(chain(*operator, self.each(terms, &Kind::Truth)?))
            }
            (Native::Minus, [value]) if value.kind.is_float() => {
                Ok(value.clone().map(value.kind.clone(), |value| {
                    Ok(Constant::Float(-numbers::float(value)))
                }))
            }
            (Native::Minus, [value]) => {
                self.dialect
                    .compute(self, Operator::Subtract, [Term::integer(0), value.clone()])
            }
            (Native::Collate(name), [value]) => {
                let value = if value.kind.is_text() {
                    value.clone()
                } else {
                    self.text(value)?
                };
                Ok(value.collated(Collation {
                    strength: Strength::Explicit,
                    ..self.dialect.collation(Some(name))
                }))
            }
            (Native::Between, [value, bounds @ ..]) => self.between(value, bounds),
            (Native::Switch, [subject, pairs @ .., otherwise]) => {
                let tests = pairs
                    .iter()
                    .step_by(2)
                    .map(|value| self.compare(Operator::Equal, subject, value));
                let results = Vec::from_iter(pairs.iter().skip(1).step_by(2).cloned());
                self.choose(&tests.collect::<Result<Vec<_>, _>>()?, &results, otherwise)
            }
            (Native::Call(name), terms) => self.call(name, terms),
            (_, terms) => self.dialect.native(self, native, terms),
        }
    }

    fn call(self, name: &str, arguments: &[Term]) -> Compiled {
        let name = name.to_ascii_lowercase();
        match (&*name, arguments) {
            ("coalesce" | "ifnull", [_, ..]) => Ok(first_value(self.unify(arguments)?)),
            ("nullif", [value, other]) => self.choose(
                &[self.compare(Operator::Equal, value, other)?],
                &[Term::null()],
                value,
            ),
            ("if" | "iif", [_, _, otherwise]) => {
                self.choose(&arguments[..1], &arguments[1..2], otherwise)
            }
            ("mod", [left, right]) => {
                self.dialect
                    .compute(self, Operator::Remainder, [left.clone(), right.clone()])
            }
            ("now", []) => self.now(&Kind::Instant),
            ("date", [value]) => self.convert(value, &Kind::Date),
            _ => self.dialect.native(self, &Native::Call(name), arguments),
        }
    }

    fn column(self, table: Option<&str>, name: &str, is_quoted: bool) -> Compiled {
        if let Some(table) = table.filter(|table| !table.eq_ignore_ascii_case(self.query.table)) {
            return Err(format!("no such column: {table}.{name}"));
        }
        let inputs = self.query.inputs;
        // The names of two columns can differ only in case.
        let exact = if is_quoted {
            name.to_owned()
        } else {
            name.to_ascii_lowercase()
        };
        let position = inputs
            .iter()
            .position(|input| input.name == exact)
            .or_else(|| {
                inputs
                    .iter()
                    .position(|input| input.name.eq_ignore_ascii_case(name))
            })
            .ok_or_else(|| format!("no such column: {name}"))?;
        let input = &inputs[position];
        let collation = input.collation.map(|name| Collation {
            strength: Strength::Column,
            ..self.dialect.collation(Some(name))
        });
        Ok(self
            .dialect
            .column(position, input)
            .collated(collation.unwrap_or_default()))
    }
}

/// Joins truth values with `AND` or `OR`. An operand that fails does not count if another decides the result.
pub(super) fn chain(operator: Operator, operands: Vec<Term>) -> Term {
    let decisive = operator == Operator::Or;
    Term::lazy(Kind::Truth, operands, move |operands, row| {
        let mut result = Ok(truth(!decisive));
        for operand in operands {
            match operand.truth(row) {
                Ok(Some(holds)) if holds == decisive => return Ok(truth(decisive)),
                Ok(Some(_)) => {}
                unknown => result = result.and(unknown).map(|_| Constant::Null),
            }
        }
        result
    })
}

fn is_null(value: Term) -> Term {
    Term::lazy(Kind::Truth, vec![value], |value, row| {
        value[0].is_missing(row).map(truth)
    })
}

fn first_value(operands: Vec<Term>) -> Term {
    Term::lazy(operands[0].kind.clone(), operands, |operands, row| {
        let mut values = operands
            .iter()
            .map(|operand| Ok(operand.value(row)?.into_owned()));
        values
            .find(|value| *value != Ok(Constant::Null))
            .unwrap_or(Ok(Constant::Null))
    })
}
