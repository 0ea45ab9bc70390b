//! Names of the files in a folder of tables.

use snapshot::{disk::substitutes::substitute, target::TableFormat};

/// File that describes the folder.
pub const PACKAGE: &str = "datapackage.json";

/// Returns the name of a table's file: the name of the table, with `%XX` for characters that are special in file names.
#[must_use]
pub fn file_name(table: &str, format: TableFormat) -> String {
    let mut name = String::with_capacity(table.len() + 8);
    let is_reserved = format!("{table}.{}", format.name()).eq_ignore_ascii_case(PACKAGE);
    for (index, c) in table.chars().enumerate() {
        let is_special = matches!(c, '/' | '%')
            || c.is_ascii_control()
            || (index == 0 && (c == '.' || is_reserved));
        match is_special {
            true => name.push_str(&format!("%{:02X}", u32::from(c))),
            false => name.push(c),
        }
    }
    format!("{name}.{}", format.name())
}

/// Returns the name of a table's file where [`file_name`] cannot be stored, or is taken for that of another table.
#[must_use]
pub fn spare_file_name(table: &str, format: TableFormat) -> String {
    // No other name has a `%` without two digits after it.
    let substitute = substitute(format!("{table}.{}", format.name()).as_bytes());
    format!("%_{substitute}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_files_after_tables() {
        for (table, file) in [
            ("public.orders", "public.orders.csv"),
            ("../x", "%2E.%2Fx.csv"),
            ("100%", "100%25.csv"),
            ("a\nb é", "a%0Ab é.csv"),
        ] {
            assert_eq!(file_name(table, TableFormat::Csv), file);
        }
    }
}
