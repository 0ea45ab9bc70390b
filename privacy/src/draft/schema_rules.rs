//! Proposes rules for the texts in the schema: defaults, and the labels of enumerated types.

use std::{collections::BTreeSet, ops::Range};

use tables::sql::TokenKind;

use super::{Drafter, leaks::Findings};
use crate::{
    anonymize::layout,
    detect::{
        self,
        column::{Category, classify},
        form::Form,
    },
    schema::Domain,
};

const HARMLESS: &str = "no identifier found";

impl Drafter<'_> {
    pub(super) fn choose_schema_rules(&mut self) {
        let schema = self.schema;
        let mut personal = BTreeSet::new();
        for unit in &self.units {
            let columns = unit.choices.iter().enumerate();
            for (column, _) in
                columns.filter(|(_, choice)| choice.is_identifier && !choice.is_vague())
            {
                let name = &unit.tables[0].columns[column].name;
                personal.extend(
                    unit.tables
                        .iter()
                        .map(|table| format!("{}.{name}", table.name())),
                );
            }
        }
        for (name, edits) in layout::defaults(schema) {
            let is_personal = edits.iter().any(|edit| {
                let tokens = schema.syntax.tokens(&schema.script.text, edit.span.clone());
                let mut texts = tokens
                    .iter()
                    .filter(|token| token.kind == TokenKind::Literal)
                    .map(|token| token.text.trim());
                // A function makes a new value for each row, as in `encode(gen_random_bytes(16), 'hex')`.
                let is_computed = tokens
                    .iter()
                    .find(|token| !token.is("DEFAULT"))
                    .is_some_and(|first| first.kind == TokenKind::Word)
                    && tokens.iter().any(|token| token.is("("));
                (personal.contains(&name) && !is_computed)
                    || !detect::find(&schema.script.text[edit.span.clone()]).is_empty()
                    || texts.any(|text| !text.is_empty() && Form::of(text).identifies())
            });
            let rule = match is_personal {
                true => ("drop", "it may be an identifier".to_owned()),
                false => ("keep", HARMLESS.to_owned()),
            };
            self.defaults.insert(name, rule);
        }
        for (name, labels) in &schema.declarations.enums {
            let labels: Vec<String> = labels.iter().map(|label| label.text.clone()).collect();
            let rule = match classify("", &Domain::default(), &labels) {
                // Colours and trades are last names too.
                (category, reason)
                    if category.is_identifier() && category != Category::LastName =>
                {
                    ("number", format!("{category}: {reason}"))
                }
                _ => ("keep", HARMLESS.to_owned()),
            };
            self.enums.insert(name.clone(), rule);
        }
    }

    /// Removes the defaults, labels and constraints with identifiers. Returns true if it changed a rule.
    pub(super) fn clean_schema(&mut self, findings: &Findings<'_>) -> bool {
        let (schema, mut has_changed) = (self.schema, false);
        let is_tainted = |span: &Range<usize>| {
            let hits = findings.hits(&schema.script.text[span.clone()]);
            // Programmers write their words without capitals.
            !hits.iter().all(|hit| {
                hit.is_harmless()
                    || (hit.is_technical() && !hit.text.starts_with(char::is_uppercase))
            })
        };
        let reason = || "it contains an identifier".to_owned();
        for (name, edits) in layout::defaults(schema) {
            if edits.iter().any(|edit| is_tainted(&edit.span)) {
                has_changed |= self
                    .defaults
                    .insert(name, ("drop", reason()))
                    .is_some_and(|(old, _)| old == "keep");
            }
        }
        for (name, labels) in &schema.declarations.enums {
            if self.enums[name].1 == HARMLESS
                && labels
                    .iter()
                    .flat_map(|label| findings.hits(&label.text))
                    .any(|hit| !hit.is_technical())
            {
                self.enums.insert(name.clone(), ("number", reason()));
                has_changed = true;
            }
        }
        let constraints = schema.declarations.constraints.values().flatten();
        for constraint in constraints {
            let hits = (constraint.removal.iter())
                .flat_map(|edit| findings.hits(&schema.script.text[edit.span.clone()]));
            if !hits.into_iter().all(|hit| hit.is_technical()) {
                has_changed |= self.dropped.insert(constraint.name.clone());
            }
        }
        has_changed
    }
}
