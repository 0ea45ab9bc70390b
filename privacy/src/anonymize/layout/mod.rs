//! Computes the schema of the copy: its comments, defaults, enum labels, constraints and columns.

mod copy;
mod inline;
mod table;
mod vectors;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use tables::{
    rows::SchemaObjects,
    sql::{TokenKind, literal},
};

pub(super) use self::{copy::plan_table, vectors::Vectors};
use super::columns::ColumnRules;
use crate::{
    Problem,
    rules::{Choice, Labels, Rules},
    schema::{
        Array, ColumnType, Constraint, Cursor, Domain, Edit, Schema, Statement, Table,
        inline::comment_clauses,
    },
    transform::Transformer,
};

/// Changes to the schema.
pub(super) struct Layout<'a> {
    schema: &'a Schema,
    pub(super) edits: Vec<Edit>,
    /// Start and end of the first `sorted_len` edits.
    sorted: BTreeSet<(usize, usize)>,
    sorted_len: usize,
    pub(super) problems: Vec<Problem>,
}

/// Returns the new label of the value at a position of an enumerated type.
pub(super) fn numbered_label(position: usize) -> String {
    format!("label_{}", position + 1)
}

/// Returns a value of an enumerated type with the new labels, or `None` if it has another label.
pub(super) fn numbered_value(text: &str, domain: &Domain) -> Option<String> {
    let numbered = |text: &str| {
        domain
            .labels()
            .iter()
            .position(|label| label == text)
            .map(numbered_label)
    };
    if !domain.is_set() {
        // Some engines store an empty text in place of a wrong label.
        return numbered(text).or_else(|| text.is_empty().then(String::new));
    }
    let labels: Option<Vec<String>> = text.split_terminator(',').map(numbered).collect();
    Some(labels?.join(","))
}

/// Returns an array of an enumerated type with the new labels, or `None` if it is malformed.
pub(super) fn numbered_array(text: &str, labels: &[String]) -> Option<String> {
    let position = |element| labels.iter().position(|label| label == element).ok_or(());
    let array = Array::parse(text)?;
    let new = array.map(|element| position(element).map(|at| Some(numbered_label(at).into())));
    new.ok()
}

/// Returns the edits that remove all comments.
pub(crate) fn comments(schema: &Schema) -> Vec<Edit> {
    let mut edits = Vec::new();
    for statement in &schema.script.statements {
        if statement.starts_with("COMMENT") && !statement.starts_with("COMMENT ON EXTENSION") {
            edits.push(Edit::remove(statement.span.clone()));
        }
        if schema.syntax.features().has_inline_definitions {
            edits.extend(comment_clauses(statement).into_iter().map(Edit::remove));
        }
        edits.extend(
            statement
                .comments
                .iter()
                .map(|comment| Edit::new(comment.span.clone(), "/**/")),
        );
    }
    edits
}

/// Returns the edits that remove each default that may hold data, by the name of its column or domain.
pub(crate) fn defaults(schema: &Schema) -> BTreeMap<String, Vec<Edit>> {
    let mut edits = BTreeMap::<String, Vec<Edit>>::new();
    for default in &schema.declarations.defaults {
        let owner = schema
            .declarations
            .with_partitioned(&default.owner)
            .pop()
            .unwrap_or_default();
        let name = default
            .column
            .as_ref()
            .map_or_else(|| owner.clone(), |column| format!("{owner}.{column}"));
        edits.entry(name).or_default().push(
            match schema.syntax.features().has_inline_definitions {
                // These engines refuse the default NULL in a column that refuses NULL.
                true => Edit::remove(default.keyword.start..default.span.end),
                false => Edit::new(default.span.clone(), " NULL "),
            },
        );
    }
    edits
}

pub(super) fn no_rule(what: &str, line: &str) -> Problem {
    Problem::new(
        format!("there is no rule for {what}"),
        format!("add {line}"),
    )
}

