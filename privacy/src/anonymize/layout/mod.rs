//! Computes the schema of the copy: its comments, defaults, enum labels, constraints and columns.

mod copy;
mod table;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use connectors::database::sql::TokenKind;

pub(super) use self::copy::plan_table;
use super::columns::ColumnRules;
use crate::{
    Problem,
    rules::{Choice, Labels, Rules},
    schema::{ColumnType, Cursor, Edit, Schema, Statement, Table},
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

/// Returns the edits that remove all comments.
pub(crate) fn comments(schema: &Schema) -> Vec<Edit> {
    let mut edits = Vec::new();
    for statement in &schema.script.statements {
        if statement.starts_with("COMMENT") && !statement.starts_with("COMMENT ON EXTENSION") {
            edits.push(Edit::remove(statement.span.clone()));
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
        edits
            .entry(name)
            .or_default()
            .push(Edit::new(default.span.clone(), " NULL "));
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
    pub(super) fn new(schema: &'a Schema, rules: &Rules) -> Self {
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
                Some(Labels::Number) => layout.number_labels(name),
                Some(Labels::Keep) => {}
                None => layout.problems.push(no_rule(
                    &format!("the labels of the type {name}"),
                    &format!("`{name:?} = \"keep\"` or `\"number\"` to [enums]"),
                )),
            }
        }
        rules
            .drop_constraints
            .iter()
            .for_each(|name| layout.drop_constraint(name));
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

    fn drop_constraint(&mut self, name: &str) {
        let all = || {
            self.schema
                .declarations
                .constraints
                .values()
                .flatten()
                .filter(|constraint| constraint.removal.is_some())
        };
        let edits: Vec<Edit> = all()
            .filter(|constraint| constraint.name == name)
            .filter_map(|constraint| constraint.removal.clone())
            .collect();
        if edits.is_empty() {
            self.problems.push(Problem::unknown(
                "removable constraint",
                name,
                all().map(|constraint| constraint.name.as_str()),
            ));
        }
        self.edits.extend(edits);
        self.remove_statements_about(name);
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
        let labels = &self.schema.declarations.enums[name];
        let position = |text: &str| labels.iter().position(|label| label.text == text);
        let mut literals: Vec<_> = labels.iter().collect();
        for statement in &self.schema.script.statements {
            let is_bound = statement.starts_with("ALTER TABLE") && statement.mentions("partition");
            for (at, token) in statement.tokens.iter().enumerate() {
                let mut rest = Cursor(&statement.tokens[at + 1..]);
                let is_label = token.kind == TokenKind::Literal && position(&token.text).is_some();
                literals.extend(
                    (is_label
                        && rest.take(": :")
                        && rest.name().is_some_and(|found| found == name))
                    .then_some(token),
                );
                let mut rest = Cursor(&statement.tokens[at..]);
                let is_nested = statement.starts_with("CREATE TYPE") && at > 4;
                if (is_label && is_bound)
                    || (token.kind != TokenKind::Literal
                        && rest.name().is_some_and(|found| found == name)
                        && (rest.take("[ ]") || is_nested))
                {
                    return self.problems.push(Problem::new(format!("cannot rename the labels of {name}: arrays, other types or partitions use them"), "keep these labels"));
                }
            }
        }
        self.edits.extend(literals.into_iter().filter_map(|token| {
            Some(Edit::new(
                token.span.clone(),
                format!("'{}'", numbered_label(position(&token.text)?)),
            ))
        }));
    }
}

/// Returns SQL that moves the sequences of changed columns behind their new values, so that the copy accepts new rows.
pub(super) fn sequence_updates(table: &Table, rules: &[ColumnRules]) -> String {
    let literal = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let (name, mut sql) = (&table.description.name, String::new());
    for ((described, column), rules) in table
        .description
        .row_columns()
        .zip(&table.columns)
        .zip(rules)
    {
        let sequence = match described.default.as_deref().and_then(|default| {
            default
                .strip_prefix("nextval('")?
                .strip_suffix("'::regclass)")
        }) {
            _ if !matches!(
                rules.only(),
                Some(Transformer::Permute { .. } | Transformer::Command(_))
            ) || !matches!(column.domain.kind, ColumnType::Integer { .. }) =>
            {
                continue;
            }
            Some(sequence) => literal(&sequence.replace("''", "'")),
            None if described.identity.is_some() => format!(
                "pg_catalog.pg_get_serial_sequence({}, {})",
                literal(name),
                literal(&column.name)
            ),
            None => continue,
        };
        let highest = format!(
            "(SELECT max(\"{}\") FROM {name})",
            column.name.replace('"', "\"\"")
        );
        sql += &format!(
            "SELECT pg_catalog.setval(seqrelid, least(seqmax, greatest(seqmin, pg_catalog.pg_sequence_last_value(seqrelid), {highest}))) FROM pg_catalog.pg_sequence WHERE seqrelid = {sequence}::regclass AND seqincrement > 0;\n"
        );
    }
    sql
}
