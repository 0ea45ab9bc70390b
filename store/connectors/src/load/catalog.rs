//! Tables of an existing database as its engine reports them, in terms that all engines share.

use std::{
    fmt,
    ops::{Range, RangeInclusive},
};

use tables::values::TypeKind;

/// Tables of a database. Views, partitions, virtual tables and the engine's own tables are not among them.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub tables: Vec<Table>,
    /// Namespace in which the account finds a table whose name has none, if the engine has namespaces.
    pub default_namespace: Option<String>,
    /// Names of tables that differ only in case are the same.
    pub ignores_case: bool,
}

/// Name of a table, without quotes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableName {
    /// Always set if the engine has namespaces, also for its default.
    pub namespace: Option<String>,
    pub name: String,
}

#[derive(Clone, Debug, Default)]
pub struct Table {
    pub name: TableName,
    /// Columns in the order of their declaration. Keys name them by their index in this list.
    pub columns: Vec<Column>,
    /// Columns of the primary key, or none.
    pub primary: Vec<usize>,
    /// Other unique keys that consist of whole columns, and apply to all rows.
    pub unique: Vec<Vec<usize>>,
    pub foreign: Vec<ForeignKey>,
    /// Partitions hold the rows. The engine chooses the one for each row.
    pub is_partitioned: bool,
    /// Each row has a hidden number, which a session can read and write like a column.
    pub has_row_numbers: bool,
}

/// Counter with a name of its own.
#[derive(Clone, Debug)]
pub struct Sequence {
    pub name: TableName,
    /// True if the sequence advances with a column of numbers.
    pub has_column: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Column {
    pub name: String,
    pub accepts: Accepts,
    /// The column or its domain refuses NULL.
    pub is_required: bool,
    /// The engine gives the column a value if a new row has none: a default, or that of a counter.
    pub has_default: bool,
    /// The engine computes the column, which takes no values.
    pub is_generated: bool,
    /// A sequence or a counter gives the column its default. A session can still write other values.
    pub has_counter: bool,
}

#[derive(Clone, Debug, Default)]
pub struct ForeignKey {
    /// Name of the constraint, or nothing if the engine reports none.
    pub name: String,
    pub columns: Vec<usize>,
    pub parent: TableName,
    /// Names of the columns of the parent, in the order of `columns`.
    pub references: Vec<String>,
}

/// Values that a column stores without a change. A domain has the limits of its base type, and its checks are left to the engine.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Accepts {
    /// Kind of the values, with the length of a text, the size of a decimal, and the labels of an enumeration.
    pub kind: TypeKind,
    /// The engine's own type, for messages.
    pub sql: String,
    pub special: Option<Special>,
    /// Set if the engine takes values of any kind and length. `kind` is then only the meaning of the type's name.
    pub affinity: Option<Affinity>,
    /// Limits of a number. Set for all integers, for numbers without a sign, and for a truth value that is stored as an integer.
    pub range: Option<RangeInclusive<i128>>,
    /// Number of digits after the point to which the engine rounds a number or the seconds of a time. It is negative for tens.
    pub fraction_len: Option<i32>,
    /// Maximum size of a text or a binary value in bytes. For a text, set only if the engine stores UTF-8.
    pub bytes_max: Option<u64>,
    /// The engine fills bytes with zeros up to `bytes_max`, and adds or removes spaces at the end of a text.
    pub is_padded: bool,
    /// Last character up to which the column takes all, and those that it takes above it. The engine refuses the missing
    /// characters of rarer encodings itself.
    pub letters: Option<(char, &'static str)>,
    /// Times that the column takes, as texts that sort in their order, if they are fewer than those of its engine.
    pub times: Option<Range<&'static str>>,
    /// Values of the elements of an array.
    pub element: Option<Box<Accepts>>,
}

/// Property of a type that its kind does not show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Special {
    /// A duration, of the kind `Other`. It takes texts such as `-3 days +04:05:06.5` and `P3DT4H`.
    Interval,
    /// An IP address or a network, of the kind `Other`.
    Inet,
    /// A time of day with an offset, of the kind `Other`.
    TimeWithZone,
    /// A `Time` that also takes durations between `-838:59:59` and `838:59:59`.
    LongTime,
    /// `Json` that loses repeated members and refuses `\u0000`. Numbers keep all digits.
    ParsedJson,
    /// `Json` that loses repeated members, and rounds numbers other than integers of 64 bits to floating-point numbers.
    RoundedJson,
    /// Any number of these labels with commas between them, of the kind `Other`.
    Set(Vec<String>),
    /// An integer that also takes 0, which is outside of its range.
    Year,
}

/// Conversion that an engine without strict types applies to the values of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Affinity {
    /// All values stay as they are.
    None,
    /// Numbers become text.
    Text,
    /// Text that looks like a number becomes an integer or a floating-point number.
    Numeric,
    /// Integers, and text that looks like a number, become floating-point numbers.
    Real,
}

impl Catalog {
    /// Returns the table with a name. A name without a namespace means the default one.
    #[must_use]
    pub fn table(&self, name: &TableName) -> Option<&Table> {
        let namespace = name.namespace.as_ref().or(self.default_namespace.as_ref());
        self.tables.iter().find(|table| {
            let own = &table.name;
            own.namespace.as_ref() == namespace
                && (own.name == name.name
                    || (self.ignores_case && own.name.eq_ignore_ascii_case(&name.name)))
        })
    }
}

impl Table {
    /// Returns the index of the column with exactly this name.
    #[must_use]
    pub fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }

    pub(crate) fn positions(&self, names: &[String]) -> Option<Vec<usize>> {
        names.iter().map(|name| self.position(name)).collect()
    }

    /// Returns the names of columns in the quotes of an engine, with commas between them.
    pub(crate) fn list(&self, columns: &[usize], quote: impl Fn(&str) -> String) -> String {
        Vec::from_iter(columns.iter().map(|&at| quote(&self.columns[at].name))).join(", ")
    }

    /// Iterates over the indexes of the columns that are not generated.
    pub fn stored(&self) -> impl Iterator<Item = usize> {
        (0..self.columns.len()).filter(|&at| !self.columns[at].is_generated)
    }
}

impl TableName {
    /// Returns a name without a namespace.
    pub fn plain(name: impl Into<String>) -> Self {
        Self {
            namespace: None,
            name: name.into(),
        }
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "{namespace}.{}", self.name),
            None => f.write_str(&self.name),
        }
    }
}
