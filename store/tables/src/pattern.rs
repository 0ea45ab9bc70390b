//! Rules that choose tables of a database by their names.

use std::str::FromStr;

use globset::{GlobBuilder, GlobMatcher};
use protocol::selection::Selection;
use snapshot::source::SourceError;

/// Pattern for names of tables, such as `log_*`. Ignores case.
#[derive(Clone, Debug)]
pub struct TablePattern(GlobMatcher);

impl FromStr for TablePattern {
    type Err = globset::Error;

    fn from_str(text: &str) -> Result<Self, globset::Error> {
        let glob = GlobBuilder::new(text).case_insensitive(true).build()?;
        Ok(Self(glob.compile_matcher()))
    }
}

impl TablePattern {
    /// Returns true if the pattern matches one of the names of a table.
    #[must_use]
    pub fn matches(&self, names: &[String]) -> bool {
        names.iter().any(|name| self.0.is_match(name))
    }

    #[must_use]
    pub fn text(&self) -> &str {
        self.0.glob().glob()
    }
}

/// Rules that choose the tables whose rows are exported. By default, all are.
#[derive(Clone, Debug, Default)]
pub struct TableRules {
    /// If there are any, only matching tables are exported.
    pub only: Vec<TablePattern>,
    /// Matching tables are left out.
    pub without: Vec<TablePattern>,
}

impl TableRules {
    pub fn is_empty(&self) -> bool {
        self.only.is_empty() && self.without.is_empty()
    }

    /// Describes the rules for the manifest.
    pub fn selection(&self) -> Selection {
        let describe = |pattern: &TablePattern| format!("table {}", pattern.text());
        Selection {
            only: self.only.iter().map(describe).collect(),
            without: self.without.iter().map(describe).collect(),
        }
    }

    /// Returns for each table if it is chosen. A table can have several names, for example with and without its schema.
    ///
    /// # Errors
    /// A pattern matches no table. It may be misspelt, and then the export would contain the wrong data.
    pub fn choose(&self, tables: &[Vec<String>]) -> Result<Vec<bool>, SourceError> {
        for pattern in self.only.iter().chain(&self.without) {
            if !tables.iter().any(|names| pattern.matches(names)) {
                return Err(SourceError::NoTable {
                    pattern: pattern.text().to_owned(),
                    nearest: nearest(pattern.text(), tables),
                });
            }
        }
        let is_chosen = |names: &Vec<String>| {
            let any = |patterns: &[TablePattern]| patterns.iter().any(|p| p.matches(names));
            (self.only.is_empty() || any(&self.only)) && !any(&self.without)
        };
        Ok(tables.iter().map(is_chosen).collect())
    }
}

/// Returns the name that is the most similar to a pattern.
fn nearest(pattern: &str, tables: &[Vec<String>]) -> Option<String> {
    let distance = |name: &&String| strsim::damerau_levenshtein(pattern, name);
    tables.iter().flatten().min_by_key(distance).cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(only: &[&str], without: &[&str]) -> TableRules {
        let parse = |patterns: &[&str]| {
            let parsed = patterns.iter().map(|text| text.parse().expect("valid"));
            parsed.collect()
        };
        TableRules {
            only: parse(only),
            without: parse(without),
        }
    }

    #[test]
    fn chooses_tables_by_any_of_their_names() {
        let table = |schema: &str, name: &str| vec![name.to_owned(), format!("{schema}.{name}")];
        let tables = [
            table("public", "Users"),
            table("public", "log_1"),
            table("audit", "log_2"),
        ];
        for (rules, expected) in [
            (rules(&[], &[]), [true, true, true]),
            (rules(&["users"], &[]), [true, false, false]),
            (rules(&["public.*"], &["log_?"]), [true, false, false]),
            (rules(&[], &["audit.*"]), [true, true, false]),
        ] {
            assert_eq!(
                rules.choose(&tables).expect("matches"),
                expected,
                "{rules:?}"
            );
        }
        let misspelt = rules(&[], &["logs_*"]).choose(&tables);
        assert!(matches!(
            misspelt,
            Err(SourceError::NoTable { nearest: Some(name), .. }) if name == "log_1"
        ));
    }
}
