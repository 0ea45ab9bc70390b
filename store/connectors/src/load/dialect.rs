//! SQL of live copies that differs between the engines.

use std::error::Error;

use protocol::manifest;
use snapshot::target::TargetError;
use tables::{
    convert::{self, layout::TargetDialect},
    values::TypeKind,
};

use super::session::Session;
use crate::fault::Fault;

/// Name of the table with the state, and the mark of each table that a live copy has created.
pub(crate) const MARK: &str = "souverain_live_copy";
/// Start of the names of our indexes and temporary tables.
pub(crate) const PREFIX: &str = "souverain_live_";

/// Statements of one engine. Names have no quotes, unless a method says that it takes SQL.
pub trait Dialect {
    /// Finds the namespace for the tables of the live copy with this id, in an engine that has several.
    fn choose_namespace(&mut self, _: &mut dyn Session, _id: &str) -> Result<(), TargetError> {
        Ok(())
    }

    fn namespace(&self) -> Option<&str> {
        None
    }

    /// Prepares a session that will write.
    fn begin(&mut self, session: &mut dyn Session) -> Result<(), TargetError>;

    fn fault(&self, cause: &(dyn Error + 'static)) -> Option<Fault>;

    /// Runs a statement. Returns `None`, and lets the transaction go on, if the engine refuses it.
    fn attempt(&self, session: &mut dyn Session, sql: &str) -> Result<Option<u64>, TargetError> {
        session.execute("SAVEPOINT attempt")?;
        let count = match session.execute(sql) {
            Ok(count) => Some(count),
            Err(error)
                if self.is_refusal(&error)
                    && session.execute("ROLLBACK TO SAVEPOINT attempt").is_ok() =>
            {
                None
            }
            Err(error) => return Err(error),
        };
        session.execute("RELEASE SAVEPOINT attempt")?;
        Ok(count)
    }

    /// Returns the rows of a query as an export writes them, unless they have far more than `size` bytes. Returns `None`, and lets
    /// the transaction go on, if the engine cannot do that.
    fn lines(&self, _session: &mut dyn Session, _query: &str, _size: u64) -> Option<Vec<u8>> {
        None
    }

    /// Returns false for an error of the environment, such as a lock or a full disk.
    fn is_refusal(&self, error: &TargetError) -> bool {
        error.source().and_then(|cause| self.fault(cause)).is_none()
    }

    fn words(&self) -> &'static Words;

    fn layout(&self) -> &'static dyn TargetDialect;

    fn literal(&self, text: &str) -> String;

    /// Returns the type for a column of the same engine. `declared` is untrusted, so only built-in types pass.
    fn native_type(&self, declared: &manifest::Column, column: &convert::Column) -> String;

    /// Returns the type, with its collation, for a column to which a conversion gives the type `written`.
    fn converted_type(&self, written: &str, column: &convert::Column) -> String;

    fn can_index(&self, columns: &[&Column]) -> bool;

    /// Returns the statement that creates a marked table. Takes SQL.
    fn create(&self, table: &str, items: &str) -> String {
        format!("CREATE TABLE {table} ({items}, CONSTRAINT {MARK} CHECK (1 = 1))")
    }

    /// Returns the statement that creates a temporary table, and those that follow its rows. Joins will use each of `keys`.
    /// Takes SQL. No statement ends the transaction.
    fn create_temporary(&self, name: &str, items: &str, keys: &[String]) -> (String, Vec<String>);

    /// Changes a table, and keeps its other columns, its indexes and its grants.
    fn alter(
        &self,
        session: &mut dyn Session,
        table: &Found,
        change: &Alteration<'_>,
    ) -> Result<(), TargetError>;

    /// Gives a table its primary key. Takes the list of columns as SQL.
    fn add_key(
        &self,
        session: &mut dyn Session,
        table: &Found,
        columns: &str,
    ) -> Result<(), TargetError>;

    fn drop_index(&self, table: &str, index: &str) -> String;

    /// Returns the objects that a change of a table would break, each with its kind. Can leave out foreign keys, indexes on
    /// plain columns, and the views of [`Dialect::working_views`].
    fn dependents(
        &self,
        session: &mut dyn Session,
        table: &str,
        removal: Removal<'_>,
    ) -> Result<Vec<String>, TargetError>;

    /// Returns the views that can be read, if only a trial shows whether a change breaks them.
    fn working_views(&self, _session: &mut dyn Session) -> Result<Vec<String>, TargetError> {
        Ok(Vec::new())
    }

    /// Returns the query for each column of the foreign keys to a table: their table in SQL, their name, and both ends.
    fn references(&self, table: &str) -> String;

    /// Returns an expression that is equal for two rows only if all these values are the same, whatever their collations say.
    fn fingerprint(&self, alias: &str, columns: &[Column]) -> String;

    /// Returns the hidden column that identifies the rows of a table.
    fn row_id(&self, table: &Found) -> Option<&'static str>;

    /// Returns the statement that copies columns from the rows `s` to the matching rows `t`. Takes SQL.
    fn update(&self, [table, stage]: [&str; 2], columns: &[String], condition: &str) -> String {
        let values = list(columns.iter().map(|name| format!("{name} = s.{name}")));
        format!("UPDATE {table} AS t SET {values} FROM {stage} AS s WHERE {condition}")
    }
}

/// Constant parts of the SQL of an engine.
#[derive(Debug)]
pub struct Words {
    pub temporary_namespace: Option<&'static str>,
    /// Text before a table that keeps a statement out of the tables that inherit from it.
    pub only: &'static str,
    /// Start of a statement that deletes from the table `t`.
    pub delete: &'static str,
    pub drop_temporary: &'static str,
    /// End of the definition of a generated column.
    pub generated: &'static str,
    pub fingerprint_type: &'static str,
    /// Query for all that takes the name of a table: the name, and 1 if it has the mark.
    pub tables: &'static str,
    /// Query for columns in their order: the table, the name, the type, and 1 if it is generated.
    pub columns: &'static str,
    /// Query for the columns of indexes in their order: the table, the index, `primary`, `unique` or `plain`, and the column.
    pub indexes: &'static str,
}

/// Change of the columns of a table. Afterwards, all columns outside of the primary key allow NULL.
#[derive(Debug, Default)]
pub struct Alteration<'a> {
    pub added: Vec<&'a Column>,
    /// Columns with another type. They keep their values if the engine can convert them.
    pub retyped: Vec<&'a Column>,
    pub dropped: Vec<String>,
    pub drops_key: bool,
    /// Columns of the dropped key that keep their type.
    pub freed: Vec<&'a Column>,
}

/// Part of a table that goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal<'a> {
    Table,
    Column(&'a str),
    /// The type of a column.
    Type(&'a str),
}

/// Existing table. It has only a name unless it is marked.
#[derive(Clone, Debug, Default)]
pub struct Found {
    pub name: String,
    /// A live copy has created the table.
    pub is_marked: bool,
    pub columns: Vec<FoundColumn>,
    pub primary: FoundIndex,
    pub indexes: Vec<FoundIndex>,
}

#[derive(Clone, Debug)]
pub struct FoundColumn {
    pub name: String,
    /// Type as the engine reports it.
    pub sql: String,
    pub is_generated: bool,
}

#[derive(Clone, Debug, Default)]
pub struct FoundIndex {
    pub name: String,
    /// Names of the columns. That of an expression is empty.
    pub columns: Vec<String>,
    pub is_unique: bool,
}

/// Column that a table is to have.
#[derive(Clone, Debug, Default)]
pub struct Column {
    pub name: String,
    /// Type and collation.
    pub sql: String,
    pub kind: TypeKind,
    /// Position in the declaration of the table.
    pub rank: usize,
    /// Formula that a temporary table computes. The copy stores the results, so that no column depends on another.
    pub generated: Option<String>,
}

impl Found {
    pub(crate) fn column(&self, name: &str) -> Option<&FoundColumn> {
        self.columns.iter().find(|column| column.name == name)
    }
}

impl FoundIndex {
    pub(crate) fn is_own(&self) -> bool {
        self.name.starts_with(PREFIX)
    }
}

impl Alteration<'_> {
    pub(crate) fn only_adds(&self) -> bool {
        self.retyped.is_empty() && self.dropped.is_empty() && !self.drops_key
    }
}

/// Runs a query with `N` columns. NULL becomes empty text.
pub(crate) fn rows<const N: usize>(
    session: &mut dyn Session,
    sql: &str,
) -> Result<Vec<[String; N]>, TargetError> {
    let row = |values: Vec<Option<String>>| {
        let mut values = values.into_iter();
        [(); N].map(|()| values.next().flatten().unwrap_or_default())
    };
    Ok(session.query(sql)?.into_iter().map(row).collect())
}

pub(crate) fn list(items: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(items).join(", ")
}

/// Returns a new name, which needs no quotes.
pub(crate) fn unique_name() -> String {
    format!("{PREFIX}{:016x}", fastrand::u64(..))
}

/// Returns the words of a type without the one or two integers in its parentheses. Returns `None` if these have anything else.
pub(crate) fn without_size(sql: &str) -> Option<String> {
    let Some((name, rest)) = sql.split_once('(') else {
        return Some(sql.to_owned());
    };
    let (size, ending) = rest.split_once(')')?;
    let is_size = size
        .splitn(2, ',')
        .all(|number| number.trim_matches(' ').parse::<i32>().is_ok());
    (is_size && (ending.is_empty() || ending.starts_with(' ')))
        .then(|| [name.trim_end_matches(' '), ending].concat())
}
