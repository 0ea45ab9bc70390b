//! Computes the schema of the copy: its comments, defaults, enum labels, constraints and columns.

mod copy;
mod table;
mod vectors;

use std::collections::BTreeMap;

use tables::{
    rows::SchemaObjects,
    schema::{Constraint, DefaultValue, Editor, Schema, Table},
    values::{Type, TypeKind},
};

pub(super) use self::{copy::plan_table, vectors::Vectors};
use super::columns::ColumnRules;
use crate::{
    rules::{Choice, Labels, Rules},
    transform::Transformer,
};
use owners::{Problem, schema::Array};

/// Changes to the schema.
pub(super) struct Layout<'a> {
    schema: &'a Schema,
    pub(super) editor: Editor<'a>,
    pub(super) problems: Vec<Problem>,
}

/// Returns the new label of the value at a position of an enumerated type.
pub(super) fn numbered_label(position: usize) -> String {
    format!("label_{}", position + 1)
}

/// Returns a value of an enumerated type with the new labels, or `None` if it has another label.
pub(super) fn numbered_value(text: &str, domain: &Type) -> Option<String> {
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

/// Returns the defaults that may hold data, by the name of their column or domain.
pub(crate) fn defaults(schema: &Schema) -> BTreeMap<String, Vec<&DefaultValue>> {
    let mut defaults = BTreeMap::<String, Vec<&DefaultValue>>::new();
    for default in &schema.defaults {
        let owner = schema
            .with_partitioned(&default.owner)
            .pop()
            .unwrap_or_default();
        let name = default
            .column
            .as_ref()
            .map_or_else(|| owner.clone(), |column| format!("{owner}.{column}"));
        defaults.entry(name).or_default().push(default);
    }
    defaults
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
            editor: Editor::new(schema),
            problems: Vec::new(),
        };
        layout.editor.apply(schema.common_edits());
        match (rules.comments, schema.drop_comments()) {
            (Some(Choice::Drop), edits) => layout.editor.apply(edits),
            (None, edits) if !edits.is_empty() => layout.problems.push(no_rule(
                "the comments in the schema",
                "`comments = \"drop\"` or `\"keep\"` at the top of the rules",
            )),
            _ => {}
        }
        let defaults = defaults(schema);
        layout.refuse_unknown("default with data in", &rules.defaults, &defaults);
        for (name, values) in defaults {
            match rules.defaults.get(&name) {
                Some(Choice::Drop) => layout
                    .editor
                    .apply(values.iter().map(|value| value.removal.clone())),
                Some(Choice::Keep) => {}
                None => layout.problems.push(no_rule(
                    &format!("the default of {name}"),
                    &format!("`{name:?} = \"keep\"` or `\"drop\"` to [defaults]"),
                )),
            }
        }
        layout.refuse_unknown("enumerated type", &rules.enums, &schema.enums);
        for name in schema.enums.keys() {
            match rules.enums.get(name) {
                Some(Labels::Number) => layout.number_labels(name, dropped),
                Some(Labels::Keep) => {}
                None => layout.problems.push(no_rule(
                    &format!("the labels of the type {name}"),
                    &format!("`{name:?} = \"keep\"` or `\"number\"` to [enums]"),
                )),
            }
        }
        layout.editor.drop_constraints(dropped);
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

    fn number_labels(&mut self, name: &str, dropped: &[&Constraint]) {
        let labels = &self.schema.enums[name];
        let numbered = |text: &str| {
            labels
                .iter()
                .position(|label| label.text == text)
                .map(numbered_label)
        };
        let (is_renamed, obstacle) = if self.schema.syntax.features().has_inline_definitions {
            (
                self.number_column_labels(name, dropped),
                "an expression or a view uses them",
            )
        } else {
            (
                self.editor.rename_labels(name, &numbered),
                "other types or partitions use them",
            )
        };
        if !is_renamed {
            let what = format!("cannot rename the labels of {name}: {obstacle}");
            self.problems.push(
                Problem::new(what, "keep these labels")
                    .about(|origin| origin.enumeration = Some(name.to_owned())),
            );
        }
    }

    /// Numbers the labels of the column `TABLE.COLUMN`. Returns false if other parts of the schema need them.
    fn number_column_labels(&mut self, name: &str, dropped: &[&Constraint]) -> bool {
        let schema = self.schema;
        let Some((table, position)) = schema.columns_named(name).pop() else {
            return false;
        };
        let column = &table.columns[position];
        let needs_label = |one: &Constraint| {
            one.expression.mentions(&column.name)
                && one.expression.has_label(&schema.enums[name])
                && !dropped.iter().any(|other| std::ptr::eq(one, *other))
        };
        let numbered = |text: &str| numbered_value(text, &column.domain);
        !schema.constraints(table).any(needs_label)
            && self
                .editor
                .rename_column_labels(table.own_name(), &column.name, &numbered)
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
        matches!(column.domain.kind, TypeKind::Integer { .. })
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
