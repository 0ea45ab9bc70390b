//! Reads the columns whose rules change dates or numbers, so that each rule knows the spelling of its column before the first row.

use std::collections::{BTreeMap, BTreeSet};

use tables::{
    schema::Schema,
    values::{Type, TypeKind},
};

use super::{
    columns::{ColumnId, ColumnRules},
    when,
};
use crate::transform::Transformer;
use owners::{
    PrivacyError,
    input::Input,
    map::{ResolvedMap, Role},
};

/// Shows each rule all values of its column, also those of rows that are not selected. Returns warnings.
pub(super) fn learn_spellings(
    input: &mut Input<'_>,
    schema: &Schema,
    map: &ResolvedMap,
    rules: &mut [Vec<ColumnRules>],
) -> Result<BTreeSet<String>, PrivacyError> {
    let learners = learners(schema, map, rules);
    for table in &schema.tables {
        let own = learners.range((table.index, 0)..(table.index + 1, 0));
        let (positions, own): (Vec<usize>, Vec<ColumnId>) = own
            .map(|((_, column), learner)| (*column, *learner))
            .unzip();
        if own.is_empty() {
            continue;
        }
        let mut needed = positions.clone();
        for &column in &positions {
            needed.extend(rules[table.index][column].deciding_columns());
        }
        input.rows(table, &needed, |row| {
            for (&column, learner) in positions.iter().zip(&own) {
                if let Some(value) = row.value(column)?
                    && let Some(rule) = rules[learner.0][learner.1].for_row_mut(row)?
                {
                    rule.transformer.observe(&value, row.number + 1);
                }
            }
            Ok(())
        })?;
    }
    let mut warnings = BTreeSet::from_iter(when::unmatched(input, schema, &map.roles, rules)?);
    for ((table, column), learner) in learners {
        let own = rules[table][column].transformers();
        if own
            .flat_map(Transformer::with_inner)
            .any(|transformer| transformer.style().numbers.guesses_point())
        {
            warnings.insert(format!(
                "each point in {} could separate thousands, but is read as a decimal point; add `decimal = \",\"` to the rule if 1.250 is above a thousand, or else `decimal = \".\"`",
                schema.tables[table].label(column)
            ));
        }
        let learned = rules[learner.0][learner.1].only().cloned();
        if let Some((rule, learned)) = rules[table][column].rule.as_mut().zip(learned) {
            rule.transformer = learned;
        }
    }
    Ok(warnings)
}

/// Returns the columns to read, each with the column whose rule learns from it. The partitions of a table share their
/// evidence, and so do keys with the same rule: a reference must get the same text as its key.
fn learners(
    schema: &Schema,
    map: &ResolvedMap,
    rules: &[Vec<ColumnRules>],
) -> BTreeMap<ColumnId, ColumnId> {
    let (mut learners, mut by_name) = (BTreeMap::new(), BTreeMap::new());
    let mut by_key: Vec<(&Transformer, ColumnId)> = Vec::new();
    for table in &schema.tables {
        for (position, (column, own)) in table.columns.iter().zip(&rules[table.index]).enumerate() {
            let mut transformers = own.transformers().flat_map(Transformer::with_inner);
            if map.roles[table.index] == Role::Excluded
                || !transformers
                    .any(|transformer| has_spellings(transformer, column.domain.innermost()))
            {
                continue;
            }
            let id = (table.index, position);
            let learner = match own.only() {
                None => id,
                Some(only) if own.key.is_some() => {
                    let known = by_key.iter().find(|(known, _)| *known == only);
                    known.map(|(_, first)| *first).unwrap_or_else(|| {
                        by_key.push((only, id));
                        id
                    })
                }
                Some(_) => *by_name.entry((table.name(), &column.name)).or_insert(id),
            };
            learners.insert(id, learner);
        }
    }
    learners
}

/// Returns false if the rule reads no dates or numbers, or if the engine has only one way to write them.
fn has_spellings(transformer: &Transformer, domain: &Type) -> bool {
    transformer.reads_spellings()
        && match domain.kind {
            _ if !domain.is_strict => true,
            TypeKind::Integer { .. } => matches!(transformer, Transformer::ShiftDate(_)),
            _ => domain.is_text() || domain.kind == TypeKind::Json,
        }
}
