//! Finds tables that the tenant has renamed, copied or moved. They keep the rows of persons who are erased later.

use std::collections::HashSet;

use super::{catalog::Catalog, state::State};
use crate::load::dialect::PREFIX;

/// Returns a warning for each table.
pub(super) fn describe(catalog: &Catalog, state: &State) -> Vec<String> {
    let own: HashSet<_> = state
        .tables
        .keys()
        .map(|name| (catalog.fold)(name))
        .collect();
    let is_followed = |name: &str| {
        let name = (catalog.fold)(name);
        name.starts_with(PREFIX) || own.contains(&name) || state.others.contains(&name)
    };
    let mut warnings = Vec::new();
    for name in catalog.marked().filter(|name| !is_followed(name)) {
        warnings.push(format!("table {name} is a renamed or copied live table, and gets no updates and no erasures: drop it, and use a view instead"));
    }
    // The catalog does not show another schema or database.
    for name in state
        .tables
        .keys()
        .filter(|name| state.is_complete && !catalog.has(name))
    {
        warnings.push(format!(
            "table {name} was gone; if you have moved or renamed it, those rows get no erasures"
        ));
    }
    warnings.sort();
    warnings
}
