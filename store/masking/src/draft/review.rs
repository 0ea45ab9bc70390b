//! Finds the identifiers and the secrets that rules keep, as a draft would.

use std::collections::BTreeSet;

use tables::{
    schema::{Schema, Table},
    values::{Type, TypeKind},
};

use super::{
    document::Content,
    facts::TableFacts,
    in_json::{judge, place_facts},
    profile,
    standing::Kept,
    verdict::{Facts, Verdict},
};
use crate::{anonymize::Plan, transform::Transformer};
use owners::{PrivacyError, input::Input, json::JsonPath, model::Model};

/// Number of rows that are examined in each table.
const ROWS_MAX: u64 = 1000;

impl Plan<'_> {
    /// Reads a sample of each table, and returns a warning for each kept value that a draft would call an identifier.
    pub fn kept_identifiers(&mut self) -> Result<BTreeSet<String>, PrivacyError> {
        self.review_shown(kept_identifiers)
    }
}

/// Returns a warning for each column, and each place in JSON, whose transformer shows values that look like identifiers.
fn kept_identifiers(
    input: &mut Input<'_>,
    (schema, model): (&Schema, &Model<'_>),
    table: &Table,
    transformers: &[(usize, &Transformer)],
) -> Result<Vec<String>, PrivacyError> {
    let (facts, mut warnings) = (TableFacts::new(schema, model, table), Vec::new());
    let columns: Vec<usize> = transformers.iter().map(|(column, _)| *column).collect();
    let profiles = profile::read(input, table, &[table], &columns, Some(ROWS_MAX), None)?;
    for &(column, transformer) in transformers {
        let content = &profiles[column].content;
        let facts = facts.column(column, &content.values);
        for (path, verdict) in shown(&facts, content, transformer) {
            if verdict.category.is_identifier() && verdict.kept != Kept::All {
                warnings.push(format!(
                    "the rules keep {}{}, which looks like an identifier ({}: {})",
                    table.label(column),
                    path.trim_start_matches('$'),
                    verdict.category,
                    verdict.reason
                ));
            }
        }
    }
    Ok(warnings)
}

fn shown(
    facts: &Facts<'_>,
    content: &Content,
    transformer: &Transformer,
) -> Vec<(String, Verdict)> {
    let shows = |transformer: &Transformer| {
        matches!(transformer, Transformer::Keep {} | Transformer::Shuffle {})
    };
    let is_json = facts.domain.kind == TypeKind::Json || content.documents > content.values.count;
    if !is_json && shows(transformer) {
        return vec![(String::new(), Verdict::of(facts, &content.values))];
    }
    let domain = Type::default();
    let places = content
        .document
        .iter()
        .flat_map(|document| &document.places);
    let is_shown = |path: &str| match transformer {
        Transformer::Json(rules) => path.parse::<JsonPath>().is_ok_and(|path| {
            rules
                .rule_for(&path.example())
                .is_some_and(|rule| shows(&rule.transformer))
        }),
        _ => shows(transformer),
    };
    places
        .filter(|(path, place)| place.content.values.count > 0 && is_shown(path))
        .map(|(path, place)| {
            (
                path.clone(),
                judge(&place_facts(facts, place, &domain), &place.content.values),
            )
        })
        .collect()
}
