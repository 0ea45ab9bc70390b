//! SQL for reading and writing the rows of a table.

use protocol::manifest::Column;
use rusqlite::Connection;

use super::{Encoding, quoted};

const VIEW: &str = "souverain_rows";
/// Names of the rowid. A column with the same name hides it.
pub(super) const ROWID_NAMES: [&str; 3] = ["rowid", "_rowid_", "oid"];

/// Table with its stored columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    pub name: String,
    /// Columns to export. The rowid comes first, unless a column is an alias of it.
    pub columns: Vec<Column>,
}

impl Table {
    /// Reads the columns of a table from the schema.
    pub(crate) fn read(connection: &Connection, name: &str) -> rusqlite::Result<Self> {
        let mut columns = Vec::new();
        let mut names = Vec::new();
        let mut keys = Vec::new();
        let mut info = connection.prepare(&format!("PRAGMA main.table_xinfo({})", quoted(name)))?;
        let mut rows = info.query([])?;
        while let Some(row) = rows.next()? {
            let column = Column {
                name: row.get("name")?,
                native_type: row.get("type")?,
                required: row.get("notnull")?,
                default: row.get_ref("dflt_value")?.as_str().ok().map(str::to_owned),
                ..Column::default()
            };
            names.push(column.name.clone());
            if row.get::<_, i64>("pk")? > 0 {
                keys.push(column.native_type.clone());
            }
            // The values 2 and 3 mark generated columns.
            if row.get::<_, i64>("hidden")? == 0 {
                columns.push(column);
            }
        }
        let is_key = matches!(keys.as_slice(), [only] if only.eq_ignore_ascii_case("INTEGER"));
        if let Some(alias) = free_rowid_name(&names)
            && (!is_key || has_key_index(connection, name)?)
            && has_rowid(connection, name, alias)
        {
            let rowid = Column {
                name: alias.to_owned(),
                native_type: "INTEGER".to_owned(),
                ..Column::default()
            };
            columns.insert(0, rowid);
        }
        Ok(Self {
            name: name.to_owned(),
            columns,
        })
    }

    /// Returns true if the table has these columns in this order. SQLite ignores the case of names and types.
    #[must_use]
    pub(crate) fn has_columns(&self, columns: &[Column]) -> bool {
        let is_same = |(own, other): (&Column, &Column)| {
            own.name.eq_ignore_ascii_case(&other.name)
                && own.native_type.eq_ignore_ascii_case(&other.native_type)
        };
        self.columns.len() == columns.len() && self.columns.iter().zip(columns).all(is_same)
    }

    /// Returns the schema table itself. Virtual tables are declared by inserting into it.
    #[must_use]
    pub(crate) fn schema() -> Self {
        let columns = ["type", "name", "tbl_name", "rootpage", "sql"].map(|name| Column {
            name: name.to_owned(),
            native_type: String::new(),
            ..Column::default()
        });
        Self {
            name: "sqlite_master".to_owned(),
            columns: columns.into(),
        }
    }

    /// Returns the query for all rows, in storage order. In UTF-16 databases, there are two result columns
    /// per table column: the value, with text as a blob, and a flag that is true for text.
    #[must_use]
    pub(crate) fn select(&self, encoding: Encoding) -> String {
        let column = |column: &Column| {
            let name = quoted(&column.name);
            match encoding {
                Encoding::Utf8 => name,
                _ => format!(
                    "CASE typeof({name}) WHEN 'text' THEN CAST({name} AS BLOB) ELSE {name} END,\
                     typeof({name})='text'"
                ),
            }
        };
        let columns: Vec<String> = self.columns.iter().map(column).collect();
        let table = quoted(&self.name);
        format!("SELECT {} FROM main.{table} NOT INDEXED", columns.join(","))
    }

