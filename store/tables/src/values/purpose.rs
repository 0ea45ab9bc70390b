//! Types that no kind describes, as far as their names show what they hold.

use super::{Type, TypeKind};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    IpAddress,
    HardwareAddress,
    Location,
    /// Pairs of a key and a text.
    Map,
    /// Words of a text, for searches.
    SearchVector,
    /// Labels with dots between them.
    TreePath,
    Xml,
    /// The name of an object of the database.
    Identifier,
    /// An amount, a span, or a code of the engine. It has no room for words of a user.
    Measure,
}

impl Purpose {
    pub(super) fn of(sql: &str) -> Option<Self> {
        Some(match bare_name(sql) {
            "inet" | "cidr" | "inet4" => Self::IpAddress,
            "macaddr" | "macaddr8" => Self::HardwareAddress,
            "point" | "geometry" | "geography" => Self::Location,
            "hstore" => Self::Map,
            "tsvector" => Self::SearchVector,
            "ltree" => Self::TreePath,
            "xml" => Self::Xml,
            "name" if sql == "name" => Self::Identifier,
            "time" | "interval" | "money" | "oid" | "bit" | "varbit" | "daterange" | "tsrange"
            | "tstzrange" | "int4range" | "int8range" | "numrange" | "regclass" | "regtype"
            | "regconfig" | "regproc" | "pg_lsn" | "xid" | "xid8" | "\"char\"" => Self::Measure,
            _ => return None,
        })
    }
}

impl Type {
    #[inline]
    pub fn is_ip_address(&self) -> bool {
        self.holds(Purpose::IpAddress)
    }

    #[inline]
    pub fn is_map(&self) -> bool {
        self.holds(Purpose::Map)
    }

    pub fn is_search_vector(&self) -> bool {
        self.holds(Purpose::SearchVector)
    }

    /// Returns true if only the engine can tell which texts are values of the type, and which of them are equal.
    #[inline]
    pub fn is_opaque(&self) -> bool {
        matches!(self.kind, TypeKind::Other | TypeKind::Time) && !self.is_ip_address()
    }

    pub fn can_name_large_objects(&self) -> bool {
        matches!(bare_name(&self.sql), "oid" | "lo" | "oid[]" | "lo[]")
    }

    #[inline]
    fn holds(&self, purpose: Purpose) -> bool {
        self.purpose == Some(purpose) && self.kind == TypeKind::Other
    }
}

/// Returns the first word of a type, without its namespace.
pub(super) fn bare_name(sql: &str) -> &str {
    let name = sql.split(['(', ' ']).next().unwrap_or_default();
    name.rsplit('.').next().unwrap_or_default()
}
