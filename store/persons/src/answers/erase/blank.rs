//! Chooses the columns of a row that an erasure overwrites, and their new values.

use tables::{
    rows::{Value, ValueKind},
    schema::{ConstraintKind, Schema, Table},
    values::{Type, TypeKind},
};

use crate::finding::{
    files::TablePattern,
    map::{TableRule, reference_count},
    person::Digest,
};
use owners::{
    detect::column::{Category, classify},
    map::Reference,
    path_field::ERASED,
    schema::kind_of,
};

/// The constraints on the columns of one table.
pub(super) struct Columns<'a> {
    pub(super) schema: &'a Schema,
    pub(super) references: &'a [Reference],
    pub(super) table: &'a Table,
}

impl Columns<'_> {
    /// Returns true for a column that names the row, or decides on its partition. No erasure changes it.
    pub(super) fn is_fixed(&self, column: usize) -> bool {
        let mut keys = self
            .references
            .iter()
            .flat_map(|reference| &reference.parents);
        self.table.primary.contains(&column)
            || self.table.columns[column].is_rowid
            || keys.any(|key| key.table == self.table.index && key.columns.contains(&column))
            || self.is_in(column, |kind| matches!(kind, ConstraintKind::Partitioning))
    }

    /// Returns the columns that become NULL to cut a reference from this table, or `None` if that is impossible.
    pub(super) fn to_unlink(&self, reference: &Reference) -> Option<Vec<usize>> {
        if reference.path.is_some() {
            // No constraint looks into JSON, so the key can stay.
            return Some(Vec::new());
        }
        let free = reference
            .child
            .columns
            .iter()
            .rev()
            .copied()
            .filter(|&column| self.is_free(column) && !reference.is_period(self.schema, column));
        // One NULL is enough, and a column such as `tenant_id` belongs to other keys too.
        free.min_by_key(|&column| reference_count(self.references, self.table, column))
            .map(|column| vec![column])
    }

    /// Returns the columns to overwrite if the map names none: all but keys, and required columns such as a status.
    pub(super) fn personal(&self, rule: &TableRule) -> Vec<usize> {
        let is_personal = |&position: &usize| {
            let column = &self.table.columns[position];
            let has_key = |reference: &Reference| {
                reference.path.is_none()
                    && reference.child.table == self.table.index
                    && reference.child.columns.contains(&position)
            };
            match self.references.iter().any(has_key) {
                true => self.is_free(position) && !rule.via.contains(&position),
                // The application needs to know which kind of person the row was.
                false if column.name == "type" && rule.via.is_empty() => false,
                false if rule.tenants_when.iter().any(|(at, _)| *at == position) => false,
                false => {
                    !column.domain.is_required
                        || classify(&column.name, &column.domain, &[]).0 != Category::Harmless
                }
            }
        };
        (0..self.table.columns.len())
            .filter(is_personal)
            .chain(rule.replacements.keys().copied())
            .collect()
    }

    /// Returns the columns with names of files. An overwritten row loses its files, so it must not name them.
    pub(super) fn paths(&self, patterns: &[TablePattern]) -> Vec<usize> {
        let own = patterns
            .iter()
            .filter(|pattern| pattern.table == self.table.index && !pattern.only_protects);
        let is_path = |&column: &usize| {
            self.table.columns[column].domain.is_text()
                && !self.is_fixed(column)
                && reference_count(self.references, self.table, column) == 0
        };
        own.flat_map(TablePattern::columns)
            .filter(is_path)
            .collect()
    }

    /// Returns the new value of a column in the row with this key, in the form in which the database returns it. Returns
    /// `None` if no value of the type is known.
    pub(super) fn new_value(
        &self,
        rule: &TableRule,
        position: usize,
        key: Digest,
    ) -> Option<Option<Value<'static>>> {
        let column = &self.table.columns[position];
        let domain = &column.domain;
        let is_identifier = rule.identifiers.contains(&position);
        let is_unique = is_identifier
            || self
                .table
                .description
                .keys
                .unique
                .iter()
                .any(|key| key.contains(&column.name))
            || self.is_in(position, |kind| {
                matches!(kind, ConstraintKind::Unique { .. })
            });
        let digits = format!("{key:032x}");
        let text = match (&domain.kind, rule.replacements.get(&position)) {
            (_, Some(text)) => text.replace("{key}", &digits[..16]),
            _ if !domain.is_required => return Some(None),
            _ if domain.is_text() => {
                let ending = if column.name.to_lowercase().contains("mail") {
                    "@example.invalid"
                } else {
                    ""
                };
                let middle = if is_unique {
                    format!("-{}", &digits[..16])
                } else {
                    String::new()
                };
                let fits = |text: &String| domain.len_max().is_none_or(|max| text.len() <= max);
                let short = || {
                    digits
                        .chars()
                        .take(domain.len_max().unwrap_or_default())
                        .collect()
                };
                Some(format!("{ERASED}{middle}{ending}"))
                    .filter(fits)
                    .unwrap_or_else(short)
            }
            (TypeKind::Integer { .. }, _)
                if is_unique && domain.range().is_some_and(|range| *range.start() >= 0) =>
            {
                // Without a sign, the upper half has the fewest real values.
                let max = u128::from(domain.integer_max().unsigned_abs());
                (max - key % max.div_ceil(2)).to_string()
            }
            (TypeKind::Integer { .. }, _) if is_unique => {
                format!(
                    "-{}",
                    1 + key % u128::from(domain.integer_max().unsigned_abs())
                )
            }
            (TypeKind::Uuid, _) if is_unique => [0..8, 8..12, 12..16, 16..20, 20..32]
                .map(|part| &digits[part])
                .join("-"),
            (TypeKind::Binary, _) if is_unique => domain.binary(&digits),
            _ => domain.stored_neutral_value()?,
        };
        Some(Some(typed(domain, text)))
    }

    fn is_free(&self, column: usize) -> bool {
        !self.table.columns[column].domain.is_required
            && !self.is_fixed(column)
            && !self.is_in(column, |kind| {
                matches!(kind, ConstraintKind::Check | ConstraintKind::FullMatch)
            })
    }

    fn is_in(&self, column: usize, is_wanted: impl Fn(&ConstraintKind) -> bool) -> bool {
        let mut constraints = self
            .schema
            .constraints(self.table)
            .filter(|constraint| is_wanted(&constraint.kind));
        constraints.any(|constraint| {
            self.schema
                .mentioned(self.table, &constraint.expression)
                .contains(&column)
        })
    }
}

fn typed(domain: &Type, text: String) -> Value<'static> {
    match domain.kind {
        _ if domain.details.is_some() => Value::new(kind_of(domain, &text), text),
        _ if domain.is_strict && domain.ignores_padding => {
            Value::text(format!("{text:<0$}", domain.len_max().unwrap_or(0)))
        }
        _ if domain.is_strict => Value::text(text),
        TypeKind::Binary => Value::new(ValueKind::Binary, text),
        _ if domain.is_number() || domain.kind == TypeKind::Boolean => {
            Value::new(ValueKind::Number, text)
        }
        _ => Value::text(text),
    }
}
