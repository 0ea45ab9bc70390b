//! Names of sheets.

use std::collections::HashMap;

use super::text::{is_escaped, split_at_units};

/// Maximum length of a name, in units of UTF-16.
const LEN_MAX: usize = 31;
/// Name that Excel keeps for its list of changes, in English, French and German.
const RESERVED: [&str; 3] = ["history", "historique", "verlauf"];

/// Names of the sheets of one workbook.
#[derive(Debug, Default)]
pub(super) struct SheetNames {
    /// Names in use, without case, each with the last number that was added to it.
    taken: HashMap<String, u64>,
}

impl SheetNames {
    /// Returns a valid, unused name that is close to that of the table.
    pub(super) fn take(&mut self, table: &str) -> String {
        let is_refused = |c: char| "[]:*?/\\".contains(c) || c.is_control() || is_escaped(c);
        let mut plain = split_at_units(table, LEN_MAX).0.replace(is_refused, "_");
        if plain.starts_with('\'') {
            plain.replace_range(..1, "_");
        }
        if plain.ends_with('\'') {
            plain.replace_range(plain.len() - 1.., "_");
        }
        if plain.is_empty() || RESERVED.contains(&&*without_case(&plain)) {
            plain.push('_');
        }
        let key = without_case(&plain);
        let mut number = self.taken.get(&key).copied().unwrap_or(1);
        let mut name = plain.clone();
        while self.taken.contains_key(&without_case(&name)) {
            number += 1;
            let suffix = format!(" ({number})");
            name = split_at_units(&plain, LEN_MAX - suffix.len()).0.to_owned() + &suffix;
        }
        self.taken.insert(without_case(&name), 1);
        self.taken.insert(key, number);
        name
    }
}

fn without_case(name: &str) -> String {
    name.to_uppercase().to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_valid_and_differ_without_case() {
        let mut names = SheetNames::default();
        for (table, sheet) in [
            ("Été", "Été"),
            ("été (2)", "été (2)"),
            ("ÉTÉ", "ÉTÉ (3)"),
            ("'a/b[c]:*?\\\n'", "_a_b_c_______"),
            ("HISTORY", "HISTORY_"),
            ("", "_"),
            (
                "public.customer_addresses_2024_01",
                "public.customer_addresses_2024_",
            ),
            (
                "public.customer_addresses_2024_02",
                "public.customer_addresses_2 (2)",
            ),
            (&"😀".repeat(16), &"😀".repeat(15)),
        ] {
            assert_eq!(names.take(table), sheet);
        }
    }
}
