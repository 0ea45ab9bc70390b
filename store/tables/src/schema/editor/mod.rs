//! Collects edits that depend on each other: a column can go only after the constraints that use it.

mod columns;
mod labels;
mod uses;

use std::{collections::BTreeSet, ops::Range};

use super::{Constraint, Edit, Schema, Statement};

/// Changes to a schema.
#[derive(Debug)]
pub struct Editor<'a> {
    schema: &'a Schema,
    edits: Vec<Edit>,
    /// Start and end of the first `sorted_len` edits.
    sorted: BTreeSet<(usize, usize)>,
    sorted_len: usize,
}

impl<'a> Editor<'a> {
    #[must_use]
    pub fn new(schema: &'a Schema) -> Self {
        Self {
            schema,
            edits: Vec::new(),
            sorted: BTreeSet::new(),
            sorted_len: 0,
        }
    }

    pub fn apply(&mut self, edits: impl IntoIterator<Item = Edit>) {
        self.edits.extend(edits);
    }

    pub fn drop_constraints(&mut self, constraints: &[&Constraint]) {
        self.apply(constraints.iter().filter_map(|one| one.removal.clone()));
        for name in BTreeSet::from_iter(constraints.iter().map(|one| &one.name)) {
            self.remove_statements_about(name);
        }
    }

    /// Returns the edits for [`Schema::edited`].
    #[must_use]
    pub fn into_edits(self) -> Vec<Edit> {
        self.edits
    }

    /// Removes the comments on an index or a constraint, and its attachments to those of partitions.
    fn remove_statements_about(&mut self, name: &str) {
        let is_about = |statement: &&Statement| {
            ["COMMENT ON CONSTRAINT", "COMMENT ON INDEX", "ALTER INDEX"]
                .iter()
                .any(|words| statement.starts_with(words))
        };
        self.edits.extend(
            self.schema
                .script
                .mentioning(name)
                .filter(is_about)
                .map(|statement| Edit::remove(statement.span.clone())),
        );
    }

    /// Returns true if an edit replaces the byte at a position in a statement.
    fn is_edited(&mut self, statement: &Range<usize>, position: usize) -> bool {
        let new = self.edits[self.sorted_len..].iter();
        self.sorted
            .extend(new.map(|edit| (edit.span.start, edit.span.end)));
        self.sorted_len = self.edits.len();
        let mut earlier = self
            .sorted
            .range((statement.start, 0)..=(position, usize::MAX));
        earlier.any(|(_, end)| position < *end)
    }
}
