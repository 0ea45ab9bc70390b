//! Carries the choice to keep or overwrite rows over to the tables of a snapshot that can be the same ones under earlier names.

use std::collections::BTreeSet;

use tables::schema::Schema;

use super::{PersonalTable, Treatment, all_references, referring_columns};
use owners::{PrivacyError, map::Map};

/// Changes the proposed rules in a map that was `adapted` from the `declared` one. Returns the positions of their tables.
pub(crate) fn lend_rules(
    declared: &Map,
    adapted: &mut Map,
    schema: &Schema,
) -> Result<BTreeSet<usize>, PrivacyError> {
    let mut absent = Vec::new();
    for treatment in [Treatment::Keep, Treatment::Overwrite] {
        for (name, rule) in &declared.personal {
            if rule.erase == Some(treatment) && rule.has_links() && schema.named(name).is_empty() {
                absent.push(rule);
            }
        }
    }
    let mut tables = BTreeSet::new();
    if absent.is_empty() {
        return Ok(tables);
    }
    let referring = referring_columns(&all_references(adapted, schema)?);
    for (name, proposed) in &mut adapted.personal {
        let similar = absent
            .iter()
            .copied()
            .find(|rule| rule.via.is_empty() == proposed.via.is_empty());
        if let Some(rule) = similar
            && !declared.personal.contains_key(name)
            && proposed.has_links()
            && proposed.erase != rule.erase
        {
            *proposed = PersonalTable {
                identifiers: proposed.identifiers.clone(),
                via: proposed.via.clone(),
                ..rule.clone()
            };
            for table in schema.named(name) {
                super::adapt_rule(proposed, table, &referring);
                tables.insert(table.index);
            }
        }
    }
    Ok(tables)
}
