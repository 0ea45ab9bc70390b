//! Unedited drafts: they run, the copy has no planted value, and it keeps what applications need.

mod constraints;
mod leaks;
mod structure;

use souverain_tests::program::Sandbox;

use super::{new_database, run};
use crate::postgres::SERVER;

/// A database of PostgreSQL, its draft, and the copy that the unedited draft has made.
struct Drafted {
    original: String,
    rules: String,
    copy: String,
}

impl Drafted {
    fn new(sql: &str) -> Self {
        Self::with_map(sql, "")
    }

    /// Only the draft gets the map.
    fn with_map(sql: &str, map: &str) -> Self {
        let (sandbox, original, copy) = (Sandbox::new(), new_database(), new_database());
        SERVER.psql(&original, sql);
        sandbox.write("map.toml", map);
        let draft = run(
            &sandbox,
            &format!("anonymize {original} --draft --map map.toml"),
        )
        .succeeded();
        sandbox.write("rules.toml", &draft.stdout);
        let made = run(
            &sandbox,
            &format!("anonymize {original} --rules rules.toml"),
        );
        let has_warning = [&draft, &made]
            .iter()
            .any(|output| output.stderr.contains("Warning"));
        assert!(
            made.code == Some(0) && !has_warning,
            "{}{}{}",
            draft.stdout,
            draft.stderr,
            made.stderr
        );
        run(&sandbox, &format!("import {} --into {copy}", made.stdout)).succeeded();
        Self {
            original,
            rules: draft.stdout,
            copy,
        }
    }

    #[track_caller]
    fn assert_same(&self, query: &str) {
        let [original, copy] = [&self.original, &self.copy].map(|url| {
            let mut rows: Vec<String> =
                SERVER.psql(url, query).lines().map(str::to_owned).collect();
            rows.sort();
            rows.join("\n")
        });
        assert!(
            !original.is_empty() && original == copy,
            "{original}\n{copy}\n{}",
            self.rules
        );
    }

    #[track_caller]
    fn assert_gives(&self, query: &str, expected: &str) {
        assert_eq!(
            SERVER.psql(&self.copy, query).trim_end(),
            expected,
            "{}",
            self.rules
        );
    }

    /// Asserts that the original has each text, and that neither the copy nor the draft has.
    #[track_caller]
    fn assert_hides<'a>(&self, planted: impl IntoIterator<Item = &'a str>) {
        let [original, copy] = [&self.original, &self.copy].map(|url| {
            let dumped = SERVER.tool("pg_dump").arg(url).output().expect("runs");
            String::from_utf8_lossy(&dumped.stdout).to_lowercase()
        });
        for text in planted.into_iter().map(str::to_lowercase) {
            assert!(original.contains(&text), "{text} is not planted");
            let is_shown = copy.contains(&text) || self.rules.to_lowercase().contains(&text);
            assert!(!is_shown, "{text} is in the copy of\n{}", self.rules);
        }
    }
}
