//! DuckDB, installed from PyPI.

use std::path::Path;

use crate::python;

const PACKAGE: &str = "duckdb==2.0.1";
/// Prints each row of a query as a Python tuple.
const QUERY: &str = "import sys, duckdb
duckdb.sql('SET autoinstall_known_extensions = false')
for row in duckdb.sql(sys.argv[1]).fetchall(): print(row)";

/// Runs a query in a directory. Returns a line per row, as Python prints it.
#[must_use]
pub fn query(directory: &Path, sql: &str) -> String {
    python::run(&python::install(&[PACKAGE]), directory, QUERY, &[sql])
}

/// Runs a query with one column of text in a directory. Returns a line per row.
#[must_use]
pub fn texts(directory: &Path, sql: &str) -> String {
    let script = QUERY.replace(
        "print(row)",
        "sys.stdout.buffer.write(row[0].encode() + b'\\n')",
    );
    python::run(&python::install(&[PACKAGE]), directory, &script, &[sql])
}
