//! Renames the labels of enumerated types.

use super::Editor;
use crate::{
    rows::Array,
    schema::{Edit, Fragment, Label, Object, Statement},
    sql::{Cursor, literal},
};

impl Editor<'_> {
    /// Renames the labels of a type, also in its constants. Returns false if other types or partitions need them.
    pub fn rename_labels(&mut self, name: &str, rename: &dyn Fn(&str) -> Option<String>) -> bool {
        let script = &self.schema.script;
        let Some(labels) = self.schema.enums.get(name) else {
            return false;
        };
        let is_bound =
            |one: &Statement| one.starts_with("ALTER TABLE") && one.body.has_label(labels);
        if script.mentioning("partition").any(is_bound)
            || script.mentioning(name).any(|one| builds_on(one, name))
        {
            return false;
        }
        self.apply(labels.iter().filter_map(|label| label.renamed(rename)));
        let in_array = |text: &str| {
            Array::parse(text)?
                .map(|label| rename(label).map(|new| Some(new.into())).ok_or(()))
                .ok()
        };
        for tokens in script.mentioning(name).map(Statement::tokens) {
            for (at, token) in tokens.iter().enumerate() {
                let mut rest = Cursor(&tokens[at + 1..]);
                if token.is_literal()
                    && rest.take(": :")
                    && rest.name().is_some_and(|found| found == name)
                {
                    self.apply(Label::of(token).renamed(if rest.take("[ ]") {
                        &in_array
                    } else {
                        rename
                    }));
                }
            }
        }
        true
    }

    /// Renames the labels that a column lists itself. Returns false if a view or code may need them: a constant has no type that
    /// would show whether it is a label. The caller checks the constraints that stay.
    pub fn rename_column_labels(
        &mut self,
        table: &str,
        column: &str,
        rename: &dyn Fn(&str) -> Option<String>,
    ) -> bool {
        let schema = self.schema;
        let Some((labels, definition)) = schema
            .enums
            .get(&format!("{table}.{column}"))
            .zip(schema.column(table, column))
        else {
            return false;
        };
        let needs_label = |one: &Statement| {
            !one.creates(Object::Table) && one.body.mentions(column) && one.body.has_label(labels)
        };
        if schema.script.mentioning(table).any(needs_label) {
            return false;
        }
        let edits = labels
            .iter()
            .chain(&definition.default)
            .map(|label| label.renamed(rename));
        let Some(edits) = edits.collect::<Option<Vec<_>>>() else {
            return false;
        };
        self.apply(edits);
        true
    }
}

impl Fragment {
    /// Returns true if a constant has the text of a label.
    #[must_use]
    pub fn has_label(&self, labels: &[Label]) -> bool {
        self.texts()
            .any(|text| labels.iter().any(|label| label.text == text))
    }
}

impl Label {
    fn renamed(&self, rename: &dyn Fn(&str) -> Option<String>) -> Option<Edit> {
        Some(Edit::new(self.span.clone(), literal(&rename(&self.text)?)))
    }
}

/// Returns true if a statement creates a type whose values contain those of the type `name`.
fn builds_on(statement: &Statement, name: &str) -> bool {
    let is_type = statement.creates(Object::Type);
    let Some(mut body) = statement
        .after(Object::Type)
        .or(statement.after(Object::Domain))
    else {
        return false;
    };
    body.name();
    (0..body.0.len()).any(|at| {
        let mut rest = Cursor(&body.0[at..]);
        !body.0[at].is_literal()
            && rest.name().is_some_and(|found| found == name)
            && (is_type || rest.take("[ ]"))
    })
}
