//! Conditions that an engine can answer with its indexes.

/// Tests that a row must all pass, each with the position of its column.
pub type Term = Vec<(usize, Test)>;

/// Test for the value of one column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Test {
    IsNull,
    /// The value is one of these, which all fit the type of the column.
    Integers(Vec<i64>),
    /// The value is one of these, which all fit the type of the column and pass [`Test::is_plain`].
    Texts(Vec<String>),
}

impl Test {
    /// Returns true for a text that is the same in each encoding, and needs no escapes in any list of values.
    #[must_use]
    pub fn is_plain(text: &str) -> bool {
        (text.bytes()).all(|byte| matches!(byte, b' '..=b'~') && !b"\\\"'".contains(&byte))
    }

    /// Returns the values with commas between them, and each text between two `quote`.
    pub fn list(&self, quote: char) -> String {
        let quoted = |text: &String| {
            assert!(Self::is_plain(text), "the caller has checked its texts");
            format!("{quote}{text}{quote}")
        };
        let values: Vec<String> = match self {
            Self::IsNull => Vec::new(),
            Self::Integers(values) => values.iter().map(i64::to_string).collect(),
            Self::Texts(values) => values.iter().map(quoted).collect(),
        };
        values.join(",")
    }
}

/// Returns the SQL for the rows that match any term. `test` returns that of one test.
pub fn condition(terms: &[Term], test: impl Fn(usize, &Test) -> String) -> String {
    let all = |term: &Term| {
        let tests = term.iter().map(|(column, wanted)| test(*column, wanted));
        format!("({})", Vec::from_iter(tests).join(" AND "))
    };
    match terms {
        [] => "0 = 1".to_owned(),
        _ => Vec::from_iter(terms.iter().map(all)).join(" OR "),
    }
}
