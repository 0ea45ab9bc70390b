//! Writes the defaults of columns.

use std::mem::discriminant;

use super::Renderer;
use crate::{
    expression::{Clock, Expression},
    values::TypeKind,
};

/// Starts of the formats that have a date and a time.
const TIMESTAMP_FORMATS: [&str; 2] = ["%Y-%m-%d %H:%M:", "%Y-%m-%dT%H:%M:"];

impl Renderer<'_> {
    /// Returns the default of a column of this type.
    pub(in crate::convert) fn default(
        &self,
        expression: &Expression,
        kind: &TypeKind,
    ) -> Option<String> {
        match expression {
            Expression::Constant(constant) => Some(self.constant_as(constant, kind)?.sql),
            Expression::Now(clock) => self.dialect.now(*clock, 0, kind),
            Expression::Moment { shift_s, format } => {
                self.moment(*shift_s, format.as_deref(), kind)
            }
            Expression::RandomUuid => self.dialect.random_uuid(kind),
            _ => {
                let value = self.value(expression)?;
                let is_long = matches!(kind, TypeKind::Decimal { is_long: true, .. });
                let fits = discriminant(kind) == discriminant(&value.kind)
                    || kind.is_number() && matches!(value.kind, TypeKind::Integer { .. })
                    || matches!(
                        (kind, &value.kind),
                        (TypeKind::Float { .. }, TypeKind::Decimal { .. })
                    );
                (fits && !is_long).then(|| format!("({})", value.sql))
            }
        }
    }

    fn moment(&self, shift_s: i64, format: Option<&str>, kind: &TypeKind) -> Option<String> {
        let clock = match format {
            None => Clock::Timestamp,
            Some(format) if matches!(kind, TypeKind::Text { .. }) => {
                return self.dialect.formatted_now(format, shift_s);
            }
            Some("%Y-%m-%d") => Clock::Date,
            Some(format)
                if TIMESTAMP_FORMATS
                    .iter()
                    .any(|start| format.starts_with(start)) =>
            {
                Clock::Timestamp
            }
            Some(_) => return None,
        };
        self.dialect.now(clock, shift_s, kind)
    }
}
