//! Questions about types and values that each engine with tables answers.

use protocol::manifest::Column;

use super::{SchemaReader, SchemaWriter};
use crate::values::{DecimalSize, LossKind, TypeKind, Value};

/// Converts between the tables of one engine and the neutral form.
pub trait Converter: Sync {
    fn schema(&self) -> &dyn SchemaReader;

    /// Returns the kind that holds the values of a column outside of its engine. Unless the engine is strict, the values can have other types.
    fn declared_type(&self, column: &Column) -> TypeKind;

    /// Returns true for a strict engine whose columns of text, labels or JSON can also give other values to plain files.
    fn has_odd_texts(&self) -> bool {
        false
    }

    /// Returns `None` if the engine cannot be the target of a conversion.
    fn writer(&self) -> Option<&dyn ValueWriter>;
}

/// Values that an engine can take from others.
pub trait ValueWriter: Sync {
    fn schema(&self) -> &dyn SchemaWriter;

    /// Returns the type that keeps all values of a neutral type, in the SQL of the engine.
    fn native_type(&self, kind: &TypeKind) -> String;

    fn habits(&self) -> Habits;

    /// Returns false if the native type of a decimal depends on `is_long`.
    fn has_long_decimals(&self) -> bool;

    /// Returns true if references to a column can ignore the case of ASCII letters, or spaces at the end.
    fn has_collations(&self) -> bool;

    /// Returns true if an import fails for a reference to a row that does not exist.
    fn checks_references(&self) -> bool;

    /// Returns the largest precision and scale, if each decimal must declare them.
    fn decimal_limit(&self) -> Option<DecimalSize> {
        None
    }

    /// Returns true if the definition of a column depends on the size of its values.
    fn measures(&self, _kind: &TypeKind, _is_in_key: bool) -> bool {
        false
    }

    /// Returns the loss and the replacement if the engine cannot store a value.
    fn replace<'a>(
        &self,
        value: Value<'_>,
        buffer: &'a mut String,
    ) -> Option<(LossKind, Value<'a>)>;
}

/// Behaviour of an engine on which the queries of applications rely. For texts, it is that of a converted column.
#[derive(Clone, Copy, Debug)]
pub struct Habits {
    pub like_ignores_case: bool,
    /// Texts are sorted by their bytes, and not by a locale.
    pub sorts_bytes: bool,
    /// Times, labels and long decimals are compared as such, and not as text.
    pub has_types: bool,
    pub has_uuids: bool,
    /// The present moment is in the time zone of the session.
    pub has_local_clock: bool,
}