impl<'a> Layout<'a> {
    pub(super) fn new(schema: &'a Schema, rules: &Rules, dropped: &[&Constraint]) -> Self {
        let mut layout = Self {
            schema,
            edits: schema.common_edits(),
            sorted: BTreeSet::new(),
            sorted_len: 0,
            problems: Vec::new(),
        };
        match (rules.comments, comments(schema)) {
            (Some(Choice::Drop), edits) => layout.edits.extend(edits),
            (None, edits) if !edits.is_empty() => layout.problems.push(no_rule(
                "the comments in the schema",
                "`comments = \"drop\"` or `\"keep\"` at the top of the rules",
            )),
            _ => {}
        }
        let defaults = defaults(schema);
        layout.refuse_unknown("default with data in", &rules.defaults, &defaults);
        for (name, edits) in defaults {
            match rules.defaults.get(&name) {
                Some(Choice::Drop) => layout.edits.extend(edits),
                Some(Choice::Keep) => {}
                None => layout.problems.push(no_rule(
                    &format!("the default of {name}"),
                    &format!("`{name:?} = \"keep\"` or `\"drop\"` to [defaults]"),
                )),
            }
        }
        layout.refuse_unknown("enumerated type", &rules.enums, &schema.declarations.enums);
        for name in schema.declarations.enums.keys() {
            match rules.enums.get(name) {
                Some(Labels::Number) if schema.syntax.features().has_inline_definitions => {
                    layout.number_column_labels(name, dropped)
                }
                Some(Labels::Number) => layout.number_labels(name),
                Some(Labels::Keep) => {}
                None => layout.problems.push(no_rule(
                    &format!("the labels of the type {name}"),
                    &format!("`{name:?} = \"keep\"` or `\"number\"` to [enums]"),
                )),
            }
        }
        let removals = dropped.iter().filter_map(|one| one.removal.clone());
        layout.edits.extend(removals);
        let names: BTreeSet<&String> = dropped.iter().map(|one| &one.name).collect();
        (names.into_iter()).for_each(|name| layout.remove_statements_about(name));
        layout
    }

    fn refuse_unknown<R, T>(
        &mut self,
        kind: &str,
        rules: &BTreeMap<String, R>,
        known: &BTreeMap<String, T>,
    ) {
        let unknown = rules.keys().filter(|name| !known.contains_key(*name));
        self.problems.extend(
            unknown.map(|name| Problem::unknown(kind, name, known.keys().map(String::as_str))),
        );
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

    fn number_labels(&mut self, name: &str) {
        let schema = self.schema;
        let tokens = &schema.declarations.enums[name];
        let labels: Vec<String> = tokens.iter().map(|label| label.text.clone()).collect();
        let numbered = |text: &str| {
            labels
                .iter()
                .position(|own| own == text)
                .map(numbered_label)
        };
        let mut literals: Vec<_> =
            (tokens.iter().map(|token| (token, numbered(&token.text)))).collect();
        let is_bound = |statement: &&Statement| {
            statement.starts_with("ALTER TABLE")
                && (statement.tokens.iter())
                    .any(|token| token.kind == TokenKind::Literal && labels.contains(&token.text))
        };
        let mut is_fixed = schema
            .script
            .mentioning("partition")
            .any(|one| is_bound(&one));
        for statement in schema.script.mentioning(name) {
            for (at, token) in statement.tokens.iter().enumerate() {
                let mut rest = Cursor(&statement.tokens[at + 1..]);
                if token.kind == TokenKind::Literal {
                    if rest.take(": :") && rest.name().is_some_and(|found| found == name) {
                        literals.push(match rest.take("[ ]") {
                            true => (token, numbered_array(&token.text, &labels)),
                            false => (token, numbered(&token.text)),
                        });
                    }
                    continue;
                }
                let mut rest = Cursor(&statement.tokens[at..]);
                is_fixed |= rest.name().is_some_and(|found| found == name)
                    && ((statement.starts_with("CREATE TYPE") && at > 4)
                        || (statement.starts_with("CREATE DOMAIN") && rest.take("[ ]")));
            }
        }
        if is_fixed {
            return self.problems.push(
                Problem::new(
                    format!(
                        "cannot rename the labels of {name}: other types or partitions use them"
                    ),
                    "keep these labels",
                )
                .about(|origin| origin.enumeration = Some(name.to_owned())),
            );
        }
        let literals = literals.into_iter();
        self.edits.extend(
            literals.filter_map(|(token, new)| Some(Edit::new(token.span.clone(), literal(&new?)))),
        );
    }
}

/// Returns SQL that moves the sequences of changed columns behind their new values, so that the copy accepts new rows.
pub(super) fn sequence_updates(
    objects: &dyn SchemaObjects,
    table: &Table,
    rules: &[ColumnRules],
) -> String {
    let columns = table
        .description
        .row_columns()
        .zip(&table.columns)
        .zip(rules);
    let changed = columns.filter(|((_, column), rules)| {
        matches!(column.domain.kind, ColumnType::Integer { .. })
            && rules.own_rules().any(|rule| {
                matches!(
                    rule.transformer,
                    Transformer::Permute { .. } | Transformer::Command(_)
                )
            })
    });
    changed
        .filter_map(|((column, _), _)| objects.advance_sequence(&table.description.name, column))
        .collect()
}
