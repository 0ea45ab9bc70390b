//! Names of the files in a folder of tables.

use snapshot::target::TableFormat;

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