    /// Returns the statement that inserts a row. In UTF-16 databases, there are two parameters per column:
    /// the value, with text as a blob, and a flag that is true for text.
    ///
    /// `OR ABORT` overrides `ON CONFLICT` clauses of the table, which could drop or replace rows without an error.
    #[must_use]
    pub(crate) fn insert(&self, encoding: Encoding) -> String {
        let parameter = |number: usize| match encoding {
            Encoding::Utf8 => format!("?{number}"),
            _ => {
                let (value, is_text) = (2 * number - 1, 2 * number);
                // CAST would treat the bound bytes as UTF-8. Concatenation keeps them unchanged.
                format!("CASE ?{is_text} WHEN 1 THEN ?{value}||X'' ELSE ?{value} END")
            }
        };
        let parameters: Vec<String> = (1..=self.columns.len()).map(parameter).collect();
        let target = format!("main.{}", quoted(&self.name));
        format!(
            "INSERT OR ABORT INTO {target}({}) VALUES({})",
            self.names(),
            parameters.join(",")
        )
    }

    /// Returns the SQL before the rows.
    #[must_use]
    pub(crate) fn head(&self) -> String {
        if self.name == "sqlite_sequence" {
            return "DELETE FROM sqlite_sequence;\n".to_owned();
        }
        if !self.needs_view() {
            return String::new();
        }
        let numbered = |prefix: &str| {
            let all: Vec<String> = (0..self.columns.len())
                .map(|i| format!("{prefix}{i}"))
                .collect();
            all.join(",")
        };
        let nulls = vec!["NULL"; self.columns.len()].join(",");
        let head = format!(
            "CREATE TEMP VIEW {VIEW}({}) AS SELECT {nulls};\n\
             CREATE TEMP TRIGGER souverain_row INSTEAD OF INSERT ON {VIEW} BEGIN \
             INSERT INTO {}({}) VALUES({}); END;\n",
            numbered("c"),
            quoted(&self.name),
            self.names(),
            numbered("NEW.c"),
        );
        head.replace("\r\n", "\r\r\n")
    }

    /// Returns the SQL before the values of each row.
    #[must_use]
    pub(crate) fn prefix(&self) -> String {
        if self.needs_view() {
            return format!("INSERT INTO {VIEW} VALUES(");
        }
        format!(
            "INSERT INTO {}({}) VALUES(",
            quoted(&self.name),
            self.names()
        )
    }

    /// SQL after the values of each row.
    pub(crate) const SUFFIX: &'static str = ");\n";

    /// Returns the SQL after the rows.
    #[must_use]
    pub(crate) fn tail(&self) -> String {
        if self.needs_view() {
            return format!("DROP VIEW temp.{VIEW};\n");
        }
        String::new()
    }

    /// Returns true if a name contains a newline. Such names cannot be part of single-line rows.
    fn needs_view(&self) -> bool {
        let mut names = std::iter::once(&self.name).chain(self.columns.iter().map(|c| &c.name));
        names.any(|name| name.contains('\n'))
    }

    fn names(&self) -> String {
        let names: Vec<String> = self.columns.iter().map(|c| quoted(&c.name)).collect();
        names.join(",")
    }
}

/// Returns a name of the rowid of a table, or `None` if it has no rowid, or its columns hide all names.
pub(super) fn rowid_name(
    connection: &Connection,
    table: &str,
) -> rusqlite::Result<Option<&'static str>> {
    let mut info = connection.prepare(&format!("PRAGMA main.table_xinfo({})", quoted(table)))?;
    let names = info.query_map([], |row| row.get("name"))?;
    let names: Vec<String> = names.collect::<Result<_, _>>()?;
    Ok(free_rowid_name(&names).filter(|alias| has_rowid(connection, table, alias)))
}

pub(super) fn free_rowid_name(columns: &[String]) -> Option<&'static str> {
    (ROWID_NAMES.into_iter())
        .find(|alias| !columns.iter().any(|name| name.eq_ignore_ascii_case(alias)))
}

/// Returns true if the primary key has its own index. A normal `INTEGER PRIMARY KEY` is the rowid and has
/// none, but some rare forms do.
fn has_key_index(connection: &Connection, name: &str) -> rusqlite::Result<bool> {
    let mut list = connection.prepare(&format!("PRAGMA main.index_list({})", quoted(name)))?;
    let mut rows = list.query([])?;
    while let Some(row) = rows.next()? {
        if row.get_ref("origin")?.as_bytes() == Ok(b"pk") {
            return Ok(true);
        }
    }
    Ok(false)
}

fn has_rowid(connection: &Connection, name: &str, alias: &str) -> bool {
    connection
        .prepare(&format!("SELECT {alias} FROM main.{}", quoted(name)))
        .is_ok()
}
