//! Proposes rules for the texts in the schema: defaults, and the labels of enumerated types.

use std::collections::BTreeSet;

use tables::{schema::Edit, values::Type};

use super::{Drafter, leaks::Findings};
use crate::anonymize::layout;
use owners::detect::{
    self,
    column::{Category, classify},
    form::Form,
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
        for (name, defaults) in layout::defaults(schema) {
            let is_personal = defaults.iter().any(|default| {
                let mut texts = default.value.texts().map(str::trim);
                // A function makes a new value for each row.
                (personal.contains(&name) && !default.value.is_call())
                    || !detect::find(schema.replaced_by(&default.removal)).is_empty()
                    || texts.any(|text| !text.is_empty() && Form::of(text).identifies())
            });
            let rule = match is_personal {
                true => ("drop", "it may be an identifier".to_owned()),
                false => ("keep", HARMLESS.to_owned()),
            };
            self.defaults.insert(name, rule);
        }
        for (name, labels) in &schema.enums {
            let labels: Vec<String> = labels.iter().map(|label| label.text.clone()).collect();
            let rule = match classify("", &Type::default(), &labels) {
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
        let is_tainted = |edit: &Edit| {
            let hits = findings.hits(schema.replaced_by(edit));
            // Programmers write their words without capitals.
            !hits.iter().all(|hit| {
                hit.is_harmless()
                    || (hit.is_technical() && !hit.text.starts_with(char::is_uppercase))
            })
        };
        let reason = || "it contains an identifier".to_owned();
        for (name, defaults) in layout::defaults(schema) {
            if defaults.iter().any(|default| is_tainted(&default.removal)) {
                has_changed |= self
                    .defaults
                    .insert(name, ("drop", reason()))
                    .is_some_and(|(old, _)| old == "keep");
            }
        }
        for (name, labels) in &schema.enums {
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
        let constraints = schema.constraints.values().flatten();
        for constraint in constraints {
            let hits = (constraint.removal.iter())
                .flat_map(|edit| findings.hits(schema.replaced_by(edit)));
            if !hits.into_iter().all(|hit| hit.is_technical()) {
                has_changed |= self.dropped.insert(constraint.name.clone());
            }
        }
        has_changed
    }
}
