//! Values that say nothing, for columns that refuse NULL.

use super::{Type, TypeKind, purpose::bare_name};

impl Type {
    /// Returns a value of the type that says nothing, if one is known.
    pub fn neutral_value(&self) -> Option<&str> {
        if let Some(neutral) = self
            .details
            .as_ref()
            .and_then(|details| details.neutral.as_ref())
        {
            return Some(neutral);
        }
        Some(match &self.kind {
            TypeKind::Mixed | TypeKind::Text { .. } => "",
            TypeKind::Integer { .. }
            | TypeKind::Decimal { .. }
            | TypeKind::Float { .. }
            | TypeKind::Boolean => "0",
            TypeKind::Date | TypeKind::Timestamp | TypeKind::TimestampTz => "2000-01-01",
            TypeKind::Uuid => "00000000-0000-0000-0000-000000000000",
            TypeKind::Json | TypeKind::Array(_) => "{}",
            TypeKind::Binary => "\\x",
            TypeKind::Other if self.is_ip_address() => "192.0.2.1",
            TypeKind::Enum { labels, .. } => labels.first()?,
            TypeKind::Other | TypeKind::Time => match bare_name(&self.sql) {
                "tsvector" | "hstore" | "xml" | "ltree" => "",
                "time" | "interval" => "00:00:00",
                "money" | "oid" => "0",
                "point" => "(0,0)",
                "macaddr" => "00:00:00:00:00:00",
                "daterange" | "tsrange" | "tstzrange" | "int4range" | "int8range" | "numrange" => {
                    "empty"
                }
                _ => return None,
            },
        })
    }

    /// Returns the neutral value as the database writes it, so that a restored row can be compared with it.
    pub fn stored_neutral_value(&self) -> Option<String> {
        let value = self.neutral_value()?;
        let zone = if self.sql.ends_with("with time zone") {
            "+00"
        } else {
            ""
        };
        Some(match self.kind {
            TypeKind::Float { .. } if !self.is_strict => "0.0".to_owned(),
            _ if !self.is_strict || self.details.is_some() => value.to_owned(),
            TypeKind::Boolean => "f".to_owned(),
            TypeKind::Timestamp | TypeKind::TimestampTz => format!("{value} 00:00:00{zone}"),
            TypeKind::Decimal { .. } => format!(
                "{:.*}",
                usize::try_from(self.scale.unwrap_or(0)).unwrap_or(0),
                0.0
            ),
            _ if self.sql == "money" => "$0.00".to_owned(),
            _ if self.sql == "cidr" => format!("{value}/32"),
            _ => format!("{value}{zone}"),
        })
    }
}
