//! Gives a column the type that its domains and enumerations stand for.

use protocol::manifest::Column;

use super::Schema;
use crate::values::{Type, TypeKind};

/// Maximum number of domains or arrays that are based on each other. A hostile schema can have a cycle.
const NESTING_MAX: usize = 16;

/// Built-in types of ranges, without the ending `range` or `multirange`.
const BUILT_IN: [&str; 6] = ["int4", "int8", "num", "date", "ts", "tstz"];

/// Types of bounds whose text shows their order.
const ORDERED: [&str; 10] = [
    "smallint",
    "integer",
    "bigint",
    "numeric",
    "real",
    "double precision",
    "date",
    "time without time zone",
    "timestamp without time zone",
    "timestamp with time zone",
];

impl Schema {
    /// Returns true if the texts of the bounds of a range show their order.
    pub fn can_order(&self, domain: &Type) -> bool {
        if let Some(bound) = self.ranges.get(&self.syntax.plain_name(&domain.sql)) {
            return ORDERED.contains(&bound.as_str());
        }
        let start = domain.sql.strip_suffix("range").unwrap_or_default();
        BUILT_IN.contains(&start.trim_end_matches("multi"))
    }

    pub(super) fn column_type(&self, table: &str, column: &Column) -> Type {
        if !self.syntax.features().has_inline_definitions {
            return self.resolve(&column.native_type, column.required, 0);
        }
        let mut found = self.syntax.column_type(column);
        if let Some(kind) = self.enumeration(format!("{table}.{}", column.name)) {
            found.kind = kind;
            // Labels can be personal data, which no message or report may have.
            found
                .sql
                .truncate(found.sql.find('(').unwrap_or(found.sql.len()));
        }
        found
    }

    /// Follows the domains to their base. `depth` is the number of arrays around the type.
    fn resolve<'a>(&'a self, mut sql: &'a str, mut required: bool, depth: usize) -> Type {
        let mut named = Vec::new();
        while named.len() < NESTING_MAX
            && !sql.ends_with(']')
            && let Some((name, domain)) = self.domains.get_key_value(&self.syntax.plain_name(sql))
        {
            named.push(name.clone());
            sql = &domain.base;
            required |= domain.is_required;
        }
        let mut found = self.syntax.column_type(&Column {
            native_type: sql.to_owned(),
            required,
            ..Column::default()
        });
        if sql.contains('.')
            && !found.is_array()
            && let Some(kind) = self.enumeration(self.syntax.plain_name(sql))
        {
            found.kind = kind;
        }
        let element = if found.is_array() {
            sql.strip_suffix("[]")
        } else {
            found.is_map().then_some("text")
        };
        Type {
            named,
            element: element
                .filter(|_| depth < NESTING_MAX)
                .map(|sql| Box::new(self.resolve(sql, false, depth + 1))),
            ..found
        }
    }

    fn enumeration(&self, name: String) -> Option<TypeKind> {
        let labels = self
            .enums
            .get(&name)?
            .iter()
            .map(|label| label.text.clone())
            .collect();
        Some(TypeKind::Enum { name, labels })
    }
}
