//! Kinds of the types of columns.

/// End of the type of a column that `INSERT` skips unless it names the column.
pub(crate) const INVISIBLE: &str = " invisible";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Integer,
    Decimal,
    Float,
    Double,
    Bit,
    Year,
    Date,
    DateTime,
    Timestamp,
    Time,
    Text,
    Enum,
    Set,
    Json,
    Binary,
    Spatial,
    /// A type that has a form as text, such as MariaDB's `uuid` and `inet6`.
    Other,
}

impl Kind {
    /// Returns the kind of a type as the server spells it, such as `int(10) unsigned`.
    pub(crate) fn of(native_type: &str) -> Self {
        let name = native_type.split(['(', ' ']).next().unwrap_or_default();
        match &*name.to_ascii_lowercase() {
            "tinyint" | "smallint" | "mediumint" | "int" | "bigint" => Self::Integer,
            "decimal" => Self::Decimal,
            "float" => Self::Float,
            "double" => Self::Double,
            "bit" => Self::Bit,
            "year" => Self::Year,
            "date" => Self::Date,
            "datetime" => Self::DateTime,
            "timestamp" => Self::Timestamp,
            "time" => Self::Time,
            "char" | "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" => Self::Text,
            "enum" => Self::Enum,
            "set" => Self::Set,
            "json" => Self::Json,
            "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" | "vector" => {
                Self::Binary
            }
            "geometry" | "point" | "linestring" | "polygon" | "multipoint" | "multilinestring"
            | "multipolygon" | "geometrycollection" | "geomcollection" => Self::Spatial,
            _ => Self::Other,
        }
    }

    pub(crate) fn is_number(self) -> bool {
        matches!(
            self,
            Self::Integer | Self::Decimal | Self::Float | Self::Double | Self::Bit | Self::Year
        )
    }
}
