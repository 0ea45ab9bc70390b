//! Questions about expressions that each target answers.

use crate::{
    convert::draft::quoted,
    expression::{Clock, Function, Wildcard},
    values::{TypeKind, Value},
};

/// Parts of expressions in which the SQL of targets differs. `None` means that the target has no equivalent.
pub trait ExpressionDialect {
    fn quote(&self, name: &str) -> String {
        quoted(name)
    }

    fn concatenate(&self, left: &str, right: &str) -> String {
        format!("{left} || {right}")
    }

    fn integer_division(&self) -> &'static str {
        "/"
    }

    /// Returns true if the result of a comparison with a floating-point number of 4 bytes can depend on the size of this constant,
    /// which the neutral form does not have.
    fn is_size_dependent(&self, _constant: f64) -> bool {
        false
    }

    /// Returns a call if the function with the usual name means something else.
    fn own_call(&self, _: Function, _arguments: &str, _has_ascii_rules: bool) -> Option<String> {
        None
    }

    /// Returns a value as the rows of a column of this type have it.
    fn constant(&self, value: Value<'_>, kind: &TypeKind) -> Option<String>;

    /// Returns a column in a form with which comparisons and arithmetic work.
    fn operand(&self, column: String, kind: &TypeKind) -> String;

    /// Returns the default that gives a column of this type the present moment, plus some seconds.
    fn now(&self, clock: Clock, shift_s: i64, kind: &TypeKind) -> Option<String>;

    /// Returns the default that gives a column of text such a moment, in a format of [`Expression::Moment`](crate::expression::Expression::Moment).
    fn formatted_now(&self, format: &str, shift_s: i64) -> Option<String>;

    /// Returns the hexadecimal digits of `len` random bytes, in upper case.
    fn random_digits(&self, len: u8) -> Option<String>;

    /// Returns the name of [`Function::Position`].
    fn position_function(&self) -> &'static str;

    /// Returns a whole check that accepts only JSON and NULL.
    fn json_check(&self, text: &str) -> String;

    fn random_uuid(&self, kind: &TypeKind) -> Option<String>;

    /// Returns a text for which order and case follow the rules of ASCII.
    fn with_ascii_rules(&self, text: String) -> String;

    /// Returns the comparison for which two NULLs are equal.
    fn same(&self, left: &str, right: &str) -> String;

    fn like(&self, text: String, pattern: &[Wildcard], ignores_case: bool) -> String;

    /// Returns a number as an integer of 8 bytes, as a floating-point number or as text.
    fn cast(&self, number: &str, kind: &TypeKind) -> String;

    /// Returns the exact result of arithmetic on decimals, which has `scale` digits after its point.
    fn exact(&self, result: String, scale: Option<u16>) -> Option<String>;
}
